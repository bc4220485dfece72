//! All leases of one process: renewing, releasing and letting them expire (L7, L8, L11 to L13, L15,
//! L18).
//!
//! ```text
//!               won         valid_until passes            the actor has stopped
//!  attempting ------> held ---------------------> expired -----------------------> released
//!                       |                                                             ^
//!                       +-- hand-off or give_up, and then: the actor has stopped -----+
//! ```
//!
//! A lease expires when the end of its validity passes before a renewal has extended it. It ends
//! early when the actor is handed off to another node, or when the driver calls `give_up` because
//! the actor cannot run on this node.
//!
//! A single renewal request extends all grants that the process has in a region, however many there
//! are. The holder sends a Release only after the driver has reported that the actor has stopped.
//! It repeats the Release until the region answers.
//!
//! The driver must do this:
//!
//! 1. Call [`Holder::begin_attempt`] and start the [`Candidate`](super::Candidate).
//! 2. Pass the result of the attempt to [`Holder::attempt_ended`].
//! 3. After each call, run the commands of [`Holder::poll_command`] and copy [`Holder::validity`]
//!    to the validity cell of that epoch, which tells the actor until when it may act.
//! 4. After one or more calls, call [`Holder::handle_timeout`], which sends the requests that those
//!    calls have made necessary.
//!
//! The number of queued commands is bounded by the number of leases and regions. The rules are in
//! `docs/internals/lease-protocol.md`.

mod answers;
mod attempts;
mod cooldown;
mod held_lease;
mod region_progress;
mod releases;
mod send_due;

use std::collections::{BTreeMap, VecDeque};

use crate::id::{Ballot, Epoch, ProcessId, RaftGroupId, RegionName, ResourceId};

use super::message::{Answer, Reply, Request, RequestKind, Seq};
use super::op::Binding;
use super::region_set::RegionSet;
use super::time::Time;
use super::timing::Timing;
use super::validity::ValidityPeriod;
use crate::mutations::Mutation;

use cooldown::Cooldown;
use held_lease::HeldLease;
use region_progress::{RegionProgress, SentKind};
use releases::Releases;

/// Renews and releases the leases of one process.
#[derive(Debug)]
pub struct Holder {
    process: ProcessId,
    timing: Timing,
    config: RegionSet,
    regions: BTreeMap<RegionName, RegionProgress>,
    leases: BTreeMap<ResourceId, HeldLease>,
    /// Attempts in progress, with the highest ballot that was used before each.
    attempts: BTreeMap<ResourceId, Ballot>,
    /// The highest ballot that this process ever used for each resource.
    ballots: BTreeMap<ResourceId, Ballot>,
    releases: Releases,
    cooldowns: BTreeMap<ResourceId, Cooldown>,
    next_seq: u64,
    commands: VecDeque<HolderCommand>,
    /// Counts the calls that may have changed a lease or a Release.
    revision: u64,
    /// The cached next deadline, and the `revision` for which it was computed. The cache avoids a
    /// scan of thousands of leases in the many calls of [`Self::handle_timeout`] that have nothing
    /// to do.
    due: (u64, Option<Time>),
}

/// A command to the driver.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum HolderCommand {
    /// Send this request to a region. It may be lost.
    Send {
        /// The region.
        region: RegionName,
        /// The request.
        request: Request,
    },
    /// The lease is won: start the actor.
    Acquired {
        /// The resource.
        resource: ResourceId,
        /// Epoch and end of the right to act.
        validity: ValidityPeriod,
    },
    /// The lease has expired: drop the actor now, and call [`Holder::release`] when it has stopped.
    /// The epoch is never used again.
    Expired {
        /// The resource.
        resource: ResourceId,
        /// Epoch of the expired lease.
        epoch: Epoch,
    },
    /// A quorum has cleared the grants, so a successor can win the lease.
    Released {
        /// The resource.
        resource: ResourceId,
        /// Epoch of the released lease.
        epoch: Epoch,
    },
    /// A newer configuration is in use from now on.
    ConfigAdopted(RegionSet),
}

/// Reason why an attempt may not begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BeginError {
    /// This process has the lease, or its actor has not stopped yet.
    Held,
    /// An attempt is in progress.
    AttemptInProgress,
    /// The singleton has failed on this node, so the node leaves it to other nodes until this time
    /// (L18).
    CoolingDown(Time),
}

impl Holder {
    /// Creates a holder without leases, for a new process.
    pub fn new(process: ProcessId, timing: Timing, config: RegionSet, now: Time) -> Self {
        let regions = config
            .regions
            .iter()
            .map(|(name, group)| (name.clone(), RegionProgress::new(now, *group)));
        Self {
            process,
            timing,
            regions: regions.collect(),
            config,
            leases: BTreeMap::new(),
            attempts: BTreeMap::new(),
            ballots: BTreeMap::new(),
            releases: Releases::default(),
            cooldowns: BTreeMap::new(),
            next_seq: 0,
            commands: VecDeque::new(),
            revision: 1,
            due: (0, None),
        }
    }

    /// Returns the process id.
    pub fn process(&self) -> ProcessId {
        self.process
    }

    /// Returns the configuration in use.
    pub fn config(&self) -> &RegionSet {
        &self.config
    }

    /// Returns until when the actor of `resource` may act, or `None` if there is no lease or it has
    /// expired.
    pub fn validity(&self, resource: &ResourceId) -> Option<ValidityPeriod> {
        self.leases
            .get(resource)
            .filter(|lease| !lease.expired)
            .map(HeldLease::validity)
    }

    /// Returns the validity of every lease that has not expired.
    pub fn validities(&self) -> impl Iterator<Item = (&ResourceId, ValidityPeriod)> {
        let held = self.leases.iter().filter(|(_, lease)| !lease.expired);
        held.map(|(resource, lease)| (resource, lease.validity()))
    }

    /// Whether there is no lease left and every Release was answered.
    pub fn has_released_all(&self) -> bool {
        self.leases.is_empty() && self.releases.is_empty()
    }

    /// Returns a number that grows whenever the validity of a lease may have changed.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Changes to a newer configuration. Each lease stays valid for the time that the old
    /// configuration had already granted.
    pub fn adopt_config(&mut self, now: Time, config: RegionSet) {
        if config.version <= self.config.version {
            return;
        }
        self.revision += 1;
        for (region, group) in &config.regions {
            let progress = self
                .regions
                .entry(region.clone())
                .or_insert_with(|| RegionProgress::new(now, *group));
            progress.change_group(now, *group);
        }
        for (resource, lease) in &mut self.leases {
            if resource.scope.region().is_none() {
                let quorum = config.quorum(resource);
                lease.change_voters(
                    now,
                    config.voters(resource).map(|(region, _)| region),
                    quorum,
                );
            }
        }
        self.forget_removed(&config);
        self.commands
            .push_back(HolderCommand::ConfigAdopted(config.clone()));
        self.config = config;
        self.send_due(now);
    }

    /// Releases a lease. The driver calls this when the actor of `epoch` has stopped, after a
    /// hand-off or an expiry.
    pub fn release(&mut self, now: Time, resource: &ResourceId, epoch: Epoch) {
        if self
            .leases
            .get(resource)
            .is_some_and(|lease| lease.epoch() == epoch)
        {
            self.revision += 1;
            self.start_release(now, resource);
        }
    }

    /// Creates a request of this process to `region` for the driver's own use, such as announcing
    /// the node. Do not pass its answer to the holder.
    ///
    /// Returns `None` if the configuration does not list the region.
    pub fn request(&mut self, region: &RegionName, kind: RequestKind) -> Option<Request> {
        let group = self.regions.get(region)?.group;
        let seq = self.take_seq();
        let binding = Binding {
            config: self.config.version,
            group,
        };
        Some(Request {
            binding,
            process: self.process,
            seq,
            kind,
        })
    }

    /// Handles an answer of `region`.
    pub fn handle_answer(&mut self, now: Time, region: &RegionName, answer: Answer) {
        let Answer {
            binding,
            generation,
            seq,
            reply,
        } = answer;
        let Some(progress) = self.regions.get_mut(region) else {
            return;
        };
        let Some(mut sent) = progress.take_sent(now, seq) else {
            return;
        };
        self.revision += 1;
        if let SentKind::Release(resource, epoch) = &sent.kind {
            progress
                .grants
                .retain(|granted, own| granted != resource || *own > *epoch);
            if let Some((resource, epoch)) = self.releases.answered(region, resource, seq) {
                self.commands
                    .push_back(HolderCommand::Released { resource, epoch });
            }
            return;
        }
        if binding.group != progress.group
            || generation.is_some_and(|it| !self.observe_generation(now, region, seq, it))
        {
            return;
        }
        if Mutation::CountsFromArrival.is_planted() {
            sent.at = now;
        }
        // Expire leases before counting the answer, so that a late answer cannot revive a lease
        // whose time is over. There may be thousands of leases, so the answer to an Accept checks
        // only the lease that it is about.
        match &sent.kind {
            SentKind::Accept(resource, _) => self.expire_lease(now, &resource.clone()),
            _ => self.expire_leases(now),
        }
        if let Reply::Outcome(outcome) = reply {
            self.handle_outcome(now, region, seq, sent, outcome);
        }
    }

    /// Lets leases expire, and sends the requests that are due. Also call this method after the
    /// other methods. It scans every lease, so call it once after a batch of answers.
    pub fn handle_timeout(&mut self, now: Time) {
        let (revision, due) = self.due;
        if revision == self.revision && due.is_none_or(|due| now < due) {
            return;
        }
        self.revision += 1;
        self.expire_leases(now);
        self.send_due(now);
        self.due = (self.revision, self.find_deadline());
    }

    /// Returns when [`Self::handle_timeout`] must be called.
    pub fn next_deadline(&self) -> Option<Time> {
        match self.due {
            (revision, due) if revision == self.revision => due,
            _ => self.find_deadline(),
        }
    }

    fn find_deadline(&self) -> Option<Time> {
        let mut next = self.releases.next_deadline();
        let mut sooner = |time| next = Some(next.map_or(time, |next: Time| next.min(time)));
        for (resource, lease) in self.leases.iter().filter(|(_, lease)| !lease.expired) {
            sooner(lease.validity().until);
            for (region, ack) in &lease.acks {
                match self.regions.get(region) {
                    Some(progress) if progress.has(resource, lease.epoch()) => {
                        sooner(progress.renew_at);
                    }
                    _ => sooner(ack.accept_at),
                }
            }
        }
        next
    }

    /// Returns the next command. Call this method until it returns `None` after each call of
    /// another method.
    pub fn poll_command(&mut self) -> Option<HolderCommand> {
        self.commands.pop_front()
    }

    /// Forgets each region that is not in `config` and no longer votes on any lease of this
    /// process, together with the pending Releases to that region (L40).
    fn forget_removed(&mut self, config: &RegionSet) {
        let leases = &self.leases;
        self.regions.retain(|region, _| {
            let mut scopes = leases.keys().map(|it| it.scope.region());
            config.regions.contains_key(region) || scopes.any(|it| it == Some(region))
        });
        let released = self.releases.retain(|it| self.regions.contains_key(it));
        for (resource, epoch) in released {
            self.commands
                .push_back(HolderCommand::Released { resource, epoch });
        }
    }

    fn expire_leases(&mut self, now: Time) {
        let over = self
            .leases
            .iter()
            .filter(|(_, it)| !it.expired && !it.is_valid(now));
        let over: Vec<_> = over.map(|(resource, _)| resource.clone()).collect();
        for resource in &over {
            self.expire_lease(now, resource);
        }
    }

    /// Lets one lease expire, if its time is over.
    fn expire_lease(&mut self, now: Time, resource: &ResourceId) {
        let Some(lease) = self.leases.get_mut(resource) else {
            return;
        };
        if lease.expired || lease.is_valid(now) {
            return;
        }
        lease.expired = true;
        let (resource, epoch) = (resource.clone(), lease.epoch());
        self.commands.push_back(HolderCommand::Expired {
            resource: resource.clone(),
            epoch,
        });
        if Mutation::ReleasesBeforeStop.is_planted() {
            self.start_release(now, &resource);
        }
    }

    fn start_release(&mut self, now: Time, resource: &ResourceId) {
        let Some(lease) = self.leases.remove(resource) else {
            return;
        };
        let (epoch, highest_ballot, interval) = (
            lease.epoch(),
            lease.terms.ballot,
            self.timing.retry_interval(),
        );
        self.record_ballot(resource, highest_ballot.next());
        self.releases.track(resource, epoch, lease.quorum);
        for region in &lease.asked {
            if let Some(group) = self.group_of(region) {
                self.releases.add(
                    (now, interval),
                    (region, group),
                    resource,
                    (epoch, highest_ballot),
                );
            }
        }
    }

    /// Releases, in one region, a grant that belongs to no lease of this process.
    fn release_in_region(
        &mut self,
        now: Time,
        region: &RegionName,
        resource: &ResourceId,
        epoch: Epoch,
    ) {
        let (interval, highest_ballot) = (self.timing.retry_interval(), epoch.ballot());
        if let Some(group) = self.group_of(region) {
            self.releases.add(
                (now, interval),
                (region, group),
                resource,
                (epoch, highest_ballot),
            );
        }
    }

    fn group_of(&self, region: &RegionName) -> Option<RaftGroupId> {
        self.regions.get(region).map(|progress| progress.group)
    }

    fn record_ballot(&mut self, resource: &ResourceId, ballot: Ballot) {
        let used_ballot = self.ballots.entry(resource.clone()).or_default();
        *used_ballot = ballot.max(*used_ballot);
    }

    fn take_seq(&mut self) -> Seq {
        self.next_seq += 1;
        Seq(self.next_seq)
    }
}
