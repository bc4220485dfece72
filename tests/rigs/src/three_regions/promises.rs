//! The promises that a run must keep. Each has a name, and a check that describes how it was
//! broken.
//!
//! A promise depends on no speed: [`times`](super::times) has what the run measured.
//!
//! Pure: a check reads a [`Report`] and nothing else. So a saved report can be judged again.

use std::fmt;

use super::report::{Cause, FailOver, Report, SCHEMA};
use super::work::{KEYS, WorkDone};

/// The fewest stale writes that prove something: one after each change of the holder.
pub const STALE_WRITES_MIN: u32 = 4;
/// The number of nodes in a run.
pub const NODES: u32 = 9;
/// The number of regions in a run.
pub const REGIONS: usize = 3;

/// The check of a promise. Returns `None` when the promise was kept.
type Check = fn(&Report) -> Option<Breach>;

/// How a report breaks a promise, in a sentence.
enum Breach {
    /// The run did what it must not do.
    Seen(String),
    /// The run did not do what it must, as when it ended early.
    Missing(String),
}

/// A promise that was not kept.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokenPromise {
    /// The name of the promise.
    pub promise: &'static str,
    /// Describes what was seen instead.
    pub sentence: String,
    /// Whether something is only missing, as when the run ended early.
    pub is_missing: bool,
}

impl BrokenPromise {
    /// Reports a broken promise that the report alone does not show.
    pub fn new(promise: &'static str, sentence: impl Into<String>) -> Self {
        Self {
            promise,
            sentence: sentence.into(),
            is_missing: false,
        }
    }
}

impl fmt::Display for BrokenPromise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.promise, self.sentence)
    }
}

/// The number of promises.
pub const PROMISE_COUNT: usize = PROMISES.len();

/// All promises by name, the most important first.
const PROMISES: &[(&str, Check)] = &[
    ("schema", schema),
    ("one-holder", one_holder),
    ("epochs-grow", epochs_grow),
    ("one-node-per-epoch", one_node_per_epoch),
    ("moves-raise-the-epoch", moves_raise_the_epoch),
    ("moves-are-recorded", moves_are_recorded),
    ("stale-writes-are-refused", stale_writes_are_refused),
    ("node-killed", node_killed),
    ("region-killed", region_killed),
    ("node-paused", node_paused),
    ("process-killed", process_killed),
    ("hand-off", hand_off),
    ("total-is-kept", total_is_kept),
    ("one-actor-per-key", one_actor_per_key),
    ("states-are-kept", states_are_kept),
    ("nine-nodes", nine_nodes),
    ("calls", calls),
];

/// The promises that this report breaks. Empty when the run was good.
pub fn broken_promises(report: &Report) -> Vec<BrokenPromise> {
    let breach = |&(promise, check): &(&'static str, Check)| {
        let (sentence, is_missing) = match check(report)? {
            Breach::Seen(sentence) => (sentence, false),
            Breach::Missing(sentence) => (sentence, true),
        };
        Some(BrokenPromise {
            promise,
            sentence,
            is_missing,
        })
    };
    PROMISES.iter().filter_map(breach).collect()
}

fn schema(report: &Report) -> Option<Breach> {
    (report.schema != SCHEMA).then(|| {
        Breach::Seen(format!(
            "the report has schema {}, this program knows schema {SCHEMA}",
            report.schema
        ))
    })
}

fn one_holder(report: &Report) -> Option<Breach> {
    let (stated, seen) = (report.max_concurrent_holders, report.max_overlap());
    if stated > 0 && seen > stated {
        return Some(Breach::Seen(format!(
            "the intervals show {seen} instances at one instant, and the report states {stated}"
        )));
    }
    match stated {
        0 => Some(Breach::Missing(
            "no instance recorded what it did".to_owned(),
        )),
        1 => None,
        many => Some(Breach::Seen(format!(
            "{many} instances acted at one instant"
        ))),
    }
}

fn epochs_grow(report: &Report) -> Option<Breach> {
    if report.epochs.is_empty() {
        return Some(Breach::Missing("there was no epoch at all".to_owned()));
    }
    let pair = report.epochs.windows(2).find(|pair| pair[0] >= pair[1])?;
    let (earlier, later) = (pair[0], pair[1]);
    Some(Breach::Seen(format!(
        "epoch {later} came after epoch {earlier}"
    )))
}

fn one_node_per_epoch(report: &Report) -> Option<Breach> {
    report
        .intervals
        .iter()
        .enumerate()
        .find_map(|(index, one)| {
            let other = report.intervals[..index]
                .iter()
                .find(|other| other.epoch == one.epoch && other.node != one.node)?;
            Some(Breach::Seen(format!(
                "{} and {} both ran under epoch {}",
                other.node, one.node, one.epoch
            )))
        })
}

/// Every fail-over and hand-off: its description, and the epochs before and after.
fn moves(report: &Report) -> impl Iterator<Item = (String, u64, u64)> {
    let fail_overs = report.fail_overs.iter().map(|it| {
        (
            format!("the fail-over of {}", it.cause),
            it.epoch_before,
            it.epoch_after,
        )
    });
    let hand_offs = report
        .hand_offs
        .iter()
        .map(|it| ("the hand-off".to_owned(), it.epoch_before, it.epoch_after));
    fail_overs.chain(hand_offs)
}

fn moves_raise_the_epoch(report: &Report) -> Option<Breach> {
    let (what, before, after) = moves(report).find(|(_, before, after)| before >= after)?;
    Some(Breach::Seen(format!(
        "{what} went from epoch {before} to epoch {after}"
    )))
}

fn moves_are_recorded(report: &Report) -> Option<Breach> {
    moves(report).find_map(|(what, before, after)| {
        let unseen = [before, after].into_iter().find(|epoch| {
            !report.epochs.contains(epoch) || !report.intervals.iter().any(|it| it.epoch == *epoch)
        })?;
        Some(Breach::Seen(format!(
            "{what} speaks of epoch {unseen}, which no instance recorded"
        )))
    })
}

fn stale_writes_are_refused(report: &Report) -> Option<Breach> {
    let (offered, refused) = (report.stale_writes_offered, report.fenced_writes_refused);
    if refused != offered {
        return Some(Breach::Seen(format!(
            "the ledger refused {refused} of {offered} writes with a previous epoch"
        )));
    }
    (offered < STALE_WRITES_MIN).then(|| {
        Breach::Missing(format!(
            "{offered} stale writes were offered, at least {STALE_WRITES_MIN} are needed to tell"
        ))
    })
}

fn fail_over(report: &Report, cause: Cause) -> Result<&FailOver, Breach> {
    let step = report.fail_overs.iter().find(|it| it.cause == cause);
    step.ok_or_else(|| {
        Breach::Missing(format!(
            "there is no fail-over with the cause {cause}: no node took over"
        ))
    })
}

fn node_killed(report: &Report) -> Option<Breach> {
    fail_over(report, Cause::NodeKilled).err()
}

fn region_killed(report: &Report) -> Option<Breach> {
    match fail_over(report, Cause::RegionKilled) {
        Ok(step) if step.region_before == step.region_after => Some(Breach::Seen(format!(
            "billing came back in {}, all of which had been killed",
            step.region_after
        ))),
        step => step.err(),
    }
}

fn node_paused(report: &Report) -> Option<Breach> {
    fail_over(report, Cause::NodePaused).err()
}

fn process_killed(report: &Report) -> Option<Breach> {
    fail_over(report, Cause::ProcessKilled).err()
}

fn hand_off(report: &Report) -> Option<Breach> {
    let Some(step) = report.hand_offs.first() else {
        return Some(Breach::Missing("there was no hand-off".to_owned()));
    };
    if step.calls_failed > 0 {
        let failed = step.calls_failed;
        let error = step.first_error.as_deref().unwrap_or("not known");
        return Some(Breach::Seen(format!(
            "{failed} calls failed, and none may; the first error: {error}"
        )));
    }
    let home = report.regions.first();
    (home != Some(&step.region_after)).then(|| {
        Breach::Seen(format!(
            "billing was handed to {}, which is not its home",
            step.region_after
        ))
    })
}

fn total_is_kept(report: &Report) -> Option<Breach> {
    let (kept, lost) = (report.totals_kept, report.totals_lost);
    if lost > 0 {
        return Some(Breach::Seen(format!(
            "{lost} instances of billing went on from an earlier total"
        )));
    }
    let moves = report.fail_overs.len() + report.hand_offs.len();
    ((kept as usize) <= moves).then(|| {
        Breach::Missing(format!(
            "billing moved {moves} times, and only {kept} instances told their total"
        ))
    })
}

fn one_actor_per_key(report: &Report) -> Option<Breach> {
    let WorkDone {
        keys,
        max_concurrent,
        ..
    } = report.work;
    if max_concurrent > 1 {
        return Some(Breach::Seen(format!(
            "{max_concurrent} actors of one key acted at one instant"
        )));
    }
    (keys != 2 * KEYS)
        .then(|| Breach::Missing(format!("{keys} keys had an actor, not {}", 2 * KEYS)))
}

fn states_are_kept(report: &Report) -> Option<Breach> {
    let WorkDone {
        moves, states_lost, ..
    } = report.work;
    if states_lost > 0 {
        return Some(Breach::Seen(format!(
            "the state of a key went back {states_lost} times"
        )));
    }
    (moves == 0)
        .then(|| Breach::Missing("no key got another actor, so no state was at risk".to_owned()))
}

fn nine_nodes(report: &Report) -> Option<Breach> {
    (report.nodes != NODES || report.regions.len() != REGIONS).then(|| {
        Breach::Missing(format!(
            "{} nodes in {} regions ran, not {NODES} in {REGIONS}",
            report.nodes,
            report.regions.len()
        ))
    })
}

fn calls(report: &Report) -> Option<Breach> {
    (report.calls.ok == 0).then(|| Breach::Missing("no call was answered".to_owned()))
}

#[cfg(test)]
pub(super) mod tests;
