//! The end of a run: builds the report from the records of the instances, and prints the summary.

use std::fs;
use std::io::Write as _;
use std::path::Path;

use super::testbed::Testbed;
use crate::three_regions::layout::{CALLER, Layout, REGIONS, SINGLETON};
use crate::three_regions::overlap::max_concurrent;
use crate::three_regions::promises::BrokenPromise;
use crate::three_regions::record::{self, InstanceRecord};
use crate::three_regions::report::{End, Interval, Report, SCHEMA};
use crate::three_regions::timeline::{Grouped, Millis, Seconds, Timeline};
use crate::three_regions::times::{Measured, times};
use crate::three_regions::work::{Effect, WORK_EXTENSION, WorkDone};

/// The number of lines that are shown from the end of a log.
const LOG_LINES_MAX: usize = 15;

/// Builds the report. Also returns broken promises that the report does not show.
pub(crate) fn report(testbed: &Testbed) -> (Report, Vec<BrokenPromise>) {
    let mut breaches = Vec::new();
    let mut instances = read_records(testbed, &mut breaches);
    instances.sort_by_key(|(_, instance)| instance.from_ns);
    breaches.extend(contradictions(testbed, &instances));

    let spans: Vec<(u64, u64)> = instances
        .iter()
        .map(|(_, it)| (it.from_ns, it.to_ns))
        .collect();
    let mut epochs: Vec<u64> = instances.iter().map(|(_, it)| it.epoch).collect();
    // An instance that its supervisor has restarted has the same epoch.
    epochs.dedup();
    let interval = |(node, instance): (String, InstanceRecord)| Interval {
        node,
        epoch: instance.epoch,
        from_ms: testbed.timeline.ms(instance.from_ns),
        to_ms: testbed.timeline.ms(instance.to_ns),
        // Only a killed process records no end.
        end: instance.end.unwrap_or(End::Killed),
    };
    let report = Report {
        schema: SCHEMA,
        regions: REGIONS.map(str::to_owned).to_vec(),
        nodes: testbed.observed.nodes,
        fail_overs: testbed.observed.fail_overs.clone(),
        hand_offs: testbed.observed.hand_offs.clone(),
        max_concurrent_holders: max_concurrent(&spans),
        intervals: instances.into_iter().map(interval).collect(),
        stale_writes_offered: testbed.observed.stale_writes_offered,
        fenced_writes_refused: testbed.observed.fenced_writes_refused,
        totals_kept: testbed.reported.totals.0,
        totals_lost: testbed.reported.totals.1,
        work: WorkDone::of(read_work(testbed)),
        calls: testbed.reported.calls.totals(),
        epochs,
    };
    (report, breaches)
}

/// Reads the records of the singleton's instances.
pub(crate) fn read_records(
    testbed: &Testbed,
    breaches: &mut Vec<BrokenPromise>,
) -> Vec<(String, InstanceRecord)> {
    let mut instances = Vec::new();
    for (node, path) in testbed.layout.record_files() {
        match record::read(&text_of(&path)) {
            Ok(read) => {
                instances.extend(read.into_iter().map(|instance| (node.clone(), instance)));
            }
            Err(error) => {
                breaches.push(BrokenPromise::new("one-holder", format!("{node}: {error}")));
            }
        }
    }
    instances
}

/// Reads the records of the importers and carts.
pub(super) fn read_work(testbed: &Testbed) -> Vec<Effect> {
    let files = testbed.layout.record_files().into_iter();
    let effects = files.flat_map(|(_, path)| {
        let process = path.to_string_lossy();
        Effect::read_all(&process, &text_of(&path.with_extension(WORK_EXTENSION)))
    });
    effects.collect()
}

/// Finds contradictions between the caller, the driver and the records of the instances.
fn contradictions(testbed: &Testbed, instances: &[(String, InstanceRecord)]) -> Vec<BrokenPromise> {
    let mut breaches = Vec::new();
    if let Some(contradiction) = testbed.reported.calls.contradiction() {
        breaches.push(BrokenPromise::new("one-holder", contradiction));
    }
    let ended_otherwise = |(_, instance): &(String, InstanceRecord)| {
        Some(instance.epoch) == testbed.observed.paused_epoch
            && instance.end != Some(End::LeaseExpired)
    };
    if testbed.observed.fail_overs.len() >= 3
        && let Some((node, instance)) = instances.iter().find(|it| ended_otherwise(it))
    {
        let end = instance.end.map_or("died", End::as_str);
        let sentence = format!(
            "{node} was paused for two lease terms; its instance should have ended because its lease expired, but ended as: {end}"
        );
        breaches.push(BrokenPromise::new("lease-expires", sentence));
    }
    breaches
}

/// Prints the intervals in which the instances acted.
pub(crate) fn intervals(timeline: Timeline, report: &Report) {
    timeline.heading("When each instance of billing acted, and how it ended, by its own record:");
    for interval in &report.intervals {
        timeline.more(format_args!(
            "{:<12} epoch {:<18} {:>7} to {:>7}  {}",
            interval.node,
            Grouped(interval.epoch).to_string(),
            Seconds(interval.from_ms),
            Seconds(interval.to_ms),
            interval.end
        ));
    }
    timeline.more(format_args!(
        "instances that acted at the same time: at most {}",
        report.max_concurrent_holders
    ));
}

/// Prints the summary, without the verdict.
pub(super) fn summary(testbed: &Testbed, report: &Report) {
    let timeline = testbed.timeline;
    intervals(timeline, report);
    timeline.heading(format_args!(
        "How long {SINGLETON} was unavailable at each event, as {CALLER} saw it:"
    ));
    let times = times(report);
    for measured in &times {
        timeline.more(measured);
    }
    if times.iter().any(Measured::is_slow) {
        timeline.more("a slow or busy machine takes longer, which breaks no promise");
    }
    timeline.more(format_args!(
        "{} calls answered, {} failed, the slowest answer took {}",
        Grouped(report.calls.ok),
        Grouped(report.calls.failed),
        Millis(report.calls.max_ms)
    ));
    timeline.more(format_args!(
        "the ledger refused {} of {} writes with an old epoch",
        report.fenced_writes_refused, report.stale_writes_offered
    ));
    timeline.more(format_args!(
        "{} instances of billing went on from their saved total, {} did not",
        report.totals_kept, report.totals_lost
    ));
    work(timeline, report);
}

/// Prints what the importers and carts did.
pub(crate) fn work(timeline: Timeline, report: &Report) {
    let WorkDone {
        keys,
        moves,
        max_concurrent,
        states_lost,
        away_ms,
    } = report.work;
    timeline.more(format_args!(
        "{keys} importers and carts moved {moves} times: at most {max_concurrent} acted for a key at a time, \
         {states_lost} states were lost, an importer was away for {} at most",
        Millis(away_ms)
    ));
}

/// Prints the last lines of these processes' logs on stderr.
pub(crate) fn logs(layout: &Layout, names: &[String]) {
    let mut err = std::io::stderr().lock();
    for name in names {
        let text = text_of(&layout.log_file(name));
        let lines: Vec<&str> = text.lines().collect();
        let _closed = writeln!(err, "\nthe last lines of {name}:");
        for line in &lines[lines.len().saturating_sub(LOG_LINES_MAX)..] {
            let _closed = writeln!(err, "    {line}");
        }
    }
}

/// Returns the text of a file, or an empty text when the file cannot be read.
fn text_of(path: &Path) -> String {
    fs::read(path)
        .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
        .unwrap_or_default()
}
