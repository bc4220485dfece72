//! The bound on the background work of all shards of a node: *repairs*, which bring regions up to
//! date, and *sweeps*, which drop the rows of deleted keys.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// The most pages that a node repairs or sweeps at once. This bounds their memory, and the work
/// that a caller's save must wait behind in the log of a region.
const PERMITS_MAX: usize = 8;

/// Counts the permits in use by all shard holders of a node. Clones share the count. The count
/// guards no other memory, so relaxed ordering is enough.
#[derive(Debug, Clone, Default)]
pub struct RepairBudget(Arc<AtomicUsize>);

/// The right to work on one page at a time, until this value is dropped.
#[derive(Debug)]
pub(super) struct RepairPermit(RepairBudget);

impl RepairBudget {
    /// Returns a permit if one is free. A holder without one asks again at its next tick.
    pub(super) fn take(&self) -> Option<RepairPermit> {
        let taken = self.0.fetch_add(1, Ordering::Relaxed);
        let permit = RepairPermit(self.clone());
        (taken < PERMITS_MAX).then_some(permit)
    }
}

impl Drop for RepairPermit {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::Relaxed);
    }
}
