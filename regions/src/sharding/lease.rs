//! The lease of one shard, and the leases of its actors, which end with it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate::durable::{Lease, Validity};
use quorate::host::SharedLog;

use crate::os::clock::ValidityCell;

/// The pause between two checks of a lease that has run out, but may still be renewed.
const LAPSE_RETRY: Duration = Duration::from_millis(100);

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
    pub(crate) fn new(granted: &Lease, cell: Arc<ValidityCell>, log: Arc<SharedLog>) -> Self {
        let ended = Revocation::default();
        let lease = granted.restricted(ended.clone());
        Self {
            lease,
            cell,
            ended,
            log,
        }
    }

    pub(crate) fn epoch(&self) -> u64 {
        self.lease.epoch()
    }

    /// Returns the lease for the shard's own actor, which must answer operators under any load.
    pub(super) fn of_shard(&self) -> Lease {
        let lease = self.lease.shared(&self.log, None);
        lease.never_frozen().with_admission(None)
    }

    /// Returns the lease that covers the actors of all keys.
    pub(super) fn of_keys(&self) -> Lease {
        self.lease.clone()
    }

    /// Returns the lease for the actor of a key, and the means to end it while the others go on.
    pub(super) fn of_key(&self, key: &str) -> (Lease, Arc<KeyValidity>) {
        let own = Arc::new(KeyValidity {
            cell: Arc::clone(&self.cell),
            shard: self.ended.clone(),
            is_ended: AtomicBool::new(false),
        });
        let lease = self.lease.shared(&self.log, Some(key));
        (lease.with_validity(Arc::clone(&own) as _), own)
    }

    /// Ends the leases of all actors with one atomic write. No actor has any output after that.
    pub(super) fn end(&self) {
        self.ended.set();
    }

    /// Returns whether [`end`](Self::end) was called.
    pub(super) fn has_ended(&self) -> bool {
        !self.ended.is_valid()
    }

    /// Returns whether the lease has ended or the shard is closed. When the lease has run out,
    /// waits until the singleton manager has ended or renewed it.
    pub(crate) async fn is_over(&self, is_closed: impl Fn() -> bool) -> bool {
        while !self.has_ended() && !is_closed() {
            if self.is_valid() {
                return false;
            }
            tokio::time::sleep(LAPSE_RETRY).await;
        }
        true
    }

    /// Returns whether the actors may act now. False is not final: the singleton manager may be
    /// about to publish a renewal.
    pub(crate) fn is_valid(&self) -> bool {
        !self.has_ended() && self.cell.is_valid()
    }
}

/// The validity of one key's actor: that of its shard, unless it is ended earlier.
pub(super) struct KeyValidity {
    cell: Arc<ValidityCell>,
    shard: Revocation,
    is_ended: AtomicBool,
}

impl KeyValidity {
    pub(super) fn end(&self) {
        self.is_ended.store(true, Ordering::Release);
    }
}

impl Validity for KeyValidity {
    fn is_valid(&self) -> bool {
        !self.was_ended() && self.cell.is_valid()
    }

    fn was_ended(&self) -> bool {
        self.is_ended.load(Ordering::Acquire) || self.shard.was_ended() || self.cell.was_ended()
    }
}

/// A flag that ends a lease before its time. Clones share the flag.
#[derive(Clone, Default)]
struct Revocation(Arc<AtomicBool>);

impl Revocation {
    fn set(&self) {
        self.0.store(true, Ordering::Release);
    }
}

impl Validity for Revocation {
    fn is_valid(&self) -> bool {
        !self.0.load(Ordering::Acquire)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;
    use crate::lease::{ClockRole, Drift};
    use crate::os::clock::HostClock;

    #[tokio::test(start_paused = true)]
    async fn a_lease_that_has_run_out_closes_the_shard_only_when_it_ends() {
        for ends in [false, true] {
            let cell = Arc::new(ValidityCell::default());
            let granted = Lease::new("jobs", 1, Arc::clone(&cell) as _);
            let log = Arc::new(SharedLog::new("jobs"));
            let lease = ShardLease::new(&granted, Arc::clone(&cell), log);
            let mut is_over = Box::pin(lease.is_over(|| false));
            assert_eq!((&mut is_over).now_or_never(), None);
            if ends {
                lease.end();
            } else {
                let (_, now) = HostClock::start(ClockRole::Holder, Drift::DEFAULT).read();
                cell.set_end(now, Duration::from_hours(1));
            }
            assert_eq!(is_over.await, ends);
        }
    }
}
