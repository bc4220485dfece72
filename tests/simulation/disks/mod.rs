//! Disks that lie or fail. No wrong value is served, and the status says what mends the node.
//!
//! - `notes`: the cluster of these tests, whose values are known at all times.
//! - `repairs`: directed scenarios for each rule of a repair, and their deliberate faults.
//! - `failures`: disks that are full or report errors.
//! - `sweep`: random damage at random places.

mod failures;
mod notes;
mod repairs;
#[cfg(feature = "slow")]
mod sweep;
