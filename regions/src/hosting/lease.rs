//! The lease of one shard, and the leases of its actors, which end with it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate::__private::SharedLog;
use quorate::{Lease, Validity};

use crate::os::clock::ValidityCell;

/// The lease of a shard on this node.
#[derive(Clone)]
pub(crate) struct ShardLease {
    lease: Lease,
    /// The time for which the regions have granted the lease.
    cell: Arc<ValidityCell>,
    ended: Revocation,
    log: Arc<SharedLog>,
}

impl ShardLease {
    pub(super) fn new(granted: &Lease, cell: Arc<ValidityCell>, log: Arc<SharedLog>) -> Self {
        let ended = Revocation::default();
        let lease = granted.restricted(ended.clone());
        Self {
            lease,
            cell,
            ended,
            log,
        }
    }

    pub(super) fn epoch(&self) -> u64 {
        self.lease.epoch()
    }

    /// Returns the lease for the shard's own actor.
    pub(super) fn of_shard(&self) -> Lease {
        self.lease.shared(&self.log, None)
    }

    /// Returns the lease for the actor of a key. `own` ends it while the other actors go on.
    pub(super) fn of_key(&self, key: &str, own: Revocation) -> Lease {
        self.lease.shared(&self.log, Some(key)).restricted(own)
    }

    /// Ends the leases of all actors with one write. No actor has an effect after that.
    pub(super) fn end(&self) {
        self.ended.set();
    }

    /// Returns whether [`end`](Self::end) was called.
    pub(super) fn has_ended(&self) -> bool {
        !self.ended.is_valid()
    }

    /// Returns whether the actors may act now. False is not final: the manager may be about to
    /// publish a renewal.
    pub(super) fn is_valid(&self) -> bool {
        !self.has_ended() && self.cell.is_valid()
    }
}

/// A flag that ends a lease before its time. Clones share the flag.
#[derive(Clone, Default)]
pub(super) struct Revocation(Arc<AtomicBool>);

impl Revocation {
    pub(super) fn set(&self) {
        self.0.store(true, Ordering::Release);
    }
}

impl Validity for Revocation {
    fn is_valid(&self) -> bool {
        !self.0.load(Ordering::Acquire)
    }
}
