//! Runs actors under a lease: singletons, keyed actors, and the children of cluster supervisors.
//! The manager says when; no code here knows the manager.
//!
//! - `host`: starts and stops the actor of one singleton; `store` takes its saves.
//! - `shard`: a singleton that runs the `actors` of many keys under one `lease`.
//! - `keyed`: starts an actor when its key is asked for.
//! - `children`: starts the actors in a saved list, and restarts them.
//! - `states`: the saved states of all actors of a shard, as one state.
//! - `readers`: keeps shards on nodes that can read them; `shapes` tells which nodes can.

mod actors;
mod children;
mod host;
mod keyed;
mod lease;
mod readers;
mod shapes;
mod shard;
mod states;
mod store;

pub(crate) use children::{ChildEntry, ChildrenFactory, MakeChild, UNKNOWN_ARGUMENTS};
pub(crate) use host::{HostedSingleton, START_MAX, SingletonHost};
pub(crate) use keyed::{KeyedFactory, MakeSpec, too_long};
pub use shapes::Shapes;
pub(crate) use shard::{
    HostedShard, KEY_BYTES_MAX, KeyAddress, Opened, Refused, Shard, ShardFactory,
};
pub(crate) use states::ShapedBytes;
pub(crate) use store::{LeaseStore, StoreRequest};
