//! Calls that arrive at a fixed rate, whether or not earlier ones were answered.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use quorate::testing::note;
use quorate_regions::prelude::*;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::SECOND;

/// The results of calls.
#[derive(Debug, Default)]
pub(super) struct Results {
    pub(super) answered: u32,
    pub(super) refused: u32,
    /// All other results, by their text.
    pub(super) failed: BTreeMap<String, u32>,
    pub(super) slowest: Duration,
}

impl Results {
    #[track_caller]
    pub(super) fn assert_all_answered(&self) {
        assert!(self.refused == 0 && self.failed.is_empty(), "{self:?}");
    }
}

/// Makes `rate` calls a second for some seconds. Returns the wait for their results.
pub(super) async fn arrive<F>(
    rate: u32,
    seconds: u32,
    mut call: impl FnMut(u32) -> F,
) -> BoxFuture<'static, Results>
where
    F: Future<Output = Result<Result<(), SaveError>, CallError>> + Send + 'static,
{
    let (began, mut calls) = (Instant::now(), JoinSet::new());
    for number in 0..rate * seconds {
        let (call, sent) = (call(number), Instant::now());
        calls.spawn(async move { (call.await, sent.elapsed()) });
        sleep_until(began + SECOND * (number + 1) / rate).await;
    }
    Box::pin(results(calls))
}

/// Makes so many calls at once.
pub(super) async fn burst<F>(count: u32, call: impl FnMut(u32) -> F) -> Results
where
    F: Future<Output = Result<Result<(), SaveError>, CallError>> + Send + 'static,
{
    let sent = Instant::now();
    let timed = |call: F| async move { (call.await, sent.elapsed()) };
    results((0..count).map(call).map(timed).collect()).await
}

type Timed = (Result<Result<(), SaveError>, CallError>, Duration);

async fn results(calls: JoinSet<Timed>) -> Results {
    let mut all = Results::default();
    for (result, took) in calls.join_all().await {
        all.slowest = all.slowest.max(took);
        match result {
            Ok(Ok(())) => all.answered += 1,
            Err(CallError::Busy) => all.refused += 1,
            other => *all.failed.entry(format!("{other:?}")).or_default() += 1,
        }
    }
    note(format_args!("{all:?}"));
    all
}
