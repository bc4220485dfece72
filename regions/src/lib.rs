//! A cluster for the actors of [`quorate`], in which they and their state survive the loss of a
//! region.
//!
//! These pages are the reference of the API. [The manual][manual] has a tutorial, the concepts, and
//! guides for developers and operators.
//!
//! [manual]: https://docs.rs/crate/quorate/latest/source/docs/README.md
//!
//! # An actor that survives its region
//!
//! A node [joins](ClusterBuilder::join) with a [`Config`] and the specs of its actors. It finds the
//! other nodes by DNS and forms a region with them; then the regions form a cluster. A
//! **singleton** runs on the one node that holds its **lease**, and its `#[autosaved]` field is
//! stored in the regions. When that node or its region is lost, the actor starts elsewhere from its
//! saved state.
//!
//! ```no_run
//! use quorate_regions::prelude::*;
//!
//! static TICKETS: Name<Tickets> = Name::new("tickets");
//!
//! #[message]
//! #[derive(Default)]
//! pub struct Series {
//!     last: u64,
//! }
//!
//! #[actor]
//! pub struct Tickets(#[autosaved] Series);
//!
//! #[actor]
//! impl Tickets {
//!     pub fn draw(&mut self) -> u64 {
//!         self.0.last += 1;
//!         self.0.last // is sent once a majority of the regions has it
//!     }
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let cluster = Cluster::builder(Config::load("regions.toml")?)
//!     .singleton(TICKETS, Tickets::spec())
//!     .join()
//!     .await?;
//! let tickets = cluster.singleton(TICKETS); // an ActorRef<Tickets>, wherever the actor runs
//! println!("ticket {}", tickets.draw().await?); // the ref follows when the actor moves
//! cluster.leave().await?;
//! # Ok(())
//! # }
//! ```
//!
//! # Kinds of actors
//!
//! [`ClusterBuilder`] registers the actors. The running [`Cluster`] returns their refs, as does
//! [`InCluster`] inside of an actor. A program outside of the cluster uses a [`Client`].
//!
//! - A **[singleton](ClusterBuilder::singleton)** is one actor under a name.
//! - **[Keyed actors](keyed)** are one actor for each key, such as a cart for each customer. A
//!   message starts its actor, and the keys are spread over the nodes.
//! - A **[`ClusterSupervisor`]** keeps its children running on some node, until they are stopped.
//! - A **[`Group`]** reaches the actors that have joined it, on all nodes.
//!
//! # Saved data and work
//!
//! Singletons, keyed actors and supervised children need no store of their own. Each run of a
//! method is a transaction, to which the method can add the parts of [`quorate::durable`]:
//!
//! - **[Tables](quorate::durable::Table)** hold ordered entries, for data that grows.
//! - **[Durable messages](quorate::Context::send)** reach another actor, also after all nodes were
//!   down.
//! - **[Effects](ClusterBuilder::effect)** do work outside of the program, at least once.
//! - **[Reminders](quorate::Context::remind)** come at their time, wherever the actor then runs.
//!
//! An **[`Index`](keyed::Index)** finds keyed actors by their saved state, and a
//! [subscription](quorate::streams) follows the events of an actor across its moves. To keep data
//! in your own database, see [`fencing`].
//!
//! # Running a cluster
//!
//! - [`config`] describes each key of `regions.toml`, and [`joining`] the failures of a start.
//! - [`serving`] runs a server beside the actors, and stops both in order.
//! - `gateway`, with the feature of that name, lets other languages call actors with JSON.
//! - [`operating`] has the status and the events of the cluster, and moves singletons.
//! - `testing`, with the feature `test-util`, runs a whole cluster inside of one test.
//!
//! A cluster can [begin with one region, and grow][regions]. Its saved data can be
//! [backed up and restored][backup], and the records of keyed actors can be [in PostgreSQL][sql].
//!
//! [regions]: https://docs.rs/crate/quorate/latest/source/docs/operate/regions.md
//! [backup]: https://docs.rs/crate/quorate/latest/source/docs/operate/backup.md
//! [sql]: https://docs.rs/crate/quorate/latest/source/docs/operate/postgres.md
//!
//! # Guarantees
//!
//! - **At most one instance acts at a time**, as long as no clock drifts by more than the
//!   configured bound. The holder stops before its lease ends, and its clocks keep counting while
//!   its machine is suspended. The regions wait longer than the lease lasts before they grant it
//!   again. The clocks of a virtual machine may not count the time for which its host pauses it. In
//!   that case, only a fence protects the data.
//! - **The epoch only grows** from one holder to the next. Every message and reply of a singleton
//!   carries the epoch, and a node drops any whose epoch is older than the newest that it has seen.
//!   A store that keeps a [`Fence`](fencing::Fence) refuses a late write, whatever the clocks do.
//! - **A majority is enough.** A global singleton needs a majority of the regions, and a regional
//!   singleton needs a majority of its region's voters. There is no leader among the regions.
//! - **A plain call or cast that may have been delivered is never sent again**. A call waits for
//!   the next holder, within its deadline, only while it is certain that no instance has handled
//!   it. Calls with [`once`](quorate::Request::once), durable messages, reminders and effects are
//!   repeated, so their code may run more than once.
//!
//! # Layers
//!
//! The protocols of leases, records, formation and placement are in the crate `quorate-protocol`.
//! Each module of this crate uses only those above it in this table.
//!
//! ```text
//! upgrade      the rules for nodes of other releases
//! config       regions.toml and the environment; reports all mistakes at once
//! discovery    addresses of a region's nodes, from DNS or from a list
//! os           clocks, random numbers, threads
//! access       the roles of people and programs that are no nodes; the audit log
//! replica      a region's replicated state: openraft on redb
//! rpc          calls between nodes and regions, carried by actors
//! certificates this node's certificates, and the check of the names in other nodes' certificates
//! cluster_time the cluster's time of day, from the wall clocks of a majority
//! controller   drives the life cycle of this node's region, from formation to removal
//! report       status, problems, history, and what a loss would stop                  pure
//! journal      the newest saves of this node, for an archive
//! hosting      runs one actor under one lease
//! persistence  the records of shards, in the regions or in PostgreSQL
//! sharding     keyed actors and supervised children, and the refs to them
//! singleton    decides which singletons and shards run on this node, and moves them   pure
//! groups       the members of groups on all nodes
//! json_reply   the reply of a method as JSON, for the command `quorate` and the gateway
//! workflow     async functions whose steps are saved, each run by a keyed actor
//! terminal     lines, tables and colours for the command
//! backup       backups and restores; only its `client` uses `admin` and `node`
//! admin        answers the requests of operators and of the command `quorate`
//! node         starts and stops all parts of a node; the types that a user holds
//! gateway      routes of HTTP that call actors with JSON, and their OpenAPI document
//! archive      copies the nodes' journals into an archive, and merges and reads that archive
//! cli          the command `quorate`
//! testing      a whole cluster inside of one test
//! ```
//!
//! *Pure* modules are state machines: they take the time and messages, and return commands. The
//! other modules carry the commands out, as does the folder `singleton/driver`. The modules
//! [`fencing`], [`joining`], [`keyed`], [`operating`] and [`serving`] only introduce and export
//! items of these layers.
//!
//! The manual follows [one lease][way] through these modules. Comments cite the rules of the
//! [lease protocol][leases] as `L1`, and those of the [record protocol][records] as `K1`.
//!
//! [way]: https://docs.rs/crate/quorate/latest/source/docs/internals/way-of-a-lease.md
//! [leases]: https://docs.rs/crate/quorate/latest/source/docs/internals/lease-protocol.md
//! [records]: https://docs.rs/crate/quorate/latest/source/docs/internals/record-protocol.md
//!
//! # Architecture invariants
//!
//! Each one is checked by a test in `tests/tests/tidy.rs`.
//!
//! - Only the folders `upgrade` know of other formats and releases.
//! - Pure modules take `now` and return commands. They read no clock, random source or socket.
//! - No lease depends on a wall clock. A node reads it only for reminders and lifetimes.
//! - Every queue has a bound, and there is no unsafe code.

#![forbid(unsafe_code)]

mod access;
#[cfg(feature = "admin")]
mod admin;
#[cfg(feature = "cli")]
mod archive;
#[cfg(feature = "admin")]
mod backup;
mod certificates;
#[cfg(feature = "cli")]
pub mod cli;
mod cluster_time;
pub mod config;
mod controller;
#[cfg(not(feature = "mutations"))]
#[allow(unreachable_pub, reason = "public only for the tests")]
mod discovery;
#[cfg(feature = "mutations")]
#[doc(hidden)]
pub mod discovery;
pub mod fencing;
#[cfg(feature = "gateway")]
pub mod gateway;
mod groups;
mod hosting;
pub mod joining;
#[cfg_attr(not(feature = "cli"), allow(dead_code, unused_imports))]
mod journal;
#[cfg(any(feature = "admin", feature = "gateway"))]
mod json_reply;
pub mod keyed;
mod node;
pub mod operating;
mod os;
mod persistence;
pub mod prelude;
#[cfg(not(feature = "mutations"))]
#[allow(unreachable_pub, reason = "public only for the tests")]
mod replica;
#[cfg(feature = "mutations")]
#[doc(hidden)]
pub mod replica;
mod report;
mod rpc;
pub mod serving;
mod sharding;
mod singleton;
#[cfg(feature = "cli")]
mod terminal;
#[cfg(feature = "test-util")]
pub mod testing;
mod upgrade;
#[cfg(feature = "workflows")]
mod workflow;
#[cfg(any(feature = "admin", feature = "workflows"))]
mod workflow_orders;
#[cfg(feature = "workflows")]
pub mod workflows;

use quorate_protocol::{backoff, format, formation, id, lease, mutations, placement, records};

pub use certificates::generate_secret;
pub use config::checked::Config;
pub use groups::{Group, GroupEvent, GroupEvents, GroupName};
pub use node::{
    Client, ClientError, Cluster, ClusterBuilder, FindError, InCluster, InGroup, InPlace,
    MainError, guard,
};
pub use sharding::{ClusterChild, ClusterSupervisor, StartChildError, StopChildError};
