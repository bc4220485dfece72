//! The supervisors that the framework provides.
//!
//! - `root_supervisor`, `partition_supervisor`, `tasks`: one kind of supervisor each.
//! - `pool`, `pool_busy_workers`, `pool_dead_workers`: worker pools.

pub mod partition_supervisor;
mod pool;
pub mod pool_busy_workers;
pub mod pool_dead_workers;
pub mod root_supervisor;
pub mod tasks;
