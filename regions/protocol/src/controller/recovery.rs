//! `RegionRecovery`: coordinates the recovery of a region that may have lost log entries. The
//! region's leader runs it. A recovery has three parts:
//!
//! ```text
//!            .--> Recovery: the wait, the ballot and the states (L26, L34) --.
//!  Recover --+--> VoteRecovery: the vote about the next set (L36) -----------+--> EndRecovery
//!            `--> RecordImport: the records (K5) ----------------------------'
//! ```
//!
//! `Recover` and `EndRecovery` are the log entries that begin and end the recovery. The first part
//! waits until old leases have ended, finds a ballot above all that the region may have forgotten,
//! and copies the states of singletons from the other regions. The second regains the region's vote
//! on the next set of regions. The third copies the records of keys. They run concurrently, and the
//! recovery ends only when all three are complete.

use std::time::Duration;

use crate::id::{Ballot, ConfigVersion, ProcessId, RegionName, ResourceId};
use crate::lease::{
    Acceptor, Binding, ConfigVote, OpKind, Outcome, Recovery, RecoveryCommand, Reply, Request,
    RequestKind, SavedState, SettleProgress, Time, VoteProposal, VoteRecovery,
};
use crate::mutations::Mutation;
use crate::records::{ImportAnswer, ImportTag, RecordImport};

use super::message::{ControllerCommand, ControllerNote, ImportPurpose, ReplicaView};

/// The recovery of one region. It is kept in memory only, so a new leader repeats the steps.
#[derive(Debug)]
pub struct RegionRecovery {
    region: RegionName,
    process: ProcessId,
    leases: Recovery,
    vote: VoteRecovery,
    import: RecordImport,
}

/// An answer of another region that a recovery needs.
#[derive(Debug)]
pub enum RecoveryAnswer {
    /// The highest ballot that the region knows, after it has noted the ballot of this recovery.
    Noted(Ballot),
    /// The region's vote about the configuration after this version.
    Voted(ConfigVersion, ConfigVote),
    /// A page of the states that singletons have saved in the region. The first field is the
    /// singleton after which the page begins.
    States(Option<ResourceId>, Vec<(ResourceId, SavedState)>),
}

impl RegionRecovery {
    /// Creates the recovery state for `process`, which has a replica of `region`.
    pub fn new(region: RegionName, process: ProcessId) -> Self {
        Self {
            region,
            process,
            leases: Recovery::default(),
            vote: VoteRecovery::new(process),
            import: RecordImport::default(),
        }
    }

    /// Returns the next commands of a leader. `elapsed` is the time since the recovery began.
    pub fn advance(
        &mut self,
        now: Time,
        replica: &ReplicaView,
        acceptor: &Acceptor,
        elapsed: Duration,
    ) -> Vec<ControllerCommand> {
        let proposals = self.vote.advance(now, acceptor, elapsed);
        let doubted = replica.doubted.clone();
        let steps = self.leases.advance(now, acceptor, elapsed, doubted);
        let imports = self.import.advance(now, acceptor, elapsed);

        let current = acceptor.config();
        let binding = Binding {
            config: current.map_or(ConfigVersion::LOCAL, |it| it.version),
            group: replica.raft_group,
        };
        let propose = |kind| ControllerCommand::propose(self.process, binding, kind);
        let ask = |region, kind| {
            let group = *current?.regions.get(&region)?;
            let binding = Binding { group, ..binding };
            Some(ControllerCommand::ask(self.process, region, binding, kind))
        };
        let import = |request| ControllerCommand::Import(ImportPurpose::Recovery, request);

        let mut commands: Vec<_> = imports.into_iter().map(import).collect();
        for VoteProposal {
            region,
            ballot,
            config,
        } in proposals
        {
            if region == self.region {
                commands.push(propose(OpKind::ProposeConfig { ballot, config }));
            } else {
                commands.extend(ask(region, RequestKind::ProposeConfig { ballot, config }));
            }
        }
        for step in steps {
            match step {
                RecoveryCommand::Propose(kind @ OpKind::Recover(_)) => {
                    commands.push(ControllerCommand::Log(ControllerNote::RecoveryBegins));
                    commands.push(propose(kind));
                }
                RecoveryCommand::Propose(kind @ OpKind::EndRecovery { .. }) => {
                    if self.may_end(acceptor) {
                        commands.push(ControllerCommand::Log(ControllerNote::RecoveryEnds));
                        commands.push(propose(kind));
                    }
                }
                RecoveryCommand::Propose(kind) => commands.push(propose(kind)),
                RecoveryCommand::Note(region, ballot) => {
                    commands.extend(ask(region, RequestKind::NoteBallot(ballot)));
                }
                RecoveryCommand::ListStates(region, after) => {
                    commands.extend(ask(region, RequestKind::ListStates(after)));
                }
            }
        }
        commands
    }

    /// Handles the answer of another region.
    pub fn handle_answer(&mut self, region: RegionName, answer: RecoveryAnswer) {
        match answer {
            RecoveryAnswer::Noted(highest) => self.leases.handle_noted(region, highest),
            RecoveryAnswer::Voted(version, vote) => self.vote.handle_vote(region, version, vote),
            RecoveryAnswer::States(after, states) => {
                self.leases.handle_states(&region, after.as_ref(), states);
            }
        }
    }

    /// Handles the result of a request that imports records.
    pub fn handle_imported(&mut self, now: Time, tag: ImportTag, answer: ImportAnswer) {
        self.import.handle_answer(now, tag, answer);
    }

    /// Returns whether the region has all records.
    pub fn has_imported(&self, acceptor: &Acceptor) -> bool {
        self.import.is_complete(acceptor)
    }

    /// See [`Recovery::set_wall_time`].
    pub(super) fn set_wall_time(&mut self, time: Duration) {
        self.leases.set_wall_time(time);
    }

    /// Returns the progress of the import. `elapsed` is the time since the recovery began.
    pub fn progress(&self, elapsed: Duration) -> Option<SettleProgress> {
        let (shards_copied, shards) = self.import.shards();
        (shards > 0).then(|| SettleProgress {
            states: 0,
            shards_copied,
            shards,
            remaining: self.import.remaining(elapsed),
        })
    }

    /// Forgets the progress of the import, because the replica is no longer the leader.
    pub fn reset_import(&mut self) {
        self.import.reset();
    }

    /// Returns when [`Self::advance`] must be called again while a recovery is in progress.
    pub fn next_deadline(&self) -> Time {
        self.leases.next_deadline()
    }

    /// Returns whether the region has regained its vote and imported all records, so that the
    /// recovery may end. Without its vote, the region could help to decide a second set of regions
    /// for the same version. Without the records, it could be part of a majority that lacks a
    /// confirmed save.
    fn may_end(&self, acceptor: &Acceptor) -> bool {
        let skips_import = Mutation::EndsRecoveryEarly.is_planted();
        self.vote.is_complete(acceptor) && (self.has_imported(acceptor) || skips_import)
    }
}

impl RecoveryAnswer {
    /// Returns the part of the reply to `request` that a recovery needs, if there is one.
    pub fn of(request: Request, reply: Reply) -> Option<Self> {
        match (reply, request.kind) {
            (Reply::Outcome(Outcome::HighestBallot(highest)), _) => Some(Self::Noted(highest)),
            (Reply::Outcome(Outcome::ConfigVote(vote)), _) => {
                Some(Self::Voted(request.binding.config, vote))
            }
            (Reply::States(states), RequestKind::ListStates(after)) => {
                Some(Self::States(after, states))
            }
            _ => None,
        }
    }
}
