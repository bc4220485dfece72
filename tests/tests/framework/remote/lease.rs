//! Two holders of one singleton: a receiver that has heard the later one ignores the earlier one.
//!
//! This holds whatever the earlier holder believes about its own lease, between nodes over real
//! sockets and within one system.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;

use quorate::durable::{Lease, Validity};
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener};
use quorate::testing;
use tokio::sync::Semaphore;

const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
const LEDGER: Name<Ledger> = Name::new("ledger");
const HOLDER: Name<Holder> = Name::new("holder");

/// Lease that never expires, as a stopped clock would make it.
struct NeverExpires;

impl Validity for NeverExpires {
    fn is_valid(&self) -> bool {
        true
    }
}

fn lease(singleton: &str, epoch: u64) -> Lease {
    Lease::new(singleton, epoch, Arc::new(NeverExpires))
}

/// Records the epochs of its writers.
#[actor]
#[derive(Default)]
struct Ledger {
    written: Vec<u64>,
}

#[actor]
impl Ledger {
    /// Records the epoch of the writer. Returns the number of records.
    pub fn write(&mut self, cx: &mut Context<Self>) -> u64 {
        self.written.extend(cx.caller_epoch());
        self.written.len() as u64
    }

    /// Lets the next messages wait in the mailbox.
    pub async fn pause(&self) {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }

    /// Returns the recorded epochs.
    pub fn written(&mut self) -> Vec<u64> {
        self.written.clone()
    }
}

/// Singleton that writes to a ledger.
#[actor]
struct Writer {
    ledger: ActorRef<Ledger>,
}

#[actor(local)]
impl Writer {
    #[init]
    fn open(ledger: ActorRef<Ledger>) -> Self {
        Self { ledger }
    }

    pub async fn write(&mut self) -> Result<u64, CallError> {
        self.ledger.write().await
    }

    pub fn write_by_cast(&mut self) -> Result<(), &'static str> {
        self.ledger.write().cast().map_err(|_| "not sent")
    }
}

/// Singleton that returns its epoch when the test adds a permit.
#[actor]
struct Holder {
    permits: Arc<Semaphore>,
}

#[actor]
impl Holder {
    pub async fn epoch(&mut self, cx: &mut Context<Self>) -> u64 {
        if let Ok(permit) = self.permits.acquire().await {
            permit.forget();
        }
        cx.epoch().unwrap_or(0)
    }
}

/// Node that accepts connections.
struct Node {
    system: System,
    listener: Listener,
}

impl Node {
    async fn open(name: &str) -> Self {
        let system = System::new(name);
        let listener = Listener::bind_with(LOOPBACK, ListenOptions::cluster("shop"))
            .await
            .expect("loopback");
        listener.serve("app", &system).expect("the label is free");
        Self { system, listener }
    }

    /// Returns a ref of another node to the actor with this name here.
    async fn lookup_from<A: Actor>(&self, other: &System, name: Name<A>) -> ActorRef<A> {
        let options = ConnectOptions::new("shop", "app");
        let peer = other
            .connect(self.listener.local_addr(), options)
            .await
            .expect("they are compatible");
        peer.lookup(name).await.expect("it is there")
    }
}

/// Starts a writer on a node of its own.
async fn writer(to: &Node, singleton: &str, epoch: u64) -> (System, ActorRef<Writer>) {
    let system = System::new("writer");
    let ledger = to.lookup_from(&system, LEDGER).await;
    let spec = Writer::spec(ledger).lease(lease(singleton, epoch));
    let writer = system.spawn(spec).await.expect("it starts");
    (system, writer)
}

/// Starts a holder on a node of its own. It replies when the test adds permits.
async fn holder(epoch: u64) -> (Node, Arc<Semaphore>) {
    let node = Node::open("holder").await;
    let permits = Arc::new(Semaphore::new(0));
    let own = Arc::clone(&permits);
    let spec = Holder::spec_with(move || Holder {
        permits: Arc::clone(&own),
    });
    node.system
        .spawn(spec.name(HOLDER).lease(lease("billing", epoch)))
        .await
        .expect("it starts");
    (node, permits)
}

#[tokio::test]
async fn a_receiver_that_has_heard_a_later_holder_refuses_messages_of_an_earlier_one() {
    let node = Node::open("ledger").await;
    let ledger = node
        .system
        .spawn(Ledger::spec().name(LEDGER))
        .await
        .unwrap();
    let (_a, earlier) = writer(&node, "billing", 1).await;
    let (_b, later) = writer(&node, "billing", 2).await;
    assert_eq!(
        earlier.write().await,
        Ok(Ok(1)),
        "no higher epoch is known yet"
    );
    assert_eq!(later.write().await, Ok(Ok(2)));
    assert_eq!(earlier.write().await, Ok(Err(CallError::LeaseExpired)));
    assert_eq!(
        earlier.write_by_cast().await,
        Ok(Ok(())),
        "the sender of a cast gets no answer"
    );
    assert_eq!(
        earlier.write().await,
        Ok(Err(CallError::LeaseExpired)),
        "the cast has arrived by now"
    );
    assert_eq!(later.write().await, Ok(Ok(3)));
    assert_eq!(ledger.written().await, Ok(vec![1, 2, 2]));
}

#[tokio::test]
async fn the_epochs_of_two_singletons_are_independent() {
    let node = Node::open("ledger").await;
    node.system
        .spawn(Ledger::spec().name(LEDGER))
        .await
        .unwrap();
    let (_a, billing) = writer(&node, "billing", 9).await;
    let (_b, shipping) = writer(&node, "shipping", 1).await;
    assert_eq!(billing.write().await, Ok(Ok(1)));
    assert_eq!(shipping.write().await, Ok(Ok(2)));
    assert_eq!(billing.write().await, Ok(Ok(3)));
}

#[tokio::test]
async fn a_caller_that_has_heard_a_later_holder_refuses_replies_of_an_earlier_one() {
    let client = System::new("client");
    let (first, first_permits) = holder(1).await;
    let (second, second_permits) = holder(2).await;
    let earlier = first.lookup_from(&client, HOLDER).await;
    let later = second.lookup_from(&client, HOLDER).await;

    first_permits.add_permits(1);
    assert_eq!(earlier.epoch().await, Ok(1), "no higher epoch is known yet");
    let (late, ()) = tokio::join!(earlier.epoch(), async {
        second_permits.add_permits(1);
        assert_eq!(later.epoch().await, Ok(2));
        first_permits.add_permits(1);
    });
    assert_eq!(late, Err(CallError::LeaseExpired));
    second_permits.add_permits(1);
    assert_eq!(later.epoch().await, Ok(2));
}

#[test]
fn within_a_system_an_earlier_holder_has_no_effect_after_a_later_one() {
    testing::run(async {
        let system = System::new("both");
        let ledger = system.spawn(Ledger::spec()).await.unwrap();
        let spawn =
            |epoch| system.spawn(Writer::spec(ledger.clone()).lease(lease("billing", epoch)));
        let (earlier, later) = (spawn(1).await.unwrap(), spawn(2).await.unwrap());
        assert_eq!(earlier.write().await, Ok(Ok(1)));
        assert_eq!(later.write().await, Ok(Ok(2)));
        assert_eq!(
            earlier.write().await,
            Err(CallError::LeaseExpired),
            "the reply fails as well"
        );
        assert_eq!(ledger.written().await, Ok(vec![1, 2]));
    });
}

#[test]
fn a_waiting_cast_of_an_earlier_holder_is_handled_only_before_those_of_a_later_one() {
    testing::run(async {
        let system = System::new("both");
        let ledger = system.spawn(Ledger::spec()).await.unwrap();
        let spawn =
            |epoch| system.spawn(Writer::spec(ledger.clone()).lease(lease("billing", epoch)));
        let (earlier, later) = (spawn(1).await.unwrap(), spawn(2).await.unwrap());
        ledger.pause().cast().unwrap();
        for writer in [&earlier, &later, &earlier] {
            assert_eq!(writer.write_by_cast().await, Ok(Ok(())));
        }
        assert_eq!(ledger.written().await, Ok(vec![1, 2]));
    });
}

#[tokio::test]
async fn a_node_that_has_heard_a_later_holder_refuses_new_casts_to_each_of_its_actors() {
    let node = Node::open("ledger").await;
    let spawn = |spec| node.system.spawn(spec);
    let ledger = spawn(Ledger::spec().name(LEDGER)).await.unwrap();
    let other = spawn(Ledger::spec()).await.unwrap();
    let later = Writer::spec(other).lease(lease("billing", 2));
    let later = node.system.spawn(later).await.unwrap();
    assert_eq!(later.write().await, Ok(Ok(1)));
    let (_system, earlier) = writer(&node, "billing", 1).await;
    assert_eq!(earlier.write_by_cast().await, Ok(Ok(())));
    assert_eq!(earlier.write().await, Ok(Err(CallError::LeaseExpired)));
    assert_eq!(ledger.written().await, Ok(vec![]));
}
