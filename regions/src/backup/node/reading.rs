//! Makes the pages of a backup from a snapshot (B1, B2).
//!
//! Unless a pause has marked one, each page has a snapshot of its own. The snapshot is kept after
//! its page only if the *entries* of an actor (the contents of its tables and outbox) continue on
//! the next page. From then on it covers only that actor.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quorate::durable::{SaveError, StoredState, Storing};
use quorate::host::{RowKey, RowPage, RowRange, RowSpace, RowStore, SavedEntries, SpaceId};
use tokio::time::Instant;

use super::NodeBackups;
use super::runs::MarkedSnapshot;
use crate::backup::protocol::{
    BackupError, BackupItem, ItemPage, PageRequest, Part, SavedActor, SavedEntry,
};
use crate::hosting::{BackupSnapshot, HeldData};
use crate::os::random;
use crate::persistence::{is_blank, record_of, stored};
use crate::records::{Record, RecordPage};

/// A page is full once it has this size, or has taken this long to read.
const PAGE_BYTES: usize = 1 << 20;
const PAGE_TIME: Duration = Duration::from_secs(2);

/// One page while it is filled.
struct PageBuilder {
    data: HeldData,
    snapshot: Arc<BackupSnapshot>,
    items: Vec<BackupItem>,
    bytes: usize,
    deadline: Instant,
}

/// The key and the entry with which the next page begins.
type NextItem = (String, Option<(usize, Bytes)>);

/// The rows of one actor as a snapshot has them.
#[derive(Clone)]
struct SnapshotRows(Arc<dyn RowStore>, Arc<BackupSnapshot>, String);

impl NodeBackups {
    pub(super) async fn read(
        &self,
        run: u64,
        part: Part,
        request: PageRequest,
    ) -> Result<ItemPage, BackupError> {
        let data = self.held(&part)?;
        let epoch = data.lease.epoch();
        let marked = match request.snapshot {
            None => MarkedSnapshot {
                number: random::u64(),
                epoch,
                snapshot: data.store.mark_snapshot(Arc::clone(&self.room)),
            },
            Some(number) => {
                let found = self.runs.with(run, |it| it.snapshots.get(&part).cloned())?;
                let why = "its holder has changed, or has not heard from the command for too long";
                found
                    .filter(|it| it.number == number)
                    .ok_or_else(|| BackupError::Lost(why.to_owned()))?
            }
        };
        if marked.epoch != epoch {
            return Err(BackupError::NotHeld);
        }
        let is_one_key = request.is_one_key || request.entry.is_some();
        marked
            .snapshot
            .narrow(&request.key, is_one_key && !request.is_exact);
        let mut page = PageBuilder {
            data,
            snapshot: Arc::clone(&marked.snapshot),
            items: Vec::new(),
            bytes: 0,
            deadline: Instant::now() + PAGE_TIME,
        };
        let next = page.fill(&request).await?;
        let next = next
            .filter(|(_, entry)| entry.is_some() || !request.is_one_key)
            .map(|(key, entry)| PageRequest {
                snapshot: (request.is_exact || entry.is_some()).then_some(marked.number),
                key,
                entry,
                ..request
            });
        if !request.is_exact {
            self.runs
                .with(run, |run| match next.as_ref().and_then(|it| it.snapshot) {
                    Some(_) => run.snapshots.insert(part, marked),
                    None => run.snapshots.remove(&part),
                })?;
        }
        Ok(ItemPage {
            items: page.items,
            next,
        })
    }
}

impl PageBuilder {
    async fn fill(&mut self, request: &PageRequest) -> Result<Option<NextItem>, BackupError> {
        let page = self.records(request).await?;
        for (key, record) in page.records.into_iter().filter(|(_, it)| !is_blank(it)) {
            if self.is_full() && !self.items.is_empty() {
                return Ok(Some((key, None)));
            }
            if let Some(entry) = self.add(&key, &record, request.entry.clone()).await? {
                if request.entry.is_none() {
                    self.snapshot.pin_record(&key, record);
                }
                return Ok(Some((key, Some(entry))));
            }
        }
        Ok(page.last.map(|last| (last + "\0", None)))
    }

    async fn records(&self, request: &PageRequest) -> Result<RecordPage, BackupError> {
        let (store, key) = (Arc::clone(&self.data.store), request.key.clone());
        let mut page = RecordPage {
            last: Some(key.clone()),
            ..RecordPage::default()
        };
        match request {
            // The page continues an actor whose record the previous page has pinned in the
            // snapshot.
            PageRequest { entry: Some(_), .. } => {}
            PageRequest {
                is_one_key: true, ..
            } => page
                .records
                .push((key.clone(), store.record_of_key(key).await?)),
            _ => page = store.records_from(key, self.snapshot.passed).await?,
        }
        self.snapshot
            .correct_records(&request.key, &mut page)
            .map_err(BackupError::Lost)?;
        Ok(page)
    }

    /// Adds an actor, or its entries from `start` on. Returns the first entry that has no room.
    async fn add(
        &mut self,
        key: &str,
        record: &Record,
        start: Option<(usize, Bytes)>,
    ) -> Result<Option<(usize, Bytes)>, BackupError> {
        let (mut state, mut entries) = (record.state.clone(), None);
        let packed = state
            .clone()
            .filter(|it| it.shape == StoredState::PACKED_SHAPE)
            .map(stored);
        if let Some(packed) = packed.filter(StoredState::has_entries) {
            let rows = SnapshotRows(
                Arc::clone(&self.data.store).rows_of_key(key),
                Arc::clone(&self.snapshot),
                key.to_owned(),
            );
            let damaged = || {
                BackupError::Refused(format!(
                    "the record of the key {key:?} is damaged; delete it with `quorate forget`"
                ))
            };
            entries = Some(SavedEntries::of(&packed, Some(Arc::new(rows))).ok_or_else(damaged)?);
            state = record_of(packed.without_tail(), None).state;
        }
        if start.is_none() {
            self.bytes += key.len() + record.size();
            self.items.push(BackupItem::Actor(SavedActor {
                key: key.to_owned(),
                saved_at: record.saved_at,
                state,
                arguments: record.arguments.clone(),
            }));
        }
        let (Some(entries), (mut space, mut from)) = (entries, start.unwrap_or_default()) else {
            return Ok(None);
        };
        loop {
            let (page, next) = entries.raw_page(space, from).await?;
            for (key, value) in page {
                self.bytes += key.len() + value.len();
                self.items
                    .push(BackupItem::Entry(SavedEntry { space, key, value }));
            }
            (space, from) = next.map_or((space.saturating_add(1), Bytes::new()), |it| (space, it));
            if space >= entries.space_count() {
                return Ok(None);
            }
            if self.is_full() {
                return Ok(Some((space, from)));
            }
        }
    }

    fn is_full(&self) -> bool {
        self.bytes >= PAGE_BYTES || Instant::now() >= self.deadline
    }
}

impl RowStore for SnapshotRows {
    fn create(&self, _: RowSpace) -> Storing<()> {
        only_ranges()
    }

    fn write(&self, _: Vec<(RowKey, Option<Bytes>)>) -> Storing<()> {
        only_ranges()
    }

    fn get(&self, _: Vec<RowKey>) -> Storing<Vec<Option<Bytes>>> {
        only_ranges()
    }

    fn range(&self, space: SpaceId, range: RowRange) -> Storing<RowPage> {
        let Self(rows, snapshot, owner) = self.clone();
        Box::pin(async move {
            let mut page = rows.range(space, range.clone()).await?;
            snapshot
                .correct_rows(&owner, space, range, &mut page)
                .map_err(SaveError::Failed)?;
            Ok(page)
        })
    }
}

fn only_ranges<T>() -> Storing<T> {
    Box::pin(async {
        Err(SaveError::Failed(
            "a snapshot is only read by ranges".to_owned(),
        ))
    })
}
