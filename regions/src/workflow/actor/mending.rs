//! Carries out the orders by which an operator mends a workflow (Y14).

use quorate::HandlerError;
use quorate::prelude::*;

use super::writing::Cause;
use super::{Reply, WorkflowActor};
use crate::workflow::history::{HistoryEvent, StepKind};
use crate::workflow::replay::Replay;
use crate::workflow::rules::Accepts;
use crate::workflow::summary::Stage;
use crate::workflow::upgrade::{NOT_YET, is_upgraded};
use crate::workflow_orders::{Ending, Mending};

impl WorkflowActor {
    pub(super) fn carry_out(&mut self, order: Mending, cx: &mut Context<Self>) -> Reply<String> {
        self.status()?;
        self.add(None, cx);
        let done = match order {
            _ if !is_upgraded(cx) => Err(NOT_YET.to_owned()),
            Mending::ForceCancel => self.force_cancel(cx),
            Mending::AcceptChanges { force } => self.accept_changes(force, cx),
            Mending::Resume { force } => self.resume(force, cx),
            Mending::Skip { step, force } => self.skip(&step, force, cx),
            Mending::Dismiss => self.dismiss(cx),
        };
        done.map_err(|why| HandlerError::new(409, why))
    }

    fn force_cancel(&mut self, cx: &mut Context<Self>) -> Result<String, String> {
        let summary = &self.summary;
        if summary.stage.has_ended() {
            return Err("it has ended".to_owned());
        }
        if summary.is_over || summary.is_cancelled {
            let why = "it only waits for open steps and compensations; --skip gives one up";
            return Err(why.to_owned());
        }
        let event = if summary.is_committed {
            HistoryEvent::CancelForced
        } else {
            HistoryEvent::CancelRequested
        };
        self.grant_cancel(event, cx);
        Ok(self.progress(
            "is cancelled; its steps without a compensation, and those before a commit, stay",
        ))
    }

    fn accept_changes(&mut self, force: bool, cx: &mut Context<Self>) -> Result<String, String> {
        if self.summary.stage != Stage::Stalled {
            return Err("it has not stalled".to_owned());
        }
        let accepts = if force {
            Accepts::MissingSteps
        } else {
            Accepts::Arguments
        };
        self.write_added(Cause::Acceptance(accepts), cx);
        // A refused step stalls the workflow too, but its replay has succeeded.
        self.add(None, cx);
        match self.try_replay(cx) {
            Err(why) => Err(format!("it still stalls: {why}")),
            Ok(_) => Ok(self.progress("goes on, and its later steps get the new values")),
        }
    }

    fn resume(&mut self, force: bool, cx: &mut Context<Self>) -> Result<String, String> {
        if self.summary.stage != Stage::Failed {
            return Err("it has not failed".to_owned());
        }
        if self.summary.is_dismissed && !force {
            let why =
                "its failure was dismissed, so it may be settled by hand; if not, add --force";
            return Err(why.to_owned());
        }
        if self.parent().is_some() && !force {
            let why = "its parent has taken its failure, and may have undone steps for it; if not, \
                       add --force, and resume the parent next";
            return Err(why.to_owned());
        }
        let step = self.with_steps(cx, Replay::resume)?;
        if (self.try_replay(cx)).is_ok_and(|plan| plan.work.iter().all(|it| it.0 != step)) {
            return Err(format!(
                "its function would not wait for {step:?} again, as after a timeout"
            ));
        }
        let summary = &mut self.summary;
        (summary.is_over, summary.is_dismissed, summary.ended_at) = (false, false, 0);
        summary.failure.clear();
        self.write_added(Cause::Event, cx);
        Ok(self.progress(&match self.open_step(&step) {
            Some(StepKind::Child { target }) => format!(
                "awaits its child {target} again, and so fails again unless that child was resumed"
            ),
            _ => format!("runs its step {step:?} again"),
        }))
    }

    fn skip(&mut self, step: &str, force: bool, cx: &mut Context<Self>) -> Result<String, String> {
        let summary = &self.summary;
        if summary.stage.has_ended() {
            return Err("it has ended".to_owned());
        }
        let (is_over, has_stalled) = (
            summary.is_over || summary.is_cancelled,
            summary.stall.is_some(),
        );
        let (step, under_way) =
            self.with_steps(cx, |it| it.skip_undo(step, is_over, has_stalled))?;
        if let Some(open) = under_way.filter(|_| !force) {
            return Err(format!(
                "the step {open:?} is under way, and may still happen after a skip; drop it with `quorate messages` first, or add --force"
            ));
        }
        self.write_added(Cause::Event, cx);
        Ok(self.progress(&format!(
            "goes on without undoing or awaiting its step {step:?}"
        )))
    }

    fn dismiss(&mut self, cx: &mut Context<Self>) -> Result<String, String> {
        if self.summary.ending() != Some(Ending::FailedAfterCommit) {
            return Err("the status reports no failure of it".to_owned());
        }
        self.summary.is_dismissed = true;
        self.report(None, cx);
        Ok("stays failed, and the status no longer reports it".to_owned())
    }

    /// Says what the workflow does after an order, unless it stalls.
    fn progress(&self, deed: &str) -> String {
        match &self.summary.stall {
            Some((why, _)) => format!("has taken the order, but stalls: {why}"),
            None => deed.to_owned(),
        }
    }
}
