//! Actors that are found by a key and spread over the nodes: keyed actors, and the children of
//! cluster supervisors.
//!
//! The keys of one name are divided among 64 shards. Each shard is a singleton, so it has a
//! lease and one holder, and the actors of its keys run there under this lease.
//!
//! Other nodes ask the actor [`Shard`]. `answers` has its replies, and `unsent` serves operators.

mod answers;
mod unsent;

use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use quorate::host::{
    DurableAttempt, KeyAnswer, MarkQuery, Mutex, Released, SharedLog, StoreSlot, deadline_of,
    erased, refuse_as_busy,
};
use quorate::prelude::*;
use quorate::{CallError, SaveError};
use serde::Serialize;
use tokio::task::JoinSet;

use crate::format::{self, FormatVersion};
use crate::hosting::{
    Obstacle, RecordTypes, RestoreTarget, ShownEntries, TablePosition, Task, UnsentRequest,
};
use crate::persistence::{IndexFunction, IndexRange, ShapedBytes, ShardRecords, stored};
use crate::records::Record;

pub(crate) use self::answers::{KeyAddress, Opened, Refused};
use super::admission::Caller;
use super::children::ChildEntry;
use super::key_action::KeyAction;
use super::lease::ShardLease;
use super::name::HostedName;
use super::readers::ShardData;
use super::shown_record::ShownRecord;

/// The longest key, in bytes. Every node that calls the actor remembers the key.
pub(crate) const KEY_BYTES_MAX: usize = 1_024;
/// The time between two full lists of an agenda, in which a save in doubt may have appeared.
pub(super) const RELIST_INTERVAL: Duration = Duration::from_mins(1);

/// Time limit for one request to open a key. It includes the start of the actor.
pub(crate) const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// An answer in the encoding of [`format::encode`].
pub(super) type EncodedAnswer = Result<Vec<u8>, Refused>;

/// The actors of one shard that run on this node under one lease, without their type.
pub(crate) trait HeldShard: RestoreTarget + 'static {
    /// Returns the address of the key's actor. An actor that starts takes `slot` for its load.
    fn open(self: Arc<Self>, key: String, slot: Option<StoreSlot>) -> Task<Opened>;

    /// Returns whether [`open`](Self::open) would start an actor.
    fn would_start(&self, _key: &str) -> bool {
        false
    }

    /// Returns whether starts have found no room for a while.
    fn is_full(&self) -> bool {
        false
    }

    /// Stops a keyed actor, and deletes its record.
    fn forget(self: Arc<Self>, _key: String) -> Task<Result<(), Refused>> {
        let why = "the node that answers has a supervisor under this name, and no keyed actors";
        Box::pin(async move { Err(Refused::NotStarted(why.to_owned())) })
    }

    /// Carries out an operator's action on a key.
    fn act(self: Arc<Self>, key: String, action: KeyAction) -> Task<Result<(), Refused>>;

    /// Stops the actor of a key, and drops unsent messages. Returns how many were still waiting.
    fn drop_messages(
        self: Arc<Self>,
        key: String,
        numbers: Vec<u64>,
    ) -> Task<Result<usize, Refused>>;

    /// Carries out a release for a key that a message would start (D6).
    fn release(
        self: Arc<Self>,
        _key: String,
        _: DurableAttempt,
    ) -> Task<Result<Released, Refused>> {
        Box::pin(std::future::ready(Ok(Released::AskReceiver)))
    }

    /// Answers a courier for a child that has ended (D8). `None` leaves the answer to the actor.
    fn mark(self: Arc<Self>, _id: String, _query: MarkQuery) -> Task<Result<Option<u64>, Refused>> {
        Box::pin(std::future::ready(Ok(None)))
    }

    /// Adds a child to the list, and starts it.
    fn start_child(
        self: Arc<Self>,
        id: String,
        arguments: ShapedBytes,
    ) -> Task<Result<KeyAddress, Refused>> {
        let _ = (id, arguments);
        no_supervisor()
    }

    /// Stops a child, and removes it from the list.
    ///
    /// `arguments` is the shape in the caller's program. Only a node that reads both this shape and
    /// the child's deletes the state. Otherwise the state stays, for a start with new arguments.
    fn stop_child(
        self: Arc<Self>,
        id: String,
        arguments: Option<u64>,
    ) -> Task<Result<(), Refused>> {
        let _ = (id, arguments);
        no_supervisor()
    }

    /// Lists the children.
    fn list(self: Arc<Self>) -> Task<Result<Vec<ChildEntry>, Refused>> {
        no_supervisor()
    }

    /// Returns the saved data of the actors.
    fn data(&self) -> &ShardData;

    /// Ends all actors at once, because their lease has ended.
    fn expire_lease(&self);

    /// Stops all actors for a planned move, and serves calls meanwhile. See
    /// [`ShardActors::wind_down`](super::actors::ShardActors::wind_down).
    fn wind_down(self: Arc<Self>, may_stay: bool) -> Task<Result<(), Obstacle>>;

    /// Stops all actors by their shutdown policies, and waits until they have ended.
    fn shut_down(self: Arc<Self>) -> Task<()>;

    /// Waits until the ends of actors are saved, after a shutdown with a valid lease.
    fn finish(self: Arc<Self>) -> Task<()> {
        Box::pin(std::future::ready(()))
    }
}

fn no_supervisor<T: Send + 'static>() -> Task<Result<T, Refused>> {
    let why = "the node that answers has keyed actors under this name, and no supervisor";
    Box::pin(async move { Err(Refused::NotStarted(why.to_owned())) })
}

/// Makes the actors of a shard when this node has won its lease. Runs on the user's runtime.
pub(crate) trait ShardFactory: Send + Sync + 'static {
    fn create(
        &self,
        name: &Arc<HostedName>,
        lease: ShardLease,
        data: Arc<ShardData>,
    ) -> Arc<dyn HeldShard>;

    /// Returns the lifetime in the spec of a key.
    fn lifetime(&self, _key: &str) -> Option<Duration> {
        None
    }

    /// Returns the JSON that the spec of a key makes of its state.
    fn view(&self, key: &str, record: &Record) -> Option<String>;

    /// Returns the indexes that follow the states.
    fn indexes(&self) -> &[IndexFunction] {
        &[]
    }

    /// Returns the types of the states and arguments that this program reads.
    fn types(&self) -> RecordTypes;

    /// Returns the log that the actors of all shards share.
    fn log(&self) -> Arc<SharedLog>;
}

/// The actors of the present lease; `None` while this node does not hold the shard.
#[derive(Clone, Default)]
pub(super) struct HeldActors(Arc<Mutex<Option<Arc<dyn HeldShard>>>>);

impl HeldActors {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Option<Arc<dyn HeldShard>>> {
        self.0.lock()
    }
}

/// The actor of a shard's singleton.
#[actor(shutdown = infinity)]
pub(crate) struct Shard {
    held: Arc<dyn HeldShard>,
    /// Requests that are being carried out. Meanwhile the shard takes others.
    requests: JoinSet<()>,
}

#[actor(name = "quorate-regions::Shard")]
impl Shard {
    #[init]
    pub(super) fn new(held: HeldActors) -> Option<Self> {
        let held = held.lock().clone()?;
        let requests = JoinSet::new();
        Some(Self { held, requests })
    }

    /// Stops the actors that are left, which are none in a planned move. All requests get their
    /// answers, as this node still has the lease.
    #[stopped]
    async fn stopped(&mut self) {
        Arc::clone(&self.held).shut_down().await;
        while self.requests.join_next().await.is_some() {}
        Arc::clone(&self.held).finish().await;
    }

    /// Returns the address of the key's actor, and starts a keyed actor if it does not run.
    pub(crate) fn open(&mut self, key: String, reply: ReplyPort<Opened>) {
        self.open_for(Caller::Other, key, reply);
    }

    /// As `open`, for a message that is never refused. A shard that moves serves it first.
    pub(crate) fn open_for_actor(&mut self, key: String, stops: bool, reply: ReplyPort<Opened>) {
        let caller = if stops {
            Caller::Stopping
        } else {
            Caller::Actor
        };
        self.open_for(caller, key, reply);
    }

    /// See [`HeldShard::start_child`].
    pub(crate) fn start_child(
        &mut self,
        id: String,
        arguments: ShapedBytes,
        reply: ReplyPort<Result<KeyAddress, Refused>>,
    ) {
        // The request does not name its caller, which may be an actor that the shard waits for.
        match self.held.data().admission.admit(&id, Caller::Actor) {
            Ok(()) => self.answer(Arc::clone(&self.held).start_child(id, arguments), reply),
            Err(refused) => reply.send(Err(refused)),
        }
    }

    /// See [`HeldShard::stop_child`]. Kept for nodes that lack `stop_child_with_shape`.
    pub(crate) fn stop_child(&mut self, id: String, reply: ReplyPort<Result<(), Refused>>) {
        self.answer(Arc::clone(&self.held).stop_child(id, None), reply);
    }

    /// See [`HeldShard::list`].
    pub(crate) fn list(&mut self, reply: ReplyPort<Result<Vec<ChildEntry>, Refused>>) {
        self.answer(Arc::clone(&self.held).list(), reply);
    }

    /// See [`HeldShard::stop_child`].
    pub(crate) fn stop_child_with_shape(
        &mut self,
        id: String,
        arguments: u64,
        reply: ReplyPort<Result<(), Refused>>,
    ) {
        self.answer(
            Arc::clone(&self.held).stop_child(id, Some(arguments)),
            reply,
        );
    }

    /// See [`HeldShard::forget`].
    pub(crate) fn forget(&mut self, key: String, reply: ReplyPort<Result<(), Refused>>) {
        self.answer(Arc::clone(&self.held).forget(key), reply);
    }

    /// See [`HeldShard::act`].
    pub(crate) fn act(
        &mut self,
        key: String,
        action: KeyAction,
        reply: ReplyPort<Result<(), Refused>>,
    ) {
        self.answer(Arc::clone(&self.held).act(key, action), reply);
    }

    /// Returns the record of a key, if it has one.
    pub(crate) fn record(&mut self, key: String, reply: ReplyPort<EncodedAnswer>) {
        self.answer_encoded(reply, |records| async move {
            Ok(records.load(&key).await?.record)
        });
    }

    /// See [`ShardRecords::viewed`]. Kept for nodes that lack `shown_record`.
    pub(crate) fn viewed_record(&mut self, key: String, reply: ReplyPort<EncodedAnswer>) {
        self.answer_encoded(reply, |records| async move { records.viewed(&key).await });
    }

    /// Returns a page of keys, and the first key of the next page.
    pub(crate) fn keys(&mut self, from: String, limit: u16, reply: ReplyPort<EncodedAnswer>) {
        self.answer_encoded(reply, |records| async move {
            let page = records.keys(&from, limit).await?;
            Ok((page.keys, page.next))
        });
    }

    /// See [`ShardRecords::storage`].
    pub(crate) fn storage(&mut self, reply: ReplyPort<EncodedAnswer>) {
        self.answer_encoded(reply, |records| async move { records.storage().await });
    }

    /// See [`ShardRecords::move_to`].
    pub(crate) fn move_records(&mut self, to: String, reply: ReplyPort<EncodedAnswer>) {
        self.answer_encoded(reply, |records| async move {
            let unknown = |_| SaveError::Failed(format!("the holder knows no store {to:?}"));
            records.move_to(to.parse().map_err(unknown)?).await
        });
    }

    /// Returns the [`ShownRecord`] of a key. The node that asks may not know the saved types.
    pub(crate) fn shown_record(&mut self, key: String, reply: ReplyPort<EncodedAnswer>) {
        let types = self.held.data().types.clone();
        self.answer_encoded(reply, |records| async move {
            let viewed = records.viewed(&key).await?;
            Ok(viewed.map(|it| ShownRecord::new(it, Some(&types))))
        });
    }

    /// Drops the oldest message of a key for one receiver.
    pub(crate) fn drop_message(
        &mut self,
        key: String,
        number: u64,
        reply: ReplyPort<Result<(), Refused>>,
    ) {
        let dropping = unsent::drop_oldest(Arc::clone(&self.held), key, number);
        self.answer(Box::pin(dropping), reply);
    }

    /// Returns the [`ShownEntries`] of a key.
    pub(crate) fn shown_entries(
        &mut self,
        key: String,
        page: Option<TablePosition>,
        reply: ReplyPort<EncodedAnswer>,
    ) {
        self.answer_encoded(reply, |records| async move {
            let record = records.load(&key).await?.record;
            let state = record.and_then(|it| it.state).map(stored);
            ShownEntries::read(state.as_ref(), Some(records.rows_of(&key)), page).await
        });
    }

    /// See [`ShardRecords::index_page`].
    pub(crate) fn index_page(&mut self, range: IndexRange, reply: ReplyPort<EncodedAnswer>) {
        self.answer_encoded(
            reply,
            |records| async move { records.index_page(range).await },
        );
    }

    /// See [`HeldShard::mark`].
    pub(crate) fn mark(
        &mut self,
        id: String,
        query: MarkQuery,
        reply: ReplyPort<Result<Option<u64>, Refused>>,
    ) {
        self.answer(Arc::clone(&self.held).mark(id, query), reply);
    }

    /// See [`HeldShard::release`].
    pub(crate) fn release(
        &mut self,
        key: String,
        release: DurableAttempt,
        reply: ReplyPort<Result<Released, Refused>>,
    ) {
        self.answer(Arc::clone(&self.held).release(key, release), reply);
    }

    /// Returns an [`UnsentAnswer`](crate::hosting::UnsentAnswer).
    pub(crate) fn unsent(
        &mut self,
        key: String,
        request: UnsentRequest,
        reply: ReplyPort<EncodedAnswer>,
        cx: &mut Context<Self>,
    ) {
        let answer = unsent::answer(Arc::clone(&self.held), cx.system().clone(), key, request);
        self.answer(Box::pin(async { encoded(&answer.await?) }), reply);
    }
}

impl Shard {
    /// Answers a node whose calls have followed its request for a key.
    pub(super) fn open_ahead(
        shard: ActorRef<Self>,
        key: String,
        timeout: Option<Duration>,
    ) -> Task<Option<KeyAnswer>> {
        let timeout = timeout.map_or(OPEN_TIMEOUT, |it| it.min(OPEN_TIMEOUT));
        Box::pin(async move {
            Some(match shard.open(key).timeout(timeout).await {
                Ok(Opened::Running(KeyAddress { actor, epoch })) => {
                    KeyAnswer::Running(actor, epoch)
                }
                Ok(Opened::Failed(why)) => KeyAnswer::Failed(why),
                Err(CallError::Busy) => return None,
                Err(CallError::Gone) => KeyAnswer::Ended,
                Ok(Opened::Moving) | Err(_) => KeyAnswer::Later,
            })
        })
    }

    fn open_for(&mut self, caller: Caller, key: String, reply: ReplyPort<Opened>) {
        if let Err(refused) = self.held.data().admission.admit(&key, caller) {
            return reply.send(refused.into());
        }
        let held = Arc::clone(&self.held);
        let is_new_work = caller == Caller::Other && held.would_start(&key);
        self.spawn(async move {
            let mut slot = None;
            if let Some(deadline) = deadline_of(&reply).filter(|_| is_new_work) {
                slot = held.data().store.queue.admit_start(deadline.into()).await;
                if slot.is_none() {
                    return refuse_as_busy(reply);
                }
                // The shard may have begun to move during the wait.
                if !held.data().admission.is_open_for(caller) {
                    return reply.send(Opened::Moving);
                }
            }
            match open(Arc::clone(&held), key, slot).await {
                Opened::Moving if is_new_work && held.is_full() => refuse_as_busy(reply),
                opened => reply.send(opened),
            }
        });
    }

    fn answer_encoded<T: Serialize, F>(
        &mut self,
        reply: ReplyPort<EncodedAnswer>,
        work: impl FnOnce(Arc<ShardRecords>) -> F,
    ) where
        F: Future<Output = Result<T, SaveError>> + Send + 'static,
    {
        let work = work(Arc::clone(&self.held.data().records));
        self.answer(Box::pin(async { encoded(&work.await?) }), reply);
    }

    /// Answers when the work is done, unless this node may not run the shard.
    fn answer<T: Send + 'static>(
        &mut self,
        work: Task<Result<T, Refused>>,
        reply: ReplyPort<Result<T, Refused>>,
    ) {
        let held = Arc::clone(&self.held);
        self.spawn(async move {
            reply.send(match held.data().check_store().await {
                Ok(()) => work.await,
                Err(refused) => Err(refused),
            });
        });
    }

    fn spawn(&mut self, request: impl Future<Output = ()> + Send + 'static) {
        while self.requests.try_join_next().is_some() {}
        self.requests.spawn(erased(request));
    }
}

async fn open(held: Arc<dyn HeldShard>, key: String, slot: Option<StoreSlot>) -> Opened {
    if let Err(refused) = held.data().check_store().await {
        return refused.into();
    }
    let opened = Arc::clone(&held).open(key.clone(), slot).await;
    let has_failed = matches!(opened, Opened::Failed(_));
    if has_failed && held.data().move_if_unreadable(&key, None).await {
        return Opened::Moving;
    }
    opened
}

fn encoded(answer: &impl Serialize) -> EncodedAnswer {
    let encoded = format::encode(FormatVersion::RECORDS, answer);
    encoded.map_err(|error| SaveError::Failed(error.to_string()).into())
}
