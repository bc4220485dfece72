//! The services that the records of a shard need from their node. The *marker* is the shard's own
//! saved state, which names the store that has the records. `mod.rs` defines the other terms.

use std::sync::Arc;
use std::time::Duration;

use quorate::durable::{SaveError, Storing};
use tokio::sync::Semaphore;

use crate::config::{Confinement, StoreName};
use crate::hosting::{LeaseProblems, Task};
use crate::persistence::{
    DatabaseId, IndexFunction, LeaseRows, ShardPresence, ShardStore, StoreClaim, StoreIdentity,
};
use crate::records::{Record, WallTime};

use super::migration::Marker;

/// The stores, the clock and the lease of one shard.
pub(crate) trait ShardBackend: Send + Sync + 'static {
    /// Returns the database for a shard without a marker, if the configuration lists `databases`
    /// for the shard's name (P4).
    fn first_database(&self) -> Storing<Option<StoreName>>;

    /// Returns the store for a shard without a marker, if `first_database` has chosen none. It
    /// waits for the first shard of the name, so that all shards get the same store.
    fn first_store(&self) -> Task<StoreName>;

    /// Returns the reason why `first_store` does not complete.
    fn why_no_store(&self) -> Task<SaveError>;

    /// Returns the store that this node's configuration names for the shard, or else the regions.
    fn named_store(&self) -> StoreName;

    /// Returns the reason why this node may not run a shard with this marker.
    fn refusal(&self, marker: &Marker) -> Option<String>;

    /// Prepares (*claims*) the store of a marker that is not saved yet. Returns the *identity* for
    /// that marker, a number that a database stores too, so that a wrong database is noticed.
    /// `known` is the identity in the present marker, if the shard has one.
    fn claim(&self, marker: &Marker, known: Option<StoreIdentity>) -> Storing<StoreIdentity>;

    /// Returns the regions to which this node's configuration confines a store.
    fn confinement(&self, store: &StoreName) -> Confinement;

    /// Returns whether a database knows the shard and has records of it; `None` if this node does
    /// not reach the database.
    fn presence(&self, store: &StoreName) -> Option<Storing<ShardPresence>>;

    /// Ends the claim on a database that has no records of the shard any more.
    fn release(&self, store: &StoreName, identity: StoreIdentity) -> Storing<()>;

    /// Fails if the shard, which has no marker, would start empty beside its data, or in the wrong
    /// country.
    fn check_new(&self, store: &StoreName) -> Storing<()>;

    /// Fails if one of the stores of a marker is an outdated database (P6), or another one than the
    /// other nodes reach (P7).
    fn check_database(&self, store: &StoreName, marker: &Marker) -> Storing<()>;

    /// Tells the databases of a marker of each other (P4). Returns the id of the marker's store, if
    /// that is a database.
    fn introduce(&self, marker: &Marker) -> Storing<Option<DatabaseId>>;

    /// Returns whether the shard may store and send what the previous release would misread.
    fn is_upgraded(&self) -> bool;

    /// Opens the shard in a store. Fails if the node's configuration does not describe the store.
    fn open(&self, store: &StoreName, claim: StoreClaim) -> Result<Arc<dyn ShardStore>, SaveError>;

    /// Opens the rows of the shard in a store.
    fn open_rows(
        &self,
        store: &StoreName,
        claim: StoreClaim,
    ) -> Result<Arc<dyn ShardStore>, SaveError>;

    /// Returns whether a database already has rows of the shard, left by a cluster that was lost.
    fn inherits_rows(&self, store: &StoreName) -> Storing<bool>;

    fn rows(&self) -> &LeaseRows;

    /// Returns the time for a save.
    fn now(&self) -> Task<WallTime>;

    /// Returns whether the clocks of a majority of the regions have passed this time (K12); `None`
    /// if that is not known.
    fn has_passed(&self, time: WallTime) -> Task<Option<bool>>;

    /// Returns the lifetime in the spec of a key.
    fn lifetime(&self, key: &str) -> Option<Duration>;

    /// Returns a key's state as JSON, as rendered by the spec of the key's actor.
    fn view(&self, key: &str, record: &Record) -> Option<String>;

    /// Returns whether other shards of the name may be in another database.
    fn has_several_databases(&self) -> bool {
        false
    }

    /// Returns the indexes that this holder keeps.
    fn indexes(&self) -> &[IndexFunction] {
        &[]
    }

    /// Returns the problems of the shard's keys.
    fn problems(&self) -> &LeaseProblems;

    fn is_lease_valid(&self) -> bool;

    /// Returns the permits for copying or deleting a key, which all shards of the node share.
    fn move_permits(&self) -> &Semaphore;
}
