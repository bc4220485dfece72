//! `stop_after_idle`: an actor lives while it is used, and its idle end is no failure.

use quorate::durable::MemoryStore;
use quorate::prelude::*;
use quorate::sending::InlinePolicy;
use quorate::testing::{self, Log, advance, settle};

const IDLE: Duration = Duration::from_millis(100);
/// The time that `#[stopped]` takes.
const STOP: Duration = Duration::from_millis(10);

#[actor(stop_after_idle = "100ms")]
struct Session {
    calls: u64,
    log: Log,
}

#[actor(local)]
impl Session {
    /// Fails when the last entry of the log says so.
    #[init]
    fn new(log: Log) -> Result<Self, &'static str> {
        let fails = log.all().last().is_some_and(|last| last == "fail");
        log.add("start");
        if fails {
            return Err("as the test wants");
        }
        Ok(Self { calls: 0, log })
    }

    pub fn touch(&mut self) -> u64 {
        self.calls += 1;
        self.calls
    }

    pub async fn touch_after(&mut self, time: Duration) -> u64 {
        if !time.is_zero() {
            advance(time).await;
        }
        self.touch()
    }

    #[stopped]
    async fn stopped(&mut self) {
        self.log.add("stop");
        advance(STOP).await;
    }
}

#[supervisor(strategy = one_for_all, intensity = 1, period = "1h")]
struct Pair {
    #[child]
    brief: Session,
    #[child(stop_after_idle = "1h")]
    lasting: Session,
}

async fn session() -> (System, ActorRef<Session>, Log) {
    let (system, log) = (System::new("test"), Log::default());
    let session = system.spawn(Session::spec(log.clone())).await.unwrap();
    (system, session, log)
}

#[test]
fn the_idle_time_begins_at_the_end_of_the_last_inline_call() {
    let test = async {
        let system = System::builder("test").inline_calls(InlinePolicy::Always);
        let (system, log) = (system.start(), Log::default());
        for wait in [None, Some(Duration::ZERO), Some(IDLE * 2)] {
            let spec = Session::spec(log.clone()).restart(Restart::Transient);
            let session = system.spawn(spec).await.unwrap();
            for calls in 1..10 {
                let answer = match wait {
                    None => session.touch().await,
                    Some(time) => session.touch_after(time).await,
                };
                assert_eq!(answer, Ok(calls), "{wait:?}");
                advance(IDLE * 9 / 10).await;
            }
            assert_eq!(log.take(), ["start"]);
            advance(IDLE / 5).await;
            assert_eq!(log.take(), ["stop"]);
            assert_eq!(ActorRef::gone(&session).await, ExitReason::Shutdown);
        }
    };
    testing::run(async { tokio::spawn(test).await.unwrap() });
}

#[test]
fn a_permanent_actor_starts_again_at_its_next_message_however_often_it_was_idle() {
    testing::run(async {
        let (system, session, log) = session().await;
        for _ in 0..10 {
            assert_eq!(session.touch().await, Ok(1));
            assert_eq!(ActorRef::exited(&session).await, ExitReason::Shutdown);
            advance(IDLE * 3).await;
            assert_eq!(log.take(), ["start", "stop"]);
        }
        let tree = system.tree().await.to_string();
        assert!(tree.contains("] dormant, restarted 9 times"), "{tree}");
        assert!(system.shutdown_report().await.is_clean());
        assert_eq!(session.touch().await, Err(CallError::Gone));
        assert!(log.take().is_empty(), "a shutdown starts nothing");
    });
}

#[test]
fn an_idle_end_restarts_no_sibling_and_a_dormant_child_restarts_with_its_group() {
    testing::run(async {
        let log = Log::default();
        let spec = Pair::spec(Session::spec(log.clone()), Session::spec(Log::default()));
        let pair = System::new("test").spawn(spec).await.unwrap();
        for calls in 1..5 {
            assert_eq!(pair.brief.touch().await, Ok(1));
            advance(IDLE * 2).await;
            assert_eq!(pair.lasting.touch().await, Ok(calls));
        }
        log.take();
        ActorRef::kill(&pair.lasting);
        settle().await;
        assert_eq!(log.take(), ["start"]);
    });
}

#[test]
fn a_failed_start_of_a_dormant_actor_is_tried_again() {
    testing::run(async {
        let (_system, session, log) = session().await;
        advance(IDLE * 2).await;
        log.take();
        log.add("fail");
        assert_eq!(session.touch().await, Ok(1));
        assert_eq!(log.take(), ["fail", "start", "start"]);
    });
}

#[test]
fn an_actor_that_is_terminated_during_its_idle_end_stays_gone() {
    testing::run(async {
        let (system, session, log) = session().await;
        advance(IDLE + STOP / 2).await;
        let (answer, has_ended) = tokio::join!(session.touch(), system.terminate(&session));
        assert_eq!((answer, has_ended), (Err(CallError::Gone), true));
        assert_eq!(log.take(), ["start", "stop"]);
    });
}

#[actor(stop_after_idle = "1ms")]
struct Tally(#[autosaved] u64);

#[actor]
impl Tally {
    pub fn add(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_message_is_lost_that_races_with_the_idle_end_of_a_permanent_actor() {
    let spec = Tally::spec().store(MemoryStore::default());
    let tally = System::new("test").spawn(spec).await.unwrap();
    for total in 1..200 {
        assert_eq!(tally.add().timeout(tests::PATIENCE).await, Ok(total));
        std::thread::sleep(Duration::from_micros(1_000 + total * 10));
    }
}
