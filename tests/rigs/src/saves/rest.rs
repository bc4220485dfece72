//! The time that a sole node needs to start, and the bytes that it writes at rest.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use super::cluster::{Layout, RunningCluster};
use super::cost::{ALL_LOADS, Costs, MANY_CALLERS, Workload};
use crate::Outcome;
use crate::figures::{RESULT, figure, time};

const REST: Duration = Duration::from_mins(1);
const DAY: Duration = Duration::from_hours(24);

pub(super) async fn run(dir: &Path) -> Outcome {
    let mut cluster = RunningCluster::start(dir, Layout::ONE_NODE).await?;
    cluster.stop().await?;
    fs::remove_dir_all(cluster.dir.join("n0"))?;
    for row in [
        "From an empty folder to the first save",
        "From a restart to the first save",
    ] {
        let began = Instant::now();
        cluster.start_only_node("saving").await?;
        figure(row, RESULT, time(began.elapsed()));
        cluster.stop().await?;
    }

    // The saves give the log the size that it keeps.
    let layout = Layout {
        name: "Before the rest",
        ..Layout::ONE_NODE
    };
    let mut cluster = RunningCluster::start(dir, layout).await?;
    let servers = cluster.servers();
    let saves = Workload {
        loads: &[MANY_CALLERS],
        ..ALL_LOADS
    };
    Costs::measure(layout.name, &servers, saves, cluster.saver()).await?;
    let before = servers.usage_at_rest().await;
    cluster.testbed.pass(REST).await?;
    let bytes = (servers.usage() - before).bytes * DAY.div_duration_f64(REST);
    figure(
        "Written at rest in a day",
        RESULT,
        format!("{:.2} GB", bytes / 1e9),
    );

    cluster.stop().await?;
    let began = Instant::now();
    cluster.start_only_node("saving").await?;
    figure(
        "From a restart to the first save … with a full log",
        RESULT,
        time(began.elapsed()),
    );
    cluster.stop().await
}
