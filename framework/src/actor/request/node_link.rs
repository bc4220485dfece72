//! The interface between actors and *sessions*, which are the connections to other nodes.
//!
//! A session implements [`NodeLink`], which refs send through, and [`Answer`], which reply ports
//! answer through. An actor cell implements [`Endpoint`], to which a session delivers. Neither side
//! knows more of the other.

use std::any::Any;
use std::cell::RefCell;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use rkyv::util::AlignedVec;
use tokio::sync::oneshot;

use crate::actor::request::guard::GuardedPeer;
use crate::actor::request::reply::RemotePort;
use crate::actor::request::{Failure, Interface, Refusal};
use crate::actor::system::System;
use crate::header::HeaderRef;
use crate::header::exit::ExitReason;
use crate::header::monitor::{MonitorId, Watcher};
use crate::header::ref_name::Named;
use crate::id::NodeId;
use crate::lease::fencing::FencingToken;
use crate::message::schema::CallConversions;
use crate::message::{ARCHIVE_BYTES_MAX, Body, EncodeError, FrameBuf};
use crate::runtime::erased::BoxFuture;
use crate::trace::TraceParent;

/// The fields of a request that are sent before its arguments.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MessageHead {
    /// The receiving actor, as its node numbers it.
    pub(crate) target: u64,
    /// The hash of the actor's wire name and the method's name.
    pub(crate) id: u64,
    /// The hash of the shapes of the arguments and the reply.
    pub(crate) shape: u64,
    /// The fencing token of the sender.
    pub(crate) token: FencingToken,
    /// Time left until the caller's deadline. `None` for a cast.
    pub(crate) deadline: Option<Duration>,
    /// Whether the call is admitted only to a short queue (A10).
    pub(crate) has_short_wait: bool,
    /// The trace within which the message was sent.
    pub(crate) trace: Option<TraceParent>,
}

/// The number of a call, unique in its session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(crate) struct RequestId(pub(crate) u64);

/// A request was not sent. With each variant it is certain that the receiver never sees it.
#[derive(Debug)]
pub(crate) enum SendError {
    /// The peer has said that the actor's mailbox is full. Only a cast gets this error, because a
    /// call waits for room on the actor's node.
    Full,
    /// The outgoing buffer is full, flow control allows no further cast until the peer has taken
    /// earlier ones, or too many calls wait for replies.
    Overloaded,
    /// The session has ended.
    Down,
    /// The actor has ended for good.
    Gone,
    /// The arguments could not be archived, or are too long.
    Encode(EncodeError),
}

/// The reply to a call, the system that receives it, and its sender if that has a guard.
pub(crate) type ReceivedReply = (Body, System, Option<Arc<GuardedPeer>>);

/// The channel through which a session passes the answer of a call to its caller.
pub(crate) type ReplySender = oneshot::Sender<Result<ReceivedReply, Failure>>;

/// Writes an archive. Called again when the archive is too long for the first buffer, or is needed
/// in another [form](crate::message::form::Form).
pub(crate) type Encode<'a> = &'a mut dyn FnMut(&mut FrameBuf<'_>) -> Result<(), EncodeError>;

/// Writes an archive into a buffer of its own.
pub(crate) fn archived(
    write: impl FnOnce(&mut FrameBuf<'_>) -> Result<(), EncodeError>,
) -> Result<AlignedVec<16>, EncodeError> {
    let mut bytes = AlignedVec::new();
    write(&mut FrameBuf::new(&mut bytes, ARCHIVE_BYTES_MAX))?;
    Ok(bytes)
}

/// Room for one message, which a sender has waited for. The sender drops it after its message, and
/// the next sender moves up.
pub(crate) type Reservation = Box<dyn Send>;

/// A future that waits for a [`Reservation`]. Waiting senders are served in the order of their
/// arrival. The future may be dropped at any point.
pub(crate) type WaitForRoom = Pin<Box<dyn Future<Output = Reservation> + Send>>;

/// A session to one incarnation of another node, as refs use it.
pub(crate) trait NodeLink: Send + Sync + 'static {
    /// Appends a request to the outgoing batch without waiting. Requests leave in the order in
    /// which they are appended. If `reply` is given, the request is a call: `reply` gets the answer
    /// or the news that the session has ended, and the call's id is returned.
    fn send(
        &self,
        head: MessageHead,
        encode: Encode<'_>,
        reply: Option<ReplySender>,
    ) -> Result<Option<RequestId>, SendError>;

    /// Tells the peer the types of an actor's methods, unless this session has done so.
    fn announce(&self, interface: &Interface);

    /// Waits until a cast to this actor is likely to be accepted, or the session has ended.
    fn wait_for_room(&self, target: u64) -> WaitForRoom;

    /// Gives up a call. Its answer is dropped when it comes.
    fn forget(&self, id: RequestId);

    /// Fires the watcher once: when the actor or the session ends, or at once when the session can
    /// hold no further monitor.
    fn monitor(&self, target: u64, watcher: Watcher);

    /// Drops a watcher that has not fired.
    fn demonitor(&self, target: u64, id: MonitorId);

    /// Asks an actor for a [permit](crate::actor::refs::cast_permit), and waits for its answer. The
    /// watcher fires when the permit is refused or recalled, or the session ends.
    fn ask_for_permit(&self, _target: u64, watcher: Watcher) -> BoxFuture<'static, ()> {
        watcher.fire(ExitReason::Gone);
        Box::pin(async {})
    }

    /// Returns whether the session has so few monitors that a ref may keep one more permit.
    fn has_room_for_permit(&self) -> bool {
        false
    }

    /// Tells the actor that no further cast follows under this permit.
    fn return_permit(&self, _id: MonitorId) {}

    /// Returns the node at the other end.
    fn node(&self) -> &NodeId;

    /// Returns false once the session has ended. A session never resumes.
    fn is_up(&self) -> bool;

    /// Returns true if the session has ended before it ever connected, so that no request was sent.
    fn has_failed_to_connect(&self) -> bool {
        false
    }

    /// Returns the handle on the session, whose type only `remote` knows.
    fn session_handle(&self) -> Option<Arc<dyn Any + Send + Sync>> {
        None
    }
}

thread_local! {
    static REPLY_LINK: RefCell<Option<Arc<dyn NodeLink>>> = const { RefCell::new(None) };
}

/// While this thread decodes a reply, this guard tells a stream in that reply which session the
/// reply came through. Copies of the stream's first items follow the reply on that session only,
/// and two nodes may have several sessions (S17).
pub(crate) struct ReplyLink(());

impl ReplyLink {
    pub(crate) fn enter(link: &Arc<dyn NodeLink>) -> Self {
        let _ = REPLY_LINK.try_with(|it| it.replace(Some(Arc::clone(link))));
        Self(())
    }

    pub(crate) fn current() -> Option<Arc<dyn NodeLink>> {
        REPLY_LINK.try_with(|it| it.borrow().clone()).ok()?
    }
}

impl Drop for ReplyLink {
    fn drop(&mut self) {
        let _ = REPLY_LINK.try_with(RefCell::take);
    }
}

/// A call that waits in a session. Dropping it frees its place there.
pub(crate) struct SentCall<'a>(pub(crate) &'a dyn NodeLink, pub(crate) RequestId);

impl Drop for SentCall<'_> {
    fn drop(&mut self) {
        self.0.forget(self.1);
    }
}

/// The answering half of a session. All reply ports of a session share one object, so a port costs
/// no allocation.
pub(crate) trait Answer: Send + Sync + 'static {
    /// Returns the node at the other end; `None` if the caller is in this process.
    fn node(&self) -> Option<&NodeId>;

    /// Returns the caller if its session has a guard.
    fn guarded(&self) -> Option<&Arc<GuardedPeer>> {
        None
    }

    /// Sends the reply to a call, with the fencing token of the answering actor.
    fn reply(&self, id: RequestId, token: FencingToken, encode: Encode<'_>);

    /// Refuses a call.
    fn fail(&self, id: RequestId, failure: Failure);
}

/// An actor cell as a session sees it.
pub(crate) trait Endpoint: Any + Send + Sync {
    /// Returns the number that peers address the actor by. It is random, so that a peer reaches
    /// only the actors whose refs it was given.
    fn number(&self) -> u64;

    /// Returns the header, which knows the calls that the actor waits for.
    fn to_header(&self) -> HeaderRef;

    /// Returns the wire name and the methods of the actor's type.
    fn interface(&self) -> &'static Interface;

    /// Returns the time without a message after which the actor ends.
    fn idle_time(&self) -> Option<Duration>;

    /// Delivers a request. Compares id and shape, looks for room in the mailbox, and only then
    /// validates the body, once. `port` is `None` for a cast. If `room` is given, the request is
    /// not refused for a full mailbox.
    ///
    /// # Errors
    /// The message was not delivered. The port was dropped without an answer: the session sends the
    /// refusal.
    fn deliver(
        &self,
        head: &MessageHead,
        body: &Body,
        port: Option<RemotePort>,
        room: Option<&Reservation>,
    ) -> Result<(), Refusal>;

    /// As [`deliver`](Self::deliver), for a peer that has other types in some methods.
    fn deliver_converted(
        &self,
        head: &MessageHead,
        body: &Body,
        port: Option<RemotePort>,
        room: Option<&Reservation>,
        conversions: &CallConversions,
    ) -> Result<(), Refusal>;

    /// Gives a cast that has waited for room in vain to `#[undelivered]`, if the cast is valid.
    fn undelivered(&self, id: u64, shape: u64, body: &Body, conversions: &CallConversions);

    /// Waits for room in the mailbox, in one queue with the senders of this node.
    fn wait_for_room(self: Arc<Self>) -> WaitForRoom;

    /// Fires the watcher once when the present incarnation ends, or at once with `Gone` when there
    /// is no incarnation.
    fn monitor(&self, watcher: Watcher);

    /// Drops a watcher that has not fired.
    fn demonitor(&self, id: MonitorId);
}

/// The address of an actor on another node.
pub(crate) struct RemoteActor {
    pub(crate) link: Arc<dyn NodeLink>,
    pub(crate) target: u64,
    /// The name that came with the address. It is sent and saved with the ref.
    pub(crate) named: Option<Named>,
}

/// A stand-in for the link to an actor that cannot be reached, because the actor has ended or there
/// is no way to its node.
pub(crate) struct DeadEnd {
    pub(crate) node: NodeId,
    /// The reason that monitors get: `Gone` or `NodeDown`.
    pub(crate) reason: ExitReason,
}

impl NodeLink for DeadEnd {
    fn send(
        &self,
        _: MessageHead,
        _: Encode<'_>,
        _: Option<ReplySender>,
    ) -> Result<Option<RequestId>, SendError> {
        Err(match self.reason {
            ExitReason::Gone => SendError::Gone,
            _ => SendError::Down,
        })
    }

    fn wait_for_room(&self, _: u64) -> WaitForRoom {
        Box::pin(async { Box::new(()) as Reservation })
    }

    fn announce(&self, _: &Interface) {}

    fn forget(&self, _: RequestId) {}

    fn monitor(&self, _: u64, watcher: Watcher) {
        watcher.fire(self.reason.clone());
    }

    fn demonitor(&self, _: u64, _: MonitorId) {}

    fn node(&self) -> &NodeId {
        &self.node
    }

    fn is_up(&self) -> bool {
        false
    }
}
