//! Fencing tokens: they say under which lease a message or a reply was sent.
//!
//! Each request and each reply of an actor with a [`Lease`](crate::durable::Lease) carries the
//! token of that lease: the singleton and its epoch. A system remembers the highest epoch of each
//! singleton that it has heard from. It rejects anything that comes with a lower epoch: the message
//! is not handled, and the reply does not reach its caller. Epochs of different singletons are
//! never compared. A cast is checked when it arrives, and then only against the messages that
//! [its receiver](crate::header::senders) has handled, so that a move of its sender does not lose
//! it.
//!
//! The table lives in memory. A receiver whose state outlives its process must store the highest
//! epoch beside that state.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use crate::message::shape;
use crate::runtime::lock::RwLock;
use crate::runtime::log_limiter::LogLimiter;

/// The most singletons whose epochs one system remembers. Messages of further singletons are all
/// accepted, and a warning is logged.
pub(crate) const SINGLETONS_MAX: usize = 1 << 16;

/// The lease under which a message or a reply was sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct FencingToken {
    /// The hash of the singleton's name. 0 for a sender without a lease.
    pub(crate) singleton: u64,
    /// The epoch of the lease. 0 for a sender without a lease.
    pub(crate) epoch: u64,
}

impl FencingToken {
    /// The token of a sender without a lease.
    pub(crate) const NONE: Self = Self {
        singleton: 0,
        epoch: 0,
    };

    pub(crate) fn new(singleton: &str, epoch: u64) -> Self {
        Self {
            singleton: shape::text(shape::start("singleton"), singleton),
            epoch,
        }
    }
}

/// The highest epoch of each singleton that a system has heard from.
#[derive(Debug, Default)]
pub(crate) struct FencingTable {
    epochs: RwLock<BTreeMap<u64, u64>>,
    not_remembered: LogLimiter,
}

impl FencingTable {
    /// Records a token. Returns false when a higher epoch of its singleton was seen before.
    #[inline]
    pub(crate) fn admit(&self, token: FencingToken) -> bool {
        token == FencingToken::NONE || self.admit_epoch(token)
    }

    fn admit_epoch(&self, token: FencingToken) -> bool {
        let FencingToken { singleton, epoch } = token;
        match self.highest(singleton) {
            Some(highest) if epoch == highest => return true,
            Some(highest) if epoch < highest => return false,
            Some(_) | None => {}
        }
        let mut epochs = self.epochs.write();
        let known = epochs.len();
        match epochs.entry(singleton) {
            // Compares again: another thread may have changed the entry between the two locks.
            Entry::Occupied(mut highest) => {
                let admitted = epoch >= *highest.get();
                if admitted {
                    highest.insert(epoch);
                }
                admitted
            }
            Entry::Vacant(entry) if known < SINGLETONS_MAX => {
                entry.insert(epoch);
                true
            }
            Entry::Vacant(_) => {
                if let Some(last_10s) = self.not_remembered.count() {
                    tracing::warn!(
                        target: "quorate::fencing", last_10s, singletons = known,
                        "too many singletons: messages of earlier holders of this one are not rejected"
                    );
                }
                true
            }
        }
    }

    /// Returns true when a higher epoch of the token's singleton has been seen.
    pub(crate) fn is_superseded(&self, token: FencingToken) -> bool {
        token != FencingToken::NONE
            && self
                .highest(token.singleton)
                .is_some_and(|highest| token.epoch < highest)
    }

    fn highest(&self, singleton: u64) -> Option<u64> {
        let epochs = self.epochs.read();
        epochs.get(&singleton).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lower_epoch_is_not_admitted_after_a_higher_one() {
        let table = FencingTable::default();
        let admitted =
            [3, 3, 5, 4, 5, 3, 6].map(|epoch| table.admit(FencingToken::new("billing", epoch)));
        assert_eq!(admitted, [true, true, true, false, true, false, true]);
        assert!(table.is_superseded(FencingToken::new("billing", 5)));
        assert!(!table.is_superseded(FencingToken::new("billing", 6)));
    }

    #[test]
    fn epochs_of_different_singletons_are_not_compared() {
        let table = FencingTable::default();
        assert!(table.admit(FencingToken::new("billing", 9)));
        assert!(table.admit(FencingToken::new("shipping", 1)));
    }

    #[test]
    fn a_sender_without_a_lease_is_always_admitted() {
        let table = FencingTable::default();
        assert!(table.admit(FencingToken::new("billing", 9)));
        assert!(table.admit(FencingToken::NONE));
        assert!(!table.is_superseded(FencingToken::NONE));
    }

    #[test]
    fn beyond_the_bound_new_singletons_are_admitted_and_known_ones_remembered() {
        let table = FencingTable::default();
        for singleton in 1..=SINGLETONS_MAX as u64 + 1 {
            assert!(table.admit(FencingToken {
                singleton,
                epoch: 2
            }));
        }
        assert!(
            !table.admit(FencingToken {
                singleton: 1,
                epoch: 1
            }),
            "an epoch within the bound is remembered"
        );
        let beyond = SINGLETONS_MAX as u64 + 1;
        assert!(table.admit(FencingToken {
            singleton: beyond,
            epoch: 1
        }));
    }
}
