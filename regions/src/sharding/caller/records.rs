//! Sends requests about the records of one name to the holders of its shards. Nothing here depends
//! on the type of the actors.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use quorate::durable::SaveError;
use quorate::{ActorRef, CallError};
use serde::de::DeserializeOwned;

use crate::config::StoreName;
use crate::format;
use crate::hosting::{ShownEntries, TablePosition, UnsentAnswer, UnsentRequest};
use crate::id::{ResourceId, shard_of};
use crate::persistence::{KeyPage, MoveOrder, ShardStorage};
use crate::records::{Record, ShardUsage};
use crate::sharding::key_action::KeyAction;
use crate::sharding::keyed::too_long;
use crate::sharding::name::HostedName;
use crate::sharding::shard::{EncodedAnswer, KEY_BYTES_MAX, Refused, Shard};
use crate::sharding::shown_record::ShownRecord;

use super::error::{ForgetError, ReadError};
use super::index_reads::LostShards;
use super::retry::ask;
use super::upgrade;

/// The handle for the records of one name. A clone costs three reference counts.
#[derive(Clone)]
pub(crate) struct NamedRecords {
    pub(super) name: Arc<HostedName>,
    holders: Arc<[ActorRef<Shard>]>,
    pub(super) lost: Arc<LostShards>,
}

impl NamedRecords {
    pub(crate) fn new(name: Arc<HostedName>, holders: Arc<[ActorRef<Shard>]>) -> Self {
        let check = upgrade::for_new_shards(Arc::downgrade(&holders));
        drop(name.compare_databases.set(check));
        let lost = Arc::new(LostShards::none_of(holders.len()));
        Self {
            name,
            holders,
            lost,
        }
    }

    pub(crate) fn name(&self) -> &'static str {
        self.name.name
    }

    pub(crate) fn shards(&self) -> &[ResourceId] {
        &self.name.shards
    }

    /// Returns the refs that lead to the present holders, in the order of the shards.
    pub(crate) fn holders(&self) -> &[ActorRef<Shard>] {
        &self.holders
    }

    /// Returns the problems of the name on this node, and logs those that are new. It never waits.
    pub(crate) fn review(&self) -> Vec<String> {
        self.name.review()
    }

    /// Returns the databases that have records of the name, as far as this node knows.
    pub(crate) fn databases(&self) -> BTreeSet<StoreName> {
        self.name.databases()
    }

    /// Returns the newest confirmed record of a key.
    pub(crate) async fn record(&self, key: &str) -> Result<Option<Record>, ReadError> {
        if key.len() > KEY_BYTES_MAX {
            return Ok(None);
        }
        let holder = &self.holders[shard_of(key)];
        read(|timeout| holder.record(key.to_owned()).timeout(timeout)).await
    }

    /// As [`record`](Self::record), with the state and the arguments as JSON.
    pub(crate) async fn shown_record(&self, key: &str) -> Result<Option<ShownRecord>, ReadError> {
        if key.len() > KEY_BYTES_MAX {
            return Ok(None);
        }
        let holder = &self.holders[shard_of(key)];
        read(|timeout| holder.shown_record(key.to_owned()).timeout(timeout)).await
    }

    /// Returns the record from the nearest copy of the store. Asks the holder instead if that copy
    /// does not answer, or if only the holder can know the answer.
    pub(crate) async fn record_nearby(&self, key: &str) -> Result<Option<Record>, ReadError> {
        if key.len() > KEY_BYTES_MAX {
            return Ok(None);
        }
        match self.name.load_nearby(key).await {
            Some(Ok(record)) => Ok(record),
            None | Some(Err(SaveError::InDoubt)) => self.record(key).await,
            Some(Err(error)) => Err(ReadError::Store(Refused::from(error).reason())),
        }
    }

    pub(crate) async fn forget(&self, key: &str) -> Result<(), ForgetError> {
        if key.len() > KEY_BYTES_MAX {
            return Ok(());
        }
        let holder = &self.holders[shard_of(key)];
        match ask(|timeout| holder.forget(key.to_owned()).timeout(timeout)).await {
            (Ok(Ok(())), _) => Ok(()),
            (Ok(Err(refused)), false) => Err(ForgetError::Store(refused.reason())),
            (Ok(Err(refused)), true) => Err(ForgetError::InDoubt(refused.into_call_error())),
            (Err(CallError::UnknownMessage { .. }), false) => Err(ForgetError::OldRelease),
            (Err(CallError::Denied(why)), false) => Err(ForgetError::Denied(why.to_string())),
            (Err(error), _) => Err(ForgetError::InDoubt(error)),
        }
    }

    /// Carries out an operator's action on a key. The error is a sentence for the operator.
    pub(crate) async fn act(&self, key: &str, action: KeyAction) -> Result<(), String> {
        if key.len() > KEY_BYTES_MAX {
            return Err(too_long(key));
        }
        let holder = &self.holders[shard_of(key)];
        command(|timeout| holder.act(key.to_owned(), action.clone()).timeout(timeout)).await
    }

    /// Drops an unsent message of a key. The error is a sentence for the operator.
    pub(crate) async fn drop_message(&self, key: &str, number: u64) -> Result<(), String> {
        if key.len() > KEY_BYTES_MAX {
            return Err(too_long(key));
        }
        let holder = &self.holders[shard_of(key)];
        command(|timeout| holder.drop_message(key.to_owned(), number).timeout(timeout)).await
    }

    /// Sends a request about unsent messages to the holder of the key's shard, or of the shard that
    /// the request names.
    pub(crate) async fn unsent(
        &self,
        key: &str,
        request: UnsentRequest,
    ) -> Result<UnsentAnswer, ReadError> {
        let shard = match request {
            UnsentRequest::Senders { shard, .. } => shard.into(),
            _ => shard_of(key),
        };
        let Some(holder) = self
            .holders
            .get(shard)
            .filter(|_| key.len() <= KEY_BYTES_MAX)
        else {
            return Ok(UnsentAnswer::default());
        };
        read(|timeout| {
            holder
                .unsent(key.to_owned(), request.clone())
                .timeout(timeout)
        })
        .await
    }

    /// See [`ShownEntries::read`].
    pub(crate) async fn shown_entries(
        &self,
        key: &str,
        page: Option<TablePosition>,
    ) -> Result<ShownEntries, ReadError> {
        if key.len() > KEY_BYTES_MAX {
            return Ok(ShownEntries::default());
        }
        let holder = &self.holders[shard_of(key)];
        read(|timeout| {
            holder
                .shown_entries(key.to_owned(), page.clone())
                .timeout(timeout)
        })
        .await
    }

    /// Begins to move the records of each shard that is not in its target store, and returns the
    /// shards whose move is unfinished. After an error, some shards may be moving nevertheless.
    pub(crate) async fn move_to(&self, order: &MoveOrder) -> Result<Vec<ShardStorage>, ReadError> {
        let store_of = |holder: ActorRef<Shard>| async move {
            let storage = read(|timeout| holder.storage().timeout(timeout)).await;
            storage.map(|it: ShardStorage| it.store)
        };
        let present = try_join_all(self.holders().iter().cloned().map(store_of)).await?;
        let targets = order.targets(&present);
        let stores: BTreeSet<_> = present.iter().flatten().chain(&targets).cloned().collect();
        let moves = !present.iter().flatten().eq(&targets);
        if moves && stores.iter().any(StoreName::is_named) && !self.name.is_upgraded() {
            upgrade::compare(self.holders(), stores).await?;
        }
        let begin = |(holder, to): (ActorRef<Shard>, StoreName)| async move {
            let stores = vec![to.clone()];
            let own = MoveOrder { stores, ..*order }.to_string();
            let storage = read(|timeout| holder.move_records(own.clone()).timeout(timeout)).await?;
            Ok(Some(storage).filter(|it: &ShardStorage| !it.is_settled_in(&to)))
        };
        let begun = join_all(self.holders().iter().cloned().zip(targets).map(begin)).await;
        begun.into_iter().filter_map(Result::transpose).collect()
    }

    /// Lets each shard go on with what its database has left. Returns the number of shards whose
    /// database had lost writes.
    pub(crate) async fn accept_loss(&self) -> Result<usize, ReadError> {
        let accept = |holder: ActorRef<Shard>| async move {
            read::<bool, _>(|timeout| holder.accept_loss().timeout(timeout)).await
        };
        let answers = join_all(self.holders().iter().cloned().map(accept)).await;
        answers.into_iter().map(|it| it.map(usize::from)).sum()
    }

    pub(super) async fn page(
        &self,
        shard: usize,
        from: &str,
        limit: u16,
    ) -> Result<KeyPage, ReadError> {
        let list = |timeout| {
            self.holders[shard]
                .keys(from.to_owned(), limit)
                .timeout(timeout)
        };
        let (keys, next) = read(list).await?;
        Ok(KeyPage { keys, next })
    }

    /// Asks each holder once. A holder that is silent or fails gives `None`.
    pub(super) async fn storage(&self, timeout: Duration) -> Vec<Option<ShardStorage>> {
        let ask = |holder: ActorRef<Shard>| async move {
            decode(holder.storage().timeout(timeout).await).ok()
        };
        join_all(self.holders.iter().cloned().map(ask)).await
    }

    /// Returns the usage figures of a shard in a store. Asks the holder if this node may not read
    /// that store.
    pub(super) async fn shard_usage(&self, shard: usize, store: &StoreName) -> Option<ShardUsage> {
        if self.name.reaches(shard, store) {
            return self.name.usage(shard, store).await;
        }
        decode(self.holders[shard].usage(store.to_string()).await).ok()?
    }
}

async fn command<F>(act: impl Fn(Duration) -> F) -> Result<(), String>
where
    F: IntoFuture<Output = Result<Result<(), Refused>, CallError>>,
{
    let why = match ask(act).await {
        (Ok(Ok(())), _) => return Ok(()),
        (Ok(Err(refused)), false) => return Err(refused.reason()),
        (Err(CallError::UnknownMessage { .. }), false) => {
            return Err(ReadError::OldRelease.to_string());
        }
        (Ok(Err(refused)), true) => refused.reason(),
        (Err(error), _) => error.to_string(),
    };
    Err(format!(
        "the command may or may not have had its effect; check with `quorate state`: {why}"
    ))
}

pub(super) async fn read<T: DeserializeOwned, F>(
    request: impl Fn(Duration) -> F,
) -> Result<T, ReadError>
where
    F: IntoFuture<Output = Result<EncodedAnswer, CallError>>,
{
    decode(ask(request).await.0)
}

fn decode<T: DeserializeOwned>(answer: Result<EncodedAnswer, CallError>) -> Result<T, ReadError> {
    match answer {
        Ok(Ok(bytes)) => match format::decode(&bytes) {
            Ok((_, value)) => Ok(value),
            Err(_) => Err(ReadError::Unreachable(CallError::Malformed)),
        },
        Ok(Err(refused)) => Err(ReadError::Store(refused.reason())),
        Err(CallError::UnknownMessage { .. }) => Err(ReadError::OldRelease),
        Err(CallError::Denied(why)) => Err(ReadError::Denied(why.to_string())),
        Err(error) => Err(ReadError::Unreachable(error)),
    }
}
