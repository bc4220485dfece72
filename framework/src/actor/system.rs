//! [`System`] as its actors see it: it spawns them, and has their runtime, names and root.
//!
//! Methods of `System` that need a higher layer are defined in that layer: [`crate::system`] starts
//! and stops a system, and [`crate::remote`] connects it to other nodes.

use std::any::Any;
use std::collections::BTreeSet;
use std::fmt;
use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::task::Poll;

use tokio::sync::oneshot;

use crate::actor::Actor;
use crate::actor::cell::inline_start::LIFE_STEP;
use crate::actor::outputs;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::refs::names::{Name, Names};
use crate::actor::refs::raw_ref::RawRef;
use crate::actor::refs::unsent_casts::UnsentCasts;
use crate::actor::start::child::{Child, RootSupervisor};
use crate::actor::start::spec::{Built, Spec};
use crate::actor::start::start_error::StartError;
use crate::durable::effects::EffectRunners;
use crate::durable::turn::Repetitions;
use crate::header::HeaderRef;
use crate::header::current;
use crate::header::signals::Signal;
use crate::id::NodeId;
use crate::lease::fencing::FencingTable;
use crate::message::form::Form;
use crate::message::schema::SchemaFile;
use crate::runtime::inline::{self, HandlerTime, InlineCalls, InlinePolicy, budget};
use crate::runtime::lock::Mutex;
use crate::runtime::scheduler::Scheduler;
use crate::storage::{CourierPauses, UsedTables};
use crate::trace;

tokio::task_local! {
    /// The system that receives the message which is being read.
    static RECEIVER: System;
}

/// The names of an actor type and of a method that this node has refused, because another node sent
/// it with incompatible types. The method is `None` if the actor type has no such method.
type RefusedMethod = (&'static str, Option<&'static str>);

/// The actors of one node, under one root supervisor.
///
/// A clone is cheap and stands for the same system. Dropping all clones stops no actor: call
/// [`shutdown`](Self::shutdown).
#[derive(Clone)]
pub struct System(Arc<Inner>);

struct Inner {
    name: Arc<str>,
    node: NodeId,
    runtime: tokio::runtime::Handle,
    scheduler: Arc<Scheduler>,
    inline_calls: InlinePolicy,
    schema_file: Arc<SchemaFile>,
    names: Names,
    highest: Arc<FencingTable>,
    root: Arc<dyn RootSupervisor>,
    /// The `NodeTable`, a type that only `remote` knows.
    node_table: Box<dyn Any + Send + Sync>,
    has_peers: AtomicBool,
    /// Bounded: it has at most one entry for each method of the program, and one for each actor
    /// type.
    refused_methods: Mutex<BTreeSet<RefusedMethod>>,
    courier_pauses: CourierPauses,
    effects: EffectRunners,
    repetitions: Repetitions,
    unsent_casts: UnsentCasts,
    /// The `Topics`, a type that only `subscription` knows.
    topics: OnceLock<Box<dyn Any + Send + Sync>>,
    used_tables: Arc<UsedTables>,
    /// The cluster that runs this system. Weak, because that cluster keeps this system alive.
    owner: OnceLock<Weak<dyn Any + Send + Sync>>,
}

impl System {
    /// Creates a system on the runtime of its root.
    pub(crate) fn from_parts(
        name: Arc<str>,
        node: NodeId,
        inline_calls: InlinePolicy,
        schema_file: Arc<SchemaFile>,
        root: Arc<dyn RootSupervisor>,
        node_table: Box<dyn Any + Send + Sync>,
    ) -> Self {
        Self(Arc::new(Inner {
            name,
            node,
            runtime: root.runtime().clone(),
            scheduler: Scheduler::of(root.runtime()),
            inline_calls,
            schema_file,
            names: Names::default(),
            highest: Arc::default(),
            root,
            node_table,
            has_peers: AtomicBool::new(false),
            refused_methods: Mutex::default(),
            courier_pauses: CourierPauses::default(),
            effects: EffectRunners::default(),
            repetitions: Repetitions::default(),
            unsent_casts: UnsentCasts::default(),
            topics: OnceLock::new(),
            used_tables: Arc::default(),
            owner: OnceLock::new(),
        }))
    }

    /// Starts an actor, or a supervisor with its children, under the root supervisor. Waits until
    /// it has started.
    ///
    /// There is no timeout: this waits for ever for an `#[init]` that never ends, even when the
    /// system is shut down meanwhile. The `#[init]` may run on this thread, see [`InlineCalls`].
    ///
    /// If a turn that is then undone has spawned the actor, the actor is stopped again.
    ///
    /// # Errors
    /// The actor did not start, see [`StartError`]. Nothing of it is left, and its name is free.
    ///
    /// # Cancel safety
    /// When this future is dropped, the actor may start nevertheless.
    pub async fn spawn<S: Spec>(&self, spec: S) -> Result<ActorRef<S::Actor>, StartError> {
        outputs::supervisor_request()
            .await
            .map_err(StartError::not_saved)?;
        // Charge the task's budget, so that a loop of spawns yields to other tasks.
        poll_fn(|cx| budget::poll_charge(cx, LIFE_STEP)).await;
        let Built {
            cell,
            child,
            starts_at_once,
        } = self.build(spec)?;
        outputs::child(|| self.stopper(cell.header_ref()));
        let starting = if starts_at_once {
            let mut child = Some(child);
            poll_fn(|cx| Poll::Ready(child.take().and_then(|it| cell.start_inline(it, cx)))).await
        } else {
            Some(Box::new(self.start_queued(child)))
        };
        if let Some(starting) = starting {
            // Boxed, so that the future of an inline start is small.
            Box::pin(starting.finished()).await?;
        }
        Ok(ActorRef::from_raw(RawRef::local(cell)))
    }

    /// Like [`spawn`](Self::spawn), but returns the ref before the actor has started. Messages wait
    /// in its mailbox until then.
    ///
    /// # Errors
    /// As for [`spawn`](Self::spawn). [`Starting::finished`] reports the errors of the start
    /// itself.
    pub fn begin_spawn<S: Spec>(
        &self,
        spec: S,
    ) -> Result<(ActorRef<S::Actor>, Starting), StartError> {
        let (actor, child) = self.build(spec)?.into_parts();
        Ok((actor, self.start_queued(child)))
    }

    #[inline]
    fn build<S: Spec>(&self, spec: S) -> Result<Built<S::Actor>, StartError> {
        if !current::may_act() {
            return Err(StartError::LeaseExpired);
        }
        spec.build(self, None)
    }

    /// Asks the root supervisor to start a child, whose first time slice is then queued.
    pub(crate) fn start_queued(&self, child: Arc<dyn Child>) -> Starting {
        let (reply, answer) = oneshot::channel();
        self.root().add(Arc::clone(&child), reply);
        Starting::new(self, child, answer)
    }

    /// Finds an actor of this system by its name. The actor may be between two incarnations.
    pub fn whereis<A: Actor>(&self, name: Name<A>) -> Option<ActorRef<A>> {
        let cell = self.0.names.get::<A>(name.as_str())?;
        (!cell.header.is_gone()).then(|| ActorRef::from_raw(RawRef::local(cell)))
    }

    /// Returns the system's name.
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// Returns the node's identity.
    pub fn node(&self) -> &NodeId {
        &self.0.node
    }

    /// Lets the actors of this system find the cluster that runs it. Only the first call counts.
    #[doc(hidden)]
    pub fn set_owning_cluster<T: Any + Send + Sync>(&self, owner: &Arc<T>) {
        self.0.owner.get_or_init(|| Arc::downgrade(owner) as _);
    }

    /// Returns the value of [`set_owning_cluster`](Self::set_owning_cluster), while that exists.
    #[doc(hidden)]
    pub fn owning_cluster<T: Any + Send + Sync>(&self) -> Option<Arc<T>> {
        self.0.owner.get()?.upgrade()?.downcast().ok()
    }

    /// Returns the methods that this system has refused since the last call, because the program of
    /// another node has other methods or types.
    #[doc(hidden)]
    pub fn take_refused_methods(&self) -> BTreeSet<RefusedMethod> {
        std::mem::take(&mut self.0.refused_methods.lock())
    }

    #[cold]
    pub(crate) fn note_refused(&self, method: RefusedMethod) {
        self.0.refused_methods.lock().insert(method);
    }

    /// Runs a function that [reads a saved state](crate::durable::StoredState::read). Refs in the
    /// state are decoded for use in this system.
    pub fn read_saved<T>(&self, read: impl FnOnce() -> T) -> T {
        Form::Saved.scope(|| self.clone().receive(read))
    }

    /// Runs a function that decodes a message, with this system as the message's receiver.
    pub(crate) fn receive<T>(self, read: impl FnOnce() -> T) -> T {
        RECEIVER.sync_scope(self, read)
    }

    /// Runs a future that decodes messages for this system. This is no `async fn`, because that
    /// would store the future twice.
    pub(crate) fn receiving<F: Future>(self, reading: F) -> impl Future<Output = F::Output> {
        RECEIVER.scope(self, reading)
    }

    /// Returns the system for which a message is being read.
    pub(crate) fn receiver() -> Option<Self> {
        RECEIVER.try_with(Self::clone).ok()
    }

    /// Returns a function that stops a child of the root, without waiting for its end.
    pub(crate) fn stopper(&self, child: HeaderRef) -> impl FnOnce() + Send + use<> {
        let root = Arc::clone(self.shared_root());
        move || drop(root.stop_owned(&[child], Signal::Shutdown))
    }

    pub(crate) fn repetitions(&self) -> &Repetitions {
        &self.0.repetitions
    }

    pub(crate) fn unsent_casts(&self) -> &UnsentCasts {
        &self.0.unsent_casts
    }

    pub(crate) fn used_tables(&self) -> &Arc<UsedTables> {
        &self.0.used_tables
    }

    pub(crate) fn courier_pauses(&self) -> &CourierPauses {
        &self.0.courier_pauses
    }

    pub(crate) fn effects(&self) -> &EffectRunners {
        &self.0.effects
    }

    pub(crate) fn topics(&self) -> &OnceLock<Box<dyn Any + Send + Sync>> {
        &self.0.topics
    }

    pub(crate) fn root(&self) -> &dyn RootSupervisor {
        &*self.0.root
    }

    #[inline]
    pub(crate) fn shared_root(&self) -> &Arc<dyn RootSupervisor> {
        &self.0.root
    }

    pub(crate) fn schema_file(&self) -> &Arc<SchemaFile> {
        &self.0.schema_file
    }

    pub(crate) fn node_table(&self) -> &dyn Any {
        &*self.0.node_table
    }

    /// Returns whether this system has ever had a session.
    #[inline]
    pub(crate) fn has_peers(&self) -> bool {
        self.0.has_peers.load(Ordering::Relaxed)
    }

    pub(crate) fn set_has_peers(&self) {
        self.0.has_peers.store(true, Ordering::Relaxed);
    }

    /// Returns the runtime that the actors run on.
    pub(crate) fn runtime(&self) -> &tokio::runtime::Handle {
        &self.0.runtime
    }

    /// Returns the scheduler that runs the actors.
    pub(crate) fn scheduler(&self) -> &Arc<Scheduler> {
        &self.0.scheduler
    }

    pub(crate) fn registry(&self) -> &Names {
        &self.0.names
    }

    /// Creates the record of how long a new actor's handlers take. `actor` is that actor's own
    /// `inline_calls` setting.
    #[inline]
    pub(crate) fn handler_time(&self, actor: InlineCalls) -> HandlerTime {
        let time = HandlerTime::new(self.0.inline_calls, actor);
        if trace::is_on() {
            time.trace();
        }
        time
    }

    /// Returns the highest epoch of each singleton that this system has heard from.
    pub(crate) fn highest(&self) -> &Arc<FencingTable> {
        &self.0.highest
    }
}

impl fmt::Debug for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("System")
            .field("name", &self.0.name)
            .field("node", &self.0.node)
            .finish()
    }
}

/// The start of an actor that [`System::begin_spawn`] has begun. It goes on when this is dropped.
#[must_use = "only this says whether the actor has started"]
pub struct Starting {
    system: System,
    child: Arc<dyn Child>,
    answer: oneshot::Receiver<Result<(), StartError>>,
}

impl Starting {
    pub(crate) fn new(
        system: &System,
        child: Arc<dyn Child>,
        answer: oneshot::Receiver<Result<(), StartError>>,
    ) -> Self {
        let system = system.clone();
        Self {
            system,
            child,
            answer,
        }
    }

    /// Waits until the actor has started.
    ///
    /// # Errors
    /// The actor did not start, see [`StartError`]. Nothing of it is left, and its name is free.
    ///
    /// # Cancel safety
    /// When this future is dropped, the actor may start nevertheless.
    pub async fn finished(self) -> Result<(), StartError> {
        let Self {
            system,
            child,
            answer,
        } = self;
        // Another actor must not run within the trace of this task.
        if !trace::is_traced() {
            inline::run_queued_before_wait(system.scheduler(), || !answer.is_empty()).await;
        }
        let error = match answer.await {
            Ok(Ok(())) => return Ok(()),
            Ok(Err(error)) => error,
            Err(_) => StartError::SystemDown,
        };
        child.discard().await;
        Err(error)
    }
}

impl fmt::Debug for Starting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Starting")
    }
}
