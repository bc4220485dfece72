//! Recipients: methods of actors whose types the sender does not know.

use std::hash::{BuildHasher, RandomState};

use quorate::durable::MemoryStore;
use quorate::prelude::*;
use quorate::{Recipient, testing};
use tokio::time::{Instant, sleep};

use super::{Cache, connect};

const SECOND: Duration = Duration::from_secs(1);

#[actor(mailbox = 1)]
#[derive(Default)]
struct Counter(u64);

#[actor]
impl Counter {
    pub fn add(&mut self, n: u64) -> u64 {
        self.0 += n;
        self.0
    }

    pub async fn pause(&mut self, seconds: u64) {
        sleep(Duration::from_secs(seconds)).await;
    }
}

type Next = Recipient<(), Result<(), CallError>>;

#[actor]
struct Relay(#[autosaved] u64);

#[actor(local)]
impl Relay {
    pub async fn pass(&self, next: Option<Next>) -> Result<(), CallError> {
        match next {
            Some(next) => next.call(()).await?,
            None => Ok(()),
        }
    }

    pub fn publish(&mut self, to: Recipient<u64, u64>, n: u64) {
        self.0 = n;
        to.cast(n).unwrap();
        assert_ne!(n, 13, "the method fails after its cast");
    }
}

fn adder(counter: &ActorRef<Counter>) -> Recipient<u64, u64> {
    Recipient::new(counter, |counter, n| counter.add(n))
}

async fn start() -> (System, ActorRef<Counter>) {
    let system = System::new("test");
    let counter = system.spawn(Counter::spec()).await.unwrap();
    (system, counter)
}

async fn relay(system: &System) -> ActorRef<Relay> {
    let spec = Relay::spec().store(MemoryStore::default());
    system.spawn(spec).await.unwrap()
}

#[test]
fn one_list_notifies_actors_of_different_types() {
    testing::run(async {
        let (system, counter) = start().await;
        let cache = system.spawn(Cache::<u8>::spec()).await.unwrap();
        let to_cache = Recipient::new(&cache, |cache, n| cache.put(0, n));
        for recipient in [adder(&counter).map_reply(drop), to_cache] {
            recipient.cast(1).unwrap();
            recipient.cast_when_room(2).await.unwrap();
            recipient.call(4).await.unwrap();
        }
        assert_eq!(counter.add(0).await, Ok(7));
        assert_eq!(cache.get(0).await, Ok(Some(4)));
    });
}

#[test]
fn a_full_mailbox_refuses_a_cast_and_delays_the_others_until_their_timeout() {
    testing::run(async {
        let (_system, counter) = start().await;
        let patient = Recipient::new(&counter, |it, n| it.add(n).timeout(60 * SECOND));
        let hasty = patient.clone().with_timeout(SECOND).map_reply(drop);
        counter.pause(30).cast().unwrap();
        sleep(SECOND).await;
        hasty.cast(1).unwrap();
        let began = Instant::now();
        assert_eq!(hasty.cast(2), Err(CastError::Full(())));
        assert_eq!(hasty.cast_when_room(2).await, Err(CastError::Full(())));
        assert_eq!(hasty.call(2).await, Err(CallError::Timeout));
        assert!(began.elapsed() < 3 * SECOND);
        patient.cast_when_room(10).await.unwrap();
        assert_eq!(patient.call(0).await, Ok(11));
    });
}

#[test]
fn a_recipient_outlives_a_restart_and_closes_when_its_actor_is_gone() {
    testing::run(async {
        let (system, counter) = start().await;
        let (recipient, pinned) = (adder(&counter), adder(&ActorRef::pin(&counter)));
        assert_eq!(pinned.call(5).await, Ok(5));
        ActorRef::kill(&counter);
        assert_eq!(recipient.exited().await, ExitReason::Killed);
        assert!(pinned.is_closed() && !recipient.is_closed());
        assert_eq!(recipient.call(1).await, Ok(1));
        assert!(system.terminate(&counter).await);
        assert!(recipient.is_closed());
        assert_eq!(recipient.cast(1), Err(CastError::Gone(())));
        assert_eq!(recipient.call(1).await, Err(CallError::Gone));
    });
}

#[test]
fn recipients_are_equal_by_their_actor_and_method() {
    testing::run(async {
        let (system, counter) = start().await;
        let other = system.spawn(Counter::spec()).await.unwrap();
        let (first, hasher) = (adder(&counter), RandomState::new());
        let second = Recipient::new(&counter, |it, n: u64| it.add(2 * n));
        assert_eq!(first, second);
        assert_eq!(hasher.hash_one(&first), hasher.hash_one(&second));
        assert_eq!(first.id(), ActorRef::id(&counter));
        assert_eq!(format!("{first:?}"), format!("Recipient({counter:?}, add)"));
        assert_ne!(first, adder(&other));
        let pause = Recipient::new(&counter, |it, n| it.pause(n));
        assert_ne!(first.map_reply(drop), pause);
    });
}

#[test]
fn a_recipient_follows_a_redirected_ref_and_stays_open_in_between() {
    testing::run(async {
        let (system, first) = start().await;
        let (redirector, counter) = ActorRef::redirected();
        let recipient = adder(&counter);
        redirector.set(&first, 1);
        assert_eq!(recipient.call(5).await, Ok(5));
        assert!(system.terminate(&first).await);
        assert!(!recipient.is_closed());
        redirector.set(&system.spawn(Counter::spec()).await.unwrap(), 2);
        assert_eq!(recipient.call(1).await, Ok(1));
    });
}

#[tokio::test]
async fn a_recipient_reaches_another_node_and_closes_with_its_session() {
    let (client, server) = (System::new("client"), System::new("server"));
    let name = Name::new("counter");
    let counter = server.spawn(Counter::spec().name(name)).await.unwrap();
    let (_listener, peer) = connect(&client, &server).await;
    let recipient = adder(&peer.lookup(name).await.unwrap());
    recipient.cast(1).unwrap();
    assert_eq!(recipient.call(2).await, Ok(3));
    assert!(server.terminate(&counter).await);
    recipient.exited().await;
    assert_eq!(recipient.call(1).await, Err(CallError::Gone));
    assert!(!recipient.is_closed());
    peer.close();
    peer.closed().await;
    assert!(recipient.is_closed());
    assert_eq!(recipient.cast(1), Err(CastError::NodeDown(())));
}

#[test]
fn a_deadlock_through_recipients_is_detected() {
    testing::run(async {
        let system = System::new("test");
        let (first, second) = (relay(&system).await, relay(&system).await);
        let back = Recipient::new(&first, |it, ()| it.pass(None)).with_timeout(SECOND);
        let to_itself = first.pass(Some(back.clone())).await;
        assert_eq!(to_itself, Ok(Err(CallError::SelfCall)));
        let forth = Recipient::new(&second, move |it, ()| it.pass(Some(back.clone())));
        let error = first.pass(Some(forth)).await.unwrap().unwrap_err();
        assert!(matches!(error, CallError::Deadlock { .. }), "{error}");
    });
}

#[test]
fn the_cast_of_a_turn_is_dropped_with_its_save() {
    testing::run(async {
        let (system, counter) = start().await;
        let relay = relay(&system).await;
        relay.publish(adder(&counter), 1).await.unwrap();
        relay.publish(adder(&counter), 13).await.unwrap_err();
        sleep(SECOND).await;
        assert_eq!(counter.add(0).await, Ok(1));
    });
}

#[supervisor(strategy = one_for_one)]
struct Counters {
    #[child(default)]
    counter: Counter,
}

#[test]
fn a_recipient_stays_open_while_the_supervisor_of_its_actor_restarts() {
    testing::run(async {
        let system = System::new("test");
        let spec =
            Counters::spec().backoff(quorate::lifecycle::Backoff::new(2 * SECOND, 2 * SECOND));
        let counters = system.spawn(spec).await.unwrap();
        let recipient = adder(&counters.counter);
        assert_eq!(recipient.call(5).await, Ok(5));
        ActorRef::kill(&counters);
        sleep(SECOND).await;
        assert!(!recipient.is_closed());
        sleep(2 * SECOND).await;
        assert_eq!(recipient.call(1).await, Ok(1));
        assert!(system.terminate(&counters).await);
        assert!(recipient.is_closed());
    });
}

#[test]
fn a_recipient_closes_when_its_actor_stops_and_is_not_restarted() {
    testing::run(async {
        let system = System::new("test");
        for restart in [Restart::Transient, Restart::Temporary] {
            let spec = Counter::spec().restart(restart);
            let counter = system.spawn(spec).await.unwrap();
            assert!(!adder(&counter).is_closed());
            ActorRef::stop(&counter);
            ActorRef::gone(&counter).await;
            assert!(adder(&counter).is_closed(), "{restart:?}");
        }
    });
}
