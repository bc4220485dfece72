//! The usage figures of a name for an operator, summed over its shards.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use crate::config::{StoreKind, StoreName};
use crate::persistence::ShardStorage;
use crate::records::ShardUsage;

use super::records::NamedRecords;

/// The counts and the size of one name's records.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct NameUsage {
    /// The stores that take saves. During a move there are two.
    pub(crate) stores: BTreeSet<StoreKind>,
    /// The number of shards in each store. A shard counts in its old store until all its records
    /// are copied. Empty unless a named database is among the stores.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) shards: BTreeMap<String, u64>,
    /// The shards whose move has not finished.
    #[serde(default)]
    pub(crate) moving_shards: u64,
    pub(crate) records: u64,
    pub(crate) bytes: u64,
    /// The keys with a reminder.
    pub(crate) reminded: u64,
    /// The keys with a reminder that is due.
    pub(crate) due: u64,
    /// The part of `due` that is late.
    pub(crate) late: u64,
    /// The keys with a reminder that the program cannot read.
    pub(crate) undeliverable: u64,
    /// The shards that the sums lack, because a holder or a store has not answered.
    pub(crate) silent_shards: u64,
}

impl NamedRecords {
    /// Asks the holder and the nearest copy of each shard, each for `timeout` at most.
    pub(crate) async fn usage(&self, timeout: Duration) -> NameUsage {
        let (storages, mut sum) = (self.storage(timeout).await, NameUsage::default());
        let known = || storages.iter().flatten();
        let is_named = |store: &Option<StoreName>| store.as_ref().is_some_and(StoreName::is_named);
        if known().any(|it| is_named(&it.store) || is_named(&it.source)) {
            for store in known().filter_map(|it| it.source.as_ref().or(it.store.as_ref())) {
                *sum.shards.entry(store.to_string()).or_default() += 1;
            }
        }
        sum.moving_shards = known().filter(|it| it.is_moving).count() as u64;
        let shards = storages
            .into_iter()
            .enumerate()
            .map(async |(shard, storage)| {
                let storage: ShardStorage = storage?;
                // During a move, count in the old location (the map of format 1, or the source
                // store), which has all keys that existed when the move began.
                let usage = match (
                    storage.map.clone(),
                    storage.source.as_ref().or(storage.store.as_ref()),
                ) {
                    (Some(totals), _) => ShardUsage {
                        totals,
                        ..ShardUsage::default()
                    },
                    (None, store) => {
                        let asking = self.shard_usage(shard, store?);
                        tokio::time::timeout(timeout, asking).await.ok()??
                    }
                };
                Some((storage, usage))
            });
        for shard in join_all(shards).await {
            let Some((storage, ShardUsage { totals, due, late })) = shard else {
                sum.silent_shards += 1;
                continue;
            };
            let stores = [storage.store.or(Some(StoreName::Regions)), storage.source];
            sum.stores
                .extend(stores.iter().flatten().map(StoreName::kind));
            sum.records += totals.records;
            sum.bytes += totals.bytes;
            sum.reminded += totals.reminded;
            sum.due += due;
            sum.late += late;
            sum.undeliverable += storage.undeliverable;
        }
        sum
    }
}
