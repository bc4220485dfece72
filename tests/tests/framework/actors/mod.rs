//! The life of one actor.
//!
//! - `lifecycle`, `idle`, `self_stop`, `race`: starts and ends.
//! - `lease`, `lease_lapse`: actors that hold a lease.
//! - `ticks`, `task_panic`: work beside the messages.

pub mod idle;
pub mod lease;
mod lease_lapse;
pub mod lifecycle;
pub mod race;
pub mod self_stop;
pub mod task_panic;
pub mod ticks;
