//! The stores of a node, by the names that the configuration and the markers of shards use.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate::durable::{SaveError, Storing};
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;

use crate::config::{Config, PostgresConfig, StoreName};
use crate::id::{Epoch, ResourceId};
use crate::mutations::Mutation;
use crate::records::{Record, SavedShapes, ShardTotals, ShardUsage, WallTime};

use super::interface::{RecordStore, ShardStore};
use super::migration::{DatabaseId, ShardPresence, first_database};
use super::quorum::QuorumStore;
use super::rows::EntryCache;
use super::rows::shard_of_rows;

/// The most pages of rows that a node copies or deletes at once, to leave capacity for calls.
const BACKGROUND_PAGES_MAX: usize = 8;

/// Makes the databases of a simulated node.
pub(crate) type DatabaseMaker =
    Box<dyn Fn(&StoreName, &PostgresConfig) -> Box<dyn ExternalStore> + Send + Sync>;

/// A function that renders the record of a key as JSON, for SQL queries. It must not panic.
pub(crate) type View = Arc<dyn Fn(&str, &Record) -> Option<String> + Send + Sync>;

/// A random number that is stored both in a shard's marker and in its database. A mismatch reveals
/// a wrong or emptied database, or another cluster with the same name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoreIdentity(pub(crate) i64);

/// A value of the counter that a database raises with each write of a shard.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct WriteCounter(pub(crate) i64);

/// The facts by which a database proves that it has the present records or rows of a shard (P6).
#[derive(Clone, Copy, Default)]
pub(crate) struct StoreClaim {
    pub(crate) identity: StoreIdentity,
    /// The database has confirmed this counter, so a lower one shows that it has lost writes.
    pub(crate) written: WriteCounter,
}

/// A shard, with the claims on its records and on its rows.
pub(crate) type ClaimedShard = (ResourceId, [StoreClaim; 2]);

/// The stores that this node can use.
pub(crate) struct Stores {
    pub(crate) regions: QuorumStore,
    databases: BTreeMap<StoreName, Box<dyn ExternalStore>>,
    /// The region and the name of this node, for error messages that may be shown on other nodes.
    pub(crate) node: String,
    pub(super) page_permits: Arc<Semaphore>,
    pub(super) entries: Arc<EntryCache>,
}

/// A store outside of the regions. [`Stores`] documents the methods.
pub(crate) trait ExternalStore: Send + Sync {
    fn claim(
        &self,
        shard: &ResourceId,
        epoch: Epoch,
        known: Option<StoreIdentity>,
    ) -> Storing<StoreIdentity>;

    fn id(&self) -> Storing<DatabaseId>;

    /// Writes or removes a random number, which only the very same database can show to others.
    fn set_token(&self, token: u64, is_present: bool) -> Storing<()>;

    fn has_token(&self, token: u64) -> Storing<bool>;

    /// Adds to the databases in which this one knows the name of `shard` to have shards (P4).
    fn add_siblings(&self, shard: &ResourceId, databases: Vec<StoreName>) -> Storing<()>;

    fn siblings(&self, shard: &ResourceId) -> Storing<Vec<StoreName>>;

    fn presence(&self, shard: &ResourceId) -> Storing<ShardPresence>;

    /// Returns a shard of which the database lacks confirmed writes.
    fn first_behind(&self, shards: Vec<ClaimedShard>) -> Storing<Option<ResourceId>>;

    fn shapes(&self, shard: &ResourceId, identity: StoreIdentity) -> Storing<SavedShapes>;

    /// Ends the claim of this identity for good, if the shard has no records.
    fn release(&self, shard: &ResourceId, epoch: Epoch, identity: StoreIdentity) -> Storing<()>;

    fn get(&self, claim: StoreClaim, view: Option<View>) -> Arc<dyn RecordStore>;

    fn usage(&self, shard: &ResourceId, due_by: WallTime, late_by: WallTime)
    -> Storing<ShardUsage>;

    /// Returns a handle to the same store that accesses rows instead of records. The claim of a
    /// shard covers its rows too.
    fn for_rows(&self) -> Box<dyn ExternalStore>;

    /// Fails with the cause if the store cannot be reached.
    fn check(&self) -> Storing<()>;

    fn problem(&self) -> Option<String>;
}

impl Stores {
    /// Checks the files of the databases that this node's region may use (J1). Connections are made
    /// on first use, so a node starts and votes while a database is down.
    pub(crate) fn new(
        config: &Config,
        regions: QuorumStore,
        simulated: Option<&DatabaseMaker>,
    ) -> Result<Self, (StoreName, String)> {
        let mut databases = BTreeMap::new();
        for (name, section) in config.databases() {
            if section.confinement.allows(config.node.region.as_str()) {
                let database = match simulated {
                    Some(make) => make(name, &section.connection),
                    None => postgres(config, name).map_err(|why| (name.clone(), why))?,
                };
                databases.insert(name.clone(), database);
            }
        }
        Ok(Self {
            regions,
            databases,
            node: format!("{}/{}", config.node.region, config.node.name),
            page_permits: Arc::new(Semaphore::new(BACKGROUND_PAGES_MAX)),
            entries: Arc::default(),
        })
    }

    /// Reserves a shard in a store, before its marker names that store. `known` is the identity in
    /// the shard's present marker, and the result replaces it. Only a shard without a marker takes
    /// over records that another cluster has left.
    pub(crate) async fn claim(
        &self,
        name: &StoreName,
        shard: &ResourceId,
        epoch: Epoch,
        known: Option<StoreIdentity>,
    ) -> Result<StoreIdentity, SaveError> {
        if *name == StoreName::Regions {
            return Ok(known.unwrap_or_default());
        }
        self.database(name)?.claim(shard, epoch, known).await
    }

    /// Finds the database of a shard without a marker (P4). Databases that are not `listed` must
    /// answer too, because the operator may have forgotten to list the one with the records. Only
    /// the key `store` spares `[postgres]` the question.
    pub(crate) async fn first_database(
        &self,
        (number, shard): (usize, &ResourceId),
        listed: &[StoreName],
        store: Option<&StoreName>,
    ) -> Result<Option<StoreName>, SaveError> {
        listed
            .iter()
            .try_for_each(|it| self.database(it).map(drop))?;
        let mut found = Vec::new();
        for (name, database) in &self.databases {
            if !name.is_named() && store.is_some() {
                continue;
            }
            match database.presence(shard).await {
                Err(_) if Mutation::SkipsSilentDatabase.is_planted() => {}
                presence => found.push((name, presence?)),
            }
        }
        first_database(number, listed, &found).map_err(SaveError::Failed)
    }

    /// Fails if a shard without a marker may have its records in a database for which this node's
    /// file has no section (P4). `chosen` would become its store.
    pub(crate) async fn check_siblings(
        &self,
        shard: &ResourceId,
        chosen: &StoreName,
        listed: &[StoreName],
    ) -> Result<(), SaveError> {
        if self.database(chosen)?.presence(shard).await? != ShardPresence::Absent {
            return Ok(());
        }
        let asked: BTreeSet<_> = listed.iter().chain([chosen]).collect();
        for name in asked {
            let siblings = self.database(name)?.siblings(shard).await?;
            if let Some(lacking) = siblings.iter().find(|it| !self.databases.contains_key(it)) {
                return Err(SaveError::Failed(format!(
                    "the database {name} knows of shards in the database {lacking}, and the file of \
                     {} has no section [{}]; add the section, and list it in `databases`",
                    self.node,
                    lacking.section()
                )));
            }
        }
        Ok(())
    }

    /// Returns the reason why a new shard that is meant for the database has no store yet. Such a
    /// shard waits to use the same store as the first shard of its name, which may be on another
    /// node.
    pub(crate) async fn why_no_store(&self) -> SaveError {
        if let Ok(database) = self.database(&StoreName::Postgres)
            && let Err(error) = database.check().await
        {
            return error;
        }
        let why =
            "the first shard of the name has not opened its records yet; see `quorate status`";
        SaveError::Failed(why.into())
    }

    /// Returns the store that a marker names. A database that fails the claim fails each request.
    pub(crate) fn get(
        &self,
        name: &StoreName,
        claim: StoreClaim,
        view: Option<View>,
    ) -> Result<Arc<dyn RecordStore>, SaveError> {
        match name {
            StoreName::Regions => Ok(Arc::new(self.regions.clone())),
            StoreName::Postgres | StoreName::Named(_) => Ok(self.database(name)?.get(claim, view)),
        }
    }

    /// Returns the usage figures of a shard in a store; `None` if the store does not answer.
    pub(crate) async fn usage(
        &self,
        name: &StoreName,
        shard: &ResourceId,
        (due_by, late_by): (WallTime, WallTime),
    ) -> Option<ShardUsage> {
        match name {
            StoreName::Regions => self.regions.usage(shard, due_by, late_by).await,
            StoreName::Postgres | StoreName::Named(_) => self
                .database(name)
                .ok()?
                .usage(shard, due_by, late_by)
                .await
                .ok(),
        }
    }

    /// Opens the rows of a shard or a singleton, for the holder of its lease.
    pub(crate) fn open_rows(
        &self,
        name: &StoreName,
        claim: StoreClaim,
        resource: &ResourceId,
        epoch: Epoch,
    ) -> Result<Arc<dyn ShardStore>, SaveError> {
        Ok(match name {
            StoreName::Regions => self.regions.open(&shard_of_rows(resource), epoch),
            StoreName::Postgres | StoreName::Named(_) => {
                let store = self.database(name)?.for_rows().get(claim, None);
                store.open(resource, epoch)
            }
        })
    }

    /// Returns the totals of the rows of a shard or a singleton, read from the nearest copy.
    pub(crate) async fn row_totals(
        &self,
        name: &StoreName,
        resource: &ResourceId,
    ) -> Result<ShardTotals, SaveError> {
        let (shard, time) = (shard_of_rows(resource), WallTime(0));
        let usage = match name {
            StoreName::Regions => {
                let usage = self.regions.usage(&shard, time, time).await;
                usage.ok_or(SaveError::InDoubt)?
            }
            StoreName::Postgres | StoreName::Named(_) => {
                let store = self.database(name)?.for_rows();
                store.usage(resource, time, time).await?
            }
        };
        Ok(usage.totals)
    }

    /// Returns each database that a shard of this node cannot use at present, with the reason.
    pub(crate) fn problems(&self) -> impl Iterator<Item = (&StoreName, String)> {
        let databases = self.databases.iter();
        databases.filter_map(|(name, it)| Some((name, it.problem()?)))
    }

    /// Returns the databases that this node's region may use.
    pub(crate) fn databases(&self) -> impl Iterator<Item = &StoreName> {
        self.databases.keys()
    }

    pub(crate) fn database(&self, name: &StoreName) -> Result<&dyn ExternalStore, SaveError> {
        self.databases.get(name).map(Box::as_ref).ok_or_else(|| {
            SaveError::Failed(format!(
                "the file of {} has no section [{}] for its region; check the name, or add the section",
                self.node,
                name.section()
            ))
        })
    }
}

#[cfg(feature = "postgres")]
fn postgres(config: &Config, name: &StoreName) -> Result<Box<dyn ExternalStore>, String> {
    Ok(Box::new(super::postgres::Postgres::new(config, name)?))
}

#[cfg(not(feature = "postgres"))]
fn postgres(_: &Config, _: &StoreName) -> Result<Box<dyn ExternalStore>, String> {
    Err("build the program with the feature `postgres` of quorate-regions".into())
}
