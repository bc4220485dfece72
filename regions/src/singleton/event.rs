//! The inputs of the singleton manager: answers of regions, the fate of actors, and requests of
//! users and other nodes.

use std::collections::BTreeSet;

use quorate::StoredState;
use tokio::sync::{mpsc, oneshot};

use crate::config::HostPort;
use crate::hosting::{Done, ReaderRequest};
use crate::id::{Epoch, MemberName, ResourceId};
use crate::lease::{Answer, State, Time};
use crate::report::{
    HandOffError, HandOffTarget, HandedOff, Loss, Move, MoveCause, PlannedMove, Status,
};
use crate::store::Freed;

use super::outbox::Receipt;
use super::transfer::{HandOffReply, MoveGuard};

/// The most events that wait for the manager. When the queue is full, senders wait.
pub(crate) const EVENTS_MAX: usize = 4_096;

/// The part of the manager that sent a request to a region, and so gets the answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Requester {
    /// The holder.
    Holder,
    /// The candidate for this resource.
    Candidate(ResourceId),
    /// The campaign, which asked about these resources.
    Campaign(Vec<ResourceId>),
    /// The member tables, which were requested at this time.
    Members(Time),
    /// The saver of this singleton.
    Saver(ResourceId),
    /// The announcement of a revision of this node's record, under this epoch of its membership.
    Record(Epoch, u64),
}

/// An input of the manager.
#[derive(Debug)]
pub(crate) enum Event {
    /// A message to a region has ended. The answers are in the order of its requests.
    Answered {
        receipt: Receipt,
        answers: Vec<Option<Answer>>,
    },
    /// An instance that starts asks for its saved state.
    LoadState {
        resource: ResourceId,
        epoch: Epoch,
        done: Done<Option<StoredState>>,
    },
    /// The actor saves its state.
    SaveState {
        resource: ResourceId,
        epoch: Epoch,
        state: Option<State>,
        done: Done<()>,
    },
    /// A request about the nodes that can read this shard.
    Readers(ResourceId, ReaderRequest),
    /// The actor of this lease has started.
    ActorStarted { resource: ResourceId, epoch: Epoch },
    /// The actor of this lease could not be started.
    ActorFailedToStart {
        resource: ResourceId,
        epoch: Epoch,
        reason: String,
    },
    /// The actor of this lease has ended and is not restarted.
    ActorExited { resource: ResourceId, epoch: Epoch },
    /// An attempt to lead this singleton's ref to its holder has ended.
    Redirected {
        resource: ResourceId,
        epoch: Epoch,
        succeeded: bool,
    },
    /// This node's region has released these grants, so their singletons may be free.
    Freed(Freed),
    /// Another node says that it runs this singleton, at this address, and why.
    Located {
        resource: ResourceId,
        epoch: Epoch,
        at: HostPort,
        node: MemberName,
        cause: MoveCause,
    },
    /// The holder of this epoch gives the singleton up.
    GivenUp {
        resource: ResourceId,
        epoch: Epoch,
        cause: MoveCause,
        /// Whether this node is to let a different node try first.
        yields: bool,
    },
    /// The session to the holder has closed.
    SessionClosed { resource: ResourceId, epoch: Epoch },
    /// The previous holder asks this node to take over the singleton. `after` is that holder's
    /// epoch.
    TakeOver {
        resource: ResourceId,
        after: Epoch,
        cause: MoveCause,
        done: oneshot::Sender<Result<HandedOff, HandOffError>>,
    },
    /// Another node asks whether this one can run the singleton.
    CanRun {
        resource: ResourceId,
        done: oneshot::Sender<bool>,
    },
    /// The singleton that this node holds under `epoch` moves to the node that listens at `to`. If
    /// no node can run it, it ends here.
    Move {
        resource: ResourceId,
        epoch: Epoch,
        to: Option<HostPort>,
        cause: MoveCause,
        done: HandOffReply,
        moving: MoveGuard,
    },
    /// A request to hand the singleton to another node. A request from this node may be forwarded
    /// to the holder; a request from another node may not, so it cannot go round in circles.
    HandOff {
        resource: ResourceId,
        target: HandOffTarget,
        may_forward: bool,
        done: oneshot::Sender<Result<HandedOff, HandOffError>>,
    },
    /// The next node runs a singleton that this node had, or has failed to take it over.
    MovedAway,
    /// Asks for the names that this node can run and no other live node can.
    LastHomes(oneshot::Sender<Vec<String>>),
    /// Asks for the names that this node has, with their scopes.
    Names(oneshot::Sender<BTreeSet<String>>),
    /// The cluster can do without this name, which has its scope.
    Retire(String, oneshot::Sender<()>),
    /// Asks where the singletons would run after a loss.
    Plan(Loss, oneshot::Sender<Vec<PlannedMove>>),
    /// A request for the moves of a singleton, or of all.
    Moves(Option<String>, oneshot::Sender<Vec<Move>>),
    /// A request for this node's status.
    Status(oneshot::Sender<Status>),
    /// The node hands over its singletons, and leaves the cluster if `leaves`. The reply is sent
    /// when that is done.
    Drain {
        leaves: bool,
        done: oneshot::Sender<()>,
    },
}

impl Event {
    /// Returns an event that carries a reply channel, and the receiver of the reply.
    pub(crate) fn with_reply<T>(
        event: impl FnOnce(oneshot::Sender<T>) -> Self,
    ) -> (Self, oneshot::Receiver<T>) {
        let (done, answer) = oneshot::channel();
        (event(done), answer)
    }

    /// Asks a manager for its node's view of the cluster. `None` when it has stopped.
    pub(crate) async fn ask_status(manager: &mpsc::Sender<Self>) -> Option<Status> {
        let (event, answer) = Self::with_reply(Self::Status);
        manager.send(event).await.ok()?;
        answer.await.ok()
    }
}
