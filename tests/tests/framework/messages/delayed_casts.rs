//! Delayed casts: they wait for room, keep their order, and `cancel` tells the truth.

use quorate::prelude::*;
use quorate::testing::{self, Log, advance, wait_for};
use tokio::sync::oneshot;

const SECOND: Duration = Duration::from_secs(1);
const MINUTE: Duration = Duration::from_mins(1);

/// Notes numbers, and has room for one message.
#[actor(mailbox = 1)]
struct Notes(Log<u64>);

#[actor(local)]
impl Notes {
    pub fn note(&mut self, number: u64) {
        self.0.add(number);
    }

    pub fn plan(&mut self, to: ActorRef<Notes>, numbers: Vec<u64>, delay: Duration) {
        for number in numbers {
            to.note(number).after(delay);
        }
    }

    pub async fn work(&mut self, time: Duration) {
        advance(time).await;
    }

    pub async fn fail_after(&mut self, time: Duration, cx: &mut Context<Self>) {
        advance(time).await;
        cx.fail("as asked");
    }

    pub fn signal(&mut self, arrived: oneshot::Sender<()>) {
        let _ = arrived.send(());
    }

    #[stopped]
    async fn stopped(&mut self) {
        advance(SECOND).await;
    }
}

async fn notes(system: &System) -> (ActorRef<Notes>, Log<u64>) {
    let log = Log::default();
    let own = log.clone();
    let spec = Notes::spec_with(move || Notes(own.clone()));
    (system.spawn(spec).await.unwrap(), log)
}

/// Keeps the mailbox full for this long.
async fn fill(notes: &ActorRef<Notes>, time: Duration) {
    notes.work(time).cast_when_room().await.unwrap();
    notes.work(Duration::ZERO).cast_when_room().await.unwrap();
}

/// Waits for the casts that this task has planned with this delay.
async fn flush(notes: &ActorRef<Notes>, delay: Duration) {
    let (arrived, has_arrived) = oneshot::channel();
    notes.signal(arrived).after(delay);
    wait_for(has_arrived).await.unwrap();
}

#[test]
fn delayed_casts_wait_for_room_in_order_and_hold_up_none_to_other_actors() {
    testing::run(async {
        let system = System::new("test");
        let (sender, _) = notes(&system).await;
        let ((full, full_log), (idle, idle_log)) = (notes(&system).await, notes(&system).await);
        fill(&full, MINUTE).await;
        sender
            .plan(full.clone(), vec![4], SECOND * 2)
            .await
            .unwrap();
        sender.plan(full, vec![1, 2, 3], SECOND).await.unwrap();
        sender.plan(idle, vec![5], SECOND * 3).await.unwrap();
        advance(SECOND * 4).await;
        assert_eq!((full_log.all(), idle_log.all()), (vec![], vec![5]));
        advance(MINUTE).await;
        assert_eq!(full_log.all(), [1, 2, 3, 4]);
    });
}

#[test]
fn a_cast_that_waits_for_room_can_be_cancelled_and_the_next_one_moves_up() {
    testing::run(async {
        let (full, log) = notes(&System::new("test")).await;
        fill(&full, MINUTE).await;
        let [first, second, third] = [1, 2, 3].map(|it| full.note(it).after(SECOND));
        advance(SECOND * 2).await;
        assert!(first.cancel() && third.cancel());
        advance(MINUTE).await;
        assert_eq!(log.all(), [2]);
        assert!(first.cancel() && !second.cancel());
    });
}

#[test]
fn a_cast_that_waits_for_room_ends_with_its_sender() {
    testing::run(async {
        let system = System::new("test");
        let ((sender, _), (full, log)) = (notes(&system).await, notes(&system).await);
        fill(&full, MINUTE).await;
        sender.plan(full, vec![1], SECOND).await.unwrap();
        advance(SECOND * 2).await;
        ActorRef::kill(&sender);
        advance(MINUTE).await;
        assert!(log.all().is_empty());
    });
}

#[test]
fn a_timer_that_waits_for_room_does_not_reach_the_next_incarnation_of_its_actor() {
    testing::run(async {
        let (notes, log) = notes(&System::new("test")).await;
        notes.plan(notes.clone(), vec![1], SECOND).await.unwrap();
        notes.fail_after(SECOND * 2).cast_when_room().await.unwrap();
        notes.note(2).cast_when_room().await.unwrap();
        advance(MINUTE).await;
        notes.note(3).await.unwrap();
        assert_eq!(log.all(), [3]);
    });
}

#[test]
fn the_casts_that_wait_for_a_stuck_actor_are_bounded() {
    const WAITING_MAX: u64 = 16_384;
    testing::run(async {
        let (full, log) = notes(&System::new("test")).await;
        fill(&full, MINUTE).await;
        // A burst is not cut off: the actor may only need a moment.
        for _ in 0..WAITING_MAX {
            full.signal(oneshot::channel().0).after(SECOND);
        }
        full.note(1).after(SECOND * 2);
        let beyond = full.note(2).after(SECOND * 30);
        full.note(3).after(MINUTE * 2);
        advance(MINUTE * 3).await;
        assert_eq!(log.all(), [1, 3]);
        assert!(beyond.cancel(), "it was not sent");
    });
}

#[test]
fn a_delayed_cast_waits_for_the_next_location_of_a_singleton() {
    testing::run(async {
        let (next, log) = notes(&System::new("test")).await;
        let (redirector, singleton) = ActorRef::<Notes>::redirected();
        singleton.note(1).after(SECOND);
        singleton.note(2).after(MINUTE);
        advance(MINUTE + SECOND * 10).await;
        redirector.set(&next, 1);
        advance(SECOND).await;
        assert_eq!(log.all(), [2], "the first one has waited for too long");
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn casts_with_one_delay_arrive_in_order_unless_cancel_returns_true() {
    const DELAY: Duration = Duration::from_millis(1);
    let (log, system) = (Log::<u64>::default(), System::new("test"));
    let own = log.clone();
    let spec = Notes::spec_with(move || Notes(own.clone())).mailbox(1_000);
    let notes = system.spawn(spec).await.unwrap();
    for _ in 0..100 {
        let (arrived, has_arrived) = oneshot::channel();
        notes.signal(arrived).after(DELAY);
        let planned: Vec<_> = (0..200)
            .map(|it| (it, notes.note(it).after(DELAY)))
            .collect();
        wait_for(has_arrived).await.unwrap();
        // From the last one on, so that the cancellations meet the cast that is being sent.
        let too_late = planned.iter().rev().filter(|(_, cast)| !cast.cancel());
        let mut sent: Vec<_> = too_late.map(|(number, _)| *number).collect();
        sent.reverse();
        flush(&notes, DELAY).await;
        assert_eq!(log.take(), sent);
    }
}
