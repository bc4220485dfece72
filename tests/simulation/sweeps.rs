//! Clusters under random faults keep all their promises.
//!
//! Each seed draws its own cluster, program and kinds of faults. A run with few kinds reaches
//! states that the other kinds would have swept away (swarm testing; Groce and others, 2012).

use std::time::Duration;

use quorate::testing::{Simulation, note, random_below};
use quorate_regions::cli::{self, Exit};
use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::{Faults, TestCluster, TestClusterError, TestNode};
use tokio::time::{sleep, timeout};

use crate::journal::GLOBAL;
use crate::workload::{Program, Workload};
use crate::{Outcome, one_of};

pub(crate) const REGIONS: [&str; 3] = ["east", "south", "west"];

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn promises_hold_under_faults() {
    Simulation::new().seeds(8).run(faults);
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn promises_hold_when_a_region_is_restored_from_a_copy() {
    Simulation::new().seeds(2).run(restored_region);
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn promises_hold_while_regions_are_added_and_removed() {
    Simulation::new().seeds(2).run(changing_regions);
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn promises_hold_while_a_wall_clock_jumps() {
    Simulation::new().seeds(2).run(async || {
        let sizes = one_of(&[&[3][..], &[1, 1, 1], &[1, 1, 1], &[3, 1, 1]]);
        let program = one_of(&[Program::Singleton, Program::Keys, Program::Children]);
        // Few other kinds leave room for jumps. Nodes that start again must ask for the time.
        let kinds = || Faults::CLOCK_JUMPS | Faults::KILLS | (Faults::all() - some_faults());
        disturbed(sizes, program, kinds).await
    });
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn promises_hold_while_disks_are_damaged_and_fail() {
    Simulation::new().seeds(2).run(async || {
        let sizes = one_of(&[&[3][..], &[3], &[4], &[3, 1, 1], &[3, 3, 3]]);
        let program = one_of(&[Program::Singleton, Program::Keys, Program::Children]);
        let kinds =
            || Faults::DISK_DAMAGE | Faults::DISK_FAILURES | (Faults::all() - some_faults());
        disturbed(sizes, program, kinds).await
    });
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn promises_hold_under_faults_and_planned_moves() {
    Simulation::new().seeds(4).run(async || {
        let sizes = one_of(&[&[3][..], &[1, 1, 1], &[1, 1, 1], &[2, 1, 1]]);
        let program = one_of(&[Program::Singleton, Program::Singleton, Program::Keys]);
        let cluster = start(sizes, program).await?;
        let workload = Workload::new(&cluster, program);
        workload.during(random_moves(&cluster, sizes.len())).await?;
        workload.check().await
    });
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn promises_hold_while_an_actor_is_flooded() {
    Simulation::new().seeds(2).run(async || {
        let sizes = one_of(&[&[3][..], &[1, 1, 1], &[2, 1, 1]]);
        let program = one_of(&[Program::Singleton, Program::Keys, Program::Children]);
        let cluster = start(sizes, program).await?;
        let workload = Workload::new(&cluster, program);
        let events = async {
            let faults = cluster.disturb(some_faults());
            drop(timeout(Duration::from_mins(1), workload.flood()).await);
            Ok(faults.end().await?)
        };
        workload.during(events).await?;
        workload.check().await
    });
}

/// An operator hands the singleton off and drains nodes, during a minute of random faults.
async fn random_moves(cluster: &TestCluster, regions: usize) -> Outcome {
    let (faults, nodes) = (
        cluster.disturb(some_faults()),
        cluster.nodes().collect::<Vec<_>>(),
    );
    let mut drained = Vec::new();
    let orders = async {
        loop {
            pause(4).await;
            let node = one_of(&nodes);
            // A drained node takes nothing on until it restarts, so one node is never drained.
            let order = if random_below(4) == 0 && node.name() != nodes[0].name() {
                drained.push(node);
                format!("drain {}", node.name())
            } else {
                format!(
                    "hand-off {} {}",
                    GLOBAL.as_str(),
                    one_of(&REGIONS[..regions])
                )
            };
            // The next order may overtake this one.
            let answer = timeout(Duration::from_secs(3), run_command(node, &order)).await;
            note(format_args!("{order}: {answer:?}"));
        }
    };
    let _: Result<(), _> = timeout(Duration::from_mins(1), orders).await;
    faults.end().await?;
    drained.sort_by_key(|it| it.name());
    drained.dedup_by_key(|it| it.name());
    for node in drained {
        node.leave().await?;
        node.restart().await?;
    }
    Ok(cluster.settle().await?)
}

pub(crate) async fn faults() -> Outcome {
    let sizes = one_of(&[
        &[1][..],
        &[3],
        &[4],
        &[5],
        &[1, 1, 1],
        &[1, 1, 1],
        &[1, 1, 1],
        &[2, 1, 1],
        &[2, 2, 1],
        &[3, 1, 1],
        &[3, 3, 3],
    ]);
    let program = one_of(&[
        Program::Singleton,
        Program::Keys,
        Program::Keys,
        Program::PlacedKeys,
        Program::Children,
    ]);
    disturbed(sizes, program, some_faults).await
}

/// A cluster has a minute of random faults of these kinds.
pub(crate) async fn disturbed(sizes: &[usize], program: Program, kinds: fn() -> Faults) -> Outcome {
    let cluster = start(sizes, program).await?;
    let workload = Workload::new(&cluster, program);
    workload
        .during(async {
            let faults = cluster.disturb(kinds());
            sleep(Duration::from_mins(1)).await;
            Ok(faults.end().await?)
        })
        .await?;
    workload.check().await
}

/// One region misses saves, and another forgets them. Then these two must serve them.
pub(crate) async fn restored_region() -> Outcome {
    let program = one_of(&[Program::Keys, Program::Children]);
    let cluster = start(&[1, 1, 1], program).await?;
    let workload = Workload::new(&cluster, program);
    let first = random_below(3) as usize;
    let [restored, behind, whole] = [0, 1, 2].map(|it| cluster.node(REGIONS[(first + it) % 3], 0));
    workload
        .during(async {
            pause(3).await;
            let copy = restored.copy_disk();
            behind.cut();
            cluster.settle().await?;
            workload.save_cold_keys(32).await;
            restored.restore_disk(&copy).await;
            behind.heal();
            behind.cut_towards(whole);
            pause(4).await;
            restored.restart().await?;
            sleep(Duration::from_secs(12)).await;
            behind.heal();
            Ok(cluster.settle().await?)
        })
        .await?;
    whole.kill().await;
    workload.check().await
}

/// One region grows to three, and is then removed.
pub(crate) async fn changing_regions() -> Outcome {
    let program = one_of(&[Program::Keys, Program::Children]);
    let mut cluster = start(&[one_of(&[1, 1, 2, 3])], program).await?;
    cluster.prepare_regions(&[("south", 1), ("west", 1)])?;
    set_distances(&cluster, &REGIONS);
    let workload = Workload::new(&cluster, program);
    workload.save_cold_keys(16).await;
    workload.during(replace_first_region(&cluster)).await?;
    workload.check().await
}

/// Adds the two prepared regions and removes the first one, under random faults.
pub(crate) async fn replace_first_region(cluster: &TestCluster) -> Outcome {
    let west = cluster.node("west", 0);
    let faults = cluster.disturb(some_faults());
    tokio::try_join!(
        join(cluster.node("south", 0)),
        join(west),
        operate(west, "add-region south west")
    )?;
    operate(west, "remove-region east --two").await?;
    match faults.stop().await {
        // A node that was away while its region was removed may never learn of it.
        Err(TestClusterError::TimedOut(why)) if why.starts_with("the node east/") => {}
        stopped => stopped?,
    }
    assert!(west.is_running() && cluster.node("south", 0).is_running());
    cluster.kill("east").await;
    Ok(cluster.settle().await?)
}

/// Starts regions with so many nodes.
pub(crate) async fn start(
    sizes: &[usize],
    program: Program,
) -> Result<TestCluster, TestClusterError> {
    let (names, drift) = (&REGIONS[..sizes.len()], one_of(&[1_000, 50_000]));
    let (actors_max, records) = (one_of(&[6, 1_000]), one_of(&[true, false]));
    note(format_args!(
        "starts regions of {sizes:?} nodes with {program:?}; further nodes have records: {records}"
    ));
    let configure = |config: ConfigBuilder| {
        let config = config
            .set("timings.clock_drift_ppm", drift)
            .set("timings.lease_max", "3s")
            .set("node.actors_max", actors_max)
            .set("node.records", records);
        if program != Program::PlacedKeys {
            return config;
        }
        config
            .set(
                "singletons.keys.places.even",
                names[..names.len().min(2)].to_vec(),
            )
            .set(
                "singletons.keys.places.odd",
                names[names.len() / 2..].to_vec(),
            )
    };
    let regions: Vec<_> = names.iter().copied().zip(sizes.iter().copied()).collect();
    let cluster =
        TestCluster::start_with(&regions, configure, move |it| program.register(it)).await?;
    set_distances(&cluster, names);
    cluster.settle().await?;
    Ok(cluster)
}

pub(crate) fn set_distances(cluster: &TestCluster, regions: &[&str]) {
    let millis_max = one_of(&[0, 40, 150]);
    for (index, a) in regions.iter().enumerate() {
        for b in &regions[..index] {
            let time = Duration::from_millis(random_below(millis_max));
            note(format_args!(
                "a round trip between {a} and {b} takes {time:?}"
            ));
            cluster.set_round_trip(a, b, time);
        }
    }
}

pub(crate) fn some_faults() -> Faults {
    let kinds = [
        Faults::KILLS,
        Faults::POWER_LOSSES,
        Faults::PLANNED_STOPS,
        Faults::LOST_DISKS,
        Faults::FREEZES,
        Faults::CUTS,
        Faults::JITTER,
        Faults::CLOCK_RATES,
    ];
    (0..random_below(7)).fold(Faults::all(), |rest, _| rest - one_of(&kinds))
}

/// Starts a node of a new region, which may have to wait long for its turn.
pub(crate) async fn join(node: &TestNode) -> Outcome {
    loop {
        match node.restart().await {
            Err(TestClusterError::TimedOut(_)) => {}
            joined => return Ok(joined?),
        }
    }
}

/// Runs the command `quorate` with the file of a node.
pub(crate) async fn run_command(node: &TestNode, command: &str) -> (Exit, String) {
    let file = [
        "quorate".into(),
        "--config".into(),
        node.config_file().into(),
    ];
    let (words, mut output) = (command.split(' ').map(Into::into), Vec::new());
    let exit = cli::run(file.into_iter().chain(words), &mut output, false).await;
    (exit, String::from_utf8_lossy(&output).into_owned())
}

/// Runs a command again and again until it succeeds.
pub(crate) async fn operate(node: &TestNode, command: &str) -> Outcome {
    let attempts = async {
        loop {
            let (exit, output) = run_command(node, command).await;
            note(format_args!(
                "{command}: {}",
                output.lines().last().unwrap_or_default()
            ));
            if exit == Exit::Well {
                return;
            }
            sleep(Duration::from_secs(2)).await;
        }
    };
    let ended = timeout(Duration::from_mins(10), attempts).await;
    Ok(ended.map_err(|_| format!("`{command}` does not succeed"))?)
}

pub(crate) async fn pause(seconds_max: u64) {
    sleep(Duration::from_millis(random_below(seconds_max * 1_000))).await;
}
