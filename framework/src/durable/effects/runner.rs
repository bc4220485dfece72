//! [`EffectRunners`]: runs the attempts of effects on this node.
//!
//! A courier, the task that delivers an actor's outbox, submits effects as a *job* and waits for
//! the result. The attempts run in separate worker tasks, so they go on when the courier ends.

use std::collections::{BTreeMap, BTreeSet};
use std::future::{poll_fn, ready};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};
use tracing::{Instrument as _, Span};

use super::function::{EffectTypes, Inputs, unreadable};
use super::harmless::HarmlessEffects;
use super::item_route::ItemRoute;
use super::jobs::{JobFacts, JobId, Jobs};
use super::metrics::{AttemptEnd, EffectMetrics};
use super::{EffectAttempt, EffectError, EffectFunction};
use crate::actor::system::System;
use crate::admission::unthrottled;
use crate::header::open_work::WorkKind;
use crate::header::{WeakHeaderRef, panics};
use crate::lease::Lease;
use crate::mutations::ActorMutation;
use crate::runtime::erased::{BoxFuture, erased};
use crate::runtime::lock::{Mutex, RwLock};
use crate::runtime::log_limiter::log_limited;
use crate::storage::{
    BatchFailure, BatchFault, Destination, EffectJob, EffectOutcome, GaveUp, Mark, StoredState,
    UnsentMessage, saved_at,
};

const CANCELLED: &str = "its attempt was dropped for a cancellation or a restore";

/// The runner of each kind that a system has a function for.
#[derive(Default)]
pub(crate) struct EffectRunners {
    kinds: RwLock<BTreeMap<&'static str, Arc<Runner>>>,
    has_ended: watch::Sender<bool>,
    /// The random ids of the streaming attempts that may send items now (F12).
    pub(super) reporting: Mutex<BTreeSet<u64>>,
}

struct Runner {
    function: EffectFunction,
    jobs: Mutex<Jobs<QueuedJob, JobSlot>>,
    /// Changed only under the lock of `jobs`.
    harmless: HarmlessEffects,
    metrics: EffectMetrics,
}

/// The result of a job, and the facts by which a planned move finds it.
pub(super) struct JobSlot {
    pub(super) outcome: watch::Sender<Option<EffectOutcome>>,
    pub(super) lease: Option<Lease>,
    pub(super) lane: Destination,
    /// The start of the attempt, while a planned move should wait for it.
    pub(super) running_since: Option<Instant>,
    reports_items: bool,
}

/// Effects that cannot have happened so far, each with its lease.
type Harmless = Vec<(Mark, Option<Lease>)>;

struct QueuedJob {
    job: EffectJob,
    /// The number of effects at the beginning of the job's batch that this attempt takes.
    count: usize,
    since: Instant,
}

impl EffectRunners {
    pub(super) fn insert(&self, function: EffectFunction) {
        let name = function.settings.name;
        let runner = Runner {
            jobs: Mutex::new(Jobs::new(function.concurrency)),
            function,
            harmless: HarmlessEffects::default(),
            metrics: EffectMetrics::new(name),
        };
        self.kinds.write().insert(name, Arc::new(runner));
    }

    pub(super) fn types_of(&self, name: &str) -> Option<EffectTypes> {
        Some(self.kinds.read().get(name)?.function.types)
    }

    /// Shows each job under this lease to `visit`, with the name of its kind.
    pub(super) fn visit(
        &self,
        lease: &Lease,
        visit: &mut dyn FnMut(&'static str, JobId, &mut JobSlot),
    ) {
        for (kind, runner) in self.kinds.read().iter() {
            for (id, slot) in runner.jobs.lock().slots() {
                if slot
                    .lease
                    .as_ref()
                    .is_some_and(|it| it.token == lease.token)
                {
                    visit(kind, id, slot);
                }
            }
        }
    }

    pub(crate) fn has_attempt(&self, life: u128) -> bool {
        let kinds = self.kinds.read();
        (kinds.values()).any(|it| {
            it.jobs
                .lock()
                .slots_of(life)
                .any(|(_, it)| it.running_since.is_some())
        })
    }

    pub(crate) fn is_reporting(&self, attempt: u64) -> bool {
        self.reporting.lock().contains(&attempt)
    }

    /// See [`Receivers::drop_attempt`](crate::storage::Receivers::drop_attempt).
    pub(crate) fn drop_attempt(&self, effect: Mark) {
        for runner in self.kinds.read().values() {
            for slot in runner
                .jobs
                .lock()
                .slots_of_effect(effect.life, effect.number)
            {
                // Other effects may share an attempt of a function that takes batches.
                let is_shared = runner.function.batch_max > 1 && slot.running_since.is_some();
                if slot.outcome.borrow().is_none() && !is_shared {
                    slot.cancel();
                }
            }
        }
    }

    /// See [`Receivers::take_harmless`](crate::storage::Receivers::take_harmless).
    pub(crate) fn take_harmless(&self, effect: Mark, lease: Option<&Lease>) -> bool {
        self.kinds.read().values().any(|runner| {
            let jobs = runner.jobs.lock();
            let is_harmless = runner.harmless.take(effect, lease);
            let slots = jobs.slots_of_effect(effect.life, effect.number);
            slots.filter(|_| is_harmless).for_each(JobSlot::cancel);
            is_harmless
        })
    }

    /// See [`reset_streaming_effects`](crate::host::reset_streaming_effects).
    pub(crate) fn reset_streaming(&self, life: u128) {
        if ActorMutation::RestoreKeepsStreams.is_planted() {
            return;
        }
        for runner in self.kinds.read().values() {
            let (mut jobs, mut cancelled) = (runner.jobs.lock(), BTreeSet::new());
            for (id, slot) in jobs.slots_of(life).filter(|(_, it)| it.reports_items) {
                slot.cancel();
                cancelled.insert(*id);
            }
            if !cancelled.is_empty() {
                jobs.forget_results(&cancelled);
            }
        }
    }

    /// Drops all attempts and all registered functions. A function may have captured its system,
    /// and would otherwise keep that system alive.
    pub(crate) fn end(&self) {
        self.has_ended.send_replace(true);
        let kinds = std::mem::take(&mut *self.kinds.write());
        drop(kinds);
    }

    /// See [`Receivers::run_effects`](crate::storage::Receivers::run_effects).
    pub(crate) fn run(system: &System, job: EffectJob) -> BoxFuture<'static, EffectOutcome> {
        let kind = job.batch.messages.first().map(|it| &*it.message.method);
        let runner = kind.and_then(|it| system.effects().kinds.read().get(it).cloned());
        let joined = runner.ok_or("this node has no function for it; add one by `.effect(..)`");
        let mut slot = match joined.and_then(|it| it.join(system, job)) {
            Ok(slot) => slot,
            Err(why) => return Box::pin(ready(Err(BatchFault::WithoutEffect.because(why)))),
        };
        Box::pin(async move {
            let outcome = slot.wait_for(Option::is_some).await.ok();
            let ended = || Err(BatchFault::Transient.because("its lease or its node has ended"));
            outcome.and_then(|it| it.clone()).unwrap_or_else(ended)
        })
    }
}

impl JobSlot {
    /// Makes the job fail, whatever its attempt returns or has returned.
    fn cancel(&self) {
        let failure = BatchFault::Transient.because(CANCELLED);
        self.outcome.send_replace(Some(Err(failure)));
    }
}

impl Runner {
    /// Queues a job unless it is already known, and returns a receiver for its outcome.
    fn join(
        self: Arc<Self>,
        system: &System,
        job: EffectJob,
    ) -> Result<watch::Receiver<Option<EffectOutcome>>, &'static str> {
        let job = QueuedJob {
            count: job.batch.messages.len().min(self.function.batch_max),
            since: Instant::now(),
            job,
        };
        let (facts, mut jobs) = (job.facts(), self.jobs.lock());
        if let Some(slot) = jobs.slot(facts.id)
            && !ActorMutation::RepeatsAtEachStart.is_planted()
        {
            return Ok(slot.outcome.subscribe());
        }
        let (sender, outcome) = watch::channel(None);
        let slot = JobSlot {
            outcome: sender,
            lease: job.job.lease.clone(),
            lane: job.job.batch.to.clone(),
            running_since: None,
            reports_items: job.effects()[0].items().is_some(),
        };
        if !jobs.add(facts, job, slot) {
            return Err("too many effects of its kind wait on this node");
        }
        let needs_worker = jobs.add_worker();
        drop(jobs);
        if needs_worker {
            (system.runtime()).spawn(erased(self.work_until_end(system.clone())));
        }
        Ok(outcome)
    }

    async fn work_until_end(self: Arc<Self>, system: System) {
        let mut has_ended = system.effects().has_ended.subscribe();
        tokio::select! {
            biased;
            _ = has_ended.wait_for(|it| *it) => {}
            () = self.work(&system) => {}
        }
    }

    async fn work(&self, system: &System) {
        loop {
            let (jobs, harmless) = self.next_attempt();
            let sole = match &jobs[..] {
                [] => return,
                [(_, job)] if job.count == 1 => Some(job),
                _ => None,
            };
            let span = sole.map_or_else(Span::none, |it| it.effects()[0].message.span("effect"));
            let timer = self.metrics.begin();
            let result = tokio::select! {
                biased;
                result = self.attempt(system, &jobs).instrument(span) => result,
                Some(()) = self.cancelled(sole) => Err(EffectError::transient(CANCELLED)),
            };
            let (end, answer) = self.judge(result, sole);
            timer.end(end);
            self.publish(&jobs, &answer, harmless);
            tokio::task::coop::consume_budget().await;
        }
    }

    /// Begins an attempt. Returns its jobs, and those of their effects that cannot have happened so
    /// far.
    fn next_attempt(&self) -> (Vec<(JobFacts, QueuedJob)>, Harmless) {
        let (mut jobs, mut harmless) = (self.jobs.lock(), Vec::new());
        let attempt = jobs.next_attempt(self.function.batch_max, QueuedJob::begin);
        for (_, job) in &attempt {
            let EffectJob { lease, batch, .. } = &job.job;
            // Only the first effect counts, because only by that can a waiting job be cancelled.
            let mark = job.effects()[0].mark;
            if self.harmless.take(mark, lease.as_ref()) || mark.number > batch.doubted_up_to {
                harmless.push((mark, lease.clone()));
            }
        }
        (attempt, harmless)
    }

    /// Completes if an attempt has only one effect, and that effect is cancelled. The cancellation
    /// shows as an outcome in the slot of the job.
    async fn cancelled(&self, sole: Option<&QueuedJob>) -> Option<()> {
        let job = sole.filter(|it| {
            let effect = &it.effects()[0];
            effect.effect_name().is_some() || effect.items().is_some()
        })?;
        let mut outcome = self.jobs.lock().slot(job.facts().id)?.outcome.subscribe();
        outcome.wait_for(Option::is_some).await.ok().map(drop)
    }

    /// Runs the function once.
    async fn attempt(
        &self,
        system: &System,
        jobs: &[(JobFacts, QueuedJob)],
    ) -> Result<StoredState, EffectError> {
        let limit = self.function.settings.timeout;
        let progress = Arc::new(Notify::new());
        let mut work = pin!(async {
            let inputs = self.inputs(system, jobs)?;
            let route = ItemRoute::of(system, &jobs[0].1.job, &progress);
            unthrottled((self.function.call)(system, inputs, route)?).await
        });
        let silence = async { while timeout(limit, progress.notified()).await.is_ok() {} };
        tokio::select! {
            biased;
            caught = poll_fn(|task| panics::poll_caught(work.as_mut(), task)) => {
                caught.map_err(|panic| EffectError::transient(format_args!("its function {panic}")))?
            }
            () = silence => Err(EffectError::transient(format_args!("it has not ended within {limit:?}"))),
        }
    }

    fn inputs(
        &self,
        system: &System,
        jobs: &[(JobFacts, QueuedJob)],
    ) -> Result<Inputs, EffectError> {
        let (types, mut inputs) = (self.function.stored.clone().in_system(system), Vec::new());
        for (_, job) in jobs {
            for effect in job.effects() {
                let data = effect.message.arguments.data();
                let converted = types.convert(data.ok_or_else(|| unreadable("it is damaged"))?);
                inputs.push((job.attempt(effect), converted.map_err(unreadable)?.1));
            }
        }
        Ok(inputs)
    }

    /// Turns a final failure into an answer (F4). Only an effect that was tried alone is given up.
    fn judge(
        &self,
        result: Result<StoredState, EffectError>,
        sole: Option<&QueuedJob>,
    ) -> (AttemptEnd, Result<StoredState, EffectError>) {
        let (Err(error), Some(job)) = (&result, sole) else {
            let end = result
                .as_ref()
                .map_or(AttemptEnd::Failed, |_| AttemptEnd::Succeeded);
            return (end, result);
        };
        let (effect, settings) = (&job.effects()[0], &self.function.settings);
        let EffectAttempt { key, age, .. } = job.attempt(effect);
        if !error.is_permanent && age < settings.give_up_after {
            return (AttemptEnd::Failed, result);
        }
        let was_doubted = effect.mark.number <= job.job.batch.doubted_up_to;
        let gave_up = GaveUp::new(key, error, error.may_have_happened || was_doubted);
        if effect.then().is_none() {
            let effect = settings.name;
            log_limited!(target: "quorate::dead_letter", WARN, "an effect was given up, and no method takes its answer", effect, gave_up = gave_up.to_string());
        }
        (AttemptEnd::GaveUp, Ok(gave_up.into_answer()))
    }

    fn publish(
        &self,
        attempt: &[(JobFacts, QueuedJob)],
        answer: &Result<StoredState, EffectError>,
        harmless: Harmless,
    ) {
        let mut jobs = self.jobs.lock();
        if answer.as_ref().is_err_and(|it| !it.may_have_happened) {
            for (effect, lease) in harmless {
                self.harmless.insert(effect, lease.as_ref());
            }
        }
        for (facts, job) in attempt {
            let last = job.effects().last().map_or(0, |it| it.mark.number);
            let outcome = match answer {
                Ok(answer) => Ok((last, answer.clone())),
                Err(error) if error.may_have_happened => Err(BatchFailure {
                    attempted_up_to: Some(last),
                    ..BatchFault::Transient.because(&error.reason)
                }),
                Err(error) => Err(BatchFault::WithoutEffect.because(&error.reason)),
            };
            let mut kept_bytes = None;
            // A job that was cancelled has its outcome already.
            if let Some(slot) = jobs.slot(facts.id)
                && slot.outcome.borrow().is_none()
            {
                slot.running_since = None;
                slot.outcome.send_replace(Some(outcome));
                kept_bytes = answer.as_ref().ok().map(|it| it.bytes.len());
            }
            jobs.end_attempt(*facts, kept_bytes);
        }
    }
}

impl QueuedJob {
    /// Notes the start of an attempt. Returns false if the job must not be attempted now.
    fn begin(&self, slot: &mut JobSlot) -> bool {
        let EffectJob { lease, sender, .. } = &self.job;
        let is_cancelled = slot.outcome.borrow().is_some();
        if is_cancelled
            || slot.outcome.is_closed()
            || lease.as_ref().is_some_and(|it| !it.is_valid())
        {
            return false;
        }
        // No attempt begins during a move, unless a caller waits at a reply port of the actor: the
        // move waits for that reply, which may depend on this effect.
        let has_caller = || {
            let sender = sender.as_ref().and_then(WeakHeaderRef::upgrade);
            sender.is_some_and(|it| it.has_open(WorkKind::Port))
        };
        if lease.as_ref().is_some_and(Lease::is_moving) && !has_caller() {
            let held = BatchFault::WithoutEffect.because("its actor is about to move");
            slot.outcome.send_replace(Some(Err(held)));
            return false;
        }
        slot.running_since = Some(Instant::now());
        true
    }

    fn effects(&self) -> &[Arc<UnsentMessage>] {
        &self.job.batch.messages[..self.count]
    }

    fn facts(&self) -> JobFacts {
        let first = self.effects()[0].mark;
        JobFacts {
            id: (
                first.life,
                first.number,
                self.job.lease.as_ref().map_or(0, Lease::epoch),
            ),
            effects: self.count,
            bytes: self.effects().iter().map(|it| it.size()).sum(),
            is_retry: self.job.batch.is_retry,
        }
    }

    fn attempt(&self, effect: &UnsentMessage) -> EffectAttempt {
        let age = self.job.now.saturating_sub(saved_at(effect.mark.number));
        let (key, number) = (effect.effect.as_ref()).map_or(("", 0), |it| (&it.key, it.sequence));
        EffectAttempt {
            key: key.to_owned(),
            age: Duration::from_millis(age) + self.since.elapsed(),
            number,
        }
    }
}
