//! The state to which a replica applies log entries: the region's acceptor, which decides about
//! leases, and the *apply times*, at which this replica has applied each grant and renewal.

use std::io;

use crate::format::{self, FormatVersion};
use crate::lease::{Acceptor, ApplyTimes, ChangeState, Decision, Op, Outcome, Request, Time};

use super::upgrade;

/// The replicated acceptor and the apply times of this replica. Only the acceptor is part of a
/// snapshot.
#[derive(Default)]
pub(super) struct RegionState {
    pub(super) acceptor: Acceptor,
    pub(super) apply_times: ApplyTimes,
}

impl RegionState {
    /// Applies the entry at `index`, and notes `now` as the apply time of its grants and renewals.
    pub(super) fn apply(&mut self, index: u64, ops: &[Op], now: Time) -> Vec<Outcome> {
        let outcomes = self.acceptor.apply(index, ops);
        self.apply_times
            .record(now, &self.acceptor, index, ops, &outcomes);
        outcomes
    }

    pub(super) fn decide(&mut self, request: &Request, now: Time) -> Decision {
        self.apply_times.decide(&self.acceptor, now, request)
    }

    /// Encodes an acceptor for a snapshot.
    pub(super) fn snapshot(version: FormatVersion, acceptor: &Acceptor) -> io::Result<Vec<u8>> {
        format::encode(version, &(acceptor, acceptor.change_state())).map_err(io::Error::other)
    }

    /// Restores the state from a snapshot. All of its grants count as applied `now`.
    pub(super) fn restore(bytes: &[u8], now: Time) -> io::Result<Self> {
        let decoded = upgrade::read_old_snapshot(bytes).unwrap_or_else(|| {
            let (_, (acceptor, changes)) = format::decode::<(Acceptor, ChangeState)>(bytes)?;
            Ok(acceptor.with_change_state(changes))
        });
        let acceptor: Acceptor = decoded.map_err(|error| {
            io::Error::new(
                io::ErrorKind::InvalidData,
                format!("the snapshot of the region's state cannot be read: {error}"),
            )
        })?;
        let mut apply_times = ApplyTimes::default();
        apply_times.reset(now, &acceptor);
        Ok(Self {
            acceptor,
            apply_times,
        })
    }
}
