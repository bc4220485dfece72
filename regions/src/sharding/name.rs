//! One name of keyed actors or supervised children on this node: its stores, and its problems.
//!
//! The *marker* of a shard is its own saved state, which names the store that has its records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use quorate::durable::{SaveError, Storing};
use quorate::host::Mutex;
use tokio::sync::Semaphore;

use crate::cluster_time::ClusterTime;
use crate::config::{Confinement, StoreName};
use crate::hosting::{LeaseProblems, LeaseStore, Task};
use crate::id::{Epoch, ResourceId, shard_of};
use crate::persistence::{
    IndexFunction, LeaseRows, Marker, MoveStage, ShardBackend, ShardPresence, ShardRecords,
    ShardStore, StoreIdentity, Stores, first_end,
};
use crate::records::{Record, ShardUsage, WallTime};
use crate::report::{LATE_AFTER, printable};
use crate::rpc::OwnReplica;

use super::courier_place::CourierSlots;
use super::lease::ShardLease;
use super::limits::BackgroundLimits;
use super::shard::ShardFactory;
use super::store_rules::StoreRules;

/// The pause between two looks at the marker of the first shard.
const FIRST_MARKER_PAUSE: Duration = Duration::from_millis(100);

/// Fails unless these databases are the same for all holders of a name (P4).
pub(super) type DatabaseComparison = Box<dyn Fn(BTreeSet<StoreName>) -> Storing<()> + Send + Sync>;

/// The parts of a node that its shards use.
pub(crate) struct NodeStores {
    pub(crate) stores: Arc<Stores>,
    pub(crate) replica: OwnReplica,
    pub(crate) clock: ClusterTime,
    pub(crate) limits: Arc<BackgroundLimits>,
}

/// The facts that the shards of one name share.
pub(crate) struct HostedName {
    /// The name with its place, such as `carts@eu`.
    pub(crate) name: &'static str,
    pub(super) shards: Vec<ResourceId>,
    pub(crate) limits: Arc<BackgroundLimits>,
    pub(super) couriers: CourierSlots,
    /// Weak, so that a ref which outlives its node does not keep the data directory open.
    node: Weak<NodeStores>,
    pub(super) rules: StoreRules,
    /// Set as soon as the refs of the holders exist, which is before any shard opens.
    pub(super) compare_databases: OnceLock<DatabaseComparison>,
    /// Whether this node may hold the shards.
    can_host: bool,
    /// Whether this node holds shards without running their actors (B11).
    pub(super) is_paused: bool,
    /// The records of each shard under the latest lease that this node has had on it.
    held: Mutex<BTreeMap<usize, Weak<ShardRecords>>>,
    /// For each kind of problem in `review`, whether the present problem has been logged.
    logged: [AtomicBool; 3],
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
            compare_databases: OnceLock::new(),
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
            compare_databases: OnceLock::new(),
            can_host: false,
            is_paused: false,
            held: Mutex::default(),
            logged: Default::default(),
        }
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
        let stores = self.node.upgrade().map(|it| Arc::downgrade(&it.stores));
        let backend = Arc::new(NodeBackend {
            rows: LeaseRows::new(
                stores.unwrap_or_default(),
                self.shards[number].clone(),
                store.clock.clone(),
                Arc::clone(&store.problems),
                store.journal.clone(),
            ),
            name: Arc::clone(self),
            number,
            shard: self.shards[number].clone(),
            clock: store.clock.clone(),
            problems: Arc::clone(&store.problems),
            lease,
            actors,
        });
        let records = ShardRecords::open(store, backend);
        let mut held = self.held.lock();
        held.insert(number, Arc::downgrade(&records));
        records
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
            .get(&marker.store, marker.identity, None)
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
            let has_it = |marker: Marker| marker.stores().any(|it| it == database);
            let is_used = self.rules.listed.contains(database) || self.markers().any(has_it);
            problems.extend(is_used.then_some(problem));
        }
        problems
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
    fn marker(&self, shard: &ResourceId) -> Option<Marker> {
        let replica = self.node.upgrade()?.replica.borrow().clone()?;
        let state = replica.read(|acceptor, _, _| acceptor.saved(shard)?.state.clone())?;
        Marker::peek(state.shape, &state.bytes)
    }

    fn markers(&self) -> impl Iterator<Item = Marker> {
        self.shards.iter().filter_map(|it| self.marker(it))
    }

    pub(super) fn stores(&self) -> Result<Arc<Stores>, SaveError> {
        let node = self.node.upgrade().ok_or(SaveError::InDoubt)?;
        Ok(Arc::clone(&node.stores))
    }
}

/// The backend of one shard under one lease.
struct NodeBackend {
    rows: LeaseRows,
    name: Arc<HostedName>,
    number: usize,
    shard: ResourceId,
    clock: ClusterTime,
    problems: Arc<LeaseProblems>,
    lease: ShardLease,
    actors: Arc<dyn ShardFactory>,
}

impl ShardBackend for NodeBackend {
    fn first_database(&self) -> Storing<Option<StoreName>> {
        let (name, number) = (Arc::clone(&self.name), self.number);
        Box::pin(async move {
            let listed = &name.rules.listed[..];
            let listed = listed.strip_prefix(&[StoreName::Regions]).unwrap_or(listed);
            if listed.is_empty() && name.markers().any(|it| it.has_named_database()) {
                let why = "other shards are in named databases, and this node's file does not list \
                           them; add the key `databases`";
                return Err(SaveError::Failed(why.to_owned()));
            }
            let shard = (number, &name.shards[number]);
            let found = name.stores()?.first_database(shard, listed).await?;
            if let Some(check) = name.compare_databases.get().filter(|_| found.is_some()) {
                check(listed.iter().cloned().collect()).await?;
            }
            Ok(found)
        })
    }

    fn first_store(&self) -> Task<StoreName> {
        let (name, shard, named) = (
            Arc::clone(&self.name),
            self.shard.clone(),
            self.named_store(),
        );
        Box::pin(async move {
            // The holder of the first shard chooses the store for all shards, so that they get the
            // same store even if the configurations of the nodes differ.
            if shard == name.shards[0] {
                return named;
            }
            loop {
                if let Some(first) = name.marker(&name.shards[0]) {
                    return first.store;
                }
                tokio::time::sleep(FIRST_MARKER_PAUSE).await;
            }
        })
    }

    fn why_no_store(&self) -> Task<SaveError> {
        let stores = self.name.node.upgrade().map(|it| Arc::clone(&it.stores));
        Box::pin(async move {
            match stores {
                Some(stores) => stores.why_no_store().await,
                None => SaveError::InDoubt,
            }
        })
    }

    fn named_store(&self) -> StoreName {
        self.name.rules.named.clone().unwrap_or(StoreName::Regions)
    }

    fn refusal(&self, marker: &Marker) -> Option<String> {
        self.name.rules.refusal(marker)
    }

    fn claim(&self, store: &StoreName, known: Option<StoreIdentity>) -> Storing<StoreIdentity> {
        let (stores, epoch) = (self.name.stores(), Epoch(self.lease.epoch()));
        let (store, shard) = (store.clone(), self.shard.clone());
        Box::pin(async move { stores?.claim(&store, &shard, epoch, known).await })
    }

    fn confinement(&self, store: &StoreName) -> Confinement {
        self.name.rules.confinement(store)
    }

    fn presence(&self, store: &StoreName) -> Option<Storing<ShardPresence>> {
        let stores = self.name.stores().ok()?;
        Some(stores.database(store).ok()?.presence(&self.shard))
    }

    fn release(&self, store: &StoreName, identity: StoreIdentity) -> Storing<()> {
        let (stores, epoch) = (self.name.stores(), Epoch(self.lease.epoch()));
        let (store, shard) = (store.clone(), self.shard.clone());
        Box::pin(async move {
            stores?
                .database(&store)?
                .release(&shard, epoch, identity)
                .await
        })
    }

    fn open(
        &self,
        store: &StoreName,
        identity: StoreIdentity,
    ) -> Result<Arc<dyn ShardStore>, SaveError> {
        let node = self.name.node.upgrade().ok_or(SaveError::InDoubt)?;
        let actors = Arc::clone(&self.actors);
        let view = move |key: &str, record: &Record| actors.view(key, record);
        let store = node.stores.get(store, identity, Some(Arc::new(view)))?;
        Ok(store.open(&self.shard, Epoch(self.lease.epoch())))
    }

    fn open_rows(
        &self,
        store: &StoreName,
        identity: StoreIdentity,
    ) -> Result<Arc<dyn ShardStore>, SaveError> {
        let node = self.name.node.upgrade().ok_or(SaveError::InDoubt)?;
        node.stores
            .open_rows(store, identity, &self.shard, Epoch(self.lease.epoch()))
    }

    fn inherits_rows(&self, store: &StoreName) -> Storing<bool> {
        let (stores, store, shard) = (self.name.stores(), store.clone(), self.shard.clone());
        Box::pin(async move {
            Ok(
                store != StoreName::Regions
                    && stores?.row_totals(&store, &shard).await?.records > 0,
            )
        })
    }

    fn rows(&self) -> &LeaseRows {
        &self.rows
    }

    fn now(&self) -> Task<WallTime> {
        let clock = self.clock.clone();
        Box::pin(async move { clock.now().await })
    }

    fn has_passed(&self, time: WallTime) -> Task<Option<bool>> {
        let clock = self.clock.clone();
        Box::pin(async move { clock.has_passed(time).await })
    }

    fn lifetime(&self, key: &str) -> Option<Duration> {
        self.actors.lifetime(key)
    }

    fn view(&self, key: &str, record: &Record) -> Option<String> {
        self.actors.view(key, record)
    }

    fn has_several_databases(&self) -> bool {
        self.name.rules.listed.len() > 1
    }

    fn indexes(&self) -> &[IndexFunction] {
        // A node that is paused for a restore keeps no indexes. The next holder fills them.
        if self.name.is_paused {
            &[]
        } else {
            self.actors.indexes()
        }
    }

    fn problems(&self) -> &LeaseProblems {
        &self.problems
    }

    fn is_lease_valid(&self) -> bool {
        self.lease.is_valid()
    }

    fn move_permits(&self) -> &Semaphore {
        &self.name.limits.moves
    }
}
