//! An open shard: drives its [`ShardHolder`].
//!
//! Callers and links pass their inputs to that state machine directly, under a mutex. One
//! background task handles its timeouts.

use std::collections::HashMap;
use std::sync::{Arc, Weak};

use futures_util::FutureExt as _;
use futures_util::future::{Map, try_join_all};
use quorate::durable::{SaveError, Storing};
use quorate::host::{Mutex, erased};
use smallvec::SmallVec;
use tokio::sync::Notify;
use tokio::sync::oneshot::{self, error::RecvError};

use super::store::QuorumStore;
use crate::lease::Time;
use crate::persistence::{KeyPage, LoadedRecord, ShardStore};
use crate::records::{
    Agenda, DuePage, KeyRange, ListedKey, OpAnswer, OpTag, PageRoom, Record, RecordFailure,
    RecordOutcome, RecordPage, RecordTicket, SavedShapes, ShardCommand, ShardHolder, WallTime,
};

/// The result of a request. A load also returns a `Pin`.
type Completed = Result<(RecordOutcome, Option<Pin>), RecordFailure>;
/// A `Completed` whose failure is converted to the error that callers of the store get.
type Outcome = Result<(RecordOutcome, Option<Pin>), SaveError>;
type Requested = Map<oneshot::Receiver<Completed>, fn(Result<Completed, RecvError>) -> Outcome>;

/// The records of one shard in the regions, under one lease.
pub(super) struct QuorumShard(Arc<Driver>);

struct Driver {
    store: QuorumStore,
    /// `None` when the shard is closed.
    open: Mutex<Option<Open>>,
    /// Wakes the background task when the next deadline changes or the shard is closed.
    changed: Notify,
}

struct Open {
    holder: ShardHolder,
    /// The callers that wait for a result. A load also has its key here, to create the `Pin`.
    callers: HashMap<RecordTicket, (oneshot::Sender<Completed>, Option<Arc<str>>)>,
    last_ticket: RecordTicket,
}

/// Keeps a loaded record in the `ShardHolder`, so that a repair cannot choose another one (K9).
struct Pin(Weak<Driver>, Arc<str>);

impl QuorumShard {
    pub(super) fn open(store: QuorumStore, holder: ShardHolder) -> Self {
        let open = Open {
            holder,
            callers: HashMap::new(),
            last_ticket: 0,
        };
        let driver = Arc::new(Driver {
            store,
            open: Mutex::new(Some(open)),
            changed: Notify::new(),
        });
        let task = Arc::clone(&driver).keep_deadlines();
        driver.store.runtime().spawn(erased(task));
        Self(driver)
    }
}

impl Driver {
    async fn keep_deadlines(self: Arc<Self>) {
        let mut config = self.store.watch_config();
        let mut backlog = Vec::new();
        loop {
            let known = config.borrow_and_update().clone();
            let Some(wait) = self.step(|open, now| {
                if let Some(config) = &known {
                    open.holder.adopt_config(now, config);
                }
                open.holder.handle_timeout(now);
                let old = std::mem::replace(&mut backlog, open.holder.backlog());
                if old != backlog {
                    self.store.change_backlog(&old, &backlog);
                }
                open.holder.next_deadline().map(|at| at.since(now))
            }) else {
                return self.store.change_backlog(&backlog, &[]);
            };
            tokio::select! {
                () = tokio::time::sleep(wait.unwrap_or_default()), if wait.is_some() => {}
                () = self.changed.notified() => {}
                Ok(()) = config.changed() => {}
            }
        }
    }

    /// Passes an input to the holder, and carries out its commands. `None` if the shard is closed.
    fn step<T>(self: &Arc<Self>, input: impl FnOnce(&mut Open, Time) -> T) -> Option<T> {
        let mut guard = self.open.lock();
        let open = guard.as_mut()?;
        let deadline = open.holder.next_deadline();
        let result = input(open, self.store.now());
        if open.holder.next_deadline() != deadline {
            self.changed.notify_one();
        }
        let (mut sends, mut results) = (SmallVec::<[_; 3]>::new(), SmallVec::<[_; 1]>::new());
        while let Some(command) = open.holder.poll_command() {
            match command {
                ShardCommand::Send {
                    region,
                    binding,
                    op,
                    tag,
                } => sends.push((region, binding, op, tag)),
                ShardCommand::Complete(ticket, result) => {
                    results.extend(open.callers.remove(&ticket).zip(Some(result)));
                }
            }
        }
        // Unlock first, to avoid a deadlock: a link whose queue is full runs the callback at once,
        // and the loop below drops a `Pin` whose caller has gone. The callback and that drop both
        // lock `open` again.
        drop(guard);
        for (region, binding, op, tag) in sends {
            let driver = Arc::downgrade(self);
            self.store
                .send(&region, binding, op, tag.is_repair, move |answer| {
                    if let Some(driver) = driver.upgrade() {
                        driver.handle_answer(tag, answer);
                    }
                });
        }
        for ((caller, key), result) in results {
            let pin = |key| Pin(Arc::downgrade(self), key);
            drop(caller.send(result.map(|outcome| (outcome, key.map(pin)))));
        }
        Some(result)
    }

    fn handle_answer(self: &Arc<Self>, tag: OpTag, answer: Option<OpAnswer>) {
        self.step(|open, now| open.holder.handle_answer(now, tag, answer));
    }

    /// Begins a request at once, so that requests keep the order of the calls.
    fn request(
        self: &Arc<Self>,
        loaded_key: Option<&str>,
        request: impl FnOnce(&mut ShardHolder, Time, RecordTicket),
    ) -> Requested {
        let (caller, completed) = oneshot::channel();
        self.step(|open, now| {
            open.last_ticket += 1;
            request(&mut open.holder, now, open.last_ticket);
            let caller = (caller, loaded_key.map(|key| open.holder.shared(key)));
            open.callers.insert(open.last_ticket, caller);
        });
        completed.map(outcome_of)
    }

    fn load(self: &Arc<Self>, key: &str) -> Storing<LoadedRecord> {
        let loading = self.request(Some(key), |it, now, ticket| it.load(now, ticket, key));
        Box::pin(async move {
            let (RecordOutcome::Loaded(record), pin) = loading.await? else {
                return Err(SaveError::InDoubt);
            };
            let pin = Box::new(pin);
            Ok(LoadedRecord { record, pin })
        })
    }
}

fn outcome_of(completed: Result<Completed, RecvError>) -> Outcome {
    let result = completed.map_err(|_| SaveError::InDoubt)?;
    result.map_err(|failure| match failure {
        RecordFailure::Unconfirmed => SaveError::InDoubt,
        RecordFailure::Full => SaveError::Full,
        RecordFailure::Overloaded => SaveError::Failed(
            "too many requests of this shard wait for the regions; try again later".into(),
        ),
    })
}

impl ShardStore for QuorumShard {
    fn load(&self, key: &str) -> Storing<LoadedRecord> {
        self.0.load(key)
    }

    fn save(&self, key: &str, record: Option<Record>) -> Storing<()> {
        let saving = (self.0).request(None, |it, now, ticket| it.save(now, ticket, key, record));
        Box::pin(async move { saving.await.map(drop) })
    }

    fn save_removals(&self, key: &str, record: Record) -> Storing<()> {
        let saving = self.0.request(None, |it, now, ticket| {
            it.save_removals(now, ticket, key, Some(record));
        });
        Box::pin(async move { saving.await.map(drop) })
    }

    fn save_many(&self, records: Vec<(String, Option<Record>)>) -> Storing<()> {
        // Deletes go into separate pages, because a full region still accepts a page of deletes.
        let (deleted, saved): (Vec<_>, _) = records.into_iter().partition(|it| it.1.is_none());
        let mut saves = Vec::new();
        for mut rest in [deleted, saved].map(|it| it.into_iter().peekable()) {
            while rest.peek().is_some() {
                let (mut page, mut room) = (Vec::new(), PageRoom::WHOLE);
                while let Some(next) =
                    rest.next_if(|(key, it)| room.take(key, it.as_ref().map(Record::size)))
                {
                    page.push(next);
                }
                saves.push(
                    self.0
                        .request(None, |it, now, ticket| it.save_many(now, ticket, page)),
                );
            }
        }
        let saving = try_join_all(saves);
        Box::pin(async move { saving.await.map(drop) })
    }

    fn load_many(&self, keys: Vec<String>) -> Storing<Vec<Option<Record>>> {
        let driver = Arc::clone(&self.0);
        Box::pin(async move {
            let mut records = Vec::with_capacity(keys.len());
            while records.len() < keys.len() {
                let (rest, mut room) = (keys[records.len()..].iter(), PageRoom::WHOLE);
                let page = rest
                    .take_while(|key| room.take(key, None))
                    .cloned()
                    .collect();
                let loading =
                    driver.request(None, |it, now, ticket| it.load_many(now, ticket, page));
                let (RecordOutcome::LoadedMany(loaded), _) = loading.await? else {
                    return Err(SaveError::InDoubt);
                };
                records.extend(loaded);
            }
            Ok(records)
        })
    }

    fn range(&self, range: KeyRange) -> Storing<RecordPage> {
        let reading = self
            .0
            .request(None, |it, now, ticket| it.range(now, ticket, range));
        Box::pin(async move {
            match reading.await? {
                (RecordOutcome::Range(page), _) => Ok(page),
                _ => Err(SaveError::InDoubt),
            }
        })
    }

    fn overlaps_saves(&self) -> bool {
        true
    }

    fn keys(&self, from: &str, limit: u16) -> Storing<KeyPage> {
        let (driver, from) = (Arc::clone(&self.0), from.to_owned());
        Box::pin(async move {
            let listing = driver.request(None, |it, now, ticket| {
                it.list_keys(now, ticket, &from, limit);
            });
            let (RecordOutcome::Keys(listed, next), _) = listing.await? else {
                return Err(SaveError::InDoubt);
            };
            let driver = &driver;
            let present = try_join_all(listed.into_iter().map(|key| async move {
                Ok::<_, SaveError>(match key {
                    ListedKey::Present(key) => Some(key),
                    ListedKey::Disputed(key) => driver.load(&key).await?.record.map(|_| key),
                })
            }));
            let keys = present.await?.into_iter().flatten().collect();
            Ok(KeyPage { keys, next })
        })
    }

    fn due(
        &self,
        agenda: Agenda,
        after: Option<(WallTime, String)>,
        limit: u16,
    ) -> Storing<DuePage> {
        let listing = self.0.request(None, move |it, now, ticket| {
            it.list_due(now, ticket, agenda, after, limit);
        });
        Box::pin(async move {
            match listing.await? {
                (RecordOutcome::Due(page), _) => Ok(page),
                _ => Err(SaveError::InDoubt),
            }
        })
    }

    fn unconfirmed(&self, key: &str) -> Option<Record> {
        self.0.open.lock().as_ref()?.holder.saving(key)?.clone()
    }

    fn shapes(&self) -> SavedShapes {
        let shapes = self
            .0
            .open
            .lock()
            .as_ref()
            .map(|it| it.holder.shapes().clone());
        shapes.unwrap_or_default()
    }

    fn close(&self) {
        let open = self.0.open.lock().take();
        drop(open);
        self.0.changed.notify_one();
    }
}

impl Drop for QuorumShard {
    fn drop(&mut self) {
        self.close();
    }
}

impl Drop for Pin {
    fn drop(&mut self) {
        if let Some(driver) = self.0.upgrade()
            && let Some(open) = driver.open.lock().as_mut()
        {
            open.holder.unpin(&self.1);
        }
    }
}
