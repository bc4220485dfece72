//! Tells the operator of clocks that disagree or jump, in the status and in the log. Pure code.
//!
//! Each node judges only its own clock, so the status names a wrong clock once, by its node.

use std::mem::{Discriminant, discriminant};
use std::time::Duration;

use crate::records::WallTime;

use super::table::{ClockTable, Interval};

/// The greatest difference between two times that is not reported, in milliseconds.
pub(super) const ERROR_MAX: u64 = 5_000;
/// How long the status shows that the time has jumped back.
const JUMP_SHOWN: Duration = Duration::from_mins(10);

/// Remembers the time of the cluster at the last review, and which problems have been logged.
#[derive(Default)]
pub(super) struct ClockReview {
    /// The last known time, and the instant at which it was known.
    last: Option<(Interval, Duration)>,
    /// The size of the last backward jump in milliseconds, and the instant at which it was noticed.
    jump_back: Option<(u64, Duration)>,
    logged: Vec<Discriminant<ClockProblem>>,
}

/// A problem, with the size of the error in milliseconds.
enum ClockProblem {
    Ahead(u64),
    Behind(u64),
    /// Two clocks disagree, and no third clock decides between them. The names are those of the
    /// earliest and the latest clock.
    Disputed(u64, [String; 2]),
    WentBack(u64),
}

impl ClockReview {
    /// Returns a sentence for each problem, and logs those that are new. `own` is the time of this
    /// node's wall clock.
    pub(super) fn update(
        &mut self,
        table: &ClockTable,
        now: Duration,
        own: WallTime,
    ) -> Vec<String> {
        let time = table.interval(now, None);
        if !time.is_known() {
            return Vec::new();
        }
        self.note_jump(now, time);
        self.jump_back.take_if(|(_, at)| *at + JUMP_SHOWN <= now);
        let problems = [
            error(own.0, time.latest).map(ClockProblem::Ahead),
            error(time.earliest, own.0).map(ClockProblem::Behind),
            dispute(table, now, time),
            self.jump_back.map(|(by, _)| ClockProblem::WentBack(by)),
        ];
        let kinds = problems.iter().flatten().map(discriminant).collect();
        let logged = std::mem::replace(&mut self.logged, kinds);
        let report = |problem: &ClockProblem| {
            let sentence = problem.sentence();
            if !logged.contains(&discriminant(problem)) {
                tracing::warn!("{sentence}");
            }
            sentence
        };
        problems.iter().flatten().map(report).collect()
    }

    fn note_jump(&mut self, now: Duration, time: Interval) {
        let Some((last, at)) = self.last.replace((time, now)) else {
            return;
        };
        let expected = |then| WallTime(then).after(now.saturating_sub(at)).0;
        if let Some(by) = error(time.earliest, expected(last.latest)) {
            tracing::warn!(
                "the time of the cluster has jumped ahead by about {}, so reminders and the ends of lifetimes and idempotency keys come that much sooner; check the clocks of the voters",
                rounded(by)
            );
        } else if let Some(by) = error(expected(last.earliest), time.latest) {
            self.jump_back = Some((by, now));
        }
    }
}

impl ClockProblem {
    fn sentence(&self) -> String {
        let own = |by, side| {
            format!(
                "the clock of this node is about {} {side} the time of the cluster; check the time synchronisation of its machine",
                rounded(by)
            )
        };
        match self {
            Self::Ahead(by) => own(*by, "ahead of"),
            Self::Behind(by) => own(*by, "behind"),
            Self::Disputed(by, [earlier, later]) => format!(
                "the clock of {later} is about {} ahead of that of {earlier}, and no other clock decides, so reminders may be that late; set the wrong clock, or start the voters that are down",
                rounded(*by)
            ),
            Self::WentBack(by) => format!(
                "the time of the cluster has jumped back by about {}, so reminders that were set before may be that late; check the clocks of the voters",
                rounded(*by)
            ),
        }
    }
}

/// Returns by how much `later` exceeds `earlier`, if the difference is large enough to report.
fn error(later: u64, earlier: u64) -> Option<u64> {
    later.checked_sub(earlier).filter(|it| *it > ERROR_MAX)
}

fn dispute(table: &ClockTable, now: Duration, time: Interval) -> Option<ClockProblem> {
    error(time.latest, time.earliest).filter(|_| table.is_disputed(now, None))?;
    let mut heard = table.clocks(now, None);
    heard.retain(|it| it.latest < u64::MAX);
    let earlier = heard.iter().min_by_key(|it| it.latest)?;
    let later = heard.iter().max_by_key(|it| it.earliest)?;
    let names = [earlier, later].map(|it| format!("{}/{}", it.region, it.node));
    let by = error(later.earliest, earlier.latest)?;
    Some(ClockProblem::Disputed(by, names))
}

/// Formats a duration coarsely, so that the text seldom changes. A node publishes its problems
/// through its region, where each change costs a write.
fn rounded(millis: u64) -> String {
    let count = |unit: u64| millis.saturating_add(unit / 2) / unit;
    let units = [
        (86_400_000, "days"),
        (3_600_000, "hours"),
        (60_000, "minutes"),
    ];
    let fitting = units.into_iter().find(|(unit, _)| count(*unit) >= 2);
    let (unit, name) = fitting.unwrap_or((1_000, "seconds"));
    format!("{} {name}", count(unit))
}
