//! Upgrades clusters of 0.1.4 node by node, goes back, and upgrades them for good, while all nodes
//! work. A `once` call that fails ends its node, and so does a save that is lost.

use std::path::Path;

use rustix::process::Signal;

use crate::files::lock;
use crate::process::{
    NODES, Node, ONE_REGION, THREE_REGIONS, all_work, builds, work_under_odd_leader,
};

/// The ledgers make no durable call, so their cluster begins on format 4.
#[tokio::test]
#[ignore = "needs nodes of 0.1.4: .ci/run upgrade"]
async fn regions_are_upgraded_one_after_another_and_go_back() {
    let start = |dir: &Path, number, old: &str| Node::new(dir, &THREE_REGIONS, number, old);
    upgrade_and_go_back("released_ledger", start, all_work).await;
}

#[tokio::test]
#[ignore = "needs nodes of 0.1.4: .ci/run upgrade"]
async fn the_voters_of_one_region_are_upgraded_one_after_another_and_go_back() {
    let start = |dir: &Path, number, old: &str| Node::new(dir, &ONE_REGION, number, old);
    upgrade_and_go_back("released_ledger", start, async |nodes| {
        all_work(nodes).await;
        work_under_odd_leader(nodes).await;
    })
    .await;
}

#[tokio::test]
#[ignore = "needs nodes of 0.1.4: .ci/run upgrade"]
async fn effects_indexes_and_durable_calls_go_on_through_an_upgrade_and_back() {
    let start = |dir: &Path, number, old: &str| Node::new(dir, &THREE_REGIONS, number, old);
    upgrade_and_go_back("released_shop", start, all_work).await;
}

#[tokio::test]
#[ignore = "needs nodes of 0.1.4: .ci/run upgrade"]
async fn open_workflows_end_rightly_through_an_upgrade_and_back() {
    let start = |dir: &Path, number, old: &str| Node::new(dir, &THREE_REGIONS, number, old);
    upgrade_and_go_back("released_orders", start, all_work).await;
}

/// The region has a voter, a learner, and a node without records.
#[tokio::test]
#[ignore = "needs nodes of 0.1.4: .ci/run upgrade"]
async fn a_region_with_a_node_without_records_is_upgraded_and_goes_back() {
    let start = |dir: &Path, number, old: &str| {
        Node::with_config(dir, &ONE_REGION, number, old, |config| {
            let config = config.set("regions.r0.voters", 1);
            let config = config.set("regions.r0.initial_voters", ["n0"]);
            config.set("node.records", number != 2)
        })
    };
    upgrade_and_go_back("released_shop", start, all_work).await;
}

/// Upgrades all nodes but one, takes that back, and upgrades all. Runs `work` after each step.
async fn upgrade_and_go_back(
    program: &str,
    start: impl Fn(&Path, usize, &str) -> Node,
    work: impl AsyncFn(&mut [Node; NODES]),
) {
    let (_lock, dir) = (lock("bank"), tempfile::tempdir().expect("a directory"));
    let [old, new] = builds(program);
    let mut nodes = [0, 1, 2].map(|number| start(dir.path(), number, &old));
    all_work(&mut nodes).await;

    let (leave, crash) = (Signal::TERM, Signal::KILL);
    let steps = [
        (1, leave, &new),
        (2, crash, &new),
        (1, leave, &old),
        (2, crash, &old),
        (0, leave, &new),
        (1, leave, &new),
        (2, crash, &new),
    ];
    for (number, end, program) in steps {
        nodes[number].end(end).await;
        if end == crash {
            // Waits for the fail-over, which a quick start would spare the other nodes.
            nodes[0].work(NODES - 1).await;
        }
        nodes[number].start(program);
        work(&mut nodes).await;
    }
    nodes[0].until_all_write(7).await;
    all_work(&mut nodes).await;
    // The next cluster has the same addresses, so all processes must have ended.
    for mut node in nodes {
        node.end(Signal::KILL).await;
    }
}
