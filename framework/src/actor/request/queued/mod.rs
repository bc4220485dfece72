//! A call that is not run [inline](super::inline_calls): it waits for room, is sent, and waits for
//! the reply. A call through a redirected ref may go on to the next location.
//!
//! ```text
//! Ready (not sent) -> Room (waits if the mailbox is full) -> Local or Remote (sent) -> done
//!    ^  |                                                       |
//!    |  v                                                       |  refused, and so
//! Locating (a redirected ref waits for a location) <------------+  certainly not handled
//! ```
//! A queued call usually allocates nothing, because its state, its reply channel and its timer
//! reuse the pooled memory of earlier calls. A wait for room or for a location allocates.
//!
//! [`Queued`] is compiled for each method, so it does only the work that needs the method's types.
//! Everything else is in [`CallRoute`], which is compiled once for each actor type, or in the
//! modules `wait` and `remote`.

mod remote;
mod route;
mod wait;

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::task::coop;
use tokio::time::Instant;

use self::route::{CallRoute, Need, RouteState};
use crate::actor::Actor;
use crate::actor::outputs::Flushing;
use crate::actor::refs::raw_ref::RawRef;
use crate::actor::request::method::{answer, decode};
use crate::actor::request::reply::{LocalReply, ReplyPort};
use crate::actor::request::{CallError, Failure, LONGEST, Method, Refusal};
use crate::runtime::{oneshot, stopwatch};

/// A queued call.
pub(super) struct Queued<'a, M: Method> {
    route: CallRoute<'a, M::Actor>,
    /// `None` while the arguments are in a mailbox of this process.
    method: Option<M>,
    reply: Option<oneshot::Receiver<LocalReply<M::Reply>>>,
}

/// The result of one step of a call. The state of the `CallRoute` says where the next step begins.
enum Step<R> {
    Next,
    Wait,
    Done(Result<R, CallError>),
}

impl<'a, M: Method> Queued<'a, M> {
    /// Begins a call.
    #[inline]
    pub(super) fn new(to: &'a RawRef<M::Actor>, method: M, timeout: Duration) -> Self {
        let deadline = stopwatch::deadline_after(timeout.min(LONGEST));
        Self {
            route: CallRoute::at(RouteState::Ready, to, deadline),
            method: Some(method),
            reply: None,
        }
    }

    /// Begins a call that passes on a request from another caller. See `CallRoute::is_forwarded`.
    pub(super) fn forwarded(to: &'a RawRef<M::Actor>, method: M, timeout: Duration) -> Self {
        let mut call = Self::new(to, method, timeout);
        call.route.is_forwarded = true;
        call
    }

    pub(super) fn is_sent(&self) -> bool {
        self.route.is_sent()
    }

    /// Lets a call that a turn makes within its gate wait for the earlier writes before it is sent.
    #[cold]
    pub(super) fn wait_for(&mut self, flushing: Flushing) {
        self.route.next(RouteState::Flushing(flushing));
    }

    /// Goes on with a call whose method runs already, and has not answered yet.
    #[inline]
    pub(super) fn awaiting(
        to: &'a RawRef<M::Actor>,
        reply: oneshot::Receiver<LocalReply<M::Reply>>,
        deadline: Instant,
    ) -> Self {
        Self {
            route: CallRoute::at(RouteState::Local(None), to, deadline),
            method: None,
            reply: Some(reply),
        }
    }

    pub(super) fn to(&self) -> &RawRef<M::Actor> {
        self.route.to
    }

    /// Advances the call. The caller drops the call as soon as this returns `Ready`.
    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<M::Reply, CallError>> {
        loop {
            match self.step(cx) {
                Step::Next => {}
                Step::Done(result) => {
                    self.route.note_end(result.as_ref().err());
                    return Poll::Ready(result);
                }
                Step::Wait => break,
            }
        }
        if self.route.may_wait(M::NAME, cx) {
            return Poll::Pending;
        }
        let last = last_step(self.route.is_sent(), cx, &mut |cx| self.step(cx));
        Poll::Ready(self.route.wait.end(last))
    }

    fn step(&mut self, cx: &mut Context<'_>) -> Step<M::Reply> {
        let (route, actor) = (&mut self.route, <M::Actor as Actor>::NAME);
        let mut need = route.step(cx);
        loop {
            need = match need {
                Need::Next => return Step::Next,
                Need::Wait => return Step::Wait,
                Need::Fail(failure) => return Step::Done(Err(failure.into_error(actor, M::NAME))),
                Need::Envelope(token) => {
                    let port = open_port(&mut self.reply, route.wait.deadline);
                    let Some(method) = self.method.take() else {
                        unreachable!("an unsent call has its arguments")
                    };
                    route.deliver(method.into_envelope(port), token)
                }
                Need::Encode(token) => match (M::WIRE, &self.method) {
                    (Some(wire), Some(method)) => {
                        route.send_remote((wire.id, wire.shape), token, &mut |buf| {
                            (wire.encode)(method, buf)
                        })
                    }
                    _ => route.refused(Failure::Refused(Refusal::UnknownMessage)),
                },
                Need::TakeBack(envelope) => {
                    self.method = M::from_envelope(envelope);
                    return Step::Next;
                }
                Need::PollReply(budget) => {
                    return poll_reply(&mut self.reply, &budget, (actor, M::NAME), cx);
                }
                Need::Decode(reply, _link) => return Step::Done(decode::<M>(reply)),
            };
        }
    }
}

#[inline]
fn open_port<R>(
    reply: &mut Option<oneshot::Receiver<LocalReply<R>>>,
    deadline: Instant,
) -> ReplyPort<R> {
    let (sender, receiver) = oneshot::channel(deadline);
    *reply = Some(receiver);
    ReplyPort::local(sender)
}

#[inline]
fn poll_reply<R>(
    reply: &mut Option<oneshot::Receiver<LocalReply<R>>>,
    budget: &coop::RestoreOnPending,
    names: (&'static str, &'static str),
    cx: &mut Context<'_>,
) -> Step<R> {
    if let Some(reply) = reply
        && let Poll::Ready(reply) = reply.poll(cx)
    {
        budget.made_progress();
        return Step::Done(answer(reply, names));
    }
    Step::Wait
}

/// Looks for the reply once more after the deadline, ignoring the task's cooperative budget in
/// tokio. Otherwise a task that has spent its budget would report a timeout although the reply has
/// arrived.
#[cold]
fn last_step<R>(
    is_sent: bool,
    cx: &mut Context<'_>,
    step: &mut dyn FnMut(&mut Context<'_>) -> Step<R>,
) -> Step<R> {
    let mut last = Step::Wait;
    if is_sent {
        without_budget(cx, &mut |cx| last = step(cx));
    }
    last
}

fn without_budget(cx: &mut Context<'_>, work: &mut dyn FnMut(&mut Context<'_>)) {
    let work = poll_fn(|cx| {
        work(cx);
        Poll::Ready(())
    });
    let _ = pin!(coop::unconstrained(work)).poll(cx);
}
