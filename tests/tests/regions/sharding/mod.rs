//! Shards of keyed actors and of supervised children: their places, moves, failures and upgrades.

mod changed_types;
mod durable_sends;
pub mod failures;
pub mod places;
pub mod planned_moves;
pub mod rows;
pub mod supervisor;
pub mod upgrade;
