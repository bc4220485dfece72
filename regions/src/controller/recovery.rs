//! The group's task when disks may have gone back in time (L26): proof that a replica has lost
//! nothing that its group needs, the recovery of the region, and replicas that begin anew.

use std::sync::Arc;
use std::time::Duration;

use crate::format::FormatVersion;
use crate::formation::{ClusterFormation, FormedGroup};
use crate::id::{ConfigVersion, RegionName};
use crate::lease::{
    Binding, OpKind, Outcome, RecoveryCommand, RegionSet, Reply, Request, RequestKind, Seq,
    VoteProposal, VoteRecovery,
};
use crate::records::{ImportAnswer, ImportRequest, ImportTag};
use crate::replica::{OpenError, ProposeError, Replica, StartError, StopCause};
use crate::rpc::RegionError;

use super::calls::{REQUEST_TIMEOUT, new_id};
use super::driver::{RaftGroup, RaftGroupEvent, formation};

/// Time between two requests for a proof, while no leader answers.
const ASK_INTERVAL: Duration = Duration::from_millis(100);
/// Time limit for a request of the import of records.
const IMPORT_TIMEOUT: Duration = Duration::from_secs(2);

impl RaftGroup {
    /// Asks the region's leader to commit an entry before this node's replica starts. If it does,
    /// the group needs nothing that this disk may have lost (L26).
    ///
    /// After two election timeouts without a leader the replica starts nevertheless.
    pub(super) fn ask_for_proof(&self, formed: FormedGroup) {
        let (actors, sender, node) = (
            Arc::clone(&self.actors),
            self.sender.clone(),
            self.settings.node.clone(),
        );
        let (region, contacts) = (self.settings.cluster.region.clone(), self.contacts.clone());
        let timeout = 2 * self.settings.raft.election_max;
        tokio::spawn(async move {
            let asking = async {
                loop {
                    let targets = contacts.borrow().targets();
                    let id = new_id(&actors, &region, formed.group, &node, targets).await;
                    if id.is_some() {
                        return;
                    }
                    tokio::time::sleep(ASK_INTERVAL).await;
                }
            };
            let is_proved = tokio::time::timeout(timeout, asking).await.is_ok();
            drop(
                sender
                    .send(RaftGroupEvent::Asked { formed, is_proved })
                    .await,
            );
        });
    }

    /// Sends a request of this region to another one.
    pub(super) fn ask_region(&self, region: RegionName, binding: Binding, kind: RequestKind) {
        let Some(remote) = self.regions.get(&region) else {
            return;
        };
        let request = Request {
            binding,
            process: self.settings.process,
            seq: Seq::default(),
            kind,
        };
        let sender = self.sender.clone();
        tokio::spawn(async move {
            let after = match &request.kind {
                RequestKind::ListStates(after) => after.clone(),
                _ => None,
            };
            let answer = remote.call(request, REQUEST_TIMEOUT).await;
            let event = match answer.map(|answer| answer.reply) {
                Some(Reply::Outcome(Outcome::HighestBallot(highest))) => {
                    RaftGroupEvent::Noted(region, highest)
                }
                Some(Reply::Outcome(Outcome::ConfigVote(vote))) => {
                    RaftGroupEvent::Voted(region, binding.config, vote)
                }
                Some(Reply::States(states)) => RaftGroupEvent::States(region, after, states),
                _ => return,
            };
            drop(sender.send(event).await);
        });
    }

    /// Sends a request of the import of records (K5).
    pub(super) fn send_import(
        &self,
        replica: &Replica,
        import: ImportRequest,
        event: fn(ImportTag, ImportAnswer) -> RaftGroupEvent,
    ) {
        let is_own = import.region == self.settings.cluster.region;
        let remote = self.regions.get(&import.region);
        let (replica, sender) = (replica.clone(), self.sender.clone());
        tokio::spawn(async move {
            let answer = match remote {
                _ if is_own => match replica.handle_records(import.request, IMPORT_TIMEOUT).await {
                    Err(ProposeError::OldFormat) => Err(RegionError::OldFormat),
                    answer => answer.map_err(|_| RegionError::NoAnswer),
                },
                Some(remote) => remote.records(&import.request, IMPORT_TIMEOUT).await,
                None => Err(RegionError::NoAnswer),
            };
            let answer = match answer {
                Ok(answer) => ImportAnswer::Answered(answer),
                Err(RegionError::OldFormat) => ImportAnswer::OldFormat,
                Err(RegionError::NoAnswer) => ImportAnswer::Silent,
            };
            drop(sender.send(event(import.tag, answer)).await);
        });
    }

    pub(super) fn handle_imported(&mut self, tag: ImportTag, answer: ImportAnswer) {
        if tag.is_own()
            && matches!(answer, ImportAnswer::OldFormat)
            && !std::mem::replace(&mut self.has_logged_format, true)
        {
            tracing::warn!(
                "the recovery of this region waits, because it must import records and still writes format 1; start all of its voters, with the new release"
            );
        }
        self.import.handle_answer(self.clock.now(), tag, answer);
    }

    /// If the group has lost entries that this node's replica has applied (L26), or another group
    /// has taken its place (L28), removes the replica and lets the node join its region as a new
    /// one.
    pub(super) async fn discard_useless(&mut self) -> Result<(), StartError> {
        let Some(replica) = self.replica.borrow().clone() else {
            return Ok(());
        };
        if self.is_replaced {
            tracing::warn!(group = %replica.group(), "another group has taken the place of this node's group, which was lost; this node discards its replica and joins the other group");
        } else if replica.is_contradicted() {
            tracing::error!(
                "the region has lost log entries that this node had applied, most likely because disks were restored from old copies; this node discards its replica and joins the region again"
            );
        } else {
            return Ok(());
        }
        // The group exists, so this node must not form one alone, even if its file names no other
        // voter.
        self.settings.formation.may_form = false;
        (self.is_replaced, self.changes.forms_if_lacking) = (false, false);
        self.changes.reset();
        self.vote_recovery = VoteRecovery::new(self.settings.process);
        self.cluster = ClusterFormation::new(self.settings.cluster.clone(), self.clock.now());
        self.import.reset();
        self.replica.send_replace(None);
        self.replica_watch = None;
        let dir = replica.discard().await;
        let failed =
            |error: OpenError| StartError::Stopped(StopCause::Disk(error.to_string().into()));
        let dir = dir.map_err(failed)?;
        self.formation = formation(&self.settings, &dir, self.clock.now());
        self.dir = Some(dir);
        self.read_contacts();
        Ok(())
    }

    /// Takes the next steps by which the region becomes able to grant again after it may have lost
    /// log entries (L26).
    pub(super) fn recover(&mut self, replica: &Replica) {
        let doubted = replica.doubted_starts();
        let (recovery, vote) = (&mut self.recovery, &mut self.vote_recovery);
        let import = &mut self.import;
        let (commands, proposals, imports, config) = replica.read(|acceptor, apply_times, now| {
            let elapsed = apply_times.recovery_elapsed(acceptor, now);
            let proposals = vote.advance(now, acceptor, elapsed);
            let mut commands = recovery.advance(now, acceptor, elapsed, doubted);
            let imports = import.advance(now, acceptor, elapsed);
            if !vote.is_complete(acceptor) || !import.is_complete(acceptor) {
                commands.retain(|it| {
                    !matches!(it, RecoveryCommand::Propose(OpKind::EndRecovery { .. }))
                });
            }
            (commands, proposals, imports, acceptor.config().cloned())
        });
        for request in imports {
            self.send_import(replica, request, RaftGroupEvent::Imported);
        }
        let version = config
            .as_ref()
            .map_or(ConfigVersion::LOCAL, |config| config.version);
        let ask = |group: &Self, region: RegionName, kind| {
            let regions = config.as_ref().map(|config| &config.regions);
            if let Some(id) = regions.and_then(|regions| regions.get(&region)) {
                let binding = Binding {
                    config: version,
                    group: *id,
                };
                group.ask_region(region, binding, kind);
            }
        };
        let binding = Binding {
            config: version,
            group: replica.group(),
        };
        // A replica of an earlier release would refuse a vote that this one counts.
        let is_barred = |next: Option<&RegionSet>| {
            let mut sets = next.into_iter().zip(&config);
            replica.format_version() < FormatVersion::CHANGES
                && sets.any(|(next, current)| next.resizes(current))
        };
        for VoteProposal {
            region,
            ballot,
            config,
        } in proposals
        {
            if region != self.settings.cluster.region {
                ask(self, region, RequestKind::ProposeConfig { ballot, config });
            } else if !is_barred(config.as_ref()) {
                let kind = OpKind::ProposeConfig { ballot, config };
                Self::propose(replica, self.op(binding, kind));
            }
        }
        for command in commands {
            match command {
                RecoveryCommand::Propose(kind) => {
                    if matches!(kind, OpKind::Recover(_)) {
                        tracing::warn!(
                            "the voters of this region may have lost log entries, because too many of them were started again at once; the region grants no lease until every old one has ended"
                        );
                    } else if matches!(kind, OpKind::EndRecovery { .. }) {
                        tracing::info!("the region ends its recovery, and grants leases again");
                    }
                    Self::propose(replica, self.op(binding, kind));
                }
                RecoveryCommand::Note(region, ballot) => {
                    ask(self, region, RequestKind::NoteBallot(ballot));
                }
                RecoveryCommand::ListStates(region, after) => {
                    ask(self, region, RequestKind::ListStates(after));
                }
            }
        }
    }
}

/// Whether the replica may have to take a step of a recovery, if it leads.
pub(super) fn is_recovering(replica: &Replica) -> bool {
    replica.read(|acceptor, _, _| acceptor.recovery().is_some())
        || !replica.doubted_starts().is_empty()
}
