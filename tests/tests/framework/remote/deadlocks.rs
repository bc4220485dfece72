//! A circle of calls over several nodes is reported as on one node.

use quorate::__private::shape;
use quorate::prelude::*;
use quorate::remote::code::refusal;
use quorate::remote::frame::RequestHead;
use quorate::remote::{ConnectOptions, ListenOptions, Listener};
use tests::PATIENCE;

use crate::wire::hostile::raw_peer::RawPeer;

const RELAY: Name<Relay> = Name::new("relay");

/// Passes a call on to the next actor.
#[actor]
#[derive(Default)]
struct Relay {
    next: Option<ActorRef<Relay>>,
}

#[actor]
impl Relay {
    pub fn set_next(&mut self, next: ActorRef<Relay>) {
        self.next = Some(next);
    }

    /// Calls the next actor, and returns the text of the error.
    pub async fn begin(&mut self, hops: u64, timeout: Duration) -> Option<String> {
        let passed = self.next.as_ref()?.pass(hops).timeout(timeout).await;
        passed.err().map(|error| error.to_string())
    }

    pub async fn pass(&mut self, hops: u64) {
        if let Some(next) = self.next.as_ref().filter(|_| hops > 1) {
            let _ = next.pass(hops - 1).timeout(PATIENCE).await;
        }
    }
}

/// Starts a node with a named relay.
async fn node(name: &str) -> (System, ActorRef<Relay>) {
    let system = System::new(name);
    let relay = system.spawn(Relay::spec().name(RELAY)).await.unwrap();
    (system, relay)
}

/// Makes the named relay of `to` the next one of `relay`, over a new session.
async fn lead(from: &System, relay: &ActorRef<Relay>, to: &System) {
    let listener = Listener::bind(([127, 0, 0, 1], 0).into()).await.unwrap();
    listener.serve("", to).unwrap();
    let peer = from.connect(listener.local_addr(), ConnectOptions::default());
    let next = peer.await.unwrap().lookup(RELAY).await.unwrap();
    relay.set_next(next).await.unwrap();
}

/// Returns the first error that is no timeout. A busy machine needs a later deadline for it.
async fn report(first: &ActorRef<Relay>, hops: u64) -> String {
    for timeout in [100, 1_000, 10_000].map(Duration::from_millis) {
        let error = first.begin(hops, timeout).timeout(PATIENCE).await;
        let error = error.unwrap().expect("a circle has no reply");
        if error != CallError::Timeout.to_string() {
            return error;
        }
    }
    panic!("each call ended in a timeout");
}

#[tokio::test]
async fn a_circle_over_two_nodes_is_a_deadlock_with_the_text_of_a_local_one() {
    let ((one, a), (two, b)) = (node("one").await, node("two").await);
    a.set_next(b.clone()).await.unwrap();
    b.set_next(a.clone()).await.unwrap();
    let without_sessions = report(&a, 2).await;
    lead(&one, &a, &two).await;
    lead(&two, &b, &one).await;
    assert_eq!(report(&a, 2).await, without_sessions);
    // A probe must not look like a method that the other program lacks.
    assert!(one.take_refused_methods().is_empty() && two.take_refused_methods().is_empty());
}

#[tokio::test]
async fn a_circle_is_found_that_begins_with_a_local_call_and_passes_four_nodes() {
    let ((one, a), (two, c)) = (node("one").await, node("two").await);
    let ((three, d), (four, f)) = (node("three").await, node("four").await);
    let beside_a = one.spawn(Relay::spec()).await.unwrap();
    let beside_d = three.spawn(Relay::spec()).await.unwrap();
    let circle = [&a, &beside_a, &c, &d, &beside_d, &f, &a];
    for pair in circle.windows(2) {
        pair[0].set_next(pair[1].clone()).await.unwrap();
    }
    let without_sessions = report(&a, 6).await;
    lead(&one, &beside_a, &two).await;
    lead(&two, &c, &three).await;
    lead(&three, &beside_d, &four).await;
    lead(&four, &f, &one).await;
    assert_eq!(report(&a, 6).await, without_sessions);
}

#[tokio::test]
async fn a_caller_outside_of_the_circle_gets_a_timeout() {
    let ((one, a), (two, b)) = (node("one").await, node("two").await);
    let outside = one.spawn(Relay::spec()).await.unwrap();
    lead(&one, &outside, &two).await;
    lead(&two, &b, &one).await;
    lead(&one, &a, &two).await;
    let error = outside.begin(3, Duration::from_millis(200));
    let error = error.timeout(PATIENCE).await;
    assert_eq!(error, Ok(Some(CallError::Timeout.to_string())));
}

/// The probe, as rule W42 has it.
#[message]
struct Probe {
    caller: (u64, u64),
    method: String,
    visited: Vec<(u64, u64)>,
    steps: Vec<(u64, String, String)>,
    has_travelled: bool,
}

#[tokio::test]
async fn a_damaged_probe_is_refused_and_the_session_goes_on() {
    let (system, _relay) = node("one").await;
    let listener = Listener::bind_with(([127, 0, 0, 1], 0).into(), ListenOptions::cluster("shop"));
    let listener = listener.await.unwrap();
    listener.serve("app", &system).unwrap();
    let mut peer = RawPeer::greeted(listener.local_addr()).await;
    let target = peer.lookup("relay", Relay::NAME).await;
    for (request, shape, code) in [
        (2, Probe::SHAPE, refusal::MALFORMED),
        (3, 0, refusal::SCHEMA_MISMATCH),
    ] {
        let head = RequestHead {
            target,
            id: shape::message_id("quorate", "wait-for probe"),
            shape,
            request,
            singleton: 0,
            epoch: 0,
            timeout: None,
            has_short_wait: false,
            trace: None,
        };
        assert_eq!(peer.refusal(head, &[0xff; 64]).await, code);
    }
}
