//! `LeaseStore`: the store in which an actor under a lease saves its state. It does no I/O itself,
//! but passes each request to the singleton manager, which keeps the lease for this node.

use std::pin::Pin;
use std::sync::{Arc, OnceLock, Weak};
use std::time::SystemTime;

use quorate::durable::{SaveError, StateStore, StoredState, Storing};
use quorate::host::{
    AdmissionQueue, ClockFuture, RecordFormat, RestoreHold, RowStore, WaitingWork, WallClock,
};
use tokio::sync::oneshot;

use crate::cluster_time::ClusterTime;
use crate::id::Epoch;
use crate::journal::LeaseJournal;
use crate::lease::{STATE_BYTES_MAX, State};
use crate::os::clock::ValidityCell;
use crate::rpc::OwnReplica;

use super::held_data::BackupSource;
use super::hold::{HoldForm, LeaseHold};
use super::problems::LeaseProblems;
use super::shapes::Shapes;
use super::start_notes::StartNotes;

/// A boxed future. Boxing costs one allocation for each save or start, none for a message.
pub(crate) type Task<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// A request to the singleton manager. If the manager drops the request, the lease has ended.
pub(crate) enum StoreRequest {
    Load(oneshot::Sender<Result<Option<StoredState>, SaveError>>),
    Save(Option<StoredState>, oneshot::Sender<Result<(), SaveError>>),
    /// Return the epoch of the last earlier holder whose actor may have started.
    PreviousEpoch(oneshot::Sender<Option<Epoch>>),
    /// Hand the shard to a node that can decode data of these shapes, and say whether there is such
    /// a node.
    MoveToReader(Shapes, oneshot::Sender<bool>),
    /// Consider another node for the shard, because its actors do not start.
    StartsFail,
}

/// The *rows* of a singleton: the entries, for example of tables, that it stores beside its state.
/// The cleaner, which deletes the rows that the state no longer refers to, must be told of each
/// confirmed state (T8).
pub(crate) trait StateRows: BackupSource {
    /// Returns whether the state has been loaded. A backup cannot read the singleton before that.
    fn is_loaded(&self) -> bool;

    fn of_actor(self: Arc<Self>) -> Arc<dyn RowStore>;

    /// Notes a loaded state.
    fn note_load(&self, state: Option<&StoredState>);

    /// Notes that a save begins. The returned function must be called when the save is confirmed,
    /// before the actor learns of the confirmation.
    fn begin_save(self: Arc<Self>, state: Option<&StoredState>) -> Box<dyn FnOnce() + Send>;

    /// Runs the cleaner of the rows, if there are any. Dropping the future closes the store of the
    /// rows.
    fn run(self: Arc<Self>, replica: OwnReplica) -> Task<()>;
}

/// The store of one actor under one lease.
pub(crate) struct LeaseStore {
    pub(crate) cell: Arc<ValidityCell>,
    pub(crate) clock: ClusterTime,
    pub(crate) starts: Arc<StartNotes>,
    actor_clock: Arc<LeaseClock>,
    pub(crate) problems: Arc<LeaseProblems>,
    /// The admission queue that all leases of this name share on this node.
    pub(crate) queue: Arc<AdmissionQueue>,
    /// `None` for a shard, whose own state has no rows and only says where its records are stored.
    pub(crate) rows: Option<Arc<dyn StateRows>>,
    pub(crate) journal: Option<Arc<LeaseJournal>>,
    /// Set when an operator stops the actor, so that the actor's end does not count as a failure.
    pub(crate) operator_stop: OnceLock<()>,
    pub(crate) hold: Arc<LeaseHold>,
    pub(crate) format: OwnFormat,
    send: SendRequest,
}

/// Tells the format in which this node writes records. It does not keep the replica open, because a
/// ref to an actor may keep the actor's store for long.
#[derive(Clone)]
pub(crate) struct OwnFormat(pub(crate) Weak<OwnReplica>);

impl OwnFormat {
    pub(crate) fn get(&self) -> RecordFormat {
        let replica = self.0.upgrade();
        let written = replica.and_then(|it| Some(it.borrow().as_ref()?.format_version()));
        crate::upgrade::record_format(written)
    }
}

type SendRequest = Arc<dyn Fn(StoreRequest) -> Task<()> + Send + Sync>;

impl LeaseStore {
    pub(crate) fn new(
        cell: Arc<ValidityCell>,
        clock: ClusterTime,
        starts: Arc<StartNotes>,
        (problems, queue): (Arc<LeaseProblems>, Arc<AdmissionQueue>),
        (rows, journal): (Option<Arc<dyn StateRows>>, Option<Arc<LeaseJournal>>),
        (form, format): (&'static HoldForm, OwnFormat),
        send: impl Fn(StoreRequest) -> Task<()> + Send + Sync + 'static,
    ) -> Self {
        Self {
            cell,
            hold: Arc::new(LeaseHold::new(form, clock.clone(), Arc::clone(&problems))),
            actor_clock: Arc::new(LeaseClock(clock.clone(), clock.guess().into())),
            clock,
            starts,
            problems,
            queue,
            rows,
            journal,
            operator_stop: OnceLock::new(),
            format,
            send: Arc::new(send),
        }
    }

    /// Asks to move the shard to a node that can decode data of these shapes. Returns whether the
    /// shard moves.
    pub(crate) fn move_to_reader(&self, shapes: Shapes) -> Task<bool> {
        self.ask(|done| StoreRequest::MoveToReader(shapes, done), false)
    }

    /// Returns the epoch of the last holder that may have run before this one; `None` if there was
    /// none, or the lease has ended.
    pub(crate) fn previous_epoch(&self) -> Task<Option<Epoch>> {
        self.ask(StoreRequest::PreviousEpoch, None)
    }

    pub(crate) fn report_failing_starts(&self) -> Task<()> {
        (self.send)(StoreRequest::StartsFail)
    }

    /// Loads the state together with its hold.
    pub(super) fn load_whole(&self) -> Storing<Option<StoredState>> {
        self.ask(StoreRequest::Load, Err(SaveError::InDoubt))
    }

    /// Saves a state to which the hold has already been added.
    pub(super) fn save_whole(&self, state: Option<StoredState>) -> Storing<()> {
        self.ask(
            |done| StoreRequest::Save(state, done),
            Err(SaveError::InDoubt),
        )
    }

    fn ask<T: Send + 'static>(
        &self,
        request: impl FnOnce(oneshot::Sender<T>) -> StoreRequest,
        if_dropped: T,
    ) -> Task<T> {
        let (done, answer) = oneshot::channel();
        let sent = (self.send)(request(done));
        Box::pin(async move {
            sent.await;
            answer.await.unwrap_or(if_dropped)
        })
    }
}

impl StateStore for LeaseStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        let (loaded, hold) = (self.load_whole(), Arc::clone(&self.hold));
        let (problems, rows) = (Arc::clone(&self.problems), self.rows.clone());
        Box::pin(async move {
            let guard = hold.lock_state().await;
            let state = hold.note_load(loaded.await?);
            drop(guard);
            problems.note_singleton(state.as_ref());
            if let Some(rows) = rows {
                rows.note_load(state.as_ref());
            }
            Ok(state)
        })
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        let begun = self.begin_save(state);
        Box::pin(async move { begun.await?.await })
    }

    /// Saves are applied in the order in which they enter the singleton manager's queue.
    fn begin_save(&self, state: Option<StoredState>) -> Storing<Storing<()>> {
        self.problems.note_singleton(state.as_ref());
        let (done, answer) = oneshot::channel();
        let confirm = self.rows.clone().map(|it| it.begin_save(state.as_ref()));
        let (send, hold) = (Arc::clone(&self.send), Arc::clone(&self.hold));
        Box::pin(async move {
            let guard = hold.lock_state().await;
            send(StoreRequest::Save(hold.add_to(state)?, done)).await;
            Ok(Box::pin(async {
                let _guard = guard;
                answer.await.unwrap_or(Err(SaveError::InDoubt))?;
                if let Some(confirm) = confirm {
                    confirm();
                }
                Ok(())
            }) as _)
        })
    }

    fn note_undelivered(&self, problem: Option<&str>) -> bool {
        self.problems.note_undelivered("", problem);
        true
    }

    fn note_waiting(&self, work: Vec<WaitingWork>) {
        self.problems.note_waiting("", work);
    }

    fn bytes_max(&self) -> usize {
        STATE_BYTES_MAX
    }

    fn clock(&self) -> Arc<dyn WallClock> {
        Arc::clone(&self.actor_clock) as _
    }

    fn rows(&self) -> Option<Arc<dyn RowStore>> {
        self.rows.clone().map(StateRows::of_actor)
    }

    fn restore_hold(&self) -> Option<&RestoreHold> {
        Some(&self.hold.actors)
    }

    fn record_format(&self) -> RecordFormat {
        self.format.get()
    }

    fn is_being_replaced(&self) -> bool {
        self.hold.replaces("")
    }

    fn abandon(&self) {
        self.cell.end();
    }
}

/// The clock of the regions for the actors of one lease, with the time at which that lease began.
struct LeaseClock(ClusterTime, SystemTime);

impl WallClock for LeaseClock {
    fn now(&self) -> ClockFuture<SystemTime> {
        WallClock::now(&self.0)
    }

    fn now_at_once(&self) -> SystemTime {
        self.0.now_at_once()
    }

    fn passed(&self, now: SystemTime) -> SystemTime {
        WallClock::passed(&self.0, now)
    }

    fn taken_over_at(&self) -> SystemTime {
        self.1
    }

    fn sleep_until(&self, time: SystemTime) -> ClockFuture<()> {
        WallClock::sleep_until(&self.0, time)
    }
}

/// Converts a part of a record to the framework's type.
pub(crate) fn stored(State { shape, bytes }: State) -> StoredState {
    let bytes = bytes.into();
    StoredState { shape, bytes }
}
