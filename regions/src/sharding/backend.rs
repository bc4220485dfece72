//! [`NodeBackend`]: gives the records of a shard the stores, the clock and the checks of its node.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use quorate::durable::{SaveError, Storing};
use tokio::sync::Semaphore;

use crate::cluster_time::ClusterTime;
use crate::config::{Confinement, StoreName};
use crate::hosting::{LeaseProblems, LeaseStore, Task};
use crate::id::{Epoch, ResourceId};
use crate::persistence::{
    DatabaseId, IndexFunction, LeaseRows, Marker, ShardBackend, ShardPresence, ShardStore,
    StoreClaim, StoreIdentity, check_distinct,
};
use crate::records::{Record, WallTime};

use super::agreement::StoreAgreement;
use super::lease::ShardLease;
use super::name::HostedName;
use super::renaming::check_not_renamed;
use super::shard::ShardFactory;
use super::upgrade;

/// The pause between two looks at the marker of the first shard.
const FIRST_MARKER_PAUSE: Duration = Duration::from_millis(100);

/// The backend of one shard under one lease.
pub(super) struct NodeBackend {
    rows: LeaseRows,
    name: Arc<HostedName>,
    number: usize,
    shard: ResourceId,
    clock: ClusterTime,
    problems: Arc<LeaseProblems>,
    lease: ShardLease,
    actors: Arc<dyn ShardFactory>,
}

impl NodeBackend {
    pub(super) fn new(
        name: &Arc<HostedName>,
        number: usize,
        lease: ShardLease,
        store: &LeaseStore,
        actors: Arc<dyn ShardFactory>,
    ) -> Self {
        let stores = name.node.upgrade().map(|it| Arc::downgrade(&it.stores));
        Self {
            rows: LeaseRows::new(
                stores.unwrap_or_default(),
                name.shards[number].clone(),
                store.clock.clone(),
                Arc::clone(&store.problems),
                store.journal.clone(),
            ),
            name: Arc::clone(name),
            number,
            shard: name.shards[number].clone(),
            clock: store.clock.clone(),
            problems: Arc::clone(&store.problems),
            lease,
            actors,
        }
    }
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
            let (stores, store) = (name.stores()?, name.rules.named.as_ref());
            let store = store.or(name.rules.listed.first().filter(|_| listed.is_empty()));
            let found = stores.first_database(shard, listed, store).await?;
            if found.is_some() {
                upgrade::check_new_shard(&name, listed).await?;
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

    fn check_new(&self, store: &StoreName) -> Storing<()> {
        let (name, shard, store) = (Arc::clone(&self.name), self.shard.clone(), store.clone());
        let types = self.actors.types();
        Box::pin(async move {
            let checks = async {
                check_not_renamed(name.node.clone(), &shard, &types).await?;
                name.check_place().await
            };
            name.new_name.run((), checks).await?;
            if store == StoreName::Regions {
                return Ok(());
            }
            let stores = name.stores()?;
            stores
                .check_siblings(&shard, &store, &name.rules.listed)
                .await
        })
    }

    fn check_database(&self, store: &StoreName, marker: &Marker) -> Storing<()> {
        let (name, store) = (Arc::clone(&self.name), store.clone());
        let own = vec![(self.shard.clone(), marker.claims(&store))];
        Box::pin(async move {
            let agreement = name.agreement()?;
            agreement.check_same(&store, &name.rules.homes).await?;
            let Err(outdated) = agreement.check_up_to_date(&store, &name.node).await else {
                return Ok(());
            };
            // A shard that is behind itself gets its store, which refuses it until `accept_loss`.
            let behind = name.stores()?.database(&store)?.first_behind(own);
            behind.await?.map(drop).ok_or(outdated)
        })
    }

    fn claim(&self, marker: &Marker, known: Option<StoreIdentity>) -> Storing<StoreIdentity> {
        let (name, epoch) = (Arc::clone(&self.name), Epoch(self.lease.epoch()));
        let (store, shard) = (marker.store.clone(), self.shard.clone());
        let databases = match known {
            _ if store == StoreName::Regions => BTreeSet::new(),
            None => name.databases_with(marker),
            // A move must be able to leave a database that the checks would refuse.
            Some(_) => [store.clone()].into(),
        };
        Box::pin(async move {
            let checks = name.check_databases(&databases);
            name.new_database.run(databases.clone(), checks).await?;
            name.stores()?.claim(&store, &shard, epoch, known).await
        })
    }

    fn introduce(&self, marker: &Marker) -> Storing<Option<DatabaseId>> {
        let (stores, shard, marker) = (self.name.stores(), self.shard.clone(), marker.clone());
        let mut all = self.name.databases_with(&marker);
        all.extend(self.name.databases());
        Box::pin(async move {
            let stores = stores?;
            for store in marker.source().into_iter().chain([&marker.store]) {
                if *store != StoreName::Regions && all.len() > 1 {
                    let siblings = all.iter().cloned().collect();
                    stores
                        .database(store)?
                        .add_siblings(&shard, siblings)
                        .await?;
                }
            }
            match marker.store {
                StoreName::Regions => Ok(None),
                store => stores.database(&store)?.id().await.map(Some),
            }
        })
    }

    fn is_upgraded(&self) -> bool {
        self.name.is_upgraded()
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

    fn open(&self, store: &StoreName, claim: StoreClaim) -> Result<Arc<dyn ShardStore>, SaveError> {
        let node = self.name.node.upgrade().ok_or(SaveError::InDoubt)?;
        let actors = Arc::clone(&self.actors);
        let view = move |key: &str, record: &Record| actors.view(key, record);
        let store = node.stores.get(store, claim, Some(Arc::new(view)))?;
        Ok(store.open(&self.shard, Epoch(self.lease.epoch())))
    }

    fn open_rows(
        &self,
        store: &StoreName,
        claim: StoreClaim,
    ) -> Result<Arc<dyn ShardStore>, SaveError> {
        let node = self.name.node.upgrade().ok_or(SaveError::InDoubt)?;
        node.stores
            .open_rows(store, claim, &self.shard, Epoch(self.lease.epoch()))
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

impl HostedName {
    fn agreement(&self) -> Result<Arc<StoreAgreement>, SaveError> {
        let node = self.node.upgrade().ok_or(SaveError::InDoubt)?;
        Ok(Arc::clone(&node.agreement))
    }

    /// Fails if the files disagree about a place that has no shard yet (J6).
    async fn check_place(&self) -> Result<(), SaveError> {
        let is_decided = self
            .markers()
            .any(|it| it.confinement == self.rules.confined_to);
        match self.rules.place.as_ref().filter(|_| !is_decided) {
            Some(place) => {
                self.agreement()?
                    .check_place(self.rules.section, place)
                    .await
            }
            None => Ok(()),
        }
    }

    /// Fails unless each of these databases is the one that the cluster means by its name (P8).
    async fn check_databases(&self, databases: &BTreeSet<StoreName>) -> Result<(), SaveError> {
        let (stores, agreement, mut ids) = (self.stores()?, self.agreement()?, BTreeMap::new());
        for store in databases {
            agreement.check_same(store, &self.rules.homes).await?;
            let id = stores.database(store)?.id().await?;
            let node = self.node.upgrade().map(|it| it.remembered_ids(store));
            let remembered = node.ok_or(SaveError::InDoubt)?;
            if remembered.is_empty() {
                agreement.check_confined_database(store).await?;
            } else if !remembered.contains(&id) {
                return Err(SaveError::Failed(format!(
                    "{store} leads the node {} to another database than the one in which the \
                     cluster has its records; correct {}.url_file, and restart that node",
                    stores.node,
                    store.section()
                )));
            }
            agreement.check_up_to_date(store, &self.node).await?;
            ids.insert(store, id);
        }
        check_distinct(ids).map_err(SaveError::Failed)
    }

    /// Returns the databases that the file lists, and those of a marker.
    fn databases_with(&self, marker: &Marker) -> BTreeSet<StoreName> {
        let stores = self.rules.listed.iter().chain(marker.stores());
        stores
            .filter(|it| **it != StoreName::Regions)
            .cloned()
            .collect()
    }
}
