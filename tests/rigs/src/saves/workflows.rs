//! The workflows that one node runs in a second, and the cost of the last event of a long one.

use std::path::Path;
use std::time::Instant;

use quorate_regions::prelude::*;
use quorate_regions::workflows::{Signal, Stage, Steps, Workflow, WorkflowOutcome};
use tokio::time::sleep;

use super::cluster::{Layout, PATIENCE, RunningCluster};
use super::cost::call_all;
use crate::Outcome;
use crate::figures::{figure, time, whole};

pub(super) static COUNTERS: Name<Counter> = Name::new("counters");
static END: Signal<()> = Signal::new("end");
/// Takes the number of its calls, and whether it waits for a signal after them.
static CHAINS: Workflow<(u32, bool), u32> = Workflow::new("chains").signals(&[&END]);
/// Calls two of a hundred counters, which its input chooses.
pub(super) static TRANSFERS: Workflow<u64> = Workflow::new("transfers");

const SHORT_CHAINS: u64 = 10_000;
const LONG_CHAINS: u64 = 20;
pub(super) const CALLERS: u64 = 64;
const COLUMN: &str = "Result";

#[actor]
pub(super) struct Counter(#[autosaved] u64);

#[actor]
impl Counter {
    pub fn add(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }
}

async fn chain(w: Steps, (calls, waits): (u32, bool)) -> Result<u32, String> {
    for step in 0..calls {
        let counter = w.keyed(COUNTERS).get(&format!("{} {}", w.id(), step % 3));
        w.call(format!("add {step}"), counter.add()).await;
    }
    if waits {
        w.wait("end", END, Duration::from_hours(1)).await;
    }
    Ok(calls)
}

async fn transfer(w: Steps, number: u64) -> Result<(), String> {
    for (step, number) in [("from", number), ("to", 7 * number + 1)] {
        let counter = w.keyed(COUNTERS).get(&participant(number));
        w.call(step, counter.add()).await;
    }
    Ok(())
}

pub(super) fn participant(number: u64) -> String {
    format!("participant {}", number % 100)
}

pub(super) fn register(node: ClusterBuilder) -> ClusterBuilder {
    let node = node.keyed(COUNTERS, |_| Counter::spec());
    node.workflow(CHAINS, chain).workflow(TRANSFERS, transfer)
}

pub(super) async fn run(dir: &Path) -> Outcome {
    let layout = Layout {
        program: "workflows",
        ..Layout::ONE_NODE
    };
    let mut cluster = RunningCluster::start(dir, layout).await?;
    long_chains(&cluster).await?;
    short_chains(&cluster).await?;
    cluster.stop().await
}

async fn short_chains(cluster: &RunningCluster) -> Outcome {
    let (servers, chains) = (cluster.servers(), cluster.client.workflows(CHAINS));
    let (before, began) = (servers.usage_at_rest().await.micros, Instant::now());
    let one = move |number| {
        let chain = chains.get(&format!("short {number}"));
        async move {
            chain.start((3, false)).timeout(PATIENCE).await??;
            expect(&chain.outcome().await?, 3)
        }
    };
    call_all(SHORT_CHAINS, CALLERS, one).await?;
    let rate = SHORT_CHAINS as f64 / began.elapsed().as_secs_f64();
    let each = (servers.usage_at_rest().await.micros - before) / SHORT_CHAINS as f64;
    figure("Workflows of three calls, in a second", COLUMN, whole(rate));
    figure("… processor time of each", COLUMN, micros(each));
    Ok(())
}

async fn long_chains(cluster: &RunningCluster) -> Outcome {
    let (servers, chains) = (cluster.servers(), cluster.client.workflows(CHAINS));
    let chains: Vec<_> = (0..LONG_CHAINS)
        .map(|it| chains.get(&format!("long {it}")))
        .collect();
    for chain in &chains {
        chain.start((999, true)).timeout(PATIENCE).await??;
    }
    for chain in &chains {
        while chain.status().timeout(PATIENCE).await??.stage != Stage::Waiting {
            sleep(Duration::from_secs(1)).await;
        }
    }
    // The actors stop in this time.
    sleep(Duration::from_secs(25)).await;
    let (running, stopped) = chains.split_at(chains.len() / 2);
    for chain in running {
        chain.status().timeout(PATIENCE).await??;
    }
    for (chains, row) in [
        (running, "Processor time of the last event of 1,000 steps"),
        (stopped, "… if it must also load the history"),
    ] {
        let before = servers.usage_at_rest().await.micros;
        for chain in chains {
            chain.signal(END, ()).timeout(PATIENCE).await??;
        }
        let each = (servers.usage_at_rest().await.micros - before) / chains.len() as f64;
        figure(row, COLUMN, micros(each));
    }
    for chain in &chains {
        expect(&chain.outcome().await?, 999)?;
    }
    Ok(())
}

fn expect(ending: &WorkflowOutcome<u32, String>, calls: u32) -> Outcome {
    let is_right = *ending == WorkflowOutcome::Done(calls);
    Ok(is_right
        .then_some(())
        .ok_or(format!("a workflow ends with {ending:?}"))?)
}

fn micros(count: f64) -> String {
    time(Duration::from_secs_f64(count / 1e6))
}
