//! The steps by which a recovering region regains its vote on the next configuration (L36).
//!
//! The region may have forgotten how it voted, so it runs a round of Paxos itself. It reads the
//! ballots of the other regions, has them promise a much higher ballot, and then accepts the latest
//! configuration that any of them has accepted.
//!
//! ```text
//!  reading --> preparing ------------> accepting --> complete
//!     ^         |  | nothing accepted     |             ^
//!     |         |  +----------------------|-------------+
//!     +---------+-- a higher ballot ------+
//! ```
//!
//! If no region has accepted a configuration, the accepting step is skipped. If another proposer's
//! higher ballot gets in the way, the round starts again with reading.
//!
//! The leader of the region runs a [`VoteRecovery`] alongside its [`Recovery`](super::Recovery).
//! The steps are ordinary proposals, so the other regions need no special handling for them.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::id::{ConfigVersion, ProcessId, RegionName};

use super::acceptor::Acceptor;
use super::op::OpIndex;
use super::recovery::{INTERVAL, LOST_BALLOTS_MAX, enough};
use super::region_set::{ConfigBallot, ConfigVote, RegionSet};
use super::time::Time;

/// The recovery of one region's vote. The progress is kept in memory only, so a new leader repeats
/// the steps.
#[derive(Debug)]
pub struct VoteRecovery {
    process: ProcessId,
    /// The recovery (by the log position at which it began) and the configuration version to which
    /// `step` belongs.
    subject: Option<(OpIndex, ConfigVersion)>,
    step: VoteStep,
    /// The votes of the other regions that have answered in this step.
    votes: BTreeMap<RegionName, ConfigVote>,
    next_step: Time,
}

#[derive(Debug)]
enum VoteStep {
    Reading,
    Preparing(ConfigBallot),
    Accepting(ConfigBallot, RegionSet),
    Complete,
}

/// A [`ProposeConfig`](super::RequestKind::ProposeConfig) that the driver must send. The answer of
/// another region goes to [`VoteRecovery::handle_vote`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VoteProposal {
    /// The region to send the proposal to, which may be the recovering region itself.
    pub region: RegionName,
    /// The number of the proposal.
    pub ballot: ConfigBallot,
    /// The proposed configuration; `None` asks for the promise only.
    pub config: Option<RegionSet>,
}

impl VoteRecovery {
    /// Creates the vote recovery that `process` runs as the region's leader.
    pub fn new(process: ProcessId) -> Self {
        Self {
            process,
            subject: None,
            step: VoteStep::Reading,
            votes: BTreeMap::new(),
            next_step: Time::default(),
        }
    }

    /// Whether the region has regained its vote. Until then, the controller must not propose
    /// [`EndRecovery`](super::OpKind::EndRecovery).
    pub fn is_complete(&self, acceptor: &Acceptor) -> bool {
        self.subject == subject(acceptor) && matches!(self.step, VoteStep::Complete)
    }

    /// Returns the next proposals. Call it with each
    /// [`Recovery::advance`](super::Recovery::advance), and with the same arguments.
    pub fn advance(
        &mut self,
        now: Time,
        acceptor: &Acceptor,
        elapsed: Duration,
    ) -> Vec<VoteProposal> {
        let (Some(_), Some(current)) = (acceptor.recovery(), acceptor.config()) else {
            return Vec::new();
        };
        if self.subject != subject(acceptor) {
            self.subject = subject(acceptor);
            let is_alone = current.regions.len() == 1;
            self.enter(if is_alone {
                VoteStep::Complete
            } else {
                VoteStep::Reading
            });
        }
        if let Some(next) = self.next(acceptor.config_vote(), enough(current, elapsed)) {
            self.enter(next);
        }
        if now < self.next_step {
            return Vec::new();
        }
        self.next_step = now.after(INTERVAL);
        let (ballot, config) = match &self.step {
            // No real proposal uses round 0, so this request reads the votes without blocking any
            // proposer.
            VoteStep::Reading => (self.ballot(0), None),
            VoteStep::Preparing(ballot) => (*ballot, None),
            VoteStep::Accepting(ballot, config) => (*ballot, Some(config)),
            VoteStep::Complete => return Vec::new(),
        };
        let is_due = |region: &&RegionName| {
            if acceptor.region() == Some(*region) {
                config.is_some() || acceptor.config_vote().promised < Some(ballot)
            } else {
                config.is_none() && !self.votes.contains_key(*region)
            }
        };
        let proposal = |region: &RegionName| VoteProposal {
            region: region.clone(),
            ballot,
            config: config.cloned(),
        };
        current
            .regions
            .keys()
            .filter(is_due)
            .map(proposal)
            .collect()
    }

    /// Handles the answer of another region to a proposal that was sent under `version`.
    pub fn handle_vote(&mut self, region: RegionName, version: ConfigVersion, vote: ConfigVote) {
        let counts = match self.step {
            VoteStep::Reading => true,
            // A promise of a higher ballot also counts, because it excludes lower ballots just as
            // well. Otherwise regions that recover at the same time would keep outbidding each
            // other.
            VoteStep::Preparing(ballot) => vote.promised >= Some(ballot),
            VoteStep::Accepting(..) | VoteStep::Complete => false,
        };
        if counts && self.subject.is_some_and(|(_, current)| current == version) {
            self.votes.insert(region, vote);
        }
    }

    /// Returns the next step, if the present one is over. `enough` other regions must answer.
    fn next(&self, own: &ConfigVote, enough: usize) -> Option<VoteStep> {
        let votes = self.votes.values().chain([own]);
        let are_enough = self.votes.len() >= enough;
        match &self.step {
            VoteStep::Reading if are_enough => {
                let highest = votes.filter_map(|vote| vote.promised).max();
                let round = highest.map_or(0, |ballot| ballot.round);
                // This region may have forgotten a promise that is higher than any ballot that the
                // other regions know.
                let round = round.saturating_add(LOST_BALLOTS_MAX);
                Some(VoteStep::Preparing(self.ballot(round)))
            }
            VoteStep::Preparing(ballot) if are_enough && own.promised >= Some(*ballot) => {
                let accepted = votes.filter_map(|vote| vote.accepted.as_ref());
                Some(match accepted.max_by_key(|(at, _)| *at) {
                    None => VoteStep::Complete,
                    Some((at, config)) if at < ballot => {
                        VoteStep::Accepting(*ballot, config.clone())
                    }
                    Some(_) => VoteStep::Reading,
                })
            }
            VoteStep::Accepting(ballot, _) => match &own.accepted {
                Some((at, _)) if at >= ballot => Some(VoteStep::Complete),
                _ => (own.promised > Some(*ballot)).then_some(VoteStep::Reading),
            },
            _ => None,
        }
    }

    fn enter(&mut self, step: VoteStep) {
        (self.step, self.next_step) = (step, Time::default());
        self.votes.clear();
    }

    fn ballot(&self, round: u64) -> ConfigBallot {
        let proposer = self.process;
        ConfigBallot { round, proposer }
    }
}

fn subject(acceptor: &Acceptor) -> Option<(OpIndex, ConfigVersion)> {
    Some((acceptor.recovery()?, acceptor.config()?.version))
}
