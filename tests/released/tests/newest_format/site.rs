//! Starts nodes on copies of the stored data, and reads their accounts.
//!
//! On a busy machine a lease may end at any time. So each request is safe to repeat, and is
//! repeated until it gets an answer.

use std::fmt::Debug;
use std::path::{Path, PathBuf};

use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use tempfile::TempDir;
use tokio::time::{Instant, sleep, timeout};

use crate::common::{PATIENCE, becomes};
use crate::files::{copy_all, lock};
use crate::stored::orders::{Account, Report, Totals};
use crate::stored::quorate;

/// Returns the path of a file or a folder of the stored data.
pub(crate) fn data(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("data/format_6");
    folder.join(name)
}

/// Returns a temporary copy of a folder of the stored data.
pub(crate) fn copy_of(folder: &str) -> TempDir {
    let copy = TempDir::new().expect("a directory");
    copy_all(&data(folder), copy.path()).expect("the data are copied");
    copy
}

/// Runs a test whose node has the address of this host, and then ends the node as in a crash.
pub(crate) fn on_host(host: u8, test: impl Future<Output = ()>) {
    let _lock = lock(&format!("format-6-{host}"));
    // The runtime is dropped before the lock, so the next test finds the address free.
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(test);
}

/// Starts a node with a program.
pub(crate) async fn join(
    config: &ConfigBuilder,
    program: impl FnOnce(ClusterBuilder) -> ClusterBuilder,
) -> Cluster {
    let node = program(Cluster::builder(config.build().expect("it is valid")));
    let node = timeout(PATIENCE, node.join()).await;
    node.expect("it joins in time").expect("it joins")
}

/// Repeats a request until it succeeds.
pub(crate) async fn answer<T, E: Debug>(request: impl AsyncFn() -> Result<T, E>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match request().await {
            Ok(answer) => return answer,
            Err(error) => assert!(Instant::now() < deadline, "{error:?}"),
        }
        sleep(Duration::from_millis(20)).await;
    }
}

/// Waits until a name lists no unsent message. This ends their pauses, which would last up to a
/// minute.
pub(crate) async fn deliver(config: &ConfigBuilder, name: &str) {
    becomes(true, async || {
        let listed = quorate(config, &format!("messages {name} --retry"), &[]).await;
        Some(listed.ok()?.contains("messages: 0;"))
    })
    .await;
}

/// Returns the keys of a name that have a record.
pub(crate) async fn keys(config: &ConfigBuilder, name: &str) -> Vec<String> {
    let keys = answer(async || quorate(config, &format!("keys {name}"), &[]).await).await;
    keys.lines().map(str::to_owned).collect()
}

/// Returns all saved data of an account, once it has appended at least so many lines. A reply or
/// an answer may still be on its way when [`deliver`] returns.
pub(crate) async fn report(account: &ActorRef<Account>, lines: usize) -> Report {
    answer(async || match account.report().await {
        Ok(Ok(report)) if report.totals.lines >= lines as u64 => Ok(report),
        other => Err(other),
    })
    .await
}

/// Returns the data of an account that has appended these lines, and has removed the empty ones.
pub(crate) fn with_lines(lines: &[impl AsRef<str>]) -> Report {
    let count = lines.len() as u64;
    let lines = (1..).zip(lines.iter().map(|it| it.as_ref().to_owned()));
    Report {
        totals: Totals {
            lines: count,
            visits: 0,
        },
        lines: lines.filter(|it| !it.1.is_empty()).collect(),
        last_number: count,
    }
}

/// Checks all saved data of an account, as [`with_lines`] describes them.
pub(crate) async fn has_lines(
    accounts: &KeyedActors<Account>,
    key: &str,
    lines: &[impl AsRef<str>],
) {
    let found = report(&accounts.get(key), lines.len()).await;
    assert_eq!(found, with_lines(lines), "the account {key}");
}

/// Appends the line `new` once, and checks the number that it gets.
pub(crate) async fn next_number_is(account: &ActorRef<Account>, number: u64) {
    let note = async || account.note("new".to_owned()).once("new").await?;
    assert_eq!(answer::<_, HandlerError>(note).await, number);
}
