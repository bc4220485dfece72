//! Nodes without records run actors, cost their region little, and never vote (K19).

use std::fs;
use std::time::Duration;

use quorate::testing::{Simulation, SimulationError};
use quorate_protocol::mutations::Mutation;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::joining::JoinError;
use quorate_regions::testing::{TestCluster, TestClusterError, TestNode};
use tokio::time::{Instant, sleep};

use crate::journal::KEYS;
use crate::planted::is_found;
use crate::sweeps::run_command;
use crate::workload::{Program, Workload};
use crate::{Outcome, set_key};

const SECOND: Duration = Duration::from_secs(1);
/// Longer than the time after which a silent voter is replaced, with an election before it.
const REPLACEMENT: Duration = Duration::from_secs(15);

fn run(scenario: impl AsyncFn() -> Outcome + Sync) {
    Simulation::new().seeds(1).replays(0).run(scenario);
}

/// Starts a region whose nodes from `n3` on have no records, or from `n1` on if it has two.
async fn start(nodes: usize) -> Result<TestCluster, SimulationError> {
    let configure = |config: ConfigBuilder| {
        let config = config.set("formation.replace_after", "5s");
        config.set("node.records", false)
    };
    let program = |node| Program::Keys.register(node);
    let cluster = TestCluster::start_with(&[("east", nodes)], configure, program).await?;
    cluster.settle().await?;
    Ok(cluster)
}

fn has_on_disk(node: &TestNode, text: &str) -> bool {
    let dir = node.config_file().with_extension("");
    let mut files = fs::read_dir(dir).into_iter().flatten().flatten();
    files.any(|file| {
        let bytes = fs::read(file.path()).unwrap_or_default();
        String::from_utf8_lossy(&bytes).contains(text)
    })
}

#[test]
fn a_node_without_records_serves_keys_and_stores_none_from_the_log_or_from_a_snapshot() {
    run(async || {
        let cluster = start(2).await?;
        let [voter, thin] = [0, 1].map(|it| cluster.node("east", it));
        let key = "a key that no other bytes resemble";
        thin.keyed(KEYS).get(key).append(7).await??;
        sleep(3 * SECOND).await;
        assert!(has_on_disk(voter, key) && !has_on_disk(thin, key));

        // An erasure empties the log, so the node's next replica begins with a snapshot.
        thin.lose_disk().await;
        cluster.settle().await?;
        voter.keyed(KEYS).forget("nobody").await?;
        cluster.pass(Duration::from_mins(6)).await;
        sleep(5 * SECOND).await;
        let began = Instant::now();
        thin.restart().await?;
        assert!(began.elapsed() < 2 * SECOND, "{:?}", began.elapsed());
        voter.cluster().drain().await;
        assert_eq!(thin.keyed(KEYS).get(key).ids().await?, [7]);
        assert!(!has_on_disk(thin, key));
        Ok(())
    });
}

#[test]
fn a_slow_disk_without_records_delays_no_save() {
    run(async || {
        let cluster = start(2).await?;
        let [voter, thin] = [0, 1].map(|it| cluster.node("east", it));
        thin.set_disk_delay(SECOND);
        let began = Instant::now();
        for key in 0..50 {
            thin.keyed(KEYS).get(&key.to_string()).append(1).await??;
        }
        assert!(began.elapsed() < SECOND, "{:?}", began.elapsed());
        assert_eq!(voter.keyed(KEYS).get("49").ids().await?, [1]);
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_region_forms_by_itself_beside_nodes_without_records() {
    run(async || {
        let cluster = start(4).await?;
        for node in cluster.nodes() {
            node.lose_disk().await;
            set_key(node, "regions.east.initial_voters", None)?;
        }
        cluster.restart("east").await?;
        cluster.settle().await?;
        Ok(())
    });
}

#[test]
fn a_node_changes_its_kind_only_with_an_empty_directory() {
    run(async || {
        let cluster = start(2).await?;
        let node = cluster.node("east", 1);
        for (records, mistake) in [("true", "has no records"), ("false", "has records")] {
            node.leave().await?;
            set_key(node, "node.records", Some(records))?;
            let refusal = node.restart().await;
            assert!(
                matches!(refusal, Err(TestClusterError::Join(JoinError::Config(why))) if why.contains(mistake)),
                "{refusal:?}"
            );
            node.lose_disk().await;
            node.restart().await?;
        }
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_node_without_records_that_was_removed_for_its_silence_follows_its_region_again() {
    run(async || {
        let cluster = start(2).await?;
        let node = cluster.node("east", 1);
        node.cut();
        sleep(REPLACEMENT).await;
        node.heal();
        cluster.settle().await?;
        sleep(5 * SECOND).await;
        let status = node.cluster().status().await.ok_or("it has stopped")?;
        assert!(status.to_string().contains("n0"), "{status}");
        assert_eq!(status.problems(), [""; 0]);
        // The entry of a renewal may be under way at any moment.
        assert!(status.unapplied <= 1, "{status}");
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_node_without_records_replaces_no_voter_and_the_status_says_so() {
    run(async || {
        let status = silent_voter().await?;
        assert!(
            status.contains("no node can replace the silent voter"),
            "{status}"
        );
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_thin_replica_that_votes() {
    let scenario = async || silent_voter().await.map(drop);
    is_found(Mutation::ThinReplicaVotes, scenario, "was lost");
}

/// If `n3` replaced `n2`, it would have the longest log in the end, and lead. Returns the status
/// from the time in which only `n2` is down.
async fn silent_voter() -> Result<String, SimulationError> {
    let cluster = start(4).await?;
    let [n0, n1, n2] = [0, 1, 2].map(|it| cluster.node("east", it));
    let workload = Workload::new(&cluster, Program::Keys);
    workload.save_cold_keys(16).await;
    n2.kill().await;
    sleep(REPLACEMENT).await;
    let (_, status) = run_command(n0, "status").await;
    n1.kill().await;
    sleep(5 * SECOND).await;
    n0.kill().await;
    // The start of `n2` must go on during the check, because a start that is dropped ends its node.
    tokio::select! {
        checked = async { n1.restart().await?; workload.check().await } => checked?,
        // A voter that was replaced may stay away.
        restarted = async { n2.restart().await?; std::future::pending().await } => return restarted,
    }
    Ok(status)
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_node_that_begins_anew_with_records_replaces_a_voter_and_has_all_of_them() {
    run(new_spare);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_full_replica_that_takes_thin_messages() {
    is_found(Mutation::TakesThinMessages, new_spare, "was lost");
}

/// The leader still sends to the thin replica of `n3` when that node has a full one. In the end
/// `n3` has the longest log, and leads.
async fn new_spare() -> Outcome {
    let cluster = start(4).await?;
    let [n0, n1, n2, n3] = [0, 1, 2, 3].map(|it| cluster.node("east", it));
    let workload = Workload::new(&cluster, Program::Keys);
    workload.save_cold_keys(16).await;
    // Its silence delays the request by which `n3` becomes a learner.
    n0.lose_power().await;
    sleep(3 * SECOND).await;
    n3.lose_disk().await;
    set_key(n3, "node.records", Some("true"))?;
    n3.restart().await?;
    sleep(REPLACEMENT).await;
    n1.kill().await;
    sleep(5 * SECOND).await;
    n2.kill().await;
    n1.restart().await?;
    workload.check().await
}
