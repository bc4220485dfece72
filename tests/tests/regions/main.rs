//! Tests of the crate `quorate-regions`.
//!
//! They are one program, because linking costs more than compiling them. They run side by side:
//! a test that needs the whole process calls [`run_alone`](tests::test_process::run_alone).
//!
//! A test of a cluster runs in virtual time, by [`simulate`](tests::simulate), unless it needs the
//! kernel, processes, threads, the command `quorate`, HTTP or a database.

#![cfg_attr(
    not(feature = "slow"),
    allow(unused, reason = "the slow tests use the rest of the helpers")
)]

pub mod backup;
#[path = "../../released/backup_1/mod.rs"]
pub mod backup_1;
pub mod cluster;
#[cfg(feature = "slow")]
pub mod databases;
pub mod disks;
pub mod gateway;
pub mod joining;
pub mod keyed;
pub mod operator;
pub mod postgres;
pub mod process;
pub mod refs;
pub mod replica;
pub mod sharding;
pub mod singletons;
pub mod stores;

quorate::testing::simulation_hooks!();
