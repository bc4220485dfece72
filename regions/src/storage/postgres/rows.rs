//! The rows of one shard. Each method is one attempt without a time limit.

use std::sync::Arc;

use tokio_postgres::Row;

use crate::id::{ClusterName, Epoch, ResourceId, SHARD_SUFFIX, Scope};
use crate::lease::State;
use crate::records::{
    Agenda, DuePage, PAGE_KEYS_MAX, Record, SavedShapes, ShardTotals, ShardUsage, WallTime,
};
use crate::storage::{KeyPage, StoreIdentity};

use super::error::DatabaseError;
use super::pool::{ConnectionPool, SqlValues};
use super::statements as sql;

type Queried<T> = Result<T, DatabaseError>;

/// Access to the rows of a shard, for one owner and one epoch.
pub(super) struct DatabaseRows {
    pub(super) pool: Arc<ConnectionPool>,
    /// The column `name`, such as `shop/carts`.
    pub(super) name: String,
    /// The column `shard`, such as `shop/carts:17`.
    shard: String,
    owner: i64,
    epoch: Option<i64>,
}

/// The new content of a key's row.
pub(super) struct RowChange {
    pub(super) key: String,
    /// `None` deletes the row.
    pub(super) record: Option<Record>,
    pub(super) view: Option<String>,
    /// Whether the column `key` is filled. Only SQL of users reads it.
    pub(super) shows_key: bool,
}

impl RowChange {
    pub(super) fn size(&self) -> usize {
        self.key.len() + self.record.as_ref().map_or(0, Record::size)
    }
}

impl DatabaseRows {
    pub(super) fn new(
        pool: Arc<ConnectionPool>,
        cluster: &ClusterName,
        shard: &ResourceId,
        owner: StoreIdentity,
        epoch: Option<Epoch>,
    ) -> Self {
        let name = shard.name.as_str();
        let (name, number) = name.rsplit_once(SHARD_SUFFIX).unwrap_or((name, ""));
        let name = match &shard.scope {
            Scope::Global => format!("{cluster}/{name}"),
            Scope::Region(region) | Scope::Membership(region) => {
                format!("{cluster}/{region}/{name}")
            }
        };
        Self {
            pool,
            shard: format!("{name}:{number}"),
            name,
            owner: owner.0,
            epoch: epoch.map(|epoch| bigint(epoch.0)),
        }
    }

    /// Makes this owner the shard's, unless `known` is its owner already. Returns the owner.
    pub(super) async fn claim(&self, known: Option<StoreIdentity>) -> Queried<StoreIdentity> {
        let owner = self.owner_and_epoch().await?.map(|(owner, _)| owner);
        if let Some(known) = known {
            if owner == Some(Some(known.0)) {
                return Ok(known);
            }
            let (name, (first, end)) = (&self.name, self.ids());
            let own = self.pool.query(sql::ANY_RECORD, &[&first, &end]).await?;
            // A move that took only the empty shards would lock the records' heir out of them.
            let shards = format!("{name}:");
            let released = self.pool.query(sql::ANY_RELEASED, &[&shards]).await?;
            if !own.is_empty() || !released.is_empty() {
                return Err(DatabaseError::Unusable(format!(
                    "PostgreSQL already has records of {name} from another cluster, and a move \
                     would replace them; correct postgres.url_file, or delete them. To use them, \
                     form this cluster anew with `store = \"postgres\"`"
                )));
            }
        }
        if owner == Some(None) {
            self.query(sql::ADOPT, &[]).await?;
        }
        let values: &SqlValues = &[&self.shard, &self.owner, &self.epoch];
        if self.pool.query(sql::CLAIM, values).await?.is_empty() {
            return Err(self.foreign());
        }
        Ok(StoreIdentity(self.owner))
    }

    /// Fences every write that was sent before, and returns the turn for the next one.
    pub(super) async fn open(&self) -> Queried<i64> {
        if let Some(row) = self.query(sql::OPEN, &[]).await?.first() {
            return Ok(row.try_get(0)?);
        }
        let name = &self.name;
        Err(match self.owner_and_epoch().await? {
            Some((None, _)) => {
                self.query(sql::ADOPT, &[]).await?;
                DatabaseError::Mismatch
            }
            Some((Some(owner), _)) if owner != self.owner => self.foreign(),
            Some((_, epoch)) if Some(epoch) > self.epoch => DatabaseError::Unusable(format!(
                "PostgreSQL refuses this holder of a shard of {name}: a later epoch has opened it"
            )),
            _ => DatabaseError::Unusable(format!(
                "PostgreSQL lacks the records of {name}: it is another database, or was emptied; \
                 correct postgres.url_file or restore the database. The page `postgres` says how \
                 to go on without the records"
            )),
        })
    }

    /// Writes distinct keys, of which all or none have a record. Returns the next turn.
    pub(super) async fn write(&self, turn: i64, changes: &[RowChange]) -> Queried<i64> {
        let ids = column(changes, |it| self.id(&it.key));
        let records: Vec<_> = changes.iter().filter_map(|it| it.record.as_ref()).collect();
        let rows = if records.is_empty() {
            self.guarded(sql::DELETE, &[&turn, &ids, &0_i64, &0_i64, &0_i64])
                .await?
        } else {
            let sizes = column(changes, |it| bigint(it.size()));
            let values: &SqlValues = &[
                &turn,
                &ids,
                &bigint(records.len()),
                &sizes.iter().sum::<i64>(),
                &bigint(records.iter().filter_map(|it| it.remind_at).count()),
                &self.name,
                &column(changes, |it| it.shows_key.then_some(&it.key)),
                &column(changes, |it| &it.view),
                &sizes,
                &column(&records, |it| Some(&*it.state.as_ref()?.bytes)),
                &column(&records, |it| Some(it.state.as_ref()?.shape.cast_signed())),
                &column(&records, |it| it.shape.map(u64::cast_signed)),
                &column(&records, |it| Some(&*it.arguments.as_ref()?.bytes)),
                &column(&records, |it| {
                    Some(it.arguments.as_ref()?.shape.cast_signed())
                }),
                &column(&records, |it| bigint(it.saved_at.0)),
                &column(&records, |it| Some(bigint(it.remind_at?.0))),
                &column(&records, |it| Some(bigint(it.expires_at?.0))),
            ];
            self.guarded(sql::SAVE, values).await?
        };
        Ok(rows[0].try_get(0)?)
    }

    pub(super) async fn load(&self, key: &str) -> Queried<Option<Record>> {
        let row = &self.guarded(sql::LOAD, &[&self.id(key)]).await?[0];
        let Some(saved_at) = unsigned(row, "saved_at")? else {
            return Ok(None);
        };
        let state = |bytes, shape| -> Queried<_> {
            let bytes = row.try_get::<_, Option<Vec<u8>>>(bytes)?.map(Into::into);
            let parts = unsigned(row, shape)?.zip(bytes);
            Ok(parts.map(|(shape, bytes)| State { shape, bytes }))
        };
        Ok(Some(Record {
            state: state("archive", "archive_shape")?,
            shape: unsigned(row, "state_shape")?,
            arguments: state("arguments", "arguments_shape")?,
            saved_at: WallTime(saved_at),
            remind_at: unsigned(row, "remind_at")?.map(WallTime),
            expires_at: unsigned(row, "expires_at")?.map(WallTime),
        }))
    }

    pub(super) async fn keys(&self, from: &str, limit: u16) -> Queried<KeyPage> {
        let values: &SqlValues = &[&self.id(from), &(i64::from(limit) + 1)];
        let mut keys = Vec::new();
        for row in self.guarded(sql::KEYS, values).await? {
            keys.extend(self.key(&row)?);
        }
        let has_more = keys.len() > usize::from(limit);
        let next = keys.pop_if(|_| has_more);
        Ok(KeyPage { keys, next })
    }

    pub(super) async fn due(
        &self,
        agenda: Agenda,
        after: Option<&(WallTime, String)>,
        limit: u16,
    ) -> Queried<DuePage> {
        let statement = match agenda {
            Agenda::Children => sql::CHILDREN,
            Agenda::Reminders => sql::REMINDERS,
            Agenda::Expiries => sql::EXPIRIES,
        };
        let (time, id) = match after {
            Some((time, key)) => (bigint(time.0), self.id(key)),
            None => (0, self.shard.clone().into_bytes()),
        };
        let limit = usize::from(limit.max(1));
        let mut entries = Vec::new();
        for row in self
            .guarded(statement, &[&time, &id, &bigint(limit + 1)])
            .await?
        {
            entries.extend(unsigned(&row, "due")?.map(WallTime).zip(self.key(&row)?));
        }
        let has_more = entries.len() > limit;
        entries.truncate(limit);
        Ok(DuePage { entries, has_more })
    }

    pub(super) async fn shapes(&self) -> Queried<SavedShapes> {
        let mut shapes = SavedShapes::default();
        let mut from = [Some(i64::MIN); 2];
        while from != [None; 2] {
            let row = &self
                .guarded(sql::NEXT_SHAPES, &[&from[0], &from[1]])
                .await?[0];
            let found: [Option<i64>; 2] = [row.try_get(0)?, row.try_get(1)?];
            shapes.states.extend(found[0].map(i64::cast_unsigned));
            shapes.arguments.extend(found[1].map(i64::cast_unsigned));
            from = found.map(|shape| shape?.checked_add(1));
        }
        Ok(shapes)
    }

    pub(super) async fn usage(&self, due_by: WallTime, late_by: WallTime) -> Queried<ShardUsage> {
        let (due_by, late_by) = (bigint(due_by.0), bigint(late_by.0));
        let values: &SqlValues = &[&self.shard, &due_by, &late_by, &bigint(PAGE_KEYS_MAX)];
        let rows = self.pool.query(sql::USAGE, values).await?;
        let row = rows.first().ok_or(DatabaseError::Mismatch)?;
        let count = |name| {
            row.try_get(name)
                .map(|count: i64| count.max(0).cast_unsigned())
        };
        let totals = ShardTotals {
            records: count("records")?,
            bytes: count("bytes")?,
            reminded: count("reminded")?,
            ..ShardTotals::default()
        };
        let (due, late) = (count("due")?, count("late")?);
        Ok(ShardUsage { totals, due, late })
    }

    async fn owner_and_epoch(&self) -> Queried<Option<(Option<i64>, i64)>> {
        let row = self.pool.query(sql::OWNER, &[&self.shard]).await?.pop();
        row.map(|row| Ok((row.try_get(0)?, row.try_get(1)?)))
            .transpose()
    }

    /// Runs a statement that has a guard. Returns at least one row.
    async fn guarded(&self, sql: &'static str, values: &SqlValues<'_>) -> Queried<Vec<Row>> {
        let rows = self.query(sql, values).await?;
        if rows.is_empty() {
            return Err(DatabaseError::Mismatch);
        }
        Ok(rows)
    }

    /// Runs a statement with the five common parameters, and then these values.
    async fn query(&self, sql: &'static str, values: &SqlValues<'_>) -> Queried<Vec<Row>> {
        let (first, end) = self.ids();
        let common: &SqlValues = &[&self.shard, &self.owner, &self.epoch, &first, &end];
        self.pool.query(sql, &[common, values].concat()).await
    }

    /// Returns the range of the shard's ids. The semicolon is the byte after the colon.
    fn ids(&self) -> (Vec<u8>, Vec<u8>) {
        (self.id(""), format!("{};", self.shard).into_bytes())
    }

    /// Returns the primary key. Bytes have the same order in every collation, and may be zero.
    fn id(&self, key: &str) -> Vec<u8> {
        format!("{}:{key}", self.shard).into_bytes()
    }

    fn key(&self, row: &Row) -> Queried<Option<String>> {
        let id: Option<&[u8]> = row.try_get("id")?;
        let key = id.and_then(|id| id.get(self.shard.len() + 1..));
        Ok(key.map(|key| String::from_utf8_lossy(key).into_owned()))
    }

    fn foreign(&self) -> DatabaseError {
        let name = &self.name;
        DatabaseError::Unusable(format!(
            "the records of {name} in PostgreSQL belong to another cluster of this name; correct \
             postgres.url_file. If that cluster is gone for good, give them to this one: UPDATE \
             quorate_shards SET owner = NULL WHERE split_part(shard, ':', 1) = '{name}'"
        ))
    }
}

fn column<'a, R, T>(rows: &'a [R], value: impl Fn(&'a R) -> T) -> Vec<T> {
    rows.iter().map(value).collect()
}

fn bigint(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

fn unsigned(row: &Row, column: &str) -> Queried<Option<u64>> {
    let number: Option<i64> = row.try_get(column)?;
    Ok(number.map(i64::cast_unsigned))
}
