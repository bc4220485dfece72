//! The states of a queued call, without the types of its arguments and its reply.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use tokio::task::coop;
use tokio::time::Instant;

use super::remote::RemoteCall;
use super::wait::CallWait;
use crate::actor::Actor;
use crate::actor::cell::envelope::Item;
use crate::actor::cell::{ActorCell, NoRoom, ReserveRoom};
use crate::actor::outputs::Flushing;
use crate::actor::refs::raw_ref::{RawRef, To};
use crate::actor::refs::redirect::{Locating, Passed, RedirectTarget};
use crate::actor::request::node_link::{Encode, ReceivedReply, RemoteActor, ReplyLink, SendError};
use crate::actor::request::{CallError, Failure, Refusal};
use crate::admission::has_short_wait;
use crate::header::current;
use crate::header::deadlock::{Callee, WaitEdge};
use crate::id::ActorId;
use crate::lease::fencing::FencingToken;
use crate::metrics;
use crate::runtime::mailbox::{MessageNode, Permit};
use crate::runtime::oneshot;

/// A forwarded call fails if this many messages already wait for room in the mailbox.
const FORWARDS_WAITING_MAX: usize = 16_384;

/// The progress of a call towards its actor, without the types of the arguments and the reply.
pub(super) struct CallRoute<'a, A: Actor> {
    pub(super) to: &'a RawRef<A>,
    /// The version of the location that was tried last.
    version: u64,
    /// The actual receiver if it differs from `to`: the present location of a redirected ref, or a
    /// ref pinned to one incarnation if the caller is a task, thread or owned child of the actor.
    target: Option<RawRef<A>>,
    state: RouteState<A>,
    pub(super) wait: CallWait,
    /// Whether the call passes on a request from another caller. Such a call does not wait for room
    /// in the mailbox, because later messages of its sender would overtake it.
    pub(super) is_forwarded: bool,
    passed: Passed,
}

pub(super) enum RouteState<A: Actor> {
    /// The call waits for the earlier writes of the calling actor (G4).
    Flushing(Flushing),
    Ready,
    /// Waits for room in the mailbox.
    Room(ReserveRoom<A>),
    /// Has got room in the mailbox after waiting for it.
    Granted(Permit<Item<A>, Arc<ActorCell<A>>>),
    /// Sent to an actor of this process. For a redirected ref, the channel returns the envelope
    /// when it was not handled.
    Local(Option<oneshot::Receiver<(A::Envelope, Refusal)>>),
    /// Sent to an actor on another node.
    Remote(RemoteCall),
    /// Waits for the next location of a redirected ref.
    Locating(Locating<A>),
    /// Refused by this node's throttle.
    Throttled,
}

/// The next action that a `CallRoute` needs from `Queued`, which knows the method's types.
pub(super) enum Need<A: Actor> {
    /// Take the next step.
    Next,
    Wait,
    Fail(Failure),
    /// Make the envelope, and pass it to [`CallRoute::deliver`].
    Envelope(FencingToken),
    /// Pass the encoder of the arguments to [`CallRoute::send_remote`].
    Encode(FencingToken),
    /// Keep the arguments of this envelope for the next attempt.
    TakeBack(A::Envelope),
    PollReply(coop::RestoreOnPending),
    Decode(ReceivedReply, ReplyLink),
}

impl<A: Actor> Need<A> {
    fn error(error: CallError) -> Self {
        Self::Fail(Failure::Lost(error))
    }

    /// Asks for the envelope, after checking the caller's lease again. The lease may have expired
    /// while the call waited for room.
    #[inline]
    fn envelope() -> Self {
        match current::token_for_output() {
            Ok(token) => Self::Envelope(token),
            Err(_) => Self::error(CallError::LeaseExpired),
        }
    }

    /// Keeps the arguments of a message that was not handled, if the call goes on.
    fn keeping(self, envelope: A::Envelope) -> Self {
        match self {
            Self::Next => Self::TakeBack(envelope),
            end => end,
        }
    }
}

impl<'a, A: Actor> CallRoute<'a, A> {
    #[inline]
    pub(super) fn at(state: RouteState<A>, to: &'a RawRef<A>, deadline: Instant) -> Self {
        Self {
            to,
            version: 0,
            target: None,
            state,
            wait: CallWait::until(deadline),
            is_forwarded: false,
            passed: Passed::default(),
        }
    }

    #[inline]
    fn location(&self) -> &RawRef<A> {
        self.target.as_ref().unwrap_or(self.to)
    }

    pub(super) fn is_sent(&self) -> bool {
        matches!(self.state, RouteState::Local(_) | RouteState::Remote(_))
    }

    #[inline]
    pub(super) fn step(&mut self, cx: &mut Context<'_>) -> Need<A> {
        match self.state {
            RouteState::Local(ref mut bounced) => {
                // Pending when the task has spent its cooperative budget in tokio. The task is
                // woken again after other tasks have run.
                let Poll::Ready(budget) = coop::poll_proceed(cx) else {
                    return Need::Wait;
                };
                if let Some(back) = bounced
                    && let Poll::Ready(back) = back.poll(cx)
                {
                    match back {
                        Some((envelope, refusal)) => {
                            return self.refused(Failure::Refused(refusal)).keeping(envelope);
                        }
                        // The actor handles the message: from now on only the reply counts.
                        None => *bounced = None,
                    }
                }
                Need::PollReply(budget)
            }
            RouteState::Ready => self.send(),
            // Without the budget, a caller that tries again at once would never yield.
            RouteState::Throttled => match coop::poll_proceed(cx) {
                Poll::Pending => Need::Wait,
                Poll::Ready(budget) => {
                    budget.made_progress();
                    Need::error(CallError::Busy)
                }
            },
            RouteState::Flushing(ref mut flushing) => match flushing.as_mut().poll(cx) {
                Poll::Pending => Need::Wait,
                Poll::Ready(Ok(())) => self.next(RouteState::Ready),
                Poll::Ready(Err(error)) => Need::error(CallError::NotSaved(error)),
            },
            RouteState::Room(ref mut room) => match Pin::new(room).poll(cx) {
                Poll::Pending => Need::Wait,
                Poll::Ready(permit) => self.next(RouteState::Granted(permit)),
            },
            // Check admission again: after the wait for room, too little time may be left to
            // answer.
            RouteState::Granted(_) if !self.is_admitted() => Need::error(CallError::Busy),
            RouteState::Granted(_) => Need::envelope(),
            RouteState::Remote(ref mut call) => {
                let Poll::Ready(reply) = Pin::new(&mut call.reply).poll(cx) else {
                    return Need::Wait;
                };
                call.id = None;
                match reply {
                    Ok(Ok(reply)) => Need::Decode(reply, ReplyLink::enter(&call.link)),
                    Ok(Err(_)) if call.link.has_failed_to_connect() => self.not_reached(),
                    Ok(Err(failure)) => self.refused(failure),
                    Err(_) => Need::error(CallError::NodeDown),
                }
            }
            RouteState::Locating(ref mut next) => match next.as_mut().poll(cx) {
                Poll::Pending => Need::Wait,
                Poll::Ready(Err(refusal)) => Need::Fail(Failure::Refused(refusal)),
                Poll::Ready(Ok(location)) => {
                    (self.target, self.version) = location;
                    self.next(RouteState::Ready)
                }
            },
        }
    }

    pub(super) fn next(&mut self, state: RouteState<A>) -> Need<A> {
        self.state = state;
        Need::Next
    }

    #[inline]
    fn send(&mut self) -> Need<A> {
        let Ok(token) = current::token_for_output() else {
            return Need::error(CallError::LeaseExpired);
        };
        if let (To::Redirected(target), None) = (&self.to.to, &self.target) {
            let Some(passed) = target.throttle.pass(self.wait.deadline, &**target) else {
                return self.next(RouteState::Throttled);
            };
            self.passed = passed;
            let Some((at, version)) = target.ready_for_call(self.version) else {
                return self.locate(target);
            };
            (self.target, self.version) = (Some(at), version);
        }
        if let Some(pinned) = self.to.pinned_for_caller() {
            self.target = Some(pinned);
        }
        let target = self.location();
        match &target.to {
            To::Local(cell) if current::is(cell.header.id) => Need::error(CallError::SelfCall),
            To::Local(cell) if !target.may_reach(cell) => self.wait_or_refuse(NoRoom::Gone),
            To::Local(cell) if !cell.admits(token, self.wait.deadline, has_short_wait()) => {
                Need::error(CallError::Busy)
            }
            To::Local(cell) => match cell.room() {
                Ok(()) => Need::envelope(),
                Err(no_room) => self.wait_or_refuse(no_room),
            },
            To::Remote(_) => Need::Encode(token),
            // A redirected ref leads to an actor, never to another redirected ref.
            To::Redirected(_) => Need::error(CallError::Gone),
        }
    }

    fn wait_or_refuse(&mut self, no_room: NoRoom) -> Need<A> {
        if let (NoRoom::Full, To::Local(cell)) = (no_room, &self.location().to) {
            metrics::found_full(A::NAME);
            if !self.is_forwarded {
                return self.next(RouteState::Room(cell.reserve()));
            }
            return match Permit::ahead_of_room(Arc::clone(cell), FORWARDS_WAITING_MAX) {
                Some(permit) => self.next(RouteState::Granted(permit)),
                None => Need::error(CallError::Full),
            };
        }
        self.refused(Failure::Refused(Refusal::Gone))
    }

    #[inline]
    pub(super) fn deliver(&mut self, envelope: A::Envelope, token: FencingToken) -> Need<A> {
        let (bounce, bounced) = match &self.to.to {
            To::Redirected(_) => Some(oneshot::channel(self.wait.deadline)).unzip(),
            To::Local(_) | To::Remote(_) => (None, None),
        };
        let before = std::mem::replace(&mut self.state, RouteState::Local(bounced));
        let at = self.location();
        let To::Local(cell) = &at.to else {
            unreachable!("only an actor of this process takes an envelope");
        };
        let item = Item::message(envelope, token, cell.stamp(), at.incarnation, bounce);
        let item = MessageNode::new(item);
        if let RouteState::Granted(permit) = before {
            ActorCell::send_granted(permit, item);
        } else if let Err((no_room, item)) = cell.send(item)
            && let Item::Message { envelope, .. } = item.into_inner()
        {
            return self.wait_or_refuse(no_room).keeping(envelope);
        }
        Need::Next
    }

    pub(super) fn send_remote(
        &mut self,
        method: (u64, u64),
        token: FencingToken,
        encode: Encode<'_>,
    ) -> Need<A> {
        let To::Remote(remote) = &self.location().to else {
            unreachable!("only an actor of another node takes an archive");
        };
        match RemoteCall::send(remote, method, token, self.wait.deadline, encode) {
            Ok(call) => self.next(RouteState::Remote(call)),
            Err(SendError::Full) => Need::error(CallError::Full),
            Err(SendError::Overloaded) => Need::error(CallError::Overloaded),
            Err(SendError::Encode(error)) => Need::error(CallError::not_encoded(&error)),
            Err(SendError::Gone) => self.refused(Failure::Refused(Refusal::Gone)),
            Err(SendError::Down) => self.not_reached(),
        }
    }

    /// Handles a message that has not left, because the node of its actor is down.
    fn not_reached(&mut self) -> Need<A> {
        match &self.to.to {
            To::Redirected(_) => self.refused(Failure::Refused(Refusal::Gone)),
            To::Local(_) | To::Remote(_) => Need::error(CallError::NodeDown),
        }
    }

    /// Goes on to the next location if the message was certainly not handled, and else ends.
    pub(super) fn refused(&mut self, failure: Failure) -> Need<A> {
        if let (To::Redirected(target), true) = (&self.to.to, failure.may_redirect()) {
            (self.target, self.version) = (None, failure.outdated_version(self.version));
            return self.locate(target);
        }
        Need::Fail(failure)
    }

    fn locate(&mut self, target: &Arc<RedirectTarget<A>>) -> Need<A> {
        let locating = target.locating(self.version, self.wait.deadline, self.is_forwarded);
        self.next(RouteState::Locating(locating))
    }

    /// Tells the throttle of a redirected ref how the call has ended.
    #[inline]
    pub(super) fn note_end(&self, error: Option<&CallError>) {
        match (&self.to.to, error) {
            (To::Redirected(target), None) => target.throttle.note_answer(self.passed),
            (To::Redirected(target), Some(CallError::Busy))
                if !matches!(self.state, RouteState::Throttled) =>
            {
                (target.throttle).note_refusal(self.passed, self.wait.deadline, &**target);
            }
            _ => {}
        }
    }

    fn is_admitted(&self) -> bool {
        match (&self.location().to, current::token_for_output()) {
            (To::Local(cell), Ok(token)) => {
                cell.admits(token, self.wait.deadline, has_short_wait())
            }
            _ => true,
        }
    }

    /// Returns false once the deadline has passed. Until then, also adds this call to the wait-for
    /// graph if an actor's turn is waiting for the call.
    pub(super) fn may_wait(&mut self, method: &'static str, cx: &mut Context<'_>) -> bool {
        let has_peers = match &self.to.to {
            To::Local(cell) => cell.system().has_peers(),
            To::Remote(_) | To::Redirected(_) => true,
        };
        if self.wait.poll(has_peers, cx).is_ready() {
            return false;
        }
        let to = self.location();
        if !matches!(&self.wait.edge, Some(edge) if edge.target == to.id()) {
            self.wait.edge = match &to.to {
                To::Local(cell) => current::wait_for(|| Callee::Local(cell.header_ref()), method),
                To::Remote(remote) => wait_for_remote(to.id(), remote, method),
                To::Redirected(_) => None,
            };
        }
        true
    }
}

fn wait_for_remote(id: ActorId, to: &Arc<RemoteActor>, method: &'static str) -> Option<WaitEdge> {
    current::wait_for(|| Callee::Remote(id, Arc::clone(to) as _), method)
}
