//! Upgrades clusters of 0.1.2 node by node and back, while all nodes use tables, `once` and durable
//! sends. Each node is a process of `released_ledger`, which checks the answers that it gets.
//!
//! `.ci/upgrade` builds that program with 0.1.2 and with the present crates, and runs these tests.

use rustix::process::Signal;

use crate::files::lock;
use crate::node::{NODES, Node, all_work, work_under_odd_leader};

#[tokio::test]
#[ignore = "needs a node of 0.1.2: .ci/run upgrade"]
async fn regions_are_upgraded_one_after_another_and_go_back() {
    upgrade_and_go_back(["r0", "r1", "r2"]).await;
}

#[tokio::test]
#[ignore = "needs a node of 0.1.2: .ci/run upgrade"]
async fn the_voters_of_one_region_are_upgraded_one_after_another_and_go_back() {
    upgrade_and_go_back(["r0"; NODES]).await;
}

/// Replaces all nodes twice. The way back is open because both versions write format 4.
async fn upgrade_and_go_back(regions: [&str; NODES]) {
    let _lock = lock("bank");
    let [old, new] = ["RELEASED_LEDGER", "PRESENT_LEDGER"].map(|it| std::env::var(it).expect(it));
    let dir = tempfile::tempdir().expect("a directory");
    let mut nodes = [0, 1, 2].map(|number| Node::new(dir.path(), regions, number, &old));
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
            all_work(&mut nodes).await;
            if regions[0] == regions[1] {
                work_under_odd_leader(&mut nodes).await;
            }
        }
    }
    // The next cluster has the same addresses, so these processes must have ended.
    for node in &mut nodes {
        node.end(crash).await;
    }
}
