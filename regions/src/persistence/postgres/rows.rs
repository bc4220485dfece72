//! Reads and writes the database rows of one shard. Each method is one attempt without a time
//! limit. `mod.rs` explains the terms owner, write counter, guard and entries.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use tokio_postgres::Row;

use crate::id::{ClusterName, Epoch, ResourceId, Scope, ShardName, label_of};
use crate::lease::State;
use crate::persistence::{KeyPage, ShardPresence, StoreIdentity, WriteCounter};
use crate::records::{
    Agenda, DuePage, PAGE_KEYS_MAX, Record, SavedShapes, ShardTotals, ShardUsage, WallTime,
};

use super::connection::SqlValues;
use super::error::DatabaseError;
use super::pool::ConnectionPool;
use super::saves::{SavedRow, ShardSave, SharedSaves};
use super::statements as sql;

pub(super) type Queried<T> = Result<T, DatabaseError>;

/// Access to the rows of a shard, for one owner and one epoch.
pub(super) struct DatabaseRows {
    pub(super) pool: Arc<ConnectionPool>,
    /// The column `name`, such as `shop/carts`.
    pub(super) name: String,
    /// The column `shard`, such as `shop/carts:17`.
    pub(super) shard: String,
    /// The name by which operators know the shards, such as `carts@eu`.
    label: String,
    /// If this shard stores the entries of another shard's actors, the name of that other shard.
    parent: Option<String>,
    owner: i64,
    epoch: Option<i64>,
    /// The last write counter that the database has confirmed. Only the shard's writer raises it.
    write_counter: AtomicI64,
}

/// The row of a shard, as the primary has it.
struct ShardStanding {
    owner: Option<i64>,
    epoch: i64,
    write_counter: i64,
    /// Whether the row is this owner's, and its records were not removed.
    is_intact: bool,
    is_opened: bool,
}

/// The new content of a key's row.
pub(super) struct RowChange {
    pub(super) key: String,
    /// `None` deletes the row.
    pub(super) record: Option<Record>,
    pub(super) view: Option<String>,
    /// Whether to fill the column `key`, which exists only for the SQL queries of users.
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
        let (name, number) = ShardName::parse(name)
            .map_or((name, String::new()), |it| (it.set, it.number.to_string()));
        let label = label_of(name);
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
            label,
            parent: None,
            owner: owner.0,
            epoch: epoch.map(|epoch| bigint(epoch.0)),
            write_counter: AtomicI64::new(0),
        }
    }

    /// Returns the access to the entries of this shard's actors. Their name cannot collide with a
    /// user's name, which never contains a `+`.
    pub(super) fn of_entries(self) -> Self {
        let name = format!("{}+rows", self.name);
        Self {
            shard: self.shard.replacen(&self.name, &name, 1),
            name,
            parent: Some(self.shard),
            ..self
        }
    }

    /// Returns the access for a holder that knows the database to have confirmed this counter.
    pub(super) fn written_to(self, written: WriteCounter) -> Self {
        self.write_counter.store(written.0, Ordering::Relaxed);
        self
    }

    /// Claims the shard for `self.owner`, unless `known` already owns it. Returns the resulting
    /// owner.
    pub(super) async fn claim(&self, known: Option<StoreIdentity>) -> Queried<StoreIdentity> {
        let owner = self.standing().await?.map(|it| it.owner);
        if let Some(known) = known {
            if owner == Some(Some(known.0)) {
                return Ok(known);
            }
            let (name, section) = (&self.name, self.pool.name.section());
            // Refuse even an empty shard if an operator has released other shards of this name with
            // records. The cluster that is to adopt those records needs all shards of the name.
            let shards = format!("{name}:");
            let released = self
                .pool
                .query(&on_primary(sql::ANY_RELEASED), &[&shards])
                .await?;
            if self.has_records().await? || !released.is_empty() {
                return Err(DatabaseError::Unusable(format!(
                    "PostgreSQL already has records of {name} from another cluster, and a move \
                     would replace them; correct {section}.url_file, or delete them. To use them, \
                     form this cluster anew with this database in `store` or `databases`"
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

    pub(super) async fn presence(&self) -> Queried<ShardPresence> {
        Ok(if self.has_records().await? {
            ShardPresence::HasRecords
        } else if self.standing().await?.is_some_and(|it| it.is_opened) {
            ShardPresence::Empty
        } else {
            ShardPresence::Absent
        })
    }

    pub(super) async fn release(&self) -> Queried<()> {
        self.query(sql::RELEASE, &[]).await.map(drop)
    }

    async fn has_records(&self) -> Queried<bool> {
        let (query, (first, end)) = (on_primary(sql::ANY_RECORD), self.ids());
        Ok(!self.pool.query(&query, &[&first, &end]).await?.is_empty())
    }

    /// Opens the shard, after which no earlier write can still commit. After `Mismatch` the caller
    /// should try again, because this call may have repaired the shard's row.
    pub(super) async fn open(&self) -> Queried<()> {
        if let Some(row) = self.query(sql::OPEN, &[]).await?.first() {
            return self.confirm(row);
        }
        let (name, standing) = (&self.name, self.standing().await?);
        // Entries follow the shard of their actors, unless that would hide a loss.
        let is_released = standing.as_ref().is_some_and(|it| it.owner.is_none());
        if let Some(parent) = &self.parent
            && (is_released || self.write_counter() == 0)
            && standing
                .as_ref()
                .is_none_or(|it| it.owner != Some(self.owner))
            && !self.query(sql::FOLLOW, &[parent]).await?.is_empty()
        {
            self.query(sql::ADOPT, &[]).await?;
            return Err(DatabaseError::Mismatch);
        }
        Err(match standing.filter(|it| it.epoch >= 0) {
            Some(_) if is_released && self.parent.is_none() => {
                self.query(sql::ADOPT, &[]).await?;
                DatabaseError::Mismatch
            }
            Some(row) if !is_released && row.owner != Some(self.owner) => self.foreign(),
            Some(row) if !is_released && Some(row.epoch) > self.epoch => DatabaseError::Unusable(format!(
                "PostgreSQL refuses this holder of a shard of {name}: a later epoch has opened it"
            )),
            Some(row) if row.is_intact && row.write_counter >= self.write_counter() => {
                // If `OPEN` has waited for the shard's first write, it saw the updated row of the
                // shard but not yet the new record, so its guard failed. A retry sees both.
                DatabaseError::Mismatch
            }
            Some(row) if row.is_intact => self.loss(&format!(
                "PostgreSQL has lost commits of {name}: it is an outdated copy, an older dump, or a \
                 standby that lagged"
            )),
            _ => self.loss(&format!(
                "PostgreSQL lacks the records of {name}: it is another database, or was emptied"
            )),
        })
    }

    fn loss(&self, cause: &str) -> DatabaseError {
        let remedy = self.pool.name.remedy_for_loss(&self.label);
        DatabaseError::Unusable(format!("{cause}; {remedy}"))
    }

    /// Returns whether the database refuses to open the shard because it lacks confirmed writes.
    pub(super) async fn has_lost(&self) -> Queried<bool> {
        // Read the counter first, because a write may be confirmed while the query runs.
        let confirmed = self.write_counter();
        Ok(match self.standing().await?.filter(|it| it.epoch >= 0) {
            None => self.parent.is_none() || confirmed > 0,
            Some(row) if row.owner != Some(self.owner) => false,
            Some(row) => !row.is_intact || row.write_counter < confirmed,
        })
    }

    /// Returns the position of the first of these shards whose row lacks confirmed writes, or is
    /// gone.
    pub(super) async fn first_behind(all: &[Self]) -> Queried<Option<usize>> {
        let Some(first) = all.first() else {
            return Ok(None);
        };
        let (query, names) = (on_primary(sql::COUNTERS), column(all, |it| &it.shard));
        let mut found = BTreeMap::new();
        for row in first.pool.query(&query, &[&names]).await? {
            let counter: (Option<i64>, i64) = (row.try_get(1)?, row.try_get(2)?);
            found.insert(row.try_get::<_, String>(0)?, counter);
        }
        Ok(all.iter().position(|it| match found.get(&it.shard) {
            Some((owner, counter)) => *owner == Some(it.owner) && *counter < it.write_counter(),
            None => it.write_counter() > 0,
        }))
    }

    pub(super) async fn accept_loss(&self) -> Queried<()> {
        self.query(sql::ACCEPT_LOSS, &[]).await.map(drop)
    }

    /// Writes changes to distinct keys. The changes must be either all saves or all deletes.
    pub(super) async fn write(&self, changes: &[RowChange]) -> Queried<()> {
        let Some(save) = self.as_save(changes) else {
            let ids = column(changes, |it| self.id(&it.key));
            let rows = self.query(sql::DELETE, &[&ids]).await?;
            return self.confirm(rows.first().ok_or(DatabaseError::Mismatch)?);
        };
        let write_counter = SharedSaves::save(&self.pool, save).await?;
        self.write_counter.store(write_counter, Ordering::Relaxed);
        Ok(())
    }

    /// Returns these changes as a save that expects the present write counter; `None` if any of
    /// them is a delete.
    pub(super) fn as_save(&self, changes: &[RowChange]) -> Option<ShardSave> {
        let saved = |change: &RowChange| {
            Some(SavedRow {
                record: change.record.clone()?,
                id: self.id(&change.key),
                key: change.shows_key.then(|| change.key.clone()),
                view: change.view.clone(),
                bytes: change.size(),
            })
        };
        let rows = changes.iter().map(saved).collect::<Option<_>>()?;
        Some(ShardSave {
            shard: self.shard.clone(),
            name: self.name.clone(),
            owner: self.owner,
            epoch: self.epoch,
            ids: self.ids(),
            write_counter: self.write_counter(),
            rows,
        })
    }

    /// Returns the record of a key, and whether the last write that the read saw is confirmed.
    pub(super) async fn load(&self, key: &str) -> Queried<(Option<Record>, bool)> {
        let row = &self.read(sql::LOAD, &[&self.id(key)]).await?[0];
        let is_confirmed = row.try_get::<_, i64>("turn")? <= self.write_counter();
        Ok((record_in(row)?, is_confirmed))
    }

    pub(super) async fn keys(&self, from: &str, limit: u16) -> Queried<KeyPage> {
        let values: &SqlValues = &[&(i64::from(limit) + 1), &self.id(from)];
        let mut keys = Vec::new();
        for row in self.read(sql::KEYS, values).await? {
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
            .read(statement, &[&bigint(limit + 1), &time, &id])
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
            let row = &self.read(sql::NEXT_SHAPES, &[&from[0], &from[1]]).await?[0];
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
        if rows.is_empty() && self.parent.is_some() {
            return Ok(ShardUsage::default());
        }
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

    async fn standing(&self) -> Queried<Option<ShardStanding>> {
        let Some(row) = self.query(&on_primary(sql::STANDING), &[]).await?.pop() else {
            return Ok(None);
        };
        Ok(Some(ShardStanding {
            owner: row.try_get(0)?,
            epoch: row.try_get(1)?,
            write_counter: row.try_get(2)?,
            is_intact: row.try_get(3)?,
            is_opened: row.try_get(4)?,
        }))
    }

    /// Runs a query that has a guard. Returns at least one row.
    pub(super) async fn read(&self, sql: &str, values: &SqlValues<'_>) -> Queried<Vec<Row>> {
        let mut rows = self.query(sql, values).await?;
        if rows.is_empty() {
            // A pooler may have sent the query to a standby that lags.
            rows = self.query(&on_primary(sql), values).await?;
        }
        if rows.is_empty() {
            return Err(DatabaseError::Mismatch);
        }
        Ok(rows)
    }

    /// Runs a statement with the six common parameters, and then these values.
    pub(super) async fn query(&self, sql: &str, values: &SqlValues<'_>) -> Queried<Vec<Row>> {
        let ((first, end), write_counter) = (self.ids(), self.write_counter());
        let common: &SqlValues = &[
            &self.shard,
            &self.owner,
            &self.epoch,
            &first,
            &end,
            &write_counter,
        ];
        self.pool.query(sql, &[common, values].concat()).await
    }

    /// Remembers the write counter that a committed statement has returned.
    fn confirm(&self, row: &Row) -> Queried<()> {
        self.write_counter.store(row.try_get(0)?, Ordering::Relaxed);
        Ok(())
    }

    /// Returns the last write counter that the database has confirmed.
    pub(super) fn write_counter(&self) -> i64 {
        // The writer's reply to `Settle` orders this load after the writer's store of the counter,
        // so no read expects a value from before a confirmed save.
        self.write_counter.load(Ordering::Relaxed)
    }

    /// Returns the range of the shard's ids. The semicolon is the byte after the colon.
    fn ids(&self) -> (Vec<u8>, Vec<u8>) {
        (self.id(""), format!("{};", self.shard).into_bytes())
    }

    /// Returns the primary key of a record. It is bytes and not text, because bytes sort alike in
    /// every collation and may include NUL.
    pub(super) fn id(&self, key: &str) -> Vec<u8> {
        format!("{}:{key}", self.shard).into_bytes()
    }

    pub(super) fn key(&self, row: &Row) -> Queried<Option<String>> {
        let id: Option<&[u8]> = row.try_get("id")?;
        let key = id.and_then(|id| id.get(self.shard.len() + 1..));
        Ok(key.map(|key| String::from_utf8_lossy(key).into_owned()))
    }

    fn foreign(&self) -> DatabaseError {
        let (name, section) = (&self.name, self.pool.name.section());
        DatabaseError::Unusable(format!(
            "the records of {name} in PostgreSQL belong to another cluster of this name; correct \
             {section}.url_file. If that cluster is gone for good, give them to this one: UPDATE \
             quorate_shards SET owner = NULL WHERE split_part(shard, ':', 1) = '{name}'"
        ))
    }
}

/// Returns the record in a result, or `None` for a row of nulls.
pub(super) fn record_in(row: &Row) -> Queried<Option<Record>> {
    let Some(saved_at) = unsigned(row, "saved_at")? else {
        return Ok(None);
    };
    let state = |bytes, shape| -> Queried<_> {
        let bytes = row.try_get::<_, Option<Vec<u8>>>(bytes)?.map(Into::into);
        let parts = unsigned(row, shape)?.zip(bytes);
        Ok(parts.map(|(shape, bytes)| State { shape, bytes }))
    };
    let record = Record {
        state: state("archive", "archive_shape")?,
        shape: unsigned(row, "state_shape")?,
        arguments: state("arguments", "arguments_shape")?,
        saved_at: WallTime(saved_at),
        remind_at: unsigned(row, "remind_at")?.map(WallTime),
        expires_at: unsigned(row, "expires_at")?.map(WallTime),
    };
    Ok(Some(record))
}

pub(super) fn on_primary(query: &str) -> String {
    [query, sql::ON_PRIMARY].concat()
}

pub(super) fn column<'a, R, T>(rows: &'a [R], value: impl Fn(&'a R) -> T) -> Vec<T> {
    rows.iter().map(value).collect()
}

pub(super) fn bigint(number: impl TryInto<i64>) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

fn unsigned(row: &Row, column: &str) -> Queried<Option<u64>> {
    let number: Option<i64> = row.try_get(column)?;
    Ok(number.map(i64::cast_unsigned))
}
