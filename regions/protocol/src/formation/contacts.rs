//! The region's contact addresses, as discovery shows them, and the newest answer of each.
//!
//! A *stranger* is a contact at which some program answers that is not a node of this region.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use crate::id::{NodeName, RaftGroupId};
use crate::lease::Time;

use super::message::{FormationProblem, FormationSeq, NoAnswer, NodeStatus};
use super::state::Identity;

/// The contacts of a region. The answer of a contact that discovery no longer shows is forgotten.
#[derive(Debug, Default)]
pub(super) struct ContactTable {
    responses: BTreeMap<String, Response>,
    stable_since: Option<Time>,
    /// Whether the IPv4 and the IPv6 addresses are two lists of the same nodes.
    pub(super) is_dual_stack: bool,
}

#[derive(Debug, Default)]
struct Response {
    /// Newest answer: the number of the request, the time of arrival, and the node's status.
    newest: Option<(FormationSeq, Time, NodeStatus)>,
    /// The reason why the last request was not answered.
    failure: Option<NoAnswer>,
    /// Whether the contact is a node without records. Such a node is treated as a stranger because
    /// it cannot vote, but it is not reported as a mistake in the discovery.
    abstains: bool,
}

impl Response {
    fn is_stranger(&self) -> bool {
        matches!(self.failure, Some(NoAnswer::Stranger(_)))
    }
}

impl ContactTable {
    /// Sets the contacts that discovery shows now. Returns whether they changed.
    pub(super) fn set(&mut self, now: Time, contacts: BTreeSet<String>) -> bool {
        let new = !self.responses.keys().eq(&contacts) || self.stable_since.is_none();
        if new {
            self.stable_since = Some(now);
            self.responses
                .retain(|contact, _| contacts.contains(contact));
            for contact in contacts {
                self.responses.entry(contact).or_default();
            }
        }
        new
    }

    /// Records an answer. Returns false if a newer one is known, or if discovery no longer shows
    /// the contact.
    pub(super) fn record(
        &mut self,
        now: Time,
        contact: &str,
        seq: FormationSeq,
        status: NodeStatus,
    ) -> bool {
        let Some(response) = self.responses.get_mut(contact) else {
            return false;
        };
        let newest = response.newest.as_ref();
        let news = newest.is_none_or(|(newest, ..)| *newest <= seq);
        if news {
            if response.is_stranger() {
                self.stable_since = Some(now);
            }
            *response = Response {
                newest: Some((seq, now, status)),
                failure: None,
                abstains: false,
            };
        }
        news
    }

    /// Records that a contact did not answer, unless it has answered a later request. The last
    /// answer of a silent node is kept and only ages, because silence proves nothing about the
    /// node. The last answer of a stranger is dropped.
    pub(super) fn record_failure(
        &mut self,
        now: Time,
        contact: &str,
        seq: FormationSeq,
        failure: NoAnswer,
        abstains: bool,
    ) {
        let Some(response) = self.responses.get_mut(contact) else {
            return;
        };
        let newest = response.newest.as_ref();
        if newest.is_some_and(|(newest, ..)| *newest > seq) {
            return;
        }
        let was_stranger = response.is_stranger();
        (response.failure, response.abstains) = (Some(failure), abstains);
        if response.is_stranger() {
            response.newest = None;
        }
        if response.is_stranger() != was_stranger {
            self.stable_since = Some(now);
        }
    }

    /// Returns the number of nodes behind the contacts, without strangers.
    ///
    /// With both IPv4 and IPv6 addresses, a node may listen in only one of the two families. A
    /// silent address may thus belong to a node that answers in the other family. So each family is
    /// counted separately, and the result is the highest count.
    pub(super) fn node_count(&self) -> usize {
        if !self.is_dual_stack {
            return self.count(|_, _| true);
        }
        let is_v4 = |contact: &str| contact.parse().ok().as_ref().map(SocketAddr::is_ipv4);
        let without = |v4| self.count(|contact, _| is_v4(contact) != Some(v4));
        let certain = self.count(|contact, answers| answers || is_v4(contact).is_none());
        certain.max(without(true)).max(without(false))
    }

    /// Counts the nodes behind the contacts that `counts` selects. The closure gets the address of
    /// a contact and whether the contact answers. Contacts that answer with the same identity count
    /// as one node.
    fn count(&self, counts: impl Fn(&str, bool) -> bool) -> usize {
        let (mut answering, mut silent) = (BTreeSet::new(), 0);
        for (contact, response) in self.responses.iter().filter(|(_, it)| !it.is_stranger()) {
            let answer = response.newest.as_ref();
            match answer.filter(|_| response.failure.is_none()) {
                Some((_, _, status)) if counts(contact, true) => {
                    answering.insert(&status.identity);
                }
                None if counts(contact, false) => silent += 1,
                _ => {}
            }
        }
        answering.len() + silent
    }

    /// Returns a problem for each contact that is no node of this region.
    pub(super) fn strangers(&self) -> impl Iterator<Item = FormationProblem> {
        self.responses.iter().filter_map(|(contact, response)| {
            let Some(NoAnswer::Stranger(reason)) = &response.failure else {
                return None;
            };
            (!response.abstains).then(|| FormationProblem::Stranger {
                contact: contact.clone(),
                reason: reason.clone(),
            })
        })
    }

    /// Returns each contact with the reason why it does not answer; `None` if it answers.
    pub(super) fn failures(&self) -> impl Iterator<Item = (&String, Option<&str>)> {
        self.responses.iter().map(|(contact, response)| {
            let reason = match (&response.failure, &response.newest) {
                (Some(NoAnswer::Stranger(reason) | NoAnswer::Silent(reason)), _) => {
                    Some(&reason[..])
                }
                (None, None) => Some("it was not asked yet"),
                (None, Some(_)) => None,
            };
            (contact, reason)
        })
    }

    pub(super) fn contains(&self, contact: &str) -> bool {
        self.responses.contains_key(contact)
    }

    /// Returns all contacts in order.
    pub(super) fn names(&self) -> Vec<String> {
        self.responses.keys().cloned().collect()
    }

    /// Returns how long discovery has shown the same contacts.
    pub(super) fn stable_for(&self, now: Time) -> Duration {
        self.stable_since
            .map_or(Duration::ZERO, |since| now.since(since))
    }

    /// Returns the newest answer of `contact`, however old.
    pub(super) fn latest(&self, contact: &str) -> Option<&NodeStatus> {
        let (_, _, status) = self.responses.get(contact)?.newest.as_ref()?;
        Some(status)
    }

    /// Returns the newest answer of each contact, if it answers request `since` or a later one.
    pub(super) fn responses_since(
        &self,
        since: FormationSeq,
    ) -> impl Iterator<Item = (&String, &NodeStatus)> {
        let responses = self
            .responses
            .iter()
            .filter_map(|(contact, response)| Some((contact, response.newest.as_ref()?)));
        responses
            .filter(move |(_, (seq, ..))| *seq >= since)
            .map(|(contact, (_, _, status))| (contact, status))
    }

    /// Returns the newest answer of each contact, if it arrived at `oldest` or later.
    pub(super) fn fresh_responses(
        &self,
        oldest: Time,
    ) -> impl Iterator<Item = (&String, &NodeStatus)> {
        self.responses
            .iter()
            .filter_map(move |(contact, response)| {
                let (_, at, status) = response.newest.as_ref()?;
                (*at >= oldest).then_some((contact, status))
            })
    }

    /// Returns the groups reported at `oldest` or later, each with the contact that reported it.
    pub(super) fn groups(&self, oldest: Time) -> impl Iterator<Item = (RaftGroupId, &String)> {
        self.fresh_responses(oldest)
            .filter_map(|(contact, status)| Some((status.formed?, contact)))
    }

    /// Returns a problem for each pair of nodes with the same name, from answers that arrived at
    /// `oldest` or later.
    pub(super) fn duplicate_names(&self, oldest: Time) -> Vec<FormationProblem> {
        let mut seen: BTreeMap<&NodeName, (&Identity, &String)> = BTreeMap::new();
        let mut problems = Vec::new();
        for (contact, status) in self.fresh_responses(oldest) {
            let earlier = seen.insert(&status.identity.name, (&status.identity, contact));
            if let Some((identity, one)) = earlier
                && *identity != status.identity
            {
                problems.push(FormationProblem::DuplicateName {
                    name: identity.name.clone(),
                    one: one.clone(),
                    other: contact.clone(),
                });
            }
        }
        problems
    }
}
