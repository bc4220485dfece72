//! Casts that wait in a ref while it looks for its actor.

use std::cell::RefCell;
use std::sync::Arc;

use quorate::host::CastLimits;
use quorate::prelude::*;
use quorate::sending::Redirector;
use quorate::{CastError, ExitReason};
use tokio::time::sleep;

const CASTS_MAX: u32 = 16_384;
const SECOND: Duration = Duration::from_secs(1);

thread_local! {
    static UNDELIVERED: RefCell<Vec<u32>> = const { RefCell::new(Vec::new()) };
}

#[actor(restart = transient, mailbox = 100)]
#[derive(Default)]
struct List(Vec<u32>);

#[actor]
impl List {
    pub fn push(&mut self, number: u32) {
        self.0.push(number);
    }

    pub fn all(&self) -> Vec<u32> {
        self.0.clone()
    }

    pub async fn pause(&mut self, seconds: u32) {
        sleep(seconds * SECOND).await;
    }

    #[stopped]
    async fn stopped(&mut self) {
        sleep(2 * SECOND).await;
    }

    #[undelivered]
    fn lost(message: ListMessage) {
        if let ListMessage::Push { number } = message {
            UNDELIVERED.with_borrow_mut(|it| it.push(number));
        }
    }
}

/// Returns refs with common limits, whose locations the test sets.
fn refs<const N: usize>(system: &System) -> [(Redirector<List>, ActorRef<List>); N] {
    let limits = Arc::new(CastLimits::new(system.clone()));
    std::array::from_fn(|_| {
        let (redirector, list) = ActorRef::located_by(drop);
        redirector.hold_casts(&limits);
        (redirector, list)
    })
}

async fn start_soon(system: &System, redirector: &Redirector<List>) {
    sleep(SECOND).await;
    assert!(redirector.is_awaited());
    redirector.set(&system.spawn(List::spec()).await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn held_casts_wait_for_room_and_nothing_overtakes_them() {
    let system = System::new("test");
    let [(redirector, list)] = refs(&system);
    let sender = async {
        for number in 0..2 * CASTS_MAX {
            list.push(number).cast_when_room().await.unwrap();
        }
        list.all().await.unwrap()
    };
    let (all, ()) = tokio::join!(sender, start_soon(&system, &redirector));
    assert!(all.into_iter().eq(0..2 * CASTS_MAX));

    // The mailbox of an actor in `#[stopped]` still accepts casts.
    ActorRef::stop(&list);
    sleep(SECOND).await;
    (0..499).for_each(|number| list.push(number).cast().unwrap());
    ActorRef::send(&list, ListMessage::Push { number: 499 }).unwrap();
    let (all, ()) = tokio::join!(list.all(), start_soon(&system, &redirector));
    assert!(all.unwrap().into_iter().eq(0..500));
}

#[tokio::test(start_paused = true)]
async fn held_casts_are_bounded_and_undelivered_after_a_failed_start_or_their_deadline() {
    let system = System::new("test");
    let [(redirector, last), others @ ..] = refs::<5>(&system);
    for (index, (_, list)) in others.iter().enumerate() {
        (0..CASTS_MAX).for_each(|number| list.push(number).cast().unwrap());
        assert_eq!(
            matches!(list.push(0).cast(), Err(CastError::Full(_))),
            index < 3
        );
    }
    // The long queues of the others leave room for a short one.
    (0..64).for_each(|number| last.push(number).cast().unwrap());
    assert!(matches!(last.push(0).cast(), Err(CastError::Overloaded(_))));
    sleep(31 * SECOND).await;
    assert_eq!(UNDELIVERED.take().len(), 4 * CASTS_MAX as usize + 64);

    (1..3).for_each(|number| last.push(number).cast().unwrap());
    sleep(SECOND).await;
    redirector.fail(ExitReason::error("as asked"));
    sleep(SECOND).await;
    assert_eq!(UNDELIVERED.take(), [1, 2]);
    system.shutdown().await.unwrap();
    assert!(matches!(last.push(3).cast(), Err(CastError::Gone(_))));
}

#[tokio::test(start_paused = true)]
async fn held_casts_outlast_a_full_mailbox_unless_they_are_flushed() {
    for is_flushed in [false, true] {
        let system = System::new("test");
        let [(redirector, list)] = refs(&system);
        list.pause(100).cast().unwrap();
        (0..500).for_each(|number| list.push(number).cast().unwrap());
        start_soon(&system, &redirector).await;
        sleep(5 * SECOND).await;
        assert!(matches!(list.push(500).cast(), Err(CastError::Full(_))));
        if is_flushed {
            redirector.flush_casts().await;
        }
        let mut all = list.all().timeout(200 * SECOND).await.unwrap();
        let lost = UNDELIVERED.take();
        assert_eq!(!lost.is_empty(), is_flushed);
        all.extend(lost);
        assert!(all.into_iter().eq(0..500));
    }
}

#[tokio::test(start_paused = true)]
async fn a_cast_that_waits_for_room_while_its_actor_stops_starts_the_next_one() {
    let system = System::new("test");
    let [(redirector, list)] = refs(&system);
    list.pause(10).cast().unwrap();
    start_soon(&system, &redirector).await;
    sleep(SECOND).await;
    while list.push(0).cast().is_ok() {}
    ActorRef::stop(&list);
    let waiting = list.push(7).timeout(60 * SECOND).cast_when_room();
    assert!(waiting.await.is_ok());
    start_soon(&system, &redirector).await;
    assert_eq!(list.all().await.unwrap(), [7]);
}
