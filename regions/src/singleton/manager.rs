//! The singleton manager: routes each input to the parts that it concerns. These parts, called
//! *departments*, are the fields of `SingletonManager`, and each has one task.
//!
//! ```text
//!   Campaign: Try -> Candidate: Won -> Holder: Acquired -> start the actor -> tell other nodes
//!                                      Holder: Expired  -> drop the actor  -> Release
//!   moving: a target is found -----------------------> shut the actor down -> Release
//!                                      Holder: Released -> the target takes over
//! ```
//!
//! In the diagram, `X: Y` means that X issues the command or result Y. The `Campaign` decides when
//! to try for a lease, a `Candidate` makes the attempt, and the `Holder` renews and releases the
//! leases. A *target* is the node to which a singleton moves.
//!
//! A driver passes one or more inputs to `handle`, calls `handle_timeout`, and then runs all
//! commands. It calls `handle_timeout` at `next_deadline` as well.

mod moves;
mod notices;

use std::time::Duration;

use crate::hosting::Shapes;
use crate::id::{ConfigVersion, Epoch, RegionName, ResourceId, name_of};
use crate::lease::{
    Answer, Holder, HolderCommand, Outcome, ProbeResult, Refusal, RegionSet, Reply, RequestKind,
    Time, ValidityPeriod,
};
use crate::placement::Campaign;
use crate::report::{History, NewHolder, metrics};

use super::answers::{Absences, Answers};
use super::context::ManagerContext;
use super::failback::Failbacks;
use super::granting::GrantingRegions;
use super::handover::Handover;
use super::leases::Leases;
use super::membership::OwnMembership;
use super::message::{LeaseEvent, ManagerCommand, ManagerInput, Notice};
use super::moving::Moving;
use super::refs::Refs;
use super::request_queue::Requester;
use super::saves::Saves;
use super::surroundings::{NodeFacts, Surroundings};
use super::trying::Trying;

/// The time between two requests for the member tables, while a new cluster waits for them.
const NOTES_PAUSE: Duration = Duration::from_millis(50);

/// The manager of one process.
pub(crate) struct SingletonManager {
    cx: ManagerContext,
    around: Surroundings,
    campaign: Campaign,
    history: History,
    membership: OwnMembership,
    trying: Trying,
    leases: Leases,
    saves: Saves,
    refs: Refs,
    handover: Handover,
    granting: GrantingRegions,
    moving: Moving,
    failbacks: Failbacks,
    absences: Absences,
}

impl SingletonManager {
    /// Creates a manager without leases. `entropy` is a random number.
    pub(crate) fn new(now: Time, own: NodeFacts, region_set: RegionSet, entropy: u64) -> Self {
        metrics::register(own.regions.iter(), own.singletons.keys());
        let mut campaign = Campaign::new(own.timing);
        for (resource, singleton) in &own.singletons {
            let shard_of = singleton.is_shard.then(|| name_of(resource));
            campaign.watch(now, resource.clone(), shard_of);
        }
        let holder = Holder::new(own.process, own.timing, region_set, now);
        let around = Surroundings::new(now, own);
        Self {
            cx: ManagerContext::new(now, holder, entropy),
            campaign,
            history: History::default(),
            membership: OwnMembership::new(&around),
            trying: Trying::new(now, &around),
            leases: Leases::default(),
            saves: Saves::default(),
            refs: Refs::default(),
            handover: Handover::default(),
            granting: GrantingRegions::default(),
            moving: Moving::new(now, &around),
            failbacks: Failbacks::default(),
            absences: Absences::default(),
            around,
        }
    }

    /// Handles an input. Read `now` after the input has arrived, because an answer that came after
    /// its deadline must not count.
    pub(crate) fn handle(&mut self, now: Time, input: ManagerInput) {
        let (cx, around) = (&mut self.cx, &mut self.around);
        cx.set_now(now);
        match input {
            ManagerInput::Answered(receipt, answers) => {
                let answers = cx.call_ended(&receipt, answers);
                if let Some(sent_at) = receipt.timed_from().filter(|_| !answers.is_empty()) {
                    self.campaign.answered(receipt.region(), now.since(sent_at));
                }
                for (requester, answer) in answers {
                    self.handle_answer(receipt.region(), requester, answer);
                }
            }
            ManagerInput::Freed(resources, dead) => {
                for resource in &resources {
                    self.campaign.released(now, resource);
                }
                for process in dead {
                    self.handle_death(process);
                }
            }
            ManagerInput::RegionSet(known) => {
                if known.version > cx.region_set().version {
                    cx.holder_mut().adopt_config(now, known);
                    around.refresh_soon(now);
                }
            }
            ManagerInput::Hosts(hosts) => {
                if around.set_hosts(hosts) {
                    around.update_ranks(now);
                    self.ranks_changed();
                }
            }
            ManagerInput::GateOpened(scope) => {
                around.open_gate(&scope);
                self.ranks_changed();
            }
            ManagerInput::Inspected(mut problems) => {
                self.absences
                    .review(cx, around, &self.campaign, &self.leases, &self.refs);
                let failbacks = self.failbacks.problems(around, &self.leases, &self.history);
                problems.extend(self.answers(now).problems().into_iter().chain(failbacks));
                self.membership.set_problems(now, problems);
            }
            ManagerInput::Access(rules, digest) => self.membership.set_access(now, rules, digest),
            ManagerInput::AwaitsNotes => around.refresh_soon(now.after(NOTES_PAUSE)),
            ManagerInput::Formats(formats) => self.membership.set_formats(now, formats),
            ManagerInput::Lease(resource, epoch, event) => {
                self.handle_lease(resource, epoch, event);
            }
            ManagerInput::Found(search, to) => {
                let (leases, handover) = (&mut self.leases, &mut self.handover);
                if let Some(moved) = self.moving.found(cx, around, leases, handover, search, to) {
                    self.refs.forget(cx, &moved);
                }
            }
            ManagerInput::HandOff {
                resource,
                target,
                may_forward,
                done,
            } => self.hand_off(resource, target, may_forward, done),
            ManagerInput::Drain { leaves, done } => self.drain(leaves, Some(done)),
        }
    }

    /// Does all that is due, and all that follows from the inputs since the last call.
    pub(crate) fn handle_timeout(&mut self, now: Time) {
        let (cx, around) = (&mut self.cx, &mut self.around);
        cx.set_now(now);
        cx.holder_mut().handle_timeout(now);
        self.trying.handle_timeout(cx, around, &mut self.campaign);
        for unreachable in self.saves.handle_timeout(cx) {
            self.leases.abort(cx, &unreachable);
            self.saves.end(cx, &unreachable);
        }
        self.membership.handle_timeout(cx, around);
        around.refresh(cx, Duration::ZERO);
        self.leases.handle_timeout(cx, around);
        self.handover.handle_timeout(now, &self.leases);
        // The order matters: the results of the candidates go to the holder, and the holder's new
        // leases start savers. No step creates work for an earlier one, so one pass is enough.
        self.trying.run_candidates(cx, around, &mut self.campaign);
        self.run_holder();
        let (cx, around) = (&mut self.cx, &self.around);
        self.saves.run_savers(cx);
        let has_left = self.moving.finish_drain(
            cx,
            around,
            &mut self.leases,
            &self.handover,
            self.campaign.shortest_round_trip(),
        );
        cx.flush();
        if has_left {
            cx.command(ManagerCommand::Exit);
        }
    }

    pub(crate) fn next_deadline(&self) -> Time {
        let deadlines = [
            self.cx.holder().next_deadline(),
            self.membership.next_deadline(&self.cx, &self.around),
            self.trying.next_deadline(&self.around, &self.campaign),
            self.leases.next_deadline(),
            self.saves.next_deadline(),
            self.moving.next_deadline(),
        ];
        let deadlines = deadlines.into_iter().flatten();
        deadlines.fold(self.around.next_deadline(), Time::min)
    }

    pub(crate) fn poll_command(&mut self) -> Option<ManagerCommand> {
        self.cx.poll_command()
    }

    /// Returns the validity of every lease that has not expired.
    pub(crate) fn validities(&self) -> impl Iterator<Item = (&ResourceId, ValidityPeriod)> {
        self.cx.holder().validities()
    }

    /// Returns the shapes (type hashes) of saved data that this node can decode, or `None` if it
    /// cannot take the singleton now.
    pub(crate) fn ability(&self, resource: &ResourceId) -> Option<Shapes> {
        let readable = &self.around.singleton(resource)?.readable;
        let declines = self.moving.declines(self.cx.now(), &self.around, resource);
        (self.around.can_run(resource) && !declines).then(|| readable.clone())
    }

    /// Returns whether the regions have formed a cluster, as far as this node knows.
    pub(super) fn has_cluster(&self) -> bool {
        self.cx.region_set().version >= ConfigVersion::FIRST
    }

    pub(super) fn is_member(&self) -> bool {
        self.has_cluster() && self.votes() && self.membership.is_listed(&self.cx, &self.around)
    }

    /// Returns whether this node's region is in the set of regions that vote.
    fn votes(&self) -> bool {
        let own = &self.around.own().name.region;
        self.cx.region_set().regions.contains_key(own)
    }

    pub(super) fn retire(&mut self, name: &str) {
        self.absences.retire(&self.around, name);
    }

    pub(super) fn answers(&mut self, now: Time) -> Answers<'_> {
        self.cx.set_now(now);
        Answers::new(
            &self.cx,
            &self.around,
            &self.campaign,
            &self.history,
            &self.trying,
            &self.leases,
            &self.saves,
            &self.refs,
            &self.absences,
        )
    }

    fn handle_answer(&mut self, region: &RegionName, requester: Requester, answer: Answer) {
        let (now, cx, around) = (self.cx.now(), &mut self.cx, &mut self.around);
        if let Reply::Outcome(Outcome::Refused(Refusal::OutdatedConfig(newer))) = &answer.reply {
            cx.holder_mut().adopt_config(now, (**newer).clone());
        }
        match requester {
            Requester::Holder => cx.holder_mut().handle_answer(now, region, answer),
            Requester::Candidate(of) => self.trying.handle_answer(now, &of, region, answer),
            Requester::Saver(of) => self.saves.handle_answer(cx, &of, region, answer),
            Requester::Campaign(resources) => {
                if let Reply::ProbeResults(results) = answer.reply {
                    self.handle_probe(region, &resources, &results);
                }
            }
            Requester::Granting => self.granting.handle_reply(now, region, &answer.reply),
            Requester::Members(asked) => {
                if around.handle_members(cx, asked, region, answer) {
                    self.members_refreshed(region);
                }
            }
            Requester::Record(epoch, revision) => {
                let was_listed = self.membership.is_listed(cx, around);
                self.membership
                    .handle_reply(cx, around, epoch, revision, &answer.reply);
                // A node is eligible for leases only once it has seen itself in the member table.
                // While a voter is missing, the usual pause lets that voter get its share too.
                if !was_listed
                    && self.membership.is_listed(cx, around)
                    && around.knows_other_voters(cx)
                {
                    around.refresh_soon(now);
                }
            }
        }
    }

    fn handle_probe(&mut self, region: &RegionName, asked: &[ResourceId], results: &[ProbeResult]) {
        if results.iter().any(|result| result.live.is_none()) {
            // The ranks may be outdated, because no event reports that the member table of a lost
            // region has expired.
            self.update_ranks();
        }
        let (cx, around, campaign) = (&mut self.cx, &self.around, &mut self.campaign);
        let (now, set) = (cx.now(), cx.region_set());
        campaign.handle_probe_results(now, region, asked, results, set, &around.rank_delay(cx));
        let (refs, history) = (&mut self.refs, &mut self.history);
        for (resource, result) in asked.iter().zip(results) {
            self.trying
                .check_scope(cx, around, region, resource, result);
            if let Some(holder) = refs.probed(cx, around, campaign, history, resource, result) {
                refs.redirect(cx, around, &self.leases, resource, holder);
            }
        }
    }

    fn members_refreshed(&mut self, region: &RegionName) {
        self.update_ranks();
        self.begin_due_moves(region);
        let (now, around) = (self.cx.now(), &self.around);
        self.history
            .review(now, around.members(), around.timing().term);
    }

    fn update_ranks(&mut self) {
        if self.around.update_ranks(self.cx.now()) {
            self.ranks_changed();
        }
    }

    fn ranks_changed(&mut self) {
        let (cx, around) = (&self.cx, &self.around);
        self.moving.spreading().ranks_changed(cx.now(), around);
        self.campaign.reconsider(cx.now(), &around.rank_delay(cx));
    }

    fn run_holder(&mut self) {
        while let Some(command) = self.cx.holder_mut().poll_command() {
            let (now, cx, around) = (self.cx.now(), &mut self.cx, &mut self.around);
            match command {
                HolderCommand::Send { region, request } => {
                    if matches!(request.kind, RequestKind::Renew) {
                        // Ask for the members now if that is due soon, so that the request shares a
                        // message with this renewal.
                        around.refresh(cx, around.timing().renew_interval() / 2);
                    }
                    cx.send(region, Requester::Holder, request);
                }
                HolderCommand::Acquired { resource, validity } => {
                    self.acquired(&resource, validity);
                }
                HolderCommand::Expired { resource, epoch } => {
                    if resource == *around.membership() {
                        // A membership has no actor that must stop first.
                        cx.holder_mut().release(now, &resource, epoch);
                        self.trying.membership_expired(now);
                    } else if self.leases.expired(cx, around, &resource, epoch) {
                        self.refs.forget(cx, &resource);
                        self.campaign.expired(now, &resource);
                    }
                }
                HolderCommand::Released { resource, epoch } => {
                    self.handover
                        .released(cx, around, &mut self.campaign, resource, epoch);
                }
                HolderCommand::ConfigAdopted(region_set) => {
                    tracing::info!(version = %region_set.version, "a new version of the set of regions is in force");
                    self.saves.adopt(now, &region_set);
                    around.refresh_soon(now);
                    if !around.is_draining() && !self.votes() {
                        tracing::warn!(
                            "this node's region was removed from the cluster: the node hands over all that it runs"
                        );
                        self.drain(false, None);
                    }
                }
            }
        }
    }

    fn acquired(&mut self, resource: &ResourceId, validity: ValidityPeriod) {
        let (now, cx, around) = (self.cx.now(), &mut self.cx, &mut self.around);
        let won = self.trying.acquired(resource);
        if resource == around.membership() {
            self.membership.acquired(now);
            return around.refresh_soon(now);
        }
        self.campaign.won(now, resource);
        self.moving.spreading().plan_soon(now);
        if !self.leases.acquired(cx, around, resource, validity) {
            return self.releasing(resource, validity.epoch, false);
        }
        if let Some(won) = won {
            self.saves.begin(cx, around, &won);
        }
        let (cause, own) = (self.cause_of_win(resource), self.around.own());
        metrics::moved(resource, cause);
        let holder = NewHolder {
            epoch: validity.epoch,
            node: own.name.clone(),
            process: Some(own.process),
            cause: Some(cause),
        };
        self.history.record(now, resource, holder);
    }

    fn handle_lease(&mut self, resource: ResourceId, epoch: Epoch, event: LeaseEvent) {
        let (cx, around, campaign) = (&mut self.cx, &self.around, &mut self.campaign);
        match event {
            LeaseEvent::Started => self.started(&resource, epoch),
            LeaseEvent::Ended { reason, was_valid } => {
                self.ended(&resource, epoch, was_valid.then_some(reason));
            }
            LeaseEvent::Resumed => self.resumed(&(resource, epoch)),
            LeaseEvent::Stuck => self.stuck(&(resource, epoch)),
            LeaseEvent::StartsFail => self.starts_fail((resource, epoch)),
            LeaseEvent::Load(done) => self.saves.load(cx, &resource, epoch, done),
            LeaseEvent::Save(state, done) => {
                self.saves.save(cx, around, &resource, epoch, state, done);
            }
            LeaseEvent::PreviousEpoch(done) => {
                cx.respond(done, self.saves.previous_epoch(&resource, epoch));
            }
            LeaseEvent::Unreadable(shapes, done) => {
                self.moving
                    .unreadable(cx, around, &self.saves, (resource, epoch), shapes, done);
            }
            LeaseEvent::Redirected { is_reached } => {
                self.refs
                    .set_reached(cx.now(), campaign, &resource, epoch, is_reached);
            }
            LeaseEvent::SessionClosed => {
                self.refs
                    .session_closed(cx, campaign, &self.leases, &resource, epoch);
            }
            LeaseEvent::Notice(notice) => self.handle_notice(&resource, epoch, notice),
            LeaseEvent::TakeOver(cause, done) => {
                let (last, request) = ((&resource, epoch), (cause, done));
                let won =
                    self.handover
                        .take_over(cx, around, campaign, &self.leases, last, request);
                if let Some(epoch) = won {
                    self.history.explain(&resource, epoch, cause);
                }
            }
            LeaseEvent::TakenOver(result) => {
                self.handover.taken_over(cx, &(resource, epoch), result);
            }
        }
    }

    fn started(&mut self, resource: &ResourceId, epoch: Epoch) {
        let (cx, around) = (&mut self.cx, &self.around);
        if self.leases.started(cx, resource, epoch) {
            self.refs.set_local(cx, resource, epoch);
            self.campaign.set_urgent(cx.now(), resource, false);
            let notice = Notice::Started {
                at: around.own().address.clone(),
                node: around.own().name.clone(),
                cause: self.history.cause(resource),
            };
            around.notify(cx, resource, epoch, &notice, None);
            self.handover.started(cx, around, resource, epoch);
        }
    }

    /// Handles the end of an actor. `reason` is given only if the lease was still valid when the
    /// actor ended.
    fn ended(&mut self, resource: &ResourceId, epoch: Epoch, reason: Option<String>) {
        let Some(lease) = self.leases.of(resource, epoch) else {
            return;
        };
        let failure = reason.filter(|_| !lease.is_stopping() || lease.is_stuck());
        self.leases
            .release(&mut self.cx, &self.around, resource, failure.as_deref());
        self.releasing(resource, epoch, failure.is_some());
        if let Some(failure) = failure {
            self.failbacks.failed(&self.history, resource, &failure);
            self.absences.failed(resource, failure);
        }
    }

    /// Tells the other parts of the manager that this node has begun to release a lease.
    fn releasing(&mut self, resource: &ResourceId, epoch: Epoch, has_failed: bool) {
        let (cx, around, campaign) = (&mut self.cx, &self.around, &mut self.campaign);
        self.saves.end(cx, resource);
        self.refs.forget(cx, resource);
        campaign.lost(cx.now(), resource, around.timing().renew_interval());
        campaign.set_urgent(cx.now(), resource, true);
        let handover = &mut self.handover;
        if let Some(cause) = handover.releasing(cx, around, campaign, resource, epoch, has_failed) {
            self.note_release(resource, epoch, cause);
        }
    }
}
