//! [`Founder`]: the actor through which `quorate form` reaches a node that has not joined yet.

use std::sync::Weak;

use quorate::ReplyPort;
use quorate::prelude::*;
use quorate_protocol::controller::ControllerEvent;
use tokio::sync::{mpsc, oneshot};

use super::{ControllerInput, deliver};
use crate::access::{AuditEntry, AuditResult, AuditedAction, Principal, Right};
use crate::rpc::OwnDisk;

/// The name under which each node registers its [`Founder`].
pub(crate) static FOUNDER: Name<Founder> = Name::new("quorate.founder");

/// Takes an operator's order to form this node's region. Like `DiskReporter`, it must not keep the
/// replica alive.
#[actor]
pub(crate) struct Founder {
    disk: Weak<OwnDisk>,
    controller: mpsc::Sender<ControllerInput>,
}

#[actor(name = "quorate-regions::Founder")]
impl Founder {
    #[init]
    fn new(disk: Weak<OwnDisk>, controller: mpsc::Sender<ControllerInput>) -> Self {
        Self { disk, controller }
    }

    /// Says why this node has no replica of its region; `None` if it has one.
    pub(crate) async fn obstacle(&self) -> Option<String> {
        if self.disk.upgrade().is_some_and(|it| it.role().is_some()) {
            return None;
        }
        let (reply, missing) = oneshot::channel();
        drop(self.controller.send(ControllerInput::Missing(reply)).await);
        Some(missing.await.unwrap_or_else(|_| "it stops".to_owned()))
    }

    /// Lets this node form its region, unless it finds a group to join (L21).
    pub(crate) async fn form(&self, reply: ReplyPort<()>) {
        let action = || AuditedAction::new("form", "").repeating();
        let entry = AuditEntry::begin(Principal::of(&reply), Right::Change, action);
        if let Ok(entry) = entry {
            deliver(&self.controller, ControllerEvent::FormOrdered).await;
            entry.end(AuditResult::Done);
            reply.send(());
        }
    }
}
