//! Periodic reminders, and the clock of an actor, in virtual time.

use std::time::SystemTime;

use quorate::durable::StateStore as _;
use quorate::prelude::*;
use quorate::testing::Log;
use tests::scripted_store::ScriptedStore;
use tokio::time::sleep;

type Saved = Result<(), SaveError>;

/// A store, and the seconds at which reports have run.
#[derive(Clone)]
struct World {
    system: System,
    store: ScriptedStore,
    began: SystemTime,
    /// The name of the reminder.
    name: &'static str,
    runs: Log<u64>,
}

impl World {
    fn new() -> Self {
        let store = ScriptedStore::default();
        Self {
            system: System::new("test"),
            began: store.clock().now_at_once(),
            store,
            name: "report",
            runs: Log::default(),
        }
    }

    async fn start(&self, period: u64, kind: &str) -> ActorRef<Reporter> {
        let spec = Reporter::spec(self.clone(), period, kind.to_owned());
        let spec = spec.reminder_store(self.store.clone());
        self.system.spawn(spec).await.unwrap()
    }

    /// Runs a reporter for so many seconds. Returns the times of its reports.
    async fn run(&self, period: u64, kind: &str, seconds: u64) -> Vec<u64> {
        let reporter = self.start(period, kind).await;
        sleep(Duration::from_secs(seconds)).await;
        self.system.terminate(&reporter).await;
        self.runs.take()
    }
}

#[actor]
struct Reporter(World);

#[actor]
impl Reporter {
    #[init]
    async fn new(
        world: World,
        period: u64,
        kind: String,
        cx: &mut Context<Self>,
    ) -> Result<Self, SaveError> {
        let mut reporter = Self(world);
        reporter.every(period, &kind, cx).await?;
        Ok(reporter)
    }

    pub async fn every(&mut self, period: u64, kind: &str, cx: &mut Context<Self>) -> Saved {
        cx.remind_every(self.0.name, Duration::from_secs(period), |me| {
            me.report(kind)
        })
        .await
    }

    pub async fn report(&mut self, kind: &str, cx: &mut Context<Self>) -> Saved {
        let second = cx.now().duration_since(self.0.began).unwrap().as_secs();
        self.0.runs.add(second);
        match kind {
            "slow" => sleep(Duration::from_secs(3)).await,
            "fails" if second == 10 => return Err(SaveError::Full),
            "slower" => self.every(20, "plain", cx).await?,
            "last" => cx.cancel_reminder("report").await?,
            _ => {}
        }
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn each_start_may_set_a_period_without_moving_its_next_run_and_without_a_write() {
    let (world, mut runs) = (World::new(), Vec::new());
    for _ in 0..5 {
        runs.extend(world.run(10, "plain", 7).await);
    }
    assert_eq!(runs, [10, 20, 30]);
    assert_eq!(world.store.saves(), 1 + runs.len());
}

#[tokio::test(start_paused = true)]
async fn a_start_that_renames_a_period_keeps_its_times_and_does_not_double_it() {
    let mut world = World::new();
    assert_eq!(world.run(10, "plain", 15).await, [10]);
    world.name = "summary";
    assert_eq!(world.run(10, "plain", 22).await, [20, 30]);
}

#[tokio::test(start_paused = true)]
async fn the_handler_of_a_period_does_not_move_its_times_unless_it_asks_for_that() {
    for (kind, expected) in [
        ("slow", &[10, 20, 30][..]),
        ("fails", &[10, 12, 20, 30]),
        ("slower", &[10, 30]),
        ("last", &[10]),
    ] {
        assert_eq!(World::new().run(10, kind, 35).await, expected, "{kind}");
    }
}

#[tokio::test(start_paused = true)]
async fn missed_runs_come_as_one() {
    let world = World::new();
    assert_eq!(world.run(10, "plain", 15).await, [10]);
    sleep(Duration::from_secs(40)).await;
    assert_eq!(world.run(10, "plain", 20).await, [55, 60, 70]);
}

#[tokio::test(start_paused = true)]
async fn another_period_or_message_does_not_delay_the_next_run() {
    let world = World::new();
    assert!(world.run(10, "plain", 5).await.is_empty());
    assert_eq!(world.run(100, "plain", 110).await, [10, 110]);
    assert_eq!(world.run(4, "plain", 10).await, [119, 123]);
    assert_eq!(world.run(4, "last", 10).await, [127]);
}

#[tokio::test(start_paused = true)]
async fn a_call_with_a_key_saves_that_key_although_its_period_changes_nothing() {
    let reporter = World::new().start(10, "plain").await;
    let every = |period| reporter.every(period, "plain").once("k");
    assert_eq!(every(10).await, Ok(Ok(())));
    assert_eq!(every(20).await, Err(CallError::KeyReused));
}

#[tokio::test(start_paused = true)]
async fn a_period_of_zero_is_refused() {
    let reporter = World::new().start(10, "plain").await;
    let refused = reporter.every(0, "plain").await.unwrap().unwrap_err();
    assert!(refused.to_string().contains("longer than zero"));
}

/// An earlier release takes this text for a method that it lacks, and so keeps the reminder.
#[tokio::test(start_paused = true)]
async fn a_period_is_saved_behind_the_name_of_its_method() {
    let world = World::new();
    world.start(10, "plain").await;
    let stored = world.store.load().await.unwrap().unwrap();
    let began = world.began.duration_since(SystemTime::UNIX_EPOCH).unwrap();
    let text = format!("report every 10000 ms from {}", began.as_millis() + 10_000);
    assert!(String::from_utf8_lossy(&stored.bytes).contains(&text));
    assert_eq!(stored.reminder_facts()[0].method, "report");
}
