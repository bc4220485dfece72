//! Measures backups and restores of three regions, and the calls beside a backup.
//!
//! The run fails when a command fails or misses a key. It only prints times and sizes.

use std::fs;
use std::path::Path;
use std::time::Duration;

use quorate_regions::config::ConfigBuilder;

use super::command::{Finished, PEAK_MEMORY, Quorate};
use super::generated::generate;
use super::{THREE_REGIONS, all, destroy, start};
use crate::Outcome;
use crate::figures::{megabytes, time};
use crate::records::protocol::{Calls, Order};
use crate::records::run::{beside, median, sample};
use crate::records::testbed::{CALLER, Testbed};
use crate::testbed::ports::Ports;

const CALLERS: u64 = 4;
const CALLED_KEYS: u64 = 512;
/// Calls with and without a backup take turns so often, because the speed of a machine changes.
const ROUNDS: usize = 3;
/// The shards of a new cluster make their last moves within this time, and a move would end an
/// exact backup.
const SETTLING: Duration = Duration::from_secs(75);
const WITHOUT_BACKUP: Duration = Duration::from_secs(3);

/// Measures one cluster after another, with these numbers of keys. Only the first one gets calls.
pub async fn measure(dir: &Path, sizes: &[u64]) -> Outcome {
    let mut ports = Ports::new();
    for (index, &keys) in sizes.iter().enumerate() {
        let dir = &dir.join(index.to_string());
        let testbed = &mut Testbed::new(dir.clone(), THREE_REGIONS, keys, &mut ports)?;
        let quorate = &Quorate::new(dir, testbed);
        fill(dir, testbed, quorate).await?;
        let backup = back_up(quorate, "backup all.jsonl", keys).await?;
        print(testbed, "Backup", &backup)?;
        let unlimited = back_up(quorate, "backup all.jsonl --max-rate 0", keys).await?;
        print(testbed, "Backup with `--max-rate 0`", &unlimited)?;
        let bytes = fs::metadata(dir.join("all.jsonl"))?.len();
        testbed.figure("Size of the file", megabytes(bytes));
        if index == 0 {
            calls_beside_backups(testbed, quorate).await?;
        }
        destroy(testbed).await?;
        restore(testbed, quorate).await?;
        destroy(testbed).await?;
    }
    Ok(())
}

/// Starts the cluster, and copies the record of one call to all other keys.
async fn fill(dir: &Path, testbed: &mut Testbed, quorate: &Quorate) -> Outcome {
    start(testbed, &[], |it| it).await?;
    testbed
        .order(CALLER, Order::Call(sample(testbed, 1)))
        .await?;
    let model = quorate.run("backup -").await?.stdout;
    generate(&dir.join("all.jsonl"), &model, testbed.keys)?;
    let restored = quorate.run("restore all.jsonl --name carts").await?;
    print(
        testbed,
        "Restore of a generated file into running nodes",
        &restored,
    )?;
    for node in all(testbed) {
        testbed.order(node, Order::Vote).await?;
    }
    Ok(())
}

async fn calls_beside_backups(testbed: &mut Testbed, quorate: &Quorate) -> Outcome {
    testbed.pass(SETTLING).await?;
    let keys = testbed.keys;
    let mut calls = Calls {
        callers: CALLERS,
        sleeps: false,
        ..sample(testbed, CALLED_KEYS)
    };
    testbed.order(CALLER, Order::Call(calls)).await?;
    calls.repeats = true;
    let (mut rounds, mut failed) = (Vec::new(), 0);
    for _ in 0..ROUNDS {
        let wait = async |it: &mut Testbed| it.pass(WITHOUT_BACKUP).await;
        let backup = async |it: &mut Testbed| {
            let backup = back_up(quorate, "backup all.jsonl", keys);
            it.during(backup).await?.map(drop)
        };
        let (without, _) = beside(testbed, calls, wait).await?;
        let (during, _) = beside(testbed, calls, backup).await?;
        failed += testbed.seen.errors.len();
        rounds.push((without, during));
    }
    for percent in [50, 99] {
        let at = |sorted: &[u64]| sorted[sorted.len() * percent / 100] as f64;
        let ratio = median(rounds.iter().map(|it| at(&it.1) / at(&it.0)).collect());
        let row = format!("{percent}th percentile of calls during a backup, relative to no backup");
        testbed.figure(row, format!("{ratio:.2}"));
    }
    testbed.figure("Calls that fail during backups", failed);
    Ok(())
}

/// Restores the last backup into empty, paused nodes.
async fn restore(testbed: &mut Testbed, quorate: &Quorate) -> Outcome {
    let epochs_after = quorate.verify("all.jsonl").await?;
    let paused = |it: ConfigBuilder| {
        it.set("cluster.epochs_after", epochs_after)
            .set("node.paused", ["*"])
    };
    start(testbed, &[], paused).await?;
    let restored = quorate.run("restore all.jsonl --all").await?;
    print(
        testbed,
        "Restore of the backup into paused nodes",
        &restored,
    )?;
    back_up(quorate, "backup restored.jsonl", testbed.keys).await?;
    Ok(())
}

/// Takes a backup, which must have so many actors.
async fn back_up(quorate: &Quorate, line: &str, keys: u64) -> Outcome<Finished> {
    let backup = quorate.run(line).await?;
    match backup.number_after("the backup is complete:")? {
        actors if actors == keys => Ok(backup),
        actors => Err(format!("a backup has {actors} of {keys} keys").into()),
    }
}

fn print(testbed: &Testbed, row: &str, command: &Finished) -> Outcome {
    let memory = megabytes(1_024 * command.number_after(PEAK_MEMORY)?);
    testbed.figure(row, time(command.took));
    testbed.figure(format!("{row} … peak memory of the command"), memory);
    Ok(())
}
