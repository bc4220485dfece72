//! Answers requests on the region's leader, and puts their writes into the Raft log.
//!
//! - `leases`, `records`, `changes`: the three kinds of requests.
//! - `proposals`: the queue in which operations on leases share an entry. Records have a queue of
//!   their own, so that a renewal never waits for them.

mod changes;
mod leases;
mod proposals;
mod records;

pub(super) use proposals::ProposalQueue;
pub use proposals::{ENTRY_BYTES_MAX, PROPOSALS_MAX};
pub(super) use records::RecordQueue;
