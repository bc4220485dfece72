//! A candidate's attempt to form the region: choosing the voters, collecting their promises, and
//! starting the group.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::{RaftGroupId, RaftId, RaftNode};
use crate::lease::Time;

use super::message::FormationRequest;
use super::region::Formation;
use super::state::{FormedGroup, Identity, InitialVoter, Promise};

/// The most times that the pause after a failed attempt is doubled.
const PAUSE_DOUBLINGS_MAX: u32 = 4;

/// An attempt in progress. It is kept in memory only, so it ends with its process.
#[derive(Debug)]
pub(super) struct FormationAttempt {
    /// The voters, each with its contact address.
    pub(super) voters: BTreeMap<Identity, String>,
    pub(super) promise: Promise,
    pub(super) ends: Time,
}

impl FormationAttempt {
    /// Returns the voters other than the candidate.
    pub(super) fn others(&self) -> impl Iterator<Item = (&Identity, &String)> {
        self.voters
            .iter()
            .filter(|(identity, _)| **identity != self.promise.candidate)
    }

    /// Returns the request for a promise, which the candidate sends to every other voter.
    pub(super) fn request(&self) -> FormationRequest {
        let voters = self.voters.keys().cloned().collect();
        FormationRequest::Promise {
            attempt: self.promise.clone(),
            voters,
        }
    }

    /// Returns the group that the attempt forms, with the candidate's own replica id. Voters are
    /// numbered in the order of their names.
    pub(super) fn formed(&self) -> FormedGroup {
        let voters = (0..)
            .zip(&self.voters)
            .map(|(position, (identity, contact))| {
                let (name, address) = (identity.name.clone(), contact.clone());
                let node = RaftNode { name, address };
                (
                    RaftId::initial(position),
                    InitialVoter {
                        node,
                        disk: identity.disk,
                    },
                )
            });
        let mut formed = FormedGroup {
            group: self.promise.group,
            id: RaftId::initial(0),
            voters: voters.collect(),
        };
        // The candidate has the lowest name, so this is the first id.
        formed.id = formed.id_of(&self.promise.candidate).unwrap_or(formed.id);
        formed
    }
}

impl Formation {
    pub(super) fn try_start_attempt(&mut self, now: Time) {
        if !self.settings.may_form || self.state.promised.is_some() || now < self.pause_until {
            return;
        }
        let Some(voters) = self.agreed_voters(now) else {
            return;
        };
        if voters
            .first_key_value()
            .is_none_or(|(lowest, _)| *lowest != self.identity)
        {
            return;
        }
        self.attempts += 1;
        let group = RaftGroupId(self.seed.wrapping_add(u128::from(self.attempts)));
        let promise = Promise {
            group,
            candidate: self.identity.clone(),
        };
        self.set_promise(Some(promise.clone()));
        let attempt = FormationAttempt {
            voters,
            promise,
            ends: now.after(self.settings.attempt_timeout),
        };
        for (_, contact) in attempt.others() {
            self.send(contact.clone(), attempt.request());
        }
        self.attempt = Some(attempt);
        // A region with a single voter needs no other promise.
        self.check_attempt(now);
    }

    /// Returns the voters that would form the region, according to discovery and the nodes'
    /// answers. Returns `None` if the set is incomplete or a node cannot take part.
    fn agreed_voters(&self, now: Time) -> Option<BTreeMap<Identity, String>> {
        let mut found = BTreeMap::new();
        let mut names = BTreeSet::new();
        for (contact, status) in self.contacts.fresh_responses(self.oldest(now)) {
            let free = status.formed.is_none()
                && (status.promised.is_none() || status.identity == self.identity);
            if status.formed.is_some() {
                return None;
            }
            let wanted = self
                .settings
                .initial_voters
                .as_ref()
                .is_none_or(|names| names.contains(&status.identity.name));
            if !wanted || found.contains_key(&status.identity) {
                continue;
            }
            if !free || !names.insert(status.identity.name.clone()) {
                return None;
            }
            found.insert(status.identity.clone(), contact.clone());
        }
        let complete = if let Some(wanted) = &self.settings.initial_voters {
            names == *wanted
        } else {
            let stable = self.contacts.stable_for(now) >= self.settings.stable_margin;
            stable
                && self.contacts.node_count() == self.settings.voters
                && found.len() == self.settings.voters
        };
        (complete && found.contains_key(&self.identity)).then_some(found)
    }

    pub(super) fn check_attempt(&mut self, now: Time) {
        let Some(attempt) = &self.attempt else { return };
        let mut promised = 1;
        let mut refused = false;
        // Only answers to requests that were sent after the candidate's own promise count.
        for (contact, theirs) in self.contacts.responses_since(self.promised_at) {
            let Some((identity, _)) = attempt.others().find(|(_, at)| *at == contact) else {
                continue;
            };
            let other = theirs
                .promised
                .as_ref()
                .is_some_and(|promise| *promise != attempt.promise);
            refused |= theirs.identity != *identity || theirs.formed.is_some() || other;
            promised += usize::from(theirs.promised.is_some());
        }
        if refused || (promised < attempt.voters.len() && now >= attempt.ends) {
            self.abandon_attempt(now);
        } else if promised == attempt.voters.len() {
            let formed = attempt.formed();
            self.attempt = None;
            self.set_formed(formed);
            self.next_poll = now;
        }
    }

    /// Gives the attempt up. Its group can never form afterwards, because only this node could form
    /// it, and this node now forgets the attempt.
    pub(super) fn abandon_attempt(&mut self, now: Time) {
        self.attempt = None;
        self.set_promise(None);
        let doublings = self.attempts.saturating_sub(1).min(PAUSE_DOUBLINGS_MAX);
        let longest = self.settings.poll_interval * (1 << doublings);
        // The random seed spreads the pauses, so that two competing candidates do not collide
        // again.
        let share = self.seed.rotate_left(self.attempts * 13) % 1_000;
        let spread = longest.mul_f64(share as f64 / 1_000.0);
        self.pause_until = now.after(self.settings.poll_interval + spread);
    }
}
