//! Starts ten times as many workflows as three regions can finish, and then calls a participant.

use std::path::Path;
use std::time::Instant;

use quorate_regions::prelude::*;
use quorate_regions::workflows::{WorkflowOutcome, Workflows};
use tokio::task::JoinSet;

use super::cluster::{Layout, PATIENCE, RunningCluster};
use super::cost::call_all;
use super::workflows::{CALLERS, COUNTERS, TRANSFERS, participant};
use crate::Outcome;
use crate::figures::{RESULT, figure, time, whole};

const CAPACITY_TRANSFERS: u64 = 3_000;
const FACTOR: f64 = 10.0;
const FLOOD: Duration = Duration::from_secs(12);
const ROW: &str = "After ten times the capacity in starts, a call to a participant";

type Transfers = Workflows<u64, (), String>;

pub(super) async fn run(dir: &Path) -> Outcome {
    let layout = Layout {
        program: "workflows",
        ..Layout::THREE_REGIONS
    };
    let mut cluster = RunningCluster::start(dir, layout).await?;
    let transfers = cluster.client.workflows(TRANSFERS);
    let capacity = capacity(transfers.clone()).await?;
    let mut starts = flood(&transfers, FACTOR * capacity).await;
    let began = Instant::now();
    let counter = cluster.client.keyed(COUNTERS).get(&participant(0));
    counter.add().timeout(PATIENCE).await?;
    figure(ROW, RESULT, time(began.elapsed()));

    let (offered, mut accepted) = (starts.len(), Vec::new());
    while let Some(start) = starts.join_next().await {
        accepted.extend(start?);
    }
    for number in &accepted {
        expect_done(&transfers, *number).await?;
    }
    println!(
        "the capacity is {} a second; {} of {offered} starts were accepted",
        whole(capacity),
        accepted.len()
    );
    cluster.stop().await
}

/// Returns the workflows that end in a second, if each caller awaits its outcome.
async fn capacity(transfers: Transfers) -> Outcome<f64> {
    let one = move |number: u64| {
        let transfers = transfers.clone();
        async move {
            let transfer = transfers.get(&number.to_string());
            transfer.start(number).timeout(PATIENCE).await??;
            expect_done(&transfers, number).await
        }
    };
    let began = Instant::now();
    call_all(CAPACITY_TRANSFERS, CALLERS, one).await?;
    Ok(CAPACITY_TRANSFERS as f64 / began.elapsed().as_secs_f64())
}

/// Makes so many starts a second, without waiting. Each returns its number if it is accepted.
async fn flood(transfers: &Transfers, rate: f64) -> JoinSet<Option<u64>> {
    let (began, mut starts) = (tokio::time::Instant::now(), JoinSet::new());
    let times = (0..).map(|count: u64| (count, Duration::from_secs_f64(count as f64 / rate)));
    for (count, time) in times.take_while(|(_, time)| *time < FLOOD) {
        tokio::time::sleep_until(began + time).await;
        let number = CAPACITY_TRANSFERS + count;
        let transfer = transfers.get(&number.to_string());
        starts.spawn(async move {
            let reply = transfer.start(number).await;
            matches!(reply, Ok(Ok(true))).then_some(number)
        });
    }
    starts
}

async fn expect_done(transfers: &Transfers, number: u64) -> Outcome {
    match transfers.get(&number.to_string()).outcome().await? {
        WorkflowOutcome::Done(()) => Ok(()),
        other => Err(format!("a workflow ends with {other:?}").into()),
    }
}
