//! Lets a new Raft group of a region take the place of the region's lost group (L28).
//!
//! An operator has confirmed that the old group is lost. The leader of the new group leads the
//! change:
//!
//! 1. The leader proposes the next configuration, which has the new group, to the other regions.
//!    They decide by Paxos, so two changes at once cannot both succeed. The regions that agree must
//!    be a majority of all regions, although the region of the lost group cannot vote.
//! 2. The leader asks the other regions to use that configuration. From then on they refuse
//!    requests that rely on the old group.
//! 3. When a majority uses the configuration, the new group uses it too. The new group grants
//!    nothing until every lease that the old group may have granted has ended.
//!
//! The steps follow from what the regions say in their [`RegionView`]s, so another leader can go on
//! at any point.

use std::time::Duration;

use crate::id::{ConfigVersion, ProcessId};
use crate::lease::{Binding, ConfigBallot, RegionSet, RequestKind, Time, majority};

use super::cluster::{ClusterCommand, ClusterFormation, RegionView};
use super::proposal::Proposal;

/// The number of poll intervals for which this process lets a rival proposer try, before it
/// proposes a higher ballot.
const RIVAL_POLLS: u32 = 8;

/// The proposal of this process, and the ballot of a rival proposer for which this process waits.
#[derive(Debug, Default)]
pub(super) struct Replacement {
    proposal: Option<Proposal>,
    rival: Option<(ConfigBallot, Time)>,
}

impl ClusterFormation {
    /// Returns the next commands with which this Raft group takes the place of the lost group.
    /// `newest` is the newest configuration of the cluster.
    pub(super) fn replace(
        &mut self,
        now: Time,
        own: &RegionView,
        newest: &RegionSet,
    ) -> Vec<ClusterCommand> {
        let others = newest
            .regions
            .iter()
            .filter(|(region, _)| **region != own.region);
        let others = others.filter_map(|(region, group)| self.views.get(&(region.clone(), *group)));
        let (using, lagging): (Vec<_>, Vec<_>) = others
            .map(|(_, view)| view)
            .partition(|view| view.current == *newest);
        let needed = majority(newest.regions.len());
        if newest.regions.get(&own.region) == Some(&own.group) {
            // Cap the majority at the number of other regions. In a cluster of two, there is only
            // one other region that could use the configuration.
            if using.len() >= needed.min(newest.regions.len() - 1).max(1) {
                return vec![ClusterCommand::Activate(newest.clone())];
            }
            return send(&lagging, &RequestKind::ActivateConfig(newest.clone()));
        }
        let promised = using.iter().filter_map(|view| view.vote.promised).max();
        let poll_interval = self.settings.poll_interval;
        let next = newest.replacing(&own.region, own.group);
        let patience = poll_interval * RIVAL_POLLS;
        let process = self.settings.process;
        let Some(proposal) =
            self.replacement
                .proposal(now, newest.version, promised, patience, process)
        else {
            return Vec::new();
        };
        proposal.choose(using.iter().map(|view| &view.vote), needed, Some(next));
        let is_decided = |set: &&RegionSet| {
            let own = Some((proposal.ballot, (*set).clone()));
            using.iter().filter(|it| it.vote.accepted == own).count() >= needed
        };
        match proposal.next().filter(is_decided) {
            Some(set) => send(&using, &RequestKind::ActivateConfig(set.clone())),
            None => send(&using, &proposal.request()),
        }
    }
}

impl Replacement {
    /// Returns the proposal of this process, with a ballot at least as high as any that a region
    /// has promised. Returns `None` while a rival proposer still has time to finish its proposal.
    fn proposal(
        &mut self,
        now: Time,
        current: ConfigVersion,
        promised: Option<ConfigBallot>,
        patience: Duration,
        proposer: ProcessId,
    ) -> Option<&mut Proposal> {
        let is_current = |own: &Proposal| own.may_win(current, promised);
        if !self.proposal.as_ref().is_some_and(is_current) {
            if promised.is_some_and(|rival| now.since(self.known_since(now, rival)) < patience) {
                return None;
            }
            let round = promised.map_or(0, |promised| promised.round);
            self.proposal = Some(Proposal::after(round, current, proposer));
        }
        self.proposal.as_mut()
    }

    /// Returns the time at which this process first saw `rival` as the highest ballot.
    fn known_since(&mut self, now: Time, rival: ConfigBallot) -> Time {
        let known = self.rival.filter(|(known, _)| *known == rival);
        let (_, since) = *self.rival.insert(known.unwrap_or((rival, now)));
        since
    }
}

/// Sends a request to each of these regions.
fn send(views: &[&RegionView], kind: &RequestKind) -> Vec<ClusterCommand> {
    let send = |view: &&RegionView| ClusterCommand::Send {
        region: view.region.clone(),
        binding: Binding {
            config: view.current.version,
            group: view.group,
        },
        kind: kind.clone(),
    };
    views.iter().map(send).collect()
}
