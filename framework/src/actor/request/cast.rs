//! The future of a cast that waits for room in the mailbox, or in the session to another node. Most
//! casts find room at their first poll, and so need no memory for a wait.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::task::yield_now;
use tokio::time::{Instant, sleep, timeout_at};

use super::node_link::Reservation;
use super::{CastError, LONGEST, Method, Request};
use crate::actor::Actor;
use crate::actor::cell::ActorCell;
use crate::actor::cell::envelope::Item;
use crate::actor::outputs;
use crate::actor::refs::held_casts::{HeldCasts, RETRY_PAUSE};
use crate::actor::refs::raw_ref::{RawRef, To, method_of};
use crate::header::current;
use crate::header::senders::Admitted;
use crate::runtime::inline::{self, budget};
use crate::runtime::log_limiter::LogLimiter;
use crate::runtime::mailbox::MessageNode;
use crate::runtime::memory::pooled_future::PooledFuture;

/// The cost of one cast in nanoseconds, which is charged to the task's cooperative budget in tokio.
const CAST: u32 = budget::UNIT / 64;

pub(crate) type CastResult<A> = Result<(), CastError<<A as Actor>::Message>>;

/// A pointer to [`cast_now`]. Code that takes this pointer is compiled once for each actor type,
/// instead of once for each method.
pub(crate) type CastNow<A> = fn(&RawRef<A>, <A as Actor>::Message) -> CastResult<A>;

/// Casts a message of the method `M`, whose type determines how the message is encoded.
pub(crate) fn cast_now<M: Method>(
    to: &RawRef<M::Actor>,
    message: <M::Actor as Actor>::Message,
) -> CastResult<M::Actor> {
    to.cast(method_of::<M>(message))
}

fn lacks_room<T>(error: &CastError<T>) -> bool {
    matches!(error, CastError::Full(_) | CastError::Overloaded(_))
}

/// Logs a cast that was refused for lack of room.
#[cold]
pub(crate) fn log_if_full<T>(error: &CastError<T>, actor: &str, method: Option<&str>) {
    if lacks_room(error) {
        log_full(actor, method);
    }
}

fn log_full(actor: &str, method: Option<&str>) {
    static LIMITER: LogLimiter = LogLimiter::new();
    if tracing::enabled!(target: "quorate::cast", tracing::Level::WARN)
        && let Some(last_10s) = LIMITER.count()
    {
        tracing::warn!(
            target: "quorate::cast", last_10s, actor, method,
            "a cast was refused, because there is no room for it; wait with `cast_when_room` or a call, feed the actor with `cx.attach`, or raise its `mailbox`"
        );
    }
}

/// The future of [`Request::cast_when_room`].
///
/// # Cancel safety
/// When this is dropped while it waits, nothing was sent, and the next sender in the queue moves
/// up.
///
/// # Panics
/// When it has to wait outside of a tokio runtime, or on one without timers.
#[must_use = "a cast that waits for room does nothing until it is polled"]
pub struct CastWhenRoom<'a, M: Method>(State<'a, M>);

enum State<'a, M: Method> {
    Ready(Request<'a, M>),
    Waiting(PooledFuture<'a, CastResult<M::Actor>>),
    Done,
}

impl<'a, M: Method> CastWhenRoom<'a, M> {
    pub(super) fn new(request: Request<'a, M>) -> Self {
        Self(State::Ready(request))
    }

    /// Tries to send the message at the first poll. If that does not succeed, returns false, and
    /// leaves the waiting and any error to [`wait`](Self::wait).
    #[inline]
    fn send_now(&mut self, cx: &mut Context<'_>) -> Poll<bool> {
        // A loop of casts yields now and then, however much room there is.
        ready!(budget::poll_charge(cx, CAST));
        let State::Ready(request) = std::mem::replace(&mut self.0, State::Done) else {
            return Poll::Ready(false);
        };
        let (to, method, timeout) = request.into_parts();
        let Err(error) = outputs::cast(to, method) else {
            return Poll::Ready(true);
        };
        self.0 = State::Waiting(if outputs::is_gated() {
            PooledFuture::new(hold_when_room::<M>(to, error, timeout))
        } else {
            PooledFuture::new(send_when_room(to, error, cast_now::<M>, timeout))
        });
        Poll::Ready(false)
    }

    #[cold]
    fn wait(&mut self, cx: &mut Context<'_>) -> Poll<CastResult<M::Actor>> {
        let State::Waiting(waiting) = &mut self.0 else {
            panic!("a cast was polled after its end");
        };
        let sent = ready!(waiting.as_mut().poll(cx));
        self.0 = State::Done;
        Poll::Ready(
            sent.inspect_err(|it| log_if_full(it, <M::Actor as Actor>::NAME, Some(M::NAME))),
        )
    }
}

impl<M: Method> Future for CastWhenRoom<'_, M> {
    type Output = CastResult<M::Actor>;

    #[inline]
    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<CastResult<M::Actor>> {
        let this = self.get_mut();
        if matches!(this.0, State::Ready(_)) && ready!(this.send_now(cx)) {
            return Poll::Ready(Ok(()));
        }
        this.wait(cx)
    }
}

impl<M: Method> fmt::Debug for CastWhenRoom<'_, M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("CastWhenRoom").field(&M::NAME).finish()
    }
}

/// Gives the gate a cast again that it has refused as full, once the gate is empty (G13).
async fn hold_when_room<M: Method>(
    to: &RawRef<M::Actor>,
    error: CastError<<M::Actor as Actor>::Message>,
    timeout: Duration,
) -> CastResult<M::Actor> {
    let Some(room) = lacks_room(&error).then(outputs::make_room).flatten() else {
        return Err(error);
    };
    match tokio::time::timeout(timeout.min(LONGEST), room).await {
        Ok(_) => outputs::cast(to, method_of::<M>(error.into_message())),
        Err(_) => Err(error),
    }
}

/// Sends the message of a failed cast again, if the cast failed only for lack of room. A redirected
/// ref may lead to another location after each wait.
async fn send_when_room<A: Actor>(
    to: &RawRef<A>,
    mut error: CastError<A::Message>,
    cast: CastNow<A>,
    timeout: Duration,
) -> CastResult<A> {
    if !lacks_room(&error) {
        return Err(error);
    }
    let deadline = Instant::now() + timeout.min(LONGEST);
    loop {
        let located = to.located_for_caller();
        if let (To::Local(cell), CastError::Full(_), None) = (&located.to, &error, held_by(to)) {
            if current::is(cell.header.id) {
                // The actor is casting to itself. Yielding once frees the room of the messages that
                // it has already handled. No more room can appear before this handler ends.
                yield_now().await;
                return cast(to, error.into_message());
            }
            let can_hold = matches!(&to.to, To::Redirected(it) if it.held_casts.get().is_some());
            let message = error.into_message();
            error = match send_local(&located, cell, message, deadline, can_hold).await {
                Err(gone @ CastError::Gone(_)) if can_hold => gone,
                sent => return sent,
            };
        }
        let Ok(room) = timeout_at(deadline, wait_for_room(to, &located)).await else {
            return Err(error);
        };
        error = match cast(to, error.into_message()) {
            Err(error) if lacks_room(&error) => error,
            sent => return sent,
        };
        drop(room);
        if Instant::now() >= deadline {
            return Err(error);
        }
        if matches!(error, CastError::Overloaded(_)) {
            // The limit on held casts that all refs share has no queue to wait in, so try again
            // after a pause.
            sleep(RETRY_PAUSE).await;
        }
    }
}

/// Returns the casts that a redirected ref holds, if there are any.
pub(crate) fn held_by<A: Actor>(to: &RawRef<A>) -> Option<&HeldCasts<A>> {
    match &to.to {
        To::Redirected(target) => target.held_casts.get().filter(|it| !it.is_empty()),
        To::Local(_) | To::Remote(_) => None,
    }
    .map(|casts| &**casts)
}

/// Waits for the casts that the ref holds, or else for room at a location on another node.
pub(crate) async fn wait_for_room<A: Actor>(
    to: &RawRef<A>,
    located: &RawRef<A>,
) -> Option<Reservation> {
    match (held_by(to), &located.to) {
        (Some(casts), _) => (casts.boxed_flush)(casts).await,
        (None, To::Remote(remote)) => return Some(remote.link.wait_for_room(remote.target).await),
        (None, To::Local(_) | To::Redirected(_)) => {}
    }
    None
}

/// Sends a message that found a full mailbox in this process, as soon as there is room. `can_hold`
/// says that the ref can keep the message for the actor's next instance. In that case, the message
/// is returned in `Gone` if this instance is stopping.
pub(crate) async fn send_local<A: Actor>(
    located: &RawRef<A>,
    cell: &Arc<ActorCell<A>>,
    mut message: A::Message,
    deadline: Instant,
    can_hold: bool,
) -> Result<(), CastError<A::Message>> {
    if poll_fn(|cx| Poll::Ready(run_until_room(cell, cx))).await {
        match located.send_message(message) {
            Err(CastError::Full(back)) => message = back,
            other => return other,
        }
    }
    let Ok(permit) = timeout_at(deadline, cell.reserve()).await else {
        return Err(CastError::Full(message));
    };
    // The sender's lease is checked again, because the cast has waited.
    let Ok(token) = current::token_for_output() else {
        return Err(CastError::LeaseExpired(message));
    };
    // An incarnation that ends makes room by refusing its messages, and handles no more.
    let is_ending = located.incarnation != 0 && cell.header.ending(located.incarnation).is_some();
    let admitted = can_hold.then(|| Admitted::new(&cell.header));
    let is_ending = is_ending || matches!(admitted, Some(None));
    if is_ending || cell.header.is_gone() || !located.may_reach(cell) {
        return Err(CastError::Gone(message));
    }
    let envelope = A::from_message(message);
    let item = Item::message(envelope, token, cell.stamp(), located.incarnation, None);
    ActorCell::send_granted(permit, MessageNode::new(item));
    Ok(())
}

/// Runs the actor, and others that wait on this thread, until its mailbox has room. False when the
/// sender has to wait.
fn run_until_room<A: Actor>(cell: &ActorCell<A>, cx: &mut Context<'_>) -> bool {
    let mailbox = cell.mailbox();
    // If senders on several cores contend for the mailbox, it is faster to let this core go on
    // sending while another core runs the actor.
    !mailbox.takes_contended()
        && !mailbox.is_awaited()
        && cell.may_run_inline(cx.waker())
        && inline::run_queued_until(cell.scheduler(), || mailbox.has_room(), cx)
}
