//! Finds the leader of a cluster's first region, whose nodes are called `n0`, `n1` and so on.
//!
//! To choose the leader of three voters, a test kills the other follower, lets the rest commit, and
//! kills the leader. The follower starts again first, and cannot win because it lacks entries.

use std::path::Path;
use std::time::Duration;

use quorate_regions::cli;
use serde_json::Value;
use tokio::time::{sleep, timeout};

use crate::common::PATIENCE;

/// The most tries to work under a chosen leader. On a busy machine, any leader may lose its place.
pub(crate) const ELECTIONS_MAX: usize = 10;

/// Waits until a node other than `former` leads, and returns its number.
pub(crate) async fn leader(file: &Path, former: Option<usize>) -> usize {
    let found = async {
        loop {
            match ask(file).await {
                Some(leader) if Some(leader) != former => return leader,
                _ => sleep(Duration::from_millis(100)).await,
            }
        }
    };
    let found = timeout(PATIENCE, found).await;
    found.expect("a leader is elected")
}

async fn ask(file: &Path) -> Option<usize> {
    let command = ["quorate", "--config", file.to_str()?, "status", "--json"];
    let mut output = Vec::new();
    cli::run(command.map(Into::into), &mut output, false).await;
    let status: Value = serde_json::from_slice(&output).ok()?;
    let voters = status["regions"][0]["voters"].as_array()?;
    let leader = voters.iter().find(|it| it["leads"] == true)?;
    leader["node"].as_str()?.strip_prefix('n')?.parse().ok()
}
