//! The singleton manager: keeps the leases of this process, and starts and stops actors with them.
//!
//! Four state machines decide. [`Holder`] knows which leases this process holds and how long they
//! are valid. Each [`Candidate`] tries to win one lease. [`Campaign`] says when to try.
//! [`MemberTables`] and [`placement`](crate::placement) say which node tries first.
//!
//! The manager sends their requests, starts and stops actors, and copies the end of each lease into
//! the validity cell of its epoch. It runs on a thread of its own: a starved runtime of the user
//! neither stops renewals nor hides that a lease has expired ([L14](crate::docs::lease_protocol)).
//!
//! ```text
//!   Campaign: Try --> Candidate: Won --> Holder: Acquired --> start the actor, redirect refs
//!                                        Holder: Expired  --> drop the actor; then release
//!   hand-off: shut the actor down; then release
//!                                        Holder: Released --> the target takes over
//! ```

use std::collections::{BTreeMap, VecDeque};
use std::iter::from_fn;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tokio::time::Instant;

use crate::config::{HostPort, SurvivalGoal};
use crate::discovery::Contacts;
use crate::id::{
    ConfigVersion, Epoch, MemberName, NodeName, ProcessId, RegionName, ResourceId, name_of,
};
use crate::lease::{
    Answer, Candidate, ClockReadings, Holder, HolderCommand, Outcome, Refusal, Reply, Time, Timing,
    WonAttempt,
};
use crate::os::clock::HostClock;
use crate::placement::{Campaign, MemberTables};
use crate::report::{History, Lateness, NewHolder, RegionTables, ShardLog, metrics};
use crate::rpc::{RegionClient, RemoteActors, Replica, Sessions};

use super::draining::Draining;
use super::endpoint::ManagerEndpoint;
use super::event::{Event, Requester};
use super::leases::ManagedSingleton;
use super::machines::Machines;
use super::membership::Membership;
use super::outbox::Outbox;
use super::parts::ManagerParts;
use super::ranking::Ranked;
use super::saves::LeaseState;
use super::take_over::IncomingHandOff;
use super::transfer::Moves;
use super::trust::Trust;

/// The most events that the manager handles before it runs the state machines again.
const EVENT_BATCH_MAX: usize = 1_024;

/// The manager of one process.
pub(crate) struct SingletonManager {
    pub(super) clock: HostClock,
    pub(super) timing: Timing,
    pub(super) call_timeout: Duration,
    pub(super) process: ProcessId,
    pub(super) region: RegionName,
    pub(super) address: HostPort,
    pub(super) survive: Option<SurvivalGoal>,
    pub(super) contacts: BTreeMap<RegionName, watch::Receiver<Contacts>>,
    pub(super) replica: Replica,
    pub(super) clients: BTreeMap<RegionName, Arc<RegionClient>>,
    /// Clients for saved states.
    pub(super) state_clients: BTreeMap<RegionName, Arc<RegionClient>>,
    pub(super) endpoints: Arc<RemoteActors<ManagerEndpoint>>,
    pub(super) sessions: Arc<Sessions>,
    pub(super) user: tokio::runtime::Handle,
    pub(super) events: mpsc::Receiver<Event>,
    pub(super) sender: mpsc::Sender<Event>,
    pub(super) outbox: Outbox,
    pub(super) holder: Holder,
    pub(super) campaign: Campaign,
    pub(super) members: MemberTables,
    pub(super) ranked: Ranked,
    pub(super) regions: RegionTables,
    pub(super) membership: Membership,
    pub(super) candidates: Machines<Candidate>,
    pub(super) singletons: BTreeMap<ResourceId, ManagedSingleton>,
    pub(super) incoming_hand_offs: BTreeMap<ResourceId, IncomingHandOff>,
    /// The attempt that was won last, until its lease begins.
    pub(super) won: Option<WonAttempt>,
    /// Saved states of the singletons that this node runs.
    pub(super) states: Machines<LeaseState>,
    pub(super) draining: Option<Draining>,
    pub(super) moves: Moves,
    pub(super) history: History,
    pub(super) lateness: Lateness,
    /// The clock readings behind the current `now`. Validity cells count from these readings.
    pub(super) readings: ClockReadings,
    /// The revision of the holder whose validities the cells have.
    pub(super) published: u64,
    /// The ends of the stop budgets of expired leases, earliest first.
    pub(super) stop_deadlines: VecDeque<(Time, ResourceId, Epoch)>,
    pub(super) shard_log: ShardLog,
    pub(super) trust: Trust,
}

impl SingletonManager {
    pub(crate) fn new(parts: ManagerParts) -> Self {
        metrics::describe();
        let (now, readings) = parts.clock.read();
        let mut campaign = Campaign::new(parts.timing);
        let mut singletons = BTreeMap::new();
        // Each candidate lives as long as the manager, because its next back-off depends on its
        // losses and on the round-trip time that it measured.
        let mut candidates = Machines::new();
        let mut add_candidate = |resource: &ResourceId, lock_delay| {
            let candidate =
                Candidate::new(parts.process, resource.clone(), parts.timing, lock_delay);
            candidates.insert(resource.clone(), candidate);
        };
        for (resource, config, host) in parts.singletons {
            campaign.watch(
                now,
                resource.clone(),
                host.is_shard().then(|| name_of(&resource)),
            );
            add_candidate(&resource, config.lock_delay);
            let singleton = ManagedSingleton::new(&resource, config, host);
            singletons.insert(resource, singleton);
        }
        let membership = ResourceId::membership(parts.region.clone(), &parts.record.node);
        add_candidate(&membership, Duration::ZERO);
        metrics::register(parts.clients.keys(), singletons.keys());
        let was_member = parts.config.version >= ConfigVersion::FIRST;
        let probation = was_member.then(|| now.after(parts.timing.term));
        Self {
            holder: Holder::new(parts.process, parts.timing, parts.config, now),
            membership: Membership::new(
                now,
                membership,
                parts.record,
                parts.note,
                (parts.joined, parts.view),
            ),
            members: MemberTables::new(now, parts.timing.term),
            regions: RegionTables::new(parts.timing.term),
            candidates,
            incoming_hand_offs: BTreeMap::new(),
            won: None,
            states: Machines::new(),
            ranked: Ranked::default(),
            stop_deadlines: VecDeque::new(),
            draining: None,
            moves: Moves::default(),
            history: History::default(),
            lateness: Lateness::new(&parts.timing),
            readings,
            published: 0,
            shard_log: ShardLog::default(),
            trust: Trust::new(parts.tls, parts.rejection, probation),
            clock: parts.clock,
            timing: parts.timing,
            call_timeout: parts.call_timeout,
            process: parts.process,
            region: parts.region,
            address: parts.address,
            survive: parts.survive,
            contacts: parts.contacts,
            replica: parts.replica,
            clients: parts.clients,
            state_clients: parts.state_clients,
            endpoints: parts.endpoints,
            sessions: parts.sessions,
            user: parts.user,
            events: parts.events,
            sender: parts.sender,
            outbox: Outbox::default(),
            campaign,
            singletons,
        }
    }

    /// Runs until the node has left.
    pub(crate) async fn run(mut self) {
        loop {
            // Read before the lease clock: a pause between the two makes the sleep shorter, not
            // longer.
            let begun = Instant::now();
            let now = self.read_clock();
            self.handle_timeout(now);
            self.run_commands(now);
            let has_left = self.has_left(now);
            self.send_requests(now);
            if has_left {
                return;
            }
            let wait = self
                .next_deadline()
                .map_or(self.timing.renew_interval(), |next| next.since(now));
            let event = tokio::select! {
                biased;
                event = self.events.recv() => event,
                () = tokio::time::sleep_until(begun + wait) => None,
            };
            self.note_lateness(Instant::now().saturating_duration_since(begun + wait));
            if let Some(event) = event {
                // Answers of several regions arrive together, in other tasks of this thread.
                tokio::task::yield_now().await;
                let now = self.read_clock();
                self.handle(now, event);
                // Handles all events that have arrived before it sends anything.
                for _ in 0..EVENT_BATCH_MAX {
                    let Ok(event) = self.events.try_recv() else {
                        break;
                    };
                    self.handle(now, event);
                }
            }
        }
    }

    pub(super) fn read_clock(&mut self) -> Time {
        let (now, readings) = self.clock.read();
        self.readings = readings;
        now
    }

    pub(super) fn node(&self) -> &NodeName {
        &self.membership.record.node
    }

    pub(super) fn own_name(&self) -> MemberName {
        MemberName {
            region: self.region.clone(),
            node: self.node().clone(),
        }
    }

    pub(super) fn handle_timeout(&mut self, now: Time) {
        if self.holder.config().version < ConfigVersion::FIRST {
            self.update_config(now);
        }
        self.holder.handle_timeout(now);
        for resource in self.candidates.due(now) {
            if let Some(candidate) = self.candidates.get_mut(&resource) {
                candidate.handle_timeout(now);
            }
        }
        self.savers_timeout(now);
        self.keep_membership(now);
        self.refresh_members(now);
        if !self.is_leaving() {
            self.campaign.handle_timeout(now, self.holder.config());
        }
        self.shard_log.write_due(now);
        self.check_overruns(now);
        self.expire_hand_offs(now);
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        let is_held = self.holder.validity(&self.membership.resource).is_some();
        let deadlines = [
            self.candidates.next_deadline(),
            self.holder.next_deadline(),
            self.campaign.next_deadline().filter(|_| !self.is_leaving()),
            self.membership.next_deadline(is_held, self.is_leaving()),
            self.stop_deadlines.front().map(|(at, ..)| *at),
            self.states.next_deadline(),
            self.draining.as_ref().and_then(|draining| draining.until),
        ];
        deadlines.into_iter().flatten().min()
    }

    /// Runs the commands of all state machines until none is left.
    pub(super) fn run_commands(&mut self, now: Time) {
        loop {
            self.run_holder_commands(now);
            let candidates = self.candidates.take_commands();
            let savers = self.states.take_commands();
            let campaign: Vec<_> = from_fn(|| self.campaign.poll_command()).collect();
            if candidates.is_empty() && savers.is_empty() && campaign.is_empty() {
                break;
            }
            for (resource, command) in candidates {
                self.run_candidate_command(now, resource, command);
                // A lease that was won begins before the next one is won.
                self.run_holder_commands(now);
            }
            for (resource, command) in savers {
                self.run_saver_command(resource, command);
            }
            for command in campaign {
                self.run_campaign_command(now, command);
            }
        }
        self.publish_validity(now);
    }

    fn run_holder_commands(&mut self, now: Time) {
        while let Some(command) = self.holder.poll_command() {
            self.run_holder_command(now, command);
        }
    }

    pub(super) fn run_holder_command(&mut self, now: Time, command: HolderCommand) {
        match command {
            HolderCommand::Send { region, request } => {
                self.join_renewal(now, &request);
                self.outbox.add(region, Requester::Holder, request);
            }
            HolderCommand::Acquired { resource, validity } => {
                self.lease_acquired(now, resource, validity);
            }
            HolderCommand::Expired { resource, epoch } => self.lease_expired(now, &resource, epoch),
            HolderCommand::Released { resource, epoch } => {
                self.lease_released(now, &resource, epoch);
            }
            HolderCommand::ConfigAdopted(config) => {
                tracing::info!(version = %config.version, "a new version of the set of regions is in force");
                self.savers_adopt(now, &config);
                self.membership.refresh_from(now);
            }
        }
    }

    pub(super) fn handle(&mut self, now: Time, event: Event) {
        match event {
            Event::Answered { receipt, answers } => self.message_ended(now, &receipt, answers),
            Event::LoadState {
                resource,
                epoch,
                done,
            } => self.load_state(now, &resource, epoch, done),
            Event::SaveState {
                resource,
                epoch,
                state,
                done,
            } => self.save_state(now, &resource, epoch, state, done),
            Event::Readers(resource, request) => self.handle_readers(now, resource, request),
            Event::ActorStarted { resource, epoch } => self.actor_started(now, &resource, epoch),
            Event::ActorFailedToStart {
                resource,
                epoch,
                reason,
            } => self.actor_failed_to_start(now, &resource, epoch, &reason),
            Event::ActorExited { resource, epoch } => self.actor_exited(now, &resource, epoch),
            Event::Redirected {
                resource,
                epoch,
                succeeded,
            } => self.redirected(now, &resource, epoch, succeeded),
            Event::Freed(freed) => self.freed(now, &freed),
            Event::Located {
                resource,
                epoch,
                at,
                node,
                cause,
            } => {
                let holder = NewHolder {
                    epoch,
                    node,
                    process: None,
                    cause: Some(cause),
                };
                self.located(now, &resource, holder, &at);
            }
            Event::GivenUp {
                resource,
                epoch,
                cause,
                yields,
            } => self.given_up(now, &resource, (epoch, cause), yields),
            Event::SessionClosed { resource, epoch } => self.session_closed(now, &resource, epoch),
            Event::TakeOver {
                resource,
                after,
                cause,
                done,
            } => self.handle_take_over(now, resource, after, cause, done),
            Event::CanRun { resource, done } => {
                // The requester may have given up.
                let _ = done.send(self.can_run(&resource));
            }
            Event::Move {
                resource,
                epoch,
                to,
                cause,
                done,
                moving: _moving,
            } => self.move_to(now, &resource, epoch, to, (cause, done)),
            Event::HandOff {
                resource,
                target,
                may_forward,
                done,
            } => self.hand_off(now, &resource, target, may_forward, done),
            // Only wakes the manager: each pass checks whether this node has drained or left.
            Event::MovedAway => {}
            Event::LastHomes(done) => self.find_last_homes(now, done),
            Event::Names(done) => drop(done.send(self.singletons.keys().map(name_of).collect())),
            Event::Retire(name, done) => self.retire(&name, done),
            Event::Plan(loss, done) => self.plan(now, &loss, done),
            Event::Moves(name, done) => drop(done.send(self.history.moves(now, name.as_deref()))),
            Event::Status(done) => drop(done.send(self.status(now))),
            Event::Drain { leaves, done } => self.drain(now, leaves, done),
        }
    }

    pub(super) fn handle_answer(
        &mut self,
        now: Time,
        region: RegionName,
        requester: Requester,
        answer: Answer,
    ) {
        if let Reply::Outcome(Outcome::Refused(Refusal::OutdatedConfig(newer_config))) =
            &answer.reply
        {
            self.holder.adopt_config(now, (**newer_config).clone());
        }
        match requester {
            Requester::Holder => self.holder.handle_answer(now, &region, answer),
            Requester::Candidate(resource) => {
                if let Some(candidate) = self.candidates.get_mut(&resource) {
                    candidate.handle_answer(now, &region, answer);
                }
            }
            Requester::Saver(resource) => {
                // Answers count up to a deadline, and `now` may be older than this one.
                let (now, _) = self.clock.read();
                if let Some((saver, is_valid)) = self.saver(now, &resource) {
                    saver.handle_answer(now, is_valid, &region, answer);
                }
            }
            Requester::Campaign(resources) => {
                if let Reply::ProbeResults(results) = answer.reply {
                    self.check_scopes(now, &region, &resources, &results);
                    self.handle_probe_results(now, &region, &resources, &results);
                }
            }
            Requester::Members(asked) => self.members_answered(now, asked, region, answer.reply),
            Requester::Record(epoch, revision) => {
                let membership = self.holder.validity(&self.membership.resource);
                if membership.is_some_and(|membership| membership.epoch == epoch) {
                    self.membership.announced(revision, &answer.reply);
                }
            }
        }
    }
}
