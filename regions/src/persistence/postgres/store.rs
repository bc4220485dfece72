//! A node's access to one PostgreSQL database, which all its shards share.

use std::sync::Arc;

use quorate::durable::Storing;
use tokio::runtime::Handle;

use crate::config::{Config, StoreName};
use crate::id::{ClusterName, Epoch, ResourceId, mix};
use crate::os::random;
use crate::persistence::stores::{ClaimedShard, ExternalStore, View};
use crate::persistence::{
    DatabaseId, RecordStore, ShardPresence, ShardStore, StoreClaim, StoreIdentity,
};
use crate::records::{Record, SavedShapes, ShardUsage, WallTime};

use super::connection::SqlValues;
use super::endpoint::DatabaseEndpoint;
use super::error::DatabaseError;
use super::pool::ConnectionPool;
use super::rows::{DatabaseRows, Queried, on_primary};
use super::shard::DatabaseShard;
use super::statements as sql;

/// The database of `[postgres]` or of a section `[databases.NAME]`.
#[derive(Clone)]
pub(crate) struct Postgres {
    cluster: ClusterName,
    pool: Arc<ConnectionPool>,
    runtime: Handle,
    /// The random part of the identities that this process makes.
    seed: u64,
    /// Whether requests go to the entries of a shard's actors instead of the shard's records.
    is_for_rows: bool,
}

/// The database, with the facts that a shard's marker has about it.
struct ClaimedDatabase {
    database: Postgres,
    claim: StoreClaim,
    view: Option<View>,
}

impl Postgres {
    /// Checks the files of the section. The writers of shards will run on the present runtime.
    pub(crate) fn new(config: &Config, name: &StoreName) -> Result<Self, String> {
        let section = &config.databases()[name].connection;
        DatabaseEndpoint::read(section)?;
        Ok(Self {
            cluster: config.cluster.name.clone(),
            pool: Arc::new(ConnectionPool::new(name.clone(), section.clone())),
            runtime: Handle::current(),
            seed: random::u64(),
            is_for_rows: false,
        })
    }

    pub(super) async fn stored_id(&self) -> Queried<DatabaseId> {
        // Read before writing, because all holders ask at once, and their writes of this one row
        // would wait for each other's commits.
        let mut rows = self.pool.query(sql::DATABASE_ID, &[]).await?;
        if rows.is_empty() {
            let id = random::u64().cast_signed();
            rows = self.pool.query(sql::NEW_DATABASE_ID, &[&id]).await?;
        }
        Ok(DatabaseId(
            rows.first().ok_or(DatabaseError::Mismatch)?.try_get(0)?,
        ))
    }

    pub(super) fn rows(
        &self,
        shard: &ResourceId,
        owner: StoreIdentity,
        epoch: Option<Epoch>,
    ) -> DatabaseRows {
        let rows = DatabaseRows::new(Arc::clone(&self.pool), &self.cluster, shard, owner, epoch);
        if self.is_for_rows {
            rows.of_entries()
        } else {
            rows
        }
    }

    /// Returns the beginning of the notes that list the databases of a shard's name.
    fn siblings_note(&self, shard: &ResourceId) -> String {
        let name = self.rows(shard, StoreIdentity::default(), None).name;
        format!("{name}+databases:")
    }

    /// Adds *notes*: rows of `quorate_shards` that are no shards. They need no table of their own,
    /// which a user without the right to create tables could not add.
    fn add_notes(&self, notes: Vec<String>) -> Storing<()> {
        let pool = Arc::clone(&self.pool);
        Box::pin(async move {
            let values: &SqlValues = &[&notes];
            pool.request(|| pool.query(sql::ADD_NOTES, values)).await?;
            Ok(())
        })
    }

    /// Returns the rest of each note that has this beginning.
    fn notes_after(&self, start: String) -> Storing<Vec<String>> {
        let (pool, query) = (Arc::clone(&self.pool), on_primary(sql::NOTES));
        Box::pin(async move {
            let values: &SqlValues = &[&start];
            let rows = pool.request(|| pool.query(&query, values)).await?;
            let notes = rows.iter().flat_map(|it| it.try_get::<_, &str>(0));
            let rests = notes.filter_map(|it| it.strip_prefix(&start));
            Ok(rests.map(str::to_owned).collect())
        })
    }
}

fn token_note(token: u64) -> String {
    format!("token:{token:016x}")
}

impl ExternalStore for Postgres {
    fn claim(
        &self,
        shard: &ResourceId,
        epoch: Epoch,
        known: Option<StoreIdentity>,
    ) -> Storing<StoreIdentity> {
        // A repeated claim must compute the same owner. Otherwise, an earlier attempt that arrives
        // late would replace the owner that was saved in the marker.
        let owner = mix(mix(self.seed ^ epoch.0) ^ known.unwrap_or_default().0.cast_unsigned());
        let rows = self.rows(shard, StoreIdentity(owner.cast_signed()), Some(epoch));
        Box::pin(async move { rows.pool.request(|| rows.claim(known)).await })
    }

    fn id(&self) -> Storing<DatabaseId> {
        let own = self.clone();
        Box::pin(async move { own.pool.request(|| own.stored_id()).await })
    }

    fn set_token(&self, token: u64, is_present: bool) -> Storing<()> {
        if is_present {
            return self.add_notes(vec![token_note(token)]);
        }
        let (pool, note) = (Arc::clone(&self.pool), token_note(token));
        Box::pin(async move {
            let values: &SqlValues = &[&note];
            pool.request(|| pool.query(sql::DELETE_NOTE, values))
                .await?;
            Ok(())
        })
    }

    fn has_token(&self, token: u64) -> Storing<bool> {
        let notes = self.notes_after(token_note(token));
        Box::pin(async { Ok(!notes.await?.is_empty()) })
    }

    fn add_siblings(&self, shard: &ResourceId, databases: Vec<StoreName>) -> Storing<()> {
        let start = self.siblings_note(shard);
        self.add_notes(databases.iter().map(|it| format!("{start}{it}")).collect())
    }

    fn siblings(&self, shard: &ResourceId) -> Storing<Vec<StoreName>> {
        let notes = self.notes_after(self.siblings_note(shard));
        Box::pin(async { Ok(notes.await?.iter().flat_map(|it| it.parse()).collect()) })
    }

    fn first_behind(&self, shards: Vec<ClaimedShard>) -> Storing<Option<ResourceId>> {
        let all = shards.iter().flat_map(|(shard, [records, rows])| {
            let access =
                |it: &StoreClaim| self.rows(shard, it.identity, None).written_to(it.written);
            [access(records), access(rows).of_entries()]
        });
        let (all, pool): (Vec<_>, _) = (all.collect(), Arc::clone(&self.pool));
        Box::pin(async move {
            let behind = pool.request(|| DatabaseRows::first_behind(&all)).await?;
            Ok(behind.map(|it| shards[it / 2].0.clone()))
        })
    }

    fn shapes(&self, shard: &ResourceId, identity: StoreIdentity) -> Storing<SavedShapes> {
        let rows = self.rows(shard, identity, None);
        Box::pin(async move { rows.pool.request(|| rows.shapes()).await })
    }

    fn presence(&self, shard: &ResourceId) -> Storing<ShardPresence> {
        let rows = self.rows(shard, StoreIdentity::default(), None);
        Box::pin(async move { rows.pool.request(|| rows.presence()).await })
    }

    fn release(&self, shard: &ResourceId, epoch: Epoch, identity: StoreIdentity) -> Storing<()> {
        let rows = self.rows(shard, identity, Some(epoch));
        Box::pin(async move { rows.pool.request(|| rows.release()).await })
    }

    fn get(&self, claim: StoreClaim, view: Option<View>) -> Arc<dyn RecordStore> {
        Arc::new(ClaimedDatabase {
            database: self.clone(),
            claim,
            view,
        })
    }

    fn usage(
        &self,
        shard: &ResourceId,
        due_by: WallTime,
        late_by: WallTime,
    ) -> Storing<ShardUsage> {
        let rows = self.rows(shard, StoreIdentity::default(), None);
        Box::pin(async move { rows.pool.request(|| rows.usage(due_by, late_by)).await })
    }

    fn for_rows(&self) -> Box<dyn ExternalStore> {
        Box::new(Self {
            is_for_rows: true,
            ..self.clone()
        })
    }

    fn check(&self) -> Storing<()> {
        let pool = Arc::clone(&self.pool);
        Box::pin(async move {
            pool.request(|| pool.query("SELECT 1", &[])).await?;
            Ok(())
        })
    }

    fn problem(&self) -> Option<String> {
        self.pool.health.problem()
    }
}

impl ClaimedDatabase {
    fn rows(&self, shard: &ResourceId, epoch: Option<Epoch>) -> DatabaseRows {
        let rows = self.database.rows(shard, self.claim.identity, epoch);
        rows.written_to(self.claim.written)
    }
}

impl RecordStore for ClaimedDatabase {
    fn open(&self, shard: &ResourceId, epoch: Epoch) -> Arc<dyn ShardStore> {
        let rows = self.rows(shard, Some(epoch));
        let view = self.view.clone();
        Arc::new(DatabaseShard::open(rows, view, &self.database.runtime))
    }

    fn load_nearby(&self, shard: &ResourceId, key: &str) -> Storing<Option<Record>> {
        let (rows, key) = (self.rows(shard, None), key.to_owned());
        Box::pin(async move { Ok(rows.pool.request(|| rows.load(&key)).await?.0) })
    }

    fn first_keys_nearby(&self, shard: &ResourceId, limit: u16) -> Storing<Vec<String>> {
        let rows = self.rows(shard, None);
        Box::pin(async move { Ok(rows.pool.request(|| rows.keys("", limit)).await?.keys) })
    }
}
