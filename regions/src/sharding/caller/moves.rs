//! Moves the shards of a name to other stores, after a check of their databases (P3).

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::{join_all, try_join_all};
use quorate::ActorRef;

use crate::config::StoreName;
use crate::persistence::{DatabaseId, MoveOrder, ShardStorage, check_distinct};
use crate::sharding::shard::Shard;

use super::error::ReadError;
use super::records::{NamedRecords, read};

impl NamedRecords {
    /// Begins the move of each shard that needs one, and returns those that have not arrived.
    /// After an error, other shards may be moving.
    pub(crate) async fn move_to(&self, order: &MoveOrder) -> Result<Vec<ShardStorage>, ReadError> {
        let store_of = |holder: ActorRef<Shard>| async move {
            let storage = read(|timeout| holder.storage().timeout(timeout)).await;
            storage.map(|it: ShardStorage| it.store)
        };
        let present = try_join_all(self.holders().iter().cloned().map(store_of)).await?;
        let targets = order.targets(&present);
        let stores: BTreeSet<_> = present.iter().flatten().chain(&targets).cloned().collect();
        if stores.iter().any(StoreName::is_named) && !present.iter().flatten().eq(&targets) {
            self.check_databases(stores).await?;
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

    /// Fails unless each name leads all holders to one database, and no two names to the same.
    /// Otherwise some shards would move, and no URL would be right for all of them afterwards.
    async fn check_databases(&self, mut stores: BTreeSet<StoreName>) -> Result<(), ReadError> {
        stores.remove(&StoreName::Regions);
        let mut ids = BTreeMap::new();
        for store in &stores {
            let ask = |holder: ActorRef<Shard>| async move {
                read(|timeout| holder.database_id(store.to_string()).timeout(timeout)).await
            };
            let found: Vec<DatabaseId> =
                try_join_all(self.holders().iter().cloned().map(ask)).await?;
            if found.iter().any(|it| *it != found[0]) {
                return Err(ReadError::Store(format!(
                    "{store} leads the nodes to different databases; correct {}.url_file",
                    store.section()
                )));
            }
            ids.insert(store, found[0]);
        }
        check_distinct(ids).map_err(ReadError::Store)
    }
}
