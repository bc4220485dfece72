//! Makes the pages of a *base* for an archive (H6) or a backup (B4). A base is a full copy of one
//! shard or singleton.
//!
//! A base needs no snapshot, because its reader applies the saves that the journal has recorded
//! since the copy began. So the node keeps nothing between two pages, and saves go on undisturbed.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use quorate::durable::{SaveError, StoredState};
use quorate::host::{RowRange, SpaceId};
use tokio::time::{Instant, sleep};

use super::NodeBackups;
use crate::backup::protocol::{BackupError, BasePage, BasePosition, NameKind, Part};
use crate::hosting::BackupSource;
use crate::journal::{ArchiveItem, ItemId, ItemValue, NodeJournal};
use crate::persistence::{is_blank, stored};
use crate::records::{PAGE_KEYS_MAX, Record, RecordPage, WallTime};

/// A page takes no further actor once it has this size, or has taken this long to read.
const PAGE_BYTES: usize = 2 << 20;
const PAGE_TIME: Duration = Duration::from_secs(2);
/// The pause between two looks at the saves that began before the journal took notes.
const MISSED_SAVE_PAUSE: Duration = Duration::from_millis(10);
/// The size from which the rows of one actor go on in the next page.
const ROWS_BYTES: usize = 512 << 10;
/// The most actors whose rows are read at once.
const ACTORS_MAX: usize = 8;
/// A key that is greater than that of each row.
const ROWS_END: &[u8] = &[0xff; 10];

/// The items of one actor and, if its rows did not all fit, the position at which they continue.
type ActorItems = (Vec<ArchiveItem>, Option<BasePosition>);

/// The command that reads a base.
#[derive(Clone, Copy)]
pub(super) enum BaseUse {
    Archive,
    Backup { is_one_key: bool },
}

impl NodeBackups {
    /// Returns the journal, if the node's file has an archive.
    pub(crate) fn archive_journal(&self) -> Result<&NodeJournal, BackupError> {
        (self.journal.has_archive.then_some(&*self.journal)).ok_or_else(no_journal)
    }

    pub(super) async fn base_page(
        &self,
        part: &Part,
        position: BasePosition,
        used: BaseUse,
    ) -> Result<BasePage, BackupError> {
        let data = self.held(part)?;
        let journal = data.state.journal.as_ref().ok_or_else(no_journal)?;
        let tick = || {
            let is_held = data.state.hold.actors.is_held();
            // An archive waits for the end of a restore. A backup fails, because an interrupted
            // restore ends only by a command.
            if is_held && matches!(used, BaseUse::Backup { .. }) {
                return Err(BackupError::Refused(
                    "an unfinished restore holds it, so its actors may be of two moments; finish that restore, or use `quorate restore --abandon`".to_owned(),
                ));
            }
            let tick = journal.whole_tick().filter(|_| !is_held);
            tick.ok_or_else(|| BackupError::Transient("a restore is changing it".to_owned()))
        };
        let deadline = Instant::now() + PAGE_TIME;
        while journal.misses_a_save() {
            if Instant::now() >= deadline {
                return Err(BackupError::Transient("a save does not end".to_owned()));
            }
            sleep(MISSED_SAVE_PAUSE).await;
        }
        let began = tick()?;
        let is_one_key = matches!(used, BaseUse::Backup { is_one_key: true });
        let has_keys = self.names[&part.name].kind != NameKind::Singleton;
        let first_key = position.key.clone();
        let (items, next) = if position.spaces.is_empty() {
            let store = Arc::clone(&data.store);
            if !has_keys {
                journal.repeat_singleton();
            }
            let page = if is_one_key || !has_keys {
                let record = store.record_of_key(position.key.clone()).await?;
                RecordPage {
                    records: vec![(position.key, record)],
                    ..RecordPage::default()
                }
            } else {
                let passed = match used {
                    // An expired state belongs in the base until the journal records its deletion,
                    // because the archive also serves the moments before its end.
                    BaseUse::Archive => WallTime(0),
                    BaseUse::Backup { .. } => data.state.clock.passed(),
                };
                store.records_from(position.key, passed).await?
            };
            read_actors(&data.store, part, page).await?
        } else {
            let (id, next_key) = (
                ItemId::of_actor(part, &position.key),
                key_after(&position.key),
            );
            let (items, next) = read_rows(Arc::clone(&data.store), &id, position).await?;
            (items, Some(next.unwrap_or(next_key)))
        };
        Ok(BasePage {
            epoch: data.lease.epoch(),
            began,
            ended: tick()?,
            items,
            next: next.filter(|it| it.key == first_key || (has_keys && !is_one_key)),
        })
    }
}

async fn read_actors(
    store: &Arc<dyn BackupSource>,
    part: &Part,
    page: RecordPage,
) -> Result<ActorItems, SaveError> {
    let (mut items, mut bytes, deadline) = (Vec::new(), 0, Instant::now() + PAGE_TIME);
    let mut readers = Vec::new();
    for (key, record) in page.records {
        readers.push(read_actor(
            Arc::clone(store),
            ItemId::of_actor(part, &key),
            record,
        ));
    }
    let mut actors = stream::iter(readers).buffered(ACTORS_MAX);
    while let Some(actor) = actors.next().await {
        let (own, further_rows) = actor?;
        bytes += own.iter().map(|(id, it)| id.size_with(it)).sum::<usize>();
        items.extend(own);
        if let Some((last, _)) = items.last()
            && (further_rows.is_some() || bytes >= PAGE_BYTES || Instant::now() >= deadline)
        {
            let next = further_rows.unwrap_or_else(|| key_after(&last.key));
            return Ok((items, Some(next)));
        }
    }
    Ok((items, page.last.as_deref().map(key_after)))
}

async fn read_actor(
    store: Arc<dyn BackupSource>,
    id: ItemId,
    mut record: Record,
) -> Result<ActorItems, SaveError> {
    let mut spaces = row_spaces(&record);
    if !spaces.is_empty() {
        // The page of records may show an unconfirmed save that is later lost. The journal would
        // then have nothing that takes back the rows of that save. So load the record again, which
        // returns a confirmed version. The load also adds the record's *tail* to the journal: the
        // changed table entries that have not been written as rows yet.
        record = Arc::clone(&store).record_of_key(id.key.clone()).await?;
        spaces = row_spaces(&record);
    }
    if is_blank(&record) {
        return Ok(ActorItems::default());
    }
    drop(id.split(&mut record));
    let position = BasePosition {
        key: id.key.clone(),
        spaces,
        row: Bytes::new(),
    };
    let (mut items, next) = read_rows(store, &id, position).await?;
    items.insert(0, (id, ItemValue::Loaded(record)));
    Ok((items, next))
}

async fn read_rows(
    store: Arc<dyn BackupSource>,
    id: &ItemId,
    mut position: BasePosition,
) -> Result<ActorItems, SaveError> {
    let (mut items, mut bytes) = (Vec::new(), 0);
    while let Some(&space) = position.spaces.last() {
        if bytes >= ROWS_BYTES {
            return Ok((items, Some(position)));
        }
        items.extend(position.row.is_empty().then(|| id.start_of_space(space)));
        let range = RowRange {
            from: std::mem::take(&mut position.row),
            to: Bytes::from_static(ROWS_END),
            is_reversed: false,
            limit: PAGE_KEYS_MAX as u16,
        };
        let rows = Arc::clone(&store).rows_of_key(&id.key);
        let page = rows.range(SpaceId(space), range.clone()).await?;
        for (key, value) in page.rows {
            let (id, value) = id.row(space, key, Some(value));
            bytes += id.size_with(&value);
            items.push((id, value));
        }
        match page.last.and_then(|it| range.after(&it)) {
            Some(rest) => position.row = rest.from,
            None => drop(position.spaces.pop()),
        }
    }
    Ok((items, None))
}

/// Returns the ids of the spaces with rows in descending order, so that `pop` yields the order of
/// an archive.
fn row_spaces(record: &Record) -> Vec<u128> {
    let packed = (record.state.clone()).filter(|it| it.shape == StoredState::PACKED_SHAPE);
    let spaces = packed.map(|it| stored(it).row_spaces()).unwrap_or_default();
    let mut ids: Vec<_> = spaces.iter().map(|it| it.id.0).collect();
    ids.sort_unstable_by(|a, b| b.cmp(a));
    ids
}

fn key_after(key: &str) -> BasePosition {
    BasePosition {
        key: format!("{key}\0"),
        ..BasePosition::default()
    }
}

fn no_journal() -> BackupError {
    BackupError::Refused("its file has no section [archive]; add that, and restart it".to_owned())
}
