//! Answers of regions: which leases they extend, and which requests must follow (L7, L11, L12).

use crate::id::{Epoch, RegionName, ResourceId, SingletonScope, StoreGeneration};

use super::super::digest::GrantsDigest;
use super::super::message::{RequestKind, Seq};
use super::super::op::{Outcome, Refusal};
use super::super::time::Time;
use super::held_lease::HeldLease;
use super::region_progress::{GenerationCheck, SentKind, SentRequest};
use super::{Holder, HolderCommand};
use crate::mutations::Mutation;

impl Holder {
    pub(super) fn handle_outcome(
        &mut self,
        now: Time,
        region: &RegionName,
        seq: Seq,
        sent: SentRequest,
        outcome: Outcome,
    ) {
        match (sent.kind, outcome) {
            (SentKind::Renew, Outcome::Renewed(digest)) => {
                self.renewed(now, region, sent.at, digest);
            }
            (SentKind::List, Outcome::Listed(grants)) => {
                if let Some(progress) = self.regions.get_mut(region) {
                    progress.grants = grants.into_iter().collect();
                    progress.is_list_due = false;
                }
                for lease in self.leases.values_mut() {
                    lease.ask_from(now, region);
                }
                self.grants_extended(now, region, sent.at);
            }
            (SentKind::Accept(resource, epoch), Outcome::Accepted { .. }) => {
                self.confirmed(now, region, sent.at, &resource, epoch);
            }
            (
                SentKind::Accept(resource, epoch),
                Outcome::Refused(Refusal::BallotTooLow { promised }),
            ) => {
                // Only a holder whose lease is valid now may raise its ballot. The epoch stays
                // (L12).
                if let Some(lease) = self.valid_lease(now, &resource, epoch) {
                    let ballot = lease.raise_ballot(promised);
                    lease.ask_from(now, region);
                    self.record_ballot(&resource, ballot);
                }
            }
            (SentKind::Accept(resource, epoch), Outcome::Refused(Refusal::Held { .. })) => {
                // Another process has the grant. If the region confirmed the grant to this process
                // before this request was sent, it has lost its state since, and its earlier
                // answers no longer count (L12).
                if let Some(lease) = self.valid_lease(now, &resource, epoch)
                    && lease.acks.get(region).is_some_and(|ack| ack.since <= seq)
                {
                    lease.revoke(region);
                    self.expire_leases(now);
                }
            }
            (SentKind::Accept(resource, epoch), Outcome::Refused(Refusal::OtherEpoch(own)))
                if own < epoch =>
            {
                self.release_in_region(now, region, &resource, own);
            }
            (SentKind::Accept(resource, epoch), Outcome::Refused(Refusal::ScopeConflict(_))) => {
                self.send_learn_scope(now, region, &resource, epoch);
            }
            (SentKind::Config, Outcome::ConfigActive) => {
                if let Some(progress) = self.regions.get_mut(region) {
                    progress.renew_at = now;
                }
                for lease in self.leases.values_mut() {
                    lease.ask_from(now, region);
                }
            }
            (_, Outcome::Refused(Refusal::OutdatedConfig(newer_config))) => {
                self.adopt_config(now, *newer_config);
            }
            (_, Outcome::Refused(Refusal::UnknownConfig(older))) => {
                self.send_config(now, region, older);
            }
            _ => {}
        }
    }

    /// Handles the answer to a renewal that was sent at `sent`. The renewal counts only if `digest`
    /// matches the grants that the holder knows from the region's earlier answers. Otherwise the
    /// holder asks for a list of the grants.
    fn renewed(&mut self, now: Time, region: &RegionName, sent: Time, digest: GrantsDigest) {
        let everything = Mutation::RenewalExtendsEverything.is_planted();
        let Some(progress) = self.regions.get_mut(region) else {
            return;
        };
        let grants = progress
            .grants
            .iter()
            .map(|(resource, epoch)| (resource, *epoch));
        if everything {
            for lease in self.leases.values_mut().filter(|lease| !lease.expired) {
                lease.extend(region, sent);
            }
        } else if grants.collect::<GrantsDigest>() == digest {
            self.grants_extended(now, region, sent);
        } else {
            (progress.is_list_due, progress.renew_at) = (true, now);
        }
    }

    /// Extends the leases whose grants the region has, and releases the grants that belong to no
    /// lease.
    fn grants_extended(&mut self, now: Time, region: &RegionName, sent: Time) {
        let Some(progress) = self.regions.get(region) else {
            return;
        };
        let next = Seq(self.next_seq + 1);
        let mut unused = Vec::new();
        for (resource, epoch) in &progress.grants {
            let lease = self.leases.get_mut(resource);
            // The region may have made the grant for an attempt that has not ended.
            let is_attempting = self
                .attempts
                .get(resource)
                .is_some_and(|used_ballot| epoch.ballot() > *used_ballot)
                && !Mutation::ReleasesGrantsOfAttempts.is_planted();
            match lease.filter(|lease| lease.epoch() == *epoch) {
                Some(lease) if !lease.expired => lease.confirm(region, sent, next),
                Some(_) => {}
                None if is_attempting => {}
                None => unused.push((resource.clone(), *epoch)),
            }
        }
        for (resource, epoch) in unused {
            self.release_in_region(now, region, &resource, epoch);
        }
    }

    /// Records that the region has accepted this grant, by a request sent at `sent`.
    pub(super) fn confirmed(
        &mut self,
        now: Time,
        region: &RegionName,
        sent: Time,
        resource: &ResourceId,
        epoch: Epoch,
    ) {
        let next = Seq(self.next_seq + 1);
        if let Some(progress) = self.regions.get_mut(region) {
            progress.grants.insert(resource.clone(), epoch);
        }
        if let Some(lease) = self.valid_lease(now, resource, epoch) {
            lease.confirm(region, sent, next);
        }
    }

    /// Records the store generation that an answer carries. A new generation means that the region
    /// has started afresh and has lost its grants. Returns false if the answer is older than the
    /// region's current generation.
    pub(super) fn observe_generation(
        &mut self,
        now: Time,
        region: &RegionName,
        seq: Seq,
        generation: StoreGeneration,
    ) -> bool {
        let Some(progress) = self.regions.get_mut(region) else {
            return false;
        };
        let check = progress.observe_generation(seq, generation);
        if check == GenerationCheck::New {
            for lease in self.leases.values_mut() {
                lease.ask_from(now, region);
                lease.forget_region(region);
            }
            self.expire_leases(now);
        }
        check != GenerationCheck::Stale
    }

    /// Tells a region that a majority of regions has recorded the name as global. This process
    /// knows that because it has a valid global lease for the name.
    fn send_learn_scope(
        &mut self,
        now: Time,
        region: &RegionName,
        resource: &ResourceId,
        epoch: Epoch,
    ) {
        let Some(kind) = resource
            .scope
            .kind()
            .filter(|kind| *kind == SingletonScope::Global)
        else {
            return;
        };
        if self.valid_lease(now, resource, epoch).is_some()
            && let Some(request) =
                self.request(region, RequestKind::LearnScope(resource.name.clone(), kind))
        {
            let region = region.clone();
            self.commands
                .push_back(HolderCommand::Send { region, request });
        }
    }

    fn valid_lease(
        &mut self,
        now: Time,
        resource: &ResourceId,
        epoch: Epoch,
    ) -> Option<&mut HeldLease> {
        self.leases
            .get_mut(resource)
            .filter(|lease| lease.epoch() == epoch && lease.is_valid(now))
    }
}
