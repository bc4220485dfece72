//! [`Recipient`]: one method of an actor, without the actor's type.
//!
//! A recipient builds an ordinary [`Request`] in the sender's task. So leases, the gate
//! and the detection of deadlocks need not know about recipients.

use std::any::Any;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use super::actor_ref::ActorRef;
use super::raw_ref::To;
use crate::actor::Actor;
use crate::actor::request::{CallError, CastError, Method, Request};
use crate::header::exit::ExitReason;
use crate::id::ActorId;
use crate::runtime::erased::BoxFuture;

/// One method of any actor, which takes a `T` and replies with an `R`.
///
/// A library can use recipients to notify actors whose types it does not know. A recipient holds an
/// [`ActorRef`] and behaves like that ref: it is cheap to clone, stays valid across restarts, and
/// may lead to another node. The recipient itself cannot be saved or sent to another node, so an
/// actor whose messages have one must be `#[actor(local)]`.
///
/// ```
/// use quorate::Recipient;
/// use quorate::prelude::*;
///
/// #[actor]
/// #[derive(Default)]
/// pub struct Mailer;
///
/// #[actor]
/// impl Mailer {
///     pub fn confirm(&mut self, order: u64) {
///         println!("order {order} is confirmed");
///     }
/// }
///
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), quorate::Error> {
/// let system = System::new("shop");
/// let mailer = system.spawn(Mailer::spec()).await?;
/// let orders: Recipient<u64> = Recipient::new(&mailer, |mailer, order| mailer.confirm(order));
/// orders.cast(1)?;
/// orders.call(2).await?;
/// # Ok(())
/// # }
/// ```
///
/// Two recipients are equal if they have equal refs and the same method. Their closures and
/// timeouts are not compared, so a subscriber can make a new recipient to unsubscribe.
pub struct Recipient<T, R = ()> {
    sender: Arc<dyn Sender<T, R>>,
    timeout: Option<Duration>,
}

impl<T, R> Recipient<T, R> {
    /// Creates a recipient from a ref and a closure that builds the request for a value.
    ///
    /// The closure runs in the sender, once for each value. It can convert the value and add
    /// further arguments.
    pub fn new<A: Actor, M: Method<Actor = A, Reply = R>>(
        actor: &ActorRef<A>,
        request: impl Fn(&ActorRef<A>, T) -> Request<'_, M> + Send + Sync + 'static,
    ) -> Self {
        let actor = actor.clone();
        Self {
            sender: Arc::new(BoundMethod { actor, request }),
            timeout: None,
        }
    }

    /// Sets the [timeout](Request::timeout) of each [`call`](Self::call) and
    /// [`cast_when_room`](Self::cast_when_room). It replaces a timeout that the closure sets.
    #[must_use]
    pub fn with_timeout(mut self, timeout: Duration) -> Self {
        self.timeout = Some(timeout);
        self
    }

    /// Converts the reply of each call. `map_reply(drop)` makes a `Recipient<T>` of any method.
    pub fn map_reply<U>(self, map: impl Fn(R) -> U + Send + Sync + 'static) -> Recipient<T, U>
    where
        T: 'static,
        R: 'static,
    {
        let Self { sender, timeout } = self;
        let sender = Arc::new(MappedReply { sender, map });
        Recipient { sender, timeout }
    }

    /// Calls the method and waits for its reply, like an awaited [`Request`].
    ///
    /// # Errors
    /// See [`CallError`].
    ///
    /// # Cancel safety
    /// May be dropped at any time. A message that was sent may still be handled.
    pub fn call(&self, value: T) -> impl Future<Output = Result<R, CallError>> + Send {
        self.sender.call(value, self.timeout)
    }

    /// Sends the value without waiting, like [`Request::cast`].
    ///
    /// # Errors
    /// The message was not sent. The error does not hold the value, because the closure has
    /// consumed it.
    pub fn cast(&self, value: T) -> Result<(), CastError<()>> {
        self.sender.cast(value)
    }

    /// Sends the value and waits while the mailbox is full, like [`Request::cast_when_room`].
    ///
    /// # Errors
    /// Those of [`cast`](Self::cast). [`CastError::Full`] and [`CastError::Overloaded`] mean that
    /// there was no room within the timeout.
    ///
    /// # Cancel safety
    /// When this is dropped while it waits, nothing was sent.
    pub fn cast_when_room(
        &self,
        value: T,
    ) -> impl Future<Output = Result<(), CastError<()>>> + Send {
        self.sender.cast_when_room(value, self.timeout)
    }

    /// Returns the [id](ActorRef::id) of the actor, which stays the same across restarts.
    pub fn id(&self) -> ActorId {
        self.sender.actor().id()
    }

    /// Returns whether messages can no longer arrive, so that a library can drop this recipient.
    ///
    /// This is true if the actor has ended and no supervisor keeps its spec, if the incarnation of
    /// a [pinned](ActorRef::pin) ref has ended, or if the session to the actor's node is lost. It
    /// is never true for a ref that follows its actor from node to node. The error `Gone` is weaker
    /// evidence than this method, because it also occurs while the actor's supervisor restarts.
    ///
    /// The end of an actor on another node does not show here. A call to that actor fails with
    /// [`CallError::Gone`], and [`exited`](Self::exited) returns.
    pub fn is_closed(&self) -> bool {
        self.sender.actor().is_closed()
    }

    /// See [`Redirector::fail_as_absent`](crate::sending::Redirector::fail_as_absent).
    pub(crate) fn is_absent(&self) -> bool {
        self.sender.actor().is_absent()
    }

    /// Waits until the present incarnation of the actor ends, like [`ActorRef::exited`].
    ///
    /// # Cancel safety
    /// May be dropped at any time.
    pub async fn exited(&self) -> ExitReason {
        self.sender.actor().exited().await
    }
}

impl<T, R> Clone for Recipient<T, R> {
    fn clone(&self) -> Self {
        Self {
            sender: Arc::clone(&self.sender),
            timeout: self.timeout,
        }
    }
}

impl<T, R> PartialEq for Recipient<T, R> {
    fn eq(&self, other: &Self) -> bool {
        let (own, other) = (&self.sender, &other.sender);
        own.method() == other.method() && own.actor().equals(other.actor())
    }
}

impl<T, R> Eq for Recipient<T, R> {}

impl<T, R> Hash for Recipient<T, R> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.sender.actor().hash_into(state);
        self.sender.method().hash(state);
    }
}

impl<T, R> fmt::Debug for Recipient<T, R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (actor, method) = (self.sender.actor(), self.sender.method());
        write!(f, "Recipient({actor:?}, {method})")
    }
}

type CastResult = Result<(), CastError<()>>;

/// An [`ActorRef`] of any type.
trait AnyRef: Any + fmt::Debug + Sync {
    fn id(&self) -> ActorId;
    fn is_closed(&self) -> bool;
    fn is_absent(&self) -> bool;
    fn exited(&self) -> BoxFuture<'_, ExitReason>;
    fn equals(&self, other: &dyn Any) -> bool;
    fn hash_into(&self, state: &mut dyn Hasher);
}

impl<A: Actor> AnyRef for ActorRef<A> {
    fn id(&self) -> ActorId {
        Self::raw(self).id()
    }

    fn is_closed(&self) -> bool {
        let raw = Self::raw(self);
        match &raw.to {
            To::Local(cell) => cell.is_gone_for_good() || !raw.may_reach(cell),
            To::Remote(remote) => !remote.link.is_up(),
            To::Redirected(_) => false,
        }
    }

    fn is_absent(&self) -> bool {
        matches!(&Self::raw(self).to, To::Redirected(target) if target.is_absent())
    }

    fn exited(&self) -> BoxFuture<'_, ExitReason> {
        Box::pin(ActorRef::exited(self))
    }

    fn equals(&self, other: &dyn Any) -> bool {
        other.downcast_ref() == Some(self)
    }

    fn hash_into(&self, mut state: &mut dyn Hasher) {
        self.hash(&mut state);
    }
}

/// Sends values to a method of an actor of any type.
trait Sender<T, R>: Send + Sync {
    fn actor(&self) -> &dyn AnyRef;
    fn method(&self) -> &'static str;
    fn call(&self, value: T, timeout: Option<Duration>) -> BoxFuture<'_, Result<R, CallError>>;
    fn cast(&self, value: T) -> CastResult;
    fn cast_when_room(&self, value: T, timeout: Option<Duration>) -> BoxFuture<'_, CastResult>;
}

/// The arguments of [`Recipient::new`].
struct BoundMethod<A: Actor, F> {
    actor: ActorRef<A>,
    request: F,
}

impl<A, M, T, F> Sender<T, M::Reply> for BoundMethod<A, F>
where
    A: Actor,
    M: Method<Actor = A>,
    F: Fn(&ActorRef<A>, T) -> Request<'_, M> + Send + Sync,
{
    fn actor(&self) -> &dyn AnyRef {
        &self.actor
    }

    fn method(&self) -> &'static str {
        M::NAME
    }

    fn call(
        &self,
        value: T,
        timeout: Option<Duration>,
    ) -> BoxFuture<'_, Result<M::Reply, CallError>> {
        Box::pin(timed((self.request)(&self.actor, value), timeout).into_future())
    }

    fn cast(&self, value: T) -> CastResult {
        let request = (self.request)(&self.actor, value);
        request.cast().map_err(|error| error.map(drop))
    }

    fn cast_when_room(&self, value: T, timeout: Option<Duration>) -> BoxFuture<'_, CastResult> {
        let cast = timed((self.request)(&self.actor, value), timeout).cast_when_room();
        Box::pin(async { cast.await.map_err(|error| error.map(drop)) })
    }
}

fn timed<M: Method>(request: Request<'_, M>, timeout: Option<Duration>) -> Request<'_, M> {
    match timeout {
        Some(timeout) => request.timeout(timeout),
        None => request,
    }
}

/// The arguments of [`Recipient::map_reply`].
struct MappedReply<T, R, F> {
    sender: Arc<dyn Sender<T, R>>,
    map: F,
}

impl<T, R, U, F: Fn(R) -> U + Send + Sync> Sender<T, U> for MappedReply<T, R, F> {
    fn actor(&self) -> &dyn AnyRef {
        self.sender.actor()
    }

    fn method(&self) -> &'static str {
        self.sender.method()
    }

    fn call(&self, value: T, timeout: Option<Duration>) -> BoxFuture<'_, Result<U, CallError>> {
        let call = self.sender.call(value, timeout);
        Box::pin(async { call.await.map(&self.map) })
    }

    fn cast(&self, value: T) -> CastResult {
        self.sender.cast(value)
    }

    fn cast_when_room(&self, value: T, timeout: Option<Duration>) -> BoxFuture<'_, CastResult> {
        self.sender.cast_when_room(value, timeout)
    }
}
