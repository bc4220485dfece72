//! The side of a shard in the comparison of databases with holders of 0.1.4, which `caller/upgrade`
//! carries out. The next release deletes this folder, and the methods `database_id` and
//! `index_page` of a shard.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use quorate::durable::{SaveError, Storing};

use crate::config::StoreName;
use crate::persistence::DatabaseId;

use super::name::HostedName;

/// Fails unless these databases are the same for all holders of a name.
pub(super) type DatabaseComparison = Box<dyn Fn(BTreeSet<StoreName>) -> Storing<()> + Send + Sync>;

/// The comparison of one name. It is set as soon as the refs of the holders exist, which is before
/// any shard opens.
pub(super) type ComparisonSlot = OnceLock<DatabaseComparison>;

/// Compares the databases for a new shard, for as long as a holder may run 0.1.4.
pub(super) async fn check_new_shard(
    name: &HostedName,
    listed: &[StoreName],
) -> Result<(), SaveError> {
    match name.compare_databases.get().filter(|_| !name.is_upgraded()) {
        Some(compare) => compare(listed.iter().cloned().collect()).await,
        None => Ok(()),
    }
}

/// Returns the id of the database that this node reaches under the name `store`, and the name of
/// this node. It does not wait for the shard's stores, because a new shard opens them only after
/// this answer.
pub(super) async fn database_id(
    name: &HostedName,
    store: &str,
) -> Result<(DatabaseId, String), SaveError> {
    let unknown = |_| SaveError::Failed(format!("no store is called {store:?}"));
    let (store, stores) = (store.parse().map_err(unknown)?, name.stores()?);
    Ok((stores.database(&store)?.id().await?, stores.node.clone()))
}
