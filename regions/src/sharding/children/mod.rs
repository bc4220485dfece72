//! The children of a cluster supervisor on this node.
//!
//! Each child has a record with its arguments and its state; `list` reads and writes these records.
//! The holder of the shard starts every child in the list. A child that fails is restarted by the
//! rules of its spec. When it fails too often, it is started again after a pause. `pauses`
//! implements that pause, and the pause after a start that has crashed the process. `actions`
//! carries out the actions of operators. `arguments` decodes the saved arguments, and `factory`
//! creates the children of a shard for each new lease.
//!
//! ```text
//!   start --> saved in the list --> runs <--> restarts in place
//!                                    |  ^
//!                     fails too often|  | after a pause, which doubles
//!                                    v  |
//!                                   waits
//!   stopped, or ended for good --> removed from the list
//! ```

mod actions;
mod arguments;
mod factory;
mod list;
mod pauses;

pub(crate) use self::arguments::OlderArguments;
use self::arguments::{MakeChild, UNKNOWN_ARGUMENTS};
pub(crate) use self::factory::ChildrenFactory;
use self::list::{ListResult, Removal};
use super::actors::{ShardActors, StartPermit, interrupted};
use super::key_action::KeyAction;
use super::key_spec::{SupervisedSpec, check_own_store};
use super::keyed::{caught, too_long};
use super::readers::ShardData;
use super::shard::{HeldShard, KEY_BYTES_MAX, KeyAddress, Opened, Refused};
use crate::backoff::Backoff;
use crate::hosting::{Obstacle, Task};
use crate::persistence::ShapedBytes;
use crate::records::Record;

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use quorate::ExitReason;
use quorate::host::{MarkQuery, Mutex, SharedLog, StoreSlot, erased};
use quorate::prelude::*;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// The pause before a child that has failed too often starts again. It doubles up to the maximum.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), PAUSE_MAX);
const PAUSE_MAX: Duration = Duration::from_mins(1);
/// The pause between two checks of whether the shard has begun to move.
const MOVE_RETRY: Duration = Duration::from_millis(100);

/// A child in the list.
#[message]
#[derive(Debug)]
pub(crate) struct ChildEntry {
    pub(crate) id: String,
    /// The node's region and name.
    pub(crate) node: String,
    /// The reason why the child does not run; `None` while it runs or starts.
    pub(crate) failure: Option<String>,
}

/// The children of one shard.
struct ShardChildren {
    log: Arc<SharedLog>,
    node: String,
    spec: MakeChild,
    actors: Arc<ShardActors>,
    /// The children by id. A task that finds no child here takes the id's lock before it loads the
    /// record. It keeps the lock until it has added the child here, or has written the record.
    children: Mutex<BTreeMap<String, Child>>,
    next_number: AtomicU64,
    listed: watch::Receiver<ListResult>,
}

/// The channel to the caller that waits for the start of a child.
type Starter = oneshot::Sender<Result<KeyAddress, Refused>>;

/// The reason why a child begins to run.
enum Origin {
    /// The saved list has the child.
    Listed,
    /// A caller starts the child. The record, if any, was left by an earlier child with this id.
    Started(Starter, Option<Box<Record>>),
}

struct Child {
    /// Distinguishes this child from earlier children with the same id.
    number: u64,
    /// The *shape* of the child's arguments: the number that identifies their type.
    shape: u64,
    /// Whether this program can decode the child's arguments.
    is_readable: bool,
    /// The task that runs the child. `None` when the child is being removed.
    task: Option<JoinHandle<()>>,
    /// Why the child waits for its next start.
    failure: Option<String>,
    /// Keeps a repair of regions that differ from replacing the child's record, even between two
    /// starts of the child.
    _pin: Box<dyn Any + Send + Sync>,
}

impl ShardChildren {
    fn spec(&self, id: &str, arguments: ShapedBytes) -> Result<Box<dyn SupervisedSpec>, String> {
        let make = || (self.spec)(id, arguments.into());
        let spec = caught(|| self.actors.system.read_saved(make))??;
        if spec.lifetime().is_some() {
            return Err("its spec has `forget_after`, which is for keyed actors only; remove that, and stop the child when its work is done".to_owned());
        }
        check_own_store(spec.own_store())?;
        Ok(spec)
    }

    /// Begins to run a child. The caller has the lock of this id, which has no child yet.
    fn keep(
        self: &Arc<Self>,
        id: &str,
        arguments: ShapedBytes,
        pin: Box<dyn Any + Send + Sync>,
        origin: Origin,
    ) {
        let mut children = self.children.lock();
        let child = Child {
            number: self.next_number.fetch_add(1, Ordering::Relaxed),
            shape: arguments.shape,
            is_readable: self.data().types.reads_arguments(arguments.clone().into()),
            task: Some(tokio::spawn(erased(Arc::clone(self).run(
                id.to_owned(),
                arguments,
                origin,
            )))),
            failure: None,
            _pin: pin,
        };
        self.data().arguments().add(child.shape);
        children.insert(id.to_owned(), child);
    }

    /// Runs a child until it has ended for good, or the shard is closed.
    async fn run(self: Arc<Self>, id: String, arguments: ShapedBytes, origin: Origin) {
        let (mut backoff, mut starter, mut refusal) = (BACKOFF, None, Removal::WithState);
        if let Origin::Started(caller, kept) = origin {
            starter = Some(caller);
            if kept.as_deref().is_some_and(list::has_kept_state) {
                // If this start is refused, it must not delete the state that was kept when an
                // earlier child with this id was stopped.
                refusal = Removal::KeepState;
            }
            if let Err(error) = self.add(&id, arguments.clone(), kept.is_some()).await {
                return self
                    .refuse(&id, refusal, starter, Refused::NotSaved(error.into()))
                    .await;
            }
        } else if self.is_temporary(&id, &arguments) {
            // A temporary child is not restarted after a move, and this child has already run on
            // the previous holder.
            self.lock_and_remove(&id, Removal::WithState).await;
            return;
        } else {
            self.pause_after_death(&id).await;
        }
        let watch = self.data().store.starts.watch(self.log.name(), Some(&id));
        loop {
            let begun = Instant::now();
            let spec = self.spec(&id, arguments.clone());
            let restart = spec
                .as_ref()
                .map_or(Restart::Permanent, |it| it.policy().restart);
            let spec = spec.map(|spec| spec.watched(Arc::clone(&watch) as _));
            // An operator's action has the lock while it changes the record of a stopped child.
            let lock = self.actors.locks.lock(&id).await;
            let started = spec.map(|spec| self.actors.start(&id, spec, StartPermit::default()));
            drop(lock);
            if starter.is_some() {
                let opened = match &started {
                    Ok(started) => self.actors.start_result(started.clone()).await,
                    Err(why) => Opened::Failed(why.clone()),
                };
                let why = match opened {
                    Opened::Running(location) => {
                        // The caller may have stopped waiting.
                        let _ = starter.take().map(|it| it.send(Ok(location)));
                        None
                    }
                    Opened::Failed(why) => Some(Refused::NotStarted(why)),
                    // The caller tries again at the next holder.
                    Opened::Moving => Some(Refused::Moving),
                };
                if let Some(why) = why {
                    return self.refuse(&id, refusal, starter, why).await;
                }
            }
            let ended = match &started {
                Ok(Ok(running)) => running.ended().await,
                Ok(Err(error)) => Err(ExitReason::error(error.clone())),
                Err(why) => Err(ExitReason::error(why)),
            };
            let is_unsaved = matches!(&started, Ok(Ok(it)) if it.has_unsaved_end());
            let is_moving =
                self.actors.is_closed().await || started.is_ok_and(|it| interrupted(&it));
            let reason = match (ended, restart) {
                (Ok(Some(_)), Restart::Temporary) if is_unsaved => {
                    self.lock_and_remove(&id, Removal::KeepState).await;
                    return;
                }
                // The child's `#[init]` has answered that the child is not wanted.
                (Ok(None), _) | (Ok(Some(_)), Restart::Temporary) => break,
                // A transient child that ends as expected is done, unless it was only stopped for a
                // move. In that case the next holder starts it.
                (Ok(Some(reason)), Restart::Transient)
                    if reason.is_expected() && !(is_moving && reason == ExitReason::Shutdown) =>
                {
                    break;
                }
                (Ok(Some(reason)) | Err(reason), _) => reason,
            };
            if is_moving && self.actors.is_needed_again(&id).await {
                continue;
            }
            if is_moving || self.moves_to_reader(&id).await {
                return;
            }
            if begun.elapsed() > PAUSE_MAX {
                backoff = BACKOFF;
            }
            self.pause_after_failure(&id, reason.to_string(), backoff.next_pause())
                .await;
        }
        self.lock_and_remove(&id, Removal::WithState).await;
    }

    /// Moves the shard if only another node can decode the child's record. Returns whether it was
    /// closed.
    async fn moves_to_reader(&self, id: &str) -> bool {
        while !self.actors.is_closed().await && self.data().move_if_unreadable(id, None).await {
            tokio::time::sleep(MOVE_RETRY).await;
        }
        self.actors.is_closed().await
    }

    fn has_unknown_arguments(&self, id: &str) -> bool {
        self.children
            .lock()
            .get(id)
            .is_some_and(|child| !child.is_readable)
    }

    fn is_temporary(&self, id: &str, arguments: &ShapedBytes) -> bool {
        let spec = self.spec(id, arguments.clone());
        spec.is_ok_and(|spec| spec.policy().restart == Restart::Temporary)
    }

    /// Removes a child that could not be started, and tells the caller why.
    async fn refuse(&self, id: &str, removal: Removal, starter: Option<Starter>, why: Refused) {
        let why = if self.lock_and_remove(id, removal).await {
            why
        } else {
            Refused::InDoubt
        };
        // The caller may have stopped waiting.
        let _ = starter.map(|starter| starter.send(Err(why)));
    }

    async fn open(&self, id: &str) -> Opened {
        if let Err(refused) = self.listed().await {
            return refused.into();
        }
        match self.children.lock().get(id) {
            None => return Refused::NotFound.into(),
            Some(Child {
                failure: Some(why), ..
            }) => {
                return Opened::Failed(format!("it starts again after a pause, because it {why}"));
            }
            Some(_) => {}
        }
        match self.actors.find(id).await {
            Some(running) => self.actors.opened(Ok(running)).await,
            // The child is about to start.
            None => Opened::Moving,
        }
    }

    async fn start(
        self: Arc<Self>,
        id: String,
        arguments: ShapedBytes,
    ) -> Result<KeyAddress, Refused> {
        if id.len() > KEY_BYTES_MAX {
            return Err(Refused::NotStarted(too_long(&id)));
        }
        self.listed().await?;
        let is_unreadable = !self.data().types.reads_arguments(arguments.clone().into());
        let shape = is_unreadable.then_some(arguments.shape);
        if self.data().move_if_unreadable(&id, shape).await {
            return Err(Refused::Moving);
        }
        if self.has_unknown_arguments(&id) {
            let why = format!("a child with this id is in the list, and {UNKNOWN_ARGUMENTS}");
            return Err(Refused::NotStarted(why));
        }
        let (starter, started) = oneshot::channel();
        let lock = self.actors.locks.lock(&id).await;
        let free = self.adopt(&id).await.map_err(Refused::unread)?;
        let free = free.ok_or(Refused::AlreadyStarted)?;
        self.keep(
            &id,
            arguments,
            free.pin,
            Origin::Started(starter, free.record.map(Box::new)),
        );
        drop(lock);
        // Without an answer, the child was stopped meanwhile.
        started.await.unwrap_or(Err(Refused::NotFound))
    }

    async fn stop(self: Arc<Self>, id: &str, arguments: u64) -> Result<(), Refused> {
        if id.len() > KEY_BYTES_MAX {
            return Err(Refused::NotFound);
        }
        self.listed().await?;
        let lock = self.actors.locks.lock(id).await;
        if let Some(_pinned) = self.adopt(id).await.map_err(Refused::unread)? {
            // Write although there is no child. Otherwise a start whose save an earlier holder left
            // in doubt could appear later.
            self.save_removal(id, Removal::KeepState)
                .await
                .map_err(Refused::unread)?;
            return Err(Refused::NotFound);
        }
        drop(lock);
        let saved = self.children.lock().get(id).map(|child| child.shape);
        let is_known =
            Some(arguments) == saved || self.data().readable.arguments.contains(&arguments);
        let removal = if is_known && !self.has_unknown_arguments(id) {
            Removal::WithState
        } else if self.data().move_if_unreadable(id, Some(arguments)).await {
            return Err(Refused::Moving);
        } else {
            Removal::KeepState
        };
        let child = |children: &mut BTreeMap<String, Child>| {
            let child = children.get_mut(id).ok_or(Refused::NotFound)?;
            // A child without a task is being stopped by an earlier request. Answer `Moving`,
            // because `NotFound` would tell a caller that repeats its request that the child has
            // already ended.
            Ok::<_, Refused>((child.number, child.task.take().ok_or(Refused::Moving)?))
        };
        let (number, task) = child(&mut self.children.lock())?;
        task.abort();
        // Wait for the end of the task, which could otherwise restart the actor after the stop
        // below.
        let _ = task.await;
        let is_own = |child: &Child| child.number == number;
        if !self.children.lock().get(id).is_some_and(is_own) {
            // The child has ended by itself meanwhile.
            return Ok(());
        }
        if self.actors.stop(id).await.is_err() {
            // The actor has not stopped in time. Its task is already gone, so the stop cannot be
            // undone, and this waits on. The caller may time out without a result.
            self.actors.until_ended(id).await;
        }
        if self.lock_and_remove(id, removal).await {
            Ok(())
        } else {
            Err(Refused::InDoubt)
        }
    }

    /// Waits for children that have ended and are being removed from the list.
    async fn finish(&self) {
        let tasks = || {
            let mut children = self.children.lock();
            // Skip children that wait for their next start, because they stay in the list.
            let ending = children.values_mut().filter(|it| it.failure.is_none());
            ending
                .filter_map(|child| child.task.take())
                .collect::<Vec<_>>()
        };
        for task in tasks() {
            let _ = task.await;
        }
    }

    async fn list(&self) -> Result<Vec<ChildEntry>, Refused> {
        self.listed().await?;
        let children = self.children.lock();
        let entries = children.iter().map(|(id, child)| ChildEntry {
            id: id.clone(),
            node: self.node.clone(),
            failure: child.failure.clone(),
        });
        Ok(entries.collect())
    }
}

impl HeldShard for ShardChildren {
    fn open(self: Arc<Self>, key: String, _: Option<StoreSlot>) -> Task<Opened> {
        Box::pin(async move { Self::open(&self, &key).await })
    }

    fn check_arguments(&self, id: &str, arguments: ShapedBytes) -> Result<(), String> {
        self.spec(id, arguments).map(drop)
    }

    fn start_child(
        self: Arc<Self>,
        id: String,
        arguments: ShapedBytes,
    ) -> Task<Result<KeyAddress, Refused>> {
        Box::pin(async move { self.start(id, arguments).await })
    }

    fn stop_child(self: Arc<Self>, id: String, arguments: u64) -> Task<Result<(), Refused>> {
        Box::pin(async move { self.stop(&id, arguments).await })
    }

    fn act(self: Arc<Self>, id: String, action: KeyAction) -> Task<Result<(), Refused>> {
        Box::pin(async move { self.carry_out(&id, action).await })
    }

    fn drop_messages(
        self: Arc<Self>,
        id: String,
        numbers: Vec<u64>,
    ) -> Task<Result<usize, Refused>> {
        Box::pin(async move { Self::drop_messages(&self, &id, numbers).await })
    }

    fn mark(self: Arc<Self>, id: String, query: MarkQuery) -> Task<Result<Option<u64>, Refused>> {
        Box::pin(async move { self.answer_for_ended(&id, query).await })
    }

    fn list(self: Arc<Self>) -> Task<Result<Vec<ChildEntry>, Refused>> {
        Box::pin(async move { Self::list(&self).await })
    }

    fn data(&self) -> &ShardData {
        &self.actors.data
    }

    fn expire_lease(&self) {
        self.actors.expire_lease();
    }

    fn wind_down(self: Arc<Self>, may_stay: bool) -> Task<Result<(), Obstacle>> {
        Box::pin(async move { self.actors.wind_down(may_stay, &|_| None).await })
    }

    fn shut_down(self: Arc<Self>) -> Task<()> {
        Box::pin(async move { self.actors.shut_down().await })
    }

    fn finish(self: Arc<Self>) -> Task<()> {
        Box::pin(async move { Self::finish(&self).await })
    }
}
