//! Refuses a whole database if it lacks confirmed writes of any shard (P6). Its other shards would
//! otherwise take saves, which would be lost when the operator returns to the right database.

use std::sync::Weak;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate::durable::SaveError;

use crate::config::StoreName;
use crate::id::{name_of, short};
use crate::sharding::name::NodeStores;

use super::StoreAgreement;
use super::shared_check::SharedCheck;

/// The check of one database. A node repeats it only until it has passed.
#[derive(Default)]
pub(super) struct UpToDate {
    has_passed: AtomicBool,
    check: SharedCheck<()>,
}

impl StoreAgreement {
    pub(in crate::sharding) async fn check_up_to_date(
        &self,
        store: &StoreName,
        node: &Weak<NodeStores>,
    ) -> Result<(), SaveError> {
        let state = self.databases.get(store).map(|it| &it.up_to_date);
        // Relaxed: the flag guards no other memory.
        let Some(state) = state.filter(|it| !it.has_passed.load(Ordering::Relaxed)) else {
            return Ok(());
        };
        let check = async {
            let shards = node.upgrade().map(|it| it.shards_in(store));
            let behind = (self.stores.database(store)?).first_behind(shards.unwrap_or_default());
            let Some(shard) = behind.await? else {
                state.has_passed.store(true, Ordering::Relaxed);
                return Ok(());
            };
            let name = name_of(&shard);
            Err(SaveError::Failed(format!(
                "the database {store} has lost commits of {name}, so it may be an outdated copy; {}",
                store.remedy_for_loss(short(&name))
            )))
        };
        state.check.run((), check).await
    }
}
