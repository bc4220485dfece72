//! Attempts of this node to win a lease, for a singleton or for its own membership.
//!
//! The [`Campaign`] says when to try for a singleton, and a [`Candidate`] makes the attempt.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::id::{RegionName, ResourceId};
use crate::lease::{
    Answer, AttemptResult, BeginError, Candidate, CandidateCommand, ProbeResult, RequestKind, Time,
    WonAttempt,
};
use crate::placement::{Campaign, CampaignCommand};
use crate::report::ShardEvent;

use super::context::ManagerContext;
use super::machines::Machines;
use super::request_queue::Requester;
use super::surroundings::Surroundings;

pub(super) struct Trying {
    /// Each candidate lives as long as the manager, because its next back-off depends on its
    /// losses and on the round-trip time that it measured.
    candidates: Machines<Candidate>,
    /// The time to try for the membership; `None` while it is held or an attempt is under way.
    membership_at: Option<Time>,
    /// The attempts that were won, kept until the `Holder` reports their leases as acquired.
    won: BTreeMap<ResourceId, WonAttempt>,
    /// For each resource, the regions that have recorded a different scope for its name than this
    /// node's configuration file has.
    scope_conflicts: BTreeMap<ResourceId, BTreeSet<RegionName>>,
}

impl Trying {
    pub(super) fn new(now: Time, around: &Surroundings) -> Self {
        let (own, mut candidates) = (around.own(), Machines::default());
        let singletons = own.singletons.iter().map(|(id, it)| (id, it.lock_delay));
        for (resource, lock_delay) in singletons.chain([(around.membership(), Duration::ZERO)]) {
            let candidate = Candidate::new(own.process, resource.clone(), own.timing, lock_delay);
            candidates.insert(resource.clone(), candidate);
        }
        Self {
            candidates,
            membership_at: Some(now),
            won: BTreeMap::new(),
            scope_conflicts: BTreeMap::new(),
        }
    }

    pub(super) fn next_deadline(&self, around: &Surroundings, campaign: &Campaign) -> Option<Time> {
        let begins = [self.membership_at, campaign.next_deadline()].into_iter();
        let begins = begins.flatten().filter(|_| !around.is_leaving());
        begins.chain(self.candidates.next_deadline()).min()
    }

    pub(super) fn handle_timeout(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        campaign: &mut Campaign,
    ) {
        let now = cx.now();
        for resource in self.candidates.due(now) {
            if let Some(candidate) = self.candidates.get_mut(&resource) {
                candidate.handle_timeout(now);
            }
        }
        if around.is_leaving() {
            return;
        }
        if self.membership_at.take_if(|at| *at <= now).is_some() {
            self.begin(cx, around, campaign, around.membership());
        }
        campaign.handle_timeout(now, cx.region_set());
        while let Some(command) = campaign.poll_command() {
            match command {
                CampaignCommand::Probe { region, resources } => {
                    let probe = RequestKind::Probe(resources.clone());
                    cx.ask(region, Requester::Campaign(resources), probe);
                }
                CampaignCommand::Try(resource)
                    if around.is_draining() || around.is_gated(&resource) =>
                {
                    campaign.lost(now, &resource, around.timing().renew_interval());
                }
                CampaignCommand::Try(resource) => self.begin(cx, around, campaign, &resource),
            }
        }
    }

    pub(super) fn handle_answer(
        &mut self,
        now: Time,
        resource: &ResourceId,
        region: &RegionName,
        answer: Answer,
    ) {
        if let Some(candidate) = self.candidates.get_mut(resource) {
            candidate.handle_answer(now, region, answer);
        }
    }

    /// Sends the requests of the candidates, and passes their results to the holder.
    pub(super) fn run_candidates(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        campaign: &mut Campaign,
    ) {
        let now = cx.now();
        for (resource, command) in self.candidates.take_commands() {
            let result = match command {
                CandidateCommand::Send { region, request } => {
                    cx.send(region, Requester::Candidate(resource), request);
                    continue;
                }
                CandidateCommand::Finished(result) => result,
            };
            let wait = match &result {
                AttemptResult::Won(won) => {
                    self.won.insert(resource.clone(), won.clone());
                    Duration::ZERO
                }
                AttemptResult::Lost(lost) => {
                    self.note_scope_conflict(cx, around, &resource, &lost.scope_conflicts);
                    if let Some(newer) = lost.newer_config.clone() {
                        cx.holder_mut().adopt_config(now, newer);
                    }
                    lost.retry_after
                }
            };
            cx.holder_mut().attempt_ended(now, result);
            let tries_again = self
                .candidates
                .get(&resource)
                .is_some_and(Candidate::has_attempt);
            // An attempt may be won so late that its lease has expired already.
            if cx.holder().validity(&resource).is_none() && !tries_again {
                self.won.remove(&resource);
                self.retry(now, around, campaign, &resource, wait);
            }
        }
    }

    /// Notes that the lease of `resource` begins now, and returns the attempt that has won it.
    pub(super) fn acquired(&mut self, resource: &ResourceId) -> Option<WonAttempt> {
        self.scope_conflicts.remove(resource);
        self.won.remove(resource)
    }

    pub(super) fn membership_expired(&mut self, now: Time) {
        self.membership_at = Some(now);
    }

    /// Stops the attempts for singletons, because this node is draining. If the node is leaving,
    /// also stops the attempt for its membership.
    pub(super) fn drain(&mut self, now: Time, around: &Surroundings) {
        for (resource, candidate) in self.candidates.iter_mut() {
            if around.is_leaving() || resource != around.membership() {
                candidate.stop(now);
            }
        }
    }

    pub(super) fn scope_conflicts(&self, resource: &ResourceId) -> Option<&BTreeSet<RegionName>> {
        self.scope_conflicts.get(resource)
    }

    /// Compares the scope in this node's configuration file with the scope that the regions agreed
    /// on. Without this check, a node that may not host the singleton would never notice a
    /// difference, because it never tries to win the lease.
    pub(super) fn check_scope(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        region: &RegionName,
        resource: &ResourceId,
        result: &ProbeResult,
    ) {
        let agreed = result.name_scope.filter(|name_scope| name_scope.chosen);
        if agreed.is_some_and(|agreed| Some(agreed.kind) != resource.scope.kind()) {
            self.note_scope_conflict(cx, around, resource, &BTreeSet::from([region.clone()]));
        }
    }

    /// Begins an attempt, if the holder allows it.
    fn begin(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        campaign: &mut Campaign,
        resource: &ResourceId,
    ) {
        let Some(candidate) = self.candidates.get_mut(resource) else {
            return;
        };
        let (now, follows) = (cx.now(), campaign.take_followed(resource));
        let wait = match cx.holder_mut().begin_attempt(now, resource) {
            Ok(used) => {
                return candidate.start_after(now, cx.region_set(), used, cx.random(), follows);
            }
            Err(BeginError::CoolingDown(until)) => until.since(now),
            // The resource is still held, or an attempt is under way. Both end by themselves.
            Err(_) => around.timing().retry_interval(),
        };
        self.retry(now, around, campaign, resource, wait);
    }

    /// Plans the next attempt after one has failed or could not begin.
    fn retry(
        &mut self,
        now: Time,
        around: &Surroundings,
        campaign: &mut Campaign,
        resource: &ResourceId,
        wait: Duration,
    ) {
        if resource == around.membership() {
            self.membership_at = Some(now.after(wait.min(around.timing().renew_interval())));
        } else {
            campaign.lost(now, resource, wait);
        }
    }

    /// Records a scope conflict. The conflict is logged only once, until this node holds the
    /// resource again.
    fn note_scope_conflict(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        resource: &ResourceId,
        regions: &BTreeSet<RegionName>,
    ) {
        if regions.is_empty() {
            return;
        }
        let known = self.scope_conflicts.entry(resource.clone()).or_default();
        if known.is_empty() && around.is_shard(resource) {
            let regions: Vec<_> = regions.iter().map(RegionName::as_str).collect();
            cx.log_shard(resource, ShardEvent::OtherScope, &regions.join(", "));
        } else if known.is_empty() {
            tracing::error!(%resource, ?regions, "the singleton cannot start from this node's file: these regions know its name under another scope; use the same scope in all files, or another name");
        }
        known.extend(regions.iter().cloned());
    }
}
