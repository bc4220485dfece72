//! Decides when this node tries to win each singleton that it may run, and tracks which node holds
//! the singleton meanwhile.
//!
//! Pure code: it takes `now` and returns commands. A *probe* is a read-only request that asks a
//! region about the resources that this node does not hold; one probe covers many resources. A
//! resource is *free* when a quorum of regions has no live grant for it. The best-ranked node then
//! tries at once, and the other nodes wait. A hint that another node should go first only changes
//! the time of the attempt.
//!
//! The more slowly the regions answer, the fewer probes and attempts there are: see [`Pace`].
//!
//! ```text
//!           a quorum has no live grant      this node's rank delay is over
//!  probing ---------------------------> waiting ---------------------------> trying (a Candidate)
//!    ^                                     |                                    |
//!    +------- another node holds it -------+------- the attempt was lost -------+
//! ```
//!
//! A node's *rank* is its place in the order in which the nodes try to win a resource. The worse
//! its rank, the longer the node waits.

mod samples;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use crate::id::{Epoch, ProcessId, RegionName, ResourceId};
use crate::lease::{PROBED_MAX, ProbeResult, RegionSet, Time, Timing};

use super::pace::Pace;
use super::rank::AttemptSlot;
use super::watched_resource::WatchedResource;

/// Watches the resources that this node does not hold.
#[derive(Debug)]
pub struct Campaign {
    timing: Timing,
    watched: BTreeMap<ResourceId, WatchedResource>,
    /// For each holder and name, the one shard that is probed on behalf of all shards of that name
    /// on that holder.
    samples: BTreeMap<(ProcessId, String), ResourceId>,
    /// The last holders of free resources. They have probably failed, so the planned attempts do
    /// not wait for them to go first.
    passed_over: BTreeSet<ProcessId>,
    pace: Pace,
    /// When another node last announced that it has won a lease.
    announced_at: Time,
    /// The cached next deadline, cleared by every change. Computing it requires a scan of all
    /// resources.
    deadline: OnceCell<Option<Time>>,
    commands: VecDeque<CampaignCommand>,
}

/// A command to the driver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CampaignCommand {
    /// Ask this region for the state of these resources. Pass the answer to
    /// [`Campaign::handle_probe_results`].
    Probe {
        region: RegionName,
        resources: Vec<ResourceId>,
    },
    /// Start an attempt to win this resource now.
    Try(ResourceId),
}

/// Decides how long this node waits before it tries, so that nodes with a better rank go first.
pub trait RankDelay {
    /// Returns how long this node waits and how many nodes go before it. Returns `None` if this
    /// node may not run the resource, or does not know yet whether it may.
    ///
    /// The previous holder is not counted among the better-ranked nodes. It has probably failed,
    /// though its membership may not have expired yet.
    fn delay(&self, resource: &ResourceId, last_holder: Option<ProcessId>) -> Option<AttemptSlot>;
}

impl<F: Fn(&ResourceId, Option<ProcessId>) -> Option<AttemptSlot>> RankDelay for F {
    fn delay(&self, resource: &ResourceId, last_holder: Option<ProcessId>) -> Option<AttemptSlot> {
        self(resource, last_holder)
    }
}

impl Campaign {
    pub fn new(timing: Timing) -> Self {
        Self {
            timing,
            watched: BTreeMap::new(),
            samples: BTreeMap::new(),
            passed_over: BTreeSet::new(),
            pace: Pace::new(&timing),
            announced_at: Time::default(),
            deadline: OnceCell::new(),
            commands: VecDeque::new(),
        }
    }

    /// Starts to watch `resource`. If the resource is a shard, `shard_of` is the name that it
    /// belongs to.
    pub fn watch(&mut self, now: Time, resource: ResourceId, shard_of: Option<String>) {
        self.deadline.take();
        let watched = self.watched.entry(resource).or_default();
        (watched.shard_of, watched.probe_at) = (shard_of, now);
    }

    /// Records how long `region` took for an answer.
    pub fn answered(&mut self, region: &RegionName, took: Duration) {
        self.pace.answered(region, took);
    }

    /// Returns the shortest round trip to a majority of the regions.
    pub fn shortest_round_trip(&self) -> Duration {
        self.pace.shortest()
    }

    /// Sets whether this node's ref to the singleton currently reaches no actor. While `urgent` is
    /// set, the resource is probed more often.
    pub fn set_urgent(&mut self, now: Time, resource: &ResourceId, urgent: bool) {
        if let Some(watched) = self.watched.get_mut(resource) {
            if urgent && !watched.urgent {
                self.deadline.take();
                watched.watch_closely(now);
            }
            watched.urgent = urgent;
        }
    }

    /// Probes again within a renew interval, because this node cannot find the holder's node yet.
    pub fn probe_again(&mut self, now: Time, resource: &ResourceId) {
        let wait = self.timing.renew_interval();
        if let Some(watched) = self
            .change(resource)
            .filter(|it| it.probe_at > now.after(wait))
        {
            watched.probe_after(now, wait);
        }
    }

    /// Notes that a lease of this node has expired. The node may be overloaded, so its limit on
    /// concurrent attempts returns to the minimum.
    pub fn expired(&mut self, now: Time, resource: &ResourceId) {
        self.pace.begin_anew();
        self.set_urgent(now, resource, true);
    }

    /// Handles the news that the resource is being released. Probes soon, and then often for a
    /// short time, because the Release reaches the regions one after another.
    pub fn released(&mut self, now: Time, resource: &ResourceId) {
        if let Some(watched) = self.change(resource) {
            watched.watch_closely(now);
        }
    }

    /// Does the same as [`Self::released`] for every resource that a dead process may have held.
    pub fn died(&mut self, now: Time, process: ProcessId) {
        self.deadline.take();
        for watched in self.watched.values_mut() {
            if watched.last_holder.is_none_or(|holder| holder == process) {
                watched.watch_closely(now);
            }
        }
    }

    /// Plans an immediate attempt for each resource of the dead process for which this node has the
    /// best rank.
    pub fn follow_dead(&mut self, now: Time, dead: ProcessId, rank_delay: &impl RankDelay) {
        self.deadline.take();
        for (resource, watched) in &mut self.watched {
            let grants = watched.results.iter().filter_map(|(.., it)| it.live);
            let epoch = grants
                .filter(|it| it.process == dead)
                .map(|it| it.epoch)
                .max();
            if epoch.is_some()
                && watched.last_holder == Some(dead)
                && !watched.busy
                && rank_delay
                    .delay(resource, Some(dead))
                    .is_some_and(|it| it.better == 0)
            {
                (watched.try_at, watched.better, watched.follows) = (Some(now), 0, epoch);
            }
        }
    }

    /// Notes that the holder is releasing the lease with the epoch `released`, so that the next
    /// attempt can skip the Probe and the Prepare.
    pub fn follow(&mut self, resource: &ResourceId, released: Epoch) {
        if let Some(watched) = self.watched.get_mut(resource).filter(|it| !it.busy) {
            watched.follows = Some(released);
        }
    }

    /// Takes the epoch of the lease that is being released, if one was noted, for the attempt that
    /// begins now.
    pub fn take_followed(&mut self, resource: &ResourceId) -> Option<Epoch> {
        self.watched.get_mut(resource)?.follows.take()
    }

    /// Handles another node's announcement that it has won the resource. A later probe confirms
    /// this with the regions.
    pub fn announced(&mut self, now: Time, resource: &ResourceId) {
        self.announced_at = now;
        self.settle(now, resource, None);
        let Some(watched) = self.watched.get_mut(resource) else {
            return;
        };
        self.deadline.take();
        (watched.free_since, watched.try_at, watched.probed_at) = (None, None, None);
        (watched.closely_since, watched.last_holder, watched.follows) = (None, None, None);
        (watched.yields_until, watched.urgent) = (Time::default(), false);
        let wait = watched.probe_interval(now, (&self.timing, &self.pace), false);
        watched.probe_after(now, wait);
    }

    /// Lets another node go first for `span`.
    pub fn yield_to_others(&mut self, now: Time, resource: &ResourceId, span: Duration) {
        if let Some(watched) = self.change(resource) {
            watched.yields_until = now.after(span);
            watched.try_at = None;
        }
    }

    /// Makes this node go first, because it was asked to. It tries now, and for `span` it tries
    /// again without the delay of its rank.
    pub fn try_first(&mut self, now: Time, resource: &ResourceId, span: Duration) {
        if let Some(watched) = self.change(resource) {
            (watched.yields_until, watched.preferred_until) = (Time::default(), now.after(span));
            (watched.try_at, watched.better) = ((!watched.busy).then_some(now), 0);
        }
    }

    /// Records that this node holds the resource now.
    pub fn won(&mut self, now: Time, resource: &ResourceId) {
        if let Some(watched) = self.end_attempt(now, resource) {
            (watched.busy, watched.try_at, watched.urgent) = (true, None, false);
            watched.preferred_until = Time::default();
            // Results about earlier holders would be outdated when this lease ends.
            watched.results.clear();
        }
    }

    /// Records that this node neither holds the resource nor tries to win it. It probes again after
    /// `wait`, or after one renew interval if that is shorter.
    pub fn lost(&mut self, now: Time, resource: &ResourceId, wait: Duration) {
        let wait = wait.min(self.timing.renew_interval());
        if let Some(watched) = self.end_attempt(now, resource) {
            watched.busy = false;
            watched.probe_after(now, wait);
            watched.try_at = Some(watched.probe_at).filter(|at| *at < watched.preferred_until);
        }
    }

    /// Returns whether this node tries to win a resource, or plans to.
    pub fn has_attempts(&self) -> bool {
        let mut all = self.watched.values();
        all.any(|it| it.try_at.is_some() || it.tried_at.is_some())
    }

    /// Returns whether a quorum of regions had no live grant at the last probe.
    pub fn is_free(&self, resource: &ResourceId) -> bool {
        self.watched
            .get(resource)
            .is_some_and(|it| it.free_since.is_some())
    }

    /// Returns the last process that any region has named as the holder.
    pub fn last_holder(&self, resource: &ResourceId) -> Option<ProcessId> {
        self.watched.get(resource)?.last_holder
    }

    /// Returns the holder of `resource`, if a quorum of regions has reported it within the last
    /// lease term.
    pub fn holder(
        &self,
        now: Time,
        resource: &ResourceId,
        config: &RegionSet,
    ) -> Option<(ProcessId, Epoch)> {
        let watched = self.watched.get(resource)?;
        let (since, quorum) = (now.before(self.timing.term), config.quorum(resource));
        watched
            .holder(since, quorum)
            .or_else(|| self.sampled_holder(watched, since, quorum))
    }

    /// Handles the answer of `region` about `resources`, in the same order.
    pub fn handle_probe_results(
        &mut self,
        now: Time,
        region: &RegionName,
        resources: &[ResourceId],
        results: &[ProbeResult],
        config: &RegionSet,
        rank_delay: &impl RankDelay,
    ) {
        self.deadline.take();
        for (resource, result) in resources.iter().zip(results) {
            let Some(watched) = self.watched.get_mut(resource) else {
                continue;
            };
            let voters = resource.scope.region().map_or(config.regions.len(), |_| 1);
            watched.record(now, region, result.clone());
            let (quorum, times) = (config.quorum(resource), (&self.timing, &self.pace));
            if !watched.evaluate(now, (voters, quorum), times) {
                continue;
            }
            if watched.free_since.is_some() && watched.try_at.is_none() {
                self.passed_over.extend(watched.last_holder);
                watched.plan_attempt(now, times, |last| rank_delay.delay(resource, last));
            }
            let holder = watched.steady_holder(quorum);
            if holder.is_some() || watched.settled.is_some() {
                self.settle(now, resource, holder);
            }
        }
    }

    /// Plans the attempts for all free resources again. Call it when the ranks have changed.
    pub fn reconsider(&mut self, now: Time, rank_delay: &impl RankDelay) {
        let free = self.watched.values().filter(|it| it.free_since.is_some());
        self.passed_over = free.filter_map(|it| it.last_holder).collect();
        self.deadline.take();
        let times = (&self.timing, &self.pace);
        for (resource, watched) in &mut self.watched {
            watched.plan_attempt(now, times, |last| rank_delay.delay(resource, last));
        }
    }

    /// Notes that `process` has just won a lease, and so is alive. The last holder of a free
    /// resource is presumed dead and left out of the ranking, so this puts `process` back in for
    /// the resources that it held last. Otherwise, after a pause of all nodes, both the last holder
    /// of each shard and the next node in rank would try at once.
    pub fn came_back(&mut self, now: Time, process: ProcessId, rank_delay: &impl RankDelay) {
        if !self.passed_over.remove(&process) {
            return;
        }
        self.deadline.take();
        let times = (&self.timing, &self.pace);
        for (resource, watched) in &mut self.watched {
            if watched.free_since.is_some() && watched.last_holder == Some(process) {
                watched.last_holder = None;
                watched.plan_attempt(now, times, |last| rank_delay.delay(resource, last));
            }
        }
    }

    /// Starts the attempts and the probes that are due.
    pub fn handle_timeout(&mut self, now: Time, config: &RegionSet) {
        if self.next_deadline().is_some_and(|at| at <= now) {
            self.deadline.take();
            self.start_attempts(now);
            self.send_probes(now, config);
        }
    }

    /// Returns when [`Self::handle_timeout`] must be called.
    pub fn next_deadline(&self) -> Option<Time> {
        *self.deadline.get_or_init(|| {
            let has_room = self.pace.room() > 0;
            let deadlines = self.watched.values().filter_map(|it| match it.try_at {
                _ if it.busy => None,
                // Without room for another attempt, no deadline is needed: the end of a running
                // attempt makes room.
                Some(try_at) if try_at <= it.probe_at => has_room.then_some(try_at),
                _ => Some(it.probe_at),
            });
            deadlines.min()
        })
    }

    /// Returns the next command.
    pub fn poll_command(&mut self) -> Option<CampaignCommand> {
        self.commands.pop_front()
    }

    /// Returns a resource's state for modification, and clears the cached deadline because the
    /// change may move it.
    fn change(&mut self, resource: &ResourceId) -> Option<&mut WatchedResource> {
        self.deadline.take();
        self.watched.get_mut(resource)
    }

    fn end_attempt(&mut self, now: Time, resource: &ResourceId) -> Option<&mut WatchedResource> {
        self.deadline.take();
        self.settle(now, resource, None);
        let watched = self.watched.get_mut(resource)?;
        if let Some(tried_at) = watched.tried_at.take() {
            self.pace.attempt_ended(now, tried_at);
        }
        (watched.free_since, watched.probed_at) = (None, None);
        Some(watched)
    }

    /// Starts as many of the due attempts as `Pace` allows. Singletons come before shards, and
    /// within each kind, the resources for which this node ranks best come first.
    fn start_attempts(&mut self, now: Time) {
        let mut due = Vec::new();
        for (resource, watched) in &mut self.watched {
            if watched.try_at.is_some_and(|at| at <= now) {
                match watched.deferred_until(self.announced_at, (&self.timing, &self.pace)) {
                    later if later > now => watched.try_at = Some(later),
                    _ => due.push((resource, watched)),
                }
            }
        }
        due.sort_by_key(|(_, watched)| (watched.shard_of.is_some(), watched.better));
        for (resource, watched) in due.into_iter().take(self.pace.room()) {
            self.pace.attempt_began();
            (watched.try_at, watched.busy, watched.tried_at) = (None, true, Some(now));
            self.commands
                .push_back(CampaignCommand::Try(resource.clone()));
        }
    }

    /// Sends a probe if one is due for any resource. The probe also asks about all resources that
    /// are due soon, because a thousand shards with separate schedules would need a thousand
    /// messages.
    fn send_probes(&mut self, now: Time, config: &RegionSet) {
        let is_waiting =
            |it: &WatchedResource| !it.busy && it.try_at.is_none_or(|at| at > it.probe_at);
        let mut all = self.watched.values();
        if !all.any(|it| it.probe_at <= now && is_waiting(it)) {
            return;
        }
        let mut due = Vec::new();
        for (resource, watched) in &mut self.watched {
            if watched.joins_at <= now && is_waiting(watched) {
                watched.probe_sent(now, (&self.timing, &self.pace));
                due.push(resource);
            }
        }
        for region in config.regions.keys() {
            let votes = |it: &&ResourceId| it.scope.region().is_none_or(|only| only == region);
            let asked: Vec<_> = due.iter().copied().filter(votes).cloned().collect();
            for chunk in asked.chunks(PROBED_MAX) {
                let (region, resources) = (region.clone(), chunk.to_vec());
                self.commands
                    .push_back(CampaignCommand::Probe { region, resources });
            }
        }
    }
}

#[cfg(test)]
mod tests;
