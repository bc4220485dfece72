//! Runs actors under a lease: singletons, keyed actors, and the children of cluster supervisors.
//! The manager says when; no code here knows the manager.
//!
//! - `host`: starts and stops the actor of one singleton; `store` takes its saves.
//! - `shard`: a singleton that runs the `actors` of many keys under one `lease`. The manager sees a
//!   `hosted_shard`; other nodes ask through `client`. Its `gate` admits callers while it moves.
//! - `keyed`: starts an actor when its key is asked for, or its reminder is due.
//! - `children`: starts the actors in a saved list, and restarts them.
//! - `saved`: the records of a shard, and their moves between stores.
//! - `name`: the stores and problems of all shards of a name; `limits` bounds background work.
//! - `start_notes`: delays a singleton or a child whose start has taken the process down.
//! - `problems`: the keys that hang or fail, for the status; `key_action` mends one.
//! - `readers`: keeps shards on nodes that can read them; `shapes` tells which nodes can.

mod actors;
mod children;
#[cfg_attr(not(feature = "admin"), allow(dead_code, unused_imports))]
mod client;
mod gate;
mod host;
mod hosted_shard;
mod key_action;
mod keyed;
mod lease;
mod limits;
mod name;
mod problems;
mod readers;
mod saved;
mod shapes;
mod shard;
mod start_notes;
mod store;

pub(crate) use children::{ChildEntry, ChildrenFactory, MakeChild, UNKNOWN_ARGUMENTS};
#[cfg(feature = "admin")]
pub(crate) use client::NameUsage;
pub use client::{ForgetError, KeyCursor, ReadError};
pub(crate) use client::{NamedRecords, ask};
pub(crate) use host::{HostedSingleton, Obstacle, START_MAX, SingletonHost};
pub(crate) use hosted_shard::HostedShard;
pub(crate) use key_action::KeyAction;
pub(crate) use keyed::{KeyedFactory, MakeSpec, too_long};
pub(crate) use name::{HostedName, NodeStores};
pub(crate) use problems::{LeaseProblems, NodeProblems};
pub(crate) use saved::{ShapedBytes, stored};
pub use shapes::Shapes;
pub(crate) use shard::{
    KEY_BYTES_MAX, KeyAddress, OPEN_TIMEOUT, Opened, Refused, Shard, ShardFactory,
};
pub(crate) use start_notes::StartNotes;
pub(crate) use store::{LeaseStore, StoreRequest};
