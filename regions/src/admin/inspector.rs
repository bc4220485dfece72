//! The inspector: an actor on each node, which answers the command `quorate`, and the operators'
//! requests that other nodes pass on.

use quorate::host::erased;
use quorate::prelude::*;

use crate::access::Principal;
use crate::hosting::UnsentRequest;
use crate::id::SingletonScope;
use crate::sharding::KeyAction;

use super::audited::AuditedCommand;
use super::calls::{CallRequest, CallRights};
use super::node::{AdminNode, AdminReply, json, metrics};
use super::state::StateRequest;
use super::workflows::WorkflowRequest;

/// The name under which each node registers its inspector, in the system of the application.
pub(crate) static INSPECTOR: Name<Inspector> = Name::new("quorate.inspector");

/// Answers operators' requests about its node. An error has an HTTP status code and a reason. Only
/// nodes may call a new method until `access::methods` lists it.
#[actor]
pub(crate) struct Inspector {
    node: AdminNode,
}

#[actor(name = "quorate-regions::Inspector")]
impl Inspector {
    #[init]
    fn new(node: AdminNode) -> Self {
        Self { node }
    }

    /// Returns the node's view of the cluster, as JSON.
    pub(crate) fn status(&mut self, reply: ReplyPort<AdminReply>) {
        let principal = Principal::of(&reply);
        self.answer(reply, |node| async move {
            node.status(principal.as_deref()).await
        });
    }

    /// Returns the last moves of a singleton, or of all, as JSON.
    pub(crate) fn moves(&mut self, name: Option<String>, reply: ReplyPort<AdminReply>) {
        self.answer(reply, |node| async move { node.moves(name).await });
    }

    /// Returns what the loss of a region or a node would change, as JSON.
    pub(crate) fn plan(&mut self, without: String, reply: ReplyPort<AdminReply>) {
        self.answer(reply, |node| async move { node.plan(without).await });
    }

    /// Returns the node's supervision tree, as JSON.
    pub(crate) fn tree(&mut self, reply: ReplyPort<AdminReply>) {
        self.answer(reply, |node| async move { node.tree().await });
    }

    /// Returns the node's metrics in the text format of Prometheus.
    pub(crate) fn metrics(&mut self, reply: ReplyPort<AdminReply>) {
        reply.send(metrics());
    }

    /// Drains the node, unless that would end a singleton. Replies when the node is empty.
    pub(crate) fn drain(&mut self, reply: ReplyPort<AdminReply>) {
        let command = AuditedCommand::drain(&self.node.name(), false);
        self.carry_out(
            command,
            reply,
            |node| async move { node.drain(false).await },
        );
    }

    /// Hands a singleton to a region, and returns its new node. An empty `region` stands for its
    /// first home region.
    pub(crate) fn hand_off(&mut self, name: String, region: String, reply: ReplyPort<AdminReply>) {
        let command = AuditedCommand::hand_off(&name, &region);
        self.carry_out(command, reply, |node| async move {
            node.hand_off(name, region).await
        });
    }

    /// Drains the node as `drain` does, but also ends the singletons that no other node can run.
    pub(crate) fn force_drain(&mut self, reply: ReplyPort<AdminReply>) {
        let command = AuditedCommand::drain(&self.node.name(), true);
        self.carry_out(command, reply, |node| async move { node.drain(true).await });
    }

    /// Returns the same as `plan`, but only for the names that this node knows.
    pub(crate) fn own_plan(&mut self, without: String, reply: ReplyPort<AdminReply>) {
        self.answer(reply, |node| async move {
            json(&node.own_plan(&without).await?.0)
        });
    }

    /// Retires a name on all live nodes, so that it may end with the last node that has it.
    pub(crate) fn retire(&mut self, name: String, reply: ReplyPort<AdminReply>) {
        let command = AuditedCommand::retire(&name);
        self.carry_out(
            command,
            reply,
            |node| async move { node.retire(name).await },
        );
    }

    /// Begins to move the records of a name to a store, and returns the progress as JSON.
    pub(crate) fn move_records(&mut self, name: String, to: String, reply: ReplyPort<AdminReply>) {
        let command = AuditedCommand::move_records(&name, &to);
        self.carry_out(command, reply, |node| async move {
            super::move_records::begin(&node, &name, &to).await
        });
    }

    /// Lets the shards of a name go on with what their databases have left.
    pub(crate) fn accept_loss(&mut self, name: String, reply: ReplyPort<AdminReply>) {
        let command = AuditedCommand::accept_loss(&name);
        self.carry_out(command, reply, |node| async move {
            node.accept_loss(&name).await
        });
    }

    /// Returns the amounts of records and the fullest disks, as JSON.
    pub(crate) fn records(&mut self, reply: ReplyPort<AdminReply>) {
        self.answer(reply, |node| async move { node.records().await });
    }

    /// Returns the disk usage of this node's replica, as JSON.
    pub(crate) fn disk(&mut self) -> AdminReply {
        json(&self.node.disk())
    }

    /// Returns the next keys of a name, as JSON.
    pub(crate) fn keys(
        &mut self,
        name: String,
        prefix: String,
        after: Option<String>,
        reply: ReplyPort<AdminReply>,
    ) {
        let command = AuditedCommand::keys(&name);
        self.carry_out(command, reply, |node| async move {
            node.keys(&name, &prefix, after.as_deref()).await
        });
    }

    /// Returns the record of a key, as JSON.
    pub(crate) fn state(&mut self, name: String, key: String, reply: ReplyPort<AdminReply>) {
        let command = AuditedCommand::state(&name, Some(&key), &StateRequest::Show);
        self.carry_out(command, reply, |node| async move {
            node.state(&name, Some(&key), StateRequest::Show).await
        });
    }

    /// Retires a name on this node only.
    pub(crate) fn retire_own(&mut self, name: String, reply: ReplyPort<AdminReply>) {
        self.answer(reply, |node| async move { node.retire_own(name).await });
    }

    /// Takes the next steps in adding or removing regions. `order` is a `ChangeOrder` and the reply
    /// is a `ChangeProgress`, both as JSON.
    pub(crate) fn change_regions(&mut self, order: String, reply: ReplyPort<AdminReply>) {
        let command = AuditedCommand::change_regions(&order);
        self.carry_out(command, reply, |node| async move {
            node.change_regions(&order).await
        });
    }

    /// Returns the given regions that this node cannot reach.
    pub(crate) fn unreached(&mut self, regions: Vec<String>, reply: ReplyPort<Vec<String>>) {
        let node = self.node.clone();
        tokio::spawn(erased(
            async move { reply.send(node.unreached(regions).await) },
        ));
    }

    /// Makes a name that has no holder global or regional.
    pub(crate) fn set_scope(
        &mut self,
        name: String,
        is_global: bool,
        reply: ReplyPort<AdminReply>,
    ) {
        let scope = if is_global {
            SingletonScope::Global
        } else {
            SingletonScope::Regional
        };
        let command = AuditedCommand::set_scope(&name, is_global);
        self.carry_out(command, reply, |node| async move {
            node.set_scope(&name, scope).await
        });
    }

    /// Carries out an action on one key. Returns the name with its scope.
    pub(crate) fn act_on_key(
        &mut self,
        name: String,
        key: String,
        action: KeyAction,
        reply: ReplyPort<AdminReply>,
    ) {
        let command = AuditedCommand::on_key(&name, &key, &action);
        self.carry_out(command, reply, |node| async move {
            node.act_on_key(&name, &key, action).await
        });
    }

    /// Answers a request about the saved data of one key, or of a singleton.
    pub(crate) fn request_state(
        &mut self,
        name: String,
        key: Option<String>,
        request: StateRequest,
        reply: ReplyPort<AdminReply>,
    ) {
        let command = AuditedCommand::state(&name, key.as_deref(), &request);
        self.carry_out(command, reply, |node| async move {
            node.state(&name, key.as_deref(), request).await
        });
    }

    /// Answers like `request_state` for a singleton, without asking another node. This request is
    /// sent to the singleton's holder.
    pub(crate) fn own_state(
        &mut self,
        name: String,
        request: StateRequest,
        reply: ReplyPort<AdminReply>,
    ) {
        self.answer(
            reply,
            |node| async move { node.own_state(name, request).await },
        );
    }

    /// Answers a request of a backup or a restore; see [`protocol`](crate::backup::protocol).
    pub(crate) fn backup(&mut self, run: u64, request: Vec<u8>, reply: ReplyPort<Vec<u8>>) {
        let (node, principal) = (self.node.clone(), Principal::of(&reply));
        tokio::spawn(erased(async move {
            reply.send(node.backup(principal, run, &request).await);
        }));
    }

    /// Lists, retries or drops unsent durable messages, and replies with JSON.
    pub(crate) fn unsent(
        &mut self,
        name: String,
        key: String,
        request: UnsentRequest,
        reply: ReplyPort<AdminReply>,
        cx: &mut Context<Self>,
    ) {
        let system = cx.system().clone();
        let command = AuditedCommand::unsent(&name, &key, &request);
        self.carry_out(command, reply, |node| async move {
            node.unsent(&system, (&name, &key), request).await
        });
    }

    /// Ends a revocation that only the access files of absent members list.
    pub(crate) fn unrevoke(&mut self, name: String, reply: ReplyPort<AdminReply>) {
        let command = AuditedCommand::unrevoke(&name);
        self.carry_out(
            command,
            reply,
            |node| async move { node.unrevoke(&name).await },
        );
    }

    pub(crate) fn workflows(
        &mut self,
        name: String,
        request: WorkflowRequest,
        reply: ReplyPort<AdminReply>,
    ) {
        let command = AuditedCommand::workflows(&name, &request);
        self.carry_out(command, reply, |node| async move {
            node.workflows(&name, request).await
        });
    }

    /// Returns the methods of a name, as JSON.
    pub(crate) fn methods(&mut self, name: String, reply: ReplyPort<AdminReply>) {
        let command = AuditedCommand::methods(&name, self.node.label_to_call(&name));
        let rights = CallRights::of(&reply);
        self.carry_out(
            command,
            reply,
            |node| async move { node.methods(&name, rights) },
        );
    }

    /// Calls an actor, and returns the outcome as JSON.
    pub(crate) fn call(&mut self, name: String, call: CallRequest, reply: ReplyPort<AdminReply>) {
        let command = AuditedCommand::call(&name, self.node.label_to_call(&name), &call);
        let rights = CallRights::of(&reply);
        self.carry_out(command, reply, |node| async move {
            node.call(&name, call, rights).await
        });
    }

    /// Like [`answer`](Self::answer), but checks the sender's right and writes the audit log.
    fn carry_out<F>(
        &self,
        command: AuditedCommand,
        reply: ReplyPort<AdminReply>,
        work: impl FnOnce(AdminNode) -> F,
    ) where
        F: Future<Output = AdminReply> + Send + 'static,
    {
        let principal = Principal::of(&reply);
        self.answer(reply, |node| command.run(principal, erased(work(node))));
    }

    /// Answers from a task, so that no question waits for another one.
    fn answer<F>(&self, reply: ReplyPort<AdminReply>, answer: impl FnOnce(AdminNode) -> F)
    where
        F: Future<Output = AdminReply> + Send + 'static,
    {
        let answer = answer(self.node.clone());
        tokio::spawn(erased(async move { reply.send(answer.await) }));
    }
}

/// Drains the node of an inspector.
pub(crate) async fn drain(
    node: &ActorRef<Inspector>,
    force: bool,
    timeout: Duration,
) -> Result<AdminReply, CallError> {
    if force {
        node.force_drain().timeout(timeout).await
    } else {
        node.drain().timeout(timeout).await
    }
}
