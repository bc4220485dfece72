//! Grants or refuses a cancellation, or lets it wait for the answer of a step (Y9).

use quorate::HandlerError;
use quorate::host::{MessageOrigin, origin_of_turn};
use quorate::prelude::*;

use super::writing::Cause;
use super::{Reply, WorkflowActor, now};
use crate::workflow::history::{Entry, HistoryEvent, StepNote};
use crate::workflow::verdicts::CancelVerdict;
use crate::workflow::work::receiver;

impl WorkflowActor {
    pub(super) fn answer_cancel(&mut self, reply: ReplyPort<Reply<bool>>, cx: &mut Context<Self>) {
        let answer = self.request_cancel(cx);
        match (answer, origin_of_turn(cx)) {
            (Ok(Some(is_granted)), _) => reply.send(Ok(is_granted)),
            (Ok(None), MessageOrigin::Request) => {
                self.cancellers.retain(|it| !it.is_abandoned());
                self.cancellers.push(reply);
            }
            (Ok(None), MessageOrigin::DurableCall(name, id, _))
                if self.with_steps(cx, |it| it.awaits_child(&receiver(&name, &id))) =>
            {
                let why = "a child cannot await the cancellation of its parent; use `w.send`";
                reply.send(Err(HandlerError::new(409, why)));
            }
            // Such a call must be answered in its turn. After this status, it comes again.
            (Ok(None), MessageOrigin::DurableCall(..)) => {
                let why = "a step that cannot be undone is under way";
                reply.send(Err(HandlerError::new(503, why)));
            }
            // Nobody reads this reply, and an `Err` would have the message repeated for ever.
            (_, MessageOrigin::Send) if self.summary.exists() || self.summary.is_deleted => {
                reply.send(Ok(false));
            }
            (answer, _) => reply.send(answer.map(Option::unwrap_or_default)),
        }
    }

    /// Returns whether the workflow is cancelled, or `None` if that depends on an open step.
    pub(super) fn request_cancel(&mut self, cx: &mut Context<Self>) -> Reply<Option<bool>> {
        let (has_ended, summary) = (self.status()?.stage.has_ended(), &self.summary);
        if has_ended || summary.is_cancelled {
            return Ok(Some(!has_ended));
        }
        if summary.is_committed || summary.refuses_cancel {
            return Ok(Some(false));
        }
        let is_failing = summary.is_over;
        self.add(None, cx);
        match self.with_steps(cx, |it| it.cancel_verdict()) {
            CancelVerdict::Refused(step) if !is_failing => Err(refusal(&step)),
            CancelVerdict::Waits if !is_failing => {
                if !std::mem::replace(&mut self.summary.awaits_cancel, true) {
                    self.write(None, Cause::Event, cx);
                }
                let summary = &self.summary;
                Ok((!summary.awaits_cancel).then_some(summary.is_cancelled))
            }
            _ => {
                self.grant_cancel(HistoryEvent::CancelRequested, cx);
                Ok(Some(true))
            }
        }
    }

    pub(super) fn grant_cancel(&mut self, event: HistoryEvent, cx: &mut Context<Self>) {
        self.summary.is_cancelled = true;
        self.end_waiting_cancel(&Ok(true));
        self.write(Some(event), Cause::Event, cx);
    }

    /// Decides a waiting cancellation, if the event that was just added allows that.
    pub(super) fn review_cancel(&mut self, cx: &Context<Self>) {
        if !self.summary.awaits_cancel {
            return;
        }
        let at = now(cx);
        match self.with_steps(cx, |it| it.cancel_verdict()) {
            CancelVerdict::Waits => {}
            CancelVerdict::Granted => {
                // The request goes first, so that the function does not act on the event.
                let (index, event) = (self.saved().len(), HistoryEvent::CancelRequested);
                self.history.insert(index, Entry { at, event });
                self.summary.is_cancelled = true;
                self.end_waiting_cancel(&Ok(true));
            }
            CancelVerdict::Refused(step) => {
                self.end_waiting_cancel(&Err(refusal(&step)));
                let note = StepNote::RefusesCancel;
                let event = HistoryEvent::Noted { step, note };
                self.history.push(Entry { at, event });
            }
        }
    }

    /// Refuses a waiting cancellation if the function has meanwhile returned or committed.
    pub(super) fn end_cancel_if_too_late(&mut self) {
        let summary = &self.summary;
        if summary.is_over || summary.is_committed || summary.refuses_cancel {
            self.end_waiting_cancel(&Ok(false));
        }
    }

    fn end_waiting_cancel(&mut self, answer: &Reply<bool>) {
        self.summary.awaits_cancel = false;
        for caller in self.cancellers.drain(..) {
            caller.send(answer.clone());
        }
    }
}

fn refusal(step: &str) -> HandlerError {
    let why = format!(
        "the step {step:?} has no compensation and has succeeded, or may have, so the steps before it are not undone"
    );
    HandlerError::private(409, &why)
}
