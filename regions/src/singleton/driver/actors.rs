//! Carries out the manager's commands about actors and refs, on the user's runtime. Also keeps the
//! validity cells: the shared values that tell each actor until when it may act.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate::durable::Lease;
use quorate::host::{ActorAddress, erased};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use crate::cluster_time::ClusterTime;
use crate::config::{Config, Overrun, SingletonConfig};
use crate::hosting::{
    HoldForm, LeaseStore, NodeProblems, Obstacle, OwnFormat, START_MAX, SingletonHost, StartNotes,
    StoreRequest, Task,
};
use crate::id::{Epoch, HostPort, Part, ResourceId};
use crate::journal::{LeaseJournal, NodeJournal};
use crate::lease::{ClockReadings, Time, ValidityPeriod};
use crate::os::clock::ValidityCell;
use crate::persistence::{LeaseRows, Marker, SingletonRows, Stores};
use crate::rpc::{OwnReplica, Sessions};
use crate::singleton::message::{HostCommand, LeaseEvent};
use crate::singleton::search::TargetSearch;
use crate::singleton::surroundings::SingletonFacts;

use super::event::Event;

/// Time limit for the connection to a holder.
const REDIRECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause between two checks whether an actor whose start has timed out still runs code.
const STUCK_RETRY: Duration = Duration::from_millis(100);

pub(crate) struct HostedActors {
    singletons: BTreeMap<ResourceId, Hosted>,
    user: Handle,
    /// The sessions from the user's system to other nodes.
    sessions: Arc<Sessions>,
    clock: ClusterTime,
    starts: Arc<StartNotes>,
    manager: mpsc::Sender<Event>,
    stores: Weak<Stores>,
    replica: Arc<OwnReplica>,
    pub(super) problems: NodeProblems,
    pub(crate) journal: Option<Arc<NodeJournal>>,
}

/// A singleton or a shard that the program has registered.
#[derive(Clone)]
pub(crate) struct RegisteredResource {
    pub(crate) resource: ResourceId,
    /// The name of its section in the configuration file.
    pub(crate) name: &'static str,
    /// Whether it is a shard of a *place*, such as `eu` in `carts@eu`. A place is the part of an
    /// actor's address that decides in which regions the actor runs. The `home` in `config` then
    /// has the regions of that place.
    pub(crate) has_place: bool,
    pub(crate) config: SingletonConfig,
    pub(crate) host: Arc<dyn SingletonHost>,
}

struct Hosted {
    host: Arc<dyn SingletonHost>,
    /// The `Lease` that was given to the actor, and its validity cell.
    lease: Option<(Lease, Arc<ValidityCell>)>,
    journal: Option<Arc<LeaseJournal>>,
    /// The task that redirects the ref and then watches the session. Dropping it aborts the task.
    redirect: Option<JoinSet<()>>,
    /// The actor address that the holder of this epoch has sent. It is kept until a redirection has
    /// used it.
    addressed: Option<(Epoch, ActorAddress)>,
}

/// Sends the events of one lease to the manager.
#[derive(Clone)]
struct Reporter(mpsc::Sender<Event>, ResourceId, Epoch);

impl HostedActors {
    /// # Panics
    ///
    /// Outside of a tokio runtime. That runtime later runs the actors.
    pub(crate) fn new(
        problems: NodeProblems,
        sessions: Arc<Sessions>,
        clock: ClusterTime,
        starts: Arc<StartNotes>,
        manager: mpsc::Sender<Event>,
        stores: Weak<Stores>,
        replica: OwnReplica,
    ) -> Self {
        Self {
            singletons: BTreeMap::new(),
            user: Handle::current(),
            problems,
            sessions,
            clock,
            starts,
            manager,
            stores,
            replica: Arc::new(replica),
            journal: None,
        }
    }

    /// Adds a singleton. Returns its id, and the facts that the manager needs about it.
    pub(crate) fn add(
        &mut self,
        file: &Config,
        added: RegisteredResource,
    ) -> (ResourceId, SingletonFacts) {
        let RegisteredResource {
            resource,
            name,
            has_place,
            config,
            host,
        } = added;
        let is_filed = has_place || !file.has_default_home(name);
        let facts = SingletonFacts {
            filed_homes: is_filed.then(|| config.home.clone()),
            homes: config.home,
            has_place,
            failback: file.failback_after(name),
            lock_delay: config.lock_delay,
            overrun: config.overrun,
            can_host: host.can_host(),
            needs_store: host.needs_store(),
            is_gated: host.needs_store(),
            is_shard: host.is_shard(),
            readable: host.readable_shapes(),
        };
        let hosted = Hosted {
            host,
            lease: None,
            journal: None,
            redirect: None,
            addressed: None,
        };
        self.singletons.insert(resource.clone(), hosted);
        (resource, facts)
    }

    pub(super) fn run(
        &mut self,
        now: Time,
        readings: ClockReadings,
        resource: ResourceId,
        command: HostCommand,
    ) {
        let Some(hosted) = self.singletons.get_mut(&resource) else {
            return;
        };
        let host = Arc::clone(&hosted.host);
        match command {
            HostCommand::Start(ValidityPeriod { epoch, until, .. }) => {
                let cell = Arc::new(ValidityCell::default());
                cell.set_end(readings, until.since(now));
                // The full name has the scope: singletons of two scopes may share a short name.
                let lease = Lease::new(&resource.to_string(), epoch.0, Arc::clone(&cell) as _);
                let queue = self.problems.admission(&resource);
                let lease = lease.with_admission(Some(Arc::clone(&queue)));
                hosted.lease = Some((lease.clone(), Arc::clone(&cell)));
                let clock = self.clock.of(&resource);
                let problems = self.problems.begin_lease(&resource, host.is_shard());
                let reporter = Reporter(self.manager.clone(), resource.clone(), epoch);
                let journal = (self.journal.as_ref())
                    .map(|it| reporter.begin_journal(it, host.is_shard(), &cell));
                hosted.journal.clone_from(&journal);
                let rows = (!host.is_shard()).then(|| {
                    let (stores, problems) = (Weak::clone(&self.stores), Arc::clone(&problems));
                    let rows = LeaseRows::new(
                        stores,
                        resource.clone(),
                        clock.clone(),
                        problems,
                        journal.clone(),
                    );
                    Arc::new(SingletonRows::new(rows, epoch, Arc::clone(&cell))) as _
                });
                let form = if host.is_shard() {
                    &Marker::HOLD_FORM
                } else {
                    &HoldForm::OF_SINGLETON
                };
                let replica = OwnReplica::clone(&self.replica);
                let format = OwnFormat(Arc::downgrade(&self.replica));
                // A start is delayed if an earlier start has crashed this process. Create the
                // future of that delay before spawning the task. Otherwise the delay could miss a
                // stop that the very next command orders.
                let (pause, starts) = (host.pause(&self.starts), Arc::clone(&self.starts));
                self.user.spawn(erased(async move {
                    if pause.await {
                        let send = reporter.clone().into_store_sender();
                        let store = LeaseStore::new(
                            cell,
                            clock,
                            starts,
                            (problems, queue),
                            (rows, journal),
                            (form, format),
                            send,
                        );
                        return run_actor(host, lease, store, replica, reporter).await;
                    }
                    let reason = "the actor was stopped before its start".to_owned();
                    let was_valid = cell.is_valid();
                    reporter.send(LeaseEvent::Ended { reason, was_valid }).await;
                }));
            }
            HostCommand::ShutDown { may_stay } => {
                if let Some((lease, _)) = &hosted.lease {
                    let reporter = Reporter(self.manager.clone(), resource, Epoch(lease.epoch()));
                    let stopped = host.stop_for_move(may_stay);
                    self.user.spawn(erased(report_obstacle(stopped, reporter)));
                }
            }
            HostCommand::Expire => {
                if let Some((_, cell)) = &hosted.lease {
                    cell.end();
                }
                host.expire_lease();
            }
            HostCommand::CheckStopped(overrun) => {
                if let Some((lease, _)) = &hosted.lease
                    && !check_stopped(&resource, lease, overrun)
                {
                    let reporter = Reporter(self.manager.clone(), resource, Epoch(lease.epoch()));
                    // Spawned on the driver's thread, because the stuck actor may be blocking all
                    // threads of the user's runtime.
                    tokio::spawn(erased(reporter.send(LeaseEvent::Stuck)));
                }
            }
            HostCommand::Close => {
                if let Some((_, cell)) = hosted.lease.take() {
                    cell.end();
                }
                if let Some(journal) = hosted.journal.take() {
                    journal.end();
                }
                self.problems.end_lease(&resource);
                host.clear_location();
            }
            HostCommand::Redirect(epoch, at) => {
                let reporter = Reporter(self.manager.clone(), resource, epoch);
                let actor = hosted.addressed.take_if(|it| it.0 == epoch).map(|it| it.1);
                let task = redirect(host, Arc::clone(&self.sessions), at, actor, reporter);
                hosted
                    .redirect
                    .insert(JoinSet::new())
                    .spawn_on(task, &self.user);
            }
            HostCommand::CancelRedirect => hosted.redirect = None,
            HostCommand::ClearRef => host.clear_location(),
        }
    }

    /// Returns the address of the instance that this node has started last.
    pub(super) fn address(&self, resource: &ResourceId) -> Option<ActorAddress> {
        self.singletons.get(resource)?.host.address()
    }

    pub(super) fn host(&self, resource: &ResourceId) -> Option<Arc<dyn SingletonHost>> {
        Some(Arc::clone(&self.singletons.get(resource)?.host))
    }

    pub(super) fn note_address(
        &mut self,
        resource: &ResourceId,
        epoch: Epoch,
        actor: ActorAddress,
    ) {
        if let Some(hosted) = self.singletons.get_mut(resource) {
            hosted.addressed = Some((epoch, actor));
        }
    }

    /// Copies the end of each lease into its validity cell.
    pub(super) fn publish<'a>(
        &self,
        now: Time,
        readings: ClockReadings,
        validities: impl Iterator<Item = (&'a ResourceId, ValidityPeriod)>,
    ) {
        for (resource, validity) in validities {
            if let Some(hosted) = self.singletons.get(resource)
                && let Some((lease, cell)) = &hosted.lease
                && lease.epoch() == validity.epoch.0
            {
                cell.set_end(readings, validity.until.since(now));
            }
        }
    }

    /// If the search is for a shard, adds the shapes of the data in that shard to the search.
    pub(super) fn with_shapes(&self, mut search: TargetSearch) -> TargetSearch {
        let hosted = self.singletons.get(search.resource());
        if let Some(shapes) = hosted.and_then(|it| it.host.shard_shapes()) {
            search.set_shard_shapes(shapes);
        }
        search
    }
}

impl Reporter {
    /// Begins the journal of the lease's saves, and asks the manager for the epoch of the previous
    /// lease.
    fn begin_journal(
        &self,
        node: &Arc<NodeJournal>,
        is_shard: bool,
        cell: &Arc<ValidityCell>,
    ) -> Arc<LeaseJournal> {
        let journal = node.begin_lease((Part::of(&self.1, is_shard), self.2.0), Arc::clone(cell));
        let (done, previous) = oneshot::channel();
        let asked = self.send(LeaseEvent::PreviousEpoch(done.into()));
        let (own, cell) = (Arc::clone(&journal), Arc::clone(cell));
        tokio::spawn(erased(async move {
            asked.await;
            // Ignore the answer if this lease has ended, because the manager then answers `None`
            // even if there was a previous lease.
            if let Ok(previous) = previous.await
                && !cell.was_ended()
            {
                own.set_predecessor(previous);
            }
        }));
        journal
    }

    fn into_store_sender(self) -> impl Fn(StoreRequest) -> Task<()> {
        move |request| {
            Box::pin(self.send(match request {
                StoreRequest::Load(done) => LeaseEvent::Load(done.into()),
                StoreRequest::Save(state, done) => LeaseEvent::Save(state, done.into()),
                StoreRequest::MoveToReader(of, done) => LeaseEvent::Unreadable(of, done.into()),
                StoreRequest::PreviousEpoch(done) => LeaseEvent::PreviousEpoch(done.into()),
                StoreRequest::StartsFail => LeaseEvent::StartsFail,
            }))
        }
    }

    fn send(&self, event: LeaseEvent) -> impl Future<Output = ()> + use<> {
        let Self(manager, resource, epoch) = self.clone();
        async move { drop(manager.send(Event::lease(resource, epoch, event)).await) }
    }
}

/// Starts an actor, and reports its start and its end.
async fn run_actor(
    host: Arc<dyn SingletonHost>,
    lease: Lease,
    store: LeaseStore,
    replica: OwnReplica,
    reporter: Reporter,
) {
    let cell = Arc::clone(&store.cell);
    // Dropping `cleaner` ends the task that looks after the singleton's table rows, and closes
    // those rows.
    let mut cleaner = JoinSet::new();
    match store.rows.clone() {
        Some(rows) => drop(cleaner.spawn(erased(rows.run(replica)))),
        None => drop(replica),
    }
    // Operators can reach the store for as long as this task keeps this `Arc`, even while no actor
    // runs.
    let store = Arc::new(store);
    let start = Arc::clone(&host).start(lease.clone(), Arc::clone(&store));
    let reason = match tokio::time::timeout(START_MAX, start).await {
        Ok(Ok(())) => {
            reporter.send(LeaseEvent::Started).await;
            host.exited().await;
            "the actor has ended and its supervisor does not restart it".to_owned()
        }
        Ok(Err(error)) => format!("the actor did not start: {error}"),
        Err(_) => {
            host.shut_down().await;
            // Wait until the actor's code has really stopped. `shut_down` returns once the actor's
            // name is free, and an earlier stop may have freed the name while an `#[init]` that
            // does not yield still runs.
            while lease.is_running_code() {
                tokio::time::sleep(STUCK_RETRY).await;
            }
            format!("the actor did not start: the start took longer than {START_MAX:?}")
        }
    };
    // After an operator's stop, `was_valid` must be false. Otherwise the manager would count that
    // stop as a failure.
    let was_valid = cell.is_valid() && store.operator_stop.get().is_none();
    reporter.send(LeaseEvent::Ended { reason, was_valid }).await;
}

/// Tells the manager if an actor that was stopped for a move does not end. If the actor does end,
/// [`run_actor`] reports that.
async fn report_obstacle(stopped: impl Future<Output = Result<(), Obstacle>>, reporter: Reporter) {
    match stopped.await {
        Ok(()) => {}
        Err(Obstacle::Resumed) => reporter.send(LeaseEvent::Resumed).await,
        Err(Obstacle::Stuck) => reporter.send(LeaseEvent::Stuck).await,
    }
}

/// Points a ref at the holder at `at`. Reports whether that has succeeded, and later reports the
/// end of the session.
async fn redirect(
    host: Arc<dyn SingletonHost>,
    sessions: Arc<Sessions>,
    at: HostPort,
    actor: Option<ActorAddress>,
    reporter: Reporter,
) {
    let redirected = |is_reached| reporter.send(LeaseEvent::Redirected { is_reached });
    if let Ok(peer) = sessions.get(&at, REDIRECT_TIMEOUT).await
        && host.redirect(reporter.2, Arc::clone(&peer), actor).await
    {
        redirected(true).await;
        peer.closed().await;
        reporter.send(LeaseEvent::SessionClosed).await;
    } else {
        redirected(false).await;
    }
}

/// Returns true if no code of the actor is running. Otherwise applies `overrun`: it logs an alarm
/// and returns false, or aborts the process.
///
/// On a busy machine, an actor that runs no code may be late to end, or the report of its end may
/// be late. Such an actor can no longer do anything, so the delay is harmless.
fn check_stopped(resource: &ResourceId, lease: &Lease, overrun: Overrun) -> bool {
    let epoch = Epoch(lease.epoch());
    match overrun {
        _ if !lease.is_running_code() => true,
        Overrun::AbortProcess => {
            tracing::error!(%resource, %epoch, "the actor still runs after its time to stop, although its lease has ended; the process aborts, so that no two instances act at once");
            std::process::abort();
        }
        Overrun::Alarm => {
            tracing::error!(%resource, %epoch, "the actor still runs after its time to stop, although its lease has ended; another node may start a second instance, so stop this process");
            false
        }
    }
}
