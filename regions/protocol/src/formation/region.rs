//! `Formation`: the state machine with which one node helps to form its region's Raft group, or
//! joins an existing group.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::id::RaftGroupId;
use crate::id::RaftId;
use crate::lease::Time;

use super::attempt::FormationAttempt;
use super::contacts::ContactTable;
use super::message::{
    Command, FormationProblem, FormationRequest, FormationSeq, FormationSettings, NoAnswer,
    NodeStatus, ReplyTo,
};
use super::state::{FormationState, FormedGroup, Identity, Promise};

/// A node's answer is ignored after this many poll intervals.
const FRESH_POLLS: u32 = 4;
/// The factor by which the poll interval grows once the node belongs to a group, and no other voter
/// still needs a `Commit` request.
const FORMED_POLL_FACTOR: u32 = 8;

/// One node's part in forming its region. The [module](super) documents the states.
///
/// Call a `handle_*` method for each event. Then call [`Self::poll_command`] until it returns
/// `None`, and [`Self::handle_timeout`] at [`Self::next_deadline`] at the latest.
#[derive(Debug)]
pub struct Formation {
    pub(super) settings: FormationSettings,
    pub(super) identity: Identity,
    pub(super) state: FormationState,
    /// A random number of this process. The group id of an attempt is this number plus the number
    /// of the attempt.
    pub(super) seed: u128,
    pub(super) attempts: u32,
    pub(super) attempt: Option<FormationAttempt>,
    pub(super) pause_until: Time,
    pub(super) contacts: ContactTable,
    pub(super) next_seq: FormationSeq,
    /// The number of the first request after the current promise was made or withdrawn. Answers to
    /// earlier requests say nothing about that promise.
    pub(super) promised_at: FormationSeq,
    pub(super) next_poll: Time,
    pub(super) next_join: Time,
    pub(super) commands: VecDeque<Command>,
    pub(super) reported: BTreeSet<FormationProblem>,
}

impl Formation {
    /// Creates the formation of a node with the `state` that is on its disk. `seed` must be random,
    /// and new for each process.
    pub fn new(
        settings: FormationSettings,
        identity: Identity,
        state: FormationState,
        seed: u128,
        now: Time,
    ) -> Self {
        let mut formation = Self {
            settings,
            identity,
            state,
            seed,
            attempts: 0,
            attempt: None,
            pause_until: now,
            contacts: ContactTable::default(),
            next_seq: FormationSeq(0),
            promised_at: FormationSeq(0),
            next_poll: now,
            next_join: now,
            commands: VecDeque::new(),
            reported: BTreeSet::new(),
        };
        if let Some(formed) = formation.state.formed.clone() {
            formation.commands.push_back(Command::Start(formed));
        } else if formation.is_own_promise() {
            // The attempt ended with the process that made it, so its group never formed.
            formation.set_promise(None);
        }
        formation
    }

    /// Sets whether the IPv4 and the IPv6 contacts are two lists of the same nodes, as the A and
    /// AAAA records of one name are. Then a node needs to answer at only one of its addresses.
    pub fn set_dual_stack(&mut self, is_dual_stack: bool) {
        self.contacts.is_dual_stack = is_dual_stack;
    }

    /// Returns the group that the node belongs to.
    pub fn formed(&self) -> Option<&FormedGroup> {
        self.state.formed.as_ref()
    }

    /// Returns the answer to [`FormationRequest::Status`].
    pub fn status(&self) -> NodeStatus {
        NodeStatus {
            identity: self.identity.clone(),
            promised: self.state.promised.clone(),
            formed: self.state.formed.as_ref().map(|formed| formed.group),
        }
    }

    /// Handles the contacts that discovery shows now, including this node's own.
    pub fn handle_contacts(&mut self, now: Time, contacts: BTreeSet<String>) {
        if self.contacts.set(now, contacts) {
            self.next_poll = now;
            let lost =
                |it: &FormationAttempt| it.voters.values().any(|at| !self.contacts.contains(at));
            let automatic = self.settings.initial_voters.is_none();
            if self
                .attempt
                .as_ref()
                .is_some_and(|attempt| automatic || lost(attempt))
            {
                self.abandon_attempt(now);
            }
        }
        self.advance(now);
    }

    /// Handles the answer of the node at `contact` to request `seq`.
    pub fn handle_response(
        &mut self,
        now: Time,
        contact: &str,
        seq: FormationSeq,
        status: NodeStatus,
    ) {
        if seq < self.next_seq && self.contacts.record(now, contact, seq, status) {
            self.advance(now);
        }
    }

    /// Handles the lack of an answer to request `seq`.
    pub fn handle_no_response(
        &mut self,
        now: Time,
        contact: &str,
        seq: FormationSeq,
        reason: NoAnswer,
    ) {
        self.contacts
            .record_failure(now, contact, seq, reason, false);
        self.advance(now);
    }

    /// Handles the answer of a node without records, which is not counted among the contacts.
    pub(crate) fn handle_abstention(&mut self, now: Time, contact: &str, seq: FormationSeq) {
        let reason = NoAnswer::Stranger("it keeps no records, and cannot vote".to_owned());
        self.contacts
            .record_failure(now, contact, seq, reason, true);
        self.advance(now);
    }

    /// Handles another node's request.
    pub fn handle_request(&mut self, now: Time, to: ReplyTo, request: FormationRequest) {
        match request {
            FormationRequest::Status => {}
            FormationRequest::Promise { attempt, voters } => {
                self.consider_promise(now, attempt, &voters);
            }
            FormationRequest::Commit(formed) => self.commit(formed),
        }
        self.commands.push_back(Command::Reply {
            to,
            status: self.status(),
        });
        self.advance(now);
    }

    /// Handles the replica id that the leader of `group` assigned to this node.
    pub fn handle_joined(&mut self, now: Time, group: RaftGroupId, id: RaftId) {
        if self.state.formed.is_none() && self.state.promised.is_none() {
            self.set_formed(FormedGroup {
                group,
                id,
                voters: BTreeMap::new(),
            });
        }
        self.advance(now);
    }

    /// Handles the passing of time.
    pub fn handle_timeout(&mut self, now: Time) {
        self.advance(now);
    }

    /// Returns the next command.
    pub fn poll_command(&mut self) -> Option<Command> {
        self.commands.pop_front()
    }

    /// Returns when [`Self::handle_timeout`] must be called.
    pub fn next_deadline(&self) -> Time {
        let ends = self.attempt.as_ref().map(|attempt| attempt.ends);
        ends.map_or(self.next_poll, |ends| ends.min(self.next_poll))
    }

    fn advance(&mut self, now: Time) {
        self.release_stale_promise();
        match (&self.state.formed, &self.attempt) {
            (Some(_), _) => self.detect_other_group(),
            (None, Some(_)) => self.check_attempt(now),
            (None, None) => self.try_start_attempt(now),
        }
        if now >= self.next_poll {
            self.poll_contacts(now);
        }
    }

    fn poll_contacts(&mut self, now: Time) {
        let mut committing = false;
        for contact in self.contacts.names() {
            let request = self.request_for(&contact);
            committing |= matches!(request, FormationRequest::Commit(_));
            self.send(contact, request);
        }
        let settled = self.state.formed.is_some() && !committing;
        self.next_poll =
            now.after(self.settings.poll_interval * if settled { FORMED_POLL_FACTOR } else { 1 });
        self.report_problems(now);
        if self.state.formed.is_none() && self.attempt.is_none() && self.state.promised.is_none() {
            self.join(now);
        }
    }

    fn request_for(&self, contact: &str) -> FormationRequest {
        if let Some(attempt) = &self.attempt
            && attempt.others().any(|(_, at)| at == contact)
        {
            return attempt.request();
        }
        if let (Some(formed), Some(theirs)) = (&self.state.formed, self.contacts.latest(contact))
            && theirs.formed.is_none()
            && theirs
                .promised
                .as_ref()
                .is_some_and(|promise| promise.group == formed.group)
            && let Some(id) = formed.id_of(&theirs.identity)
        {
            return FormationRequest::Commit(FormedGroup {
                id,
                ..formed.clone()
            });
        }
        FormationRequest::Status
    }

    pub(super) fn send(&mut self, contact: String, request: FormationRequest) {
        let seq = self.next_seq;
        self.next_seq = FormationSeq(seq.0 + 1);
        self.commands.push_back(Command::Send {
            contact,
            seq,
            request,
        });
    }

    /// Returns the arrival time before which answers no longer count.
    pub(super) fn oldest(&self, now: Time) -> Time {
        now.before(self.settings.poll_interval * FRESH_POLLS)
    }

    /// Lets this node form its region although the settings forbid it, because an operator has
    /// ordered it, or a running cluster lacks the region (L38).
    pub fn allow_forming(&mut self) {
        self.settings.may_form = true;
    }

    fn consider_promise(&mut self, now: Time, attempt: Promise, voters: &BTreeSet<Identity>) {
        let free = self.state.formed.is_none() && self.state.promised.is_none();
        if !self.settings.may_form
            || !free
            || !voters.contains(&self.identity)
            || self.contacts.groups(self.oldest(now)).next().is_some()
        {
            return;
        }
        let names: BTreeSet<_> = voters.iter().map(|voter| voter.name.clone()).collect();
        let agreed = match &self.settings.initial_voters {
            Some(wanted) => names == *wanted,
            None => voters.len() == self.settings.voters && names.len() == voters.len(),
        };
        if agreed {
            self.set_promise(Some(attempt));
        } else {
            self.report(FormationProblem::VotersDiffer {
                candidate: attempt.candidate.name,
            });
        }
    }

    fn commit(&mut self, formed: FormedGroup) {
        let promised = self
            .state
            .promised
            .as_ref()
            .is_some_and(|promise| promise.group == formed.group);
        let is_voter = formed.id_of(&self.identity) == Some(formed.id);
        if self.state.formed.is_none() && self.attempt.is_none() && promised && is_voter {
            self.set_formed(formed);
        }
    }

    /// Withdraws the promise if its candidate has aborted the attempt or lost its disk. Only
    /// answers to requests sent after the promise count.
    fn release_stale_promise(&mut self) {
        let Some(promise) = self
            .state
            .promised
            .clone()
            .filter(|_| self.attempt.is_none() && self.state.formed.is_none())
        else {
            return;
        };
        let responses = self.contacts.responses_since(self.promised_at);
        let later: Vec<_> = responses.map(|(_, theirs)| theirs).collect();
        let stands = later.iter().any(|theirs| {
            theirs.formed == Some(promise.group)
                || (theirs.identity == promise.candidate
                    && theirs.promised.as_ref() == Some(&promise))
        });
        let aborted = later
            .iter()
            .any(|theirs| theirs.identity.name == promise.candidate.name);
        if aborted && !stands {
            self.set_promise(None);
        }
    }

    fn join(&mut self, now: Time) {
        let mut known: BTreeMap<RaftGroupId, BTreeSet<String>> = BTreeMap::new();
        for (group, contact) in self.contacts.groups(self.oldest(now)) {
            known.entry(group).or_default().insert(contact.clone());
        }
        let mut known = known.into_iter();
        match (known.next(), known.next()) {
            (Some((group, contacts)), None) if now >= self.next_join => {
                self.next_join = now.after(self.settings.attempt_timeout);
                self.commands.push_back(Command::Join { group, contacts });
            }
            (Some((one, _)), Some((other, contacts))) => {
                let contact = contacts.into_iter().next().unwrap_or_default();
                self.report(FormationProblem::TwoGroups {
                    one,
                    other,
                    contact,
                });
            }
            _ => {}
        }
    }

    fn detect_other_group(&mut self) {
        let Some(ours) = self.state.formed.as_ref().map(|formed| formed.group) else {
            return;
        };
        let other_group = self
            .contacts
            .groups(Time::default())
            .find(|(group, _)| *group != ours);
        let other_group = other_group.map(|(other, contact)| FormationProblem::TwoGroups {
            one: ours,
            other,
            contact: contact.clone(),
        });
        if let Some(problem) = other_group {
            self.report(problem);
        }
    }

    /// Reports everything that prevents the formation, each problem once.
    fn report_problems(&mut self, now: Time) {
        let oldest = self.oldest(now);
        let mut problems = self.contacts.duplicate_names(oldest);
        problems.extend(self.contacts.strangers());
        let unformed = self.state.formed.is_none();
        let automatic = unformed
            && self.settings.may_form
            && self.settings.initial_voters.is_none()
            && self.contacts.groups(oldest).next().is_none();
        // Wait until the contacts have been the same for `stable_margin`. Only then is it known
        // which contacts are not nodes of this region, and whether the region has already formed.
        let settled = self.contacts.stable_for(now) >= self.settings.stable_margin;
        if automatic && settled && self.contacts.node_count() > self.settings.voters {
            problems.push(FormationProblem::TooManyContacts {
                found: self.contacts.node_count(),
                voters: self.settings.voters,
            });
        }
        if let Some(promise) = self.state.promised.as_ref().filter(|_| unformed)
            && promise.candidate != self.identity
            && self.contacts.stable_for(now) >= self.settings.attempt_timeout
            && self
                .contacts
                .fresh_responses(oldest)
                .all(|(_, theirs)| theirs.identity.name != promise.candidate.name)
        {
            problems.push(FormationProblem::CandidateSilent {
                candidate: promise.candidate.name.clone(),
            });
        }
        for problem in problems {
            self.report(problem);
        }
    }

    fn report(&mut self, problem: FormationProblem) {
        if self.reported.insert(problem.clone()) {
            self.commands.push_back(Command::Report(problem));
        }
    }

    pub(super) fn set_formed(&mut self, formed: FormedGroup) {
        self.state = FormationState {
            promised: None,
            formed: Some(formed.clone()),
        };
        self.commands
            .push_back(Command::Persist(self.state.clone()));
        self.commands.push_back(Command::Start(formed));
    }

    pub(super) fn set_promise(&mut self, promised: Option<Promise>) {
        self.state.promised = promised;
        self.promised_at = self.next_seq;
        self.commands
            .push_back(Command::Persist(self.state.clone()));
    }

    fn is_own_promise(&self) -> bool {
        self.state
            .promised
            .as_ref()
            .is_some_and(|promise| promise.candidate.name == self.identity.name)
    }
}
