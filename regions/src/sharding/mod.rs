//! Keyed actors and the children of cluster supervisors: many actors under the lease of one shard.
//!
//! - `shard`: a singleton that runs the `actors` of many keys under one `lease`. The singleton
//!   manager sees it as a `hosted_shard`. While the shard moves, its `start_filter` decides which
//!   callers may still start actors.
//! - `keyed`: starts an actor when its key is asked for, or its reminder is due.
//! - `children`: starts the actors in a saved list, and restarts them.
//! - `key_spec`: hides an actor's type from all of these, so that they are compiled only once.
//! - `key_store`: takes the saves of one actor; `key_action` carries out an operator's action on a
//!   key.
//! - `name`: the stores and problems of all shards of a name; `limits` bounds background work.
//! - `store_rules`: checks the stores that a name's shards use against this node's configuration.
//!   `agreement` compares them with the other nodes, and `renaming` notices a changed name.
//! - `backend`: gives the records of one shard the stores and the checks of this node.
//! - `eviction`: keeps the keyed actors of a node within their bound.
//! - `observed`: a small value that tasks can wait for.
//! - `courier_place`: bounds the memory of the tasks that deliver the unsent messages of keys whose
//!   actors do not run.
//! - `readers`: keeps shards on nodes that can decode their saved data.
//! - `shown_record`: a record as JSON, for an operator.
//! - `caller`: refs and requests to the shards, from any node.
//! - `index`: the indexes of keyed actors, as programs declare and read them.
//! - `upgrade`: compares the databases with holders of the previous release.

mod actors;
mod agreement;
mod backend;
#[cfg_attr(not(feature = "admin"), allow(dead_code, unused_imports))]
mod caller;
mod children;
mod courier_place;
mod eviction;
mod hosted_shard;
mod index;
mod key_action;
mod key_spec;
mod key_store;
mod keyed;
mod lease;
mod limits;
mod name;
mod observed;
mod readers;
mod renaming;
mod shard;
mod shown_record;
mod start_filter;
mod store_rules;
mod upgrade;

pub(crate) use self::agreement::{STORE_REPORTER, StoreAgreement, StoreReporter};
pub(crate) use self::renaming::check_not_renamed;
pub(crate) use self::store_rules::StoreRules;
#[cfg(feature = "admin")]
pub(crate) use caller::NameUsage;
pub use caller::{
    ClusterChild, ClusterSupervisor, ForgetError, KeyCursor, KeyedActors, Nearby, ReadError,
    StartChildError, StopChildError,
};
pub(crate) use caller::{
    InvalidName, KeyedName, NamedRecords, PlacedName, Places, RefNames, failing, intern,
};
pub(crate) use children::{ChildrenFactory, OlderArguments};
pub(crate) use eviction::RunningActors;
pub(crate) use hosted_shard::HostedShard;
pub use index::{Index, IndexError, IndexQuery, IndexRow};
#[cfg(feature = "admin")]
pub(crate) use key_action::KeyAction;
#[cfg(feature = "workflows")]
pub(crate) use key_store::KeyStore;
pub(crate) use keyed::{KeyedFactory, ShardWork};
pub(crate) use name::{HostedName, NodeStores};
#[cfg(any(feature = "admin", feature = "gateway"))]
pub(crate) use shard::KEY_BYTES_MAX;
#[cfg(any(test, feature = "admin"))]
pub(crate) use shard::Shard;
pub(crate) use shard::ShardFactory;
#[cfg(feature = "admin")]
pub(crate) use shown_record::ShownRecord;
