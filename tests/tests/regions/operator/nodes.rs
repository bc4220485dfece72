//! The list of the nodes, and the survival goals, which count only nodes that can run a name.

use quorate_regions::cli::Exit;
use quorate_regions::config::SurvivalGoal;
use quorate_regions::testing::{TestCluster, TestNode};
use tests::simulate;
use tests::three_regions::{ONE_NODE_EACH, until};

use super::{COUNTER, ask, program, start, until_it_says};
use crate::cluster::config_file;

async fn restart_with_key(node: &TestNode, key: &str, value: &str) {
    node.leave().await.expect("it leaves");
    config_file::set(node, key, value);
    node.restart().await.expect("it joins");
}

/// Waits until the status of a node has exactly one problem, with these words.
async fn until_unmet(node: &TestNode, words: &'static str) -> Option<SurvivalGoal> {
    until(words, async || {
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
        let status = node.cluster().status().await?;
        matches!(&status.problems()[..], [it] if it.contains(words)).then(|| status.survives())
    })
    .await
}

#[test]
fn each_node_is_listed_with_its_release_format_weight_records_and_shards() {
    simulate(async || {
        let configure = |it: quorate_regions::config::ConfigBuilder| {
            it.set("node.records", false).set("node.weight", 300)
        };
        let cluster = TestCluster::start_with(&[("east", 2)], configure, program).await?;
        let voter = cluster.node("east", 0);
        restart_with_key(voter, "node.weight", "0").await;
        cluster.settle().await?;
        let (exit, output) = ask(voter, "nodes").await;
        let release = env!("CARGO_PKG_VERSION");
        let expected = format!(
            "east/n0\tleader\t{release}\t7\t0\tyes\t0\neast/n1\tlearner\t{release}\t7\t300\tno\t64\n"
        );
        assert_eq!((exit, output), (Exit::Well, expected));
        Ok(())
    });
}

#[test]
fn the_loss_of_a_node_is_survived_only_if_another_node_can_run_each_name() {
    simulate(async || {
        let configure = |it: quorate_regions::config::ConfigBuilder| {
            it.set("cluster.survive", "node").set("node.weight", 0)
        };
        let program = |node: quorate_regions::ClusterBuilder| {
            node.singleton(COUNTER, tests::counter::Counter::spec())
        };
        let cluster = TestCluster::start_with(&[("east", 3)], configure, program).await?;
        let [asked, first, second] = [0, 1, 2].map(|it| cluster.node("east", it));
        restart_with_key(first, "node.weight", "100").await;
        let sole = "only east/n1 can run global/counter";
        assert_eq!(until_unmet(asked, sole).await, None);

        restart_with_key(second, "node.weight", "100").await;
        until_it_says(asked, "status", "survives the loss of any one node").await;

        // A node that only calls the name cannot run it either.
        second.leave().await.expect("it leaves");
        second.restart_with(|node| node.follow(COUNTER)).await?;
        cluster.settle().await?;
        assert_eq!(until_unmet(asked, sole).await, None);
        Ok(())
    });
}

#[test]
fn the_loss_of_a_region_is_survived_only_if_another_region_can_run_each_name() {
    simulate(async || {
        let cluster = start(&ONE_NODE_EACH, program).await;
        for region in ["east", "south"] {
            let node = cluster.node(region, 0);
            config_file::set(node, "cluster.survive", "'region'");
            restart_with_key(node, "node.weight", "0").await;
        }
        restart_with_key(cluster.node("west", 0), "cluster.survive", "'region'").await;
        let words = "can run in fewer than two of its home regions";
        assert_eq!(until_unmet(cluster.node("east", 0), words).await, None);
    });
}
