//! `Proposal`: the proposer's part of one Paxos ballot, in the vote on the next set of regions
//! (L28).

use crate::id::{ConfigVersion, ProcessId};
use crate::lease::{ConfigBallot, ConfigVote, RegionSet, RequestKind};

#[derive(Debug)]
pub(super) struct Proposal {
    /// The version that the proposed set follows.
    current: ConfigVersion,
    pub(super) ballot: ConfigBallot,
    /// The proposed set, once enough regions have promised. It never changes afterwards, because
    /// Paxos allows only one value for each ballot.
    next: Option<RegionSet>,
}

impl Proposal {
    /// Creates a proposal in the round after `round`.
    pub(super) fn after(round: u64, current: ConfigVersion, proposer: ProcessId) -> Self {
        let round = round.saturating_add(1);
        Self {
            current,
            ballot: ConfigBallot { round, proposer },
            next: None,
        }
    }

    /// Returns whether the proposal follows `version`, and no region has promised a higher ballot.
    pub(super) fn may_win(&self, version: ConfigVersion, promised: Option<ConfigBallot>) -> bool {
        self.current == version && promised <= Some(self.ballot)
    }

    pub(super) fn next(&self) -> Option<&RegionSet> {
        self.next.as_ref()
    }

    /// Chooses the set to propose, once `quorum` regions have promised this ballot. If any of those
    /// regions has accepted a set, the set with the highest ballot is chosen. Otherwise `fresh` is.
    pub(super) fn choose<'a>(
        &mut self,
        votes: impl Iterator<Item = &'a ConfigVote> + Clone,
        quorum: usize,
        fresh: Option<RegionSet>,
    ) {
        let promised = votes.filter(|it| it.promised == Some(self.ballot));
        if self.next.is_none() && promised.clone().count() >= quorum {
            let accepted = promised.filter_map(|it| it.accepted.as_ref());
            let latest = accepted.max_by_key(|(ballot, _)| *ballot);
            self.next = latest.map(|(_, set)| set.clone()).or(fresh);
        }
    }

    /// Returns the request for promises, or for votes once the set is chosen.
    pub(super) fn request(&self) -> RequestKind {
        let (ballot, config) = (self.ballot, self.next.clone());
        RequestKind::ProposeConfig { ballot, config }
    }
}
