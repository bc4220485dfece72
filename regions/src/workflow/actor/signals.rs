//! Decides whether a workflow takes a signal, and keeps the durable ones that come before its start
//! (Y6).

use std::time::Duration;

use quorate::HandlerError;
use quorate::host::{AnyValue, MessageOrigin, note_premature, origin_of_turn};
use quorate::prelude::*;

use super::writing::Cause;
use super::{NO_WORKFLOW, Reply, WorkflowActor};
use crate::mutations::Mutation;
use crate::records::WallTime;
use crate::workflow::history::{HistoryEvent, StepAnswer, StepKind, UndoPlan};
use crate::workflow::metrics;
use crate::workflow::replay::{HISTORY_BYTES_MAX, Replay};
use crate::workflow::upgrade::is_upgraded;

const SIGNALS_MAX: usize = 1_000;
/// The time for which the first durable signal waits for the start of its workflow.
const EARLY_SIGNAL_KEPT: Duration = Duration::from_hours(24);

impl WorkflowActor {
    pub(super) fn take_signal(
        &mut self,
        signal: String,
        value: AnyValue,
        cx: &mut Context<Self>,
    ) -> Reply<bool> {
        if !self.code.settings.signal_names().contains(&&*signal) {
            let why = format!("the workflow takes no signal `{signal}`; add it by `.signals(..)`");
            return Err(HandlerError::new(400, why));
        }
        let is_send = matches!(origin_of_turn(cx), MessageOrigin::Send);
        if self.summary.started_at == 0 && !(is_send && is_upgraded(cx)) {
            note_premature(cx);
            return Err(HandlerError::new(404, NO_WORKFLOW));
        }
        if !self.can_take(&signal, is_send, cx)? {
            // The sender of a durable message never reads the reply.
            if is_send {
                self.report_left(&signal, "it has come too late", cx);
            }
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
        let (index, name) = (self.saved().len(), signal.clone());
        self.add(Some(HistoryEvent::Signalled { signal, value }), cx);
        if !self.summary.exists() {
            self.stage_entries(cx).stage();
            self.summary.entries = self.history.len() as u64;
            let due = WallTime(self.history[0].at).after(EARLY_SIGNAL_KEPT);
            self.remind(Some(due.0), cx);
            return Ok(true);
        }
        self.write_added(Cause::Event, cx);
        // The same replay may have found that the deadline of the last wait has passed.
        let is_taken = self.history[index..].iter().any(|it| {
            matches!(it.event, HistoryEvent::Ended { answer: StepAnswer::Signal(at), .. } if at == index as u64)
        });
        Ok(is_taken || self.can_take(&name, true, cx)?)
    }

    /// Returns whether the function or a compensation can still take such a signal.
    fn can_take(&mut self, signal: &str, is_send: bool, cx: &Context<Self>) -> Reply<bool> {
        let summary = &self.summary;
        if summary.stage.has_ended() {
            return Ok(false);
        }
        if !(summary.is_over || summary.is_cancelled) || Mutation::TakesLateSignals.is_planted() {
            return Ok(true);
        }
        let open_steps = summary.open_steps.clone();
        let is_awaited = |replay: &Replay| {
            let open = replay
                .steps
                .iter()
                .filter(|it| open_steps.contains(&it.name));
            open.map(|it| &it.kind)
                .any(|it| matches!(it, StepKind::Wait { signal: own, .. } if own == signal))
        };
        let may_be_awaited = |replay: &Replay| {
            (0..).zip(&replay.steps).any(|(index, it)| {
                it.undo == Some(UndoPlan::Closure) && it.needs_undo(replay.answer(index))
            })
        };
        self.add(None, cx);
        match self.with_steps(cx, |it| (is_awaited(it), may_be_awaited(it))) {
            (false, true) if !is_send => Err(HandlerError::new(
                503,
                "the workflow undoes its steps, and does not wait for this signal now; try again later",
            )),
            (is_awaited, may_be_awaited) => Ok(is_awaited || may_be_awaited),
        }
    }

    /// Reports the signals of a workflow that has never started.
    pub(super) fn report_early_signals(&self, cx: &Context<Self>) {
        for entry in self.saved().iter().filter(|_| self.summary.started_at == 0) {
            if let HistoryEvent::Signalled { signal, .. } = &entry.event {
                self.report_left(signal, "the workflow has not started within a day", cx);
            }
        }
    }

    fn report_left(&self, signal: &str, why: &'static str, cx: &Context<Self>) {
        let (kind, id) = (self.code.settings.name, cx.key().unwrap_or_default());
        metrics::signal_left(kind, id, signal, why);
    }
}
