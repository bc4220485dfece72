//! `ProblemTable`: records which keys have which problem, and for how long each problem is
//! reported. Pure code.
//!
//! A table belongs to one lease, so it knows only the keys that this holder has loaded. The only
//! key of a singleton is the empty one. The times are those of the regions' clock.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use quorate::host::{ReminderFacts, WaitingKind, WaitingWork};

use super::waiting::{WAITING_KINDS, WaitingTable, WorkSource};
use crate::records::WallTime;

/// A reminder counts as late when it has been due for this long.
pub(crate) const LATE_AFTER: Duration = Duration::from_mins(1);
/// A reminder is reported as a problem once it has failed this many times, which takes about half a
/// minute.
pub(crate) const FAILURES_MIN: u32 = 5;
/// How long a failure is reported. It must expire by itself, because its key may never be used
/// again, and then no later success would clear it.
const FAILURE_LASTS: Duration = Duration::from_mins(1);
/// The words with which the status refers to a reminder that delivers the answer of an effect.
const ANSWER: &str = "the answer of an effect";
/// The most keys that a table remembers for one kind of problem.
const KEYS_MAX: usize = 64;

/// The kinds of problems, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[cfg_attr(not(feature = "workflows"), allow(dead_code))]
pub(crate) enum ActorProblem {
    /// A handler does not yield, although its actor was told to stop.
    Blocked,
    /// A restore holds durable messages and reminders back (B13). The key is empty.
    RestoreHold,
    /// The node refuses calls, because it could not answer them in time. The key is empty.
    Overloaded,
    /// The deadlines of calls pass in a mailbox. The key is empty.
    CallsExpire,
    /// The node runs as many keyed actors as it may, and can evict none.
    TooManyActors,
    /// No node's program can decode the saved state, or the arguments of a child.
    UnknownState,
    /// Another node has called a method whose types differ between the two programs. The key is the
    /// name of the method.
    SchemaMismatch,
    /// Another node has sent a method that this program lacks.
    UnknownMessage,
    /// The last attempt of a reminder has never ended, and may have taken its process down.
    ReminderCrashes,
    StartFails,
    /// The actor has failed more often than its supervisor restarts it.
    Crashes,
    /// The store keeps failing the reads or the writes of rows. The key is empty.
    EntriesFail,
    /// A durable message does not reach its receiver, or is refused there.
    Undelivered,
    /// A workflow cannot go on. The detail is the reason.
    WorkflowStalled,
    /// A workflow has failed after its commit.
    WorkflowFailed,
    /// A call of a workflow has had no reply for a minute. The detail is its step.
    CallOverdue,
    /// The function of an index fails for the state of the key.
    IndexFails,
    /// The indexes do not yet reflect a confirmed save. The detail is the lag in seconds.
    IndexLags,
    /// An index is being filled. The key is empty.
    IndexFills,
    ReminderLate,
    ReminderFails,
    /// This program lacks the method of a reminder, or cannot read its arguments.
    ReminderUnreadable,
    /// Work has waited for a minute, and no other problem says why.
    WorkWaits,
    /// The last save was near the limit of a record.
    LargeState,
}

impl ActorProblem {
    /// Returns the name of this kind in metrics.
    pub(crate) fn label(self) -> &'static str {
        match self {
            Self::Blocked => "blocked",
            Self::RestoreHold => "restore_hold",
            Self::Overloaded => "overloaded",
            Self::CallsExpire => "calls_expire",
            Self::TooManyActors => "too_many_actors",
            Self::UnknownState => "unknown_state",
            Self::SchemaMismatch => "schema_mismatch",
            Self::UnknownMessage => "unknown_message",
            Self::ReminderCrashes => "reminder_crashes",
            Self::StartFails => "start_fails",
            Self::Crashes => "crashes",
            Self::EntriesFail => "entries_fail",
            Self::Undelivered => "undelivered",
            Self::WorkflowStalled => "workflow_stalled",
            Self::WorkflowFailed => "workflow_failed",
            Self::CallOverdue => "call_overdue",
            Self::IndexFails => "index_fails",
            Self::IndexLags => "index_lags",
            Self::IndexFills => "index_fills",
            Self::ReminderLate => "reminder_late",
            Self::ReminderFails => "reminder_fails",
            Self::ReminderUnreadable => "reminder_unreadable",
            Self::WorkWaits => "work_waits",
            Self::LargeState => "large_state",
        }
    }
}

/// The keys with one kind of problem.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Finding {
    pub(crate) kind: ActorProblem,
    /// One of the keys, and what is known about its problem.
    pub(crate) key: String,
    pub(crate) detail: String,
    /// The kind of work that the detail describes, if it describes any.
    pub(crate) work: Option<WaitingKind>,
    /// Whether the detail describes a reminder that Quorate has set.
    pub(crate) is_built_in: bool,
    pub(crate) count: usize,
    /// For `WorkWaits`, the time (in milliseconds since 1970) since which the work of `key` has
    /// waited. It is 0 for other kinds of problems.
    pub(crate) since: u64,
}

/// The problems of the actors under one lease.
#[derive(Default)]
pub(crate) struct ProblemTable {
    noted: BTreeMap<ActorProblem, BTreeMap<String, Noted>>,
    /// For each running actor with a reminder: when its next reminder is due, and from when that
    /// reminder counts as late.
    next_reminders: HashMap<String, (WallTime, WallTime)>,
    /// The same reminders, ordered by the time from which they count as late, each with its
    /// description for the status.
    by_lateness: BTreeMap<(WallTime, String), Noted>,
    pub(crate) waiting: WaitingTable,
}

#[derive(Default)]
struct Noted {
    detail: String,
    work: Option<WaitingKind>,
    is_built_in: bool,
    until: Option<WallTime>,
}

impl ProblemTable {
    /// Notes a problem that lasts until it is noted again with `None`, or its key is deleted.
    pub(crate) fn set(&mut self, kind: ActorProblem, key: &str, detail: Option<String>) {
        match detail {
            Some(detail) => self.insert(
                kind,
                key,
                Noted {
                    detail,
                    ..Noted::default()
                },
            ),
            None => self.remove(kind, key),
        }
    }

    /// Notes a failure, which counts for [`FAILURE_LASTS`].
    pub(crate) fn note_failure(
        &mut self,
        now: WallTime,
        kind: ActorProblem,
        key: &str,
        why: String,
    ) {
        let noted = Noted {
            detail: why,
            until: Some(now.after(FAILURE_LASTS)),
            ..Noted::default()
        };
        self.insert(kind, key, noted);
    }

    /// Notes the reminders that the actor of a key has loaded or saved.
    pub(crate) fn note_reminders(&mut self, now: WallTime, key: &str, reminders: &[ReminderFacts]) {
        use ActorProblem::{ReminderCrashes, ReminderFails, ReminderUnreadable};
        for kind in [ReminderCrashes, ReminderFails, ReminderUnreadable] {
            match reminders.iter().find(|it| problem_of(it) == Some(kind)) {
                Some(found) => self.insert(kind, key, Noted::of(found)),
                None => self.remove(kind, key),
            }
        }
        self.note_answers(now, key, reminders);
        let next = reminders.iter().min_by_key(|it| it.due);
        let due = next.map(|it| WallTime::from(it.due));
        // A save that leaves the next reminder as it is must not give that reminder more time.
        if self.next_reminders.get(key).map(|(due, _)| *due) == due {
            return;
        }
        self.unwatch(key);
        if let Some((next, due)) = next.zip(due) {
            // Count from now if the reminder is already overdue, because after an outage that is
            // not the fault of its actor.
            let late_at = due.max(now).after(LATE_AFTER);
            self.next_reminders.insert(key.to_owned(), (due, late_at));
            self.by_lateness
                .insert((late_at, key.into()), Noted::of(next));
        }
    }

    /// Notes, as waiting work, those reminders of a key that deliver the answers of effects. A
    /// failed delivery postpones a reminder, which would make the answer look younger. So the known
    /// waiting time is kept for as long as the first answer has failures.
    pub(crate) fn note_answers(&mut self, now: WallTime, key: &str, reminders: &[ReminderFacts]) {
        let mut answers = reminders.iter().filter(|it| it.is_answer);
        let known = self.waiting.of(WorkSource::Reminders, key).first();
        let work = answers.next().map(|first| {
            let due = WallTime::from(first.due).min(now).0;
            let known = known.filter(|_| first.failures > 0);
            WaitingWork {
                kind: WaitingKind::Answer,
                count: 1 + answers.count(),
                since: known.map_or(due, |it| it.since.min(due)),
                name: first.method.clone(),
            }
        });
        (self.waiting).set(now, WorkSource::Reminders, key, work.into_iter().collect());
    }

    /// Notes that the actor of a key has started.
    pub(crate) fn note_start(&mut self, key: &str) {
        self.remove(ActorProblem::StartFails, key);
        self.remove(ActorProblem::UnknownState, key);
    }

    /// Notes that the actor of a key no longer runs. Problems with its saved data stay noted.
    pub(crate) fn note_end(&mut self, key: &str) {
        self.remove(ActorProblem::Blocked, key);
        self.unwatch(key);
    }

    /// Forgets the problems of a key whose record was deleted. `Undelivered` stays, because the
    /// key's outbox outlives the deletion (D8). `RestoreHold` stays too, because a deletion does
    /// not end the hold of a restore.
    pub(crate) fn note_deletion(&mut self, key: &str) {
        self.note_end(key);
        // If work remains in the outbox, the next task that delivers it reports it again.
        for source in [WorkSource::Outbox, WorkSource::Reminders] {
            self.waiting.clear(source, key);
        }
        self.noted.retain(|kind, keys| {
            if !matches!(kind, ActorProblem::Undelivered | ActorProblem::RestoreHold) {
                keys.remove(key);
            }
            !keys.is_empty()
        });
    }

    /// Returns whether the table is empty, so that [`review`](Self::review) would find nothing, now
    /// or later.
    pub(crate) fn is_empty(&self) -> bool {
        self.noted.is_empty() && self.by_lateness.is_empty() && self.waiting.is_empty()
    }

    /// Returns the number of keys that are noted with a kind of problem.
    pub(crate) fn count(&self, kind: ActorProblem) -> usize {
        self.noted.get(&kind).map_or(0, BTreeMap::len)
    }

    /// Returns the problems at this time. The cost does not grow with the number of actors.
    pub(crate) fn review(&mut self, now: WallTime) -> Vec<Finding> {
        self.noted.retain(|_, keys| {
            keys.retain(|_, noted| noted.until.is_none_or(|until| until > now));
            !keys.is_empty()
        });
        let unknown = self.noted.get(&ActorProblem::UnknownState);
        let is_overloaded = self.noted.contains_key(&ActorProblem::Overloaded);
        let noted = self.noted.iter();
        let noted = noted.filter(|(kind, _)| **kind != ActorProblem::CallsExpire || !is_overloaded);
        let noted = noted.filter_map(|(&kind, keys)| {
            // If a key has an unknown state, that is why its start fails. Report only the unknown
            // state, because its sentence has the more useful remedy.
            let is_explained = |key: &str| {
                kind == ActorProblem::StartFails && unknown.is_some_and(|it| it.contains_key(key))
            };
            let keys = keys.iter().filter(|(key, _)| !is_explained(key));
            Finding::of(kind, keys)
        });
        let late = self
            .by_lateness
            .iter()
            .take_while(|((at, _), _)| *at <= now);
        let late = late.take(KEYS_MAX).map(|((_, key), noted)| (key, noted));
        let late = Finding::of(ActorProblem::ReminderLate, late);
        noted.chain(late).chain(self.oldest_work(now)).collect()
    }

    /// Returns the work that has waited longest. Work is left out if another reported problem
    /// already explains why it waits.
    fn oldest_work(&self, now: WallTime) -> Option<Finding> {
        if self.noted.contains_key(&ActorProblem::RestoreHold) {
            return None;
        }
        let overdue = WAITING_KINDS.into_iter().flat_map(|(kind, _)| {
            let all = self.waiting.overdue(now, kind);
            let unexplained = all.filter(move |(_, key, _)| !self.explains(now, kind, key));
            unexplained.take(KEYS_MAX).map(move |it| (it, kind))
        });
        let overdue: Vec<_> = overdue.collect();
        let &((since, key, name), kind) = overdue.iter().min()?;
        let detail = match kind {
            WaitingKind::Effect => format!("an effect of the kind `{name}`"),
            WaitingKind::Answer => format!("{ANSWER} for the method `{name}`"),
            WaitingKind::Message => format!("a durable message for the method `{name}`"),
            WaitingKind::IndexChange => "a change of its indexes".to_owned(),
        };
        let keys: BTreeSet<_> = overdue.iter().map(|((_, key, _), _)| key).collect();
        Some(Finding {
            kind: ActorProblem::WorkWaits,
            key: key.to_owned(),
            detail,
            work: Some(kind),
            is_built_in: false,
            count: keys.len(),
            since,
        })
    }

    fn explains(&self, now: WallTime, work: WaitingKind, key: &str) -> bool {
        use ActorProblem as P;
        let has = |kind, key| self.noted.get(&kind).is_some_and(|it| it.contains_key(key));
        let is_late = || self.next_reminders.get(key).is_some_and(|it| it.1 <= now);
        let of_reminders = [P::ReminderFails, P::ReminderCrashes, P::ReminderUnreadable];
        match work {
            WaitingKind::Effect | WaitingKind::Message => has(P::Undelivered, key),
            WaitingKind::Answer => is_late() || of_reminders.into_iter().any(|it| has(it, key)),
            WaitingKind::IndexChange => has(P::IndexLags, key),
        }
    }

    fn unwatch(&mut self, key: &str) {
        if let Some((key, (_, late_at))) = self.next_reminders.remove_entry(key) {
            self.by_lateness.remove(&(late_at, key));
        }
    }

    fn insert(&mut self, kind: ActorProblem, key: &str, noted: Noted) {
        let keys = self.noted.entry(kind).or_default();
        if keys.len() < KEYS_MAX || keys.contains_key(key) {
            keys.insert(key.to_owned(), noted);
        }
    }

    fn remove(&mut self, kind: ActorProblem, key: &str) {
        if let Some(keys) = self.noted.get_mut(&kind)
            && keys.remove(key).is_some()
            && keys.is_empty()
        {
            self.noted.remove(&kind);
        }
    }
}

/// Returns the problem that the earlier attempts of a reminder show.
fn problem_of(reminder: &ReminderFacts) -> Option<ActorProblem> {
    if reminder.is_suspect {
        Some(ActorProblem::ReminderCrashes)
    } else if reminder.is_unreadable {
        Some(ActorProblem::ReminderUnreadable)
    } else {
        (reminder.failures >= FAILURES_MIN).then_some(ActorProblem::ReminderFails)
    }
}

impl Noted {
    fn of(reminder @ ReminderFacts { name, method, .. }: &ReminderFacts) -> Self {
        let work = reminder.is_answer.then_some(WaitingKind::Answer);
        let detail = match work {
            Some(_) => format!("{ANSWER} for the method `{method}`"),
            None => format!("the reminder {name:?} for the method `{method}`"),
        };
        Self {
            detail,
            work,
            is_built_in: reminder.is_built_in(),
            until: None,
        }
    }
}

impl Finding {
    fn of<'a>(
        kind: ActorProblem,
        mut keys: impl Iterator<Item = (&'a String, &'a Noted)>,
    ) -> Option<Self> {
        let (key, noted) = keys.next()?;
        Some(Self {
            kind,
            key: key.clone(),
            detail: noted.detail.clone(),
            work: noted.work,
            is_built_in: noted.is_built_in,
            count: 1 + keys.count(),
            since: 0,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: u64 = 60_000;

    fn reminder(due: u64, failures: u32) -> [ReminderFacts; 1] {
        [ReminderFacts {
            name: "abandoned".to_owned(),
            method: "nudge".to_owned(),
            due: WallTime(due).into(),
            failures,
            is_unreadable: false,
            is_suspect: false,
            is_answer: false,
        }]
    }

    fn found(table: &mut ProblemTable, now: u64) -> Vec<(ActorProblem, usize)> {
        let findings = table.review(WallTime(now)).into_iter();
        findings.map(|it| (it.kind, it.count)).collect()
    }

    #[test]
    fn an_overdue_reminder_gets_a_minute_from_its_load_and_no_more_from_later_saves() {
        let mut table = ProblemTable::default();
        table.note_reminders(WallTime(10 * MINUTE), "ann", &reminder(0, 0));
        assert_eq!(found(&mut table, 11 * MINUTE - 1), []);
        table.note_reminders(WallTime(11 * MINUTE - 1), "ann", &reminder(0, 0));
        let late = [(ActorProblem::ReminderLate, 1)];
        assert_eq!(found(&mut table, 11 * MINUTE), late);
        table.note_reminders(WallTime(11 * MINUTE), "ann", &[]);
        assert!(table.is_empty());
    }

    #[test]
    fn a_failing_reminder_stays_a_problem_while_its_actor_sleeps() {
        let mut table = ProblemTable::default();
        table.note_reminders(WallTime(0), "ann", &reminder(MINUTE, FAILURES_MIN - 1));
        assert_eq!(found(&mut table, 0), []);
        table.note_reminders(WallTime(0), "ann", &reminder(MINUTE, FAILURES_MIN));
        table.note_end("ann");
        let fails = [(ActorProblem::ReminderFails, 1)];
        assert_eq!(found(&mut table, 100 * MINUTE), fails);
        table.note_deletion("ann");
        assert!(table.is_empty());
    }

    #[test]
    fn failures_are_bounded_and_end_by_themselves_but_an_unknown_state_stays() {
        let (mut table, kind) = (ProblemTable::default(), ActorProblem::StartFails);
        for key in 0..1_000 {
            table.note_failure(WallTime(0), kind, &key.to_string(), String::new());
        }
        table.set(ActorProblem::UnknownState, "0", Some(String::new()));
        let unknown = (ActorProblem::UnknownState, 1);
        assert_eq!(found(&mut table, 1), [unknown, (kind, KEYS_MAX - 1)]);
        assert_eq!(found(&mut table, MINUTE), [unknown]);
        table.note_start("0");
        assert!(table.is_empty());
    }
}
