//! The rows of a singleton. They are always stored in the regions, as its state is.
//!
//! Unlike a shard, a singleton has no marker that says whether it has rows. So the store of its
//! rows is opened when its state lists a space (a group of rows). To find rows that a crash has
//! left behind, the holder also asks the regions once, after `SEARCH_DELAY`.

use std::any::Any;
use std::collections::BTreeSet;
use std::future::{pending, ready};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate::durable::{SaveError, StoredState, Storing};
use quorate::host::{RowSpace, RowStore, SpaceId};
use tokio::sync::{Semaphore, watch};

use crate::config::StoreName;
use crate::hosting::{BackupSnapshot, BackupSource, StateRows, Task};
use crate::id::Epoch;
use crate::os::clock::ValidityCell;
use crate::persistence::{StoreClaim, record_of};
use crate::records::{Record, RecordPage, WallTime};
use crate::rpc::OwnReplica;

use super::actor_rows::ActorRows;
use super::cleaner::RowCleaner;
use super::encoding::shard_of_rows;
use super::host::{EnteredRows, RowHost};
use super::layout::RowLayout;
use super::lease_rows::LeaseRows;

/// The pause before a holder asks for rows that its state does not name.
const SEARCH_DELAY: Duration = Duration::from_secs(10);

/// The rows of a singleton under one lease.
pub(crate) struct SingletonRows {
    rows: LeaseRows,
    epoch: Epoch,
    cell: Arc<ValidityCell>,
    /// The store of the rows, which is set on first use. The end of the lease sets it to `None` if
    /// it is still unset, so that it is not opened afterwards.
    layout: OnceLock<Option<Arc<RowLayout>>>,
    /// Numbers the loads and saves. The counter guards no other memory.
    requests: AtomicU64,
    /// The last confirmed state, kept for the cleaner. The cleaner cannot load the state itself,
    /// because the running actor could no longer save after such a load.
    confirmed: watch::Sender<Option<ConfirmedState>>,
}

/// The result of the latest load or save that is confirmed.
struct ConfirmedState {
    number: u64,
    state: Option<StoredState>,
    spaces: Vec<RowSpace>,
}

/// Closes the store of the rows when it is dropped.
struct CloseRows<'a>(&'a SingletonRows);

impl SingletonRows {
    pub(crate) fn new(rows: LeaseRows, epoch: Epoch, cell: Arc<ValidityCell>) -> Self {
        Self {
            rows,
            epoch,
            cell,
            layout: OnceLock::new(),
            requests: AtomicU64::new(0),
            confirmed: watch::Sender::default(),
        }
    }

    async fn clean(self: Arc<Self>, replica: OwnReplica) {
        let _close = CloseRows(&self);
        drop(self.confirmed.subscribe().wait_for(Option::is_some).await);
        tokio::select! {
            biased;
            () = self.rows.wanted() => {}
            () = self.find_rows(replica) => self.rows.want(),
        }
        self.open();
        self.rows.review("");
        RowCleaner::run(Arc::clone(&self) as _).await;
    }

    /// Completes only if an earlier holder has opened the rows. The regions are not asked if the
    /// singleton has never saved.
    async fn find_rows(&self, replica: OwnReplica) {
        let resource = &self.rows.resource;
        tokio::time::sleep(SEARCH_DELAY).await;
        let has_saved = (replica.borrow().as_ref())
            .is_none_or(|it| it.read(|acceptor, _, _| acceptor.saved(resource).is_some()));
        drop(replica);
        if has_saved
            && let Some(stores) = self.rows.stores.upgrade()
            && stores.regions.was_opened(&shard_of_rows(resource)).await
        {
            return;
        }
        pending::<()>().await;
    }

    fn next_state(&self, state: Option<&StoredState>) -> ConfirmedState {
        ConfirmedState {
            number: self.requests.fetch_add(1, Ordering::Relaxed),
            state: state.cloned(),
            spaces: state
                .filter(|it| it.has_entries())
                .map(StoredState::row_spaces)
                .unwrap_or_default(),
        }
    }

    fn confirm(&self, next: ConfirmedState) {
        if !next.spaces.is_empty() {
            self.rows.want();
        }
        self.confirmed.send_if_modified(|confirmed| {
            if let Some(last) = confirmed {
                if last.number > next.number {
                    return false;
                }
                if !last.spaces.iter().all(|it| next.spaces.contains(it)) {
                    self.rows.review("");
                }
            }
            confirmed.replace(next).is_none()
        });
    }

    fn open(&self) -> Option<&Arc<RowLayout>> {
        let open = || {
            let (stores, claim) = (self.rows.stores.upgrade()?, StoreClaim::default());
            let store =
                stores.open_rows(&StoreName::Regions, claim, &self.rows.resource, self.epoch);
            Some(Arc::new(RowLayout::new(store.ok()?, None)))
        };
        self.layout.get_or_init(open).as_ref()
    }
}

impl StateRows for SingletonRows {
    fn is_loaded(&self) -> bool {
        self.confirmed.borrow().is_some()
    }

    fn of_actor(self: Arc<Self>) -> Arc<dyn RowStore> {
        let (host, owner) = (self as _, Arc::default());
        Arc::new(ActorRows { host, owner })
    }

    fn note_load(&self, state: Option<&StoredState>) {
        if let Some(journal) = &self.rows.journal {
            journal.note_load("", Some(&record_of(state.cloned(), None)));
        }
        self.confirm(self.next_state(state));
    }

    fn begin_save(self: Arc<Self>, state: Option<&StoredState>) -> Box<dyn FnOnce() + Send> {
        let next = self.next_state(state);
        let journal = self.rows.journal.as_ref();
        let unnoted = journal.map(|it| it.begin_save("", Some(&record_of(state.cloned(), None))));
        Box::new(move || {
            if let Some(unnoted) = unnoted {
                unnoted.confirm();
            }
            self.confirm(next);
        })
    }

    fn run(self: Arc<Self>, replica: OwnReplica) -> Task<()> {
        Box::pin(self.clean(replica))
    }
}

impl RowHost for SingletonRows {
    fn rows(&self) -> &LeaseRows {
        &self.rows
    }

    fn enter_rows(&self) -> BoxFuture<'_, Result<EnteredRows<'_>, SaveError>> {
        let entered = self.open().map(|it| (None, Arc::clone(it)));
        Box::pin(ready(entered.ok_or(SaveError::InDoubt)))
    }

    fn confirmed_state<'a>(
        &'a self,
        _: &'a str,
    ) -> BoxFuture<'a, Result<Option<StoredState>, SaveError>> {
        let state = self.confirmed.borrow().as_ref().map(|it| it.state.clone());
        Box::pin(ready(
            state
                .filter(|_| self.cell.is_valid())
                .ok_or(SaveError::InDoubt),
        ))
    }

    fn is_lease_valid(&self) -> bool {
        self.cell.is_valid()
    }
}

impl BackupSource for SingletonRows {
    fn mark_snapshot(&self, room: Arc<Semaphore>) -> Arc<BackupSnapshot> {
        // No save is confirmed while the state is borrowed, so the rows of the backup snapshot fit
        // that state.
        let confirmed = self.confirmed.borrow();
        let snapshot = self.rows.mark_snapshot(room);
        snapshot.keep_record("", &confirmed_record(confirmed.as_ref()));
        snapshot
    }

    /// Returns an empty page, because `mark_snapshot` has put the only record into the snapshot.
    fn records_from(self: Arc<Self>, _: String, _: WallTime) -> Storing<RecordPage> {
        Box::pin(ready(Ok(RecordPage::default())))
    }

    fn record_of_key(self: Arc<Self>, _: String) -> Storing<Record> {
        Box::pin(ready(Ok(confirmed_record(
            self.confirmed.borrow().as_ref(),
        ))))
    }

    fn rows_of_key(self: Arc<Self>, _: &str) -> Arc<dyn RowStore> {
        self.of_actor()
    }

    fn reserve_spaces(
        self: Arc<Self>,
        key: &str,
        spaces: BTreeSet<SpaceId>,
    ) -> Box<dyn Any + Send + Sync> {
        let (host, owner) = (self as _, key.into());
        Box::new(ActorRows { host, owner }.reserve(spaces))
    }
}

fn confirmed_record(confirmed: Option<&ConfirmedState>) -> Record {
    record_of(confirmed.and_then(|it| it.state.clone()), None)
}

impl Drop for CloseRows<'_> {
    fn drop(&mut self) {
        if let Some(layout) = self.0.layout.get_or_init(|| None) {
            layout.close();
        }
    }
}
