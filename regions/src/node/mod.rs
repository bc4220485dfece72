//! One node of a cluster: starts its parts in order, and stops them.
//!
//! - `builder`, `cluster`: the types with which a user joins and leaves a cluster. `error` has the
//!   reasons why a node cannot join, and `main_error` prints the errors of `main`.
//! - `registrar`: makes the singletons and shards of the registered names. `in_cluster` gives
//!   actors refs to those names, and `locator` finds the singletons and shards of other regions.
//! - `workflows`: registers workflows.
//! - `program_types`: the registered types, for the schema check; `indexes` has the indexes.
//! - `confine`: the program's demand that the data of a place, such as `eu` in `carts@eu`, stays in
//!   the regions of that place.
//! - `runtime`: the threads, systems and tasks of a node; `connections` configures its sessions.
//! - `client`, `explorer`: a program outside of the cluster; `lookup` finds actors on a given node.
//! - `guard`: the parent process that releases a dead node's leases.
//!
//! A node runs three actor systems. This gives lease requests sessions of their own, and neither a
//! slow disk nor a starved runtime of the user can delay a renewal:
//!
//! | System | Thread | Contents |
//! | --- | --- | --- |
//! | `store` | its own | [`Voter`](crate::rpc::Voter), the region's replica, formation |
//! | `lease` | its own | [`SingletonManager`](crate::singleton::SingletonManager) and its endpoint |
//! | `app` | the user's runtime | the user's actors, including singletons |

mod builder;
mod client;
mod cluster;
mod confine;
mod connections;
mod error;
mod explorer;
mod guard;
mod in_cluster;
mod indexes;
mod locator;
mod lookup;
mod main_error;
mod program_types;
mod registrar;
mod runtime;
#[cfg(feature = "workflows")]
mod workflows;

pub use builder::ClusterBuilder;
pub use client::Client;
pub use cluster::{Cluster, ClusterEvents, ServeError, Stopping, WorkGuard};
pub use error::{ClientError, FindError, JoinError};
#[cfg(feature = "cli")]
pub(crate) use explorer::Explorer;
pub use guard::guard;
#[cfg(feature = "gateway")]
pub(crate) use in_cluster::NodeNames;
pub use in_cluster::{InCluster, InGroup, InPlace};
pub use main_error::MainError;
#[cfg(feature = "test-util")]
pub(crate) use runtime::JoinOptions;

#[cfg(feature = "cli")]
pub(crate) use self::error::no_inspector;
