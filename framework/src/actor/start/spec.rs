//! Child specs: how an actor starts, at first and at every restart, and by which policy.

mod custom;
mod keyed;
mod value;

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use self::custom::Custom;
use super::child::Child;
use super::start_error::StartError;
use super::start_fn::StartFn;
use super::watch::StartWatch;
use crate::actor::Actor;
use crate::actor::cell::ActorCell;
use crate::actor::context::Context;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::refs::names::Name;
use crate::actor::refs::raw_ref::RawRef;
use crate::actor::system::System;
use crate::durable::field::Stateful;
use crate::durable::view::StateView;
use crate::header::Header;
use crate::header::exit::ExitReason;
use crate::header::label::Label;
use crate::header::policy::{Backoff, Policy, Restart, Shutdown};
use crate::header::ref_name::RefName;
use crate::id::ActorType;
use crate::lease::Lease;
use crate::message::Storable;
use crate::runtime::inline::InlineCalls;
use crate::storage::StateStore;

/// The future of an async start.
#[doc(hidden)]
pub type StartFuture<'c, A> =
    Pin<Box<dyn Future<Output = Result<Start<A>, ExitReason>> + Send + 'c>>;

/// The result of a start.
#[derive(Debug)]
pub enum Start<A> {
    /// The actor's first state.
    Ready(A),
    /// The actor is not wanted (OTP: ignore). Its supervisor goes on without it.
    Ignore,
}

/// The return types of `#[init]`.
///
/// These are `Self`, `Option<Self>`, where `None` means [`Start::Ignore`], and `Start<Self>`. Each
/// may also be in a `Result`, whose error fails the start.
pub trait IntoStart<A> {
    /// Returns the result of the start.
    ///
    /// # Errors
    /// The start failed. The reason is an [`ExitReason::Error`] with the text of the error.
    fn into_start(self) -> Result<Start<A>, ExitReason>;
}

impl<A: Actor> IntoStart<A> for A {
    fn into_start(self) -> Result<Start<A>, ExitReason> {
        Ok(Start::Ready(self))
    }
}

impl<A: Actor> IntoStart<A> for Start<A> {
    fn into_start(self) -> Result<Self, ExitReason> {
        Ok(self)
    }
}

impl<A: Actor> IntoStart<A> for Option<A> {
    fn into_start(self) -> Result<Start<A>, ExitReason> {
        Ok(self.map_or(Start::Ignore, Start::Ready))
    }
}

impl<A: Actor, T: IntoStart<A>, E: fmt::Display> IntoStart<A> for Result<T, E> {
    fn into_start(self) -> Result<Start<A>, ExitReason> {
        self.map_err(ExitReason::error)?.into_start()
    }
}

/// How an actor is started, restarted and stopped.
///
/// `#[actor]` generates `Counter::spec()`, which has the policy of the annotation. The methods here
/// override it. The page of [`actor`](macro@crate::actor) explains each setting.
#[must_use = "a spec does nothing until it is spawned or given to a supervisor"]
pub struct ChildSpec<A: Actor> {
    start: StartFn<A>,
    /// The bound of the mailbox, when there are no `custom` settings.
    mailbox: usize,
    /// Settings that differ from those of the actor's type. Most specs have none.
    custom: Option<Box<Custom>>,
}

impl<A: Actor> ChildSpec<A> {
    /// Creates the spec of an actor that `start` makes, at first and after each restart.
    pub fn new<F, R>(start: F) -> Self
    where
        F: Fn() -> R + Send + Sync + 'static,
        R: IntoStart<A>,
    {
        Self::with_context(move |_| start().into_start())
    }

    /// Creates the spec of an actor that the async `start` makes, at first and after each restart.
    /// The supervisor waits for it.
    pub fn new_async<F, R>(start: F) -> Self
    where
        F: Fn() -> R + Send + Sync + 'static,
        R: Future<Output: IntoStart<A>> + Send + 'static,
    {
        Self::with_context_async(move |_| {
            let starting = start();
            Box::pin(async move { starting.await.into_start() })
        })
    }

    /// Makes the spec of an actor whose start uses its context: to monitor, to look up names.
    #[doc(hidden)]
    #[inline]
    pub fn with_context<F>(start: F) -> Self
    where
        F: Fn(&mut Context<A>) -> Result<Start<A>, ExitReason> + Send + Sync + 'static,
    {
        Self::with_start(StartFn::Sync(Arc::new(start)))
    }

    /// As `with_context`, with an async `start`.
    #[doc(hidden)]
    pub fn with_context_async<F>(start: F) -> Self
    where
        F: for<'c> Fn(&'c mut Context<A>) -> StartFuture<'c, A> + Send + Sync + 'static,
    {
        Self::with_start(StartFn::Async(Arc::new(start)))
    }

    /// Sets the store of the actor's saved state. A singleton of `quorate-regions` needs no store,
    /// because the regions keep its state.
    pub fn store<S: Storable>(self, store: impl StateStore) -> Self
    where
        A: Stateful<S>,
    {
        self.with_store(Arc::new(store))
    }

    /// Sets the store for the [reminders](Context::remind) of an actor without a saved state. Other
    /// actors keep their reminders with the state, in their [`store`](Self::store).
    pub fn reminder_store(self, store: impl StateStore) -> Self {
        self.with_store(Arc::new(store))
    }

    /// Sets the store for the state and the reminders of any actor.
    #[doc(hidden)]
    pub fn with_store(mut self, store: Arc<dyn StateStore>) -> Self {
        self.start = self.start.with_store(store);
        self
    }

    /// Calls `hook` after each `#[init]` that has made the actor.
    #[doc(hidden)]
    pub fn after_init(mut self, hook: impl Fn(&Context<A>) + Send + Sync + 'static) -> Self {
        self.start = self.start.followed_by(move |cx, is_made| {
            if is_made {
                hook(cx);
            }
        });
        self
    }

    /// Runs each start of the actor under `watch`.
    #[doc(hidden)]
    pub fn watched(mut self, watch: Arc<dyn StartWatch>) -> Self {
        self.start = self.start.watched(watch);
        self
    }

    /// Returns the store that the spec was given.
    #[doc(hidden)]
    pub fn own_store(&self) -> Option<&dyn StateStore> {
        match &self.start {
            StartFn::Saved(_, Some(loader)) => Some(&*loader.store),
            _ => None,
        }
    }

    /// Sets how long the actor keeps the key of a call with [`once`](crate::Request::once). The
    /// default is 24 hours, and less than a minute counts as a minute. A change does not apply to
    /// keys that are already saved.
    pub fn keep_idempotency_keys(mut self, time: Duration) -> Self {
        self.start = self.start.followed_by(move |cx, _| {
            cx.durable()
                .into_iter()
                .for_each(|it| it.receipts().keep_keys(time));
        });
        self
    }

    /// Shows each saved state to SQL, when `quorate-regions` keeps it in a database. The result of
    /// `view` must display as JSON: `.view(|items| serde_json::json!({ "items": items }))`.
    ///
    /// The actor never reads the view. Other stores do not call the function.
    pub fn view<S: Storable, V: fmt::Display>(
        mut self,
        view: impl Fn(&S) -> V + Send + Sync + 'static,
    ) -> Self
    where
        A: Stateful<S>,
    {
        self.custom().view = Some(StateView::new::<A, S, V>(view));
        self
    }

    /// As [`view`](Self::view), with all of the state as JSON, the way `quorate state` prints it.
    pub fn json_view(mut self) -> Self {
        self.custom().view = Some(StateView::whole::<A>());
        self
    }

    /// Returns the setting of [`view`](Self::view).
    #[doc(hidden)]
    pub fn state_view(&self) -> Option<StateView> {
        self.custom.as_ref()?.view.clone()
    }

    /// Whether the actor saves its state, and its spec does not say where.
    #[doc(hidden)]
    pub fn needs_store(&self) -> bool {
        matches!(self.start, StartFn::Saved(_, None))
    }

    #[inline]
    pub(crate) fn with_start(mut start: StartFn<A>) -> Self {
        if A::HAS_CREATE {
            start = start.unless_absent();
        } else if A::IS_AUTOSAVED {
            start = start.needing_store();
        }
        Self {
            start,
            mailbox: A::POLICY.mailbox,
            custom: None,
        }
    }

    fn policy_of_type(&self) -> Policy {
        Policy {
            mailbox: self.mailbox,
            ..A::POLICY
        }
    }

    fn custom(&mut self) -> &mut Custom {
        let policy = self.policy_of_type();
        self.custom.get_or_insert_with(|| Custom::new(policy))
    }

    /// Registers the actor under this name, which must be free in its system.
    pub fn name(mut self, name: Name<A>) -> Self {
        self.custom().name = Some(name.as_str());
        self.custom().register = |system, name, cell| {
            let cell = cell.downcast_ref().expect("a spec builds its own actor");
            system.registry().insert::<A>(name, cell)
        };
        self
    }

    /// Sets which ends are followed by a restart.
    pub fn restart(mut self, restart: Restart) -> Self {
        self.choose_restart(restart);
        self
    }

    /// Sets how the supervisor stops the actor.
    pub fn shutdown(mut self, shutdown: Shutdown) -> Self {
        self.policy_mut().shutdown = shutdown;
        self
    }

    /// Sets the greatest number of waiting messages, from 1 to
    /// [`MAILBOX_MAX`](crate::sending::MAILBOX_MAX). A value outside of these is replaced by the
    /// nearest.
    #[inline]
    pub fn mailbox(mut self, bound: usize) -> Self {
        match &mut self.custom {
            Some(custom) => custom.policy.mailbox = bound,
            None => self.mailbox = bound,
        }
        self
    }

    /// Sets the wait before a restart.
    pub fn backoff(mut self, backoff: Backoff) -> Self {
        self.policy_mut().backoff = Some(backoff);
        self
    }

    /// Sets whether a caller may run the actor's methods on its own thread, see [`InlineCalls`].
    pub fn inline_calls(mut self, inline_calls: InlineCalls) -> Self {
        self.policy_mut().inline_calls = inline_calls;
        self
    }

    /// Sets the time after which the idle actor hibernates, see [`Policy::hibernate_after`].
    pub fn hibernate_after(mut self, idle: Duration) -> Self {
        self.policy_mut().hibernate_after = Some(idle);
        self
    }

    /// Returns the policy of the actor.
    pub fn policy(&self) -> &Policy {
        let custom = self.custom.as_ref();
        custom.map_or(&A::POLICY, |custom| &custom.policy)
    }

    /// Sets the time after which the idle actor ends, see [`Policy::stop_after_idle`].
    pub fn stop_after_idle(mut self, idle: Duration) -> Self {
        self.policy_mut().stop_after_idle = Some(idle);
        self
    }

    /// Lets the end of the actor end its supervisor, see
    /// [`AutoShutdown`](crate::supervision::AutoShutdown).
    pub fn significant(mut self) -> Self {
        self.policy_mut().significant = true;
        self
    }

    /// Gives the actor a lease. The actor can send replies and requests only while the lease is
    /// valid. Once the lease has expired, the actor ends and is not restarted.
    pub fn lease(mut self, lease: Lease) -> Self {
        self.custom().lease = Some(lease);
        self
    }

    /// Sets the name with which refs to the actor are sent and saved.
    #[doc(hidden)]
    pub fn ref_name(mut self, name: RefName) -> Self {
        self.custom().ref_name = Some(name);
        self
    }
}

impl<A: Actor> Clone for ChildSpec<A> {
    fn clone(&self) -> Self {
        Self {
            start: self.start.clone(),
            mailbox: self.mailbox,
            custom: self.custom.clone(),
        }
    }
}

impl<A: Actor> fmt::Debug for ChildSpec<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChildSpec")
            .field("actor", &A::NAME)
            .field("name", &self.custom.as_ref().and_then(|custom| custom.name))
            .field("policy", &self.policy())
            .finish_non_exhaustive()
    }
}

/// A spec that can be spawned or be a child: a [`ChildSpec`], or the spec of a supervisor.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a child spec",
    label = "not a child spec",
    note = "a supervisor makes the actor itself, again at each restart: write `Type::spec(..)` or `Type::spec_with(|| ..)`",
    note = "to start a value that exists only once, and so is never restarted, write `ChildSpec::from_value(..)`"
)]
pub trait Spec: Send + Sized {
    /// The actor or supervisor that the spec starts.
    type Actor: Actor;

    #[doc(hidden)]
    fn policy(&self) -> Policy;

    /// The policy, for settings that a supervisor makes for its child.
    #[doc(hidden)]
    fn policy_mut(&mut self) -> &mut Policy;

    /// Sets the restart type, and notes that the program has chosen it explicitly.
    #[doc(hidden)]
    fn choose_restart(&mut self, restart: Restart) {
        self.policy_mut().restart = restart;
    }

    /// Sets the restart limit, if this is the spec of a supervisor.
    #[doc(hidden)]
    fn set_intensity(&mut self, _intensity: u32, _period: Duration) {}

    /// Makes the actor's cell. `id` is the child's id under its supervisor.
    #[doc(hidden)]
    fn build(self, system: &System, id: Option<&str>) -> Result<Built<Self::Actor>, StartError>;
}

/// An actor that has not started.
#[doc(hidden)]
pub struct Built<A: Actor> {
    pub(crate) cell: Arc<ActorCell<A>>,
    /// The same actor, as its supervisor sees it.
    pub(crate) child: Arc<dyn Child>,
    /// Whether `child` is the cell itself and its start is not async, so that it may start inline.
    pub(crate) starts_at_once: bool,
}

impl<A: Actor> Built<A> {
    pub(crate) fn into_parts(self) -> (ActorRef<A>, Arc<dyn Child>) {
        (ActorRef::from_raw(RawRef::local(self.cell)), self.child)
    }
}

/// Describes the type of an actor, for reports.
pub(crate) const fn type_of<A: Actor>() -> &'static ActorType {
    const {
        &ActorType {
            name: A::NAME,
            methods: A::METHODS,
        }
    }
}

impl<A: Actor> Spec for ChildSpec<A> {
    type Actor = A;

    fn policy(&self) -> Policy {
        match &self.custom {
            Some(custom) => custom.policy,
            None => self.policy_of_type(),
        }
    }

    fn policy_mut(&mut self) -> &mut Policy {
        &mut self.custom().policy
    }

    fn choose_restart(&mut self, restart: Restart) {
        let custom = self.custom();
        (custom.policy.restart, custom.is_restart_chosen) = (restart, true);
    }

    #[inline]
    fn build(self, system: &System, id: Option<&str>) -> Result<Built<A>, StartError> {
        let custom = self.custom.as_deref();
        let name = custom.and_then(|custom| custom.name);
        let lease = custom.and_then(|custom| custom.lease.clone());
        let lease = lease.map(|lease| (lease, Arc::clone(system.highest())));
        let label = name.map(Label::Name).or_else(|| id.map(Label::id));
        let header = || Header::new(type_of::<A>(), label, lease);
        let policy = custom.map(|custom| &custom.policy);
        let mailbox = policy.map_or(self.mailbox, |policy| policy.mailbox);
        let starts_at_once = matches!(self.start, StartFn::Sync(_));
        let cell = ActorCell::new(header, system, mailbox, policy, Some(self.start));
        if let Some(custom) = custom {
            custom.apply(system, &cell.header, &cell)?;
        }
        let child = Arc::clone(&cell) as _;
        Ok(Built {
            cell,
            child,
            starts_at_once,
        })
    }
}
