//! Benchmarks of messages within a process, and [between two systems](remote).
//!
//! A [group](groups) measures one thing, for each of the [frameworks]: Quorate, its peers (feature
//! `peers`), and a bare task with a channel. The latter is the lower bound for a framework on
//! tokio. A group is written once, against the traits in [`framework`]. The code of a framework
//! says how its users write an actor, and has no influence on what is timed.
//!
//! ```text
//!   groups      the measurements: how many actors, callers, tokens, threads
//!   runner      starts actors and callers, takes the time, compares the counts
//!   tally       the state of every measured actor, and the progress of a run
//!   framework   the traits that each framework implements, in frameworks/*
//!   host        the threads: a tokio runtime, or actix's system with its arbiters
//!   streams     a stream beside a channel, which the peers have no part in
//!   attached    a stream that feeds an actor, beside kameo's
//!   turns       ratios from short turns, in place of criterion
//!   counts      instructions and other counts, and their committed bounds
//!   figures     prints the figures that `README.md` publishes
//! ```
//!
//! The clock stops when the last message has been counted by its receiver, and each run asserts the
//! counts. So no framework can win by dropping work.

use tokio::runtime::{Builder, Runtime};

#[cfg(feature = "criterion")]
pub mod attached;
pub mod counts;
pub mod figures;
pub mod framework;
pub mod frameworks;
pub mod groups;
pub mod host;
#[cfg(feature = "criterion")]
pub mod remote;
pub mod runner;
#[cfg(feature = "criterion")]
pub mod streams;
pub mod tally;
pub mod turns;

/// The number of threads for messages within a process, unless a group has one.
pub const WORKERS: usize = 2;

/// The bound of every queue within a process, in messages. It is the default of Quorate's
/// mailboxes.
pub const QUEUE_MAX: usize = 1024;

/// Starts a runtime with this many worker threads.
///
/// # Panics
///
/// The system cannot start a thread.
pub fn runtime(workers: usize) -> Runtime {
    Builder::new_multi_thread()
        .worker_threads(workers)
        .enable_all()
        .build()
        .expect("a benchmark cannot run without its threads")
}
