//! Which attempts may begin, and how their results change the holder.

use crate::id::{Ballot, Epoch, ResourceId};

use super::super::attempt::{AttemptResult, LostAttempt, WonAttempt};
use super::super::message::Seq;
use super::super::time::Time;
use super::cooldown::Cooldown;
use super::held_lease::HeldLease;
use super::{BeginError, Holder, HolderCommand};

impl Holder {
    /// Registers a new attempt for `resource`. Returns the ballot that the attempt's own ballot
    /// must exceed.
    ///
    /// # Errors
    ///
    /// [`BeginError`] says why no attempt may begin. Nothing changed.
    pub fn begin_attempt(
        &mut self,
        now: Time,
        resource: &ResourceId,
    ) -> Result<Ballot, BeginError> {
        if self.leases.contains_key(resource) {
            return Err(BeginError::Held);
        }
        if self.attempts.contains_key(resource) {
            return Err(BeginError::AttemptInProgress);
        }
        if let Some(cooldown) = self
            .cooldowns
            .get(resource)
            .filter(|cooldown| now < cooldown.until)
        {
            return Err(BeginError::CoolingDown(cooldown.until));
        }
        let used_ballot = self.ballots.get(resource).copied().unwrap_or_default();
        self.attempts.insert(resource.clone(), used_ballot);
        Ok(used_ballot)
    }

    /// Ends an attempt: keeps a lease that was won, and releases what a lost attempt may have been
    /// granted.
    pub fn attempt_ended(&mut self, now: Time, ended: AttemptResult) {
        self.revision += 1;
        match ended {
            AttemptResult::Won(won) => self.handle_won(now, won),
            AttemptResult::Lost(lost) => self.handle_lost(now, lost),
        }
    }

    /// Releases a lease because the actor cannot run on this node. The node does not try again
    /// until its cooldown has passed (L18).
    pub fn give_up(&mut self, now: Time, resource: &ResourceId, epoch: Epoch) {
        let Some(lease) = self
            .leases
            .get(resource)
            .filter(|lease| lease.epoch() == epoch)
        else {
            return;
        };
        let lasted = now.since(lease.since);
        let cooldown = Cooldown::next(self.cooldowns.get(resource).copied(), now, lasted);
        self.cooldowns.insert(resource.clone(), cooldown);
        self.release(now, resource, epoch);
    }

    fn handle_won(&mut self, now: Time, won: WonAttempt) {
        let WonAttempt {
            resource,
            terms,
            config,
            accepted,
            asked,
            saved: _,
        } = won;
        self.attempts.remove(&resource);
        self.record_ballot(&resource, terms.ballot);
        // Some Accepts may still be unanswered. Ask those regions again only after a retry
        // interval.
        let soon = now.after(self.timing.retry_interval());
        let voters = config.voters(&resource).map(|(region, _)| region);
        let mut lease = HeldLease::new(now, terms, self.timing.stop_budget);
        lease.set_voters(soon, voters, config.quorum(&resource));
        lease.asked = asked;
        let next = Seq(self.next_seq + 1);
        for (region, sent) in accepted {
            lease.confirm(&region, sent, next);
            if let Some(progress) = self.regions.get_mut(&region) {
                progress.grants.insert(resource.clone(), terms.epoch);
            }
        }
        if config.version < self.config.version && resource.scope.region().is_none() {
            let voters = self.config.voters(&resource).map(|(region, _)| region);
            lease.change_voters(now, voters, self.config.quorum(&resource));
        }
        let validity = lease.validity();
        self.leases.insert(resource.clone(), lease);
        if validity.is_valid(now) {
            self.commands
                .push_back(HolderCommand::Acquired { resource, validity });
        } else {
            self.start_release(now, &resource);
        }
        self.adopt_config(now, config);
    }

    fn handle_lost(&mut self, now: Time, lost: LostAttempt) {
        let LostAttempt {
            resource,
            ballot,
            asked,
            config,
            newer_config,
            scope_conflicts: _,
            retry_after: _,
        } = lost;
        self.attempts.remove(&resource);
        if let Some(ballot) = ballot {
            self.record_ballot(&resource, ballot);
            let interval = self.timing.retry_interval();
            for (region, group) in config
                .voters(&resource)
                .filter(|(region, _)| asked.contains(*region))
            {
                self.record_ballot(&resource, ballot.next());
                self.releases.add(
                    (now, interval),
                    (region, group),
                    &resource,
                    (Epoch::from(ballot), ballot),
                );
            }
        }
        if let Some(newer_config) = newer_config {
            self.adopt_config(now, newer_config);
        }
    }
}
