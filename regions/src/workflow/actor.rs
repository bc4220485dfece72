//! [`WorkflowActor`]: the keyed actor that runs one workflow. After each event, such as a signal or
//! the answer of a step, it replays the workflow's function. It then saves the event and all
//! resulting work in a single write (Y1).
//!
//! The actor has a single reminder, which wakes it for its next timer, for the next try after a
//! stall, or for its deletion. The node's status learns of a stall or a long overdue call from the
//! name of that reminder.
//!
//! A workflow *stalls* when it cannot go on until a problem is fixed, such as a panic in its
//! function.

use std::sync::Arc;

use quorate::HandlerError;
use quorate::durable::{ReadError, SaveError, Saving, Table};
use quorate::host::{AnyAnswer, AnyValue, RefName, SavedTrace};
use quorate::prelude::*;
use quorate::streams::{Events, Position};
use tracing::Span;

use super::WorkflowCode;
use super::driver::{RunInput, WritePlan, plan};
use super::history::{
    Entry, HistoryEvent, RefusedStep, Stage, StepAnswer, StepKind, Summary, WorkflowStatus,
};
use super::replay::{HISTORY_BYTES_MAX, StepWork};
use super::shown::{HistoryEntry, json};
use super::step::without_cluster;
use crate::mutations::Mutation;
use crate::records::WallTime;
use crate::report::{OVERDUE_CALL, STALLED_WORKFLOW};
use crate::sharding::Index;

/// The history of the workflow. Small entries of one write share a row, because the cost of
/// starting the actor depends mostly on the number of rows.
static HISTORY: Table<u64, Vec<Entry>> = Table::new("history");
/// The index with a row for each workflow that has not ended. The row's key is 1 if the workflow
/// has stalled, and otherwise 0.
pub(crate) static OPEN: Index<u8, ()> = Index::new("open");

/// The name of the reminder of a workflow without a problem.
const WAKE: &str = "quorate.workflow.wake";
/// The stored name of the method that takes the answers of steps.
const ANSWERED: &str = "answered";
/// The status reports a call that has had no reply for this long. This is also the longest pause
/// between two tries of a stalled workflow. In both cases the reminder fires at least this often,
/// so after a fail-over, the next holder learns of the problem within this time.
const MINUTE_MS: u64 = 60_000;
const STALL_PAUSE_MIN_MS: u64 = 4_096;
/// The most entries in a row. Two neighbouring entries share a row only if their values together
/// have at most `SHARED_ROW_BYTES`. Both limits keep a row far below the size limit for a value of
/// a table.
const ROW_ENTRIES_MAX: usize = 4;
const SHARED_ROW_BYTES: usize = 8 << 10;
const SIGNALS_MAX: usize = 1_000;
/// The most stalls that are recorded in a history. The summary always has the present stall.
const STALLS_MAX: usize = 100;
/// The longest reason for a stall. It is limited because it becomes part of the reminder's name.
const REASON_BYTES_MAX: usize = 220;
/// The size at which a page of the history is full.
const PAGE_BYTES: usize = 1 << 20;

/// Identifies a step by the start time of its workflow and by the step's name. The start time
/// distinguishes the workflow from earlier workflows with the same id.
type StepId = (u64, String);

/// The actor behind each workflow. Programs reach it through a [`WorkflowRef`](super::WorkflowRef).
#[actor(stop_after_idle = "10s")]
pub struct WorkflowActor {
    #[autosaved]
    summary: Summary,
    /// A copy of the table. After a turn that was undone, it may have further entries at its end.
    history: Vec<Entry>,
    code: Arc<WorkflowCode>,
}

impl WorkflowActor {
    /// Returns whether these names mean a request to a workflow whose repetition changes nothing.
    #[cfg(feature = "gateway")]
    pub(crate) fn is_safe_to_repeat(actor: &str, method: &str) -> bool {
        actor == <Self as Actor>::NAME && matches!(method, "start" | "cancel")
    }
}

#[actor(name = "quorate-regions::Workflow")]
impl WorkflowActor {
    #[init]
    async fn load(code: Arc<WorkflowCode>, cx: &mut Context<Self>) -> Result<Self, ReadError> {
        // All rows are wanted. The limit is set only because a query with a limit starts with a
        // large page, which saves round trips.
        let rows = cx.range(HISTORY, ..).limit(usize::MAX).collect().await?;
        let history = rows.into_iter().flat_map(|it| it.1).collect();
        Ok(Self {
            summary: Summary::default(),
            history,
            code,
        })
    }

    pub fn start(
        &mut self,
        input: Result<AnyValue, String>,
        cx: &mut Context<Self>,
    ) -> Result<bool, HandlerError> {
        let input = input.map_err(|why| HandlerError::new(413, format!("the input {why}")))?;
        if let Some(HistoryEvent::Started { input: first }) =
            self.saved().first().map(|it| &it.event)
        {
            let json = |it| (self.code.input_as_json)(cx.system(), it, self.code.settings.name);
            if *first == input || json(first).is_some_and(|it| Some(it) == json(&input)) {
                return Ok(false);
            }
            return Err(HandlerError::new(
                409,
                "a workflow with this id has another input",
            ));
        }
        (self.summary.started_at, self.summary.trace) = (now(cx), SavedTrace::current());
        self.write(Some(HistoryEvent::Started { input }), false, cx);
        Ok(true)
    }

    pub fn signal(
        &mut self,
        signal: String,
        value: Result<AnyValue, String>,
        cx: &mut Context<Self>,
    ) -> Result<bool, HandlerError> {
        let value = value.map_err(|why| HandlerError::new(413, format!("the signal {why}")))?;
        if !self.code.settings.signal_names().contains(&&*signal) {
            let why = format!("the workflow takes no signal `{signal}`; add it by `.signals(..)`");
            return Err(HandlerError::new(400, why));
        }
        if self.status()?.stage.has_ended() {
            return Ok(false);
        }
        let events = self.saved().iter().map(|it| &it.event);
        let signals = events
            .clone()
            .filter(|it| matches!(it, HistoryEvent::Signalled { .. }));
        if signals.count() >= SIGNALS_MAX
            || events.map(HistoryEvent::size).sum::<usize>() >= HISTORY_BYTES_MAX
        {
            let why = "a workflow takes at most 1,000 signals, and a history of 8 MiB";
            return Err(HandlerError::new(409, why));
        }
        self.write(Some(HistoryEvent::Signalled { signal, value }), false, cx);
        Ok(true)
    }

    pub fn cancel(&mut self, cx: &mut Context<Self>) -> Result<bool, HandlerError> {
        if self.status()?.stage.has_ended() || self.summary.is_committed {
            return Ok(false);
        }
        if !std::mem::replace(&mut self.summary.is_cancelled, true) {
            self.write(Some(HistoryEvent::CancelRequested), false, cx);
        }
        Ok(true)
    }

    pub fn status(&self) -> Result<WorkflowStatus, HandlerError> {
        if self.saved().is_empty() {
            return Err(HandlerError::new(404, NO_WORKFLOW));
        }
        Ok(WorkflowStatus {
            stage: self.summary.stage,
            open_steps: self.summary.open_steps.clone(),
            problem: self.summary.stall.clone().map(|it| it.0),
        })
    }

    /// Returns the entries after so many. Only the page after the last one is empty.
    pub fn history_page(&self, skipped: u64) -> Result<Vec<HistoryEntry>, HandlerError> {
        self.status()?;
        let (history, mut bytes) = (self.saved(), 0);
        let entries = history
            .iter()
            .skip(skipped as usize)
            .map(|it| HistoryEntry::of(it, history));
        let page = entries.take_while(|it| {
            let has_room = bytes < PAGE_BYTES;
            bytes += it.step.len() + it.detail.len();
            has_room
        });
        Ok(page.collect())
    }

    pub async fn events(&self, after: Position, cx: &mut Context<Self>) -> Events<Vec<Entry>> {
        match cx.last_number(HISTORY) {
            0 => Events::refused(NO_WORKFLOW),
            last => cx.events(HISTORY, after, last).await,
        }
    }

    pub(crate) fn answered(&mut self, step: StepId, answer: AnyAnswer, cx: &mut Context<Self>) {
        let (started_at, step) = step;
        let Some(must_succeed) = self
            .open_step(&step)
            .filter(|_| started_at == self.summary.started_at)
        else {
            return;
        };
        let answer = match answer {
            AnyAnswer::Value(value) => Ok(StepAnswer::Value(value)),
            AnyAnswer::Error(error) if must_succeed => {
                Err(format!("the compensation {step:?} fails: {}", json(&error)))
            }
            AnyAnswer::Error(error) => Ok(StepAnswer::Error(error)),
            AnyAnswer::Refusal(why) => Err(format!("the step {step:?} is refused: {why}")),
        };
        self.summary.refused.retain(|it| it.step != step);
        match answer {
            Ok(answer) => {
                self.summary.open_steps.retain(|it| *it != step);
                self.write(Some(HistoryEvent::Ended { step, answer }), false, cx);
            }
            Err(why) => {
                let (why, is_repeated) = (shortened(why), false);
                self.summary.refused.push(RefusedStep {
                    step,
                    why,
                    is_repeated,
                });
                self.write(None, false, cx);
            }
        }
    }

    pub(crate) fn wake(&mut self, cx: &mut Context<Self>) {
        if self.summary.stage.has_ended() {
            cx.forget().stage();
        } else if !self.saved().is_empty() {
            self.write(None, true, cx);
        }
    }
}

const NO_WORKFLOW: &str = "there is no workflow with this id";

impl WorkflowActor {
    fn saved(&self) -> &[Entry] {
        &self.history[..self.history.len().min(self.summary.entries as usize)]
    }

    /// Returns the `must_succeed` flag of the call or effect called `name`. Returns `None` unless
    /// such a step has begun and has not ended.
    fn open_step(&self, name: &str) -> Option<bool> {
        let last = self.saved().iter().map(|it| &it.event).rfind(|event| {
            matches!(event, HistoryEvent::Began { step, .. } | HistoryEvent::Ended { step, .. } if step == name)
        });
        match last? {
            HistoryEvent::Began {
                kind: StepKind::Call { must_succeed, .. } | StepKind::Effect { must_succeed, .. },
                ..
            } => Some(*must_succeed),
            _ => None,
        }
    }

    /// Adds `event` to the history, replays the function, and stages the event together with the
    /// resulting work. If the replay stalls, none of its work is staged, but the event still is
    /// (Y10). With `repeats`, the steps that were refused are tried again.
    fn write(&mut self, event: Option<HistoryEvent>, repeats: bool, cx: &mut Context<Self>) {
        let (now, name) = (now(cx), self.code.settings.name);
        self.history.truncate(self.saved().len());
        self.history
            .extend(event.map(|event| Entry { at: now, event }));
        let with_event = self.history.len();
        let trace = self.summary.trace.as_ref();
        let span = trace.map_or_else(Span::none, |it| it.span(name, "replay"));
        let input = RunInput {
            code: &self.code,
            system: cx.system(),
            id: cx.key().unwrap_or_default(),
            place: crate::sharding::RefNames::place_of(cx),
            now,
            refused: &self.summary.refused,
            repeats,
        };
        let planned = span.in_scope(|| plan(&input, &mut self.history));
        let _span = span.enter();
        if let Err(why) = planned.and_then(|it| self.stage_plan(it, now, cx)) {
            self.history.truncate(with_event);
            let (reminder, due) = self.stall(why, now, cx);
            self.remind(reminder, Some(due), cx);
        }
    }

    fn stage_plan(
        &mut self,
        plan: WritePlan,
        now: u64,
        cx: &mut Context<Self>,
    ) -> Result<(), String> {
        let name = RefName::without_key(cx).map_or("", without_cluster);
        let owner = [name, cx.key().unwrap_or_default()].map(str::to_owned);
        let mut saving = self.stage_entries(cx);
        let mut repeated = Vec::new();
        for (step, work) in plan.work {
            let id = AnyValue::of::<StepId>(&(self.summary.started_at, step.clone()));
            let id = id.expect("a number and a text can be encoded");
            saving = match work {
                StepWork::Call(call) => saving.send_encoded(call.then_undecoded(ANSWERED, id)),
                StepWork::Send(message) => saving.send_encoded(message),
                StepWork::Effect(effect) => saving.run_unsaved(effect.then_undecoded(
                    ANSWERED,
                    id,
                    effect_key(&owner, &step),
                )),
                StepWork::Value(_) | StepWork::Nothing => saving,
            };
            repeated.push(step);
        }
        saving.checked().map_err(reason)?.stage();
        self.summary.entries = self.history.len() as u64;
        let mut refused = std::mem::take(&mut self.summary.refused);
        refused.retain(|it| self.open_step(&it.step).is_some());
        for it in &mut refused {
            it.is_repeated |= repeated.contains(&it.step);
        }
        let refusal = refused.first().map(|it| it.why.clone());
        let summary = &mut self.summary;
        (summary.refused, summary.open_steps) = (refused, plan.open_steps);
        (summary.stage, summary.is_committed) = (plan.stage, plan.is_committed);
        summary.stall.take_if(|_| refusal.is_none());
        let (reminder, due) = match (refusal, plan.oldest_call) {
            (Some(why), _) => self.stall(why, now, cx),
            _ if plan.stage.has_ended() => (
                WAKE.to_owned(),
                WallTime(now).after(self.code.settings.keep_for).0,
            ),
            (None, Some((_, began))) if now < began + MINUTE_MS => {
                (WAKE.to_owned(), began + MINUTE_MS)
            }
            (None, Some((step, _))) => (
                format!("{OVERDUE_CALL}{}", shortened(step)),
                now + MINUTE_MS,
            ),
            (None, None) => (WAKE.to_owned(), u64::MAX),
        };
        let due = due.min(plan.due.unwrap_or(u64::MAX));
        self.remind(reminder, (due < u64::MAX).then_some(due), cx);
        Ok(())
    }

    /// Stages a stall. Returns the name and the time of the reminder for the next try.
    fn stall(&mut self, why: String, now: u64, cx: &mut Context<Self>) -> (String, u64) {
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
        let (since, reminder) = (
            before.map_or(now, |it| it.1),
            format!("{STALLED_WORKFLOW}{why}"),
        );
        (self.summary.stage, self.summary.stall) = (Stage::Stalled, Some((why, since)));
        // Compute the time of the next try from the beginning of the stall, and not from now.
        // Otherwise each new event would postpone the try.
        let next = match now.saturating_sub(since) + 1 {
            age @ ..MINUTE_MS => age.next_power_of_two().max(STALL_PAUSE_MIN_MS),
            age => age.next_multiple_of(MINUTE_MS),
        };
        (reminder, since + next)
    }

    /// Returns a write that appends the entries which are not yet in the table `HISTORY`, and
    /// cancels the present reminder.
    fn stage_entries<'c>(&self, cx: &'c mut Context<Self>) -> Saving<'c, Self> {
        let saving = cx.cancel_reminder(&self.summary.reminder);
        let new = &self.history[self.saved().len()..];
        let small = |a: &Entry, b: &Entry| a.event.size() + b.event.size() <= SHARED_ROW_BYTES;
        let rows = new
            .chunk_by(small)
            .flat_map(|it| it.chunks(ROW_ENTRIES_MAX));
        rows.fold(saving, |saving, row| saving.append(HISTORY, &row.to_vec()))
    }

    fn remind(&mut self, name: String, due: Option<u64>, cx: &mut Context<Self>) {
        if let Some(due) = due {
            cx.remind_at(&name, |me| me.wake(), WallTime(due).into())
                .stage();
        }
        self.summary.reminder = name;
    }
}

impl Summary {
    /// Returns the row in the index [`OPEN`].
    pub(crate) fn row(&self) -> Option<(u8, ())> {
        let is_open = self.started_at > 0 && !self.stage.has_ended();
        is_open.then_some(((self.stage == Stage::Stalled).into(), ()))
    }
}

fn now(cx: &Context<WorkflowActor>) -> u64 {
    WallTime::from(cx.now()).0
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
        SaveError::Failed(why) => why,
        SaveError::TooLarge(limit) => format!(
            "the steps that it begins at once exceed the limit of {} KiB for one write; begin fewer",
            limit >> 10
        ),
        error => error.to_string(),
    }
}

fn shortened(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(REASON_BYTES_MAX));
    text
}
