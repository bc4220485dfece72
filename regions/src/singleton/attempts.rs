//! Attempts of this node to win a lease, for a singleton or for its own membership.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::id::{RegionName, ResourceId};
use crate::lease::{
    AttemptResult, BeginError, Candidate, CandidateCommand, ProbeResult, RequestKind, Time,
};
use crate::os::random;
use crate::placement::CampaignCommand;
use crate::report::ShardEvent;

use super::event::Requester;
use super::manager::SingletonManager;

impl SingletonManager {
    pub(super) fn run_candidate_command(
        &mut self,
        now: Time,
        resource: ResourceId,
        command: CandidateCommand,
    ) {
        match command {
            CandidateCommand::Send { region, request } => {
                self.outbox
                    .add(region, Requester::Candidate(resource), request);
            }
            CandidateCommand::Finished(ended) => {
                let mut retry_after = Duration::ZERO;
                if let AttemptResult::Lost(lost) = &ended {
                    retry_after = lost.retry_after;
                    self.report_scope_conflict(now, &resource, &lost.scope_conflicts);
                    if let Some(newer_config) = lost.newer_config.clone() {
                        self.holder.adopt_config(now, newer_config);
                    }
                }
                if let AttemptResult::Won(won) = &ended {
                    self.won = Some(won.clone());
                }
                self.holder.attempt_ended(now, ended);
                let is_over = self.holder.validity(&resource).is_none();
                if is_over
                    && !self
                        .candidates
                        .get(&resource)
                        .is_some_and(Candidate::has_attempt)
                {
                    // The attempt was lost, or it was won so late that the lease had already
                    // expired.
                    self.attempt_lost(now, &resource, retry_after);
                }
            }
        }
    }

    pub(super) fn run_campaign_command(&mut self, now: Time, command: CampaignCommand) {
        match command {
            CampaignCommand::Probe { region, resources } => {
                let kind = RequestKind::Probe(resources.clone());
                if let Some(request) = self.holder.request(&region, kind) {
                    self.outbox
                        .add(region, Requester::Campaign(resources), request);
                }
            }
            CampaignCommand::Try(resource) if self.draining.is_some() => {
                let wait = self.timing.renew_interval();
                self.campaign.lost(now, &resource, wait);
            }
            CampaignCommand::Try(resource) => self.begin_attempt(now, &resource),
        }
    }

    /// Begins an attempt, if the holder allows it.
    pub(super) fn begin_attempt(&mut self, now: Time, resource: &ResourceId) {
        let Some(candidate) = self.candidates.get_mut(resource) else {
            return;
        };
        match self.holder.begin_attempt(now, resource) {
            Ok(used) => candidate.start(now, self.holder.config(), used, random::u64()),
            Err(BeginError::CoolingDown(until)) => {
                self.attempt_lost(now, resource, until.since(now));
            }
            // The resource is still held, or an attempt is under way. Both end by themselves, so it
            // is enough to try again later.
            Err(_) => self.attempt_lost(now, resource, self.timing.retry_interval()),
        }
    }

    /// Plans the next attempt after one has failed or could not begin.
    pub(super) fn attempt_lost(&mut self, now: Time, resource: &ResourceId, wait: Duration) {
        if *resource == self.membership.resource {
            self.membership.retry_at = Some(now.after(wait.min(self.timing.renew_interval())));
        } else {
            self.campaign.lost(now, resource, wait);
        }
    }

    /// Records that these regions know the name under another scope than this node's file has. Logs
    /// it once, until this node holds the resource again.
    pub(super) fn report_scope_conflict(
        &mut self,
        now: Time,
        resource: &ResourceId,
        scope_conflicts: &BTreeSet<RegionName>,
    ) {
        let Some(singleton) = self
            .singletons
            .get_mut(resource)
            .filter(|_| !scope_conflicts.is_empty())
        else {
            return;
        };
        let is_new = singleton.scope_conflicts.is_empty();
        if is_new && singleton.host.is_shard() {
            let regions: Vec<_> = scope_conflicts.iter().map(RegionName::as_str).collect();
            self.shard_log
                .count(now, resource, ShardEvent::OtherScope, &regions.join(", "));
        } else if is_new {
            tracing::error!(
                %resource,
                regions = ?scope_conflicts,
                "the singleton cannot start from this node's file: these regions know its name under another scope; use the same scope in all files, or another name"
            );
        }
        singleton
            .scope_conflicts
            .extend(scope_conflicts.iter().cloned());
    }

    /// Compares the scope in this node's file with the one that the regions agreed on. A node that
    /// may not host the singleton never tries for it, and so would not notice the difference
    /// otherwise.
    pub(super) fn check_scopes(
        &mut self,
        now: Time,
        region: &RegionName,
        resources: &[ResourceId],
        results: &[ProbeResult],
    ) {
        for (resource, result) in resources.iter().zip(results) {
            let agreed = result.name_scope.filter(|name_scope| name_scope.chosen);
            if agreed.is_some_and(|agreed| Some(agreed.kind) != resource.scope.kind()) {
                self.report_scope_conflict(now, resource, &BTreeSet::from([region.clone()]));
            }
        }
    }
}
