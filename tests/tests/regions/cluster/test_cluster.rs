//! The cluster that users start in their own tests, and configurations that are built in Rust.

use quorate::prelude::*;
use quorate_regions::testing::{TestCluster, TestClusterError, TestNode};
use quorate_regions::{Cluster, ClusterBuilder, Config};
use tests::counter::Counter;
use tests::three_regions::{ONE_NODE_EACH, until};

use crate::singletons::invoices::{INVOICES, Invoices, number};

fn program(node: ClusterBuilder) -> ClusterBuilder {
    node.singleton(INVOICES, Invoices::spec())
}

/// Returns the region that runs the singleton, as a node sees it.
async fn holder(node: &TestNode) -> Option<String> {
    let holder = node.cluster().status().await?.singletons.pop()?.holder?;
    Some(holder.region.filter(|_| holder.is_running)?.into())
}

#[tokio::test]
async fn a_killed_node_loses_its_actors_and_keeps_its_disk() {
    let cluster = TestCluster::start(&[("east", 1)], program).await.unwrap();
    let node = cluster.node("east", 0);
    let local = node
        .cluster()
        .system()
        .spawn(Counter::spec())
        .await
        .unwrap();
    assert_eq!(number(&node.singleton(INVOICES), 70).await, 1);
    node.kill().await;
    assert!(local.count().await.is_err());
    node.restart().await.unwrap();
    assert_eq!(number(&node.singleton(INVOICES), 71).await, 2);
}

#[tokio::test]
async fn a_region_that_is_cut_off_stays_whole_and_loses_its_singleton() {
    let regions = [("east", 3), ("south", 3), ("west", 3)];
    let begun = std::time::Instant::now();
    let cluster = TestCluster::start(&regions, program).await.unwrap();
    println!("nine nodes have joined after {:?}", begun.elapsed());
    cluster.settle().await.unwrap();
    let first = until("a holder", async || holder(cluster.node("east", 0)).await).await;
    let inside = cluster.node(&first, 1);
    let outside = cluster.node(if first == "west" { "east" } else { "west" }, 0);
    assert_eq!(number(&inside.singleton(INVOICES), 70).await, 1);

    cluster.cut(&first);
    cluster.settle().await.unwrap();
    assert_eq!(number(&outside.singleton(INVOICES), 71).await, 2);
    assert_ne!(holder(outside).await, Some(first));
    let sees = async |members| {
        let count = async || (inside.cluster().members().await.len() == members).then_some(());
        until("the members on this side of the cut", count).await;
    };
    sees(3).await;
    inside.cut();
    sees(0).await;

    cluster.heal();
    cluster.settle().await.unwrap();
    assert_eq!(number(&inside.singleton(INVOICES), 72).await, 3);
}

#[tokio::test]
async fn a_node_on_port_0_advertises_the_port_that_it_got() {
    let begun = std::time::Instant::now();
    let cluster = TestCluster::start(&ONE_NODE_EACH, |node| node.follow(INVOICES));
    let (cluster, folder) = (cluster.await.unwrap(), tempfile::tempdir().unwrap());
    println!("three nodes have joined after {:?}", begun.elapsed());
    let mut config = Config::builder("test")
        .node("east", "guest")
        .set("node.listen", "127.0.0.1:0")
        .set("node.data_dir", folder.path().join("a \"b\"\\c"));
    for (region, _) in ONE_NODE_EACH {
        config = config.region(region, 1, [cluster.node(region, 0).cluster().local_addr()]);
    }
    let guest = program(Cluster::builder(config.build().unwrap()));
    let guest = guest.join().await.unwrap();
    assert_ne!(guest.local_addr().port(), 0);
    assert!(folder.path().join("a \"b\"\\c").is_dir());
    let invoices = cluster.node("west", 0).singleton(INVOICES);
    assert_eq!(number(&invoices, 70).await, 1);
}

#[test]
fn a_built_configuration_is_checked_as_a_file_is() {
    let config = Config::builder("shop")
        .region("east", 2, ["127.0.0.1:7400"])
        .set("node.listen", "127.0.0.1:0")
        .set("timings.laese", Duration::from_secs(5));
    let problems = config.build().unwrap_err().to_string();
    for key in ["regions.east.voters", "timings.laese", "node.name: missing"] {
        assert!(problems.contains(key), "{problems}");
    }
}

#[tokio::test(start_paused = true)]
async fn paused_time_is_refused() {
    let started = TestCluster::start(&ONE_NODE_EACH, program).await;
    assert!(matches!(started, Err(TestClusterError::PausedTime)));
}

#[tokio::test]
async fn a_save_takes_at_least_the_round_trip_that_was_last_set() {
    let regions = [("east", 1), ("south", 1), ("west", 1)];
    let cluster = TestCluster::start(&regions, program).await.unwrap();
    cluster.settle().await.unwrap();
    let invoices = cluster.node("west", 0).singleton(INVOICES);
    // The first save opens the connections. Before the last, the delay drops with bytes under way.
    for (millis, order, expected) in [(0, 70, 1), (60, 71, 2), (150, 72, 3), (0, 73, 4)] {
        let round_trip = Duration::from_millis(millis);
        for (a, b) in [("east", "south"), ("west", "east"), ("south", "west")] {
            cluster.set_round_trip(a, b, round_trip);
        }
        let begun = std::time::Instant::now();
        assert_eq!(number(&invoices, order).await, expected);
        assert!(begun.elapsed() >= round_trip);
    }
}
