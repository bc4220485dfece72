//! Starts a child for its parent, sends its outcome back, and finds a child that is lost (Y16).

use futures_util::future::join_all;
use quorate::HandlerError;
use quorate::host::{
    AnyValue, EncodedMessage, MessageOrigin, RefName, origin_of_turn, unthrottled,
};
use quorate::prelude::*;

use super::{Reply, WorkflowActor};
use crate::workflow::history::{HistoryEvent, Parent, StepAnswer, bounded, start_of};
use crate::workflow::plan::WritePlan;
use crate::workflow::work::without_cluster;

impl WorkflowActor {
    pub(super) fn start_for_parent(
        &mut self,
        input: AnyValue,
        cx: &mut Context<Self>,
    ) -> Reply<()> {
        let parent = calling_parent(cx)?;
        if self.summary.started_at == 0 {
            return self.begin(bounded(input), Some(parent), cx).map(drop);
        }
        if self.summary.is_deleted {
            let why = "the id of its child belongs to a workflow that has ended and is deleted";
            return Err(HandlerError::new(409, why));
        }
        if self.parent() != Some(&parent) {
            let why = "another workflow has the id of its child";
            return Err(HandlerError::new(409, why));
        }
        // An operator has resumed the parent.
        self.repeat_outcome(cx);
        Ok(())
    }

    pub(super) fn repeat_outcome(&mut self, cx: &mut Context<Self>) {
        self.add(None, cx);
        if let Some(outcome) = self.outcome_for_parent(cx) {
            cx.send_encoded(outcome).stage();
        }
    }

    /// Returns the message with the outcome, if this is a child that has ended.
    pub(super) fn outcome_for_parent(&mut self, cx: &Context<Self>) -> Option<EncodedMessage> {
        let parent = start_of(&self.history)?.1?.clone();
        let answer = match &self.history.last()?.event {
            HistoryEvent::Done { output } => StepAnswer::Value(output.clone()),
            HistoryEvent::Failed { error } => StepAnswer::Error(error.clone()),
            HistoryEvent::Cancelled => StepAnswer::Nothing,
            _ => return None,
        };
        let is_half_done =
            !matches!(answer, StepAnswer::Value(_)) && self.with_steps(cx, |it| it.is_half_done());
        let cluster = RefName::without_key(cx)?.split_once('/')?.0;
        let to = RefName::new(&format!("{cluster}/{}", parent.name), &parent.id);
        let me = cx.me();
        Some(EncodedMessage::of(me.child_ended(parent.step, (answer, is_half_done))).to(to))
    }

    /// Asks each child that is under way whether it still exists. An operator may have deleted it,
    /// or a restore may have lost its outcome.
    pub(super) fn check_children(
        &self,
        children: Vec<(String, u64, ActorRef<Self>)>,
        cx: &mut Context<Self>,
    ) {
        let name = RefName::without_key(cx).map_or("", without_cluster);
        let asking = children.into_iter().map(|(step, _, child)| {
            let parent = Parent {
                name: name.to_owned(),
                id: cx.key().unwrap_or_default().to_owned(),
                step: (self.summary.started_at, step.clone()),
            };
            async move {
                let reply = child.confirm_child(parent).await;
                matches!(reply, Ok(Err(error)) if error.status() == 404).then_some(step)
            }
        });
        let asking: Vec<_> = asking.collect();
        if !asking.is_empty() {
            let lost = async { join_all(asking).await.into_iter().flatten().next() };
            // A check that finds no room is made with the next reminder.
            let _ = cx.pipe(unthrottled(lost), |me, it| me.children_checked(it));
        }
    }

    /// Returns the reason for a stall, if the workflow still waits for a child that is lost.
    pub(super) fn lost_child(&mut self, plan: &WritePlan) -> Option<String> {
        let lost = &mut self.summary.lost_child;
        lost.take_if(|step| plan.children.iter().all(|it| it.0 != *step));
        let step = lost.as_ref()?;
        Some(format!(
            "the child of its step {step:?} no longer exists; restore that child, or use --cancel and then --skip for the step, both with --force"
        ))
    }
}

/// Returns the step of the workflow whose durable call is being handled.
pub(super) fn calling_parent(cx: &mut Context<WorkflowActor>) -> Reply<Parent> {
    let parent = match origin_of_turn(cx) {
        MessageOrigin::DurableCall(name, id, Some(step)) => {
            let step = quorate::host::read_any(cx.system(), &step, "").ok();
            let name = without_cluster(&name).to_owned();
            step.map(|step| Parent { name, id, step })
        }
        _ => None,
    };
    parent.ok_or_else(|| HandlerError::new(400, "only a workflow can have a child"))
}
