//! Upgrades clusters of 0.1.3 node by node and back, while all nodes use effects, indexes and
//! expiring entries. Each node is a process of `released_shop`, which checks its answers.
//!
//! `.ci/upgrade` builds that program with 0.1.3 and with the present crates, and runs these tests.

use std::path::Path;

use rustix::process::Signal;

use crate::files::lock;
use crate::node::{NODES, Node, all_work, work_under_odd_leader};

#[tokio::test]
#[ignore = "needs a node of 0.1.3: .ci/run upgrade"]
async fn regions_are_upgraded_one_after_another_and_go_back() {
    let start = |dir: &Path, number, old: &str| Node::new(dir, ["r0", "r1", "r2"], number, old);
    upgrade_and_go_back(start, all_work).await;
}

#[tokio::test]
#[ignore = "needs a node of 0.1.3: .ci/run upgrade"]
async fn the_voters_of_one_region_are_upgraded_one_after_another_and_go_back() {
    let start = |dir: &Path, number, old: &str| Node::new(dir, ["r0"; NODES], number, old);
    upgrade_and_go_back(start, async |nodes| {
        all_work(nodes).await;
        work_under_odd_leader(nodes).await;
    })
    .await;
}

/// The region has a voter, a learner, and a node without records, for which it writes format 5.
#[tokio::test]
#[ignore = "needs a node of 0.1.3: .ci/run upgrade"]
async fn a_region_with_a_node_without_records_is_upgraded_and_goes_back() {
    let start = |dir: &Path, number, old: &str| {
        Node::with_config(dir, ["r0"; NODES], number, old, |config| {
            let config = config.set("regions.r0.voters", 1);
            let config = config.set("regions.r0.initial_voters", ["n0"]);
            config.set("node.records", number != 2)
        })
    };
    upgrade_and_go_back(start, all_work).await;
}

/// Replaces all nodes twice, and runs `work` after each replacement.
async fn upgrade_and_go_back(
    start: impl Fn(&Path, usize, &str) -> Node,
    work: impl AsyncFn(&mut [Node; NODES]),
) {
    let (_lock, dir) = (lock("bank"), tempfile::tempdir().expect("a directory"));
    let [old, new] = ["RELEASED_SHOP", "PRESENT_SHOP"].map(|it| std::env::var(it).expect(it));
    let mut nodes = [0, 1, 2].map(|number| start(dir.path(), number, &old));
    all_work(&mut nodes).await;

    let (leave, crash) = (Signal::TERM, Signal::KILL);
    for program in [&new, &old] {
        for (number, end) in [(0, leave), (1, leave), (2, crash)] {
            nodes[number].end(end).await;
            if end == crash {
                // Waits for the fail-over, which a quick start would spare the other nodes.
                nodes[0].work(NODES - 1).await;
            }
            nodes[number].start(program);
            work(&mut nodes).await;
        }
    }
    // The next cluster has the same addresses, so all processes must have ended.
    for mut node in nodes {
        node.end(Signal::KILL).await;
    }
}
