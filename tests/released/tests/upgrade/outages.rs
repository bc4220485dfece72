//! Upgrades clusters of 0.1.4 node by node while a voter or a region is down.

use futures_util::future::join_all;
use rustix::process::Signal;

use crate::common::becomes;
use crate::files::lock;
use crate::process::{NODES, Node, ONE_REGION, THREE_REGIONS, all_work, builds};

#[tokio::test]
#[ignore = "needs nodes of 0.1.4: .ci/run upgrade"]
async fn two_regions_are_upgraded_while_the_third_is_down() {
    upgrade_without_the_last(&THREE_REGIONS).await;
}

#[tokio::test]
#[ignore = "needs nodes of 0.1.4: .ci/run upgrade"]
async fn two_voters_are_upgraded_while_the_third_is_down() {
    upgrade_without_the_last(&ONE_REGION).await;
}

/// The last node returns with 0.1.4, after the others were upgraded.
async fn upgrade_without_the_last(regions: &[&str]) {
    let (_lock, dir) = (lock("bank"), tempfile::tempdir().expect("a directory"));
    let [old, new] = builds("released_ledger");
    let mut nodes = [0, 1, 2].map(|number| Node::new(dir.path(), regions, number, &old));
    all_work(&mut nodes).await;

    let [running @ .., last] = &mut nodes;
    last.end(Signal::KILL).await;
    for number in 0..running.len() {
        work(running, NODES - 1).await;
        running[number].replace(Signal::TERM, &new).await;
    }
    work(running, NODES - 1).await;
    last.start(&old);
    all_work(&mut nodes).await;
    end(&mut nodes).await;
}

/// `r2` is down, and `r1` cannot change its format because its leader has never heard one of its
/// voters. So the new node in `r0` finds no majority that keeps nodes of 0.1.3 out.
#[tokio::test]
#[ignore = "needs nodes of 0.1.4: .ci/run upgrade"]
async fn the_status_names_the_way_out_if_most_regions_cannot_change_their_format() {
    let (_lock, dir) = (lock("bank"), tempfile::tempdir().expect("a directory"));
    let ([old, new], regions) = (builds("released_ledger"), ["r0", "r1", "r1", "r1", "r2"]);
    let mut nodes = [0, 1, 2, 3, 4].map(|number| Node::new(dir.path(), &regions, number, &old));
    work(&mut nodes, regions.len()).await;

    let (running, down) = nodes.split_at_mut(3);
    end(down).await;
    // A leader remembers the release of a voter that has answered it before.
    for voter in &mut running[1..] {
        voter.replace(Signal::KILL, &old).await;
    }
    work(running, 3).await;
    running[0].replace(Signal::TERM, &new).await;
    let way_out = "upgrade one node of r1";
    let is_named = async || Some(running[1].status().await.contains(way_out));
    becomes(true, is_named).await;
    // The new node runs no actor meanwhile, but its calls reach the others.
    work(running, 2).await;

    running[1].replace(Signal::TERM, &new).await;
    work(running, 3).await;
    end(running).await;
}

/// Waits until these nodes have finished rounds in which so many nodes have run actors.
async fn work(nodes: &mut [Node], holders: usize) {
    join_all(nodes.iter_mut().map(|it| it.work(holders))).await;
}

async fn end(nodes: &mut [Node]) {
    for node in nodes {
        node.end(Signal::KILL).await;
    }
}
