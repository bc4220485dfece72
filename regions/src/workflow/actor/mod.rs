//! [`WorkflowActor`]: the keyed actor that runs one workflow. After each event, such as a signal or
//! the answer of a step, it replays the workflow's function. It then saves the event and all
//! resulting work in a single write (Y1).
//!
//! - This file has the messages, and the starts and ends.
//! - `writing`: the replay after an event, and its write.
//! - `children`: the messages between a parent and its children.
//! - `signals`, `cancelling`, `mending`: the requests of callers and of operators.
//!
//! The actor has a single reminder, which wakes it for its next timer, for the next try after a
//! stall, or for its deletion. A workflow *stalls* when it cannot go on until a problem is fixed,
//! such as a panic in its function.

mod cancelling;
mod children;
mod mending;
mod signals;
mod writing;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate::durable::{GaveUp, ReadError, SaveError, Table};
use quorate::host::{AnyAnswer, AnyValue, MessageOrigin, SavedTrace, origin_of_turn, store_of};
use quorate::prelude::*;
use quorate::streams::{Events, Position};
use quorate::{CallError, HandlerError};

use self::children::calling_parent;
use self::writing::{Cause, shortened};
use super::admission::{RunningWorkflow, TimedCall};
use super::history::{
    Entry, HistoryEvent, Parent, StepAnswer, StepId, StepKind, StepNote, start_of,
};
use super::shown::{HistoryEntry, json};
use super::summary::{RefusedStep, Summary, WorkflowStatus};
use super::upgrade::is_upgraded;
use super::{WorkflowCode, metrics};
use crate::mutations::Mutation;
use crate::records::WallTime;
use crate::sharding::KeyStore;
use crate::workflow_orders::{Ending, Mending};

/// The history of the workflow. Small entries of one write share a row, because the cost of
/// starting the actor depends mostly on the number of rows.
static HISTORY: Table<u64, Vec<Entry>> = Table::new("history");

/// The time for which the id of a deleted workflow cannot be started again. Until then, a provider
/// may know the keys of its effects, and a sender may repeat its signals.
const ID_KEPT: Duration = Duration::from_hours(30 * 24);
/// The size at which a page of the history is full.
const PAGE_BYTES: usize = 1 << 20;
const NO_WORKFLOW: &str = "there is no workflow with this id";

type Reply<T> = Result<T, HandlerError>;

/// The actor behind each workflow. Programs reach it through a [`WorkflowRef`](super::WorkflowRef).
#[actor(stop_after_idle = "10s")]
pub struct WorkflowActor {
    #[autosaved]
    summary: Summary,
    /// A copy of the table. After a turn that was undone, it may have further entries at its end.
    history: Vec<Entry>,
    code: Arc<WorkflowCode>,
    /// The callers of a cancellation that waits for the answer of a step.
    cancellers: Vec<ReplyPort<Reply<bool>>>,
    /// The steps whose reads run.
    reading: BTreeSet<String>,
    /// Set while the workflow counts towards the admission of starts.
    running: Option<RunningWorkflow>,
    /// The calls that this actor has begun, by their steps.
    calls: BTreeMap<String, TimedCall>,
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
            cancellers: Vec::new(),
            reading: BTreeSet::new(),
            running: None,
            calls: BTreeMap::new(),
        })
    }

    pub async fn start(
        &mut self,
        input: Result<AnyValue, String>,
        cx: &mut Context<Self>,
    ) -> Result<bool, HandlerError> {
        // A durable start is work that has begun, and could not be refused.
        let is_new = self.summary.started_at == 0 && input.is_ok();
        if is_new && matches!(origin_of_turn(cx), MessageOrigin::Request) {
            self.running = self.code.admission.admit().await;
            if self.running.is_none() {
                store_of::<_, KeyStore>(cx).inspect(|it| it.note_overload());
                return Err(CallError::Busy.into());
            }
        }
        self.begin(input, None, cx)
    }

    pub fn signal(
        &mut self,
        signal: String,
        value: Result<AnyValue, String>,
        cx: &mut Context<Self>,
    ) -> Result<bool, HandlerError> {
        let value = value.map_err(|why| HandlerError::new(413, format!("the signal {why}")))?;
        self.take_signal(signal, value, cx)
    }

    pub fn cancel(&mut self, reply: ReplyPort<Result<bool, HandlerError>>, cx: &mut Context<Self>) {
        self.answer_cancel(reply, cx);
    }

    pub fn status(&self) -> Result<WorkflowStatus, HandlerError> {
        if !self.summary.exists() {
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
        if !self.summary.exists() {
            return Events::refused(NO_WORKFLOW);
        }
        cx.events(HISTORY, after, cx.last_number(HISTORY)).await
    }

    /// Carries out the order of an operator, and returns what it has done.
    pub(crate) fn mend(
        &mut self,
        order: Mending,
        cx: &mut Context<Self>,
    ) -> Result<String, HandlerError> {
        self.carry_out(order, cx)
    }

    /// Replays the function, and writes only if it stalls (Y13).
    pub(crate) fn recheck(&mut self, cx: &mut Context<Self>) -> Result<(), HandlerError> {
        let is_idle = !self.status()?.stage.has_ended() && self.summary.stall.is_none();
        self.add(None, cx);
        if is_idle && self.try_replay(cx).is_err() {
            self.write(None, Cause::Event, cx);
        } else if !is_idle {
            self.report(None, cx);
        }
        Ok(())
    }

    /// Starts the workflow for the parent that makes this durable call.
    pub(crate) fn start_child(
        &mut self,
        input: AnyValue,
        cx: &mut Context<Self>,
    ) -> Result<(), HandlerError> {
        self.start_for_parent(input, cx)
    }

    /// Cancels the workflow, if it is a child of the workflow that makes this durable call.
    /// `parent_undoes` says that the parent would then undo steps too.
    pub(crate) fn cancel_child(&mut self, parent_undoes: bool, cx: &mut Context<Self>) {
        if calling_parent(cx).is_ok_and(|it| self.parent() == Some(&it)) {
            self.summary.parent_undoes = parent_undoes;
            drop(self.request_cancel(cx));
        }
    }

    /// Replies with the status 404 unless the workflow is a child of this parent. If it has ended,
    /// it sends its outcome again.
    pub(crate) fn confirm_child(
        &mut self,
        parent: Parent,
        cx: &mut Context<Self>,
    ) -> Result<(), HandlerError> {
        if self.parent() != Some(&parent) {
            return Err(HandlerError::new(404, NO_WORKFLOW));
        }
        self.repeat_outcome(cx);
        Ok(())
    }

    /// Takes the step of the first child that has not confirmed that it exists.
    pub(crate) fn children_checked(&mut self, lost: Option<String>, cx: &mut Context<Self>) {
        if self.summary.is_open() && self.summary.lost_child != lost {
            self.summary.lost_child = lost;
            self.write(None, Cause::Event, cx);
        }
    }

    /// Takes the reply to `start_child` or `cancel_child`.
    pub(crate) fn child_replied(&mut self, step: StepId, reply: AnyAnswer, cx: &mut Context<Self>) {
        match reply {
            AnyAnswer::Value(_) | AnyAnswer::Unchanged(_) => {}
            AnyAnswer::Error(error) => self.answered(step, AnyAnswer::Refusal(json(&error)), cx),
            refusal @ AnyAnswer::Refusal(_) => self.answered(step, refusal, cx),
        }
    }

    pub(crate) fn child_ended(
        &mut self,
        step: StepId,
        (answer, is_half_done): (StepAnswer, bool),
        cx: &mut Context<Self>,
    ) {
        if self.awaited(&step).is_some() {
            let note = is_half_done.then_some(StepNote::HalfDone);
            self.end_step(step.1, note, answer, cx);
        }
    }

    pub(crate) fn answered(&mut self, step: StepId, answer: AnyAnswer, cx: &mut Context<Self>) {
        self.reading.remove(&step.1);
        (self.code.admission).note_answer(self.calls.remove(&step.1).as_ref());
        let Some(kind) = self.awaited(&step) else {
            return;
        };
        let (is_effect, must_succeed) =
            (matches!(kind, StepKind::Effect { .. }), kind.must_succeed());
        let step = step.1;
        let why = match answer {
            AnyAnswer::Value(value) => {
                return self.end_step(step, None, StepAnswer::Value(value), cx);
            }
            AnyAnswer::Unchanged(value) => {
                return self.end_step(step, None, StepAnswer::Unchanged(value), cx);
            }
            AnyAnswer::Error(error)
                if is_effect && GaveUp::of_any(&error).is_some_and(|it| it.is_cancelled()) =>
            {
                let note = StepNote::Withdrawn;
                return self.write(Some(HistoryEvent::Noted { step, note }), Cause::Event, cx);
            }
            AnyAnswer::Error(error) if must_succeed => {
                format!("the compensation {step:?} fails: {}", json(&error))
            }
            AnyAnswer::Error(error) => {
                return self.end_step(step, None, StepAnswer::Error(error), cx);
            }
            AnyAnswer::Refusal(why) => format!("the step {step:?} is refused: {why}"),
        };
        let (why, is_repeated) = (shortened(why), false);
        self.summary.refused.retain(|it| it.step != step);
        self.summary.refused.push(RefusedStep {
            step,
            why,
            is_repeated,
        });
        self.write(None, Cause::Event, cx);
    }

    pub(crate) async fn wake(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        if self.summary.is_open() {
            self.write(None, Cause::Wake, cx);
            return Ok(());
        }
        // The status must go on reporting such a failure, until an operator has seen to it.
        if self.summary.ending() == Some(Ending::FailedAfterCommit) {
            self.remind(Some(WallTime(now(cx)).after(ID_KEPT).0), cx);
            return Ok(());
        }
        self.report_early_signals(cx);
        let keeps_id = self.summary.exists() && is_upgraded(cx) && !Mutation::FreesIds.is_planted();
        cx.forget().stage();
        let rest = Summary {
            stage: self.summary.stage,
            started_at: self.summary.started_at,
            is_deleted: true,
            ..Summary::default()
        };
        self.summary = if keeps_id { rest } else { Summary::default() };
        self.report(None, cx);
        if keeps_id {
            self.remind(Some(WallTime(now(cx)).after(ID_KEPT).0), cx);
            cx.save(&self.summary).await?;
        }
        Ok(())
    }
}

impl WorkflowActor {
    fn saved(&self) -> &[Entry] {
        &self.history[..self.history.len().min(self.summary.entries as usize)]
    }

    fn parent(&self) -> Option<&Parent> {
        start_of(self.saved())?.1
    }

    fn begin(
        &mut self,
        input: Result<AnyValue, String>,
        parent: Option<Parent>,
        cx: &mut Context<Self>,
    ) -> Reply<bool> {
        let input = input.map_err(|why| HandlerError::new(413, format!("the input {why}")))?;
        if self.summary.is_deleted {
            return Ok(false);
        }
        if let Some((first, _)) = start_of(self.saved()) {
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
        metrics::started(self.code.settings.name);
        let parent = parent.map(Box::new);
        self.write(
            Some(HistoryEvent::Started { input, parent }),
            Cause::Event,
            cx,
        );
        Ok(true)
    }

    fn end_step(
        &mut self,
        step: String,
        note: Option<StepNote>,
        answer: StepAnswer,
        cx: &mut Context<Self>,
    ) {
        self.summary.refused.retain(|it| it.step != step);
        self.summary.open_steps.retain(|it| *it != step);
        let noted = note.map(|note| HistoryEvent::Noted {
            step: step.clone(),
            note,
        });
        self.add(noted, cx);
        let (at, before) = (now(cx), None);
        let event = HistoryEvent::Ended {
            step,
            answer,
            before,
        };
        self.history.push(Entry { at, event });
        self.write_added(Cause::Event, cx);
    }

    /// Returns the kind of a step of this workflow, if the workflow takes an answer for it.
    fn awaited(&self, (started_at, step): &StepId) -> Option<&StepKind> {
        let is_own = *started_at == self.summary.started_at && !self.summary.stage.has_ended();
        self.open_step(step).filter(|_| is_own)
    }

    /// Returns the kind of the step called `name`, if it has begun and has no answer.
    fn open_step(&self, name: &str) -> Option<&StepKind> {
        let mut is_resumed = false;
        for entry in self.saved().iter().rev() {
            match &entry.event {
                HistoryEvent::Began { step, kind, .. } if step == name => return Some(kind),
                HistoryEvent::Ended { step, .. } if step == name && !is_resumed => return None,
                HistoryEvent::Noted { step, note } if step == name => match note {
                    StepNote::Resumed => is_resumed = true,
                    StepNote::UndoSkipped => return None,
                    _ => {}
                },
                _ => {}
            }
        }
        None
    }
}

fn now(cx: &Context<WorkflowActor>) -> u64 {
    WallTime::from(cx.now()).0
}
