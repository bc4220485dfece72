//! A call that is not run [inline](super::inline_calls): it waits for room, is sent, and waits for
//! the reply. A call through a redirected ref may go on to the next location.
//!
//! ```text
//! Ready (method) -> Room (the mailbox is full) -> Local or Remote (sent) -> done
//!        |                                              |
//!        +-- Locating (the ref is redirected) <---------+  only if certainly not handled
//! ```
//! A queued call allocates nothing once memory is warm: its state, its reply channel and its timer
//! lie in pooled memory. A wait for room or for a location allocates.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::sync::oneshot as remote_reply;
use tokio::task::coop;
use tokio::time::Instant;

use super::method::{answer, decode};
use super::{CallError, Failure, LONGEST, Method, Refusal};
use crate::actor::Actor;
use crate::actor::cell::envelope::Item;
use crate::actor::cell::{ActorCell, NoRoom, ReserveRoom, Unsent};
use crate::actor::pipeline::Flushing;
use crate::actor::raw_ref::{RawRef, To};
use crate::actor::redirect::{Located, RedirectTarget};
use crate::actor::request::call_timer::CallTimer;
use crate::actor::request::node_link::{
    MessageHead, NodeLink, ReceivedReply, RemoteActor, RequestId, SendError,
};
use crate::actor::request::reply::{LocalReply, ReplyPort};
use crate::header::current;
use crate::header::deadlock::{Callee, WaitEdge};
use crate::lease::fencing::FencingToken;
use crate::metrics;
use crate::runtime::mailbox::MessageNode;
use crate::runtime::memory::pool_box::PoolBox;
use crate::runtime::{oneshot, stopwatch};
use crate::trace;

type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;
type Envelope<M> = <<M as Method>::Actor as Actor>::Envelope;

/// A queued call.
pub(super) struct Queued<'a, M: Method> {
    pub(super) to: &'a RawRef<M::Actor>,
    deadline: Instant,
    /// Made when the call begins to wait, so that a call that is answered at once has none.
    timer: Option<CallTimer>,
    /// The version of the location that was tried last.
    version: u64,
    /// The present location of a redirected ref.
    target: Option<RawRef<M::Actor>>,
    state: State<M>,
    /// Says that the actor whose turn polls this waits for the called one.
    wait_edge: Option<WaitEdge>,
}

enum State<M: Method> {
    /// Waits for the saves of the pipelined method that calls (G4).
    Flushing(M, Flushing),
    Ready(M),
    /// Waits for room in the mailbox.
    Room {
        method: M,
        cell: Arc<ActorCell<M::Actor>>,
        room: ReserveRoom<M::Actor>,
    },
    /// Sent to an actor of this process.
    Local {
        reply: oneshot::Receiver<LocalReply<M::Reply>>,
        /// Returns the envelope when it was not handled: only for a redirected ref.
        bounced: Option<oneshot::Receiver<(Envelope<M>, Refusal)>>,
    },
    /// Sent to an actor on another node.
    Remote {
        method: M,
        reply: remote_reply::Receiver<Result<ReceivedReply, Failure>>,
        link: Arc<dyn NodeLink>,
        id: Option<RequestId>,
    },
    /// Waits for the next location of a redirected ref.
    Locating {
        method: M,
        next: BoxFuture<Located<M::Actor>>,
    },
    Done,
}

/// The result of a step. The state says where the next step begins.
enum Step<M: Method> {
    Next,
    Wait,
    Done(Result<M::Reply, CallError>),
}

impl<'a, M: Method> Queued<'a, M> {
    /// Begins a call.
    #[inline]
    pub(super) fn new(to: &'a RawRef<M::Actor>, method: M, timeout: Duration) -> Self {
        let deadline = stopwatch::deadline_after(timeout.min(LONGEST));
        Self::at(State::Ready(method), to, deadline)
    }

    /// Begins a call of a pipelined method.
    #[cold]
    pub(super) fn after(
        flushing: Flushing,
        to: &'a RawRef<M::Actor>,
        method: M,
        timeout: Duration,
    ) -> PoolBox<Self> {
        let deadline = stopwatch::deadline_after(timeout.min(LONGEST));
        PoolBox::new(Self::at(State::Flushing(method, flushing), to, deadline))
    }

    /// Goes on with a call whose method runs already, and has not answered yet.
    #[inline]
    pub(super) fn awaiting(
        to: &'a RawRef<M::Actor>,
        reply: oneshot::Receiver<LocalReply<M::Reply>>,
        deadline: Instant,
    ) -> Self {
        let bounced = None;
        Self::at(State::Local { reply, bounced }, to, deadline)
    }

    #[inline]
    fn at(state: State<M>, to: &'a RawRef<M::Actor>, deadline: Instant) -> Self {
        Self {
            to,
            deadline,
            timer: None,
            version: 0,
            target: None,
            state,
            wait_edge: None,
        }
    }

    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<M::Reply, CallError>> {
        loop {
            match self.step(cx) {
                Step::Next => {}
                Step::Done(result) => {
                    self.state = State::Done;
                    self.wait_edge = None;
                    self.timer = None;
                    return Poll::Ready(result);
                }
                Step::Wait if self.poll_timer(cx).is_pending() => {
                    self.note_wait();
                    return Poll::Pending;
                }
                Step::Wait => {
                    if let Poll::Ready(Step::Done(result)) = self.poll_last(cx) {
                        return Poll::Ready(result);
                    }
                    self.forget();
                    let edge = self.wait_edge.take();
                    let cycle = edge.as_ref().and_then(WaitEdge::cycle);
                    let cycle = cycle.or_else(|| self.timer.take()?.into_cycle());
                    if let (Some(edge), Some(cycle)) = (edge, &cycle) {
                        edge.log_cycle(cycle);
                    }
                    return Poll::Ready(Err(
                        cycle.map_or(CallError::Timeout, |chain| CallError::Deadlock { chain })
                    ));
                }
            }
        }
    }

    /// Looks for the reply once more after the deadline, whatever the task's budget is. A task
    /// without budget would take a reply that is there for a timeout.
    #[cold]
    fn poll_last(&mut self, cx: &mut Context<'_>) -> Poll<Step<M>> {
        if !matches!(self.state, State::Local { .. } | State::Remote { .. }) {
            return Poll::Pending;
        }
        let step = poll_fn(|cx| Poll::Ready(self.step(cx)));
        pin!(coop::unconstrained(step)).poll(cx)
    }

    /// Ready when the deadline has passed.
    fn poll_timer(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let timer = self.timer.get_or_insert_with(|| {
            let has_peers = || match &self.to.to {
                To::Local(cell) => cell.system().has_peers(),
                To::Remote(_) | To::Redirected(_) => true,
            };
            CallTimer::new(self.deadline, current::is_set() && has_peers())
        });
        timer.poll(self.deadline, self.wait_edge.as_ref(), cx)
    }

    fn step(&mut self, cx: &mut Context<'_>) -> Step<M> {
        if matches!(self.state, State::Local { .. }) {
            return self.poll_local(cx);
        }
        match std::mem::replace(&mut self.state, State::Done) {
            State::Ready(method) => self.send(method),
            State::Flushing(method, mut flushing) => match flushing.as_mut().poll(cx) {
                Poll::Pending => self.wait(State::Flushing(method, flushing)),
                Poll::Ready(Ok(())) => self.next(State::Ready(method)),
                Poll::Ready(Err(error)) => Step::Done(Err(CallError::NotSaved(error))),
            },
            State::Room {
                method,
                cell,
                mut room,
            } => match Pin::new(&mut room).poll(cx) {
                Poll::Pending => self.wait(State::Room { method, cell, room }),
                Poll::Ready(permit) => self.deliver(&cell, method, |item| {
                    ActorCell::send_granted(permit, item);
                    Ok(())
                }),
            },
            State::Remote {
                method,
                mut reply,
                link,
                id,
            } => match Pin::new(&mut reply).poll(cx) {
                Poll::Pending => self.wait(State::Remote {
                    method,
                    reply,
                    link,
                    id,
                }),
                Poll::Ready(Ok(Ok((body, system)))) => {
                    Step::Done(system.receive(|| decode::<M>(&body)))
                }
                Poll::Ready(Ok(Err(_))) if link.has_failed_to_connect() => self.not_reached(method),
                Poll::Ready(Ok(Err(failure))) => self.refused(Some(method), failure),
                Poll::Ready(Err(_)) => Step::Done(Err(CallError::NodeDown)),
            },
            State::Locating { method, mut next } => match next.as_mut().poll(cx) {
                Poll::Pending => self.wait(State::Locating { method, next }),
                Poll::Ready(Located {
                    failure: Some(reason),
                    ..
                }) => Step::Done(Err(CallError::Exited(reason))),
                Poll::Ready(located) => {
                    self.version = located.version;
                    self.target = located.raw;
                    self.next(State::Ready(method))
                }
            },
            State::Local { .. } | State::Done => panic!("a call was polled after its end"),
        }
    }

    fn next(&mut self, state: State<M>) -> Step<M> {
        self.state = state;
        Step::Next
    }

    fn wait(&mut self, state: State<M>) -> Step<M> {
        self.state = state;
        Step::Wait
    }

    fn send(&mut self, method: M) -> Step<M> {
        let Ok(token) = current::token_for_effect() else {
            return Step::Done(Err(CallError::LeaseExpired));
        };
        if let (To::Redirected(target), None) = (&self.to.to, &self.target) {
            let Some((at, version)) = target.ready_for_call(self.version) else {
                return self.next(locate(target, self.version, method));
            };
            (self.target, self.version) = (Some(at), version);
        }
        // The caller's ref outlives the call, so the cell's reference count stays as it is.
        let to = self.to;
        if let To::Local(cell) = &to.to {
            return self.send_to(to, cell, method);
        }
        let target = self.target.as_ref().unwrap_or(self.to);
        match &target.to {
            To::Local(cell) => {
                let (target, cell) = (target.clone(), Arc::clone(cell));
                self.send_to(&target, &cell, method)
            }
            To::Remote(remote) => {
                let remote = Arc::clone(remote);
                self.send_remote(&remote, method, token)
            }
            // A redirected ref leads to an actor, never to another redirected ref.
            To::Redirected(_) => Step::Done(Err(CallError::Gone)),
        }
    }

    fn send_to(
        &mut self,
        target: &RawRef<M::Actor>,
        cell: &Arc<ActorCell<M::Actor>>,
        method: M,
    ) -> Step<M> {
        if current::is(cell.header.id) {
            return Step::Done(Err(CallError::SelfCall));
        }
        if !target.may_reach(cell) {
            return self.refused(Some(method), Failure::Refused(Refusal::Gone));
        }
        match cell.room() {
            Ok(()) => self.deliver(cell, method, |item| cell.send(item)),
            Err(no_room) => self.wait_or_refuse(cell, no_room, method),
        }
    }

    fn wait_or_refuse(
        &mut self,
        cell: &Arc<ActorCell<M::Actor>>,
        no_room: NoRoom,
        method: M,
    ) -> Step<M> {
        match no_room {
            NoRoom::Gone => self.refused(Some(method), Failure::Refused(Refusal::Gone)),
            NoRoom::Full => {
                metrics::found_full(<M::Actor as Actor>::NAME);
                self.next(State::Room {
                    method,
                    cell: Arc::clone(cell),
                    room: cell.reserve(),
                })
            }
        }
    }

    fn deliver(
        &mut self,
        cell: &Arc<ActorCell<M::Actor>>,
        method: M,
        send: impl FnOnce(MessageNode<Item<M::Actor>>) -> Result<(), Unsent<M::Actor>>,
    ) -> Step<M> {
        // Checked again, as the call may have waited for room.
        let Ok(token) = current::token_for_effect() else {
            return Step::Done(Err(CallError::LeaseExpired));
        };
        let (sender, reply) = oneshot::channel(self.deadline);
        let (bounce, bounced) = match &self.to.to {
            To::Redirected(_) => Some(oneshot::channel(self.deadline)).unzip(),
            To::Local(_) | To::Remote(_) => (None, None),
        };
        let incarnation = self.target.as_ref().unwrap_or(self.to).incarnation;
        let envelope = method.into_envelope(ReplyPort::local(sender));
        let sent = send(MessageNode::new(Item::message(
            envelope,
            token,
            cell.stamp(),
            incarnation,
            bounce,
        )));
        match sent.map_err(|(no_room, item)| (no_room, item.into_inner())) {
            Ok(()) => self.next(State::Local { reply, bounced }),
            Err((no_room, Item::Message { envelope, .. })) => {
                let method = M::from_envelope(envelope)
                    .expect("the envelope is of the method that it was made of");
                self.wait_or_refuse(cell, no_room, method)
            }
            Err((_, Item::Down(_) | Item::Exit(_) | Item::End(_))) => {
                unreachable!("a message was sent")
            }
        }
    }

    fn poll_local(&mut self, cx: &mut Context<'_>) -> Step<M> {
        let State::Local { reply, bounced } = &mut self.state else {
            return Step::Wait;
        };
        // Pending when the budget is spent: the task is woken after others have had their turn.
        let Poll::Ready(budget) = coop::poll_proceed(cx) else {
            return Step::Wait;
        };
        if let Some(back) = bounced
            && let Poll::Ready(back) = back.poll(cx)
        {
            match back {
                Some((envelope, refusal)) => {
                    return self.refused(M::from_envelope(envelope), Failure::Refused(refusal));
                }
                // The actor handles the message: from now on only the reply counts.
                None => *bounced = None,
            }
        }
        let Poll::Ready(reply) = reply.poll(cx) else {
            return Step::Wait;
        };
        budget.made_progress();
        Step::Done(answer::<M>(reply))
    }

    fn send_remote(&mut self, remote: &RemoteActor, method: M, token: FencingToken) -> Step<M> {
        let Some(wire) = M::WIRE else {
            return self.refused(Some(method), Failure::Refused(Refusal::UnknownMessage));
        };
        let left = self.deadline.saturating_duration_since(Instant::now());
        let head = MessageHead {
            target: remote.target,
            id: wire.id,
            shape: wire.shape,
            token,
            deadline: Some(left),
            trace: trace::current(),
        };
        let (sender, reply) = remote_reply::channel();
        match remote
            .link
            .send(head, &mut |buf| (wire.encode)(&method, buf), Some(sender))
        {
            Ok(id) => self.next(State::Remote {
                method,
                reply,
                link: Arc::clone(&remote.link),
                id,
            }),
            Err(SendError::Full) => Step::Done(Err(CallError::Full)),
            Err(SendError::Overloaded) => Step::Done(Err(CallError::Overloaded)),
            Err(SendError::Encode(error)) => Step::Done(Err(CallError::not_encoded(&error))),
            Err(SendError::Gone) => self.refused(Some(method), Failure::Refused(Refusal::Gone)),
            Err(SendError::Down) => self.not_reached(method),
        }
    }

    /// Handles a message that has not left, because the node of its actor is down.
    fn not_reached(&mut self, method: M) -> Step<M> {
        match &self.to.to {
            To::Redirected(_) => self.refused(Some(method), Failure::Refused(Refusal::Gone)),
            To::Local(_) | To::Remote(_) => Step::Done(Err(CallError::NodeDown)),
        }
    }

    /// Goes on to the next location if the message was certainly not handled, and else ends.
    fn refused(&mut self, method: Option<M>, failure: Failure) -> Step<M> {
        if let (To::Redirected(target), Some(method), true) =
            (&self.to.to, method, failure.may_redirect())
        {
            (self.target, self.version) = (None, failure.outdated_version(self.version));
            return self.next(locate(target, self.version, method));
        }
        Step::Done(Err(failure.into_error(<M::Actor as Actor>::NAME, M::NAME)))
    }

    /// Adds this call to the wait-for graph, when an actor's turn waits for it.
    fn note_wait(&mut self) {
        let to = self.target.as_ref().unwrap_or(self.to);
        if self
            .wait_edge
            .as_ref()
            .is_some_and(|edge| edge.target == to.id())
        {
            return;
        }
        self.wait_edge = match &to.to {
            To::Local(cell) => current::wait_for(|| Callee::Local(cell.header_ref()), M::NAME),
            To::Remote(remote) => {
                current::wait_for(|| Callee::Remote(to.id(), Arc::clone(remote) as _), M::NAME)
            }
            To::Redirected(_) => None,
        };
    }

    /// Drops the state. A session forgets the request.
    #[inline]
    fn forget(&mut self) {
        if let State::Remote {
            link, id: Some(id), ..
        } = &self.state
        {
            link.forget(*id);
        }
        self.state = State::Done;
    }
}

impl<M: Method> Drop for Queued<'_, M> {
    fn drop(&mut self) {
        self.forget();
    }
}

fn locate<M: Method>(target: &Arc<RedirectTarget<M::Actor>>, after: u64, method: M) -> State<M> {
    State::Locating {
        method,
        next: Box::pin(Arc::clone(target).next_for_call(after)),
    }
}
