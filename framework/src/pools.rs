//! A fixed number of workers, each lent to one caller at a time.
//!
//! An actor handles one message at a time. Use a pool when several equal actors should share the
//! work, or when a caller needs one of them for several calls in a row, as with a connection.
//!
//! [`Pool::spec`] makes the spec of a supervisor of such workers. The ref of the pool has the
//! methods of [`PoolHandle`]: [`checkout`](PoolHandle::checkout) lends a [`PooledWorker`], which
//! goes back when it is dropped. While all workers are lent, callers wait in their order, by
//! default up to [`POOL_WAITING_MAX`] of them. [`Pool`] has an example and the guarantees.
//!
//! To send each key to the same worker instead, use a
//! [`PartitionSupervisor`](crate::supervision::PartitionSupervisor).

pub use crate::supervision::pool::{
    POOL_WAITING_MAX, Pool, PoolError, PoolHandle, PoolStatus, PooledWorker,
};
