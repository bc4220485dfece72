//! Reminders on one node, in virtual time.

use std::sync::{Arc, Mutex};
use std::time::SystemTime;

use proptest::prelude::{any, proptest};
use quorate::durable::{REMINDERS_MAX, StateStore as _, StoredState};
use quorate::prelude::*;
use tests::scripted_store::ScriptedStore;
use tokio::time::{Instant, sleep};

type Saved = Result<(), SaveError>;

/// A store that can fail, and a log of the reminders that have run.
#[derive(Clone)]
struct World {
    system: System,
    store: ScriptedStore,
    began: Instant,
    log: Arc<Mutex<Vec<String>>>,
}

impl World {
    fn new() -> Self {
        Self {
            system: System::new("test"),
            store: ScriptedStore::default(),
            began: Instant::now(),
            log: Arc::default(),
        }
    }

    fn spec(&self) -> ChildSpec<Bell> {
        Bell::spec(self.clone()).store(self.store.clone())
    }

    /// Starts a bell, and sets reminders with these names and delays in seconds.
    async fn bell(&self, reminders: &[(&str, u64)]) -> ActorRef<Bell> {
        let bell = self.system.spawn(self.spec()).await.unwrap();
        for (name, seconds) in reminders {
            assert_eq!(bell.set(*name, *seconds).await, Ok(Ok(())));
        }
        bell
    }

    fn note(&self, name: &str) {
        let entry = format!("{name}@{}", self.began.elapsed().as_secs());
        self.log.lock().unwrap().push(entry);
    }

    /// Lets so many seconds pass, and takes the log.
    async fn pass(&self, seconds: u64) -> String {
        sleep(Duration::from_secs(seconds)).await;
        std::mem::take(&mut *self.log.lock().unwrap()).join(" ")
    }

    async fn stored(&self) -> Option<StoredState> {
        self.store.load().await.unwrap()
    }
}

#[actor]
struct Bell(World, #[autosaved] u8);

#[actor]
impl Bell {
    #[init]
    fn new(world: World, #[autosaved] count: u8) -> Self {
        Self(world, count)
    }

    pub async fn set(&mut self, name: &str, seconds: u64, cx: &mut Context<Self>) -> Saved {
        cx.remind(name, |me| me.ring(name), Duration::from_secs(seconds))
            .await
    }

    pub async fn set_at(&mut self, name: &str, millis: u64, cx: &mut Context<Self>) -> Saved {
        let at = SystemTime::UNIX_EPOCH + Duration::from_millis(millis);
        self.1 = 7;
        cx.remind_at(name, |me| me.ring(name), at).await
    }

    pub async fn ring(&mut self, name: &str, cx: &mut Context<Self>) -> Saved {
        self.0.note(name);
        match name {
            "err" => Err(SaveError::Full),
            "panic" => panic!("as asked"),
            "hang" => std::future::pending().await,
            "again" => self.set(name, 10, cx).await,
            "busy" => self.set(name, 0, cx).await,
            "unsaved" => self.pass_ref(cx.me(), cx).await.or(Ok(())),
            "once" => {
                self.1 += 1;
                self.set("next", 5, cx).await
            }
            _ => Ok(()),
        }
    }

    pub async fn cancel(&mut self, name: &str, seconds: u64, cx: &mut Context<Self>) -> Saved {
        if seconds > 0 {
            sleep(Duration::from_secs(seconds)).await;
        }
        cx.cancel_reminder(name).await
    }

    pub fn count(&mut self) -> u8 {
        self.1 += 1;
        self.1
    }

    pub fn peek(&self) -> u8 {
        self.1
    }

    pub async fn forget(&mut self, cx: &mut Context<Self>) -> Saved {
        cx.forget().await
    }

    pub async fn pass_ref(&mut self, to: ActorRef<Bell>, cx: &mut Context<Self>) -> Saved {
        self.1 = 99;
        cx.remind("ref", |me| me.pass_ref(to), Duration::ZERO).await
    }

    pub async fn set_many(&mut self, count: u64, bytes: u64, cx: &mut Context<Self>) -> Saved {
        self.1 = 99;
        let (mut saving, text) = (cx.save(&self.1), "x".repeat(bytes as usize));
        for name in 0..count {
            saving = saving.remind(&name.to_string(), |me| me.ring(&text), Duration::MAX);
        }
        saving.await
    }
}

/// A later program without a state, whose `ring` has other arguments.
#[actor]
struct Gong(World);

#[actor]
impl Gong {
    #[init]
    async fn new(world: World, cx: &mut Context<Self>) -> Result<Self, SaveError> {
        cx.remind("gong", |me| me.ring(1), Duration::from_millis(100))
            .await?;
        Ok(Self(world))
    }

    pub fn ring(&self, times: u8, cx: &mut Context<Self>) {
        assert_eq!((times, cx.key()), (1, None));
        self.0.note("gong");
    }
}

/// A still later program, which reads the old arguments.
#[actor]
struct Chime(World);

#[actor]
impl Chime {
    #[init]
    fn new(world: World) -> Self {
        Self(world)
    }

    #[reminded(from = (), from = (String, u8, Vec<u8>, bool), from = String)]
    pub fn ring(&self, name: &str, times: u32, _tune: &[u8]) {
        self.0.note(&format!("{name}*{times}"));
    }
}

#[tokio::test(start_paused = true)]
async fn reminders_come_in_order_and_leave_the_plain_state() {
    let world = World::new();
    let bell = world
        .bell(&[("c", 5), ("b", 20), ("a", 20), ("d", 10), ("c", 30)])
        .await;
    assert_eq!(bell.count().await, Ok(1));
    assert_eq!(world.pass(100).await, "d@10 b@20 a@20 c@30");
    assert_eq!(world.stored().await, Some(StoredState::of(&1u8)));
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_reminder_does_not_run_although_it_was_due() {
    let world = World::new();
    let bell = world.bell(&[("a", 1), ("b", 2), ("c", 20)]).await;
    assert_eq!(bell.cancel("a", 3).await, Ok(Ok(())));
    assert_eq!(world.pass(1).await, "b@3");
    assert_eq!(bell.forget().await, Ok(Ok(())));
    assert_eq!(world.pass(100).await, "");
    assert_eq!(world.stored().await, None);
}

#[tokio::test(start_paused = true)]
async fn a_successor_stays_and_a_reminder_ends_with_the_write_of_its_turn() {
    let world = World::new();
    let bell = world.bell(&[("again", 1), ("once", 2)]).await;
    assert_eq!(
        world.pass(25).await,
        "again@1 once@2 next@7 again@11 again@21"
    );
    assert_eq!(bell.count().await, Ok(2));
}

#[tokio::test(start_paused = true)]
async fn a_failed_reminder_comes_ever_later_up_to_an_hour_apart() {
    for name in ["err", "panic", "unsaved", "unremoved"] {
        let world = World::new();
        let first = ActorRef::pin(&world.bell(&[(name, 1)]).await);
        let failure = (name == "unremoved").then_some(SaveError::Full);
        world.store.fail_all(failure);
        let times = (1..=12).map(|it| (1 << it) - 1).chain([7_695, 11_295]);
        let expected: Vec<_> = times.map(|at| format!("{name}@{at}")).collect();
        assert_eq!(world.pass(12_000).await, expected.join(" "));
        assert_eq!(first.peek().await.is_err(), name == "panic");
    }
}

#[tokio::test(start_paused = true)]
async fn a_reminder_whose_handler_was_killed_comes_again() {
    let world = World::new();
    let bell = world.bell(&[("hang", 1)]).await;
    assert_eq!(world.pass(5).await, "hang@1");
    ActorRef::kill(&bell);
    assert_eq!(world.pass(5).await, "hang@5");
}

#[tokio::test(start_paused = true)]
async fn reminders_and_messages_do_not_starve_each_other() {
    let world = World::new();
    let bell = world.bell(&[("busy", 0)]).await;
    for _ in 0..3 {
        bell.ring("m").cast().unwrap();
    }
    assert_eq!(bell.cancel("busy", 0).await, Ok(Ok(())));
    assert!(world.pass(1).await.contains("m@0 busy@0 m@0 busy@0 m@0"));
}

#[tokio::test(start_paused = true)]
async fn an_idle_actor_ends_before_its_reminder_only_if_it_will_be_started_for_it() {
    for (wakes_actor, expected) in [(false, "a@1 b@60"), (true, "a@1")] {
        let mut world = World::new();
        world.store.wakes_actor = wakes_actor;
        let first = world.bell(&[("a", 1), ("b", 60)]).await;
        world.system.terminate(&first).await;
        assert_eq!(world.pass(1).await, "");
        let spec = world.spec().restart(Restart::Transient);
        let bell = world
            .system
            .spawn(spec.stop_after_idle(Duration::ZERO))
            .await;
        assert_eq!(world.pass(100).await, expected);
        assert!(ActorRef::is_gone(&bell.unwrap()));
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreadable_reminder_is_kept_for_a_program_that_reads_it() {
    let world = World::new();
    let bell = world.bell(&[("a", 1)]).await;
    assert_eq!(bell.count().await, Ok(1));
    world.system.terminate(&bell).await;
    let gong = Gong::spec(world.clone()).reminder_store(world.store.clone());
    let gong = world.system.spawn(gong).await.unwrap();
    assert_eq!(world.pass(100).await, "gong@0");
    let stuck = world.stored().await.unwrap().stuck_reminders();
    assert_eq!(stuck, ["the reminder \"a\" for the method `ring`"]);

    world.system.terminate(&gong).await;
    let chime = Chime::spec(world.clone()).reminder_store(world.store.clone());
    world.system.spawn(chime).await.unwrap();
    assert_eq!(world.pass(100).await, "a*0@127");
    assert_eq!(world.stored().await, Some(StoredState::of(&1u8)));
}

#[tokio::test(start_paused = true)]
async fn a_reminder_with_a_ref_or_beyond_a_bound_saves_nothing() {
    let world = World::new();
    let (bell, most) = (world.bell(&[]).await, REMINDERS_MAX as u64);
    for (refused, reason) in [
        (bell.pass_ref(bell.clone()).await, "ActorRef"),
        (bell.set("n".repeat(257), 1).await, "256 bytes"),
        (bell.set_many(1, 70_000).await, "65536"),
        (bell.set_many(most + 1, 0).await, "1024 reminders"),
    ] {
        assert!(refused.unwrap().unwrap_err().to_string().contains(reason));
    }
    assert_eq!(world.stored().await, None);
    assert_eq!(bell.set_many(most, 0).await, Ok(Ok(())));
    assert_eq!(world.pass(1_000_000).await, "");
    let storeless = world.system.spawn(Gong::spec(world.clone())).await;
    assert!(
        storeless
            .unwrap_err()
            .to_string()
            .contains("reminder_store")
    );
}

/// The time of the reminder in [`golden`], in the year 2109.
const GOLDEN_MILLIS: u64 = 0x0400_0000_0001;

/// Returns the state 7 with the reminder "a", as releases without schemas have saved it.
fn golden() -> StoredState {
    let bytes = b"\x01\xa4\x6e\x78\x71\xbe\xf7\xd0\xea\x01\0\0\0\x07\
        \x01\x01\x36\0\0\0\
        \x01\0\0\0\0\0\0\0\x01\0\0\0\0\x04\0\0\0\0\0\0\0\
        \x01\0\0\0a\x04\0\0\0ring\
        \x43\x3f\x11\xdb\x06\x0f\x93\xb2\x08\0\0\0a\xff\xff\xff\xff\xff\xff\xff";
    StoredState {
        shape: 0x4b0e_8563_d7d9_3aa1,
        bytes: bytes.to_vec(),
    }
}

#[tokio::test(start_paused = true)]
async fn the_packed_bytes_never_change_and_those_of_later_releases_are_kept() {
    let world = World::new();
    let bell = world.bell(&[]).await;
    assert_eq!(bell.set_at("a", GOLDEN_MILLIS).await, Ok(Ok(())));
    let with_schemas =
        b"\x01\xa4\x6e\x78\x71\xbe\xf7\xd0\xea\x11\0\0\0\xffQsc\x02\0\0\0u8\0\0\0\0\0\0\x07\
        \x01\x01\x56\0\0\0\
        \x01\0\0\0\0\0\0\0\x01\0\0\0\0\x04\0\0\0\0\0\0\0\
        \x01\0\0\0a\x04\0\0\0ring\
        \x43\x3f\x11\xdb\x06\x0f\x93\xb2\x28\0\0\0\xffQsc\x16\0\0\0arguments{name:string}\0\0\
        a\xff\xff\xff\xff\xff\xff\xff";
    let bytes = with_schemas.to_vec();
    assert_eq!(
        world.stored().await,
        Some(StoredState { bytes, ..golden() })
    );
    let due = SystemTime::UNIX_EPOCH + Duration::from_millis(GOLDEN_MILLIS);
    assert_eq!(golden().next_reminder(), Some(due));
    assert_eq!(golden().state_shape(), Some(StoredState::of(&7u8).shape));
    let view = world
        .spec()
        .view(|count| count.pow(2))
        .state_view()
        .unwrap();
    assert_eq!(view.of(&world.system, &golden()).unwrap(), "49");

    let later = |count: u8, version| {
        let extras = vec![version, 200, 1, 0, 0, 0, 42];
        StoredState::from_parts(Some(StoredState::of(&count)), Some(extras))
    };
    world.store.save(later(7, 1)).await.unwrap();
    assert_eq!(world.bell(&[]).await.count().await, Ok(8));
    assert_eq!(world.stored().await, later(8, 1));
    world.store.save(later(7, 5)).await.unwrap();
    let refused = world.system.spawn(world.spec()).await.unwrap_err();
    assert!(refused.to_string().contains("later release"));
}

#[tokio::test(start_paused = true)]
async fn an_operator_can_list_and_cancel_the_reminders_of_a_stored_state() {
    let world = World::new();
    let bell = world.bell(&[("err", 1), ("b", 60)]).await;
    assert_eq!(bell.count().await, Ok(1));
    assert_eq!(world.pass(4).await, "err@1 err@3");
    let stored = world.stored().await.unwrap();
    let facts = stored.reminder_facts();
    let failures: Vec<_> = facts.iter().map(|it| (&*it.name, it.failures)).collect();
    assert_eq!(failures, [("err", 2), ("b", 0)]);

    let rest = stored.without_reminder("err").unwrap();
    assert_eq!(rest.reminder_facts(), facts[1..]);
    assert_eq!(rest.without_reminder("b"), Some(StoredState::of(&1u8)));
}

#[tokio::test(start_paused = true)]
async fn a_state_of_the_other_byte_order_is_refused_with_its_cause() {
    let (world, bytes) = (World::new(), vec![7]);
    let shape = quorate::__private::shape::number(<u8 as Message>::SHAPE, 0xc0b9_8ce2);
    let saved = Some(StoredState { shape, bytes });
    world.store.save(saved).await.unwrap();
    let refused = world.system.spawn(world.spec()).await.unwrap_err();
    assert!(refused.to_string().contains("big_endian"), "{refused}");
}

proptest! {
    #[test]
    fn damaged_bytes_never_panic_and_pass_through_a_store_unchanged(
        changes in proptest::collection::vec(any::<(usize, u8)>(), 0..4),
        length in proptest::option::weighted(0.3, 0..100_usize),
    ) {
        let mut state = golden();
        let whole = state.bytes.len();
        for (at, byte) in changes {
            state.bytes[at % whole] = byte;
        }
        state.bytes.resize(length.unwrap_or(whole), 0);
        drop((state.next_reminder(), state.stuck_reminders(), state.read::<u8>()));
        let (own, reminders) = state.clone().into_parts();
        assert_eq!(own.as_ref().map(|it| it.shape), state.state_shape());
        assert_eq!(StoredState::from_parts(own, reminders), Some(state));
    }
}
