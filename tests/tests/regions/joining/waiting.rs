//! A node that cannot join says in its log what is missing.

use std::time::Duration;

use quorate_regions::testing::{TestCluster, TestNode};
use tests::log_capture::LogCapture;
use tests::simulate;
use tests::three_regions::ONE_NODE_EACH;
use tracing::Level;

use crate::cluster::config_file;

/// Returns a cluster whose nodes are down and have empty disks.
async fn unformed(regions: &[(&str, usize)]) -> TestCluster {
    let site = TestCluster::start(regions, |node| node).await;
    let site = site.expect("it starts");
    for node in site.nodes() {
        node.lose_disk().await;
    }
    site
}

/// Starts a node that cannot join, and waits for a warning with these words.
async fn assert_warns(node: &TestNode, words: &str) {
    let (log, _guard) = LogCapture::install(Level::WARN);
    let mut lines = Vec::<String>::new();
    let said = async {
        while !lines.iter().any(|line| line.contains(words)) {
            tokio::time::sleep(Duration::from_millis(100)).await;
            lines.extend(log.take());
        }
    };
    let joined = tokio::select! {
        joined = node.restart() => Some(joined),
        () = said => None,
    };
    assert!(joined.is_none(), "{joined:?} after {lines:#?}");
    lines.retain(|line| line.contains("to join its cluster"));
    // After 10 s and, if the first warning came too early to say this, after 30 s.
    assert!(lines.len() <= 2, "{lines:#?}");
}

#[test]
fn a_warning_says_how_many_voters_a_node_waits_for() {
    simulate(async || {
        let site = unformed(&[("east", 2)]).await;
        let node = site.node("east", 0);
        config_file::set(node, "regions.east.voters", "3");
        config_file::remove(node, "regions.east.initial_voters");
        let words = "the region east: it has not formed yet \
                     (voters: 3 needed, 2 shown by discovery, 1 answering)";
        assert_warns(node, words).await;
    });
}

#[test]
fn a_warning_says_which_region_a_node_waits_for() {
    simulate(async || {
        let site = unformed(&ONE_NODE_EACH).await;
        let south = config_file::get(site.node("south", 0), "node.advertise");
        let words = format!("no node of the region south answers ({south}: cannot connect");
        assert_warns(site.node("east", 0), &words).await;
    });
}
