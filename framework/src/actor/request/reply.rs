//! Reply ports: a handler answers a call through the port of its message.
//!
//! A port is typed, and answers once. Dropped without a reply it answers with an error: `Exited`
//! when its actor ends, `NoReply` when the actor lives on. A reply to a caller that waits no more
//! is dropped without a log entry (OTP: a late reply).

mod unanswered;

use std::fmt;
use std::sync::Arc;

use tokio::time::Instant;

pub(crate) use self::unanswered::{TakingTurn, task_with_port, why_dropped};
use crate::actor::outputs::{self, Pipeline, Release};
use crate::actor::request::guard::GuardedPeer;
use crate::actor::request::node_link::{Answer, RequestId};
use crate::actor::request::{CallError, Failure};
use crate::header::open_work::OpenWork;
use crate::header::{HeaderRef, current};
use crate::id::NodeId;
use crate::lease::fencing::FencingToken;
use crate::message::{EncodeError, FrameBuf};
use crate::runtime::memory::pool_box::PoolBox;
use crate::runtime::oneshot;

/// The answer to a local caller. The failure is boxed, so that the channel for a small reply fits
/// into one cache line.
pub(crate) type LocalReply<T> = Result<T, Box<Failure>>;

/// Appends the archive of a reply.
type EncodeReply<T> = fn(&T, &mut FrameBuf<'_>) -> Result<(), EncodeError>;

/// A callback that sees a reply before it is sent. Returns whether the reply is an `Err` of the
/// running method.
type PortWatch<T> = Box<dyn FnOnce(&T) -> bool + Send + Sync>;

/// The port through which a handler answers one call.
///
/// A message method that takes a `ReplyPort<T>` answers with [`send`](Self::send), at once or
/// later, also from another task. A method without one answers with the value that it returns.
///
/// A port that is dropped without a reply answers [`CallError::Exited`] when its actor ends, and
/// else [`CallError::NoReply`]. The port of a cast drops its reply, see [`is_call`](Self::is_call).
///
/// To let another actor answer, [forward](crate::Request::forward) a request to it.
#[must_use = "dropping a port answers `NoReply`"]
pub struct ReplyPort<T>(PortTarget<T>);

/// The caller that a port answers. This lies in the mailbox with the message, so it must be small.
/// Data that few ports need is boxed in `Ext`.
enum PortTarget<T> {
    /// A cast has no caller.
    None,
    Local(oneshot::Sender<LocalReply<T>>),
    /// A message from another node that is being decoded.
    Unattached(EncodeReply<T>),
    Ext(PoolBox<PortExt<T>>),
}

/// A port of a message from another node, or for an actor with a lease, a gate or a store.
struct PortExt<T> {
    caller: Caller<T>,
    /// The incarnation with a lease that got the message. Any task that holds the port answers in
    /// the name of that incarnation.
    answerer: Option<OpenWork>,
    gate: Option<Box<PortGate<T>>>,
    watch: Option<PortWatch<T>>,
}

/// The gate in which a reply waits until the actor's saves are confirmed (G5).
struct PortGate<T> {
    pipeline: Arc<Pipeline>,
    /// Wraps a reply for the gate. This is a pointer because the wrapping needs `T: Send`, a bound
    /// that [`ReplyPort::send`] lacks.
    output: fn(PortExt<T>, T) -> Release,
    /// Whether the reply is an `Err` that the method has returned.
    is_returned_error: bool,
    turn: Option<TakingTurn>,
}

enum Caller<T> {
    /// A cast has no caller. Its port is extended only so that `watch` sees the reply.
    None,
    Local(oneshot::Sender<LocalReply<T>>),
    Remote {
        port: RemotePort,
        encode: EncodeReply<T>,
        deadline: Option<Instant>,
    },
}

impl<T> ReplyPort<T> {
    /// Creates the port of a cast, which drops its reply.
    #[doc(hidden)]
    pub const fn none() -> Self {
        Self(PortTarget::None)
    }

    /// Creates the port of a request from another node. `encode` appends the archive of the reply.
    #[doc(hidden)]
    pub fn remote(
        port: RemotePort,
        encode: fn(&T, &mut FrameBuf<'_>) -> Result<(), EncodeError>,
    ) -> Self {
        let mut unattached = Self(PortTarget::Unattached(encode));
        unattached.attach_to(port, None);
        unattached
    }

    pub(crate) fn local(sender: oneshot::Sender<LocalReply<T>>) -> Self {
        Self(PortTarget::Local(sender))
    }

    /// Answers the call. The reply is dropped when the caller waits no more. When the lease of the
    /// actor has expired, the caller gets [`CallError::LeaseExpired`] instead.
    #[inline(always)]
    pub fn send(self, reply: T) {
        outputs::reply();
        self.send_own(reply);
    }

    /// Sends the value that a method has returned.
    #[inline(always)]
    pub(crate) fn send_own(self, reply: T) {
        if matches!(self.0, PortTarget::Local(_) | PortTarget::Ext(_)) {
            self.answer(reply);
        } else {
            // The port of a cast has nothing to drop.
            std::mem::forget(self);
        }
    }

    fn answer(mut self, reply: T) {
        match std::mem::replace(&mut self.0, PortTarget::None) {
            PortTarget::None | PortTarget::Unattached(_) => {}
            PortTarget::Local(sender) => sender.send(if current::may_act() {
                Ok(reply)
            } else {
                Err(Box::new(Failure::Lost(CallError::LeaseExpired)))
            }),
            PortTarget::Ext(ext) => ext.into_inner().send(reply),
        }
    }

    /// Whether the message was sent by a call, and not by a cast.
    #[inline]
    pub fn is_call(&self) -> bool {
        match &self.0 {
            PortTarget::None | PortTarget::Unattached(_) => false,
            PortTarget::Local(_) => true,
            PortTarget::Ext(ext) => !matches!(ext.caller, Caller::None),
        }
    }

    /// Whether a caller on this node has dropped its call or reached its deadline, so that a reply
    /// would be dropped. Always false for a caller on another node.
    pub fn is_abandoned(&self) -> bool {
        self.sender().is_some_and(oneshot::Sender::is_closed)
    }

    /// Returns the node of the caller. `None` for a caller on this node, and for a cast.
    ///
    /// The other node states its own name. Trust that name only if the session's
    /// [check](crate::remote::PeerCheck) has compared it with a certificate.
    pub fn peer(&self) -> Option<&NodeId> {
        self.remote_port()?.node()
    }

    pub(crate) fn remote_port(&self) -> Option<&RemotePort> {
        match &self.0 {
            PortTarget::Ext(ext) => match &ext.caller {
                Caller::Remote { port, .. } => Some(port),
                Caller::None | Caller::Local(_) => None,
            },
            PortTarget::None | PortTarget::Unattached(_) | PortTarget::Local(_) => None,
        }
    }

    /// Returns the channel to a caller on this node.
    fn sender(&self) -> Option<&oneshot::Sender<LocalReply<T>>> {
        match &self.0 {
            PortTarget::None | PortTarget::Unattached(_) => None,
            PortTarget::Local(sender) => Some(sender),
            PortTarget::Ext(ext) => match &ext.caller {
                Caller::Local(sender) => Some(sender),
                Caller::None | Caller::Remote { .. } => None,
            },
        }
    }

    fn attach_to(&mut self, port: RemotePort, deadline: Option<Instant>) {
        if let PortTarget::Unattached(encode) = self.0
            && port.is_call()
        {
            self.0 = PortTarget::Ext(PoolBox::new(PortExt {
                caller: Caller::Remote {
                    port,
                    encode,
                    deadline,
                },
                answerer: None,
                gate: None,
                watch: None,
            }));
        }
    }

    pub(crate) fn watch(&mut self, watch: PortWatch<T>) {
        self.ext().watch = Some(watch);
    }

    /// Notes that the reply will be an `Err` returned by the method. The gate still accepts such a
    /// reply after the method has failed (G8).
    pub(crate) fn expect_error(&mut self) {
        if let PortTarget::Ext(ext) = &mut self.0
            && let Some(gate) = &mut ext.gate
        {
            gate.is_returned_error = true;
        }
    }

    fn ext(&mut self) -> &mut PortExt<T> {
        if !matches!(self.0, PortTarget::Ext(_)) {
            let caller = match std::mem::replace(&mut self.0, PortTarget::None) {
                PortTarget::Local(sender) => Caller::Local(sender),
                _ => Caller::None,
            };
            self.0 = PortTarget::Ext(PoolBox::new(PortExt {
                caller,
                answerer: None,
                gate: None,
                watch: None,
            }));
        }
        match &mut self.0 {
            PortTarget::Ext(ext) => ext,
            _ => unreachable!("the port has just been extended"),
        }
    }

    pub(super) fn answer_failure(&mut self, failure: Failure) {
        match std::mem::replace(&mut self.0, PortTarget::None) {
            PortTarget::None | PortTarget::Unattached(_) => {}
            PortTarget::Local(sender) => sender.send(Err(Box::new(failure))),
            PortTarget::Ext(ext) => ext.into_inner().caller.fail(failure),
        }
    }
}

impl<T> PortExt<T> {
    fn send(mut self, reply: T) {
        let is_error = match self.watch.take() {
            Some(watch) => watch(&reply),
            None => false,
        };
        if let Some(gate) = self.gate.take()
            && !gate.pipeline.is_open()
        {
            // A stopping actor goes on handling messages while a port counts as unanswered. This
            // port has its reply, and a stop waits for the gate anyway (G9).
            if let Some(work) = &mut self.answerer {
                work.close();
            }
            let (release, is_error) = (
                (gate.output)(self, reply),
                is_error || gate.is_returned_error,
            );
            return outputs::hold_reply(&gate.pipeline, release, is_error);
        }
        let Self {
            caller, answerer, ..
        } = self;
        if !may_answer(answerer.as_ref()) {
            caller.fail(Failure::Lost(CallError::LeaseExpired));
            return;
        }
        match caller {
            Caller::None => {}
            Caller::Local(sender) => sender.send(Ok(reply)),
            Caller::Remote {
                mut port, encode, ..
            } => {
                port.reply(token_of(answerer.as_ref()), &mut |buf| encode(&reply, buf));
            }
        }
    }
}

/// Returns whether the actor that has handled a call, and the running actor, still have their
/// leases.
#[inline]
fn may_answer(answerer: Option<&OpenWork>) -> bool {
    // Usually the running actor is the answerer, and then its lease is checked only once.
    let other = answerer.filter(|it| !current::is(it.header.id));
    other.is_none_or(|it| it.header.may_act()) && current::may_act()
}

#[inline]
fn token_of(answerer: Option<&OpenWork>) -> FencingToken {
    answerer.map_or(FencingToken::NONE, |it| it.header.token())
}

impl<T: Send + 'static> PortExt<T> {
    fn into_output(self, reply: T) -> Release {
        Box::new(|released| match released {
            Ok(()) => self.send(reply),
            Err(error) => self.caller.fail(Failure::Lost(error)),
        })
    }
}

impl<T> Caller<T> {
    fn fail(self, failure: Failure) {
        match self {
            Self::None => {}
            Self::Local(sender) => sender.send(Err(Box::new(failure))),
            Self::Remote { mut port, .. } => port.fail(failure),
        }
    }
}

impl<T> Drop for ReplyPort<T> {
    #[inline]
    fn drop(&mut self) {
        if self.is_call() {
            self.fail_dropped();
        }
    }
}

impl<T> fmt::Debug for ReplyPort<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match (self.is_call(), self.sender()) {
            (false, _) => "ReplyPort(none)",
            (true, Some(_)) => "ReplyPort(local)",
            (true, None) => "ReplyPort(remote)",
        })
    }
}

/// A port without its type, for the framework's own answers: of an actor that has ended, for
/// instance.
#[doc(hidden)]
pub trait Port {
    /// See [`ReplyPort::is_call`].
    fn is_call(&self) -> bool;
    /// See [`ReplyPort::is_abandoned`].
    fn is_abandoned(&self) -> bool;
    /// Returns the caller's deadline, if there is a caller.
    fn deadline(&self) -> Option<Instant>;
    /// Gives a decoded message the port of its request, and the caller's deadline.
    fn attach(&mut self, port: RemotePort, deadline: Option<Instant>);
    /// Notes that an incarnation with a lease or a gate handles the message.
    fn bind(&mut self, answerer: &Answerer);
    /// Answers that there is no reply.
    fn fail(&mut self, failure: Failure);
}

/// An incarnation, and its gate. After its lease has expired, ports answer nothing in its name.
#[doc(hidden)]
pub struct Answerer(pub(crate) HeaderRef, pub(crate) Option<Arc<Pipeline>>);

impl fmt::Debug for Answerer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Answerer({})", self.0.id)
    }
}

impl<T: Send + 'static> Port for ReplyPort<T> {
    fn is_call(&self) -> bool {
        ReplyPort::is_call(self)
    }

    fn is_abandoned(&self) -> bool {
        ReplyPort::is_abandoned(self)
    }

    fn deadline(&self) -> Option<Instant> {
        match &self.0 {
            PortTarget::None | PortTarget::Unattached(_) => None,
            PortTarget::Local(sender) => Some(sender.deadline()),
            PortTarget::Ext(ext) => match &ext.caller {
                Caller::None => None,
                Caller::Local(sender) => Some(sender.deadline()),
                Caller::Remote { deadline, .. } => *deadline,
            },
        }
    }

    fn attach(&mut self, port: RemotePort, deadline: Option<Instant>) {
        self.attach_to(port, deadline);
    }

    fn bind(&mut self, answerer: &Answerer) {
        if !self.is_call() {
            return;
        }
        let ext = self.ext();
        ext.gate = answerer.1.clone().map(|pipeline| {
            Box::new(PortGate {
                pipeline,
                output: PortExt::into_output,
                is_returned_error: false,
                turn: None,
            })
        });
        ext.answerer = Some(OpenWork::of_port(answerer.0.clone()));
    }

    fn fail(&mut self, failure: Failure) {
        self.answer_failure(failure);
    }
}

/// The port of a request from another node, without the type of the reply. Dropped without a reply
/// it answers with an error.
#[doc(hidden)]
pub struct RemotePort(Option<(Arc<dyn Answer>, RequestId)>);

impl RemotePort {
    /// Creates the port of a cast.
    pub(crate) const fn none() -> Self {
        Self(None)
    }

    /// Creates the port of request `id` of a session.
    pub(crate) fn new(session: Arc<dyn Answer>, id: RequestId) -> Self {
        Self(Some((session, id)))
    }

    /// Returns a port that answers through a wrapper around the session.
    pub(super) fn through(mut self, wrap: impl FnOnce(Arc<dyn Answer>) -> Arc<dyn Answer>) -> Self {
        Self(self.0.take().map(|(session, id)| (wrap(session), id)))
    }

    /// Disarms the port, so that its drop sends no answer. The port's creator answers instead.
    pub(crate) fn defuse(&mut self) {
        self.0 = None;
    }

    /// Returns the node of the caller. `None` for a cast, and for a caller in this process.
    pub(crate) fn node(&self) -> Option<&NodeId> {
        self.0.as_ref()?.0.node()
    }

    pub(crate) fn guarded(&self) -> Option<&Arc<GuardedPeer>> {
        self.0.as_ref()?.0.guarded()
    }

    /// Returns whether the caller is trusted like a node of the cluster.
    pub(crate) fn is_trusted(&self) -> bool {
        self.guarded().is_none_or(|it| it.guard.is_trusted())
    }

    pub(crate) fn is_call(&self) -> bool {
        self.0.is_some()
    }

    pub(crate) fn reply(
        &mut self,
        token: FencingToken,
        encode: &mut dyn FnMut(&mut FrameBuf<'_>) -> Result<(), EncodeError>,
    ) {
        if let Some((session, id)) = self.0.take() {
            session.reply(id, token, encode);
        }
    }

    pub(crate) fn fail(&mut self, failure: Failure) {
        if let Some((session, id)) = self.0.take() {
            session.fail(id, failure);
        }
    }
}

impl Drop for RemotePort {
    fn drop(&mut self) {
        if self.0.is_some() {
            self.fail(Failure::Lost(why_dropped()));
        }
    }
}

impl fmt::Debug for RemotePort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RemotePort({:?})", self.0.as_ref().map(|(_, id)| id))
    }
}
