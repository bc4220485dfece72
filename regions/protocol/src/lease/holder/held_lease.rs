//! One lease: which regions have confirmed it under its epoch, and until when it is valid (L11).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::id::{Ballot, Epoch, RegionName};

use super::super::message::Seq;
use super::super::op::GrantTerms;
use super::super::time::Time;
use super::super::validity::{ValidityPeriod, valid_until};

/// A lease, from the moment when a quorum has granted it until its actor has stopped.
#[derive(Debug)]
pub(super) struct HeldLease {
    pub(super) terms: GrantTerms,
    /// Number of regions that must agree.
    pub(super) quorum: usize,
    pub(super) acks: BTreeMap<RegionName, RegionAck>,
    /// Regions that were ever sent an Accept of this epoch. Each of them is sent the Release.
    pub(super) asked: BTreeSet<RegionName>,
    /// The end of the validity that was granted under an older configuration. The lease lasts at
    /// least until then.
    carried_until: Option<Time>,
    until: Time,
    stop_budget: Duration,
    /// Whether the lease has expired. Then its actor is being dropped, and the epoch is never used
    /// again.
    pub(super) expired: bool,
    /// When the lease was won.
    pub(super) since: Time,
}

/// A region's acknowledgements for one lease.
#[derive(Debug, Default)]
pub(super) struct RegionAck {
    /// The holder's clock reading from just before it sent the newest request that the region has
    /// acknowledged for this grant.
    pub(super) sent: Option<Time>,
    /// The sequence number of the first request after the region last confirmed the grant. A
    /// refusal of an earlier request proves nothing, because it may predate the grant.
    pub(super) since: Seq,
    /// When to ask for the grant, if the region lacks it.
    pub(super) accept_at: Time,
}

impl HeldLease {
    /// Creates a lease without any acknowledgement.
    pub(super) fn new(now: Time, terms: GrantTerms, stop_budget: Duration) -> Self {
        let (acks, asked) = (BTreeMap::new(), BTreeSet::new());
        let (quorum, carried_until, until, expired) = (usize::MAX, None, Time::default(), false);
        Self {
            terms,
            quorum,
            acks,
            asked,
            carried_until,
            until,
            stop_budget,
            expired,
            since: now,
        }
    }

    pub(super) fn epoch(&self) -> Epoch {
        self.terms.epoch
    }

    pub(super) fn validity(&self) -> ValidityPeriod {
        ValidityPeriod {
            epoch: self.epoch(),
            until: self.until,
            stop_budget: self.stop_budget,
        }
    }

    pub(super) fn is_valid(&self, now: Time) -> bool {
        !self.expired && self.validity().is_valid(now)
    }

    /// Records that the region has the grant, according to the answer to a request sent at `sent`.
    /// `next` is the sequence number that the holder's next request will have.
    pub(super) fn confirm(&mut self, region: &RegionName, sent: Time, next: Seq) {
        if let Some(ack) = self.acks.get_mut(region) {
            ack.since = next;
        }
        self.extend(region, sent);
    }

    /// Records that the region extended the grant by a request sent at `sent`.
    pub(super) fn extend(&mut self, region: &RegionName, sent: Time) {
        if let Some(ack) = self.acks.get_mut(region) {
            ack.sent = ack.sent.max(Some(sent));
        }
        self.recompute_validity();
    }

    /// Schedules an Accept to the region for `now`. The Accept is sent only if the region lacks the
    /// grant.
    pub(super) fn ask_from(&mut self, now: Time, region: &RegionName) {
        if let Some(ack) = self.acks.get_mut(region) {
            ack.accept_at = now;
        }
    }

    /// Records that another process has the grant in this region, so that the region's earlier
    /// acknowledgements no longer count.
    pub(super) fn revoke(&mut self, region: &RegionName) {
        if let Some(ack) = self.acks.get_mut(region) {
            ack.sent = None;
        }
        self.recompute_validity();
    }

    /// Records that the region has a new store generation and so has lost its grants.
    pub(super) fn forget_region(&mut self, region: &RegionName) {
        self.carried_until = None;
        self.revoke(region);
    }

    /// Sets the regions that vote on this lease. Each region that has not confirmed the grant is
    /// sent an Accept from `accept_at` on.
    pub(super) fn set_voters<'a>(
        &mut self,
        accept_at: Time,
        voters: impl Iterator<Item = &'a RegionName>,
        quorum: usize,
    ) {
        self.quorum = quorum;
        let mut old = std::mem::take(&mut self.acks);
        for region in voters {
            let known = old.remove(region).unwrap_or_default();
            self.acks.insert(
                region.clone(),
                RegionAck {
                    sent: None,
                    accept_at,
                    ..known
                },
            );
        }
        self.recompute_validity();
    }

    /// Changes to the voters of another configuration. Answers under two configurations are never
    /// counted together.
    pub(super) fn change_voters<'a>(
        &mut self,
        now: Time,
        voters: impl Iterator<Item = &'a RegionName>,
        quorum: usize,
    ) {
        self.carried_until = Some(self.until);
        self.set_voters(now, voters, quorum);
    }

    /// Raises the ballot above one that a region has promised to another process. Returns the new
    /// ballot.
    pub(super) fn raise_ballot(&mut self, promised: Ballot) -> Ballot {
        self.terms.ballot = self.terms.ballot.max(promised.next());
        self.terms.ballot
    }

    fn recompute_validity(&mut self) {
        let sent = self.acks.values().filter_map(|ack| ack.sent);
        let counted = valid_until(sent, self.quorum, self.terms.term, self.stop_budget);
        self.until = counted.max(self.carried_until).unwrap_or_default();
    }
}
