//! Waits for the next holder of the singleton, and measures how long `billing` was unavailable.

use super::testbed::Testbed;
use crate::testbed::clock::{ms_between, now_ns};
use crate::three_regions::calls::HolderAnswers;
use crate::three_regions::layout::{Layout, SINGLETON};
use crate::three_regions::promises::BrokenPromise;
use crate::three_regions::protocol::Holder;
use crate::three_regions::report::{Cause, FailOver, HandOff};
use crate::three_regions::timeline::{Grouped, Millis};
use crate::three_regions::times::Failed;

impl Holder {
    fn of(layout: &Layout, holder: &HolderAnswers) -> Self {
        let region = layout
            .node(&holder.node)
            .map_or("nowhere", |node| node.region);
        Self {
            node: holder.node.clone(),
            region: region.to_owned(),
            epoch: holder.epoch,
        }
    }
}

/// Returns the present holder.
///
/// # Errors
///
/// No call has been answered yet.
pub(crate) fn holder(testbed: &Testbed) -> Result<Holder, BrokenPromise> {
    let newest = testbed.reported.calls.newest();
    newest
        .map(|holder| Holder::of(&testbed.layout, holder))
        .ok_or_else(|| BrokenPromise::new("calls", "no call has been answered yet"))
}

/// Waits for the first answer of the holder after `before`. Measures from the signal at
/// `signal_ns`, adds the fail-over to the measurements, and returns its milliseconds.
///
/// # Errors
///
/// No other node took over.
pub(super) async fn fail_over(
    testbed: &mut Testbed,
    cause: Cause,
    before: &Holder,
    signal_ns: u64,
) -> Result<u64, BrokenPromise> {
    let (after, first_ns) = successor(testbed, cause.as_str(), before).await?;
    let unavailable_ms = ms_between(signal_ns, first_ns);
    let step = FailOver {
        cause,
        killed_at_ms: testbed.timeline.ms(signal_ns),
        unavailable_ms,
        epoch_before: before.epoch,
        epoch_after: after.epoch,
        region_before: before.region.clone(),
        region_after: after.region.clone(),
        calls_failed: testbed.reported.calls.failed_between(signal_ns, first_ns),
    };
    tell(testbed, &after, step.unavailable_ms, step.calls_failed);
    testbed.observed.fail_overs.push(step);
    testbed.observed.interesting.push(after.node);
    Ok(unavailable_ms)
}

/// Waits for the first answer of the holder after `before`. Measures from the last answer of
/// `before`, and adds the hand-off to the measurements.
///
/// # Errors
///
/// No other node took over.
pub(super) async fn hand_off(
    testbed: &mut Testbed,
    before: &Holder,
    asked_ns: u64,
) -> Result<(), BrokenPromise> {
    let (after, first_ns) = successor(testbed, "hand-off", before).await?;
    let last_ns = testbed
        .reported
        .calls
        .holder(before.epoch)
        .map_or(asked_ns, |holder| holder.last_ns);
    let calls = &testbed.reported.calls;
    let first_error = calls.errors_between(asked_ns, first_ns).next();
    let step = HandOff {
        unavailable_ms: ms_between(last_ns, first_ns),
        epoch_before: before.epoch,
        epoch_after: after.epoch,
        region_before: before.region.clone(),
        region_after: after.region.clone(),
        calls_failed: calls.failed_between(asked_ns, first_ns),
        first_error: first_error.map(str::to_owned),
    };
    tell(testbed, &after, step.unavailable_ms, step.calls_failed);
    testbed.observed.hand_offs.push(step);
    testbed.observed.interesting.push(after.node);
    Ok(())
}

/// Waits until every call made so far has ended.
///
/// # Errors
///
/// A call has not ended after minutes.
pub(super) async fn calls_end(
    testbed: &mut Testbed,
    made_until_ns: u64,
) -> Result<(), BrokenPromise> {
    let what = "the end of every call on its way";
    testbed
        .wait_for("calls", what, |testbed| {
            testbed.reported.calls.ended_until(made_until_ns)
        })
        .await
}

/// Returns the next holder after `before`, and the time of its first answer. All calls made until
/// then have ended.
pub(crate) async fn successor(
    testbed: &mut Testbed,
    promise: &'static str,
    before: &Holder,
) -> Result<(Holder, u64), BrokenPromise> {
    let epoch = before.epoch;
    let what = format!("an answer of {SINGLETON} after epoch {epoch}");
    let is_there = |testbed: &Testbed| next_holder(testbed, epoch).is_some();
    let seen = testbed.wait_for(promise, &what, is_there).await;
    let last_error = testbed.reported.calls.last_error().map(str::to_owned);
    seen.map_err(|mut broken| {
        if let Some(error) = last_error.filter(|_| broken.promise == promise) {
            broken.sentence = format!("{}; the last call failed: {error}", broken.sentence);
        }
        broken
    })?;
    let first_ns = next_holder(testbed, epoch).map_or_else(now_ns, |it| it.first_ns);
    // The lines about other calls may still be on their way to the driver.
    calls_end(testbed, first_ns).await?;
    let next = next_holder(testbed, epoch);
    let next = next.ok_or_else(|| BrokenPromise::new(promise, what.clone() + " was not seen"))?;
    Ok((Holder::of(&testbed.layout, next), next.first_ns))
}

/// Returns the answers of the next holder after this epoch. Leaves out processes that were killed:
/// on a slow machine, one may have become the holder just before.
fn next_holder(testbed: &Testbed, epoch: u64) -> Option<&HolderAnswers> {
    let mut holders = testbed.reported.calls.after(epoch);
    holders.find(|holder| testbed.runs(&holder.node))
}

fn tell(testbed: &Testbed, after: &Holder, unavailable_ms: u64, calls_failed: u64) {
    testbed.timeline.say(format_args!(
        "{SINGLETON} answers again: {}, epoch {}; {} without it, {}",
        after.node,
        Grouped(after.epoch),
        Millis(unavailable_ms),
        Failed(calls_failed),
    ));
}
