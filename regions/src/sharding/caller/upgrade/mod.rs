//! Requests to holders of 0.1.4. Such a holder compares its databases only when it is asked for
//! them, and reads an index only in one shard. The next release deletes this folder.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::try_join_all;
use quorate::ActorRef;
use quorate::durable::SaveError;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::config::StoreName;
use crate::persistence::{DatabaseId, IndexAnswer, IndexRange, IndexRead, check_distinct};
use crate::sharding::shard::Shard;
use crate::sharding::upgrade::DatabaseComparison;

use super::error::ReadError;
use super::records::read;

/// The time for which the new shards of a node reuse the result of a failed comparison.
const FAILURE_LIFETIME: Duration = Duration::from_secs(2);

/// Reads an index with one request for each shard.
pub(super) async fn read_each_shard(
    holders: &[ActorRef<Shard>],
    request: IndexRead,
) -> Result<Option<IndexAnswer>, ReadError> {
    let page_of = |shard: u8, range: IndexRange| async move {
        let holder = &holders[usize::from(shard)];
        read(|timeout| holder.index_page(range.clone()).timeout(timeout)).await
    };
    request.answer(page_of).await
}

/// Fails unless each store name leads all holders to the same database, and no two store names lead
/// to the same database.
pub(super) async fn compare(
    holders: &[ActorRef<Shard>],
    mut stores: BTreeSet<StoreName>,
) -> Result<(), ReadError> {
    stores.remove(&StoreName::Regions);
    let mut ids = BTreeMap::new();
    for store in &stores {
        let ask = |holder: ActorRef<Shard>| async move {
            read(|timeout| holder.database_id(store.to_string()).timeout(timeout)).await
        };
        let found: Vec<(DatabaseId, String)> =
            try_join_all(holders.iter().cloned().map(ask)).await?;
        let (id, node) = &found[0];
        if let Some((_, other)) = found.iter().find(|it| it.0 != *id) {
            return Err(ReadError::Store(format!(
                "{store} leads the nodes {node} and {other} to different databases; correct \
                 {}.url_file, and restart that node",
                store.section()
            )));
        }
        ids.insert(store, *id);
    }
    check_distinct(ids).map_err(ReadError::Store)
}

/// Returns the check for the new shards of a name on this node. They share one comparison, which
/// is repeated only until it has passed.
pub(super) fn for_new_shards(holders: Weak<[ActorRef<Shard>]>) -> DatabaseComparison {
    let last = Arc::new(Mutex::new(None::<(Result<(), SaveError>, Instant)>));
    Box::new(move |listed| {
        let (holders, last) = (holders.upgrade(), Arc::clone(&last));
        Box::pin(async move {
            let mut last = last.lock().await;
            if let Some((result, at)) = &*last
                && (result.is_ok() || at.elapsed() < FAILURE_LIFETIME)
            {
                return result.clone();
            }
            let compared = compare(&holders.ok_or(SaveError::InDoubt)?, listed).await;
            let result = compared.map_err(|error| match error {
                ReadError::Store(why) => SaveError::Failed(why),
                error => SaveError::Failed(error.to_string()),
            });
            *last = Some((result.clone(), Instant::now()));
            result
        })
    })
}
