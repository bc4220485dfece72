//! The command `quorate` and the HTTP port, with which operators ask and change a running cluster.

mod access;
pub mod admin;
#[cfg(feature = "slow")]
mod catching_up;
mod certificates;
mod changes;
mod keys;
mod nodes;
mod records;
#[cfg(feature = "slow")]
mod regions;
mod reports;
mod states;

use std::ffi::OsString;
use std::io::Write;
use std::path::Path;

use quorate::prelude::*;
use quorate_regions::cli::{self, Exit};
use quorate_regions::testing::{TestCluster, TestNode};
use quorate_regions::{Cluster, ClusterBuilder};
use serde_json::Value;
use tests::counter::Counter;
use tests::simulate;
use tests::three_regions::{ONE_NODE_EACH, REGIONS, ThreeRegions, until};

static COUNTER: Name<Counter> = Name::new("counter");
static COUNTERS: Name<Counter> = Name::new("counters");

/// Runs the command, with the file of a node. Returns its exit code and its output.
async fn quorate(file: &Path, arguments: &[&str]) -> (Exit, String) {
    let mut output = Vec::new();
    let outcome = quorate_at(file, arguments, &mut output, false).await;
    (outcome, String::from_utf8(output).expect("text"))
}

async fn quorate_at(
    file: &Path,
    arguments: &[&str],
    output: &mut (dyn Write + Send),
    is_terminal: bool,
) -> Exit {
    let config = ["quorate", "--config"].map(OsString::from);
    let rest = arguments.iter().map(OsString::from);
    let arguments = config.into_iter().chain([file.into()]).chain(rest);
    cli::run(arguments, output, is_terminal).await
}

pub(crate) async fn ask(node: &TestNode, command: &str) -> (Exit, String) {
    quorate(node.config_file(), &command.split(' ').collect::<Vec<_>>()).await
}

/// Repeats a command until its output has these words.
pub(crate) async fn until_it_says(node: &TestNode, command: &str, words: &'static str) -> Exit {
    until(words, async || {
        tokio::time::sleep(Duration::from_millis(200)).await;
        let (outcome, text) = ask(node, command).await;
        text.contains(words).then_some(outcome)
    })
    .await
}

fn program(node: ClusterBuilder) -> ClusterBuilder {
    node.singleton(COUNTER, Counter::spec())
        .keyed(COUNTERS, |_| Counter::spec())
}

/// Returns a cluster in which everything runs.
async fn start(
    regions: &[(&str, usize)],
    program: impl Fn(ClusterBuilder) -> ClusterBuilder + Send + Sync + 'static,
) -> TestCluster {
    let cluster = TestCluster::start(regions, program)
        .await
        .expect("it starts");
    cluster.settle().await.expect("it settles");
    cluster
}

/// Returns the node of the singleton, and the number of its shards on each node, from the status.
async fn holders(file: &Path) -> Option<Vec<(String, String)>> {
    let (_, status) = quorate(file, &["status", "--json"]).await;
    let status: Value = serde_json::from_str(&status).ok()?;
    let singletons = status["singletons"].as_array()?.iter();
    let holder = |it: &Value| {
        let (region, node) = (
            it["holder"]["region"].as_str()?,
            it["holder"]["node"].as_str()?,
        );
        let name = it["name"].as_str()?.to_owned();
        (it["holder"]["running"] == true).then_some((name, format!("{region}/{node}")))
    };
    singletons.map(holder).collect()
}

#[test]
fn the_command_shows_a_cluster_and_predicts_the_loss_of_a_region() {
    simulate(async || {
        let cluster = start(&ONE_NODE_EACH, program).await;
        let file = cluster.node("west", 0).config_file().to_owned();
        let well = "All is well. The cluster survives the loss of any one region.";
        assert_eq!(
            until_it_says(cluster.node("west", 0), "status", well).await,
            Exit::Well
        );
        // Wait until each shard is at its best node.
        let settled = until("all singletons at their places", async || {
            let before = holders(&file).await?;
            tokio::time::sleep(Duration::from_millis(700)).await;
            (holders(&file).await? == before && before.len() == 65).then_some(before)
        })
        .await;

        let counter = settled.iter().find(|(name, _)| name == "global/counter");
        let (_, holder) = counter.expect("it runs").clone();
        let (region, _) = holder.split_once('/').expect("a region and a node");
        let index = REGIONS.iter().position(|it| *it == region);
        let index = index.expect("a region of the cluster");

        let (outcome, tree) = quorate(&file, &["tree", &holder]).await;
        assert_eq!(outcome, Exit::Well, "{tree}");
        assert!(tree.contains("counter [tests::Counter] running"), "{tree}");

        // The prediction, and then the loss. The file must be that of a node that stays.
        let other = REGIONS[(index + 1) % 3];
        let file = cluster.node(other, 0).config_file().to_owned();
        let (outcome, planned) = quorate(&file, &["plan", "--without", region]).await;
        assert_eq!(outcome, Exit::Well, "{planned}");
        cluster.kill(region).await;
        let moved = until("all lost singletons at other nodes", async || {
            let now = holders(&file).await?;
            (now.len() == 65 && now.iter().all(|(_, at)| *at != holder)).then_some(now)
        })
        .await;
        let mut shards = std::collections::BTreeMap::<_, usize>::new();
        for ((name, from), (_, to)) in settled.iter().zip(&moved) {
            if name == "global/counter" {
                assert!(
                    planned.contains(&format!("{name}\t{from}\t{to}\n")),
                    "{planned}"
                );
            } else if *from == holder {
                *shards.entry(to).or_default() += 1;
            }
        }
        assert!(!shards.is_empty());
        for (to, count) in shards {
            assert!(
                planned.contains(&format!("{to} ({count})")),
                "{count} at {to}: {planned}"
            );
        }

        let history = until("the cause of the move", async || {
            let (_, history) = quorate(&file, &["history", "counter"]).await;
            let first = history.lines().next()?.to_owned();
            (first.contains("was lost")).then_some(first)
        })
        .await;
        assert!(history.contains(&format!("\t{holder}\t")), "{history}");
        let (outcome, output) = quorate(&file, &["status"]).await;
        assert_eq!(outcome, Exit::Problem, "{output}");
        assert!(
            output.contains(&format!("the region {region} has not answered for")),
            "{output}"
        );

        // With another loss, no majority would remain.
        let (outcome, output) = quorate(&file, &["plan", "--without", other]).await;
        assert_eq!(outcome, Exit::Problem, "{output}");
        assert!(
            output.contains("all global singletons would stop"),
            "{output}"
        );
    });
}

#[test]
fn the_command_hands_singletons_over_and_drains_nodes() {
    simulate(async || {
        let cluster = start(&ONE_NODE_EACH, program).await;
        let file = cluster.node("east", 0).config_file().to_owned();
        let counter = async || {
            let holders = holders(&file).await?;
            let counter = holders
                .into_iter()
                .find(|(name, _)| name == "global/counter");
            counter.map(|(_, at)| at)
        };
        until("the singleton runs", counter).await;
        let moved = until("a hand-off", async || {
            let (outcome, output) = quorate(&file, &["hand-off", "counter", "west"]).await;
            (outcome == Exit::Well).then_some(output)
        })
        .await;
        assert_eq!(moved, "west/n0\n");
        let (outcome, output) = quorate(&file, &["drain", "west/n0"]).await;
        assert_eq!((outcome, &*output), (Exit::Well, "drained\n"));
        let at = until("the singleton runs elsewhere", async || {
            counter().await.filter(|at| at != "west/n0")
        })
        .await;
        let history = until("both moves", async || {
            let (_, history) = quorate(&file, &["history", "counter"]).await;
            history.contains("was drained").then_some(history)
        })
        .await;
        let mut lines = history.lines();
        let (last, before) = (
            lines.next().expect("a move"),
            lines.next().expect("another"),
        );
        assert!(last.contains(&format!("\twest/n0\t{at}\t")), "{history}");
        assert!(
            before.ends_with("\twest/n0\ta hand-off was requested"),
            "{history}"
        );

        for (arguments, outcome, reason) in [
            (&["tree", "west/n7"][..], Exit::Problem, "west/n7"),
            (&["tree", "n7"], Exit::Problem, "write REGION/NODE"),
            (&["hand-off", "sums", "west"], Exit::Problem, "\"sums\""),
            (&["plan", "--without", "north"], Exit::Problem, "\"north\""),
            (&["statu"], Exit::Usage, "status"),
            (&["status", "--watc"], Exit::Usage, "--watch"),
        ] {
            let (found, output) = quorate(&file, arguments).await;
            assert_eq!(found, outcome, "{arguments:?}: {output}");
            assert!(output.contains(reason), "{arguments:?}: {output}");
        }
    });
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_is_checked_and_its_nodes_are_tried() {
    let site = ThreeRegions::new(3);
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("regions.toml");
    let check = async |text: &str, command: &str| {
        std::fs::write(&file, text).expect("a file");
        let path = file.to_str().expect("text").to_owned();
        quorate(&file, &[command, &path]).await
    };
    let good = site.file(0);
    let (outcome, output) = check(&good, "check").await;
    assert_eq!(outcome, Exit::Well, "{output}");
    for line in [
        "Survives the loss of any one region.",
        "After a loss, a singleton is away for at most 2.5 s.",
    ] {
        assert!(output.lines().any(|it| it == line), "{output}");
    }
    let (outcome, output) = check(&good.replace("voters = 1", "voters = 2"), "check").await;
    assert_eq!(outcome, Exit::Problem);
    assert_eq!(
        output.lines().count(),
        3,
        "a line for each mistake: {output}"
    );

    let cluster = Cluster::builder(site.config(0)).join();
    let joining = tokio::spawn(cluster);
    let (outcome, output) = until("the first node answers", async || {
        let (outcome, output) = check(&good, "discover").await;
        output
            .contains("answers as east/n0")
            .then_some((outcome, output))
    })
    .await;
    assert_eq!(outcome, Exit::Problem, "two nodes do not run: {output}");
    assert_eq!(output.matches("does not answer").count(), 2, "{output}");
    joining.abort();
}

#[test]
fn the_status_says_that_no_node_answers() {
    simulate(async || {
        let cluster = TestCluster::start(&[("east", 1)], |node| node).await?;
        cluster.kill("east").await;
        let (outcome, output) = quorate(cluster.node("east", 0).config_file(), &["status"]).await;
        assert_eq!(outcome, Exit::NoCluster, "{output}");
        Ok(())
    });
}
