//! The modes `moves` and `steady`: the calls of other regions while actors move, or should not.
//!
//! Calls begin at a fixed pace, whatever became of the earlier ones. The singleton is away for the
//! longest time without an answer. Keys are away for the longest call with `once`, which repeats
//! itself until the next holder answers.

use std::path::Path;
use std::time::{Duration, Instant};

use super::Outcome;
use super::figures::{failures, longest_gap_ms, time_ms};
use super::geography::{EAST, EU, REGIONS, WEST};
use super::load::Load;
use super::options::Options;
use super::protocol::{Method, OrderId, Target};
use super::testbed::{Fault, Testbed, new_leases};
use crate::testbed::clock::now_ns;

/// The number of keys of each kind of save.
const KEYS: u64 = 500;
/// More calls of one kind than begin during a fail-over.
const CALLERS: usize = 500;
/// The time for which calls are made before and after an event.
const MARGIN: Duration = Duration::from_millis(700);

pub(super) async fn run(options: &Options, dir: &Path) -> Outcome {
    let testbed = &mut Testbed::form(options, dir).await?;
    let faults = [Fault::HandOff, Fault::Stop, Fault::Kill, Fault::Lose];
    for fault in faults.into_iter().filter(|it| options.wants(it.name())) {
        for _ in 0..options.count {
            measure(testbed, fault).await?;
        }
    }
    Ok(())
}

pub(super) async fn steady(options: &Options, dir: &Path) -> Outcome {
    let testbed = &mut Testbed::form(options, dir).await?;
    let before = testbed.until_at_rest().await?;
    let wait = async |it: &mut Testbed<'_>| it.pass(options.duration).await;
    during(testbed, "no fault", &[EAST, WEST, EU], wait).await?;
    match new_leases(&before, &testbed.running_holders().await?) {
        0 => println!("all {} leases have lasted", before.len()),
        lost => return Err(format!("{lost} of {} leases have not lasted", before.len()).into()),
    }
    Ok(())
}

async fn measure(testbed: &mut Testbed<'_>, fault: Fault) -> Outcome {
    let (name, regions) = (fault.name(), [WEST, EU]);
    testbed.hand_off(EAST).await?;
    let mut loads = Vec::new();
    for node in regions.map(|it| testbed.node_in(it)) {
        for (target, ..) in probes() {
            let load = Load::counted(100, target.actors());
            loads.push(testbed.begin(node, &target, Method::Read, load).await?);
        }
    }
    let is_warm = |it: &Testbed| loads.iter().all(|id| !it.samples(*id).is_empty());
    testbed.until("the first calls", is_warm).await?;
    let (before, term) = (testbed.running_holders().await?, testbed.lease_term()?);
    if fault == Fault::Lose {
        // The time of a fail-over depends on the age of the last renewal, so that age must vary.
        testbed
            .pass(term.mul_f64((now_ns() / 1_000 % 250) as f64 / 1e3))
            .await?;
    }
    during(testbed, name, &regions, async |it| it.inject(fault).await).await?;
    if fault == Fault::Lose {
        println!("  limit: the lease term of {} ms", term.as_millis());
    }
    let repair = async |it: &mut Testbed<'_>| it.repair(fault, &before).await;
    let elsewhere = during(testbed, &format!("return after {name}"), &regions, repair).await?;
    if elsewhere > 0 {
        println!("  {elsewhere} shards have come to rest on other nodes than before");
    }
    Ok(())
}

/// Returns the calls of each region, with their pace in milliseconds.
fn probes() -> [(Target, Method, u64); 3] {
    [
        (Target::Singleton, Method::Read, 20),
        (Target::keys("plain", KEYS), Method::Save, 20),
        (Target::keys("once", KEYS), Method::SaveOnce, 40),
    ]
}

/// Makes calls from these regions during an event, and prints their times.
async fn during<'a, T>(
    testbed: &mut Testbed<'a>,
    name: &str,
    regions: &[usize],
    event: impl AsyncFnOnce(&mut Testbed<'a>) -> Outcome<T>,
) -> Outcome<T> {
    let mut loads = Vec::new();
    for &region in regions {
        for (target, method, every_ms) in probes() {
            let (node, load) = (testbed.node_in(region), Load::paced(CALLERS, every_ms));
            loads.push((
                region,
                method,
                testbed.begin(node, &target, method, load).await?,
            ));
        }
    }
    testbed.pass(MARGIN).await?;
    let (before, begun) = (testbed.holders().await?, Instant::now());
    let output = event(testbed).await?;
    let (took, over_ns) = (begun.elapsed(), now_ns());
    testbed.pass(MARGIN).await?;
    // A caller that still fails has not seen the end of the gap.
    let is_answered = |it: &Testbed, id| {
        it.samples(id)
            .last()
            .is_some_and(|it| it.end_ns > over_ns && it.reply.is_ok())
    };
    testbed
        .until("answers", |it| {
            loads.iter().all(|load| is_answered(it, load.2))
        })
        .await?;
    testbed.stop_loads().await?;
    let new = new_leases(&before, &testbed.holders().await?);
    println!("{name}: took {took:.1?}, {new} leases are new");
    for (region, method, id) in loads {
        print_probe(testbed, region, method, id);
    }
    Ok(output)
}

fn print_probe(testbed: &Testbed, region: usize, method: Method, load: OrderId) {
    let samples = testbed.samples(load);
    let (name, away) = match method {
        Method::Read => (
            "singleton",
            format!("  away {:.0}", longest_gap_ms(samples)),
        ),
        Method::Save => ("keys", String::new()),
        _ => ("keys with once", String::new()),
    };
    let [median, longest] = [50, 100].map(|it| time_ms(samples, it));
    let (from, failed) = (REGIONS[region], failures(samples));
    println!(
        "  from {from:<10} {name:<14} longest {longest:>5.0} ms  median {median:>4.0}{away}{failed}"
    );
}
