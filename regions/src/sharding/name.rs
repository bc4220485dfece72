//! One name of keyed actors or supervised children on this node: its stores, and its problems.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate::host::Mutex;
use quorate::{SaveError, Storing};
use tokio::sync::Semaphore;

use crate::cluster_time::ClusterTime;
use crate::config::StoreKind;
use crate::hosting::{LeaseProblems, LeaseStore, Shapes, Task};
use crate::id::{Epoch, ResourceId, shard_of};
use crate::persistence::{
    IndexFunction, LeaseRows, Marker, MoveStage, ShardBackend, ShardRecords, ShardStore,
    StoreIdentity, Stores, first_end,
};
use crate::records::{Record, ShardUsage, WallTime};
use crate::rpc::OwnReplica;

use super::courier_place::CourierSlots;
use super::lease::ShardLease;
use super::limits::BackgroundLimits;
use super::shard::ShardFactory;

/// The pause between two looks at the marker of the first shard.
const FIRST_MARKER_PAUSE: Duration = Duration::from_millis(100);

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
    /// The name of its section in the file.
    section: &'static str,
    pub(super) shards: Vec<ResourceId>,
    pub(crate) limits: Arc<BackgroundLimits>,
    pub(super) couriers: CourierSlots,
    /// Weak, so that a ref which outlives its node does not keep the data directory open.
    node: Weak<NodeStores>,
    /// The store that the node's file names.
    named: Option<StoreKind>,
    /// The stores that the node's file describes.
    reached: Vec<StoreKind>,
    can_host: bool,
    /// Whether this node holds shards without running their actors (B11).
    pub(super) is_paused: bool,
    /// The records of the last lease of each shard.
    held: Mutex<BTreeMap<usize, Weak<ShardRecords>>>,
    /// Whether the log has the present problem of each kind.
    logged: [AtomicBool; 2],
}

impl HostedName {
    pub(crate) fn new(
        name: &'static str,
        section: &'static str,
        shards: Vec<ResourceId>,
        can_host: bool,
        is_paused: bool,
        node: &Arc<NodeStores>,
    ) -> Self {
        let mut reached = vec![StoreKind::Regions, StoreKind::Postgres];
        reached.retain(|it| node.stores.get(*it, StoreIdentity::default(), None).is_ok());
        Self {
            name,
            section,
            shards,
            limits: Arc::clone(&node.limits),
            couriers: CourierSlots::default(),
            node: Arc::downgrade(node),
            named: node.stores.configured(section),
            reached,
            can_host,
            is_paused,
            held: Mutex::default(),
            logged: Default::default(),
        }
    }

    /// Creates a name of which this process has no records, so that each read asks a holder.
    pub(crate) fn without_stores(name: &'static str, shards: Vec<ResourceId>) -> Self {
        Self {
            name,
            section: name,
            shards,
            limits: Arc::default(),
            couriers: CourierSlots::default(),
            node: Weak::new(),
            named: None,
            reached: Vec::new(),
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

    /// Adds the capabilities of this node to the shapes that its program reads.
    pub(super) fn readable(&self, program: Shapes) -> Shapes {
        program.with_stores(self.reached.iter().copied(), self.named)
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
            .filter(|it| it.stage == MoveStage::Settled)?;
        let store = self
            .node
            .upgrade()?
            .stores
            .get(marker.store, marker.identity, None)
            .ok()?;
        let loaded = store.load_nearby(shard, key).await;
        if let Some(end) = loaded.iter().flatten().find_map(first_end) {
            let clock = self.node.upgrade()?.clock.of(shard);
            if end <= clock.guess() {
                return None;
            }
        }
        // A move may have emptied the store meanwhile.
        (self.marker(shard) == Some(marker)).then_some(loaded)
    }

    /// Returns the figures of a shard in a store. A reminder is late after being due for `late`.
    pub(super) async fn usage(
        &self,
        shard: usize,
        store: StoreKind,
        late: Duration,
    ) -> Option<ShardUsage> {
        let (node, shard) = (self.node.upgrade()?, &self.shards[shard]);
        let (stores, clock) = (Arc::clone(&node.stores), node.clock.of(shard));
        drop(node);
        let now = clock.earliest_guess();
        let mut usage = stores.usage(store, shard, (now, now.before(late))).await?;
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
        let mut hosted = self.shards.iter().filter(|_| self.can_host);
        let failure = held.iter().find_map(|it| it.failure());
        let problems = [
            hosted.find_map(|shard| self.refusal(&self.marker(shard)?)),
            failure.map(|why| format!("the records of {name} cannot be opened or moved, and this node tries again: {why}")),
        ];
        for (problem, logged) in problems.iter().zip(&self.logged) {
            if !logged.swap(problem.is_some(), Ordering::Relaxed)
                && let Some(problem) = problem
            {
                tracing::warn!("{problem}");
            }
        }
        // The database logs its own failures.
        let is_in_database = |shard| {
            self.marker(shard)
                .is_some_and(|it| it.store != StoreKind::Regions)
        };
        let database = self.node.upgrade().and_then(|node| node.stores.problem());
        let database = database.filter(|_| self.shards.iter().any(is_in_database));
        problems.into_iter().flatten().chain(database).collect()
    }

    /// Returns the marker of a shard in this node's replica, which may lag behind.
    fn marker(&self, shard: &ResourceId) -> Option<Marker> {
        let replica = self.node.upgrade()?.replica.borrow().clone()?;
        let state = replica.read(|acceptor, _, _| acceptor.saved(shard)?.state.clone())?;
        Marker::peek(state.shape, &state.bytes)
    }

    fn refusal(&self, marker: &Marker) -> Option<String> {
        let (name, section, store) = (self.name, self.section, marker.store);
        if let Some(named) = self.named.filter(|named| *named != store) {
            return Some(format!(
                "the node does not run {name} with records in {store}, because its file has `store = \"{named}\"`; \
                 remove that line from [singletons.{section}]; only `quorate move-records` changes the store"
            ));
        }
        let mut needed = marker.source().into_iter().chain([store]);
        let missing = needed.find(|it| !self.reached.contains(it))?;
        Some(format!(
            "the node does not run {name} with records in {missing}, because its file has no section [{missing}]; add the section"
        ))
    }
}

/// The backend of one shard under one lease.
struct NodeBackend {
    rows: LeaseRows,
    name: Arc<HostedName>,
    shard: ResourceId,
    clock: ClusterTime,
    problems: Arc<LeaseProblems>,
    lease: ShardLease,
    actors: Arc<dyn ShardFactory>,
}

impl ShardBackend for NodeBackend {
    fn first_store(&self) -> Task<StoreKind> {
        let regions = self.name.node.upgrade().map(|it| it.stores.regions.clone());
        let (name, shard, named) = (
            Arc::clone(&self.name),
            self.shard.clone(),
            self.named_store(),
        );
        Box::pin(async move {
            match regions {
                Some(regions) => regions.ready(&shard).await,
                None => std::future::pending().await,
            }
            // The holder of the first shard decides, so that nodes with different files agree.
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
        let shard = self.shard.clone();
        Box::pin(async move {
            match stores {
                Some(stores) => stores.why_no_store(&shard).await,
                None => SaveError::InDoubt,
            }
        })
    }

    fn named_store(&self) -> StoreKind {
        self.name.named.unwrap_or(StoreKind::Regions)
    }

    fn refusal(&self, marker: &Marker) -> Option<String> {
        self.name.refusal(marker)
    }

    fn claim(&self, store: StoreKind, known: Option<StoreIdentity>) -> Storing<StoreIdentity> {
        let Some(node) = self.name.node.upgrade() else {
            return Box::pin(std::future::ready(Err(SaveError::InDoubt)));
        };
        node.stores
            .claim(store, &self.shard, Epoch(self.lease.epoch()), known)
    }

    fn open(
        &self,
        store: StoreKind,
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
        store: StoreKind,
        identity: StoreIdentity,
    ) -> Result<Arc<dyn ShardStore>, SaveError> {
        let node = self.name.node.upgrade().ok_or(SaveError::InDoubt)?;
        node.stores
            .open_rows(store, identity, &self.shard, Epoch(self.lease.epoch()))
    }

    fn inherits_rows(&self, store: StoreKind) -> Storing<bool> {
        let stores = self.name.node.upgrade().map(|it| Arc::clone(&it.stores));
        let shard = self.shard.clone();
        Box::pin(async move {
            let stores = stores.ok_or(SaveError::InDoubt)?;
            Ok(store != StoreKind::Regions && stores.row_totals(store, &shard).await?.records > 0)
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

    fn indexes(&self) -> &[IndexFunction] {
        // A restore into paused nodes leaves the indexes to the fill of the next holder.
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
