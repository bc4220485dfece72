//! Actors that are found by a key and spread over the nodes: keyed actors, and the children of
//! cluster supervisors.
//!
//! The keys of one name are divided among 64 shards. Each shard is a singleton, so it has a
//! lease and one holder, and the actors of its keys run there under this lease.
//!
//! Other nodes send their requests to the actor [`Shard`]. `held` is its interface to the actors of
//! the keys, and `answers` has its replies. `unsent` serves operators, and `audit` logs the
//! requests of clients for saved data.

mod answers;
mod audit;
mod held;
mod unsent;

use std::sync::Arc;
use std::time::Duration;

use quorate::CallError;
use quorate::durable::SaveError;
use quorate::host::{
    DurableAttempt, KeyAnswer, MarkQuery, Released, StoreSlot, deadline_of, erased, refuse_as_busy,
};
use quorate::prelude::*;
use serde::Serialize;
use tokio::task::JoinSet;

use crate::access::{AuditedAction, Right};
use crate::format::{self, FormatVersion};
use crate::hosting::{ShownEntries, TablePosition, Task, UnsentRequest};
use crate::persistence::{
    IndexRange, IndexRead, MoveOrder, ShapedBytes, ShardRecords, is_sealed, stored,
};

pub(crate) use self::answers::{KeyAddress, Opened, Refused};
pub(super) use self::held::HeldActors;
pub(crate) use self::held::{HeldShard, ShardFactory};
use super::children::ChildEntry;
use super::key_action::KeyAction;
use super::name::HostedName;
use super::shown_record::ShownRecord;
use super::start_filter::Caller;
use super::upgrade;

/// The longest key, in bytes. Every node that calls the actor remembers the key.
pub(crate) const KEY_BYTES_MAX: usize = 1_024;
/// The time between two full listings of an agenda. They find keys whose saves had an unknown
/// outcome, and have appeared since.
pub(super) const RELIST_INTERVAL: Duration = Duration::from_mins(1);

/// Time limit for one request to open a key. It includes the start of the actor.
pub(crate) const OPEN_TIMEOUT: Duration = Duration::from_secs(10);

/// An answer in the encoding of [`format::encode`].
pub(super) type EncodedAnswer = Result<Vec<u8>, Refused>;

/// The actor of a shard's singleton.
#[actor(shutdown = infinity)]
pub(crate) struct Shard {
    name: Arc<HostedName>,
    number: usize,
    held: Arc<dyn HeldShard>,
    /// The requests that are being carried out. Meanwhile the shard accepts further requests.
    requests: JoinSet<()>,
}

#[actor(name = "quorate-regions::Shard")]
impl Shard {
    #[init]
    pub(super) fn new(name: Arc<HostedName>, number: usize, held: HeldActors) -> Option<Self> {
        let held = held.lock().clone()?;
        let requests = JoinSet::new();
        Some(Self {
            name,
            number,
            held,
            requests,
        })
    }

    /// Stops the remaining actors; after a planned move there are none. All requests get their
    /// answers, because this node still has the lease.
    #[stopped]
    async fn stopped(&mut self) {
        Arc::clone(&self.held).shut_down().await;
        while self.requests.join_next().await.is_some() {}
        Arc::clone(&self.held).finish().await;
        self.held.data().records.remember_writes().await;
    }

    /// Returns the address of the key's actor, and starts a keyed actor if it does not run.
    pub(crate) fn open(&mut self, key: String, reply: ReplyPort<Opened>) {
        self.open_for(Caller::Other, key, reply);
    }

    /// As `open`, for a message that must not be refused under load. A shard that moves serves it
    /// before `open`. `stops` says whether the sender is an actor that was told to end.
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
        cx: &mut Context<Self>,
    ) {
        // The request does not name its caller, which may be an actor that the shard waits for.
        if let Err(refused) = self.held.data().start_filter.check(&id, Caller::Actor) {
            return reply.send(Err(refused));
        }
        let action = |name: &str| AuditedAction::new("start-child", name).key(&*id);
        let audit = audit::check_refs(&reply, &*self.held, &id, &arguments)
            .and_then(|()| audit::begin(&reply, cx, Right::Call, action));
        let start = Arc::clone(&self.held).start_child(id, arguments);
        self.answer(audit::run(audit, start), reply);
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
        cx: &mut Context<Self>,
    ) {
        let action = |name: &str| AuditedAction::new("stop-child", name).key(&*id);
        let audit = audit::begin(&reply, cx, Right::Call, action);
        let stop = Arc::clone(&self.held).stop_child(id, arguments);
        self.answer(audit::run(audit, stop), reply);
    }

    /// See [`HeldShard::forget`].
    pub(crate) fn forget(
        &mut self,
        key: String,
        reply: ReplyPort<Result<(), Refused>>,
        cx: &mut Context<Self>,
    ) {
        let action = |name: &str| AuditedAction::new("forget", name).key(&*key);
        let audit = audit::begin(&reply, cx, Right::Change, action);
        self.answer(audit::run(audit, Arc::clone(&self.held).forget(key)), reply);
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
    pub(crate) fn record(
        &mut self,
        key: String,
        reply: ReplyPort<EncodedAnswer>,
        cx: &mut Context<Self>,
    ) {
        let action = |name: &str| AuditedAction::new("state", name).key(&*key);
        let audit = audit::begin(&reply, cx, Right::Read, action);
        let records = Arc::clone(&self.held.data().records);
        let read = async move { encoded(&records.load(&key).await?.record) };
        self.answer(audit::run(audit, Box::pin(read)), reply);
    }

    /// Returns a page of keys, and the first key of the next page.
    pub(crate) fn keys(
        &mut self,
        from: String,
        limit: u16,
        reply: ReplyPort<EncodedAnswer>,
        cx: &mut Context<Self>,
    ) {
        let action = |name: &str| AuditedAction::new("keys", name).repeating();
        let audit = audit::begin(&reply, cx, Right::Read, action);
        let records = Arc::clone(&self.held.data().records);
        let list = async move {
            let page = records.keys(&from, limit).await?;
            encoded(&(page.keys, page.next))
        };
        self.answer(audit::run(audit, Box::pin(list)), reply);
    }

    /// See [`ShardRecords::storage`].
    pub(crate) fn storage(&mut self, reply: ReplyPort<EncodedAnswer>) {
        self.answer_encoded(reply, |records| async move { records.storage().await });
    }

    /// See [`ShardRecords::move_to`].
    pub(crate) fn move_records(&mut self, to: String, reply: ReplyPort<EncodedAnswer>) {
        self.answer_encoded(reply, |records| async move {
            let order: MoveOrder = to.parse().map_err(SaveError::Failed)?;
            records
                .move_to(&order.stores[0], order.leaves_confinement)
                .await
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

    /// Answers for this shard, and for those other shards of the request that this node holds.
    pub(crate) fn index_rows(&mut self, mut request: IndexRead, reply: ReplyPort<EncodedAnswer>) {
        let (name, number) = (Arc::clone(&self.name), self.number as u8);
        self.answer_encoded(reply, |own| async move {
            let mut held = name.readable_shards(&request.shards);
            held.insert(number, own);
            request.shards = held.keys().copied().collect();
            request
                .answer(|shard, range| held[&shard].index_page(range))
                .await
        });
    }

    /// Answers a reader of the previous release; see [`ShardRecords::index_page`].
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
        self.answer_for(id, reply, move |held, id| held.mark(id, query));
    }

    /// See [`HeldShard::release`].
    pub(crate) fn release(
        &mut self,
        key: String,
        release: DurableAttempt,
        reply: ReplyPort<Result<Released, Refused>>,
    ) {
        self.answer_for(key, reply, move |held, key| held.release(key, release));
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

    /// Returns the usage figures of the shard in a store, for a node that may not read that store.
    pub(crate) fn usage(&mut self, store: String, reply: ReplyPort<EncodedAnswer>) {
        let (name, number) = (Arc::clone(&self.name), self.number);
        let usage = async move { name.usage(number, &store.parse().ok()?).await };
        self.answer(Box::pin(async { encoded(&usage.await) }), reply);
    }

    /// See [`upgrade::database_id`].
    pub(crate) fn database_id(&mut self, store: String, reply: ReplyPort<EncodedAnswer>) {
        let name = Arc::clone(&self.name);
        let answer = async move { encoded(&upgrade::database_id(&name, &store).await?) };
        self.spawn(async move { reply.send(answer.await) });
    }

    /// See [`ShardRecords::accept_loss`].
    pub(crate) fn accept_loss(&mut self, reply: ReplyPort<EncodedAnswer>) {
        let held = Arc::clone(&self.held);
        self.spawn(async move {
            let accepted = held.data().records.accept_loss().await;
            // After an error, some stores may be closed too.
            let must_end = accepted != Ok(false);
            reply.send(accepted.map_err(Refused::from).and_then(|it| encoded(&it)));
            if must_end {
                held.data().end_of_lease.notify_one();
            }
        });
    }
}

impl Shard {
    /// Opens a key for a node that has sent calls along with its request, without waiting for the
    /// address. Returns `None` if the start is refused under load.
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
        if is_sealed(&key) {
            let held = Arc::clone(&self.held);
            return self.spawn(async move { reply.send(open_sealed(held, caller, key).await) });
        }
        if let Err(refused) = self.held.data().start_filter.check(&key, caller) {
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
                if !held.data().start_filter.is_open_for(caller) {
                    return reply.send(Opened::Moving);
                }
            }
            match open(Arc::clone(&held), key, slot).await {
                Opened::Moving if is_new_work && held.is_full() => refuse_as_busy(reply),
                opened => reply.send(opened),
            }
        });
    }

    /// Answers a courier about a key, which may be sealed.
    fn answer_for<T: Send + 'static>(
        &mut self,
        key: String,
        reply: ReplyPort<Result<T, Refused>>,
        work: impl FnOnce(Arc<dyn HeldShard>, String) -> Task<Result<T, Refused>> + Send + 'static,
    ) {
        let held = Arc::clone(&self.held);
        let answer = async move {
            let key = held.data().records.unsealed(key).await?;
            work(held, key).await
        };
        self.answer(Box::pin(answer), reply);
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

/// Opens the key of an actor that gets the reply to its durable call.
async fn open_sealed(held: Arc<dyn HeldShard>, caller: Caller, sealed: String) -> Opened {
    let unsealing = async {
        held.data().check_store().await?;
        let key = held.data().records.unsealed(sealed).await?;
        held.data().start_filter.check(&key, caller).map(|()| key)
    };
    match unsealing.await {
        Ok(key) => open(held, key, None).await,
        Err(refused) => refused.into(),
    }
}

fn encoded(answer: &impl Serialize) -> EncodedAnswer {
    let encoded = format::encode(FormatVersion::RECORDS, answer);
    encoded.map_err(|error| SaveError::Failed(error.to_string()).into())
}
