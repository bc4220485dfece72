//! The retries of reminders have jitter, and the log names a circle of handlers.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate::HandlerError;
use quorate::durable::{Lease, MemoryStore, Validity};
use quorate::host::SharedLog;
use quorate::prelude::*;
use quorate::testing::Log;
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tokio::time::{Instant, sleep};

const ANN: Name<Account> = Name::new("ann");
const BOB: Name<Account> = Name::new("bob");

/// Logs the time of each run of `fail`, and of each `settle` that has succeeded.
#[actor]
struct Account(Log<Instant>);

#[actor]
impl Account {
    #[init]
    fn open(log: Log<Instant>) -> Self {
        Self(log)
    }

    pub async fn plan(&mut self, fails: bool, cx: &mut Context<Self>) -> Result<(), SaveError> {
        let after = Duration::from_secs(1);
        if fails {
            cx.remind("r", |me| me.fail(), after).await
        } else {
            cx.remind("r", |me| me.settle(), after).await
        }
    }

    pub async fn settle(&mut self, cx: &mut Context<Self>) -> Result<(), HandlerError> {
        sleep(Duration::from_millis(100)).await;
        let other = if cx.key() == Some("ann") { BOB } else { ANN };
        cx.whereis(other).ok_or(CallError::Gone)?.balance().await?;
        self.0.add(Instant::now());
        Ok(())
    }

    pub fn fail(&mut self) -> Result<(), String> {
        self.0.add(Instant::now());
        Err("the mail server is away".to_owned())
    }

    pub fn balance(&mut self) {}
}

struct Valid;

impl Validity for Valid {
    fn is_valid(&self) -> bool {
        true
    }
}

/// Returns the spec of a keyed actor, as a cluster makes it.
fn keyed(key: &str, log: &Log<Instant>) -> ChildSpec<Account> {
    let shared = Arc::new(SharedLog::new("accounts"));
    let lease = Lease::new("accounts", 1, Arc::new(Valid)).shared(&shared, Some(key));
    let spec = Account::spec(log.clone()).reminder_store(MemoryStore::default());
    spec.lease(lease)
}

#[tokio::test(start_paused = true)]
async fn reminders_that_call_each_other_get_out_of_step_and_the_log_names_their_circle() {
    if run_alone(reminders_that_call_each_other_get_out_of_step_and_the_log_names_their_circle) {
        return;
    }
    let (lines, _capturing) = LogCapture::install(tracing::Level::WARN);
    let (system, settled) = (System::new("bank"), Log::default());
    for name in [ANN, BOB] {
        let spec = keyed(name.as_str(), &settled).name(name);
        let account = system.spawn(spec).await.unwrap();
        assert_eq!(account.plan(false).await, Ok(Ok(())));
    }
    sleep(Duration::from_hours(1)).await;
    assert_eq!(settled.all().len(), 2);

    let lines = lines.take();
    let circle = lines.iter().find(|it| it.contains("in a circle"));
    let circle = circle.unwrap_or_else(|| panic!("{lines:#?}"));
    for part in [
        r#"`accounts[\"ann\"]"#,
        r#"`accounts[\"bob\"]"#,
        ".balance`",
    ] {
        assert!(circle.contains(part), "{circle}");
    }
}

#[tokio::test(start_paused = true)]
async fn keys_that_fail_together_retry_at_different_times() {
    let (system, log, began) = (System::new("bank"), Log::default(), Instant::now());
    for key in 0..50 {
        let account = system.spawn(keyed(&key.to_string(), &log)).await.unwrap();
        assert_eq!(account.plan(true).await, Ok(Ok(())));
    }
    sleep(Duration::from_secs(2)).await;
    assert_eq!(log.take(), [began + Duration::from_secs(1); 50]);

    sleep(Duration::from_secs(2)).await;
    let retries = log.take();
    assert_eq!(retries.len(), 50);
    assert!(retries[0] >= began + Duration::from_secs(3));
    assert!(BTreeSet::from_iter(retries).len() > 25);
}
