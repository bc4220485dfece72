//! Attempts of reminders that never end, in virtual time. A kill stands for the death of a process,
//! as it also leaves the attempt no time to save anything.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::SystemTime;

use quorate::durable::{StateStore as _, StoredState};
use quorate::host::ReminderFacts;
use quorate::prelude::*;
use quorate::testing::Log;
use tests::scripted_store::ScriptedStore;
use tokio::time::{Instant, sleep};

const SECOND: Duration = Duration::from_secs(1);

/// A store, and the times of the attempts.
#[derive(Clone, Default)]
struct World {
    store: ScriptedStore,
    is_fatal: Arc<AtomicBool>,
    attempts: Log<Instant>,
}

impl World {
    async fn start(&self, init: &'static str) -> Option<ActorRef<Folder>> {
        let spec = Folder::spec(self.clone(), init).reminder_store(self.store.clone());
        let spec = spec.restart(Restart::Temporary);
        System::new("test").spawn(spec).await.ok()
    }

    /// Leaves a reminder that is due, and no actor.
    async fn leave_due_reminder(&self) {
        let folder = self.start("").await.unwrap();
        assert_eq!(folder.plan().await, Ok(Ok(())));
        ActorRef::kill(&folder);
        sleep(2 * SECOND).await;
    }

    /// Starts an actor, and kills it in its next attempt. Returns the time of that attempt.
    async fn die(&self) -> Instant {
        self.is_fatal.store(true, Ordering::Relaxed);
        let folder = self.start("").await.unwrap();
        while self.attempts.all().is_empty() {
            sleep(SECOND / 2).await;
        }
        ActorRef::kill(&folder);
        ActorRef::gone(&folder).await;
        self.is_fatal.store(false, Ordering::Relaxed);
        self.attempts.take()[0]
    }

    async fn stored(&self) -> Option<StoredState> {
        self.store.load().await.unwrap()
    }

    async fn facts(&self) -> ReminderFacts {
        self.stored().await.unwrap().reminder_facts().remove(0)
    }
}

#[actor]
struct Folder(World);

#[actor]
impl Folder {
    #[init]
    async fn open(world: World, init: &'static str) -> Result<Self, &'static str> {
        match init {
            "fails" => Err("as asked"),
            "panics" => panic!("as asked"),
            "hangs" => std::future::pending().await,
            _ => Ok(Self(world)),
        }
    }

    pub async fn plan(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind("index", |me| me.index(), SECOND).await
    }

    pub async fn index(&mut self) {
        self.0.attempts.add(Instant::now());
        if self.0.is_fatal.load(Ordering::Relaxed) {
            std::future::pending::<()>().await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_attempt_that_never_ends_counts_as_failed_and_comes_later_each_time() {
    let world = World::default();
    world.leave_due_reminder().await;
    let mut last = world.die().await;
    assert!(!world.facts().await.is_suspect, "one death may be chance");
    let pauses = [5..=8, 20..=30, 80..=120, 320..=480, 1_280..=1_920];
    for (pause, failures) in pauses.into_iter().chain([1_800..=3_600]).zip(1..) {
        let next = world.die().await;
        assert!(pause.contains(&(next - last).as_secs()), "{pause:?}");
        let facts = world.facts().await;
        assert_eq!((facts.failures, facts.is_suspect), (failures, true));
        last = next;
    }

    world.start("").await.unwrap();
    sleep(Duration::from_hours(1)).await;
    assert_eq!(world.attempts.take().len(), 1);
    assert_eq!(world.stored().await, None);
}

#[tokio::test(start_paused = true)]
async fn an_ordinary_reminder_pays_no_write_before_its_attempt() {
    let world = World::default();
    let first = world.start("").await.unwrap();
    assert_eq!(first.plan().await, Ok(Ok(())));
    ActorRef::kill(&first);
    world.start("").await.unwrap();
    sleep(2 * SECOND).await;
    assert_eq!((world.attempts.all().len(), world.store.saves()), (1, 2));
}

#[tokio::test(start_paused = true)]
async fn a_store_that_is_full_does_not_keep_a_risky_attempt_from_running() {
    let world = World::default();
    world.leave_due_reminder().await;
    world.store.run_out_of_space();
    world.start("").await.unwrap();
    sleep(SECOND).await;
    assert_eq!(world.attempts.all().len(), 1);
    assert_eq!(world.stored().await, None);
}

#[tokio::test(start_paused = true)]
async fn the_start_of_a_woken_actor_counts_only_if_it_never_ends() {
    for init in ["fails", "panics", "hangs"] {
        let mut world = World::default();
        world.store.wakes_actor = true;
        world.leave_due_reminder().await;
        let started = tokio::time::timeout(SECOND, world.start(init)).await;
        assert!(!matches!(started, Ok(Some(_))));
        let is_paused = world.facts().await.due > world.store.clock().now_at_once();
        assert_eq!(is_paused, init == "hangs", "{init}");
    }
}

/// An earlier release keeps the count, of which it knows nothing, when it postpones the reminder.
#[tokio::test(start_paused = true)]
async fn a_count_is_dropped_when_an_earlier_release_has_changed_its_reminder() {
    /// The place of the reminder's time: behind the kind, the version, a tag, a length, a number.
    const DUE: std::ops::Range<usize> = 15..23;
    let world = World::default();
    world.leave_due_reminder().await;
    world.die().await;
    world.die().await;
    let mut stored = world.stored().await.unwrap();
    stored.bytes[DUE].copy_from_slice(&7_000_u64.to_le_bytes());
    let facts = stored.reminder_facts().remove(0);
    assert_eq!(facts.due, SystemTime::UNIX_EPOCH + 7 * SECOND);
    assert!(!facts.is_suspect);
}
