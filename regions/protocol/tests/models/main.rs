//! Models of the protocols. They run the state machines of a real node, without any node.
//!
//! - `formation`: a region and a cluster form only once.
//! - `lease_sim`: the lease protocol, in table tests, schedules and random walks.
//! - `record_sim`: the record protocol, in schedules and random walks.

#![cfg_attr(
    not(feature = "slow"),
    allow(unused, reason = "the slow tests use the rest of the helpers")
)]

pub mod formation;
pub mod lease_sim;
pub mod record_sim;

/// Returns how many of its seeds a model plays: all with the feature `slow`, and else a tenth.
const fn seed_count(all: u64) -> u64 {
    if cfg!(feature = "slow") {
        all
    } else {
        all.div_ceil(10)
    }
}
