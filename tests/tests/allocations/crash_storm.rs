//! Memory of a crash storm: the bytes in use do not grow.

use std::time::Duration;

use quorate::prelude::*;
use quorate::testing::{self, settle};
use tests::crash_storm::{CrashStorm, FaultInjector, FlakyActor, leaked_names};
use tests::test_process::run_alone;

use super::in_use;

const CHILDREN: usize = 10_000;
const STORM_TIME: Duration = Duration::from_secs(10);

/// Largest accepted growth: one byte for every tenth child, plus one pooled block.
///
/// A child takes some 800 bytes. The growth has been measured as zero or one block; the rest allows
/// a table to grow once more. A leak of one byte in each of the 25,000 crashes, or for each child,
/// is far beyond this bound.
const GROWTH_MAX: usize = CHILDREN / 10 + BLOCK_BYTES;
/// Size of the block that a thread keeps for the next handler that waits.
const BLOCK_BYTES: usize = 1024;
/// A leak grows in every round. A queue may also grow once, by some kilobytes, in a round in which
/// the machine ends many children at a time.
const ROUNDS_MAX: usize = 3;

/// Runs two storms over 10,000 children and then ends the children.
///
/// Returns the bytes in use between the storms, after the second one, and after the end.
async fn run_storms(
    system: &System,
    names: &[Name<FlakyActor>],
    faults: &FaultInjector,
) -> [usize; 3] {
    let storm = CrashStorm::start(system, CHILDREN, names, faults).await;
    // Each child keeps the reason of its last exit, so each must have failed once before the first
    // measurement.
    for child in &storm.refs {
        child.fail().cast().unwrap();
    }
    storm.run_for(STORM_TIME).await;
    let before = in_use();
    let failures = storm.run_for(STORM_TIME).await;
    assert!(failures > 20_000, "{failures}");
    let after = in_use();
    assert!(system.terminate(&storm.supervisor).await);
    drop(storm);
    settle().await;
    [before, after, in_use()]
}

#[test]
#[ignore = "slow: .ci/run amounts"]
fn a_crash_storm_of_ten_thousand_children_leaks_no_memory() {
    if run_alone(a_crash_storm_of_ten_thousand_children_leaks_no_memory) {
        return;
    }
    testing::run(async {
        let (system, names, faults) = (
            System::new("test"),
            leaked_names(100),
            FaultInjector::new(42, 8),
        );
        let [_, _, mut before] = run_storms(&system, &names, &faults).await;
        let mut growths = Vec::new();
        while growths.last().is_none_or(|growth| *growth > GROWTH_MAX) {
            assert!(growths.len() < ROUNDS_MAX, "after their end: {growths:?}");
            let [live_before, live_after, after] = run_storms(&system, &names, &faults).await;
            println!(
                "{live_before} bytes while they live, {live_after} after a storm; {before} and {after} at the end"
            );
            assert!(
                live_after <= live_before + GROWTH_MAX,
                "while they live: {live_before} to {live_after}"
            );
            growths.push(after.saturating_sub(before));
            before = after;
        }
        system.shutdown().await.unwrap();
    });
}
