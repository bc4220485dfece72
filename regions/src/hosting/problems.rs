//! Collects the problems of the actors on this node, for the status.
//!
//! The code that runs actors notes each problem in the [`LeaseProblems`] of the actors' lease. The
//! driver of the singleton manager reviews all leases about once a second, on the thread that
//! renews leases.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use quorate::durable::StoredState;
use quorate::host::{AdmissionQueue, Mutex, WaitingWork, admission_queue};
use quorate::{ExitReason, StartError, System};

use crate::cluster_time::ClusterTime;
use crate::id::{ResourceId, name_of};
use crate::report::{
    ActorProblem, Finding, ProblemReport, ProblemTable, Subject, WAITING_KINDS, WaitingTotal,
    WorkSource, metrics,
};

/// The problems of the actors under one lease.
pub(crate) struct LeaseProblems {
    subject: Subject,
    table: Mutex<ProblemTable>,
    clock: ClusterTime,
}

/// The problems of all actors on this node.
pub(crate) struct NodeProblems {
    system: System,
    clock: ClusterTime,
    leases: BTreeMap<ResourceId, Arc<LeaseProblems>>,
    /// The methods that this node has refused, by the type of their actor.
    refused: BTreeMap<&'static str, LeaseProblems>,
    /// The admission queue of each name for which this node has held a lease, and the problems of
    /// that queue. The key is the name as metrics show it.
    admissions: BTreeMap<String, (Arc<AdmissionQueue>, LeaseProblems)>,
    /// The lease term. A save that is not confirmed within this time ends with an unknown outcome.
    term: Duration,
    report: ProblemReport,
    /// The names for which the metrics last showed waiting work. Their gauges must be reset to zero
    /// when that work is gone.
    with_waiting: BTreeSet<String>,
}

impl LeaseProblems {
    pub(crate) fn new(subject: Subject, clock: ClusterTime) -> Self {
        Self {
            subject,
            table: Mutex::default(),
            clock,
        }
    }

    pub(crate) fn name(&self) -> &str {
        self.subject.name()
    }

    pub(crate) fn table(&self) -> MutexGuard<'_, ProblemTable> {
        self.table.lock()
    }

    /// See [`ProblemTable::note_failure`].
    pub(crate) fn note_failure(&self, kind: ActorProblem, key: &str, why: String) {
        let now = self.clock.earliest_guess();
        self.table().note_failure(now, kind, key, why);
    }

    /// Notes the reminders in a state that the actor of a key has loaded or saves.
    pub(crate) fn note_reminders(&self, key: &str, state: Option<&StoredState>) {
        let reminders = state.map(StoredState::reminder_facts).unwrap_or_default();
        // Most saves have no reminder, and need not take the lock of the node's clock.
        let now = (!reminders.is_empty()).then(|| self.clock.earliest_guess());
        let mut table = self.table();
        table.note_reminders(now.unwrap_or_default(), key, &reminders);
        end_waiting(&mut table, key, state);
    }

    /// Notes a state that is loaded or saved while its actor does not run, for example by the task
    /// that delivers the actor's durable messages.
    pub(crate) fn note_unattended(&self, key: &str, state: Option<&StoredState>) {
        let reminders = state.map(StoredState::reminder_facts).unwrap_or_default();
        let (now, mut table) = (self.clock.earliest_guess(), self.table());
        table.note_answers(now, key, &reminders);
        end_waiting(&mut table, key, state);
    }

    /// Notes all work that waits in the outbox of a key.
    pub(crate) fn note_waiting(&self, key: &str, work: Vec<WaitingWork>) {
        let now = self.clock.earliest_guess();
        (self.table().waiting).set(now, WorkSource::Outbox, key, work);
    }

    /// Notes the reminders of a key whose actor does not run. They are not watched for lateness,
    /// because only a running actor can be late with a reminder.
    pub(crate) fn note_asleep(&self, key: &str, state: Option<&StoredState>) {
        self.note_reminders(key, state);
        self.table().note_end(key);
    }

    /// Notes why a durable message of a key does not arrive. `None` clears the problem.
    pub(crate) fn note_undelivered(&self, key: &str, problem: Option<&str>) {
        self.table()
            .set(ActorProblem::Undelivered, key, problem.map(str::to_owned));
    }

    /// Notes the result of a start. `StartError::Ignored`, with which `#[init]` declines to start
    /// the actor, does not count as a failure.
    pub(crate) fn note_start(&self, key: &str, result: &Result<(), StartError>) {
        let why = match result {
            Ok(()) | Err(StartError::Ignored) => return self.table().note_start(key),
            Err(StartError::Failed(reason)) if is_own_failure(reason) => format!("it {reason}"),
            Err(StartError::Failed(_) | StartError::SystemDown | StartError::LeaseExpired) => {
                return;
            }
            Err(error) => error.to_string(),
        };
        self.note_failure(ActorProblem::StartFails, key, why);
    }

    /// Notes the end of an actor that its supervisor has given up, if a failure was the reason.
    pub(crate) fn note_crash(&self, key: &str, reason: &ExitReason) {
        if is_own_failure(reason) {
            self.note_failure(ActorProblem::Crashes, key, reason.to_string());
        }
    }

    /// Notes the reminders in the state of the lease itself, if the lease is for a singleton. The
    /// state of a shard's lease has no reminders, and must not be mistaken for the state of the
    /// shard's empty key.
    pub(super) fn note_singleton(&self, state: Option<&StoredState>) {
        if matches!(self.subject, Subject::Singleton(_)) {
            self.note_reminders("", state);
        }
    }

    fn review(&self) -> Vec<(Subject, Finding)> {
        let mut table = self.table();
        if table.is_empty() {
            return Vec::new();
        }
        let findings = table.review(self.clock.earliest_guess()).into_iter();
        findings.map(|it| (self.subject.clone(), it)).collect()
    }
}

impl NodeProblems {
    /// Creates the list for the actors of the application's system.
    pub(crate) fn new(system: System, clock: ClusterTime, term: Duration) -> Self {
        Self {
            system,
            clock,
            leases: BTreeMap::new(),
            refused: BTreeMap::new(),
            admissions: BTreeMap::new(),
            term,
            report: ProblemReport::default(),
            with_waiting: BTreeSet::new(),
        }
    }

    /// Returns the table for a lease that this node has won.
    pub(crate) fn begin_lease(&mut self, of: &ResourceId, is_shard: bool) -> Arc<LeaseProblems> {
        let subject = if is_shard {
            Subject::Keys(name_of(of))
        } else {
            Subject::Singleton(of.to_string())
        };
        let problems = Arc::new(LeaseProblems::new(subject, self.clock.of(of)));
        self.leases.insert(of.clone(), Arc::clone(&problems));
        problems
    }

    /// Returns the admission queue that all leases of a name share. The calls that it refuses are
    /// reported as a problem.
    pub(crate) fn admission(&mut self, of: &ResourceId) -> Arc<AdmissionQueue> {
        let entry = self.admissions.entry(name_of(of));
        let (queue, _) = entry.or_insert_with_key(|name| {
            let problems = LeaseProblems::new(Subject::Keys(name.clone()), self.clock.of(of));
            (admission_queue(&self.system, self.term), problems)
        });
        Arc::clone(queue)
    }

    /// Forgets the problems of a lease. The next holder finds those that remain.
    pub(crate) fn end_lease(&mut self, of: &ResourceId) {
        self.leases.remove(of);
    }

    /// Returns a sentence for each name and kind of problem, and logs those that are new.
    pub(crate) fn review(&mut self) -> Vec<String> {
        self.note_refused_methods();
        self.note_refused_calls();
        self.measure_waiting();
        let all = self.leases.values().map(Arc::as_ref);
        let all = all.chain(self.admissions.values().map(|(_, problems)| problems));
        let all = all.chain(self.refused.values());
        let findings = all.flat_map(LeaseProblems::review).collect();
        self.report.update(findings, crate::os::random::u64)
    }

    fn note_refused_calls(&self) {
        for (name, (queue, problems)) in &self.admissions {
            if let calls @ 1.. = queue.take_refused() {
                metrics::refused(name, calls);
                problems.note_failure(ActorProblem::Overloaded, "", String::new());
            }
            if queue.take_expiries() {
                problems.note_failure(ActorProblem::CallsExpire, "", String::new());
            }
        }
    }

    fn measure_waiting(&mut self) {
        type Totals = [WaitingTotal; WAITING_KINDS.len()];
        let before = std::mem::take(&mut self.with_waiting).into_iter();
        let mut totals: BTreeMap<_, Totals> = before.map(|it| (it, Totals::default())).collect();
        for lease in self
            .leases
            .values()
            .filter(|it| !it.table().waiting.is_empty())
        {
            let (now, name) = (lease.clock.earliest_guess(), lease.name().to_owned());
            self.with_waiting.insert(name.clone());
            for (total, (kind, _)) in totals
                .entry(name)
                .or_default()
                .iter_mut()
                .zip(WAITING_KINDS)
            {
                total.add(lease.table().waiting.total(now, kind));
            }
        }
        for (name, totals) in totals {
            metrics::waiting(&name, totals);
        }
    }

    fn note_refused_methods(&mut self) {
        for (actor, method) in self.system.take_refused_methods() {
            let kind = match method {
                Some(_) => ActorProblem::SchemaMismatch,
                // An unknown message for one of Quorate's internal actors is no problem. A node of
                // a later release tries its new messages, and does without them if they are
                // refused.
                None if actor.starts_with("quorate-regions::") => continue,
                None => ActorProblem::UnknownMessage,
            };
            let new = || LeaseProblems::new(Subject::Methods(actor.into()), self.clock.clone());
            let problems = self.refused.entry(actor).or_insert_with(new);
            problems.note_failure(kind, method.unwrap_or_default(), String::new());
        }
    }
}

/// Forgets the work in the outbox of a key whose state has no outbox any more.
fn end_waiting(table: &mut ProblemTable, key: &str, state: Option<&StoredState>) {
    let is_noted = !table.waiting.of(WorkSource::Outbox, key).is_empty();
    if is_noted && !state.is_some_and(StoredState::has_outbox) {
        table.waiting.clear(WorkSource::Outbox, key);
    }
}

/// Returns whether the actor itself has failed, and was not stopped for a move or by a command.
fn is_own_failure(reason: &ExitReason) -> bool {
    matches!(reason, ExitReason::Panic { .. } | ExitReason::Error(_))
}
