//! Tests of the crate `quorate-regions`.
//!
//! They are one program, because linking costs more than compiling them. They run side by side:
//! a test that needs the whole process calls [`run_alone`](tests::test_process::run_alone).

pub mod admin;
pub mod cluster;
pub mod cluster_events;
pub mod cluster_state;
pub mod cluster_supervisor;
pub mod config;
pub mod discovery;
pub mod distance;
mod dual_stack;
pub mod erasure;
pub mod failed_saves;
mod fatal_work;
pub mod formation;
pub mod full_disk;
pub mod groups;
pub mod guard;
mod hot_key;
pub mod identity;
pub mod in_cluster;
pub mod invoices;
pub mod keyed;
pub mod keyed_lifetimes;
pub mod keyed_records;
pub mod keyed_waking;
pub mod lease_sim;
pub mod lost_cluster;
pub mod lost_region;
pub mod operator;
pub mod overrun;
pub mod places;
pub mod planned_moves;
pub mod postgres;
pub mod process;
pub mod received_refs;
pub mod record_sim;
mod refs;
mod reminder_periods;
pub mod restored_disks;
pub mod serve;
pub mod shard_failures;
pub mod shard_upgrade;
pub mod singleton_reminders;
pub mod slow_machine;
pub mod stopped_actors;
pub mod store;
pub mod test_cluster;
pub mod upgrade;
pub mod waiting;
