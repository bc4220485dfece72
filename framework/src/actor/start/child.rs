//! The interface between a supervisor and its children. `Child` lets the supervisor start, signal
//! and close a child of any type. Through a `Report`, the child tells the supervisor of its start
//! and its end.

use std::any::Any;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;

use tokio::runtime::Handle;
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::start_error::StartError;
use crate::actor::Actor;
use crate::actor::cell::ActorCell;
use crate::actor::cell::incarnation::{Exit, Incarnation};
use crate::actor::system::System;
use crate::header::exit::ExitReason;
use crate::header::policy::{ChildPolicy, Policy, SharedPolicy};
use crate::header::signals::Signal;
use crate::header::{Begun, Header, HeaderRef, NotBegun, Parent};
use crate::id::Key;
use crate::runtime::erased::{BoxFuture, erased};

/// A child of a supervisor.
pub(crate) trait Child: Send + Sync + 'static {
    fn policy(&self) -> SharedPolicy;

    fn header(&self) -> &Header;

    fn header_ref(&self) -> HeaderRef;

    fn kind(&self) -> ChildKind {
        ChildKind::Worker
    }

    /// Adds the child's header to the list, and those of all actors below it.
    fn headers(&self, into: &mut Vec<HeaderRef>) {
        into.push(self.header_ref());
    }

    /// Returns the child's `SupervisorClient`, when it is a supervisor.
    fn supervisor_client(&self) -> Option<&(dyn Any + Send + Sync)> {
        None
    }

    /// Returns how many messages wait in the child's mailbox, and the bound of the mailbox.
    fn mailbox(&self) -> Option<(usize, usize)> {
        None
    }

    /// Starts an incarnation, once the last one has ended.
    fn start(self: Arc<Self>, report: Report);

    /// Begins an incarnation that starts at its first message. A child without messages starts now.
    fn start_dormant(self: Arc<Self>, report: Report) {
        self.start(report);
    }

    /// Returns the actor's system, unless the actor's type explicitly says `restart = permanent`.
    fn system_if_restart_is_default(&self) -> Option<&System> {
        None
    }

    /// Notes that no incarnation follows for now: messages are answered `Gone`.
    fn close(&self);

    /// Forgets the spec, and frees the name.
    fn remove(&self);

    /// Asks the child to end. This reaches the present incarnation, and cancels a start that waits
    /// for that incarnation to end.
    fn signal(&self, signal: Signal) {
        self.header().signal_from_parent(signal);
    }
}

impl dyn Child {
    /// Removes a child that has not started, and waits until nothing is left of it.
    pub(crate) fn discard(&self) -> Pin<Box<dyn Future<Output = ()> + Send + '_>> {
        Box::pin(async {
            self.close();
            let mut headers = Vec::new();
            self.headers(&mut headers);
            for header in headers {
                header.vacant().await;
            }
            self.remove();
        })
    }
}

/// Whether a child is an actor or has children itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ChildKind {
    /// An actor or a task.
    Worker,
    /// A supervisor.
    Supervisor,
}

/// The root supervisor of a system, as its actors see it.
pub(crate) trait RootSupervisor: Any + Send + Sync {
    /// Returns the header, which ends with the system.
    fn header(&self) -> &HeaderRef;

    /// Returns the runtime of the system.
    fn runtime(&self) -> &Handle;

    fn has_ended(&self) -> bool;

    /// Starts a child. `reply` receives the result of the start, or is dropped when the root has
    /// ended.
    fn add(&self, child: Arc<dyn Child>, reply: oneshot::Sender<Result<(), StartError>>);

    /// As [`add`](Self::add), for the child of an owner. `reply` is also dropped when the root is
    /// stopping.
    fn add_owned(
        &self,
        child: Arc<dyn Child>,
        owner: &Arc<Parent>,
        reply: oneshot::Sender<Result<(), StartError>>,
    );

    /// Stops or kills children, all at once. The future is ready when each has ended or is stuck.
    fn stop_owned(&self, children: &[HeaderRef], signal: Signal) -> BoxFuture<'static, ()>;

    /// Returns the beginning of the system's shutdown.
    fn shutdown_began(&self) -> Option<Instant>;

    /// Adds a child whose start the caller will run inline, and begins its incarnation. `None` when
    /// the root starts no more children. The caller must keep its own reference to the child, or
    /// the child could be dropped under the root's lock.
    fn add_begun(&self, child: Arc<dyn Child>) -> Option<(Key, Begun)>;

    /// Notes that a child of [`add_begun`](Self::add_begun) has started.
    fn mark_started(&self, key: Key);

    /// Sets `reply` for a child of [`add_begun`](Self::add_begun) that will report its failure.
    fn reply_to_start(&self, key: Key, reply: oneshot::Sender<Result<(), StartError>>);

    /// Handles the report of a child.
    fn handle_event(&self, event: Event);

    /// Forgets a child that has ended, if its exit needs no further action such as a restart.
    /// Otherwise returns false, and the caller must [report](Self::handle_event) the exit.
    fn remove_exited(&self, key: Key, child: &Header, reason: &ExitReason) -> bool;

    /// Tells the watchers of the system that an actor is given up.
    fn notify_given_up(&self, actor: &Header);
}

/// An actor that runs on and cannot be stopped, as its handler does not yield.
pub(crate) struct StuckActor {
    pub(crate) header: HeaderRef,
    /// The actor's path when it was found.
    pub(crate) path: String,
    pub(crate) handler: Arc<str>,
}

impl fmt::Debug for StuckActor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StuckActor({} in {})", self.path, self.handler)
    }
}

/// A report of a child to its supervisor.
#[derive(Debug)]
pub(crate) struct Event {
    pub(crate) key: Key,
    pub(crate) happened: Happened,
    /// Stuck actors below a supervisor that has ended.
    pub(crate) left: Vec<StuckActor>,
}

#[derive(Debug)]
pub(crate) enum Happened {
    Started,
    Ignored,
    StartFailed(ExitReason),
    Exited(ExitReason),
    /// See [`Exit::Excused`].
    ExitedExcused(ExitReason),
    /// See [`Exit::HandsOn`].
    ExitedWithCasts(ExitReason),
    /// The child has ended by `stop_after_idle`.
    ExitedIdle,
}

/// The address for the reports of one child. Reports to a supervisor that has ended are dropped.
#[derive(Clone)]
pub(crate) struct Report {
    key: Key,
    to: ReportTo,
}

/// The address for the reports of all children of a supervisor.
#[derive(Clone)]
pub(crate) enum ReportTo {
    /// The queue of the supervisor's task.
    Queue(mpsc::Sender<Event>),
    /// The root of a system, which handles a report at once, on the thread of the child.
    Root(Arc<dyn RootSupervisor>),
}

impl ReportTo {
    #[inline]
    pub(crate) fn into_report(self, key: Key) -> Report {
        Report { key, to: self }
    }
}

impl Report {
    /// Whether the child is below the root of its system.
    pub(crate) fn is_to_root(&self) -> bool {
        matches!(self.to, ReportTo::Root(_))
    }

    /// Runs a task on the supervisor's runtime.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        match &self.to {
            ReportTo::Queue(_) => drop(tokio::spawn(erased(task))),
            ReportTo::Root(root) => drop(root.runtime().spawn(erased(task))),
        }
    }

    /// Notes that the child runs, and reports it. Waits while the supervisor's queue is full.
    pub(crate) async fn started(&self, child: &Header) {
        child.life.run();
        self.send(Happened::Started).await;
    }

    pub(crate) async fn failed(&self, reason: ExitReason) {
        self.send(Happened::StartFailed(reason)).await;
    }

    pub(crate) async fn exited(&self, reason: ExitReason) {
        self.send(Happened::Exited(reason)).await;
    }

    /// Reports the exit of an actor. When the supervisor's queue is full, a task waits for room.
    #[inline]
    pub(crate) fn ended<A: Actor>(self, cell: &ActorCell<A>, exit: &Exit) {
        if let (ReportTo::Root(root), Exit::Ended(_) | Exit::Idle) = (&self.to, exit)
            && root.remove_exited(self.key, &cell.header, exit.reason())
        {
            return cell.forget_and_close();
        }
        self.send_exit(cell.system().runtime(), exit);
    }

    fn send_exit(self, runtime: &Handle, exit: &Exit) {
        let event = self.event(match exit {
            Exit::Ended(reason) => Happened::Exited(reason.clone()),
            Exit::Excused(reason) => Happened::ExitedExcused(reason.clone()),
            Exit::HandsOn(reason) => Happened::ExitedWithCasts(reason.clone()),
            Exit::Idle => Happened::ExitedIdle,
            Exit::Ignored => Happened::Ignored,
            Exit::NotStarted(reason) => Happened::StartFailed(reason.clone()),
        });
        match self.to {
            ReportTo::Root(root) => root.handle_event(event),
            ReportTo::Queue(events) => {
                if let Err(TrySendError::Full(event)) = events.try_send(event) {
                    runtime.spawn(erased(async move { drop(events.send(event).await) }));
                }
            }
        }
    }

    /// True when the supervisor has ended.
    fn is_closed(&self) -> bool {
        match &self.to {
            ReportTo::Queue(events) => events.is_closed(),
            ReportTo::Root(root) => root.has_ended(),
        }
    }

    async fn send(&self, happened: Happened) {
        self.send_event(self.event(happened)).await;
    }

    /// Reports the end of a supervisor that leaves these actors behind.
    pub(crate) async fn send_without(&self, happened: Happened, left: Vec<StuckActor>) {
        let event = Event {
            left,
            ..self.event(happened)
        };
        self.send_event(event).await;
    }

    async fn send_event(&self, event: Event) {
        match &self.to {
            ReportTo::Queue(events) => drop(events.send(event).await),
            ReportTo::Root(root) => root.handle_event(event),
        }
    }

    fn event(&self, happened: Happened) -> Event {
        Event {
            key: self.key,
            happened,
            left: Vec::new(),
        }
    }
}

impl SharedPolicy {
    /// Returns the policy of an actor's type.
    #[inline]
    pub(crate) fn of_type<A: Actor>() -> Self {
        Self::Type(const { &ChildPolicy::of(&A::POLICY) })
    }

    /// Returns this policy, for an actor of this type.
    pub(crate) fn of<A: Actor>(policy: &Policy) -> Self {
        let policy = ChildPolicy::of(policy);
        if policy == const { ChildPolicy::of(&A::POLICY) } {
            Self::of_type::<A>()
        } else {
            policy.into()
        }
    }
}

impl<A: Actor> Child for ActorCell<A> {
    fn policy(&self) -> SharedPolicy {
        self.policy()
    }

    fn header(&self) -> &Header {
        &self.header
    }

    fn header_ref(&self) -> HeaderRef {
        self.header_ref()
    }

    fn start(self: Arc<Self>, report: Report) {
        self.begin(report, Incarnation::new);
    }

    fn start_dormant(self: Arc<Self>, report: Report) {
        self.begin(report, Incarnation::dormant);
    }

    fn mailbox(&self) -> Option<(usize, usize)> {
        Some(self.mailbox().filled())
    }

    fn system_if_restart_is_default(&self) -> Option<&System> {
        (!A::SAYS_PERMANENT).then_some(self.system())
    }

    fn close(&self) {
        self.close();
    }

    fn signal(&self, signal: Signal) {
        self.header.begin_shutdown_time(signal, A::STOPPED);
        self.header.signal_from_parent(signal);
        self.notify();
    }

    fn remove(&self) {
        self.forget();
    }
}

impl<A: Actor> ActorCell<A> {
    /// Makes an incarnation, and runs it once the last one has ended.
    fn begin(
        self: Arc<Self>,
        report: Report,
        make: fn(Option<Arc<tracing::Span>>, Report) -> Incarnation<A>,
    ) {
        let span = span(&self.header, &report).map(Arc::new);
        let incarnation = make(span, report.clone());
        let header = self.header_ref();
        begin_when_vacant(&header, report, move |begun, report| {
            self.launch_below(begun, incarnation, report);
        });
    }

    /// Runs an incarnation, which ends with its supervisor.
    pub(crate) fn launch_below(
        self: &Arc<Self>,
        begun: Begun,
        incarnation: Incarnation<A>,
        report: &Report,
    ) {
        self.launch(begun, incarnation);
        // The supervisor may have ended while the start waited for the last incarnation.
        if report.is_closed() {
            self.signal(Signal::Kill);
        }
    }
}

/// Makes the tracing span of an incarnation, if the span is enabled. Its parent is the span of the
/// supervisor, whose task calls this. A child of the root gets a span without a parent.
#[inline]
pub(crate) fn span(header: &Header, report: &Report) -> Option<tracing::Span> {
    let span = if report.is_to_root() {
        tracing::info_span!(target: "quorate::actor", parent: None, "actor", path = tracing::field::Empty, actor = header.type_name(), id = %header.id)
    } else {
        tracing::info_span!(target: "quorate::actor", "actor", path = tracing::field::Empty, actor = header.type_name(), id = %header.id)
    };
    if span.is_disabled() {
        return None;
    }
    span.record("path", header.path());
    Some(span)
}

/// Begins an incarnation, and calls `run` to run it.
///
/// Both happen at once, unless the last incarnation is stuck: then a task waits for its end. The
/// start is given up when the supervisor asks the child to end meanwhile, or has ended itself.
pub(crate) fn begin_when_vacant(
    header: &HeaderRef,
    report: Report,
    run: impl FnOnce(Begun, &Report) + Send + 'static,
) {
    let shutdown_requests = header.shutdown_requests();
    if let Ok(begun) = header.begin(shutdown_requests) {
        return run(begun, &report);
    }
    begin_later(header.clone(), report, shutdown_requests, Box::new(run));
}

type BoxedRun = Box<dyn FnOnce(Begun, &Report) + Send>;

fn begin_later(header: HeaderRef, report: Report, shutdown_requests: u32, run: BoxedRun) {
    let spawner = report.clone();
    spawner.spawn(async move {
        loop {
            header.vacant().await;
            if report.is_closed() {
                return;
            }
            match header.begin(shutdown_requests) {
                Ok(begun) => return run(begun, &report),
                Err(NotBegun::ShutDown) => return report.failed(ExitReason::Shutdown).await,
                // Another start was faster.
                Err(NotBegun::Occupied) => {}
            }
        }
    });
}
