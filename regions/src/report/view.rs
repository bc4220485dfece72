//! The nodes and regions that a node sees, and the events between two views.
//!
//! Pure code. Events are not queued. Each reader compares the present view with the last view that
//! it has seen, so a program that reads slowly sees fewer events.

use std::collections::{BTreeMap, BTreeSet};

use quorate::message;

use crate::id::{HostPort, MemberName, NodeName, ProcessId, RegionName};
use crate::lease::{RegionSet, Time, majority};
use crate::placement::MemberTables;

/// A change of the cluster, as this node sees it.
#[message]
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ClusterEvent {
    /// A node has joined, or is seen again.
    NodeUp {
        /// The region of the node.
        region: String,
        /// The name of the node.
        node: String,
    },
    /// A node has left, was lost, or its region does not answer. A node whose process has started
    /// again is first down and then up.
    NodeDown {
        /// The region of the node.
        region: String,
        /// The name of the node.
        node: String,
    },
    /// No node of the region was live for a lease term.
    RegionLost(String),
    /// A region that was lost has a live node again.
    RegionBack(String),
    /// Less than a majority of the regions has answered for a lease term. Global singletons on this
    /// node stop within a quarter of that term, and none starts.
    QuorumLost,
    /// A majority of the regions answers again.
    QuorumRegained,
}

/// The nodes and regions that a node sees at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ClusterView {
    nodes: BTreeMap<ProcessId, (RegionName, NodeName)>,
    lost_regions: BTreeSet<RegionName>,
    has_quorum: bool,
}

/// The other live nodes of the cluster, for a node that must ask them.
#[derive(Default, PartialEq, Eq)]
pub(crate) struct OtherNodes {
    pub(crate) nodes: Vec<OtherNode>,
    /// Whether each region has listed its nodes, or has been silent for a lease term.
    pub(crate) is_complete: bool,
    /// A region without a live node, if there is one.
    pub(crate) absent_region: Option<RegionName>,
}

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct OtherNode {
    pub(crate) process: ProcessId,
    pub(crate) name: MemberName,
    pub(crate) address: HostPort,
}

/// The view of a reader that has seen no event.
impl Default for ClusterView {
    fn default() -> Self {
        Self {
            nodes: BTreeMap::new(),
            lost_regions: BTreeSet::new(),
            has_quorum: true,
        }
    }
}

impl ClusterView {
    pub(crate) fn of(now: Time, members: &MemberTables, config: &RegionSet) -> Self {
        let nodes = members.all(now).filter_map(|(region, member)| {
            let name = (region.clone(), member.membership.node()?);
            Some((member.process, name))
        });
        let lost = config.regions.keys().filter(|it| members.is_lost(now, it));
        let silent = config
            .regions
            .keys()
            .filter(|it| members.is_silent(now, it));
        Self {
            nodes: nodes.collect(),
            lost_regions: lost.cloned().collect(),
            has_quorum: config.regions.len() - silent.count() >= majority(config.regions.len()),
        }
    }

    /// Returns the events that lead from an older view to this one.
    pub(crate) fn events_since(&self, old: &Self) -> Vec<ClusterEvent> {
        let names =
            |(region, node): &(RegionName, NodeName)| (region.to_string(), node.to_string());
        let missing = |of: &Self, from: &Self| -> Vec<_> {
            let missing = of
                .nodes
                .iter()
                .filter(|(it, _)| !from.nodes.contains_key(it));
            missing.map(|(_, name)| names(name)).collect()
        };
        let down = missing(old, self).into_iter();
        let up = missing(self, old).into_iter();
        let lost = self.lost_regions.difference(&old.lost_regions);
        let back = old.lost_regions.difference(&self.lost_regions);
        let quorum = match (old.has_quorum, self.has_quorum) {
            (true, false) => Some(ClusterEvent::QuorumLost),
            (false, true) => Some(ClusterEvent::QuorumRegained),
            _ => None,
        };
        down.map(|(region, node)| ClusterEvent::NodeDown { region, node })
            .chain(lost.map(|region| ClusterEvent::RegionLost(region.to_string())))
            .chain(quorum)
            .chain(back.map(|region| ClusterEvent::RegionBack(region.to_string())))
            .chain(up.map(|(region, node)| ClusterEvent::NodeUp { region, node }))
            .collect()
    }
}
