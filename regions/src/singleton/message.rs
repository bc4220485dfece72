//! The inputs and the commands of the manager: all that a driver must know.

use std::collections::BTreeSet;

use quorate::{SaveError, StoredState};

use crate::access::AccessRules;
use crate::config::{HostPort, Overrun};
use crate::hosting::Shapes;
use crate::id::{Epoch, MemberName, ProcessId, RegionName, ResourceId};
use crate::lease::{Answer, RegionSet, ValidityPeriod};
use crate::report::{HandOffError, HandOffTarget, HandedOff, MoveCause};

use super::request_queue::{Receipt, RegionCall};
use super::search::TargetSearch;

pub(crate) type HandOffResult = Result<HandedOff, HandOffError>;

/// An input of the manager.
pub(crate) enum ManagerInput {
    /// A call of a region has ended. The answers are in the order of its requests.
    Answered(Receipt, Vec<Option<Answer>>),
    /// This node's region has released these resources, and all that these dead processes held.
    Freed(BTreeSet<ResourceId>, Vec<ProcessId>),
    /// This node's replica knows this set of regions.
    RegionSet(RegionSet),
    /// These regions vote and are no witnesses. The order is that of a default `home`.
    Hosts(Vec<RegionName>),
    /// The driver has found these problems. Follows [`ManagerCommand::Inspect`].
    Inspected(Vec<String>),
    /// This node has these access rules, and a table of revocations with this digest.
    Access(AccessRules, u64),
    /// An event of the lease with this epoch, on this node or on another.
    Lease(ResourceId, Epoch, LeaseEvent),
    /// A search has ended, with this target or with none.
    Found(SearchId, Option<HostPort>),
    /// A request to hand the singleton to another node. A request from this node may be forwarded
    /// to the holder; a request from another node may not, so it cannot go round in circles.
    HandOff {
        resource: ResourceId,
        target: HandOffTarget,
        may_forward: bool,
        done: Responder<HandOffResult>,
    },
    /// A request to hand over all singletons, and then to leave the cluster if `leaves`.
    Drain { leaves: bool, done: Responder<()> },
}

/// An event of one lease. It may be late: the lease may be over.
pub(crate) enum LeaseEvent {
    /// The actor has started.
    Started,
    /// The actor did not start, or has ended and is not restarted. `was_valid` is false if its
    /// lease had run out, or if the actor had abandoned the lease.
    Ended { reason: String, was_valid: bool },
    /// The shard has given up a [`HostCommand::ShutDown`], because the actor of a key does not end.
    /// It serves its other keys again.
    Resumed,
    /// The actor was told to end, and its code runs on. [`Ended`](Self::Ended) follows if that
    /// code yields.
    Stuck,
    /// Several actors of the shard have failed to start, and none has started under this lease.
    StartsFail,
    /// The shard asks for the epoch of the holder before this one.
    PreviousEpoch(Responder<Option<Epoch>>),
    /// An instance that starts asks for its saved state.
    Load(Responder<Result<Option<StoredState>, SaveError>>),
    /// The actor saves its state.
    Save(Option<StoredState>, Responder<Result<(), SaveError>>),
    /// The shard needs a node that reads these shapes. The response says whether there is one.
    Unreadable(Shapes, Responder<bool>),
    /// A [`HostCommand::Redirect`] has found the actor, or not.
    Redirected { is_reached: bool },
    /// The session to the holder has closed.
    SessionClosed,
    /// The holder tells this node of the lease.
    Notice(Notice),
    /// The holder has released the lease, and asks this node to win the next one.
    TakeOver(MoveCause, Responder<HandOffResult>),
    /// A [`ManagerCommand::TakeOver`] has ended.
    TakenOver(HandOffResult),
}

/// A hint from a holder to the other nodes. It may be lost, late or repeated.
#[derive(Debug, Clone)]
pub(crate) enum Notice {
    /// The actor has started on `node`, which listens at `at`.
    Started {
        at: HostPort,
        node: MemberName,
        cause: MoveCause,
    },
    /// The holder releases the lease. If it `has_target`, the receiver lets that node try first.
    Released { cause: MoveCause, has_target: bool },
    /// The holder releases the lease for the receiver, which need not wait for the `TakeOver`.
    Passed { cause: MoveCause },
}

/// A command to the driver, which must begin the commands in their order.
pub(crate) enum ManagerCommand {
    /// Call a region. [`ManagerInput::Answered`] must follow, also without answers.
    Call(RegionCall),
    /// Act on the actor of this singleton, or on this node's ref to it.
    Host(ResourceId, HostCommand),
    /// Send [`LeaseEvent::Notice`] to this node.
    Notify(HostPort, ResourceId, Epoch, Notice),
    /// Run this search. [`ManagerInput::Found`] must follow.
    Search(SearchId, TargetSearch),
    /// Send [`LeaseEvent::TakeOver`] to this node. [`LeaseEvent::TakenOver`] must follow.
    TakeOver(HostPort, ResourceId, Epoch, MoveCause),
    /// Send [`ManagerInput::HandOff`] to this node, and pass its response on.
    Forward(
        HostPort,
        ResourceId,
        HandOffTarget,
        Responder<HandOffResult>,
    ),
    /// Run this function, which takes a response to its requester.
    Respond(Response),
    /// Copy the manager's `validities` into the validity cells.
    PublishValidities,
    /// Tell the program which nodes and regions the manager sees.
    PublishView,
    /// Look for problems of this node that the manager cannot see.
    Inspect,
    /// End: this node has left the cluster.
    Exit,
}

/// A command about one singleton.
#[derive(Debug)]
pub(crate) enum HostCommand {
    /// Start the actor. [`LeaseEvent::Started`] may follow, and [`LeaseEvent::Ended`] must.
    Start(ValidityPeriod),
    /// Stop the actor by its own shutdown policy. [`LeaseEvent::Stuck`] may follow, or
    /// [`LeaseEvent::Resumed`] for a shard that `may_stay`.
    ShutDown { may_stay: bool },
    /// End the validity, and drop the actor at its next await.
    Expire,
    /// Do as this setting says, if code of the actor still runs. [`LeaseEvent::Stuck`] may follow.
    CheckStopped(Overrun),
    /// End the validity, and make calls wait. The actor has ended, and its lease is released next.
    Close,
    /// Lead the ref to the holder of this epoch, and watch the session. Ends the last redirection.
    Redirect(Epoch, HostPort),
    /// End the last redirection.
    CancelRedirect,
    /// Make calls wait, because the holder is not known.
    ClearRef,
}

/// Tells the searches of one manager apart.
pub(crate) type SearchId = u64;

/// The way back to a requester. If it is dropped, the request is in doubt.
pub(crate) struct Responder<T>(Box<dyn FnOnce(T) + Send>);

/// A response that is ready to be sent.
pub(crate) type Response = Box<dyn FnOnce() + Send>;

impl<T> Responder<T> {
    pub(crate) fn new(send: impl FnOnce(T) + Send + 'static) -> Self {
        Self(Box::new(send))
    }

    pub(crate) fn send(self, response: T) {
        (self.0)(response);
    }
}
