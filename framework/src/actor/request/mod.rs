//! Requests: a message for an actor, as a call, a cast or a delayed cast.
//!
//! ```text
//! call            the future of a call
//! inline_calls    a call whose caller runs the method on its own thread
//! queued/         a call that goes through a mailbox, or to another node
//! cast            a cast that waits for room
//! delayed/        a cast after a delay
//! reply           the port that a handler answers through
//! forward         passes a reply port on, so that another actor answers the call
//! call_timer      the deadline of a call
//! probe           the search for a deadlock through other nodes
//! converted       converts a request from a node whose program has other types
//! node_link       the interface between actors and the sessions (connections) to other nodes
//! guard           limits what the other end of a session may do
//! error           the errors of calls and casts
//! handler_error   turns any error into a reply
//! failure         an error that also says whether the method may have run
//! not_a_future    the compiler's error for a request that is used as a future
//! method          traits of generated code
//! ```

mod call;
mod call_timer;
pub(crate) mod cast;
pub(crate) mod converted;
pub(crate) mod delayed;
mod error;
mod failure;
mod forward;
pub(crate) mod guard;
pub(crate) mod handler_error;
mod inline_calls;
mod method;
pub(crate) mod node_link;
mod not_a_future;
pub(crate) mod probe;
mod queued;
pub(crate) mod reply;

use std::time::Duration;

pub use self::call::Call;
pub(crate) use self::cast::CastWhenRoom;
pub use self::delayed::Delayed;
pub(crate) use self::error::Refusal;
pub use self::error::{CallError, CastError};
pub use self::failure::FailedCall;
pub(crate) use self::failure::{Failure, with_refusal};
pub use self::handler_error::HandlerError;
pub use self::method::{
    ActorWire, IncomingMethod, Method, MethodKind, MethodVisibility, MethodWire, OlderArguments,
};
pub(crate) use self::method::{Interface, stored_name};
use crate::actor::Actor;
use crate::actor::outputs;
use crate::actor::refs::raw_ref::RawRef;

/// The timeout of a call that sets none (OTP: `gen_server:call`).
pub const DEFAULT_CALL_TIMEOUT: Duration = Duration::from_secs(5);

/// The longest timeout. A longer timeout is cut to this, so that adding it to an `Instant` cannot
/// overflow.
pub(crate) const LONGEST: Duration = Duration::from_hours(24 * 365);

/// A message for an actor, not sent yet: `counter.add(2)`.
///
/// It does nothing until it is awaited (a **call**: a reply or an error by the deadline),
/// [`cast`](Self::cast) or [sent later](Self::after).
///
/// # Cancel safety
/// A call may be dropped at any time. Before its first poll nothing was sent. Afterwards the
/// message may be handled, and its reply is dropped.
#[must_use = "a request does nothing until it is awaited or cast"]
#[derive(Debug)]
pub struct Request<'a, M: Method> {
    to: &'a RawRef<M::Actor>,
    method: M,
    /// `None` for the default, which depends on the kind of the request.
    timeout: Option<Duration>,
}

impl<'a, M: Method> Request<'a, M> {
    /// Creates a request with the default timeout. Methods of generated handles call this.
    #[doc(hidden)]
    pub fn new(to: &'a RawRef<M::Actor>, method: M) -> Self {
        Self {
            to,
            method,
            timeout: None,
        }
    }

    /// Sets the timeout of the call, which begins at its first poll. The default is
    /// [`DEFAULT_CALL_TIMEOUT`].
    ///
    /// The timeout includes the waits for room in the mailbox, for a restart and for the next
    /// location of a singleton. A timeout of a second or more may end up to 10 ms late, as an exact
    /// clock would slow each call down.
    ///
    /// A deadline does not interrupt code that blocks its thread. When the caller runs the handler
    /// [inline](crate::sending::InlineCalls), the call lasts until the handler returns or waits,
    /// however short the timeout. Declare actors that block `#[actor(inline_calls = off)]`.
    ///
    /// If the reply has arrived by the time the call is polled, it is returned, even after the
    /// deadline.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Sends the message without waiting for it to be handled. This never waits, and allocates
    /// nothing for an actor on this node.
    ///
    /// # Errors
    /// The message was not sent, and is in the error: [`CastError::Full`] when the mailbox is full.
    /// Another node [keeps further casts](crate::remote#full-mailboxes) before it says so. A
    /// message that was sent may still be lost, when the actor ends or the connection to its node
    /// is lost.
    ///
    /// A cast that finds no room is also logged as a warning (target `quorate::cast`), because it
    /// is easy to ignore this result.
    pub fn cast(self) -> Result<(), CastError<<M::Actor as Actor>::Message>> {
        outputs::cast(self.to, self.method).inspect_err(|error| {
            outputs::take_back();
            cast::log_if_full(error, <M::Actor as Actor>::NAME, Some(M::NAME));
        })
    }

    /// Sends the message like [`cast`](Self::cast), and waits while the actor's mailbox is full, or
    /// the session to its node.
    ///
    /// Waiting senders get room in the order of their arrival, and give up after the
    /// [timeout](Self::timeout). Before it waits, the sender may run the actor and others that wait
    /// on its thread, see [`InlineCalls`](crate::sending::InlineCalls).
    ///
    /// Another node [accepts a burst](crate::remote#full-mailboxes) before it makes a sender wait.
    /// Use calls if the sender must not run ahead of the actor.
    ///
    /// In a turn that saves, the cast waits for the turn's write like any other, and only then for
    /// room. A turn that may have changes to save gets `Overloaded` after 16,384 casts or more.
    ///
    /// # Errors
    /// Those of `cast`. [`CastError::Full`] and [`CastError::Overloaded`] mean that there was no
    /// room within the timeout. The cast does not wait for a singleton that moves, and a handler
    /// does not wait for its own mailbox, which only its end would empty. To feed an actor from a
    /// stream, use [`cx.attach`](crate::Context::attach), which waits without a timeout.
    ///
    /// # Cancel safety
    /// When this is dropped while it waits, nothing was sent, and the next sender in the queue
    /// moves up.
    ///
    /// # Panics
    /// When it has to wait outside of a tokio runtime, or on one without timers.
    pub fn cast_when_room(self) -> CastWhenRoom<'a, M> {
        CastWhenRoom::new(self)
    }

    /// Casts the message after a delay. The sending actor does not end as idle until then. But the
    /// cast is only a timer in memory, and is lost if the actor ends for another reason, such as a
    /// move or an eviction. A reminder from [`cx.remind`](crate::Context::remind) survives any end.
    ///
    /// The delay is rounded up to milliseconds. The delayed casts of one sender to one actor arrive
    /// in the order in which they are due, and those with equal delays in the order of their calls.
    ///
    /// A cast that is due waits for room in the mailbox, for as long as its sender lives. It holds
    /// up no cast to another actor. It also waits up to 30 s for the location of a singleton. When
    /// 16,384 casts of one sender wait for one actor, and the first has waited for 5 s, further
    /// ones are lost.
    ///
    /// A lost cast is counted and logged: as a warning, or at `debug` if its sender has ended
    /// for another reason than an eviction.
    ///
    /// # Panics
    /// Outside of a tokio runtime, or on one without timers.
    pub fn after(self, delay: Duration) -> Delayed {
        delayed::cast_after(self.to, self.method, delay)
    }

    /// Sets the timeout, unless the program has set one.
    pub(crate) fn or_timeout(mut self, default: Duration) -> Self {
        self.timeout.get_or_insert(default);
        self
    }

    #[inline]
    pub(crate) fn into_parts(self) -> (&'a RawRef<M::Actor>, M, Duration) {
        (
            self.to,
            self.method,
            self.timeout.unwrap_or(DEFAULT_CALL_TIMEOUT),
        )
    }
}

impl<'a, M: Method> IntoFuture for Request<'a, M> {
    type Output = Result<M::Reply, CallError>;
    type IntoFuture = Call<'a, M>;

    fn into_future(self) -> Call<'a, M> {
        Call::new(self)
    }
}
