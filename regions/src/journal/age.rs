//! [`ArchiveAges`]: the last report of each archive, and the problems that follow. Pure code.
//!
//! A node knows from its file that there should be an archive, so silence is a problem too.
//! `now` is the time since the start of the node.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::records::WallTime;
use crate::report::printable;

/// The age from which the newest moment is a problem.
const AGE_MAX: Duration = Duration::from_mins(1);
/// The time without a report after which a command counts as gone.
const SILENCE_MAX: Duration = Duration::from_secs(20);
/// The most archives of one cluster, and the longest text of a report in bytes.
const ARCHIVES_MAX: usize = 16;
const TEXT_BYTES_MAX: usize = 600;

/// The state of an archive, as `quorate archive run` tells it to all nodes.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ArchiveReport {
    pub(crate) url: String,
    /// The newest moment that can be restored.
    pub(crate) newest: Option<WallTime>,
    /// The reason why there is no newer one.
    pub(crate) obstacle: String,
    /// Whether that is a lasting failure, which is a problem at any age.
    pub(crate) keeps_failing: bool,
}

pub(super) struct ArchiveAges {
    /// The archive in the file of this node.
    own_url: String,
    reports: BTreeMap<String, (Duration, ArchiveReport)>,
    had_problem: bool,
}

impl ArchiveAges {
    pub(super) fn new(own_url: &str) -> Self {
        Self {
            own_url: shown(own_url),
            reports: BTreeMap::new(),
            had_problem: false,
        }
    }

    pub(super) fn handle_report(&mut self, now: Duration, mut report: ArchiveReport) {
        (report.url, report.obstacle) = (shown(&report.url), shown(&report.obstacle));
        let last = self.reports.get(&report.url);
        // One of two commands may fail while the other one keeps the archive up to date.
        let is_outdone = last.is_some_and(|(at, last)| {
            last.newest > report.newest && now.saturating_sub(*at) < SILENCE_MAX
        });
        // A failed trial with another URL has left no archive that could fall behind.
        let is_new_archive = report.newest.is_some() && self.reports.len() < ARCHIVES_MAX;
        if !is_outdone && (last.is_some() || is_new_archive || report.url == self.own_url) {
            self.reports.insert(report.url.clone(), (now, report));
        }
    }

    pub(super) fn age(&self, time: WallTime) -> Option<Duration> {
        let oldest = self.reports.values().map(|(_, it)| it.newest).min()??;
        Some(age_of(oldest, time))
    }

    pub(super) fn problems(&self, now: Duration, time: WallTime) -> Vec<String> {
        let is_unheard = !self.reports.contains_key(&self.own_url) && now >= AGE_MAX;
        let unheard = is_unheard.then(|| format!("no `quorate archive run` follows this cluster for the archive {}, so nothing new can be restored; start that command with the same archive.url, and read its output", self.own_url));
        let problems = self.reports.values().filter_map(|(at, report)| {
            let lack = match report.newest.map(|it| age_of(it, time)) {
                Some(age) if age >= AGE_MAX => {
                    format!("can restore nothing of the last {} s", age.as_secs())
                }
                None if now >= AGE_MAX => "can restore no moment yet".to_owned(),
                _ if report.keeps_failing => "needs attention".to_owned(),
                _ => return None,
            };
            let why = if now.saturating_sub(*at) < SILENCE_MAX {
                &report.obstacle
            } else {
                "`quorate archive run` has stopped; start it again, and read its output"
            };
            Some(format!("the archive {} {lack}: {why}", report.url))
        });
        unheard.into_iter().chain(problems).collect()
    }

    /// Returns whether there is a problem now, and was none at the last call.
    pub(super) fn is_news(&mut self, has_problem: bool) -> bool {
        !std::mem::replace(&mut self.had_problem, has_problem) && has_problem
    }
}

fn age_of(moment: WallTime, time: WallTime) -> Duration {
    Duration::from_millis(time.0.saturating_sub(moment.0))
}

fn shown(text: &str) -> String {
    printable(text[..text.floor_char_boundary(TEXT_BYTES_MAX)].trim_end_matches('/'))
}
