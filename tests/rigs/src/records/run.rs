//! The measurements and the failures. Each row of the output has one figure for each cluster.
//!
//! The run fails when a confirmed save or a reminder is lost. It only prints times and sizes.

use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use super::node::STATE_BYTES;
use super::protocol::{Calls, Order};
use super::testbed::{CALLER, Testbed};
use crate::Outcome;
use crate::testbed::ports::Ports;

/// The region of each node. The last two join later, so that a voter can lose its disk.
const REGIONS: [&str; 5] = ["east", "south", "west", "east", "east"];
const ALL: &[usize] = &[0, 1, 2, 3, 4];
const FIRST: &[usize] = &[0, 1, 2];
const EAST: &[usize] = &[0, 3, 4];
const WEST: usize = 2;
const CALLERS: u64 = 64;
/// The callers that save each key for the first time.
const FILLERS: u64 = 512;
/// The most actors that are awake.
const AWAKE_MAX: u64 = 10_000;
/// The clusters take turns so often, because the speed of a shared machine changes.
const ROUNDS: u64 = 5;

/// Runs one cluster for each number of keys. Each rate is measured for `measured` in each round.
pub async fn run(dir: &Path, sizes: &[u64], measured: Duration) -> Outcome {
    let (mut ports, mut testbeds) = (Ports::new(), Vec::new());
    for keys in sizes {
        let mut testbed = Testbed::new(dir.join(keys.to_string()), &REGIONS, *keys, &mut ports)?;
        testbed.listed = FIRST.len();
        testbeds.push(testbed);
    }
    let all = &mut testbeds[..];
    row("keys", all, async |it| Ok(it.keys.to_string())).await?;
    row("first saves a second", all, fill).await?;
    rates("saves a second, actors awake", all, false, measured).await?;
    rates("saves a second, each starts its actor", all, true, measured).await?;
    row("reminders at once", all, remind).await?;
    row("most memory of a node", all, async |it| {
        Ok(megabytes(it.peak_memory()))
    })
    .await?;
    row("disk of a node, log", all, async |it| {
        Ok(megabytes(it.disk("quorate.redb")))
    })
    .await?;
    row("disk of a node, records", all, async |it| {
        let disk = it.disk("records.redb");
        let ratio = disk as f64 / (it.keys * STATE_BYTES as u64) as f64;
        Ok(format!("{}, {ratio:.1} times the data", megabytes(disk)))
    })
    .await?;
    row("a holder is killed", all, take_over).await?;
    row("all nodes are killed", all, kill_all).await?;
    row("one of three voters has lost its disk", all, lose_voter).await?;
    row("most memory of a node since", all, async |it| {
        Ok(megabytes(it.peak_memory()))
    })
    .await?;
    row("a region has lost its disks", all, lose_region).await?;
    row("all keys are read without east", all, read_all).await
}

async fn row(
    title: &str,
    testbeds: &mut [Testbed],
    cell: impl AsyncFn(&mut Testbed) -> Outcome<String>,
) -> Outcome {
    let mut cells = Vec::new();
    for testbed in testbeds {
        cells.push(cell(testbed).await?);
    }
    println!("| {title} | {} |", cells.join(" | "));
    Ok(())
}

/// Returns calls that go through all keys for ever, and start an actor each time.
fn everywhere(testbed: &Testbed) -> Calls {
    Calls {
        callers: CALLERS,
        first: 0,
        step: 1,
        keys: testbed.keys,
        repeats: true,
        sleeps: true,
        remind_at: None,
    }
}

/// Returns calls that go once through up to so many keys, which are spread over all.
pub(super) fn sample(testbed: &Testbed, keys_max: u64) -> Calls {
    let keys = testbed.keys.min(keys_max);
    Calls {
        step: testbed.keys / keys,
        keys,
        repeats: false,
        ..everywhere(testbed)
    }
}

async fn fill(testbed: &mut Testbed) -> Outcome<String> {
    testbed.start(FIRST).await?;
    testbed
        .order(CALLER, Order::Call(sample(testbed, 256)))
        .await?;
    let calls = Calls {
        callers: FILLERS,
        ..sample(testbed, u64::MAX)
    };
    let begun = Instant::now();
    testbed.order(CALLER, Order::Call(calls)).await?;
    Ok(format!(
        "{:.0}",
        testbed.keys as f64 / begun.elapsed().as_secs_f64()
    ))
}

/// Prints the median rate of each cluster, and the median of its ratios to the first cluster's.
async fn rates(title: &str, testbeds: &mut [Testbed], sleeps: bool, measured: Duration) -> Outcome {
    let mut rates = vec![Vec::new(); testbeds.len()];
    for round in 0..ROUNDS {
        for (testbed, rates) in testbeds.iter_mut().zip(&mut rates) {
            let mut calls = Calls {
                sleeps,
                ..sample(testbed, AWAKE_MAX)
            };
            // Wakes the actors, or ends those that are awake.
            testbed.order(CALLER, Order::Call(calls)).await?;
            if sleeps && testbed.keys > AWAKE_MAX {
                // Keys that no earlier round has brought into a cache.
                (calls.first, calls.step, calls.keys) = (round, ROUNDS, testbed.keys / ROUNDS);
            }
            calls.repeats = true;
            let (times, took) = beside(testbed, calls, async |it| it.pass(measured).await).await?;
            rates.push(times.len() as f64 / took.as_secs_f64());
        }
    }
    let cells = rates.iter().map(|own| {
        let ratios = own.iter().zip(&rates[0]).map(|(own, first)| own / first);
        let (rate, ratio) = (median(own.clone()), median(ratios.collect()));
        format!("{rate:.0} ({:.0} %)", 100.0 * ratio)
    });
    println!("| {title} | {} |", cells.collect::<Vec<_>>().join(" | "));
    Ok(())
}

/// Runs `event` beside calls. Returns the sorted microseconds of the calls, and the event's time.
pub(super) async fn beside(
    testbed: &mut Testbed,
    calls: Calls,
    event: impl AsyncFnOnce(&mut Testbed) -> Outcome,
) -> Outcome<(Vec<u64>, Duration)> {
    testbed.seen.calls.clear();
    testbed.seen.errors.clear();
    testbed.order(CALLER, Order::Call(calls)).await?;
    let begun = Instant::now();
    event(testbed).await?;
    let took = begun.elapsed();
    testbed.order(CALLER, Order::Stop).await?;
    let mut times = std::mem::take(&mut testbed.seen.calls);
    times.sort_unstable();
    Ok((times, took))
}

/// Lets up to 10,000 reminders of sleeping actors become due at the same time.
async fn remind(testbed: &mut Testbed) -> Outcome<String> {
    // One pass without reminders tells how long setting them will take.
    let (mut calls, begun) = (sample(testbed, AWAKE_MAX), Instant::now());
    testbed.order(CALLER, Order::Call(calls)).await?;
    let due = SystemTime::now() + 2 * begun.elapsed() + Duration::from_secs(2);
    calls.remind_at = Some(due.duration_since(SystemTime::UNIX_EPOCH)?.as_millis() as u64);
    testbed.order(CALLER, Order::Call(calls)).await?;
    // Other keys, if there are any, so that only the reminders start their actors.
    let others = Calls {
        first: calls.step / 2,
        sleeps: false,
        keys: CALLERS,
        repeats: true,
        remind_at: None,
        ..calls
    };
    let (before, _) = beside(testbed, others, async |testbed| {
        let left = due.duration_since(SystemTime::now()).unwrap_or_default();
        testbed.pass(left).await
    })
    .await?;
    let (during, took) = beside(testbed, others, async |testbed| {
        let have_come = |it: &Testbed| it.seen.reminded.len() as u64 >= calls.keys;
        let limit = Duration::from_mins(10);
        testbed.until_within(limit, "a reminder", have_come).await
    })
    .await?;
    let (before, during) = (millis(&before, 0.99), millis(&during, 0.99));
    Ok(format!(
        "{} in {took:.1?}; 99 % of calls within {during}, before {before}",
        calls.keys
    ))
}

async fn take_over(testbed: &mut Testbed) -> Outcome<String> {
    let (times, _) = beside(testbed, everywhere(testbed), async |testbed| {
        testbed.kill(&[WEST]).await?;
        // Until each caller has come to a shard of that node.
        testbed.pass(Duration::from_secs(2)).await
    })
    .await?;
    testbed.start(&[WEST]).await?;
    Ok(format!("longest call {}", millis(&times, 1.0)))
}

/// Gives the region east three voters, and then takes the disk of one.
async fn lose_voter(testbed: &mut Testbed) -> Outcome<String> {
    testbed.kill(FIRST).await?;
    testbed.listed = ALL.len();
    testbed.start(ALL).await?;

    for node in EAST {
        testbed.order(*node, Order::Vote).await?;
    }
    testbed.kill(&EAST[..1]).await?;
    std::fs::remove_dir_all(testbed.data(EAST[0]))?;
    // The take-over of its shards is not part of the figure.
    testbed
        .order(CALLER, Order::Call(sample(testbed, 1_000)))
        .await?;
    let (times, took) = beside(testbed, everywhere(testbed), async |testbed| {
        testbed.start(&EAST[..1]).await?;
        testbed.order(EAST[0], Order::Vote).await.map(drop)
    })
    .await?;
    Ok(format!(
        "has caught up after {took:.1?}; {}",
        meanwhile(&times, took)
    ))
}

async fn kill_all(testbed: &mut Testbed) -> Outcome<String> {
    testbed
        .order(CALLER, Order::Call(everywhere(testbed)))
        .await?;
    testbed.pass(Duration::from_secs(2)).await?;
    testbed.kill(FIRST).await?;
    let begun = Instant::now();
    testbed.start(FIRST).await?;
    testbed
        .order(CALLER, Order::Call(sample(testbed, 1_000)))
        .await?;
    Ok(format!(
        "1,000 keys are saved after {:.1?}",
        begun.elapsed()
    ))
}

/// Replaces the group of the region west, as an operator does.
async fn lose_region(testbed: &mut Testbed) -> Outcome<String> {
    testbed.kill(&[WEST]).await?;
    std::fs::remove_dir_all(testbed.data(WEST))?;
    testbed.spawn_node(WEST)?;
    let advice = testbed.logged(WEST, "set lost_group = \"").await?;
    testbed.lost_group = advice.split('"').next().map(str::to_owned);
    testbed.kill(&[WEST]).await?;
    std::fs::remove_file(testbed.log(WEST))?;
    testbed
        .order(CALLER, Order::Call(sample(testbed, 1_000)))
        .await?;
    let (times, took) = beside(testbed, everywhere(testbed), async |testbed| {
        testbed.start(&[WEST]).await?;
        testbed
            .logged(WEST, "the region ends its recovery")
            .await
            .map(drop)
    })
    .await?;
    Ok(format!(
        "votes after {took:.1?}; {}",
        meanwhile(&times, took)
    ))
}

/// Reads all keys from the two regions of which one has just imported them.
async fn read_all(testbed: &mut Testbed) -> Outcome<String> {
    testbed.kill(EAST).await?;
    testbed
        .order(CALLER, Order::Call(sample(testbed, 1_000)))
        .await?;
    let begun = Instant::now();
    testbed.order(CALLER, Order::Read(testbed.keys)).await?;
    testbed.kill(ALL).await?;
    let (keys, seen) = (testbed.keys, &testbed.seen);
    if (seen.listed, seen.read) != (keys, keys) {
        return Err(format!(
            "of {keys} keys, {} are listed and {} read",
            seen.listed, seen.read
        )
        .into());
    }
    Ok(format!("none is lost; {:.1?}", begun.elapsed()))
}

fn meanwhile(times: &[u64], took: Duration) -> String {
    let rate = times.len() as f64 / took.as_secs_f64();
    format!(
        "{rate:.0} saves a second, longest call {}",
        millis(times, 1.0)
    )
}

/// Returns the time within which this share of the sorted calls has ended.
pub(super) fn millis(sorted: &[u64], share: f64) -> String {
    let count = sorted.len() as f64 * share;
    let mut within = sorted
        .iter()
        .zip(1_u32..)
        .filter(|(_, rank)| f64::from(*rank) >= count);
    within.next().map_or("-".to_owned(), |(micros, _)| {
        format!("{} ms", micros / 1_000)
    })
}

pub(super) fn megabytes(bytes: u64) -> String {
    format!("{} MB", bytes / 1_000_000)
}

pub(super) fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
