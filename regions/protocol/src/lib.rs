//! The protocols of `quorate-regions`, as state machines that take the time and messages, and
//! return commands. They read no clock, random source or socket.
//!
//! This crate is a part of `quorate-regions`, which re-exports the few types that programs name.
//! All else changes with each release.
//!
//! Each module uses only those above it in this table.
//!
//! ```text
//! id           names and numbers that all modules share
//! mutations    the list of deliberate faults, which only the tests of the repository switch on
//! format       the version in front of every value on disk and between nodes
//! backoff      pauses that double up to a maximum
//! lease        the lease protocol: how a lease is granted, won and kept
//! records      the record protocol: how the regions store a record for each key
//! formation    how a region's voters, and then the regions, become one cluster
//! placement    which node tries for a singleton, and when
//! controller   the life cycle of a node's region, from formation to removal
//! ```
//!
//! Comments cite the rules of the [lease protocol][leases] as `L1`, and those of the
//! [record protocol][records] as `K1`. The models in `tests/models` check these rules.
//!
//! [leases]: https://docs.rs/crate/quorate/latest/source/docs/internals/lease-protocol.md
//! [records]: https://docs.rs/crate/quorate/latest/source/docs/internals/record-protocol.md

#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "only quorate-regions uses this crate")]

pub mod backoff;
pub mod controller;
pub mod format;
pub mod formation;
pub mod id;
pub mod lease;
pub mod mutations;
pub mod placement;
pub mod records;
