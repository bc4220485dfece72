//! A node that cannot join says in its log what is missing.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_regions::cli::Exit;
use quorate_regions::testing::{TestCluster, TestNode};
use tests::log_capture::LogCapture;
use tests::simulate;
use tests::three_regions::ONE_NODE_EACH;
use tracing::Level;

use crate::cluster::config_file;
use crate::operator::ask;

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
fn nodes_without_data_wait_for_the_order_to_form_and_say_so() {
    for regions in [&[("east", 1)][..], &[("east", 3)], &ONE_NODE_EACH] {
        simulate(async || {
            let site = unformed(regions).await;
            for node in site.nodes() {
                config_file::set(node, "cluster.form", "false");
            }
            let first = site.node("east", 0);
            assert_warns(first, "Run `quorate form` only if").await;
            let starts = join_all(site.nodes().map(TestNode::restart));
            let form = async {
                let (_, status) = ask(first, "status").await;
                assert!(status.contains("this node has no data"), "{status}");
                ask(first, "form").await
            };
            let (started, (exit, output)) = tokio::join!(starts, form);
            assert_eq!(exit, Exit::Well, "{output}");
            assert!(started.iter().all(Result::is_ok), "{started:?}");
            let (exit, output) = ask(first, "form").await;
            assert!(exit == Exit::Problem && output.contains("exists already"));
        });
    }
}

#[test]
fn the_order_to_form_names_a_region_whose_nodes_are_missing() {
    simulate(async || {
        let site = unformed(&ONE_NODE_EACH).await;
        let (exit, output) = ask(site.node("east", 0), "form").await;
        let is_named = output.contains("the region east has not formed");
        assert!(exit == Exit::Problem && is_named, "{output}");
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

/// Gives the last node of a region of five the name of another node.
async fn assert_name_is_in_use(other: usize, has_copied_disk: bool) {
    let configure = |it: quorate_regions::config::ConfigBuilder| it.set("node.records", false);
    let site = TestCluster::start_with(&[("east", 5)], configure, |node| node).await;
    let site = site.expect("it starts");
    let (first, second) = (site.node("east", other), site.node("east", 4));
    second.lose_disk().await;
    config_file::set(second, "node.name", &format!("'n{other}'"));
    if has_copied_disk {
        let data = |node| std::path::PathBuf::from(config_file::get(node, "node.data_dir"));
        std::fs::create_dir_all(data(second)).expect("a directory");
        for file in data(first).read_dir().expect("it exists").flatten() {
            std::fs::copy(file.path(), data(second).join(file.file_name())).expect("a copy");
        }
    }
    config_file::set(
        second,
        "node.records",
        &config_file::get(first, "node.records"),
    );
    let address = config_file::get(first, "node.advertise");
    let words = format!("the name east/n{other} is in use by a live node at {address}");
    assert_warns(second, &words).await;
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_second_node_of_a_name_is_told_where_the_first_one_runs() {
    simulate(async || {
        for other in [1, 3] {
            assert_name_is_in_use(other, false).await;
        }
    });
}

#[test]
fn a_node_with_the_copied_directory_of_a_voter_is_told_where_that_voter_runs() {
    simulate(async || assert_name_is_in_use(1, true).await);
}
