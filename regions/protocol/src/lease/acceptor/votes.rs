//! Promise, Accept, Release and Remove: the operations that change a promised ballot or a grant
//! (L5, L6, L8, L9).

use std::collections::BTreeSet;

use crate::id::{Ballot, ConfigVersion, Epoch, ProcessId, ResourceId};

use super::super::op::{
    BALLOT_GAP_MAX, ExpiryEvidence, GrantTerms, LOCK_DELAY_MAX, OpIndex, Outcome, RESOURCES_MAX,
    Refusal,
};
use super::{Acceptor, Grant, HolderState, ResourceState};
use crate::mutations::Mutation;

impl Acceptor {
    /// Promises `ballot` and clears an expired grant. Returns the process whose grant was cleared.
    pub(super) fn promise(
        &mut self,
        process: ProcessId,
        resource: &ResourceId,
        ballot: Ballot,
        evidence: Option<ExpiryEvidence>,
    ) -> Result<Option<ProcessId>, Refusal> {
        let promised = self.promised(resource);
        if promised == ballot
            && self
                .resources
                .get(resource)
                .is_some_and(|state| state.promised_to == Some(process))
        {
            return Ok(None);
        }
        if ballot <= promised {
            return Err(Refusal::BallotTooLow { promised });
        }
        self.check_ballot(ballot)?;
        let grant = self.grant(resource).copied();
        let others = grant.filter(|grant| grant.process != process);
        if others.is_some_and(|grant| !Self::is_current(evidence, self.evidence(&grant))) {
            return Err(Refusal::StaleEvidence);
        }
        self.resource_mut(resource)?;
        if let Some(grant) = grant {
            self.clear(resource, &grant);
        }
        let state = self.resource_mut(resource)?;
        (state.promised, state.promised_to, state.removed) = (ballot, Some(process), false);
        self.highest_ballot = self.highest_ballot.max(ballot);
        Ok(others.map(|grant| grant.process))
    }

    /// Refuses a ballot that was promised or granted to another process, if the resource has no
    /// grant now. Closing a name for a change of its scope clears grants without raising the
    /// promised ballot, so an Accept that skips the Prepare could otherwise reuse the last holder's
    /// epoch (L43).
    ///
    /// The check runs before the Accept is proposed, and not when it is applied, because replicas
    /// of older releases must get the same result from each log entry.
    pub(in super::super) fn check_unused(
        &self,
        process: ProcessId,
        resource: &ResourceId,
        ballot: Ballot,
    ) -> Result<(), Refusal> {
        let free = self
            .resources
            .get(resource)
            .filter(|it| it.grant.is_none() && it.promised == ballot);
        match free.and_then(|it| it.promised_to) {
            Some(other) if other != process => Err(Refusal::BallotTooLow { promised: ballot }),
            _ => Ok(()),
        }
    }

    pub(super) fn accept(
        &mut self,
        index: OpIndex,
        process: ProcessId,
        resource: &ResourceId,
        terms: &GrantTerms,
    ) -> Result<(), Refusal> {
        let GrantTerms {
            ballot,
            epoch,
            term,
            lock_delay,
        } = *terms;
        let formed = self.formed.as_ref().ok_or(Refusal::NotFormed)?;
        if term > formed.config.term_max || lock_delay > LOCK_DELAY_MAX {
            return Err(Refusal::TermTooLong);
        }
        if epoch.ballot() > ballot {
            return Err(Refusal::EpochTooHigh);
        }
        let promised = self.promised(resource);
        if ballot < promised {
            return Err(Refusal::BallotTooLow { promised });
        }
        self.check_ballot(ballot)?;
        match self.grant(resource) {
            Some(grant) if grant.process != process => {
                return Err(Refusal::Held {
                    process: grant.process,
                    epoch: grant.epoch,
                });
            }
            Some(grant) if grant.epoch != epoch => return Err(Refusal::OtherEpoch(grant.epoch)),
            Some(grant) if (grant.term, grant.lock_delay) != (term, lock_delay) => {
                return Err(Refusal::TermsChanged);
            }
            _ => {}
        }
        self.resource_mut(resource)?;
        self.record_scope(resource);
        let state = self.resource_mut(resource)?;
        (state.promised, state.promised_to) = (ballot, Some(process));
        state.grant = Some(Grant {
            process,
            epoch,
            term,
            lock_delay,
            granted: index,
        });
        self.highest_ballot = self.highest_ballot.max(ballot);
        let fresh = || HolderState {
            renewed: None,
            held: BTreeSet::new(),
            record: None,
        };
        let holder = self.holders.entry(process).or_insert_with(fresh);
        holder.held.insert(resource.clone());
        Ok(())
    }

    pub(super) fn release(
        &mut self,
        process: ProcessId,
        resource: &ResourceId,
        epoch: Epoch,
        highest_ballot: Ballot,
    ) -> Result<Outcome, Refusal> {
        self.check_gap(highest_ballot)?;
        let given = self
            .grant(resource)
            .copied()
            .filter(|grant| grant.process == process && grant.epoch <= epoch);
        let state = self.resource_mut(resource)?;
        if state.promised < highest_ballot.next() {
            (state.promised, state.promised_to) = (highest_ballot.next(), None);
            self.highest_ballot = self.highest_ballot.max(highest_ballot.next());
        }
        if let Some(grant) = given {
            self.clear(resource, &grant);
            self.forget_removed(resource);
        }
        Ok(Outcome::Released {
            cleared: given.is_some(),
        })
    }

    /// Releases the grants of a dead process. Those with a lock-delay stay until they expire: that
    /// additional wait protects an outside store from writes of the dead process that are still on
    /// their way.
    pub(super) fn release_dead(
        &mut self,
        process: ProcessId,
        dead: ProcessId,
    ) -> Result<Outcome, Refusal> {
        if !dead.is_of_the_node_of(process) || dead == process {
            return Err(Refusal::NotOwnNode);
        }
        let held = self.holders.get(&dead).map(|holder| holder.held.clone());
        let mut has_cleared = false;
        for resource in held.unwrap_or_default() {
            let grant = self.grant(&resource).copied();
            if let Some(grant) = grant.filter(|grant| grant.lock_delay.is_zero()) {
                self.release(dead, &resource, grant.epoch, self.promised(&resource))?;
                has_cleared = true;
            }
        }
        Ok(Outcome::Released {
            cleared: has_cleared,
        })
    }

    pub(super) fn remove(&mut self, resource: &ResourceId) -> Outcome {
        if let Some(state) = self.resources.get_mut(resource) {
            state.removed = true;
            self.floor = self.floor.max(state.promised);
            self.forget_removed(resource);
        } else {
            self.forget_scope(resource);
        }
        Outcome::Removed
    }

    /// Deletes a resource that is marked as removed and has no grant. The floor is raised to the
    /// resource's promised ballot, so that the promised ballot never falls (L9).
    fn forget_removed(&mut self, resource: &ResourceId) {
        if let Some(state) = self
            .resources
            .get(resource)
            .filter(|state| state.removed && state.grant.is_none())
        {
            self.floor = self.floor.max(state.promised);
            self.resources.remove(resource);
            self.forget_scope(resource);
        }
    }

    pub(super) fn clear(&mut self, resource: &ResourceId, grant: &Grant) {
        if let Some(state) = self.resources.get_mut(resource) {
            state.grant = None;
        }
        if let Some(holder) = self.holders.get_mut(&grant.process) {
            holder.held.remove(resource);
            if holder.held.is_empty() {
                self.holders.remove(&grant.process);
            }
        }
    }

    fn is_current(given: Option<ExpiryEvidence>, current: ExpiryEvidence) -> bool {
        match given {
            _ if Mutation::NoEvidence.is_planted() => true,
            None => false,
            Some(given) if Mutation::EvidenceWithoutRenewal.is_planted() => {
                given.granted == current.granted
            }
            Some(given) => given == current,
        }
    }

    /// Checks that `ballot` belongs to the current configuration and is near the known ones.
    fn check_ballot(&self, ballot: Ballot) -> Result<(), Refusal> {
        let current = self
            .formed
            .as_ref()
            .map_or(ConfigVersion::LOCAL, |formed| formed.config.version);
        if ballot.version() == current {
            self.check_gap(ballot)
        } else {
            Err(Refusal::BallotTooHigh)
        }
    }

    pub(super) fn check_gap(&self, ballot: Ballot) -> Result<(), Refusal> {
        let far = ballot.0 > self.highest_ballot.0.saturating_add(BALLOT_GAP_MAX);
        if far {
            Err(Refusal::BallotTooHigh)
        } else {
            Ok(())
        }
    }

    /// Returns the state of a resource. An unknown resource is created with the floor as its
    /// promised ballot.
    fn resource_mut(&mut self, resource: &ResourceId) -> Result<&mut ResourceState, Refusal> {
        if !self.resources.contains_key(resource) {
            if self.resources.len() >= RESOURCES_MAX {
                return Err(Refusal::LimitReached);
            }
            let state = ResourceState {
                promised: self.floor,
                promised_to: None,
                grant: None,
                removed: false,
            };
            self.resources.insert(resource.clone(), state);
        }
        self.resources
            .get_mut(resource)
            .ok_or(Refusal::LimitReached)
    }
}
