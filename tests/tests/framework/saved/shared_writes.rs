//! The gate of an autosaved actor: saves share writes, and nothing leaves before the state that it
//! shows.

mod ledger;

use quorate::ExitReason;
use quorate::durable::{MemoryStore, StateStore as _, StoredState};
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener};
use tests::scripted_store::ScriptedStore;
use tokio::time::sleep;

use self::ledger::{Audit, LEDGER, Ledger, Overlapping, Seen, Way, settle};

const IN_DOUBT: CallError = CallError::NotSaved(SaveError::InDoubt);

struct Stage {
    system: System,
    ledger: ActorRef<Ledger>,
    audit: ActorRef<Audit>,
    store: ScriptedStore,
    seen: Seen,
}

impl Stage {
    async fn new() -> Self {
        Self::with(ChildSpec::store).await
    }

    async fn with(
        finish: impl FnOnce(ChildSpec<Ledger>, ScriptedStore) -> ChildSpec<Ledger>,
    ) -> Self {
        let (system, seen) = (System::new("books"), Seen::default());
        let mut store = ScriptedStore::default();
        store.bytes_max = Some(1_000);
        store
            .memory
            .save(Some(StoredState::of(&Vec::<u8>::new())))
            .await
            .unwrap();
        store.hold();
        let noted = seen.clone();
        let audit = system
            .spawn(Audit::spec_with(move || Audit(noted.clone())))
            .await
            .unwrap();
        let spec = Ledger::spec(audit.clone(), seen.clone()).name(LEDGER);
        let ledger = system.spawn(finish(spec, store.clone())).await.unwrap();
        Self {
            system,
            ledger,
            audit,
            store,
            seen,
        }
    }

    /// Ends the oldest write, and lets the ledger go as far as it can.
    async fn end_write(&self, result: Result<(), SaveError>) {
        self.store.end_oldest(result).await;
        settle().await;
    }

    fn seen(&self) -> Vec<u64> {
        self.seen.lock().unwrap().clone()
    }
}

/// Begins a call of the ledger in a task, and lets it go as far as it can.
macro_rules! begin {
    ($stage:ident, $($call:tt)+) => {{
        let ledger = $stage.ledger.clone();
        let call = tokio::spawn(async move { ledger.$($call)+.await });
        settle().await;
        call
    }};
}

#[tokio::test(start_paused = true)]
async fn saves_share_the_next_write_and_each_reply_waits_for_its_own() {
    let stage = Stage::new().await;
    assert_eq!(
        stage.ledger.read().await,
        Ok(0),
        "a quiet actor needs no write"
    );
    let [first, second, third] = [
        begin!(stage, add(1)),
        begin!(stage, add(1)),
        begin!(stage, add(1)),
    ];
    let read = begin!(stage, read());
    assert_eq!((stage.store.held(), first.is_finished()), (1, false));
    stage.end_write(Ok(())).await;
    assert_eq!(first.await.unwrap(), Ok(1));
    assert!(!second.is_finished() && !read.is_finished());
    stage.end_write(Ok(())).await;
    assert_eq!((third.await.unwrap(), read.await.unwrap()), (Ok(3), Ok(3)));
    assert_eq!(stage.store.held(), 0);
}

#[tokio::test(start_paused = true)]
async fn each_effect_waits_for_its_save_and_is_dropped_with_it() {
    let ways = [
        Way::Cast,
        Way::Send,
        Way::Delayed,
        Way::Task,
        Way::Call,
        Way::CastWhenRoom,
    ];
    for way in ways {
        let stage = Stage::new().await;
        for (written, seen) in [(Err(SaveError::InDoubt), &[][..]), (Ok(()), &[1])] {
            let call = begin!(stage, add_and_tell(way));
            assert!(stage.seen().is_empty(), "{way:?}");
            stage.end_write(written.clone()).await;
            assert_eq!(
                call.await.unwrap(),
                written.map_err(CallError::NotSaved),
                "{way:?}"
            );
            assert_eq!(stage.seen(), seen, "{way:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_forward_and_an_earlier_port_wait_for_a_save_that_comes_after_them() {
    let stage = Stage::new().await;
    for (written, reply) in [(Err(SaveError::InDoubt), Err(IN_DOUBT)), (Ok(()), Ok(1))] {
        let (watch, forward) = (begin!(stage, watch()), begin!(stage, add_and_forward()));
        assert!(stage.seen().is_empty() && !watch.is_finished());
        stage.end_write(written).await;
        assert_eq!(watch.await.unwrap(), reply);
        assert_eq!(forward.await.unwrap(), reply);
    }
}

#[tokio::test(start_paused = true)]
async fn a_reminder_sees_only_saved_state() {
    let stage = Stage::new().await;
    let _calls = (begin!(stage, add(2)), begin!(stage, remind()));
    stage.end_write(Ok(())).await;
    assert!(
        stage.seen().is_empty(),
        "the reminder itself is not saved yet"
    );
    stage.end_write(Ok(())).await;
    assert_eq!(stage.seen(), [2]);
}

#[tokio::test(start_paused = true)]
async fn a_store_that_opts_in_gets_several_writes_and_all_end_before_the_next_load() {
    let stage = Stage::with(|spec, store| spec.store(Overlapping(store))).await;
    let [first, second, third] = [
        begin!(stage, add(1)),
        begin!(stage, add(1)),
        begin!(stage, add(1)),
    ];
    assert_eq!(stage.store.held(), 3);
    stage.end_write(Ok(())).await;
    stage.end_write(Err(SaveError::TooLarge(1))).await;
    assert_eq!(first.await.unwrap(), Ok(1));
    assert_eq!(
        second.await.unwrap(),
        Err(IN_DOUBT),
        "the third write has its entry"
    );
    assert_eq!(third.await.unwrap(), Err(IN_DOUBT));
    let read = begin!(stage, read());
    stage.end_write(Ok(())).await;
    assert_eq!(read.await.unwrap(), Ok(3));
}

#[tokio::test(start_paused = true)]
async fn a_panic_drops_only_the_saves_and_replies_of_its_method() {
    let stage = Stage::new().await;
    let (earlier, unlucky) = (begin!(stage, add(1)), begin!(stage, add(13)));
    assert!(matches!(unlucky.await.unwrap(), Err(CallError::Exited(_))));
    stage.end_write(Ok(())).await;
    assert_eq!(earlier.await.unwrap(), Ok(1));
    assert_eq!(stage.ledger.read().await, Ok(1));

    let (watch, _unlucky) = (begin!(stage, watch()), begin!(stage, add(13)));
    assert!(matches!(watch.await.unwrap(), Err(CallError::Exited(_))));
    assert_eq!(stage.store.held(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_state_that_is_too_large_fails_only_its_own_call() {
    let (stage, too_large) = (Stage::new().await, SaveError::TooLarge(1_000));
    let (earlier, large) = (begin!(stage, add(1)), begin!(stage, add(2_000)));
    stage.end_write(Ok(())).await;
    assert_eq!(earlier.await.unwrap(), Ok(1));
    assert_eq!(large.await.unwrap(), Err(CallError::NotSaved(too_large)));
    assert_eq!(stage.ledger.read().await, Ok(1));
}

#[tokio::test(start_paused = true)]
async fn a_repetition_waits_for_the_first_attempt_and_both_outlast_a_failed_write() {
    let stage = Stage::new().await;
    let calls = [
        begin!(stage, add(1).once("a")),
        begin!(stage, add(1).once("a")),
    ];
    stage.end_write(Err(SaveError::InDoubt)).await;
    sleep(Duration::from_secs(20)).await;
    assert!(
        calls.iter().all(|it| !it.is_finished()),
        "their default timeout is 30 s"
    );
    stage.end_write(Ok(())).await;
    for call in calls {
        assert_eq!(call.await.unwrap(), Ok(1));
    }
    assert_eq!((stage.ledger.read().await, stage.store.held()), (Ok(1), 0));
}

#[tokio::test(start_paused = true)]
async fn a_stop_and_an_idle_end_wait_for_the_write_and_a_kill_does_not() {
    let idle = Duration::from_secs(1);
    let stage = Stage::with(|spec, store| spec.store(store).stop_after_idle(idle)).await;
    let add = begin!(stage, add(1));
    sleep(2 * idle).await;
    assert!(ActorRef::is_alive(&stage.ledger));
    ActorRef::stop(&stage.ledger);
    settle().await;
    assert!(stage.seen().is_empty(), "`stopped` waits");
    stage.end_write(Ok(())).await;
    assert_eq!((add.await.unwrap(), stage.seen()), (Ok(1), vec![1]));

    let stage = Stage::new().await;
    let (redirector, ledger) = ActorRef::redirected();
    redirector.set(&stage.ledger, 1);
    let stage = Stage { ledger, ..stage };
    let calls = [begin!(stage, add(1)), begin!(stage, add(1))];
    ActorRef::kill(&stage.ledger);
    for call in calls {
        assert_eq!(
            call.await.unwrap(),
            Err(CallError::Exited(ExitReason::Killed))
        );
    }
    stage.end_write(Err(SaveError::InDoubt)).await;
    assert_eq!((stage.ledger.read().await, stage.store.held()), (Ok(0), 0));
}

#[tokio::test(start_paused = true)]
async fn casts_wait_for_room_in_order_and_within_their_bound() {
    let stage = Stage::new().await;
    stage
        .audit
        .stall(Duration::from_millis(500))
        .cast()
        .unwrap();
    assert_eq!(stage.ledger.flood(40_000).await, Ok(32_768));
    let read = begin!(stage, read());
    assert!(!read.is_finished() && stage.seen().is_empty());
    assert_eq!(read.await.unwrap(), Ok(0));
    settle().await;
    assert!(stage.seen().into_iter().eq(0..32_768));
}

#[tokio::test(start_paused = true)]
async fn a_forward_overtakes_no_waiting_cast_and_a_gone_receiver_refuses_at_once() {
    let stage = Stage::with(|spec, _| spec.store(MemoryStore::default())).await;
    stage.audit.stall(Duration::from_secs(1)).cast().unwrap();
    assert_eq!(stage.ledger.flood(8).await, Ok(8));
    assert_eq!(stage.ledger.add_and_forward().await, Ok(1));
    assert_eq!(stage.seen(), [0, 1, 2, 3, 4, 5, 6, 7, 1]);
    stage.system.terminate(&stage.audit).await;
    ActorRef::gone(&stage.audit).await;
    assert_eq!(stage.ledger.flood(8).await, Ok(0));
}

#[tokio::test(start_paused = true)]
async fn a_later_cast_does_not_overtake_a_held_forward() {
    let stage = Stage::with(|spec, _| spec.store(MemoryStore::default())).await;
    assert_eq!(stage.ledger.forward_and_cast().await, Ok(1));
    settle().await;
    assert_eq!(stage.seen(), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn neither_a_stuck_receiver_nor_its_own_mailbox_stops_the_actor_for_ever() {
    let stage = Stage::with(|spec, store| spec.store(store).mailbox(2)).await;
    stage.ledger.flood_itself(10).await.unwrap();
    stage.ledger.report_later().await.unwrap();
    settle().await;
    assert_eq!(stage.seen().len(), 11);

    stage.audit.stall(Duration::from_hours(1)).cast().unwrap();
    assert_eq!(stage.ledger.flood(10).await, Ok(10));
    assert_eq!(stage.ledger.read().await, Ok(0));
    assert_eq!(
        stage.ledger.report_later().await,
        Ok(()),
        "the stalled mailbox takes the casts"
    );
    assert_eq!(stage.ledger.flood(32_768).await, Ok(32_768));
    assert_eq!(
        stage.ledger.report_later().await,
        Err(CallError::Timeout),
        "but not without a bound"
    );
    assert_eq!(
        stage
            .ledger
            .report_later()
            .timeout(Duration::from_mins(2))
            .await,
        Ok(())
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn callers_on_many_threads_each_get_a_number_of_their_own() {
    let stage = Stage::with(|spec, _| spec.store(MemoryStore::default())).await;
    let mut callers = tokio::task::JoinSet::new();
    for index in 0..2_000 {
        let ledger = stage.ledger.clone();
        callers.spawn(async move {
            if index % 10 == 0 {
                ledger.report().timeout(tests::PATIENCE).await.unwrap();
            }
            ledger.add(1).timeout(tests::PATIENCE).await.unwrap()
        });
    }
    let mut numbers = callers.join_all().await;
    numbers.sort_unstable();
    assert!(numbers.into_iter().eq(1..=2_000));
}

#[tokio::test]
async fn a_caller_on_another_node_learns_why_a_write_has_failed() {
    let stage = Stage::new().await;
    let listener = Listener::bind_with(([127, 0, 0, 1], 0).into(), ListenOptions::cluster("c"))
        .await
        .unwrap();
    listener.serve("books", &stage.system).unwrap();
    let caller = System::new("caller");
    let peer = caller
        .connect_any(
            vec![listener.local_addr()],
            ConnectOptions::new("c", "books"),
        )
        .await
        .unwrap();
    let ledger = peer.lookup(LEDGER).await.unwrap();
    for error in [
        SaveError::InDoubt,
        SaveError::Full,
        SaveError::TooLarge(7),
        SaveError::Failed("disk".into()),
    ] {
        let failing = async {
            while stage.store.held() == 0 {
                tokio::task::yield_now().await;
            }
            stage.end_write(Err(error.clone())).await;
        };
        let (reply, ()) = tokio::join!(ledger.add(1).timeout(tests::PATIENCE), failing);
        assert_eq!(reply, Err(CallError::NotSaved(error)));
    }
}

static BLOBS: quorate::durable::Table<u32, Vec<u8>> = quorate::durable::Table::new("blobs");

#[actor]
struct Archive(ActorRef<Audit>);

#[actor]
impl Archive {
    #[init]
    fn open(audit: ActorRef<Audit>) -> Self {
        Self(audit)
    }

    pub async fn tell_and_put(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.put(BLOBS, &1, &vec![0; 2_000]).await?;
        self.0.note(1).cast().unwrap();
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn a_cast_does_not_leave_while_the_save_of_its_method_waits_for_room() {
    let stage = Stage::new().await;
    let spec = Archive::spec(stage.audit.clone()).reminder_store(stage.store.clone());
    let archive = stage.system.spawn(spec).await.unwrap();
    assert_ne!(archive.tell_and_put().await, Ok(Ok(())));
    settle().await;
    assert!(stage.seen().is_empty());
}
