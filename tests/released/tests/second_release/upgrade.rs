//! Upgrades clusters of the second release node by node, while all nodes call and cast. Each node
//! is a process of `released_bank`, which checks the answers that it gets.
//!
//! `.ci/upgrade` builds that program with 0.1.1 and with the present crates, and runs the tests.

use rustix::process::Signal;
use serde_json::Value;

use crate::common::becomes;
use crate::node::{NODES, Node, all_work, work_under_odd_leader};
use crate::{lock, quorate};

#[tokio::test]
#[ignore = "needs a node of 0.1.1: .ci/run upgrade"]
async fn regions_are_upgraded_one_after_another() {
    upgrade(["r0", "r1", "r2"]).await;
}

#[tokio::test]
#[ignore = "needs a node of 0.1.1: .ci/run upgrade"]
async fn the_voters_of_one_region_are_upgraded_one_after_another() {
    upgrade(["r0"; NODES]).await;
}

/// Upgrades nodes in these regions, so that actors move in each direction between the releases.
async fn upgrade(regions: [&str; NODES]) {
    let _lock = lock("bank");
    let old = std::env::var("RELEASED_BANK").expect("RELEASED_BANK names the old program");
    let new = std::env::var("PRESENT_BANK").expect("PRESENT_BANK names the new program");
    let dir = tempfile::tempdir().expect("a directory");
    let mut nodes = [0, 1, 2].map(|number| Node::new(dir.path(), regions, number, &old));
    go_on(&mut nodes).await;

    // The first node leaves twice: the second time, a new node hands its actors to old ones. The
    // last old node crashes.
    let (leave, crash) = (Signal::TERM, Signal::KILL);
    for (number, end) in [(0, leave), (0, leave), (1, leave), (2, crash)] {
        nodes[number].end(end).await;
        if end == crash {
            // Waits for the fail-over, which a quick start would spare the other nodes.
            nodes[0].work(NODES - 1).await;
        }
        nodes[number].start(&new);
        go_on(&mut nodes).await;
        if regions[0] == regions[1] {
            work_under_odd_leader(&mut nodes).await;
        }
    }

    // Everything is on the disks, too.
    for node in &mut nodes {
        node.end(crash).await;
    }
    for node in &mut nodes {
        node.start(&new);
    }
    go_on(&mut nodes).await;
    // The next cluster has the same addresses, so these processes must have ended.
    for node in &mut nodes {
        node.end(crash).await;
    }
}

/// Waits until each node has worked with all nodes, and the present command `quorate` finds them.
async fn go_on(nodes: &mut [Node; NODES]) {
    all_work(nodes).await;
    becomes(NODES, async || {
        let (_, status) = quorate(&nodes[0].config, "status --json").await;
        let status: Value = serde_json::from_str(&status).ok()?;
        Some(status["members"].as_array()?.len())
    })
    .await;
}
