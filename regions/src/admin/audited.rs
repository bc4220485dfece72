//! The commands that the audit log records, each with the right that it needs and its log line
//! (Z6). Both the inspector and the HTTP server run their commands through this file.

use std::sync::Arc;

use super::calls::{CallRequest, JsonCallEnd};
use super::move_records::MoveProgress;
use super::node::{AdminReply, FORBIDDEN};
use super::regions::{ChangeOrder, ChangeProgress, ChangeStage};
use super::state::StateRequest;
use super::workflows::WorkflowRequest;
use crate::access::{AuditEntry, AuditResult, AuditedAction, Principal, Right};
use crate::formation::RegionGoal;
use crate::hosting::UnsentRequest;
use crate::sharding::KeyAction;
use crate::workflow_orders::Mending;

/// A command of an operator, with the right that it needs.
pub(super) struct AuditedCommand {
    right: Right,
    action: AuditedAction,
    /// The name of the actors that the command uses, which the rights of a client must cover.
    label: Option<String>,
    /// Derives the result for the audit log from the text of an `Ok` answer.
    result_of: fn(&str) -> AuditResult,
}

impl AuditedCommand {
    pub(super) fn drain(node: &str, force: bool) -> Self {
        let action = AuditedAction::new("drain", node);
        Self::new(
            Right::Change,
            if force {
                action.detail("force")
            } else {
                action
            },
        )
    }

    pub(super) fn hand_off(name: &str, region: &str) -> Self {
        Self::new(
            Right::Change,
            AuditedAction::new("hand-off", name).detail(region),
        )
    }

    pub(super) fn retire(name: &str) -> Self {
        Self::new(Right::Change, AuditedAction::new("retire", name))
    }

    pub(super) fn accept_loss(name: &str) -> Self {
        Self::new(Right::Change, AuditedAction::new("accept-loss", name))
    }

    pub(super) fn unrevoke(name: &str) -> Self {
        Self::new(Right::Change, AuditedAction::new("unrevoke", name))
    }

    pub(super) fn move_records(name: &str, store: &str) -> Self {
        let action = AuditedAction::new("move-records", name).detail(store);
        Self {
            result_of: result_of_move,
            ..Self::new(Right::Change, action.repeating())
        }
    }

    pub(super) fn set_scope(name: &str, is_global: bool) -> Self {
        let scope = if is_global { "global" } else { "region" };
        Self::new(
            Right::Change,
            AuditedAction::new("set-scope", name).detail(scope),
        )
    }

    /// `order` is a [`ChangeOrder`] as JSON.
    pub(super) fn change_regions(order: &str) -> Self {
        let goal = serde_json::from_str(order).ok();
        let goal = goal.map(|it: ChangeOrder| it.goal);
        let regions = goal.iter().flat_map(RegionGoal::regions);
        let regions = regions
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(",");
        let action = match goal {
            Some(RegionGoal::Add { .. }) => AuditedAction::new("add-region", &regions),
            Some(RegionGoal::Remove { are_lost: true, .. }) => {
                AuditedAction::new("remove-region", &regions).detail("lost")
            }
            _ => AuditedAction::new("remove-region", &regions),
        };
        Self {
            result_of: result_of_change,
            ..Self::new(Right::Change, action.repeating())
        }
    }

    pub(super) fn keys(name: &str) -> Self {
        Self::new(Right::Read, AuditedAction::new("keys", name).repeating())
    }

    pub(super) fn state(name: &str, key: Option<&str>, request: &StateRequest) -> Self {
        let action = |action| AuditedAction::new(action, name).key(key);
        match request {
            StateRequest::Show => Self::new(Right::Read, action("state")),
            StateRequest::Page(at) => {
                Self::new(Right::Read, action("state").detail(&at.table).repeating())
            }
            StateRequest::DropMessage(number) => Self::new(
                Right::Change,
                action("drop-message").detail(&number.to_string()),
            ),
        }
    }

    pub(super) fn on_key(name: &str, key: &str, action: &KeyAction) -> Self {
        let action = match action {
            KeyAction::Restart => AuditedAction::new("restart", name),
            KeyAction::CancelReminder(it) => AuditedAction::new("cancel-reminder", name).detail(it),
            KeyAction::Forget => AuditedAction::new("forget", name),
        };
        Self::new(Right::Change, action.key(key))
    }

    pub(super) fn unsent(name: &str, key: &str, request: &UnsentRequest) -> Self {
        let action = AuditedAction::new("messages", name);
        match request {
            UnsentRequest::Senders { .. } | UnsentRequest::List { .. } => {
                let key = Some(key).filter(|it| !it.is_empty());
                Self::new(Right::Read, action.key(key).repeating())
            }
            UnsentRequest::Retry => Self::new(Right::Change, action.key(key).detail("retry")),
            UnsentRequest::Drop(numbers) => Self::new(
                Right::Change,
                action.key(key).detail(&format!("drop {numbers:?}")),
            ),
        }
    }

    pub(super) fn workflows(name: &str, request: &WorkflowRequest) -> Self {
        let action = AuditedAction::new("workflows", name);
        match request {
            WorkflowRequest::List { .. }
            | WorkflowRequest::ListEnded { .. }
            | WorkflowRequest::Count(_) => Self::new(Right::Read, action.repeating()),
            WorkflowRequest::History { id, .. } => {
                Self::new(Right::Read, action.key(&**id).repeating())
            }
            WorkflowRequest::Cancel { id } => {
                Self::new(Right::Change, action.key(&**id).detail("cancel"))
            }
            WorkflowRequest::Mend { id, order } => {
                let detail = match order {
                    Mending::ForceCancel => "cancel by force".to_owned(),
                    Mending::AcceptChanges { .. } => "accept changes".to_owned(),
                    Mending::Resume { .. } => "resume".to_owned(),
                    Mending::Skip { step, .. } => format!("skip {step}"),
                    Mending::Dismiss => "dismiss".to_owned(),
                };
                Self::new(Right::Change, action.key(&**id).detail(&detail))
            }
        }
    }

    pub(super) fn methods(name: &str, label: String) -> Self {
        Self {
            label: Some(label),
            ..Self::new(Right::Call, AuditedAction::new("methods", name))
        }
    }

    pub(super) fn call(name: &str, label: String, call: &CallRequest) -> Self {
        let action = AuditedAction::new("call", name).key(call.key.as_deref());
        Self {
            label: Some(label),
            result_of: result_of_call,
            ..Self::new(Right::Call, action.detail(&call.method))
        }
    }

    fn new(right: Right, action: AuditedAction) -> Self {
        let result_of = |_: &str| AuditResult::Done;
        Self {
            right,
            action,
            label: None,
            result_of,
        }
    }

    /// Runs `work` if the principal has the right, and logs the result. Without a principal, the
    /// sender is a node, which is neither checked nor logged.
    pub(super) async fn run(
        self,
        principal: Option<Arc<Principal>>,
        work: impl Future<Output = AdminReply>,
    ) -> AdminReply {
        if let Some((principal, label)) = principal.as_ref().zip(self.label.as_deref()) {
            let allowed = principal.check_use(self.right, Some(label), || self.action.clone());
            allowed.map_err(|why| (FORBIDDEN, why))?;
        }
        let entry = AuditEntry::begin(principal, self.right, || self.action);
        let (entry, answer) = (entry.map_err(|why| (FORBIDDEN, why))?, work.await);
        entry.end(
            answer
                .as_deref()
                .map_or(AuditResult::Failed, self.result_of),
        );
        answer
    }
}

fn result_of_move(progress: &str) -> AuditResult {
    match serde_json::from_str(progress) {
        Ok(MoveProgress {
            remaining: Some(0), ..
        }) => AuditResult::Done,
        _ => AuditResult::Begun,
    }
}

fn result_of_change(progress: &str) -> AuditResult {
    match serde_json::from_str(progress).map(|it: ChangeProgress| it.stage) {
        Ok(ChangeStage::Done(_)) => AuditResult::Done,
        Ok(ChangeStage::Refused(_)) => AuditResult::Failed,
        _ => AuditResult::Begun,
    }
}

fn result_of_call(end: &str) -> AuditResult {
    match serde_json::from_str(end) {
        Ok(JsonCallEnd::Reply(_) | JsonCallEnd::Unprinted(_)) => AuditResult::Done,
        _ => AuditResult::Failed,
    }
}
