//! Replays a workflow after an event, and stages the event with all resulting work (Y1, Y10).

use std::mem::take;
use std::time::Duration;

use quorate::durable::{SaveError, Saving};
use quorate::host::{AnyValue, RefName, store_of};
use quorate::prelude::*;
use tracing::Span;

use super::{HISTORY, WorkflowActor, now};
use crate::mutations::Mutation;
use crate::records::WallTime;
use crate::report::ActorProblem;
use crate::sharding::{KeyStore, RefNames};
use crate::workflow::driver::{RunInput, plan};
use crate::workflow::history::{Entry, HistoryEvent, StepId};
use crate::workflow::metrics;
use crate::workflow::plan::WritePlan;
use crate::workflow::replay::Replay;
use crate::workflow::rules::{Accepts, ReplayRules};
use crate::workflow::shown::json;
use crate::workflow::summary::Stage;
use crate::workflow::upgrade::is_upgraded;
use crate::workflow::work::{StepWork, without_cluster};
use crate::workflow_orders::Ending;

/// The name of the reminder.
const WAKE: &str = "quorate.workflow.wake";
/// The stored names of the methods that take the answers of steps, and the replies of children.
const ANSWERED: &str = "answered";
const CHILD_REPLIED: &str = "child_replied";
/// The status reports a call that has had no reply for this long. This is also the longest pause
/// between two tries of a stalled workflow. In both cases the reminder fires at least this often,
/// so after a fail-over, the next holder learns of the problem within this time.
const MINUTE_MS: u64 = 60_000;
const STALL_PAUSE_MIN_MS: u64 = 4_096;
/// The shortest and the longest pause before a parent checks that its children still exist.
const CHILD_CHECK_MIN_MS: u64 = 65_536;
const DAY_MS: u64 = 24 * 60 * MINUTE_MS;
/// The most entries in a row. Two neighbouring entries share a row only if their values together
/// have at most `SHARED_ROW_BYTES`. Both limits keep a row far below the size limit for a value of
/// a table.
const ROW_ENTRIES_MAX: usize = 4;
const SHARED_ROW_BYTES: usize = 8 << 10;
/// The most stalls that are recorded in a history. The summary always has the present stall.
const STALLS_MAX: usize = 100;
const REASON_BYTES_MAX: usize = 500;

/// The cause of a replay.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    Event,
    /// The reminder has come, so the refused steps are tried again.
    Wake,
    /// An operator accepts that the function differs from the history.
    Acceptance(Accepts),
}

impl WorkflowActor {
    /// Adds `event` to the history, replays the function, and stages the event together with the
    /// resulting work. If the replay stalls, none of its work is staged, but the event still is
    /// (Y10).
    pub(super) fn write(
        &mut self,
        event: Option<HistoryEvent>,
        cause: Cause,
        cx: &mut Context<Self>,
    ) {
        self.add(event, cx);
        self.write_added(cause, cx);
    }

    /// Adds an event to the saved history, without staging it.
    pub(super) fn add(&mut self, event: Option<HistoryEvent>, cx: &Context<Self>) {
        let at = now(cx);
        self.history.truncate(self.saved().len());
        self.history.extend(event.map(|event| Entry { at, event }));
    }

    /// As [`write`](Self::write), for the events that were added already.
    pub(super) fn write_added(&mut self, cause: Cause, cx: &mut Context<Self>) {
        self.review_cancel(cx);
        let (now, with_event) = (now(cx), self.history.len());
        let trace = self.summary.trace.as_ref();
        let span = trace.map_or_else(Span::none, |it| it.span(self.code.settings.name, "replay"));
        let _span = span.enter();
        let staged = (self.replay(cause, cx)).and_then(|it| self.stage_plan(it, cause, cx));
        if let Err(why) = staged {
            self.history.truncate(with_event);
            let saved = self.summary.entries;
            let due = self.stall(why, now, cx);
            self.summary.unreplayed += self.summary.entries - saved;
            self.remind(Some(due), cx);
            self.report(None, cx);
        }
        self.end_cancel_if_too_late();
        let is_running = self.summary.stage == Stage::Running;
        self.running = is_running.then(|| self.code.admission.running());
    }

    /// Returns the plan that a write would have now, and leaves the history as it is.
    pub(super) fn try_replay(&mut self, cx: &Context<Self>) -> Result<WritePlan, String> {
        let entries = self.history.len();
        let plan = self.replay(Cause::Event, cx);
        self.history.truncate(entries);
        plan
    }

    /// Shows the steps in the history to `look`, which may add events.
    pub(super) fn with_steps<T>(
        &mut self,
        cx: &Context<Self>,
        look: impl FnOnce(&mut Replay) -> T,
    ) -> T {
        let rules = ReplayRules {
            now: now(cx),
            refused: &self.summary.refused,
            parent_undoes: self.summary.parent_undoes,
            ..ReplayRules::default()
        };
        let mut replay = Replay::new(take(&mut self.history), rules);
        let result = look(&mut replay);
        self.history = replay.history;
        result
    }

    fn replay(&mut self, cause: Cause, cx: &Context<Self>) -> Result<WritePlan, String> {
        let added = self.history.len() - self.saved().len();
        let input = RunInput {
            code: &self.code,
            system: cx.system(),
            id: cx.key().unwrap_or_default(),
            place: RefNames::place_of(cx),
            rules: ReplayRules {
                now: now(cx),
                refused: &self.summary.refused,
                unreplayed: self.summary.unreplayed as usize + added,
                is_upgraded: is_upgraded(cx),
                repeats: cause == Cause::Wake,
                accepts: match cause {
                    Cause::Acceptance(accepts) => accepts,
                    Cause::Event | Cause::Wake => Accepts::Nothing,
                },
                awaits_cancel: self.summary.awaits_cancel,
                parent_undoes: self.summary.parent_undoes,
            },
        };
        plan(&input, &mut self.history)
    }

    fn stage_plan(
        &mut self,
        mut plan: WritePlan,
        cause: Cause,
        cx: &mut Context<Self>,
    ) -> Result<(), String> {
        let (begun, now) = (self.stage_work(&mut plan, cx)?, now(cx));
        self.summary.entries = self.history.len() as u64;
        let mut refused = take(&mut self.summary.refused);
        refused.retain(|it| plan.still_refused.contains(&it.step));
        for it in &mut refused {
            it.is_repeated |= begun.contains(&it.step);
        }
        let lost_child = self.lost_child(&plan);
        let refusal = refused.first().map(|it| it.why.clone()).or(lost_child);
        let summary = &mut self.summary;
        (summary.refused, summary.open_steps) = (refused, take(&mut plan.open_steps));
        (summary.stage, summary.is_committed) = (plan.stage, plan.is_committed);
        (summary.is_over, summary.refuses_cancel) = (plan.is_over, plan.refuses_cancel);
        summary.unreplayed = 0;
        summary.stall.take_if(|_| refusal.is_none());
        let (due, overdue) = match (refusal, plan.oldest_call.take()) {
            (Some(why), _) => (self.stall(why, now, cx), None),
            _ if plan.stage.has_ended() => (self.end(&plan, now, cx), None),
            (None, Some((_, began))) if now < began + MINUTE_MS => (began + MINUTE_MS, None),
            (None, Some((step, _))) => (now + MINUTE_MS, Some(step)),
            (None, None) => (u64::MAX, None),
        };
        let child_check = (plan.children.first())
            .map(|(_, began, _)| next_try(*began, now, CHILD_CHECK_MIN_MS, DAY_MS));
        let due = plan.due.into_iter().chain(child_check).fold(due, u64::min);
        if cause == Cause::Wake {
            self.check_children(plan.children, cx);
        }
        self.remind((due < u64::MAX).then_some(due), cx);
        self.report(overdue, cx);
        Ok(())
    }

    /// Stages the new entries and the work of a plan, or nothing. Returns the steps that begin.
    fn stage_work(
        &mut self,
        plan: &mut WritePlan,
        cx: &mut Context<Self>,
    ) -> Result<Vec<String>, String> {
        let name = RefName::without_key(cx).map_or("", without_cluster);
        let owner = [name, cx.key().unwrap_or_default()].map(str::to_owned);
        let started_at = self.summary.started_at;
        let id = |step: &str| {
            let id = AnyValue::of::<StepId>(&(started_at, step.to_owned()));
            id.expect("a number and a text can be encoded")
        };
        let outcome = plan.stage.has_ended().then(|| self.outcome_for_parent(cx));
        let (mut saving, mut begun, mut reads) = (self.stage_entries(cx), Vec::new(), Vec::new());
        for (step, work) in take(&mut plan.work) {
            begun.push(step.clone());
            saving = match work {
                StepWork::Call(call) => {
                    let timed = self.code.admission.begin_call(&call);
                    self.calls.extend(timed.map(|it| (step.clone(), it)));
                    saving.send_encoded(call.then_undecoded(ANSWERED, id(&step)))
                }
                StepWork::Send(message) => saving.send_encoded(message),
                StepWork::Effect(effect) => {
                    let key = effect_key(&owner, &step);
                    saving.run_unsaved(effect.then_undecoded(ANSWERED, id(&step), key))
                }
                StepWork::Child(child) => {
                    saving.send_encoded(child.start.then_undecoded(CHILD_REPLIED, id(&step)))
                }
                StepWork::Read(read) => {
                    reads.push((step, read));
                    saving
                }
                StepWork::Value(_) | StepWork::Choice(_) | StepWork::Nothing => saving,
            };
        }
        for (step, cancel) in take(&mut plan.recalled) {
            saving = match cancel {
                Some(call) => saving.send_encoded(call.then_undecoded(CHILD_REPLIED, id(&step))),
                None => saving.withdraw_effect(id(&step)),
            };
        }
        let saving = outcome
            .flatten()
            .into_iter()
            .fold(saving, Saving::send_encoded);
        saving.checked().map_err(reason)?.stage();
        for (step, read) in reads {
            let id = (started_at, step.clone());
            // A read that finds no room begins again with the next reminder.
            if !self.reading.contains(&step) && cx.pipe(read, |me, it| me.answered(id, it)).is_ok()
            {
                self.reading.insert(step);
            }
        }
        Ok(begun)
    }

    /// Notes the end of the workflow, and returns the time of its deletion.
    fn end(&mut self, plan: &WritePlan, now: u64, cx: &Context<Self>) -> u64 {
        let kind = self.code.settings.name;
        let duration = Duration::from_millis(now.saturating_sub(self.summary.started_at));
        metrics::ended(kind, plan.stage, duration);
        for signal in &plan.left_signals {
            let id = cx.key().unwrap_or_default();
            metrics::signal_left(kind, id, signal, "the workflow has ended");
        }
        self.summary.ended_at = now;
        if let Some(HistoryEvent::Failed { error }) = self.history.last().map(|it| &it.event) {
            self.summary.failure = shortened(json(error));
        }
        WallTime(now).after(self.code.settings.keep_for).0
    }

    /// Stages a stall. Returns the time of the next try.
    fn stall(&mut self, why: String, now: u64, cx: &mut Context<Self>) -> u64 {
        let (why, before) = (shortened(why), self.summary.stall.take());
        let stalls = self
            .history
            .iter()
            .filter(|it| matches!(it.event, HistoryEvent::Stalled { .. }));
        if before.as_ref().is_none_or(|it| it.0 != why) && stalls.count() < STALLS_MAX {
            let event = HistoryEvent::Stalled { why: why.clone() };
            self.history.push(Entry { at: now, event });
        }
        self.stage_entries(cx).stage();
        self.summary.entries = self.history.len() as u64;
        if before.is_none() {
            metrics::stalled(self.code.settings.name);
        }
        let since = before.map_or(now, |it| it.1);
        (self.summary.stage, self.summary.stall) = (Stage::Stalled, Some((why, since)));
        next_try(since, now, STALL_PAUSE_MIN_MS, MINUTE_MS)
    }

    /// Tells the status of this node about the workflow. `overdue` is a call that has had no reply
    /// for long.
    pub(super) fn report(&self, overdue: Option<String>, cx: &Context<Self>) {
        let Some(store) = store_of::<_, KeyStore>(cx) else {
            return;
        };
        let has_failed = self.summary.ending() == Some(Ending::FailedAfterCommit);
        store.note_problems([
            (
                ActorProblem::WorkflowStalled,
                self.summary.stall.clone().map(|it| it.0),
            ),
            (ActorProblem::WorkflowFailed, has_failed.then(String::new)),
            (ActorProblem::CallOverdue, overdue),
        ]);
    }

    /// Returns a write that appends the entries which are not yet in the table `HISTORY`, and
    /// cancels the present reminder.
    pub(super) fn stage_entries<'c>(&self, cx: &'c mut Context<Self>) -> Saving<'c, Self> {
        let saving = cx.cancel_reminder(&self.summary.reminder);
        let new = &self.history[self.saved().len()..];
        let small = |a: &Entry, b: &Entry| a.event.size() + b.event.size() <= SHARED_ROW_BYTES;
        let rows = new
            .chunk_by(small)
            .flat_map(|it| it.chunks(ROW_ENTRIES_MAX));
        rows.fold(saving, |saving, row| saving.append(HISTORY, &row.to_vec()))
    }

    pub(super) fn remind(&mut self, due: Option<u64>, cx: &mut Context<Self>) {
        if let Some(due) = due {
            cx.remind_at(WAKE, |me| me.wake(), WallTime(due).into())
                .stage();
        }
        WAKE.clone_into(&mut self.summary.reminder);
    }
}

/// Returns the time of the next try, after pauses that double from `min` up to about `max`. It
/// counts from `since` and not from now, because each event would otherwise postpone the try.
fn next_try(since: u64, now: u64, min: u64, max: u64) -> u64 {
    let age = now.saturating_sub(since) + 1;
    if age < max {
        return since + age.next_power_of_two().max(min);
    }
    since + age.next_multiple_of(max)
}

/// Returns the idempotency key of a step's effect, as a UUID of version 8. The same step must
/// always get the same key, so this computation must never change (Y5).
fn effect_key([name, id]: &[String; 2], step: &str) -> String {
    let step = if Mutation::KeyLacksStep.is_planted() {
        ""
    } else {
        step
    };
    let text = format!("{name}\0{}\0{id}{step}", id.len());
    let hash = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    let bits = hash.as_ref()[..16]
        .iter()
        .fold(0, |bits, it| bits << 8 | u128::from(*it));
    let mut key = format!("{:032x}", bits & !(0xf << 76 | 3 << 62) | 8 << 76 | 2 << 62);
    for at in [20, 16, 12, 8] {
        key.insert(at, '-');
    }
    key
}

fn reason(error: SaveError) -> String {
    match error {
        SaveError::TooLarge(limit) => format!(
            "the steps that it begins at once exceed the limit of {} KiB for one write; begin fewer",
            limit >> 10
        ),
        error => error.into_reason(),
    }
}

pub(super) fn shortened(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(REASON_BYTES_MAX));
    text
}
