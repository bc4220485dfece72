//! The cost of an archive for the nodes, and the time and the memory of its commands with many
//! keys.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use tokio::process::Child;
use tokio::time::sleep;

use super::bucket::Bucket;
use crate::Outcome;
use crate::figures::{Grouped, RESULT, figure, megabytes, time};
use crate::saves::cluster::{Layout, PATIENCE, RunningCluster};
use crate::saves::cost::{call_all, value};

const KEYS: u64 = 10_000;
const CALLERS: u64 = 64;
/// The clusters take short turns, so that each meets the same changes of the machine's speed.
const ROUNDS: u64 = 30;
/// The time within which the gap of a crash must close, however slow the machine is.
const CATCH_UP_MAX: Duration = Duration::from_mins(20);

pub(in crate::saves) async fn cost(dir: &Path, weed: &str) -> Outcome {
    let bucket = Bucket::start(dir, weed).await?;
    let keys = bucket.keys();
    let with_archive = Layout {
        name: "with an archive",
        keys: &keys,
        ..Layout::THREE_VOTERS
    };
    let clusters = [
        RunningCluster::start(dir, Layout::THREE_VOTERS).await?,
        RunningCluster::start(dir, with_archive).await?,
    ];
    let _archive = clusters[1].start_archive()?;
    let turn = |round: u64, cluster: &RunningCluster| {
        let save = cluster.saver();
        call_all(KEYS, CALLERS, move |key| {
            save(key, value(round * KEYS + key))
        })
    };
    // Both clusters are charged for the same time, also for their work during the other's turns.
    let usage = async || {
        clusters[1].until_archived(PATIENCE).await?;
        let [first, second] = clusters.each_ref().map(RunningCluster::servers);
        let (first, second) = tokio::join!(first.usage_at_rest(), second.usage_at_rest());
        Outcome::Ok([first.micros, second.micros])
    };
    // The first round starts the actors.
    for cluster in &clusters {
        turn(0, cluster).await?;
    }
    let before = usage().await?;
    for round in 1..=ROUNDS {
        for index in [0, 1].map(|it| (it + round as usize) % 2) {
            turn(round, &clusters[index]).await?;
        }
    }
    let after = usage().await?;
    let micros = [0, 1].map(|it| after[it] - before[it]);
    for (name, own) in ["without an archive", "with an archive"]
        .into_iter()
        .zip(micros)
    {
        figure(
            format!("A save on 3 voters {name}"),
            RESULT,
            format!("{:.0} µs", own / (ROUNDS * KEYS) as f64),
        );
    }
    let ratio = format!("{:.2}", micros[1] / micros[0]);
    figure(
        "A save on 3 voters with an archive … relative to one without",
        RESULT,
        ratio,
    );
    Ok(())
}

pub(in crate::saves) async fn scale(dir: &Path, weed: &str, count: u64) -> Outcome {
    let bucket = Bucket::start(dir, weed).await?;
    let mut keys = bucket.keys();
    keys.push(("node.actors_max", 20_000.into()));
    let layout = Layout {
        keys: &keys,
        ..Layout::THREE_VOTERS
    };
    let mut cluster = RunningCluster::start(dir, layout).await?;
    let (archive, save) = (cluster.start_archive()?, cluster.saver());
    let column = format!("{} keys", Grouped(count));
    // The key 0 also has a history, with a save in each second.
    let fill = move |key| save(if key % 100 == 0 { 0 } else { key }, value(key));
    call_all(count, 4 * CALLERS, fill).await?;
    cluster.until_archived(CATCH_UP_MAX).await?;

    cluster.testbed.kill(&[2]).await?;
    let closed = cluster.until_archived(CATCH_UP_MAX).await?;
    figure(
        "From the crash of one of 3 nodes until its gap is closed",
        &column,
        time(closed),
    );
    let began = Instant::now();
    let states = cluster
        .run("archive states carts cart-0 --since 1d")
        .await?;
    figure("The history of one key", &column, time(began.elapsed()));
    println!("that history has {} states", states.lines().count());
    figure(
        "Memory of `archive run`",
        &column,
        megabytes(peak_memory(&archive).ok_or("it has ended")?),
    );

    let verified = cluster.run("archive verify").await?;
    if !verified.contains("with a gap") {
        return Err(format!("the crash has opened no gap: {verified}").into());
    }

    let (began, mut extract) = (
        Instant::now(),
        cluster
            .quorate("archive extract --at latest all.jsonl")?
            .spawn()?,
    );
    let mut bytes = 0;
    while extract.try_wait()?.is_none() {
        bytes = peak_memory(&extract).unwrap_or(bytes);
        sleep(Duration::from_millis(20)).await;
    }
    figure("Reading a whole moment", &column, time(began.elapsed()));
    figure("Reading a whole moment … memory", &column, megabytes(bytes));
    let (verified, actors) = (
        cluster.run("verify all.jsonl").await?,
        count - count.div_ceil(100) + 1,
    );
    if !verified.contains(&format!("global/carts\tkeyed\t{actors}\t")) {
        return Err(format!("the moment must have {actors} carts: {verified}").into());
    }
    Ok(())
}

/// Returns the most memory that a process has had so far.
fn peak_memory(process: &Child) -> Option<u64> {
    let status = fs::read_to_string(format!("/proc/{}/status", process.id()?)).ok()?;
    let line = status.lines().find_map(|it| it.strip_prefix("VmHWM:"))?;
    Some(1024 * line.split_whitespace().next()?.parse::<u64>().ok()?)
}
