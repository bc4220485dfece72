//! Random damage in running and in stopped nodes. Each read is right, or is refused.
//!
//! Each damage prints a line that begins with `damage:` and ends with its outcome.

use std::fs;
use std::time::Duration;

use quorate::testing::{Simulation, random_below};
use quorate_regions::cli::Exit;
use quorate_regions::testing::{DiskDamage, TestClusterError, TestNode};
use tokio::time::sleep;

use super::notes::{LOG, Notes, SCRUB_TIME, last_repair, path, while_it_waits};
use crate::sweeps::run_command;
use crate::{Outcome, one_of};

const DAMAGES: usize = 10;
/// The number of notes besides those that all tests have. They fill some pages.
const NOTE_COUNT: usize = 40;

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn no_damage_is_served_or_spreads() {
    let hours = Duration::from_hours(2);
    Simulation::new().seeds(2).time_limit(hours).run(damages);
}

async fn damages() -> Outcome {
    let sizes = one_of(&[&[3][..], &[3], &[3, 1, 1], &[1, 1, 1]]);
    let notes = Notes::start(sizes).await?;
    for key in 0..NOTE_COUNT {
        let text = key.to_string().repeat(200);
        notes.append(notes.east(0), &key.to_string(), &text).await?;
    }
    for _ in 0..DAMAGES {
        let index = random_below(sizes[0] as u64) as usize;
        let node = notes.east(index);
        let others = notes.cluster.nodes().filter(|it| it.name() != node.name());
        let caller = one_of(&others.collect::<Vec<_>>());
        notes.during(caller, damage(&notes, node)).await?;
        notes.check(node).await?;
        notes.cluster.pass(Duration::from_hours(25)).await;
        sleep(Duration::from_secs(random_below(4))).await;
    }
    // No node has a wrong value in store for the time when another one is gone.
    for node in notes.cluster.nodes() {
        node.kill().await;
        notes.check(notes.cluster.any_node().await).await?;
        node.restart().await?;
        notes.status_with("All is well").await;
    }
    Ok(())
}

/// Damages the disk of a node, and returns when the cluster is whole again.
async fn damage(notes: &Notes, node: &TestNode) -> Outcome {
    let (damage, earlier_repair) = (one_of(DiskDamage::ALL), last_repair(node));
    let moment = one_of(&["running", "running", "left", "killed", "turned off"]);
    match moment {
        "left" => node.leave().await?,
        "killed" => node.kill().await,
        "turned off" => node.lose_power().await,
        _ => {}
    }
    let log_mib = fs::metadata(path(node, LOG))?.len() >> 20;
    node.damage_disk(damage);
    let refusal = if node.is_running() {
        // The scrub reads 1 MiB a second, and may have to end one pass before it begins the next.
        sleep(SCRUB_TIME + Duration::from_secs(15 + 2 * log_mib)).await;
        let (exit, status) = run_command(node, "status").await;
        (exit != Exit::Well && status.contains("lost_group")).then_some(status)
    } else {
        match node.restart().await {
            Err(TestClusterError::TimedOut(_)) => {
                Some(while_it_waits(node, notes.status_with("lost_group")).await)
            }
            joined => joined.map(|()| None)?,
        }
    };
    let outcome = if let Some(status) = refusal {
        let mut region = notes
            .cluster
            .nodes()
            .filter(|it| it.name().starts_with("east/"));
        assert!(region.nth(1).is_none(), "a voter of three is not repaired");
        notes.confirm_loss(&status).await?;
        "refused"
    } else if last_repair(node) == earlier_repair {
        notes.status_with("All is well").await;
        "harmless"
    } else {
        notes.until_repaired(node).await;
        "repaired"
    };
    println!("damage: {damage:?}, {moment}: {outcome}");
    Ok(())
}
