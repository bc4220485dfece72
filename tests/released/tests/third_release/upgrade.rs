//! Upgrades clusters of 0.1.2 node by node and back, while all nodes use tables, `once` and durable
//! sends. Each node is a process of `released_ledger`, which checks the answers that it gets.
//!
//! `.ci/upgrade` builds that program with 0.1.2 and with the present crates, and runs these tests.

use quorate_regions::config::ConfigBuilder;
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

#[tokio::test]
#[ignore = "needs a node of 0.1.2: .ci/run upgrade"]
async fn a_node_without_records_joins_when_the_last_old_node_is_upgraded() {
    let _lock = lock("bank");
    let ([old, new], dir) = (programs(), tempfile::tempdir().expect("a directory"));
    let mut nodes = [(0, &old), (1, &old), (2, &new)].map(|(number, program)| {
        Node::with_config(dir.path(), ["r0"; NODES], number, program, |config| {
            let config = config.set("regions.r0.voters", 1);
            let config = config.set("regions.r0.initial_voters", vec!["n0"]);
            match number {
                2 => config.set("node.records", false),
                _ => config,
            }
        })
    });
    for number in 0..2 {
        // The old node cannot read format 5, so the cluster must go on without the third node.
        nodes[1].work(NODES - 1).await;
        nodes[number].end(Signal::TERM).await;
        nodes[number].start(&new);
    }
    all_work(&mut nodes).await;
    end_all(nodes).await;
}

#[tokio::test]
#[ignore = "needs a node of 0.1.2: .ci/run upgrade"]
async fn an_old_node_leaves_no_work_to_a_node_of_weight_0() {
    let _lock = lock("bank");
    let ([old, new], dir) = (programs(), tempfile::tempdir().expect("a directory"));
    let regions = ["r0"; NODES];
    let weighted = |number, weight: i64| {
        let configure = |config: ConfigBuilder| config.set("node.weight", weight);
        Node::with_config(dir.path(), regions, number, &new, configure)
    };
    let first = Node::new(dir.path(), regions, 0, &old);
    let mut nodes = [first, weighted(1, 300), weighted(2, 0)];
    for node in &mut nodes {
        node.work(NODES - 1).await;
    }
    nodes[1].end(Signal::TERM).await;
    nodes[2].work(1).await;
    nodes[1].start(&new);
    nodes[2].work(NODES - 1).await;
    end_all(nodes).await;
}

/// Replaces all nodes twice. The way back is open because both versions write format 4.
async fn upgrade_and_go_back(regions: [&str; NODES]) {
    let _lock = lock("bank");
    let ([old, new], dir) = (programs(), tempfile::tempdir().expect("a directory"));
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
    end_all(nodes).await;
}

/// Returns the program as 0.1.2 has built it, and as the present crates have.
fn programs() -> [String; 2] {
    ["RELEASED_LEDGER", "PRESENT_LEDGER"].map(|it| std::env::var(it).expect(it))
}

/// Waits for the end of all processes, because the next cluster has the same addresses.
async fn end_all(nodes: [Node; NODES]) {
    for mut node in nodes {
        node.end(Signal::KILL).await;
    }
}
