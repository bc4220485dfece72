//! Starts, connects and stops the parts of a node: threads, systems, listener, discovery, the
//! controller and the manager.
//!
//! - `settings` reads the configuration, and `options` has the settings that only tests change.
//! - `data_dir` opens the data directory, and `admin` starts the HTTP server.
//! - `join` starts the singleton manager.
//! - `meaning` refuses a change of configuration that would give one address two actors.
//! - `known_regions` and `own_replica` pass changes of the replica's state on to the other parts.
//! - `waiting` logs what the node still waits for, and `warming` opens sessions for later moves.

mod admin;
mod data_dir;
mod join;
mod known_regions;
mod meaning;
mod options;
mod own_replica;
mod settings;
mod upgrade;
mod waiting;
mod warming;

pub(super) use self::admin::Admin;
pub(crate) use self::join::Joined;
pub(crate) use self::options::JoinOptions;
#[cfg(feature = "test-util")]
pub(super) use self::options::check_simulated;
pub(super) use self::waiting::{warn_of_other_regions, with_warnings};

use std::sync::Arc;
use std::time::Duration;

use quorate::host::{SchemaFile, SharedTick, erased};
use quorate::remote::{ListenOptions, Listener};
use quorate::{ActorRef, NodeId, System};
use tokio::sync::{mpsc, watch};

use crate::access::WatchedAccess;
use crate::cluster_time::ClusterTime;
use crate::config::Config;
use crate::controller::{
    CONTROLLER_INPUTS_MAX, ControllerDriver, ControllerInput, ControllerParts, FOUNDER, Founder,
};
use crate::hosting::StartNotes;
use crate::id::{ConfigVersion, MemberName, ProcessId};
use crate::journal::NodeJournal;
use crate::lease::{ClockRole, Drift};
use crate::mutations::Mutation;
use crate::os::clock::HostClock;
use crate::os::random;
use crate::os::thread::Thread;
use crate::persistence::{QuorumStore, Stores};
use crate::replica::{CheckedDir, StartError};
use crate::report::OtherNodes;
use crate::rpc::{
    APP, AddressBook, DISK_REPORTER, DiskReporter, FORMATION_CALLS_MAX, LEASE, OwnDisk, OwnLeader,
    OwnNode, OwnReplica, RegionBook, RemoteActors, RemoteRegions, STORE, Sessions, VOTER, Voter,
    VoterConfig,
};
use crate::sharding::NamedRecords;

use self::known_regions::follow_regions;
use self::settings::{controller_settings, raft_timing, timing};
use super::connections::{ACCEPTED, Connections, IDLE_PAUSE, SESSIONS_FEW, load_credentials};
use super::error::JoinError;

/// The running parts of a node, except the singleton manager.
pub(crate) struct NodeRuntime {
    process: ProcessId,
    /// The previous process of this node on this machine, if it is known to be dead.
    dead_process: Option<ProcessId>,
    starts: Arc<StartNotes>,
    pub(crate) app: System,
    pub(crate) clock: ClusterTime,
    pub(super) journal: Arc<NodeJournal>,
    lease: System,
    pub(super) own_node: OwnNode,
    connections: Connections,
    /// Sessions to the `app` systems of other nodes, in which the users' actors run.
    pub(super) app_sessions: Arc<Sessions>,
    voter: ActorRef<Voter>,
    /// The regions, for the requests of the controller and of operators.
    pub(crate) regions: Arc<RemoteRegions>,
    /// Set when the node should end because its region was removed. The value is the configuration
    /// version that removed the region.
    pub(super) removed: watch::Receiver<Option<ConfigVersion>>,
    pub(crate) stores: Arc<Stores>,
    /// The names of keyed actors and cluster supervisors that the program has registered.
    pub(super) names: Vec<NamedRecords>,
    #[cfg(all(feature = "admin", feature = "workflows"))]
    pub(super) workflows: Vec<crate::sharding::KeyedActors<crate::workflow::WorkflowActor>>,
    pub(crate) replica: OwnReplica,
    disk: Arc<OwnDisk>,
    pub(super) access: WatchedAccess,
    controller_failed: watch::Receiver<Option<Arc<StartError>>>,
    pub(super) controller: mpsc::Sender<ControllerInput>,
    /// The reason, if a problem with certificates keeps this node from reaching its cluster.
    pub(super) rejection: watch::Sender<Option<String>>,
    pub(super) others: watch::Sender<OtherNodes>,
    pub(super) listener: Listener,
    // Dropped last: the parts above use these threads.
    lease_thread: Thread,
    _replica_thread: Thread,
}

impl NodeRuntime {
    /// Starts the parts that are needed to form or find the region.
    pub(crate) async fn start(
        config: &Config,
        join: &JoinOptions,
        schemas: &SchemaFile,
        access: WatchedAccess,
    ) -> Result<Self, JoinError> {
        let own = config.own_region().ok_or(JoinError::Config(
            "the node's region is not one of the regions",
        ))?;
        let drift = Drift::from_ppm(config.timings.clock_drift_ppm)
            .ok_or(JoinError::Config("timings.clock_drift_ppm is too large"))?;
        let name = MemberName {
            region: config.node.region.clone(),
            node: config.node.name.clone(),
        };
        let process = ProcessId::new(&name, random::u64());
        let dir = data_dir::open(config, process, join).await?;
        let dead_process = match &dir {
            CheckedDir::Whole(dir) => dir.dead_process(),
            CheckedDir::Damaged(_) => None,
        };
        let starts = data_dir::start_notes(config).await?;
        let dir = data_dir::without_group(dir, own.lost_group).await?;
        let dir = data_dir::of_same_kind(dir, config).await?;
        let id = NodeId {
            name: name.to_string().into(),
            incarnation: process.0 as u64 | 1,
        };
        let replica_thread = Thread::start("quorate-replica").map_err(JoinError::Thread)?;
        let lease_thread = Thread::start("quorate-lease").map_err(JoinError::Thread)?;
        // The tick is the archive's logical time, which travels with all messages. Even a node
        // without `[archive]` must pass on the ticks of other nodes.
        let tick = SharedTick::default();
        let system = |handle: &tokio::runtime::Handle, label| {
            let _entered = handle.enter();
            let system = System::builder(label)
                .node(id.clone())
                .parsed_schemas(schemas.clone())
                .start();
            system.relax_pings(SESSIONS_FEW, IDLE_PAUSE);
            if !Mutation::CarriesNoTicks.is_planted() {
                system.share_tick(tick.clone());
            }
            system
        };
        let store = system(replica_thread.handle(), STORE);
        // Most of its answers wait for a disk, so polling for them would only use the processor.
        store.set_busy_poll(Duration::ZERO);
        let lease = system(lease_thread.handle(), LEASE);
        let app = system(&tokio::runtime::Handle::current(), APP);

        let book = {
            let _entered = replica_thread.handle().enter();
            RegionBook::of(config)
        };
        let known = book.watch();
        let loading = load_credentials(config.clone(), known.clone(), Some(access.clone()));
        let loading = replica_thread.handle().spawn(erased(loading));
        let credentials = loading.await.map_err(|_| JoinError::Stopped)?;
        let credentials = credentials.map_err(JoinError::Certificates)?;
        let options = credentials.listen(ListenOptions::cluster(config.cluster.name.as_str()));
        let bind = Listener::bind_with(config.node.listen, options.heartbeat(ACCEPTED));
        let listener = replica_thread.handle().spawn(erased(bind)).await;
        let listener = listener
            .map_err(|_| JoinError::Config("the listener panicked"))?
            .map_err(JoinError::Listen)?;
        (join.listens)(listener.local_addr());
        let mut address = config.node.advertise.clone();
        if address.port == 0 {
            address.port = listener.local_addr().port();
        }

        let (replica_sender, replica) = watch::channel(None);
        let (damage_sender, damage) = watch::channel(None);
        let disk = Arc::new(OwnDisk {
            replica: replica.clone(),
            damage,
        });
        let (inputs_sender, inputs) = mpsc::channel(CONTROLLER_INPUTS_MAX);
        let (calls_sender, calls) = mpsc::channel(FORMATION_CALLS_MAX);
        let (progress_sender, progress) = watch::channel(None);
        let (removed_sender, removed) = watch::channel(None);
        let own_node = OwnNode { address, name };
        let clock = ClusterTime::new(config.regions.keys().cloned(), join.skipped.clone());
        let voter_config = VoterConfig {
            own: own_node.name.clone(),
            replica: replica.clone(),
            timeout: config.timings.call_timeout,
            voters_max: usize::from(own.voters),
            formation: calls_sender,
            progress,
            clocks: clock.heard_clocks(),
        };
        let voter = store
            .spawn(Voter::spec(voter_config).name(VOTER))
            .await
            .map_err(JoinError::Control)?;
        app.spawn(DiskReporter::spec(Arc::downgrade(&disk)).name(DISK_REPORTER))
            .await
            .map_err(JoinError::Control)?;
        let founder = Founder::spec(Arc::downgrade(&disk), inputs_sender.clone()).name(FOUNDER);
        app.spawn(founder).await.map_err(JoinError::Control)?;
        let serve = |label, system| {
            listener
                .serve(label, system)
                .map_err(|_| JoinError::Config("a label is served twice"))
        };
        serve(STORE, &store)?;
        serve(APP, &app)?;

        let connections = Connections {
            credentials,
            addresses: AddressBook(known.clone()),
            cluster: config.cluster.name.clone(),
            timeout: config.timings.call_timeout,
        };
        let voters = |sessions| {
            let (own, voter) = (own_node.clone(), voter.clone());
            Arc::new(RemoteActors::new(sessions, VOTER, own, voter))
        };
        let actors = voters(connections.sessions(store.clone(), STORE));
        let asking = clock.clone().run(known.clone(), Arc::clone(&actors));
        replica_thread.handle().spawn(erased(asking));
        let contacts = (known.borrow().get(&config.node.region)).map(|it| it.contacts.clone());
        let regions = RemoteRegions::new(known.clone(), Arc::clone(&actors));
        let controller = ControllerDriver::new(ControllerParts {
            settings: controller_settings(config, own, &own_node, process, drift, join),
            clock: HostClock::start(ClockRole::Region, drift),
            time: clock.clone(),
            dir,
            replica: replica_sender,
            contacts: contacts.ok_or(JoinError::Config(
                "the node's region is not one of the regions",
            ))?,
            regions: Arc::clone(&regions),
            raft: raft_timing(config),
            skipped: join.skipped.subscribe(),
            place: data_dir::place(config, process),
            damage: damage_sender,
            progress: progress_sender,
            removed: removed_sender,
            actors,
            calls,
            inputs,
            sender: inputs_sender.clone(),
        });
        // Records have sessions of their own, so that they do not delay the messages of Raft.
        let records = QuorumStore::new(
            config.node.region.clone(),
            timing(config),
            HostClock::start(ClockRole::Holder, drift),
            [(); 3].map(|()| {
                RemoteRegions::with_own_leader(
                    known.clone(),
                    voters(connections.sessions(store.clone(), STORE)),
                    Some(OwnLeader {
                        node: own_node.name.clone(),
                        replica: replica.clone(),
                    }),
                )
            }),
        );
        let following = follow_regions(book, replica.clone(), records.clone());
        replica_thread.handle().spawn(erased(following));
        let (failed, controller_failed) = watch::channel(None);
        replica_thread.handle().spawn(erased(async move {
            if let Err(error) = controller.run().await {
                tracing::error!("this node's replica of its region failed: {error}");
                failed.send_replace(Some(Arc::new(error)));
            }
        }));
        Ok(Self {
            process,
            dead_process,
            starts,
            journal: NodeJournal::new(config, tick, clock.clone()),
            clock,
            lease,
            own_node,
            app_sessions: connections.sessions(app.clone(), APP),
            connections,
            app,
            voter,
            regions,
            removed,
            replica,
            disk,
            access,
            stores: Arc::new(
                Stores::new(config, records, join.databases.as_ref())
                    .map_err(JoinError::of_database)?,
            ),
            names: Vec::new(),
            #[cfg(all(feature = "admin", feature = "workflows"))]
            workflows: Vec::new(),
            controller_failed,
            controller: inputs_sender,
            rejection: watch::Sender::default(),
            others: watch::Sender::default(),
            listener,
            lease_thread,
            _replica_thread: replica_thread,
        })
    }

    /// Completes when this node's region has been removed from the cluster, and the other regions
    /// no longer need its data.
    pub(super) fn until_removed(&self) -> impl Future<Output = JoinError> + use<> {
        let (mut removed, region) = (self.removed.clone(), self.own_node.name.region.clone());
        async move {
            let version = removed
                .wait_for(Option::is_some)
                .await
                .ok()
                .and_then(|it| *it);
            match version {
                Some(version) => JoinError::Removed(region, version),
                None => std::future::pending().await,
            }
        }
    }

    /// Stops the replica, then the systems.
    pub(crate) async fn stop(self) -> Result<(), quorate::Error> {
        let replica = self.replica.borrow().clone();
        if let Some(replica) = replica {
            replica.hand_over_lead().await;
            replica.shutdown().await;
        }
        drop(self.lease.shutdown().await);
        self.app.shutdown().await
    }
}
