//! The events in the driver's queue: inputs of the manager, and questions to it.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate::host::ActorAddress;
use tokio::sync::{mpsc, oneshot};

use crate::hosting::{Shapes, SingletonHost};
use crate::id::{Epoch, HostPort, ResourceId};
use crate::report::{HandOffTarget, Loss, Move, PlannedMove, Status};
use crate::singleton::message::{HandOffResult, LeaseEvent, ManagerInput, Responder};

/// The maximum number of events that wait for the manager. When the queue is full, senders wait.
pub(crate) const EVENTS_MAX: usize = 4_096;

#[cfg_attr(not(feature = "admin"), allow(dead_code))]
pub(crate) enum Event {
    Input(ManagerInput),
    /// The holder of this epoch has sent the address of its actor.
    Addressed(ResourceId, Epoch, ActorAddress),
    /// Asks for the shapes (type hashes) of saved data that this node can decode, if it can take
    /// the singleton now.
    Ability(ResourceId, oneshot::Sender<Option<Shapes>>),
    /// Asks for the code that runs a singleton on this node.
    Host(ResourceId, oneshot::Sender<Option<Arc<dyn SingletonHost>>>),
    /// Asks for the names that this node can run and no other live node can.
    LastHomes(oneshot::Sender<Vec<String>>),
    /// Asks for the epoch and the address of a singleton's holder.
    Locate(ResourceId, oneshot::Sender<Option<(Epoch, HostPort)>>),
    /// Asks for the names that this node's program has registered, each including its scope.
    Names(oneshot::Sender<BTreeSet<String>>),
    /// Retires a name: the cluster can do without it from now on. The name includes its scope.
    Retire(String, oneshot::Sender<()>),
    /// Asks where the singletons would run after the loss of a node or a region.
    Plan(Loss, oneshot::Sender<Vec<PlannedMove>>),
    /// Asks for the past moves of one singleton, or of all singletons for `None`.
    Moves(Option<String>, oneshot::Sender<Vec<Move>>),
    /// Asks for this node's encoded table of revocations.
    Revocations(oneshot::Sender<Vec<u8>>),
    /// Asks for this node's view of the cluster.
    Status(oneshot::Sender<Status>),
}

impl Event {
    pub(super) fn lease(resource: ResourceId, epoch: Epoch, event: LeaseEvent) -> Self {
        Self::Input(ManagerInput::Lease(resource, epoch, event))
    }

    /// Returns a request for a hand-off that comes from this node.
    pub(crate) fn hand_off(
        resource: ResourceId,
        target: HandOffTarget,
        done: oneshot::Sender<HandOffResult>,
    ) -> Self {
        Self::Input(ManagerInput::HandOff {
            resource,
            target,
            may_forward: true,
            done: done.into(),
        })
    }

    pub(crate) fn drain(leaves: bool, done: oneshot::Sender<()>) -> Self {
        let done = done.into();
        Self::Input(ManagerInput::Drain { leaves, done })
    }

    /// Returns an event that carries a reply channel, and the receiver of the reply.
    pub(crate) fn with_reply<T>(
        event: impl FnOnce(oneshot::Sender<T>) -> Self,
    ) -> (Self, oneshot::Receiver<T>) {
        let (done, answer) = oneshot::channel();
        (event(done), answer)
    }

    /// Sends a request to the manager, and waits for the reply. Returns `None` when the manager has
    /// stopped, or has dropped the request.
    pub(crate) async fn ask<T>(
        manager: &mpsc::Sender<Self>,
        event: impl FnOnce(oneshot::Sender<T>) -> Self,
    ) -> Option<T> {
        let (event, answer) = Self::with_reply(event);
        manager.send(event).await.ok()?;
        answer.await.ok()
    }
}

impl<T: Send + 'static> From<oneshot::Sender<T>> for Responder<T> {
    fn from(sender: oneshot::Sender<T>) -> Self {
        // The requester may have stopped waiting.
        Self::new(|response| drop(sender.send(response)))
    }
}
