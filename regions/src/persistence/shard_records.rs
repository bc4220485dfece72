//! Loads, saves and lists the records of one shard under one lease, in whichever store has them.
//!
//! The *marker* is the shard's own saved state, which names that store. Requests for one key are
//! ordered by the key's lock. All requests wait while the marker is saved, so none of them uses a
//! store that the saved marker does not name. In a move between stores, a task called the *mover*
//! copies the records from the old store, the *source*. `mod.rs` defines the other terms.

use std::future::poll_fn;
use std::mem;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, MutexGuard};
use std::task::Poll;
use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate::durable::{SaveError, StateStore};
use quorate::host::{Mutex, erased};
use tokio::sync::{RwLock, RwLockReadGuard, mpsc, oneshot, watch};

use crate::hosting::LeaseProblems;
use crate::hosting::Shapes;
use crate::lease::STATE_BYTES_MAX;
use crate::mutations::Mutation;
use crate::persistence::{KeyPage, LoadedRecord};
use crate::records::{Agenda, DuePage, Record, WallTime};
use crate::report::{ActorProblem, ProblemTable, metrics};

use super::backend::ShardBackend;
use super::convert::stored;
use super::expiry::{RunningKey, RunningKeys};
use super::indexes::IndexProgress;
use super::key_locks::KeyLocks;
use super::lifetime::{stamped, with_due_outbox};
use super::migration::{Marker, MoveRequest, Mover, SaveNow, StoreLayout, blank, is_blank};
use super::rows::SaveFacts;

/// The size above which the status reports a record as a problem.
const LARGE_BYTES: usize = STATE_BYTES_MAX * 80 / 100;

/// A record, and its state as JSON, as rendered by the spec of its actor.
pub(crate) type ViewedRecord = (Record, Option<String>);

/// The records of one shard.
pub(crate) struct ShardRecords {
    pub(super) backend: Arc<dyn ShardBackend>,
    access: watch::Sender<StoreAccess>,
    /// Shared by requests, and exclusive while the marker is saved.
    pub(super) gate: RwLock<()>,
    pub(super) locks: KeyLocks,
    pub(super) running: RunningKeys,
    pub(super) indexes: IndexProgress,
    pub(super) moves: mpsc::Sender<MoveRequest>,
    pub(super) memory_requests: mpsc::Sender<SaveNow>,
    /// The number of requests that the stores have answered.
    pub(super) answers: AtomicU64,
    /// The reason why the last step of the mover failed.
    failure: Mutex<Option<String>>,
}

/// The state of a shard's stores on this node.
#[derive(Clone)]
pub(super) enum StoreAccess {
    Opening,
    Open(Arc<StoreLayout>),
    /// The node's configuration conflicts with this marker. The string says why.
    Refused(Marker, String),
    /// The stores could not be opened. The mover tries again.
    Failed(SaveError),
    Closed,
}

impl ShardRecords {
    /// Begins to open the records. `state` stores the shard's own state: its marker.
    pub(crate) fn open(state: Arc<dyn StateStore>, backend: Arc<dyn ShardBackend>) -> Arc<Self> {
        let (moves, requests) = mpsc::channel(1);
        let (memory_requests, saves_now) = mpsc::channel(1);
        let records = Arc::new(Self {
            backend,
            access: watch::Sender::new(StoreAccess::Opening),
            gate: RwLock::default(),
            locks: KeyLocks::default(),
            running: RunningKeys::default(),
            indexes: IndexProgress::default(),
            moves,
            memory_requests,
            answers: AtomicU64::default(),
            failure: Mutex::default(),
        });
        records.spawn(Mover::new(Arc::clone(&records), state, requests, saves_now).run());
        records
    }

    /// Runs a task that ends when the records are closed.
    pub(crate) fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.spawn_erased(Box::pin(work));
    }

    fn spawn_erased(&self, work: BoxFuture<'static, ()>) {
        let mut access = self.access.subscribe();
        tokio::spawn(erased(async move {
            tokio::select! {
                biased;
                _ = access.wait_for(|it| matches!(it, StoreAccess::Closed)) => {}
                () = work => {}
            }
        }));
    }

    /// Ends all requests with `InDoubt`, and all work in the background.
    pub(crate) fn close(&self) {
        self.publish(StoreAccess::Closed);
        self.set_failure(None);
    }

    /// Loads a record that cannot be lost any more. Unless the key's actor runs, an expired state
    /// is deleted first.
    pub(crate) async fn load(&self, key: &str) -> Result<LoadedRecord, SaveError> {
        let (_gate, layout) = self.enter().await?;
        self.if_valid(self.load_from(&layout, key).await?)
    }

    /// Returns the record that a save is about to replace. It need not be confirmed, so that a key
    /// whose last save finds no room can still be deleted.
    pub(crate) async fn last(&self, key: &str) -> Result<Option<Record>, SaveError> {
        let unconfirmed = self.enter().await?.1.store.unconfirmed(key);
        match unconfirmed {
            None => Ok(self.load(key).await?.record),
            last => Ok(last),
        }
    }

    /// Loads the record from which an actor starts. It does not expire while the actor runs.
    pub(crate) async fn load_for_start(
        &self,
        key: &Arc<str>,
    ) -> Result<(LoadedRecord, RunningKey), SaveError> {
        let (_gate, layout) = self.enter().await?;
        let _guard = self.locks.lock(key).await;
        let loaded = self.read_live(&layout, key).await?;
        self.if_valid((loaded, self.running.add(Arc::clone(key))))
    }

    /// Keeps a key from expiring until the result is dropped, even if its actor stops first.
    /// Returns `None` if the actor is not running.
    pub(crate) fn keep_running(&self, key: &str) -> Option<impl Send + use<>> {
        self.running.has(key).then(|| self.running.add(key.into()))
    }

    /// Loads a record, and renders its state as JSON.
    pub(crate) async fn viewed(&self, key: &str) -> Result<Option<ViewedRecord>, SaveError> {
        let record = self.load(key).await?.record;
        let view = record.as_ref().and_then(|it| self.backend.view(key, it));
        Ok(record.map(|record| (record, view)))
    }

    /// Saves a record with the present time. A record without state and arguments is a delete.
    /// Returns the end of the lifetime.
    pub(crate) async fn save(
        &self,
        key: &str,
        record: Record,
        lifetime: Option<Duration>,
    ) -> Result<Option<WallTime>, SaveError> {
        self.save_in_order(key, record, lifetime, SaveFacts::default(), None)
            .await
    }

    /// Saves the part of a record that outlives its deletion. This works in a nearly full store.
    pub(crate) async fn save_rest(&self, key: &str, rest: Record) -> Result<(), SaveError> {
        self.save_in_order(key, rest, None, SaveFacts::REMOVAL, None)
            .await
            .map(drop)
    }

    /// Saves a record as [`save`](Self::save) does. If the store allows overlapping saves of a key,
    /// this signals `ordered` as soon as the next save may begin. That poll registers no waker, so
    /// the caller must look for the signal after each poll, and then poll this future again.
    pub(crate) async fn save_in_order(
        &self,
        key: &str,
        record: Record,
        lifetime: Option<Duration>,
        facts: SaveFacts,
        ordered: Option<oneshot::Sender<()>>,
    ) -> Result<Option<WallTime>, SaveError> {
        let (_gate, layout) = self.enter().await?;
        let guard = self.locks.lock(key).await;
        let mut record = Some(record).filter(|it| !is_blank(it));
        if let Some(unstamped) = record.take() {
            let stamped = stamped(unstamped, self.backend.now().await, lifetime);
            record = Some(with_due_outbox(stamped, || {
                self.backend.rows().earliest_time()
            }));
        }
        let expires_at = record.as_ref().and_then(|it| it.expires_at);
        self.keep_old_record(&layout, key).await;
        let writing = self.begin_write(&layout, key, record, facts)?;
        if let Some(ordered) = ordered.filter(|_| layout.store.overlaps_saves()) {
            drop(guard);
            let _ = ordered.send(());
            // The caller must complete its saves in order, so this save must not complete in the
            // poll that signals `ordered`.
            let mut is_first_poll = true;
            poll_fn(|_| {
                if mem::take(&mut is_first_poll) {
                    Poll::Pending
                } else {
                    Poll::Ready(())
                }
            })
            .await;
        }
        writing.await?;
        metrics::record_written();
        self.if_valid(expires_at)
    }

    /// Deletes a key. This writes even if no record is known, because a save in doubt could
    /// otherwise appear later.
    pub(crate) async fn delete(&self, key: &str) -> Result<(), SaveError> {
        self.save(key, Record::default(), None).await.map(drop)
    }

    /// Lists about `limit` keys that have a record, from the key `from` on.
    pub(crate) async fn keys(&self, from: &str, limit: u16) -> Result<KeyPage, SaveError> {
        let (_gate, layout) = self.enter().await?;
        self.if_valid(self.live_keys(&layout, from, limit).await?)
    }

    /// Lists an agenda. An entry may be outdated, so the caller loads the key before it acts.
    pub(crate) async fn due(
        &self,
        agenda: Agenda,
        after: Option<(WallTime, String)>,
        limit: u16,
    ) -> Result<DuePage, SaveError> {
        let (_gate, layout) = self.enter().await?;
        self.if_valid(layout.due(agenda, after, limit).await?)
    }

    /// Completes at the next change of the stores after this call. The agendas may then have new
    /// entries, because records get their lifetimes when they are copied from the map of format 1.
    pub(crate) fn changed(&self) -> impl Future<Output = ()> + use<> {
        let mut access = self.access.subscribe();
        async move { drop(access.changed().await) }
    }

    /// Returns the shapes that a node needs to run this shard. It never waits.
    pub(crate) fn shapes(&self) -> Shapes {
        let layout = self.open_layout();
        layout.map_or_else(Shapes::default, |it| {
            it.marker.add_needs(it.shapes().into())
        })
    }

    pub(super) fn open_layout(&self) -> Option<Arc<StoreLayout>> {
        match self.access() {
            StoreAccess::Open(layout) => Some(layout),
            _ => None,
        }
    }

    /// Returns the marker and the reason, if this node may not run the shard.
    pub(crate) async fn refusal(&self) -> Option<(Marker, String)> {
        self.opened().await;
        match self.access() {
            StoreAccess::Refused(marker, why) => Some((marker, why)),
            _ => None,
        }
    }

    /// Returns the reason why the stores do not open, or a move does not advance.
    pub(crate) fn failure(&self) -> Option<String> {
        self.failure.lock().clone()
    }

    pub(super) fn set_failure(&self, failure: Option<String>) {
        *self.failure.lock() = failure;
    }

    pub(crate) fn lease_problems(&self) -> &LeaseProblems {
        self.backend.problems()
    }

    /// Loads a key from the store, and copies it from the source if it is missing.
    ///
    /// A reader must copy too: the source may show a save in doubt after the mover has passed that
    /// key. An actor would then start from a state that is dropped with the source.
    ///
    /// With `may_skip`, the load succeeds even if the store is too full for the copy. That is safe
    /// if the source is the map of format 1, which no longer changes and has no saves in doubt.
    pub(super) async fn load_or_copy(
        &self,
        layout: &StoreLayout,
        key: &str,
        may_skip: bool,
    ) -> Result<LoadedRecord, SaveError> {
        let _guard = self.locks.lock(key).await;
        self.read(layout, key, may_skip).await
    }

    /// Does the work of [`load`](Self::load) for a request that already has a guard of `gate`.
    pub(super) async fn load_from(
        &self,
        layout: &StoreLayout,
        key: &str,
    ) -> Result<LoadedRecord, SaveError> {
        let _guard = self.locks.lock(key).await;
        self.read_live(layout, key).await
    }

    /// Reads a record, and deletes its expired parts unless its actor runs. The caller has the
    /// key's lock.
    async fn read_live(&self, layout: &StoreLayout, key: &str) -> Result<LoadedRecord, SaveError> {
        let loaded = self.read(layout, key, layout.map.is_some()).await?;
        // The record may come from a save in doubt, which the journal has not noted yet (H2).
        if let Some(journal) = &self.backend.rows().journal {
            journal.note_load(key, loaded.record.as_ref());
        }
        if self.running.has(key) {
            return Ok(loaded);
        }
        self.expire(layout, key, loaded).await
    }

    /// Does the work of [`load_or_copy`](Self::load_or_copy). The caller has the key's lock.
    pub(super) async fn read(
        &self,
        layout: &StoreLayout,
        key: &str,
        may_skip: bool,
    ) -> Result<LoadedRecord, SaveError> {
        let mut loaded = layout.store.load(key).await?;
        if let (None, Some(source)) = (&loaded.record, &layout.source)
            && let Some(mut record) = source.load(key).await?.record
        {
            if layout.map.is_some() {
                record = stamped(record, self.backend.now().await, self.backend.lifetime(key));
            }
            match layout.store.save(key, Some(record.clone())).await {
                Err(SaveError::Full) if may_skip => {}
                copied => copied?,
            }
            loaded.record = Some(record);
        }
        loaded.record.take_if(|it| is_blank(it));
        Ok(loaded)
    }

    /// Writes a record as it is; `None` deletes it. The caller has the key's lock.
    pub(super) async fn write(
        &self,
        layout: &StoreLayout,
        key: &str,
        record: Option<Record>,
    ) -> Result<(), SaveError> {
        self.keep_old_record(layout, key).await;
        self.begin_write(layout, key, record, SaveFacts::default())?
            .await
    }

    /// Hands a record to the store at once, which fixes the order of the saves. The returned future
    /// does the rest of [`write`](Self::write).
    pub(super) fn begin_write(
        &self,
        layout: &StoreLayout,
        key: &str,
        record: Option<Record>,
        facts: SaveFacts,
    ) -> Result<impl Future<Output = Result<(), SaveError>>, SaveError> {
        let size = record.as_ref().map_or(0, Record::size);
        if size > STATE_BYTES_MAX {
            return Err(SaveError::TooLarge(STATE_BYTES_MAX as u64));
        }
        let large = record.as_ref().is_some_and(is_large).then(String::new);
        self.problems().set(ActorProblem::LargeState, key, large);
        let is_delete = record.is_none();
        let hides = layout.source.is_some() && !Mutation::DeletesWithoutBlank.is_planted();
        let journal = self.backend.rows().journal.as_ref();
        let missed = journal.and_then(|it| it.miss_save());
        let journal = journal.filter(|_| missed.is_none());
        let unnoted = journal.map(|it| it.begin_save(key, record.as_ref()));
        let saving = match record {
            Some(record) if facts.only_removes => layout.store.save_removals(key, record),
            record => layout.store.save(key, record.or_else(|| hides.then(blank))),
        };
        if !facts.keeps_spaces {
            // The task that deletes unused rows can be told before the save ends: it loads the key
            // first, and that load waits for the outcome of this save.
            self.backend.rows().review(key);
        }
        Ok(async move {
            saving.await?;
            drop(missed);
            if let Some(unnoted) = unnoted {
                unnoted.confirm();
            }
            if is_delete {
                self.problems().note_deletion(key);
            }
            Ok(())
        })
    }

    pub(super) fn access(&self) -> StoreAccess {
        self.access.borrow().clone()
    }

    pub(super) fn publish(&self, access: StoreAccess) {
        self.access.send_modify(|present| {
            if !matches!(present, StoreAccess::Closed) {
                *present = access;
            }
        });
    }

    /// Waits for the end of the first attempt to open the stores.
    pub(crate) async fn opened(&self) {
        let is_over = |it: &StoreAccess| !matches!(it, StoreAccess::Opening);
        drop(self.access.subscribe().wait_for(is_over).await);
    }

    pub(super) async fn enter(
        &self,
    ) -> Result<(RwLockReadGuard<'_, ()>, Arc<StoreLayout>), SaveError> {
        self.opened().await;
        let gate = self.gate.read().await;
        match self.access() {
            StoreAccess::Open(layout) => Ok((gate, layout)),
            StoreAccess::Refused(_, why) => Err(SaveError::Failed(why)),
            StoreAccess::Failed(error) => Err(error),
            StoreAccess::Opening | StoreAccess::Closed => Err(SaveError::InDoubt),
        }
    }

    /// Accepts a result only under a valid lease. Otherwise another holder may have saved since.
    pub(super) fn if_valid<T>(&self, result: T) -> Result<T, SaveError> {
        self.answers.fetch_add(1, Ordering::Relaxed);
        let is_valid = self.backend.is_lease_valid();
        is_valid.then_some(result).ok_or(SaveError::InDoubt)
    }

    fn problems(&self) -> MutexGuard<'_, ProblemTable> {
        self.backend.problems().table()
    }
}

/// Returns whether a record is near its size limit. The tail does not count, because it shrinks as
/// its entries are written to rows (T10).
fn is_large(record: &Record) -> bool {
    let state = record
        .state
        .as_ref()
        .filter(|_| record.size() > LARGE_BYTES);
    let tail = state.map_or(0, |it| {
        it.bytes.len() - stored(it.clone()).size_without_tail()
    });
    record.size() - tail > LARGE_BYTES
}
