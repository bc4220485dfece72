//! Tests of a region's replicas, three of them in one process. Each replica has its own disk,
//! and the links between them can be cut.
//!
//! No test waits for a fixed time. Each waits for a state, with a timeout that is reached only when
//! a promise is broken.

mod region;

#[cfg(feature = "slow")]
mod compaction;
mod directory;
mod engine_log;
mod faults;
mod group;
mod learners;
mod log;
mod lost_entries;
mod marks;
mod records;
