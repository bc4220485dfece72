//! Named databases and confined places, in the simulated world. `postgres` has real servers.
//!
//! - `clinic`: the program, and its books.
//! - `first_start`: a name or a place that has never run.
//! - `moves`: growth, outages, and a cluster that is formed anew.
//! - `residency`: planted words, and the guards of a confined place; `archives` has its restores.

mod archives;
pub(crate) mod clinic;
mod first_start;
mod moves;
mod residency;

use std::path::Path;
use std::time::Duration;

use futures_util::future::try_join_all;
use metrics_exporter_prometheus::PrometheusBuilder;
use quorate::testing::{Simulation, SimulationError};
use quorate_regions::cli::{self, Exit};
use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::{TestCluster, TestNode};

pub(crate) type Outcome<T = ()> = Result<T, SimulationError>;

const SECOND: Duration = Duration::from_secs(1);
pub(crate) const REGIONS: [(&str, usize); 3] = [("eu-a", 1), ("eu-b", 1), ("us", 1)];

fn simulate(scenario: impl AsyncFn() -> Outcome + Sync) {
    // The first recorder of a process calibrates a clock, for which it needs the real time.
    drop(PrometheusBuilder::new().build_recorder());
    Simulation::new()
        .seeds(1)
        .replays(0)
        .time_limit(400 * SECOND)
        .run(scenario);
}

/// Gives a name the places `eu` and `us`.
fn placed(config: ConfigBuilder, name: &str) -> ConfigBuilder {
    config
        .set(&format!("singletons.{name}.places.eu"), ["eu-a", "eu-b"])
        .set(&format!("singletons.{name}.places.us"), ["us"])
        .set("databases.eu.url_file", "eu-url")
        .set("databases.eu.regions", ["eu-a", "eu-b"])
        .set("databases.us.url_file", "us-url")
}

/// As [`placed`], and confines `eu`.
pub(crate) fn confined(config: ConfigBuilder, name: &str) -> ConfigBuilder {
    placed(config, name)
        .set(&format!("singletons.{name}.databases.eu"), ["eu"])
        .set(&format!("singletons.{name}.databases.us"), ["us"])
}

/// Returns the output of a command. `$` stands for the folder of the cluster's files.
pub(crate) async fn quorate(node: &TestNode, command: &str) -> Result<String, String> {
    quorate_with(node.config_file(), command).await
}

async fn quorate_with(file: &Path, command: &str) -> Result<String, String> {
    let folder = file.with_file_name("").display().to_string();
    let line = format!("quorate --config {} {command}", file.display()).replace('$', &folder);
    let mut output = Vec::new();
    let exit = cli::run(line.split(' ').map(Into::into), &mut output, false).await;
    let output = String::from_utf8_lossy(&output).into_owned();
    if exit == Exit::Well {
        Ok(output)
    } else {
        Err(output)
    }
}

pub(crate) async fn assert_refused(node: &TestNode, command: &str, reason: &str) {
    let output = quorate(node, command).await.expect_err(command);
    assert!(output.contains(reason), "{command}: {output}");
}

/// Returns the first status that has this text.
pub(crate) async fn status_with(node: &TestNode, text: &str) -> String {
    let deadline = tokio::time::Instant::now() + 150 * SECOND;
    loop {
        let (Ok(status) | Err(status)) = quorate(node, "status").await;
        if status.contains(text) {
            return status;
        }
        assert!(
            tokio::time::Instant::now() < deadline,
            "no {text:?} in {status}"
        );
        tokio::time::sleep(SECOND).await;
    }
}

/// Returns the file of a node without the keys that begin with one of these texts.
pub(crate) fn file_without(node: &TestNode, keys: &[&str]) -> Outcome<String> {
    let file = std::fs::read_to_string(node.config_file())?;
    let lines = file.split_inclusive('\n');
    Ok(lines
        .filter(|line| !keys.iter().any(|it| line.starts_with(it)))
        .collect())
}

/// Replaces the keys that begin with `key` in the file of each node.
pub(crate) fn edit_files(cluster: &TestCluster, key: &str, lines: &str) -> Outcome {
    for node in cluster.nodes() {
        std::fs::write(
            node.config_file(),
            file_without(node, &[key])? + lines + "\n",
        )?;
    }
    Ok(())
}

pub(crate) async fn restart_all(cluster: &TestCluster) -> Outcome {
    try_join_all(cluster.nodes().map(TestNode::restart)).await?;
    Ok(cluster.settle().await?)
}
