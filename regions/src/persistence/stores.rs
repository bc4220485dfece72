//! The stores of a node, by the names that the configuration and the markers of shards use.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use quorate::{SaveError, Storing};
use serde::{Deserialize, Serialize};
use tokio::sync::{OnceCell, Semaphore};

use crate::config::{Config, StoreKind};
use crate::format::FormatVersion;
use crate::id::{Epoch, ResourceId, ResourceName, Scope};
use crate::records::{Record, ShardTotals, ShardUsage, WallTime};

use super::interface::{RecordStore, ShardStore};
use super::quorum::QuorumStore;
use super::rows::shard_of_rows;

/// The most pages of rows that a node copies or deletes at once, so that calls go on.
const BACKGROUND_PAGES_MAX: usize = 8;
/// The longest wait for the answer whether the regions can have rows.
const FORMAT_WAIT: Duration = Duration::from_secs(1);
/// The longest wait for the change to format 6, which takes a few rounds between the regions.
const CALLS_WAIT: Duration = Duration::from_secs(3);

/// Returns the JSON that shows the record of a key to SQL. It must not panic.
pub(crate) type View = Arc<dyn Fn(&str, &Record) -> Option<String> + Send + Sync>;

/// A random number that both a shard's marker and its database have. It tells the database from
/// another or an emptied one, and the cluster from another with the same name.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoreIdentity(pub(super) i64);

/// The stores that this node can use.
pub(crate) struct Stores {
    names: BTreeMap<ResourceName, StoreKind>,
    pub(crate) regions: QuorumStore,
    database: Option<Box<dyn ExternalStore>>,
    pub(super) page_permits: Arc<Semaphore>,
    /// Set when the wait for the format is over: for regional names, then for global ones.
    format_waits: [OnceCell<()>; 2],
    calls_waits: [OnceCell<()>; 2],
}

/// A store outside of the regions. [`Stores`] documents the methods.
pub(super) trait ExternalStore: Send + Sync {
    fn claim(
        &self,
        shard: &ResourceId,
        epoch: Epoch,
        known: Option<StoreIdentity>,
    ) -> Storing<StoreIdentity>;

    fn get(&self, identity: StoreIdentity, view: Option<View>) -> Arc<dyn RecordStore>;

    fn usage(&self, shard: &ResourceId, due_by: WallTime, late_by: WallTime)
    -> Storing<ShardUsage>;

    /// Returns the same store for the rows of its shards, which need no claim of their own.
    fn for_rows(&self) -> Box<dyn ExternalStore>;

    /// Fails with the cause if the store cannot be reached.
    fn check(&self) -> Storing<()>;

    fn problem(&self) -> Option<String>;
}

impl Stores {
    /// Checks the files that `[postgres]` names. Connections are made on first use, so a node
    /// starts and votes while its database is down.
    pub(crate) fn new(config: &Config, regions: QuorumStore) -> Result<Self, String> {
        let database: Option<Box<dyn ExternalStore>> = match &config.stores().postgres {
            None => None,
            #[cfg(feature = "postgres")]
            Some(section) => Some(Box::new(super::postgres::Postgres::new(
                &config.cluster.name,
                section,
            )?)),
            #[cfg(not(feature = "postgres"))]
            Some(_) => {
                return Err(
                    "build the program with the feature `postgres` of quorate-regions".into(),
                );
            }
        };
        let names = config.stores().names.clone();
        Ok(Self {
            names,
            regions,
            database,
            page_permits: Arc::new(Semaphore::new(BACKGROUND_PAGES_MAX)),
            format_waits: Default::default(),
            calls_waits: Default::default(),
        })
    }

    /// Returns the store that this node's file demands for a name.
    pub(crate) fn configured(&self, name: &str) -> Option<StoreKind> {
        self.names.get(name).copied()
    }

    /// Reserves a shard in a store, before its marker names that store. `known` is the marker's
    /// identity so far, and the result replaces it. Only a shard without a marker takes over
    /// records that another cluster has left.
    pub(crate) fn claim(
        &self,
        kind: StoreKind,
        shard: &ResourceId,
        epoch: Epoch,
        known: Option<StoreIdentity>,
    ) -> Storing<StoreIdentity> {
        match (kind, self.database()) {
            (StoreKind::Regions, _) => Box::pin(ready(Ok(known.unwrap_or_default()))),
            (StoreKind::Postgres, Ok(database)) => database.claim(shard, epoch, known),
            (StoreKind::Postgres, Err(error)) => Box::pin(ready(Err(error))),
        }
    }

    /// Returns the reason why a new shard that is meant for the database has no store yet. Such a
    /// shard follows the first one of its name, whose holder may be another node.
    pub(crate) async fn why_no_store(&self, shard: &ResourceId) -> SaveError {
        let why = if self.regions.ready(shard).now_or_never().is_none() {
            "a database needs format 2 in all regions; give all nodes the new release"
        } else if let Some(database) = &self.database
            && let Err(error) = database.check().await
        {
            return error;
        } else {
            "the first shard of the name has not opened its records yet; see `quorate status`"
        };
        SaveError::Failed(why.into())
    }

    /// Returns the store that a marker names. A database with another identity fails each request.
    pub(crate) fn get(
        &self,
        kind: StoreKind,
        identity: StoreIdentity,
        view: Option<View>,
    ) -> Result<Arc<dyn RecordStore>, SaveError> {
        match kind {
            StoreKind::Regions => Ok(Arc::new(self.regions.clone())),
            StoreKind::Postgres => Ok(self.database()?.get(identity, view)),
        }
    }

    /// Returns the figures of a shard in a store; `None` if the store does not answer.
    pub(crate) async fn usage(
        &self,
        kind: StoreKind,
        shard: &ResourceId,
        (due_by, late_by): (WallTime, WallTime),
    ) -> Option<ShardUsage> {
        match kind {
            StoreKind::Regions => self.regions.usage(shard, due_by, late_by).await,
            StoreKind::Postgres => self
                .database()
                .ok()?
                .usage(shard, due_by, late_by)
                .await
                .ok(),
        }
    }

    /// Opens the rows of a shard or a singleton, for the holder of its lease.
    pub(crate) fn open_rows(
        &self,
        kind: StoreKind,
        identity: StoreIdentity,
        resource: &ResourceId,
        epoch: Epoch,
    ) -> Result<Arc<dyn ShardStore>, SaveError> {
        Ok(match kind {
            StoreKind::Regions => self.regions.open(&shard_of_rows(resource), epoch),
            StoreKind::Postgres => {
                let store = self.database()?.for_rows().get(identity, None);
                store.open(resource, epoch)
            }
        })
    }

    /// Returns the amounts of the rows of a shard or a singleton, in the nearest copy.
    pub(crate) async fn row_totals(
        &self,
        kind: StoreKind,
        resource: &ResourceId,
    ) -> Result<ShardTotals, SaveError> {
        let (shard, time) = (shard_of_rows(resource), WallTime(0));
        let usage = match kind {
            StoreKind::Regions => {
                let usage = self.regions.usage(&shard, time, time).await;
                usage.ok_or(SaveError::InDoubt)?
            }
            StoreKind::Postgres => {
                let store = self.database()?.for_rows();
                store.usage(resource, time, time).await?
            }
        };
        Ok(usage.totals)
    }

    /// Waits until rows are possible, so that they are from the first save of a new cluster on.
    /// Beside nodes of an older release, only the first callers wait, and in vain.
    pub(super) async fn await_format(&self, resource: &ResourceId) {
        let wait = async || {
            let _ = tokio::time::timeout(FORMAT_WAIT, self.regions.pages_ready(resource)).await;
        };
        let is_global = resource.scope == Scope::Global;
        self.format_waits[usize::from(is_global)]
            .get_or_init(wait)
            .await;
    }

    /// Has the regions change to format 6, and waits for that. If they cannot, only the first
    /// callers wait in vain.
    pub(super) async fn allow_calls(&self, resource: &ResourceId) -> Result<(), SaveError> {
        let is_written = self.regions.watch_format(resource, FormatVersion::CALLS);
        let wait = async || {
            let mut is_written = is_written.subscribe();
            drop(tokio::time::timeout(CALLS_WAIT, is_written.wait_for(|it| *it)).await);
        };
        let is_global = resource.scope == Scope::Global;
        self.calls_waits[usize::from(is_global)]
            .get_or_init(wait)
            .await;
        if !*is_written.borrow() {
            let why = "a durable call needs format 6, to which the regions change once they all \
                       answer, and all their nodes are upgraded; see `quorate nodes`";
            return Err(SaveError::Failed(why.to_owned()));
        }
        Ok(())
    }

    /// Returns the reason why a shard of this node cannot use the database at present.
    pub(crate) fn problem(&self) -> Option<String> {
        self.database.as_ref()?.problem()
    }

    fn database(&self) -> Result<&dyn ExternalStore, SaveError> {
        let advice = "this node cannot reach PostgreSQL; add the section [postgres] to its file";
        self.database
            .as_deref()
            .ok_or_else(|| SaveError::Failed(advice.into()))
    }
}
