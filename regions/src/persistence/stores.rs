//! The stores of a node, by the names that the configuration and the markers of shards use.

use std::collections::BTreeMap;
use std::future::ready;
use std::sync::Arc;

use futures_util::FutureExt;
use quorate::{SaveError, Storing};
use serde::{Deserialize, Serialize};

use crate::config::{Config, StoreKind};
use crate::id::{Epoch, ResourceId, ResourceName};
use crate::records::{Record, ShardUsage, WallTime};

use super::interface::RecordStore;
use super::quorum::QuorumStore;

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
