//! Texts for the log: what a node still waits for.

use std::collections::BTreeSet;

use crate::id::RegionName;
use crate::lease::Time;

use super::cluster::{ClusterFormation, ClusterProblem};
use super::region::Formation;

impl Formation {
    /// Says what keeps the region from forming, or this node from belonging to it.
    pub fn missing(&self, now: Time) -> String {
        let fresh = self.contacts.fresh_responses(self.oldest(now));
        let names: BTreeSet<_> = fresh.map(|(_, status)| &status.identity.name).collect();
        let what = if self.contacts.groups(self.oldest(now)).next().is_some() {
            "the region has formed, and its leader has not admitted this node yet".to_owned()
        } else if !self.settings.may_form {
            "this node has no data, and no node that belongs to the region answers; if the cluster exists, check this node's volume \
             and that discovery shows the region's nodes. Run `quorate form` only if the cluster is new or the region's disks are lost"
                .to_owned()
        } else if let Some(wanted) = &self.settings.initial_voters {
            let missing = wanted.iter().filter(|name| !names.contains(name));
            let missing: Vec<_> = missing.map(ToString::to_string).collect();
            format!(
                "of its initial voters, {} {} missing; start these nodes, and check their node.name",
                missing.join(", "),
                if missing.len() == 1 { "is" } else { "are" }
            )
        } else {
            format!(
                "it has not formed yet (voters: {} needed, {} shown by discovery, {} answering); start the nodes that are missing, and \
                 check that discovery shows each of them, and no balancer in front of them",
                self.settings.voters,
                self.contacts.node_count(),
                names.len()
            )
        };
        format!("{what}. {}", self.contact_states())
    }

    /// Says what keeps a node without records from belonging to its region.
    pub(crate) fn missing_without_records(&self, now: Time) -> String {
        let what = match self.contacts.groups(self.oldest(now)).next() {
            Some(_) => {
                "its leader has not admitted this node yet; check that the voters of the region run"
            }
            None => {
                "no node that belongs to it answers, and this node cannot form it, because it has `records = false`; start the voters"
            }
        };
        format!("{what}. {}", self.contact_states())
    }

    /// Lists the contacts, each with the reason why it does not answer.
    pub fn contact_states(&self) -> String {
        let states: Vec<_> = self
            .contacts
            .failures()
            .map(|(contact, failure)| match failure {
                None => format!("{contact} answers"),
                Some(reason) => format!("{contact} does not answer: {reason}"),
            })
            .collect();
        if states.is_empty() {
            return "Discovery shows no node".to_owned();
        }
        states.join("; ")
    }
}

impl ClusterFormation {
    /// Returns the problem that keeps this region from joining the others now.
    pub fn problem(&self) -> Option<&ClusterProblem> {
        self.problem.as_ref()
    }

    /// Returns the regions that have not answered lately.
    pub fn missing(&self) -> impl Iterator<Item = &RegionName> {
        let others = self.settings.regions.iter();
        others.filter(|region| {
            **region != self.settings.region && !self.views.keys().any(|(seen, _)| seen == *region)
        })
    }
}
