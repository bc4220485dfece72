//! One name of keyed actors or supervised children on this node: its stores, and its problems.
//!
//! The *marker* of a shard is its own saved state, which names the store that has its records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};

use quorate::durable::SaveError;
use quorate::host::{Mutex, erased};
use tokio::task::JoinSet;

use crate::cluster_time::ClusterTime;
use crate::config::StoreName;
use crate::hosting::LeaseStore;
use crate::id::{ResourceId, shard_of};
use crate::persistence::{
    ClaimedShard, DatabaseId, Marker, MoveStage, ShardRecords, Stores, first_end,
};
use crate::records::{Record, ShardUsage};
use crate::report::{LATE_AFTER, printable};
use crate::rpc::OwnReplica;

use super::agreement::{SharedCheck, StoreAgreement};
use super::backend::NodeBackend;
use super::courier_place::CourierSlots;
use super::lease::ShardLease;
use super::limits::BackgroundLimits;
use super::shard::ShardFactory;
use super::store_rules::{Homes, StoreRules};
use super::upgrade::ComparisonSlot;

/// The parts of a node that its shards use.
pub(crate) struct NodeStores {
    pub(crate) stores: Arc<Stores>,
    pub(crate) replica: OwnReplica,
    pub(crate) clock: ClusterTime,
    pub(crate) limits: Arc<BackgroundLimits>,
    pub(crate) agreement: Arc<StoreAgreement>,
    /// The setting `node.retired`.
    pub(crate) retired: Vec<String>,
    pub(crate) program: Mutex<ProgramNames>,
    /// The tasks that test the databases. They end with the node.
    pub(crate) probes: Mutex<JoinSet<()>>,
}

/// The names that a node's program has registered.
#[derive(Clone, Default)]
pub(crate) struct ProgramNames {
    /// Each name in each of its places, also if the node only calls it.
    pub(crate) labels: BTreeSet<&'static str>,
    /// The names whose shards this node may hold.
    pub(crate) hosted: Vec<Weak<HostedName>>,
}

/// The facts that the shards of one name share.
pub(crate) struct HostedName {
    /// The name with its place, such as `carts@eu`.
    pub(crate) name: &'static str,
    pub(super) shards: Vec<ResourceId>,
    pub(crate) limits: Arc<BackgroundLimits>,
    pub(super) couriers: CourierSlots,
    /// Weak, so that a ref which outlives its node does not keep the data directory open.
    pub(super) node: Weak<NodeStores>,
    pub(super) rules: StoreRules,
    pub(super) compare_databases: ComparisonSlot,
    pub(super) new_name: SharedCheck<()>,
    pub(super) new_database: SharedCheck<BTreeSet<StoreName>>,
    /// Whether this node may hold the shards.
    can_host: bool,
    /// Whether this node holds shards without running their actors (B11).
    pub(super) is_paused: bool,
    /// The records of each shard under the latest lease that this node has had on it.
    held: Mutex<BTreeMap<usize, Weak<ShardRecords>>>,
    /// For each kind of problem in `review`, whether the present problem has been logged.
    logged: [AtomicBool; 3],
}

impl NodeStores {
    /// Begins to test each database that the registered names use.
    pub(crate) fn start_probes(self: &Arc<Self>) {
        for store in self.stores.databases().cloned() {
            let (agreement, node) = (Arc::clone(&self.agreement), Arc::downgrade(self));
            let probe = async move { agreement.probe(store, node).await };
            self.probes.lock().spawn(erased(probe));
        }
    }

    fn hosted(&self) -> Vec<Arc<HostedName>> {
        let program = self.program.lock();
        program.hosted.iter().filter_map(Weak::upgrade).collect()
    }

    /// Returns the homes of each name that this node may run in a database.
    pub(super) fn homes_in(&self, store: &StoreName) -> BTreeSet<Homes> {
        let names = self.hosted().into_iter().filter(|it| it.uses(store));
        names.map(|it| it.rules.homes.clone()).collect()
    }

    /// Returns the shards of this node's names that save in a database.
    pub(super) fn shards_in(&self, store: &StoreName) -> Vec<ClaimedShard> {
        let mut shards = Vec::new();
        for name in self.hosted() {
            shards.extend(name.shards.iter().filter_map(|shard| {
                let marker = name.marker(shard).filter(|it| it.store == *store)?;
                Some((shard.clone(), marker.claims(store)))
            }));
        }
        shards
    }

    /// Returns the ids that the markers of this node's names remember for a database.
    pub(super) fn remembered_ids(&self, store: &StoreName) -> BTreeSet<DatabaseId> {
        let names = self.hosted();
        let markers = names.iter().flat_map(|it| it.markers());
        let markers = markers.filter(|it| it.store == *store);
        markers.filter_map(|it| it.memory.id).collect()
    }
}

impl HostedName {
    pub(crate) fn new(
        name: &'static str,
        rules: StoreRules,
        shards: Vec<ResourceId>,
        can_host: bool,
        is_paused: bool,
        node: &Arc<NodeStores>,
    ) -> Self {
        Self {
            name,
            shards,
            limits: Arc::clone(&node.limits),
            couriers: CourierSlots::default(),
            node: Arc::downgrade(node),
            rules,
            compare_databases: ComparisonSlot::new(),
            new_name: SharedCheck::default(),
            new_database: SharedCheck::default(),
            can_host,
            is_paused,
            held: Mutex::default(),
            logged: Default::default(),
        }
    }

    /// Creates a name for a process without access to the stores, so that each read asks a holder.
    pub(crate) fn without_stores(name: &'static str, shards: Vec<ResourceId>) -> Self {
        Self {
            name,
            shards,
            limits: Arc::default(),
            couriers: CourierSlots::default(),
            node: Weak::new(),
            rules: StoreRules::default(),
            compare_databases: ComparisonSlot::new(),
            new_name: SharedCheck::default(),
            new_database: SharedCheck::default(),
            can_host: false,
            is_paused: false,
            held: Mutex::default(),
            logged: Default::default(),
        }
    }

    /// Returns whether this node's region is one in which the shards run.
    pub(crate) fn is_home(&self) -> bool {
        self.rules.is_home()
    }

    /// Returns the reason why no actor starts, if the name is paused.
    pub(super) fn check_not_paused(&self) -> Result<(), String> {
        if self.is_paused {
            return Err(format!(
                "{} is paused for a restore; remove it from `paused` in [node], and restart the nodes",
                self.name
            ));
        }
        Ok(())
    }

    /// Opens the records of a shard whose lease this node has won.
    pub(crate) fn open(
        self: &Arc<Self>,
        number: usize,
        lease: ShardLease,
        store: Arc<LeaseStore>,
        actors: Arc<dyn ShardFactory>,
    ) -> Arc<ShardRecords> {
        let backend = Arc::new(NodeBackend::new(self, number, lease, &store, actors));
        let records = ShardRecords::open(store, backend);
        let mut held = self.held.lock();
        held.insert(number, Arc::downgrade(&records));
        records
    }

    /// Returns the records of those of these shards that this node can read now.
    pub(super) fn readable_shards(&self, shards: &[u8]) -> BTreeMap<u8, Arc<ShardRecords>> {
        let held: Vec<_> = {
            let held = self.held.lock();
            let records = |shard: &u8| Some((*shard, held.get(&usize::from(*shard))?.upgrade()?));
            shards.iter().filter_map(records).collect()
        };
        held.into_iter()
            .filter(|(_, it)| it.serves_reads())
            .collect()
    }

    /// Reads a record from the nearest copy. `None` if only the holder knows where the record is,
    /// or whether its lifetime has ended.
    pub(super) async fn load_nearby(&self, key: &str) -> Option<Result<Option<Record>, SaveError>> {
        let shard = &self.shards[shard_of(key)];
        let marker = self
            .marker(shard)
            .filter(|it| it.stage == MoveStage::Settled && self.rules.is_within(&it.confinement))?;
        let store = self
            .node
            .upgrade()?
            .stores
            .get(&marker.store, marker.claims(&marker.store)[0], None)
            .ok()?;
        let loaded = store.load_nearby(shard, key).await;
        if let Some(end) = loaded.iter().flatten().find_map(first_end) {
            let clock = self.node.upgrade()?.clock.of(shard);
            if end <= clock.guess() {
                return None;
            }
        }
        // Discard the result if the marker has changed, because a move may have emptied the store.
        (self.marker(shard) == Some(marker)).then_some(loaded)
    }

    /// Returns whether this node may itself read a shard in a store (J4).
    pub(super) fn reaches(&self, shard: usize, store: &StoreName) -> bool {
        let marker = self.marker(&self.shards[shard]);
        self.rules.reached().any(|it| it == store)
            && marker.is_none_or(|it| self.rules.is_within(&it.confinement))
    }

    /// Returns the usage figures of a shard in a store.
    pub(super) async fn usage(&self, shard: usize, store: &StoreName) -> Option<ShardUsage> {
        let (node, shard) = (self.node.upgrade()?, &self.shards[shard]);
        let (stores, clock) = (Arc::clone(&node.stores), node.clock.of(shard));
        drop(node);
        let now = clock.earliest_guess();
        let mut usage = stores
            .usage(store, shard, (now, now.before(LATE_AFTER)))
            .await?;
        if self.marker(shard).is_some_and(|it| it.has_rows) {
            usage.totals.bytes += stores.row_totals(store, shard).await.ok()?.bytes;
        }
        Some(usage)
    }

    /// Returns at most one sentence for each kind of problem, and logs those that are new.
    pub(super) fn review(&self) -> Vec<String> {
        let name = self.name;
        let held: Vec<_> = {
            let held = self.held.lock();
            held.values().filter_map(Weak::upgrade).collect()
        };
        let hosted: Vec<_> = self.markers().take_while(|_| self.can_host).collect();
        let refusal = hosted.iter().find_map(|it| self.rules.refusal(it));
        let difference = hosted.iter().find_map(|it| self.rules.difference(it));
        let failure = held.iter().find_map(|it| it.failure());
        let problems = [
            difference.filter(|_| refusal.is_none()),
            refusal,
            failure.map(|why| format!("the records of {name} cannot be opened or moved, and this node tries again: {why}")),
        ];
        for (problem, logged) in problems.iter().zip(&self.logged) {
            if !logged.swap(problem.is_some(), Ordering::Relaxed)
                && let Some(problem) = problem
            {
                tracing::warn!("{}", printable(problem));
            }
        }
        let mut problems: Vec<_> = problems.into_iter().flatten().collect();
        // Each database logs its own failures.
        for (database, problem) in self.stores().iter().flat_map(|it| it.problems()) {
            problems.extend(self.uses(database).then_some(problem));
        }
        if let Some(node) = self.node.upgrade().filter(|_| problems.is_empty()) {
            let used = node.stores.databases().filter(|it| self.uses(it));
            problems.extend(used.filter_map(|it| node.agreement.problem(it)));
        }
        problems
    }

    /// Returns whether the file lists a database for the name, or a marker names it.
    fn uses(&self, database: &StoreName) -> bool {
        let has_it = |marker: Marker| marker.stores().any(|it| it == database);
        self.rules.listed.contains(database) || self.markers().any(has_it)
    }

    /// Returns the databases that the markers name.
    pub(super) fn databases(&self) -> BTreeSet<StoreName> {
        let mut stores = BTreeSet::new();
        for marker in self.markers() {
            stores.extend(marker.stores().cloned());
        }
        stores.remove(&StoreName::Regions);
        stores
    }

    /// Returns the marker of a shard in this node's replica, which may lag behind.
    pub(super) fn marker(&self, shard: &ResourceId) -> Option<Marker> {
        let replica = self.node.upgrade()?.replica.borrow().clone()?;
        let state = replica.read(|acceptor, _, _| acceptor.saved(shard)?.state.clone())?;
        Marker::peek(state.shape, &state.bytes)
    }

    pub(super) fn markers(&self) -> impl Iterator<Item = Marker> {
        self.shards.iter().filter_map(|it| self.marker(it))
    }

    /// Returns whether no node of the previous release can hold a shard any more.
    pub(super) fn is_upgraded(&self) -> bool {
        let replica = self
            .node
            .upgrade()
            .and_then(|it| it.replica.borrow().clone());
        replica.is_some_and(|it| crate::upgrade::is_complete(it.format_version()))
    }

    pub(super) fn stores(&self) -> Result<Arc<Stores>, SaveError> {
        let node = self.node.upgrade().ok_or(SaveError::InDoubt)?;
        Ok(Arc::clone(&node.stores))
    }
}
