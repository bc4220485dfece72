//! One node of a cluster: starts its parts in order, and stops them.
//!
//! - `builder`, `cluster`: the types with which a user joins and leaves a cluster; `error` lists
//!   the reasons why a node cannot join.
//! - `events`: tells the program which nodes and regions come and go.
//! - `keyed`: refs to actors that are found by a key; `supervisor` starts and stops actors anywhere
//!   in the cluster, and `arguments` reads their saved arguments.
//! - `key_lookup`: leads the ref of one key to its actor.
//! - `known_keys`: remembers where the actors of keys run; `keyed_records` reads their states.
//! - `places`: the places of a name; `registrar` makes the shards of each, and `locator` finds
//!   those of other regions and for clients.
//! - `in_cluster`: gives actors the refs that the cluster has.
//! - `ref_names`: the names with which refs are sent and saved.
//! - `admin`: starts the answers over HTTP.
//! - `client`: a program outside of the cluster; `lookup` finds actors for both.
//! - `runtime`: creates and connects the threads, systems and tasks of a node; `data_dir` opens its
//!   disk, and `settings` reads its configuration.
//! - `connections`: the settings of its sessions with other nodes; `options` has the settings
//!   that no file has.
//! - `warming`: opens the sessions that a move will need.
//! - `identity`: the certificates of this node, and the check of the others' names.
//! - `group`, `group_calls`, `group_leader`: the task that forms the region's Raft group and the
//!   cluster. `recovery` is its part when disks went back in time, and `settling` when the set of
//!   regions changes. `known_regions` tells the other parts of such a change.
//! - `guard`: the parent process that releases a dead node's leases.
//! - `run`: runs a node until a signal arrives, and `serve` beside a server. `stopping` tells the
//!   program's own tasks of the end.
//! - `main_error`: prints the errors of `main`.
//! - `waiting`: says what a node still waits for.
//!
//! A node runs three systems. So lease requests have sessions of their own, and neither a slow disk
//! nor a starved runtime of the user delays a renewal:
//!
//! | System | Thread | Contents |
//! | --- | --- | --- |
//! | `store` | its own | [`Voter`](crate::rpc::Voter), the region's replica, formation |
//! | `lease` | its own | [`SingletonManager`](crate::singleton::SingletonManager) and its endpoint |
//! | `app` | the user's runtime | the user's actors, including singletons |

mod admin;
mod builder;
mod client;
mod cluster;
mod connections;
mod data_dir;
mod error;
mod events;
mod explorer;
mod guard;
mod in_cluster;
mod known_regions;
mod locator;
mod lookup;
mod main_error;
mod meaning;
mod options;
mod registrar;
mod run;
mod runtime;
mod serve;
mod settings;
mod stopping;
mod waiting;
mod warming;

pub use builder::ClusterBuilder;
pub use client::Client;
pub use cluster::Cluster;
pub use error::{ClientError, FindError, JoinError};
pub use events::ClusterEvents;
#[cfg(feature = "cli")]
pub(crate) use explorer::Explorer;
pub use guard::guard;
pub use in_cluster::{InCluster, InGroup, InPlace};
pub use main_error::MainError;
#[cfg(feature = "test-util")]
pub(crate) use options::JoinOptions;
pub use serve::ServeError;
pub use stopping::{Stopping, WorkGuard};
