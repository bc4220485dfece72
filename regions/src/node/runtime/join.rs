//! Starts the singleton manager of a node whose region has formed.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate::host::erased;
use tokio::sync::{mpsc, watch};

use crate::config::Config;
use crate::hosting::NodeProblems;
use crate::id::{ConfigVersion, MemberName};
use crate::lease::{ClockRole, RegionSet};
use crate::node::error::JoinError;
use crate::node::guard::keep_will;
use crate::os::clock::HostClock;
use crate::os::random;
use crate::replica::StartError;
use crate::report::ClusterView;
use crate::rpc::{LEASE, OwnDisk, RemoteActors, RemoteRegions, STORE, VOTER, release_dead};
use crate::singleton::{
    DIRECTORY, Directory, EVENTS_MAX, Event, FormatChange, HostedActors, Inspection,
    MANAGER_ENDPOINT, ManagerDriver, ManagerEndpoint, NodeCalls, NodeFacts, NodeWatches, Readiness,
    RegisteredResource, SingletonManager,
};

use super::NodeRuntime;
use super::meaning::check_meaning;
use super::own_replica::{config_of, report_freed};
use super::settings::timing;
use super::warming::Warming;

/// The channels between a node's singleton manager and its [`Cluster`](super::Cluster).
pub(crate) struct Joined {
    pub(crate) manager: mpsc::Sender<Event>,
    pub(crate) readiness: Readiness,
    pub(crate) view: watch::Receiver<ClusterView>,
}

impl NodeRuntime {
    /// Waits until the region has formed, and starts the singleton manager.
    pub(crate) async fn join(
        &self,
        config: &Config,
        singletons: Vec<RegisteredResource>,
    ) -> Result<Joined, JoinError> {
        let known = self.region_config().await?;
        let drift = known.drift;
        let timing = timing(config);
        timing.check(&known).map_err(JoinError::Timing)?;
        let shards = singletons.iter().filter(|it| it.host.is_shard());
        let names: BTreeSet<_> = shards.map(|it| it.name).collect();
        if let Some(replica) = &*self.replica.borrow() {
            replica.read(|known, _, _| {
                names
                    .iter()
                    .try_for_each(|it| check_meaning(config, it, known))
            })?;
        }
        let (sender, events) = mpsc::channel(EVENTS_MAX);
        let endpoint = self
            .lease
            .spawn(ManagerEndpoint::spec(sender.clone()).name(MANAGER_ENDPOINT))
            .await
            .map_err(JoinError::Control)?;
        self.listener
            .serve(LEASE, &self.lease)
            .map_err(|_| JoinError::Config("a label is served twice"))?;
        self.app
            .spawn(Directory::spec(sender.clone()).name(DIRECTORY))
            .await
            .map_err(JoinError::Control)?;
        let address = self.own_node.address.clone();
        let endpoints = Arc::new(RemoteActors::new(
            self.connections.sessions(self.lease.clone(), LEASE),
            MANAGER_ENDPOINT,
            self.own_node.clone(),
            endpoint,
        ));
        let regions = self.regions.regions();
        let all_remotes = [(); 3].map(|()| {
            let sessions = self.connections.sessions(self.lease.clone(), STORE);
            let (own, voter) = (self.own_node.clone(), self.voter.clone());
            let voters = RemoteActors::new(sessions, VOTER, own, voter);
            RemoteRegions::new(regions.clone(), Arc::new(voters))
        });
        let [remotes, state_remotes, _] = all_remotes.clone();
        if let Some(dead) = self.dead_process {
            let release = release_dead(remotes, known.clone(), self.process, dead);
            // Give up after a lease term, because by then the dead process's grants have expired.
            let release = tokio::time::timeout(timing.term, release);
            self.lease_thread.handle().spawn(erased(release));
        }
        let will = keep_will(config.clone(), self.process, regions.clone());
        self.lease_thread.handle().spawn(erased(will));
        let freed = report_freed(self.replica.clone(), sender.clone());
        self.lease_thread.handle().spawn(erased(freed));
        let is_witness = config.own_region().is_some_and(|region| region.witness);
        let (joined_sender, joined) = watch::channel(false);
        let (view_sender, view) = watch::channel(ClusterView::default());
        if !singletons.is_empty() {
            let has_shards = !self.names.is_empty();
            let warming = Warming {
                own: address.clone(),
                user: tokio::runtime::Handle::current(),
                actors: Arc::clone(&self.app_sessions),
                managers: Arc::clone(&endpoints),
                states: state_remotes,
                records: has_shards.then(|| (self.stores.regions.remotes(), self.clock.clone())),
            };
            self.lease_thread
                .handle()
                .spawn(erased(warming.run(sender.clone(), view.clone())));
        }
        let sessions = Arc::clone(&self.app_sessions);
        let problems = NodeProblems::new(self.app.clone(), self.clock.clone(), timing.term);
        let starts = Arc::clone(&self.starts);
        let (stores, replica) = (Arc::downgrade(&self.stores), self.replica.clone());
        let (time, manager) = (self.clock.clone(), sender.clone());
        let mut actors =
            HostedActors::new(problems, sessions, time, starts, manager, stores, replica);
        actors.journal = Some(Arc::clone(&self.journal));
        let is_known = |name: &String| name == "*" || singletons.iter().any(|it| it.name == name);
        let paused = config.node.paused.iter().cloned().partition(is_known);
        let format = FormatChange::new(config.node.region.clone());
        let gates = self.open_gates(&singletons, &format, &sender);
        let own = NodeFacts {
            process: self.process,
            name: MemberName {
                region: config.node.region.clone(),
                node: config.node.name.clone(),
            },
            address,
            weight: if is_witness { 0 } else { config.node.weight },
            timing,
            regions: config.regions.keys().cloned().collect(),
            settings: config.digests(),
            singletons: singletons
                .into_iter()
                .map(|it| actors.add(config, it))
                .collect(),
        };
        let watches = NodeWatches {
            paused,
            retired: config.node.retired.clone(),
            names: self.names.clone(),
            records: self.stores.regions.clone(),
            gates,
            format,
            starts: Arc::clone(&self.starts),
            clock: self.clock.clone(),
            journal: Arc::clone(&self.journal),
            disk: OwnDisk::clone(&self.disk),
            regions: regions.clone(),
            tls: self.connections.credentials.tls(),
            access: self.access.clone(),
            joined: joined_sender,
            view: view_sender,
            others: self.others.clone(),
            rejection: self.rejection.clone(),
        };
        let clock = HostClock::start(ClockRole::Holder, drift);
        let (now, was_member) = (clock.now(), known.version >= ConfigVersion::FIRST);
        let timeout = config.timings.call_timeout;
        let driver = ManagerDriver::new(
            SingletonManager::new(now, own, known, random::u64()),
            actors,
            NodeCalls::new(all_remotes, timeout, endpoints, sender.clone()),
            Inspection::new(now, watches, timing, config.cluster.survive, was_member),
        );
        self.lease_thread
            .handle()
            .spawn(erased(driver.run(clock, events)));
        Ok(Joined {
            readiness: Readiness::new(joined),
            manager: sender,
            view,
        })
    }

    /// Returns the set of regions that this node's region knows, as soon as the region has formed.
    async fn region_config(&self) -> Result<RegionSet, JoinError> {
        let (replica, mut failed) = (self.replica.clone(), self.controller_failed.clone());
        tokio::select! {
            config = config_of(replica) => Ok(config),
            Ok(error) = failed.wait_for(Option::is_some) => {
                let error = error.as_ref().map_or(StartError::NotFormed, |error| StartError::clone(error));
                Err(JoinError::Replica(error))
            }
        }
    }
}
