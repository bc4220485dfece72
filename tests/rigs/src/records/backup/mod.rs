//! Backs clusters up, deletes their disks, and restores them as the manual says.
//!
//! - `command`: runs `quorate` as a process of its own.
//! - `drill`: checks that all kinds of actors and data come back, in both stores.
//! - `measure`: times and memory with many keys; `generated` writes the file that fills a cluster.

mod command;
mod drill;
mod generated;
mod measure;

use quorate_regions::config::ConfigBuilder;

pub use self::command::{is_command, run_command};
pub use self::drill::drill;
pub use self::measure::measure;
use super::testbed::Testbed;
use crate::Outcome;

const THREE_REGIONS: &[&str] = &["east", "south", "west"];

/// Starts all nodes with these arguments and further settings, and waits until they have joined.
async fn start(
    testbed: &mut Testbed,
    arguments: &[&str],
    configure: impl Fn(ConfigBuilder) -> ConfigBuilder,
) -> Outcome {
    for node in all(testbed) {
        let config = configure(testbed.config(node));
        testbed.spawn_node_with(node, &config.to_string(), arguments)?;
    }
    testbed.until_ready(all(testbed)).await
}

/// Kills all nodes, and deletes their disks.
async fn destroy(testbed: &mut Testbed) -> Outcome {
    testbed.kill_all().await?;
    for node in all(testbed) {
        std::fs::remove_dir_all(testbed.data(node))?;
    }
    Ok(())
}

fn all(testbed: &Testbed) -> Vec<usize> {
    (0..testbed.regions.len()).collect()
}
