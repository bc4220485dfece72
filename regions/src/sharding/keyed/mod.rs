//! Keyed actors on this node: a request for the key starts the actor, and so does a due reminder.
//!
//! - `schedule`: decides when to check for due reminders and expired records; `agenda` does the
//!   checks.
//! - `restore`: saves the records of a backup.

mod agenda;
mod restore;
mod schedule;

use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate::durable::StoredState;
use quorate::host::{
    DurableAttempt, Mutex, Released, SharedLog, StoreSlot, StoredTypes, read_mark, release_mark,
};
use quorate::lifecycle::Restart;
use quorate::{ActorId, StartError, System};

use self::agenda::ActForKey;
pub(super) use self::agenda::{AgendaDriver, expire_keys};
use super::actors::{Running, ShardActors, StartPermit};
use super::eviction::RunningActors;
use super::key_action::KeyAction;
use super::key_spec::{KeySpec, check_own_store};
use super::key_store::DueTimes;
use super::lease::ShardLease;
use super::limits::AgendaPermit;
use super::name::HostedName;
use super::readers::ShardData;
use super::shard::{HeldShard, KEY_BYTES_MAX, Opened, Refused, ShardFactory};
use super::start_filter::Caller;
use crate::hosting::{Obstacle, RecordTypes, Task};
use crate::id::Epoch;
use crate::persistence::{IndexFunction, stored};
use crate::records::{Agenda, Record, WallTime};
use crate::report::ActorProblem;

/// How long an actor lives without a message, if its spec does not say otherwise.
const IDLE_DEFAULT: Duration = Duration::from_mins(10);
/// The time for which a start that waits for an eviction keeps its *slot*, one of the limited
/// permits to load a record. The start then gives the slot up. The evicted actor's `#[stopped]`
/// hook may wait for other actors of its name, and these could not load their records if waiting
/// starts had all slots (A5).
const SLOT_KEPT: Duration = Duration::from_millis(20);

/// Makes the spec of a key's actor.
type MakeSpec = Arc<dyn Fn(&str) -> Box<dyn KeySpec> + Send + Sync>;

/// Makes the keyed actors of the shards that this node wins.
pub(crate) struct KeyedFactory {
    pub(crate) log: Arc<SharedLog>,
    pub(crate) spec: MakeSpec,
    pub(crate) state_types: fn() -> StoredTypes,
    pub(crate) indexes: Vec<IndexFunction>,
    pub(crate) system: System,
    pub(crate) running: Arc<RunningActors>,
    pub(crate) on_open: Option<ShardWork>,
}

/// Returns work that runs for as long as this node holds the shard with this number.
pub(crate) type ShardWork = Box<dyn Fn(usize) -> Task<()> + Send + Sync>;

impl ShardFactory for KeyedFactory {
    fn log(&self) -> Arc<SharedLog> {
        Arc::clone(&self.log)
    }

    fn types(&self) -> RecordTypes {
        RecordTypes {
            states: (self.state_types)().in_system(&self.system),
            arguments: None,
        }
    }

    fn indexes(&self) -> &[IndexFunction] {
        &self.indexes
    }

    fn lifetime(&self, key: &str) -> Option<Duration> {
        caught(|| (self.spec)(key)).ok()?.lifetime()
    }

    fn view(&self, key: &str, record: &Record) -> Option<String> {
        let state = record.state.clone()?;
        let view = caught(|| (self.spec)(key)).ok()?.state_view()?;
        view.of(&self.system, &stored(state))
    }

    fn background(&self, shard: usize) -> Option<Task<()>> {
        self.on_open.as_ref().map(|work| work(shard))
    }

    fn create(
        &self,
        name: &Arc<HostedName>,
        lease: ShardLease,
        data: Arc<ShardData>,
    ) -> Arc<dyn HeldShard> {
        let drivers = [Agenda::Reminders, Agenda::Expiries].map(AgendaDriver::new);
        let [reminders, expiries] = drivers.clone();
        let asleep = Arc::new(move |due: DueTimes| {
            reminders.note(due.wake_at.and(due.remind_at));
            expiries.note(due.expires_at.filter(|_| due.remind_at.is_none()));
        });
        let shard = Arc::new(KeyedShard {
            spec: Arc::clone(&self.spec),
            actors: ShardActors::new(
                self.system.clone(),
                name,
                lease,
                Arc::clone(&data),
                Some(asleep),
            ),
            running: Arc::clone(&self.running),
            woken: Mutex::default(),
        });
        let waking = Arc::clone(&shard);
        let acts: [ActForKey; 2] = [
            Box::new(move |key, now, permit| Box::pin(Arc::clone(&waking).wake(key, now, permit))),
            expire_keys(Arc::clone(&shard.actors)),
        ];
        for (driver, act) in drivers.into_iter().zip(acts).filter(|_| !name.is_paused) {
            data.records
                .spawn(driver.run(Arc::clone(name), Arc::clone(&data), act));
        }
        if !name.is_paused {
            data.records.spawn(Arc::clone(&shard).keep_indexes());
        }
        shard
    }
}

/// The keyed actors of one shard.
struct KeyedShard {
    spec: MakeSpec,
    actors: Arc<ShardActors>,
    /// The keyed actors of the whole node.
    running: Arc<RunningActors>,
    /// The actors that a reminder has started, and whose address no caller has asked for.
    woken: Mutex<HashMap<String, ActorId>>,
}

impl KeyedShard {
    fn spec(&self, key: &str) -> Result<Box<dyn KeySpec>, String> {
        if key.len() > KEY_BYTES_MAX {
            return Err(too_long(key));
        }
        self.actors.name.check_not_paused()?;
        let spec = self.checked_spec(key);
        spec.inspect_err(|why| {
            let problems = &self.data().store.problems;
            problems.note_failure(ActorProblem::StartFails, key, why.clone());
        })
    }

    fn lifetime(&self, key: &str) -> Option<Duration> {
        self.checked_spec(key).ok()?.lifetime()
    }

    fn checked_spec(&self, key: &str) -> Result<Box<dyn KeySpec>, String> {
        let mut spec = caught(|| (self.spec)(key))?;
        if spec.own_store().is_some() && spec.lifetime().is_some() {
            return Err("its spec has both `forget_after` and a store of its own, in which the cluster deletes nothing; remove one of them".to_owned());
        }
        if spec.own_store().is_some() && self.data().records.has_indexes() {
            return Err("its spec has a store of its own, whose states no index can follow; remove the store or the index".to_owned());
        }
        check_own_store(spec.own_store())?;
        let policy = spec.policy_mut();
        policy.restart = Restart::Transient;
        policy.stop_after_idle.get_or_insert(IDLE_DEFAULT);
        Ok(spec)
    }

    /// Makes room for the actor of a key, and starts it. The caller has the key's lock. Only a new
    /// call, which has a `slot`, waits for room.
    async fn start(
        &self,
        key: &str,
        mut slot: Option<StoreSlot>,
    ) -> Result<Result<Running, StartError>, Opened> {
        let spec = self.spec(key).map_err(Opened::Failed)?;
        let mut room = pin!(self.running.make_room(slot.is_none()));
        let place = if let Ok(place) = tokio::time::timeout(SLOT_KEPT, &mut room).await {
            place
        } else {
            slot = None;
            room.await
        };
        if place.is_some() {
            return Ok(self.actors.start(key, spec, StartPermit { slot, place }));
        }
        if self.is_full() {
            let problems = &self.data().store.problems;
            problems.note_failure(ActorProblem::TooManyActors, key, String::new());
        }
        // Answer `Moving`, because callers of all releases ask again after that answer.
        Err(Opened::Moving)
    }

    /// Starts an actor whose reminder is due by `now`, and waits for the delivery. A running actor
    /// delivers its reminders itself. Returns false if the key must be tried again.
    async fn wake(self: Arc<Self>, key: String, now: WallTime, mut agenda: AgendaPermit) -> bool {
        if self.actors.has(&key) {
            return true;
        }
        if !self.data().start_filter.is_open_for(Caller::Other) {
            return false;
        }
        let is_early = |due: DueTimes| due.wake_at.is_none_or(|at| at > now);
        // Check without the lock first, because asking for it would interrupt the courier that
        // delivers the key's outbox.
        if self.actors.has_courier(&key) && self.actors.due_times(&key).await.is_ok_and(is_early) {
            return true;
        }
        let lock = self.actors.locks.lock(&key).await;
        let Ok(loaded) = self.data().records.load(&key).await else {
            return false;
        };
        let due = loaded.record.as_ref().map(DueTimes::of).unwrap_or_default();
        if due.has_outbox {
            self.actors.find_outboxes();
        }
        if is_early(due) || self.actors.has(&key) {
            // A key with an outbox is listed under a time in the past. Noting that time would list
            // the key again in an endless loop.
            if !due.has_outbox {
                self.actors.note_asleep(due);
            }
            return true;
        }
        // The last attempt to deliver the reminder never ended, and may have crashed the process in
        // `#[init]`. So do not start the actor before the pause after that attempt is over.
        if let Some(state) = loaded.record.and_then(|it| it.state).map(stored)
            && state
                .next_attempt()
                .is_some_and(|at| WallTime::from(at) > now)
        {
            self.data().store.problems.note_asleep(&key, Some(&state));
            return false;
        }
        let Ok(Ok(running)) = self.start(&key, None).await else {
            return false;
        };
        let id = running.actor.id();
        self.woken.lock().insert(key.clone(), id);
        drop(lock);
        agenda.end_load();
        let is_delivered = running.delivered(now).await;
        let stop = Self::stop_woken(Arc::downgrade(&self), key.clone(), id);
        self.actors.name.limits.add_woken(Box::pin(stop));
        if !is_delivered {
            self.data().move_if_unreadable(&key, None).await;
            return false;
        }
        true
    }

    /// Ends an actor that was started by a reminder, as soon as it has neither messages nor
    /// unfinished work. Does nothing if a caller has asked for the actor since.
    async fn stop_woken(shard: Weak<Self>, key: String, id: ActorId) {
        let Some(shard) = shard.upgrade() else {
            return;
        };
        let _lock = shard.actors.locks.lock(&key).await;
        if shard.woken.lock().get(&key) != Some(&id) {
            return;
        }
        shard.woken.lock().remove(&key);
        if let Some(running) = shard.actors.find(&key).await {
            running.actor.set_evicted(true);
        }
    }

    /// Fills the indexes. Then, whenever an expired record leaves a change of an index in its
    /// outbox, requests the delivery of that outbox.
    async fn keep_indexes(self: Arc<Self>) {
        let ShardData {
            records,
            store,
            lease,
            ..
        } = self.data();
        records.opened().await;
        let previous = store.previous_epoch().await;
        records.spawn(Arc::clone(records).fill_indexes(Epoch(lease.epoch()), previous));
        while records.has_indexes() {
            records.unattended_index_change().await;
            self.actors.find_outboxes();
        }
    }

    /// Handles a sender's request to release its *mark*, the highest number of its durable messages
    /// that the key has handled (D6). Passes the request to the key's actor, or changes the record
    /// if no actor runs.
    async fn release_mark(&self, key: &str, release: DurableAttempt) -> Result<Released, Refused> {
        if let Some(running) = self.actors.find(key).await {
            return Ok(running.actor.release(release).await);
        }
        if self.actors.name.is_paused || !self.data().start_filter.is_open_for(Caller::Other) {
            return Ok(Released::Later);
        }
        if self
            .checked_spec(key)
            .is_ok_and(|it| it.own_store().is_some())
        {
            return Ok(Released::AskReceiver);
        }
        let store = async || {
            let record = self.data().record(key).await?;
            match self.data().store.hold.actors.refusal(&release) {
                Some(_) => Err(Refused::Moving),
                None => Ok(self.actors.outbox_store(key, &record)),
            }
        };
        // Try without the lock first. Asking for the lock interrupts the courier that delivers this
        // key's outbox, and that courier may be the sender of this request.
        if read_mark(store().await?, release.query()).await?.is_none() {
            let _lock = self.actors.locks.lock(key).await;
            if self.actors.has(key) {
                return Ok(Released::Later);
            }
            release_mark(store().await?, release.query(), true).await?;
            self.actors.note_asleep(self.actors.due_times(key).await?);
        }
        Ok(Released::Done)
    }
}

impl HeldShard for KeyedShard {
    fn open(self: Arc<Self>, key: String, slot: Option<StoreSlot>) -> Task<Opened> {
        Box::pin(async move {
            let lock = self.actors.locks.lock(&key).await;
            self.woken.lock().remove(&key);
            let running: Result<_, StartError> = match self.actors.find(&key).await {
                Some(running) => {
                    drop(slot);
                    running.actor.set_evicted(false);
                    Ok(running)
                }
                None => match self.start(&key, slot).await {
                    Ok(running) => running,
                    Err(answer) => return answer,
                },
            };
            drop(lock);
            self.actors.opened(running).await
        })
    }

    fn would_start(&self, key: &str) -> bool {
        !self.actors.has(key)
    }

    fn is_full(&self) -> bool {
        self.running.has_long_been_full()
    }

    fn forget(self: Arc<Self>, key: String) -> Task<Result<(), Refused>> {
        Box::pin(async move {
            let _lock = self.actors.locks.lock(&key).await;
            self.actors.stop(&key).await?;
            Ok(self.actors.delete(&key, StoredState::only_outbox).await?)
        })
    }

    fn act(self: Arc<Self>, key: String, action: KeyAction) -> Task<Result<(), Refused>> {
        Box::pin(async move {
            let lock = self.actors.locks.lock(&key).await;
            let records = &self.data().records;
            // A mistyped key must neither start an actor, nor look like one that was deleted.
            if !self.actors.has(&key)
                && records.load(&key).await.is_ok_and(|it| it.record.is_none())
            {
                let why =
                    "the key has no record and no running actor; `quorate keys` lists the keys";
                return Err(Refused::NotStarted(why.to_owned()));
            }
            self.data().check_action(&key, &action).await?;
            // Keep the record from expiring. Otherwise a state that is older than its lifetime
            // would be deleted between the stop of the old actor and the start of the new one.
            let _running = records.keep_running(&key);
            self.actors.force_stop(&key).await?;
            match action {
                KeyAction::Restart => {
                    drop(lock);
                    match self.open(key, None).await {
                        Opened::Running(_) => Ok(()),
                        Opened::Failed(why) => Err(Refused::NotStarted(why)),
                        Opened::Moving => Err(Refused::Moving),
                    }
                }
                KeyAction::CancelReminder(name) => {
                    let lifetime = self.lifetime(&key);
                    let due = self.data().cancel_reminder(&key, &name, lifetime).await?;
                    self.actors.note_asleep(due);
                    Ok(())
                }
                KeyAction::Forget => Ok(self.actors.delete(&key, StoredState::only_outbox).await?),
            }
        })
    }

    fn drop_messages(
        self: Arc<Self>,
        key: String,
        numbers: Vec<u64>,
    ) -> Task<Result<usize, Refused>> {
        Box::pin(async move {
            let _lock = self.actors.locks.lock(&key).await;
            self.actors.drop_messages(&key, numbers).await
        })
    }

    fn release(
        self: Arc<Self>,
        key: String,
        release: DurableAttempt,
    ) -> Task<Result<Released, Refused>> {
        Box::pin(async move { self.release_mark(&key, release).await })
    }

    fn data(&self) -> &ShardData {
        &self.actors.data
    }

    fn expire_lease(&self) {
        self.actors.expire_lease();
    }

    fn wind_down(self: Arc<Self>, may_stay: bool) -> Task<Result<(), Obstacle>> {
        Box::pin(async move {
            let shutdown_of = |key: &str| Some(self.checked_spec(key).ok()?.policy().shutdown);
            self.actors.wind_down(may_stay, &shutdown_of).await
        })
    }

    fn shut_down(self: Arc<Self>) -> Task<()> {
        Box::pin(async move { self.actors.shut_down().await })
    }
}

/// Describes a key that is longer than [`KEY_BYTES_MAX`].
pub(crate) fn too_long(key: &str) -> String {
    let length = key.len();
    format!("its key has {length} bytes; the longest key has {KEY_BYTES_MAX}")
}

/// Runs the user's function that makes a spec. A panic there is an error of the start.
pub(super) fn caught<T>(make: impl FnOnce() -> T) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(make))
        .map_err(|_| "the function that makes its spec has panicked; the log has the place".into())
}
