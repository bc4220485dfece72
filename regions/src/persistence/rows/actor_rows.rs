//! The rows of one actor, as the framework uses them. A *space* is a group of the actor's rows, and
//! the *cleaner* deletes the spaces that the actor no longer uses (see `mod.rs`).

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use quorate::durable::{SaveError, Storing};
use quorate::host::{RowKey, RowPage, RowRange, RowSpace, RowStore, SpaceId};

use crate::mutations::Mutation;
use crate::records::{KeyRange, RecordPage, WallTime};

use super::encoding::{SpaceRow, entry_key, row_key, row_record};
use super::host::RowHost;

#[derive(Clone)]
pub(super) struct ActorRows {
    pub(super) host: Arc<dyn RowHost>,
    pub(super) owner: Arc<str>,
}

/// Keeps the cleaner from dropping the spaces of a write until the write's future ends. By then the
/// store either has the write and orders it before the cleaner's deletes, or will never get it.
struct WriteGuard {
    host: Arc<dyn RowHost>,
    number: u64,
}

/// Keeps the cleaner from dropping the spaces that a restore fills. Dropping this guard asks the
/// cleaner to check the actor's spaces, which removes these spaces if the restore has failed.
pub(super) struct ReservedSpaces(WriteGuard, Arc<str>);

impl ActorRows {
    pub(super) fn reserve(self, spaces: BTreeSet<SpaceId>) -> ReservedSpaces {
        ReservedSpaces(self.begin_write(spaces), self.owner)
    }

    fn begin_write(&self, spaces: BTreeSet<SpaceId>) -> WriteGuard {
        self.host.rows().want();
        let writes = &mut self.host.rows().work().writes;
        let number = writes.last_key_value().map_or(0, |(last, _)| last + 1);
        writes.insert(number, (Arc::clone(&self.owner), spaces));
        let host = Arc::clone(&self.host);
        WriteGuard { host, number }
    }

    /// Gives the open backup snapshots the present values of rows that are about to change (B2).
    async fn keep_old_rows(&self, rows: &[(RowKey, Option<Bytes>)]) {
        let snapshots = &self.host.rows().snapshots;
        let keys = rows.iter().map(|(key, _)| key);
        let keys: Vec<_> = keys
            .filter(|it| snapshots.lack(&self.owner, Some(it)))
            .cloned()
            .collect();
        if keys.is_empty() || Mutation::SnapshotLosesRows.is_planted() {
            return;
        }
        let values = self.get(keys.clone()).await;
        for snapshot in snapshots.open() {
            match &values {
                Ok(values) => {
                    for (key, value) in keys.iter().zip(values) {
                        snapshot.keep_row(&self.owner, key, value.as_ref());
                    }
                }
                Err(error) => snapshot.give_up(format!(
                    "an entry has changed that could not be read first: {error}"
                )),
            }
        }
    }
}

impl RowStore for ActorRows {
    fn create(&self, space: RowSpace) -> Storing<()> {
        let guard = self.begin_write([space.id].into());
        let row = SpaceRow {
            id: space.id,
            owner: self.owner.to_string(),
            end: space.end.map_or(WallTime(u64::MAX), WallTime::from),
        };
        Box::pin(async move {
            let now = guard.host.rows().clock.now().await;
            guard
                .host
                .write(vec![(row.key(), Some(row.record(now)))])
                .await?;
            guard.host.rows().list_by(row.next_review(now));
            Ok(())
        })
    }

    fn write(&self, rows: Vec<(RowKey, Option<Bytes>)>) -> Storing<()> {
        let guard = self.begin_write(rows.iter().map(|((space, _), _)| *space).collect());
        let own = self.clone();
        Box::pin(async move {
            own.keep_old_rows(&rows).await;
            let changes = rows
                .into_iter()
                .map(|((space, key), value)| (row_key(space, &key), value.map(row_record)))
                .collect();
            guard.host.write(changes).await
        })
    }

    fn get(&self, keys: Vec<RowKey>) -> Storing<Vec<Option<Bytes>>> {
        let host = Arc::clone(&self.host);
        let keys = keys
            .iter()
            .map(|(space, key)| row_key(*space, key))
            .collect();
        Box::pin(async move { host.entries(keys).await })
    }

    fn range(&self, space: SpaceId, range: RowRange) -> Storing<RowPage> {
        let host = Arc::clone(&self.host);
        let range = KeyRange {
            from: row_key(space, &range.from),
            to: row_key(space, &range.to),
            is_reversed: range.is_reversed,
            limit: range.limit,
        };
        Box::pin(async move {
            let damaged = || SaveError::Failed("the store has a damaged entry".to_owned());
            decode_page(host.range(range).await?).ok_or_else(damaged)
        })
    }
}

impl Drop for WriteGuard {
    fn drop(&mut self) {
        self.host.rows().work().writes.remove(&self.number);
    }
}

impl Drop for ReservedSpaces {
    fn drop(&mut self) {
        self.0.host.rows().review(&self.1);
    }
}

fn decode_page(page: RecordPage) -> Option<RowPage> {
    let records = page.records.into_iter();
    let rows = records.map(|(key, it)| Some((entry_key(&key)?, it.state?.bytes)));
    Some(RowPage {
        rows: rows.collect::<Option<_>>()?,
        last: match page.last {
            Some(last) => Some(entry_key(&last)?),
            None => None,
        },
    })
}
