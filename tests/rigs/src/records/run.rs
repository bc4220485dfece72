//! The measurements and the failures. Each cluster has its own column of figures.
//!
//! The run fails when a confirmed save or a reminder is lost. It only prints times and sizes.

use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use super::node::STATE_BYTES;
use super::protocol::{Calls, Order};
use super::testbed::{CALLER, Testbed};
use crate::Outcome;
use crate::figures::{megabytes, time, whole};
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
    for_each(all, fill).await?;
    rates(
        "Saves a second, with up to 10,000 actors running",
        all,
        false,
        measured,
    )
    .await?;
    rates(
        "Saves a second, when each first starts its actor",
        all,
        true,
        measured,
    )
    .await?;
    for_each(all, remind).await?;
    all.iter().for_each(print_sizes);
    for_each(all, take_over).await?;
    for_each(all, kill_all).await?;
    for_each(all, lose_voter).await?;
    for_each(all, lose_region).await?;
    for_each(all, read_all).await
}

async fn for_each(
    testbeds: &mut [Testbed],
    step: impl AsyncFn(&mut Testbed) -> Outcome,
) -> Outcome {
    for testbed in testbeds {
        step(testbed).await?;
    }
    Ok(())
}

fn print_sizes(testbed: &Testbed) {
    let (row, disk) = ("Size of `records.redb`", testbed.disk("records.redb"));
    let ratio = disk as f64 / (testbed.keys * STATE_BYTES as u64) as f64;
    testbed.figure("Peak memory of a node", megabytes(testbed.peak_memory()));
    testbed.figure(row, megabytes(disk));
    testbed.figure(
        format!("{row} … as a multiple of the data"),
        format!("{ratio:.1}"),
    );
    testbed.figure("Size of `raft.log`", megabytes(testbed.disk("raft.log")));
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

async fn fill(testbed: &mut Testbed) -> Outcome {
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
    let rate = testbed.keys as f64 / begun.elapsed().as_secs_f64();
    testbed.figure("First saves a second, with 512 callers", whole(rate));
    Ok(())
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
    for (testbed, own) in testbeds.iter().zip(&rates) {
        let ratios = own.iter().zip(&rates[0]).map(|(own, first)| own / first);
        let percent = format!("{:.0} %", 100.0 * median(ratios.collect()));
        testbed.figure(title, whole(median(own.clone())));
        testbed.figure(format!("{title} … relative to the fewest keys"), percent);
    }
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
async fn remind(testbed: &mut Testbed) -> Outcome {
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
    let row = "Time to run up to 10,000 reminders that are due at once";
    testbed.figure(row, time(took));
    for (when, times) in [("before", before), ("meanwhile", during)] {
        let row = format!("{row} … 99th percentile of other calls, {when}");
        testbed.figure(row, quantile(&times, 0.99));
    }
    Ok(())
}

async fn take_over(testbed: &mut Testbed) -> Outcome {
    let (times, _) = beside(testbed, everywhere(testbed), async |testbed| {
        testbed.kill(&[WEST]).await?;
        // Until each caller has come to a shard of that node.
        testbed.pass(Duration::from_secs(2)).await
    })
    .await?;
    testbed.start(&[WEST]).await?;
    testbed.figure(
        "Longest call when a node with shards is killed",
        quantile(&times, 1.0),
    );
    Ok(())
}

/// Gives the region east three voters, and then takes the disk of one.
async fn lose_voter(testbed: &mut Testbed) -> Outcome {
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
    let row = "Time until one of three voters has caught up, after losing its disk";
    print_recovery(testbed, row, &times, took);
    testbed.figure(
        format!("{row} … peak memory of a node"),
        megabytes(testbed.peak_memory()),
    );
    Ok(())
}

async fn kill_all(testbed: &mut Testbed) -> Outcome {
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
    let row = "Time until 1,000 keys have saved again, after all nodes were killed";
    testbed.figure(row, time(begun.elapsed()));
    Ok(())
}

/// Replaces the group of the region west, as an operator does.
async fn lose_region(testbed: &mut Testbed) -> Outcome {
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
    let row = "Time until a region votes, after losing all its disks";
    print_recovery(testbed, row, &times, took);
    Ok(())
}

/// Reads all keys from the two regions of which one has just imported them.
async fn read_all(testbed: &mut Testbed) -> Outcome {
    testbed.kill(EAST).await?;
    testbed
        .order(CALLER, Order::Call(sample(testbed, 1_000)))
        .await?;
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
    Ok(())
}

fn print_recovery(testbed: &Testbed, row: &str, times: &[u64], took: Duration) {
    let rate = times.len() as f64 / took.as_secs_f64();
    testbed.figure(row, time(took));
    testbed.figure(format!("{row} … saves a second meanwhile"), whole(rate));
    testbed.figure(
        format!("{row} … longest call meanwhile"),
        quantile(times, 1.0),
    );
}

/// Returns the time within which this share of the sorted calls has ended.
pub(super) fn quantile(sorted: &[u64], share: f64) -> String {
    let count = sorted.len() as f64 * share;
    let mut within = sorted
        .iter()
        .zip(1_u32..)
        .filter(|(_, rank)| f64::from(*rank) >= count);
    within.next().map_or("-".to_owned(), |(micros, _)| {
        time(Duration::from_micros(*micros))
    })
}

pub(super) fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}
