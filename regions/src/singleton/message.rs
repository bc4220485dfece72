//! The inputs and the commands of the singleton manager. They are the whole interface between the
//! manager and its driver.

use std::collections::BTreeSet;

use quorate::durable::{SaveError, StoredState};

use crate::access::AccessRules;
use crate::config::Overrun;
use crate::hosting::Shapes;
use crate::id::{Epoch, HostPort, MemberName, ProcessId, RegionName, ResourceId, Scope};
use crate::lease::{Answer, RegionSet, ValidityPeriod};
use crate::report::{HandOffError, HandOffTarget, HandedOff, MemberFormats, MoveCause};

use super::request_queue::{Receipt, RegionCall};
use super::search::TargetSearch;

pub(crate) type HandOffResult = Result<HandedOff, HandOffError>;

/// An input of the manager.
pub(crate) enum ManagerInput {
    /// A call to a region has ended. The answers are in the order of its requests.
    Answered(Receipt, Vec<Option<Answer>>),
    /// This node's region has released the grants of these resources, and all grants of these dead
    /// processes.
    Freed(BTreeSet<ResourceId>, Vec<ProcessId>),
    /// This node's replica knows this set of regions.
    RegionSet(RegionSet),
    /// These regions can host singletons: they vote and are not witnesses. The order is that of a
    /// default `home`.
    Hosts(Vec<RegionName>),
    /// This node may now run the actors of this scope that have saved data (K18).
    GateOpened(Scope),
    /// The driver has found these problems. Follows [`ManagerCommand::Inspect`].
    Inspected(Vec<String>),
    /// This node has these access rules, and its table of revoked credentials has this digest.
    Access(AccessRules, u64),
    /// This node's replica writes and knows these formats.
    Formats(MemberFormats),
    /// A new cluster waits for the notes of all regions, to choose its first format.
    AwaitsNotes,
    /// An event of the lease with this epoch, on this node or on another.
    Lease(ResourceId, Epoch, LeaseEvent),
    /// A search for the target of a move has ended, with this target or with none.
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
    /// The shard has abandoned a [`HostCommand::ShutDown`], because the actor of one of its keys
    /// does not end. The shard serves its other keys again.
    Resumed,
    /// The actor was told to end, but its code keeps running. [`Ended`](Self::Ended) follows if
    /// that code yields.
    Stuck,
    /// Several actors of the shard have failed to start, and none has started under this lease.
    StartsFail,
    /// The shard asks for the epoch of the holder before this one.
    PreviousEpoch(Responder<Option<Epoch>>),
    /// An instance that starts asks for its saved state.
    Load(Responder<Result<Option<StoredState>, SaveError>>),
    /// The actor saves its state.
    Save(Option<StoredState>, Responder<Result<(), SaveError>>),
    /// The shard has data that this node cannot decode, and asks to move to a node that can decode
    /// these shapes (type hashes). The response says whether there is such a node.
    Unreadable(Shapes, Responder<bool>),
    /// A [`HostCommand::Redirect`] has ended. `is_reached` says whether it has found the actor.
    Redirected { is_reached: bool },
    /// The session to the holder has closed.
    SessionClosed,
    /// The holder has sent this node a notice about the lease.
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
    /// The holder releases the lease, and has chosen the receiver as its successor. The receiver
    /// may try for the lease without waiting for the `TakeOver`.
    Passed { cause: MoveCause },
}

/// A command to the driver, which must begin the commands in their order.
pub(crate) enum ManagerCommand {
    /// Call a region. [`ManagerInput::Answered`] must follow, even if there are no answers.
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
    /// Run this function, which delivers a response to its requester.
    Respond(Response),
    /// Copy the manager's `validities` into the validity cells, which tell the actors until when
    /// they may act.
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
    /// Mark the lease as invalid, and drop the actor at its next await.
    Expire,
    /// If the actor's code still runs, apply this `overrun` setting, which aborts the process or
    /// logs an alarm. [`LeaseEvent::Stuck`] may follow.
    CheckStopped(Overrun),
    /// Mark the lease as invalid, and make calls wait for the next holder. The actor has ended, and
    /// its lease is released next.
    Close,
    /// Point this node's ref at the holder of this epoch, and watch the session to that holder.
    /// This replaces any earlier `Redirect`.
    Redirect(Epoch, HostPort),
    /// Cancel the last `Redirect`, and stop watching its session.
    CancelRedirect,
    /// Make calls wait, because the holder is not known.
    ClearRef,
}

/// Tells the searches of one manager apart.
pub(crate) type SearchId = u64;

/// Delivers the response to a request. If it is dropped unused, the requester cannot know the
/// outcome.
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
