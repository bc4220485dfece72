//! The part of the controller's pass that depends on the state of the replica. A *pass* is the
//! sequence of steps that the controller takes after each event. This part writes the region's
//! first log entries, keeps the region in the cluster, and advances its recovery and its settling.
//!
//! A replica cannot apply log entries while its state, the `Acceptor`, is being read. To keep that
//! time short, a pass has two halves: `read_replica` reads the acceptor, and `advance` does the
//! rest without it.

use crate::controller::message::{ControllerCommand, ControllerNote, ReplicaView};
use crate::formation::{ClusterCommand, RegionView};
use crate::id::{RaftGroupId, RegionName, StoreGeneration};
use crate::lease::{Acceptor, ApplyTimes, Binding, OpKind, RegionSet, Time};

use super::RegionController;

/// The result of the first half of a pass.
pub struct ReplicaReading {
    replica: ReplicaView,
    recovery: Vec<ControllerCommand>,
    settling: Vec<ControllerCommand>,
    /// The state of the region. `None` if the region has no state yet, or if `speaks_for_region` is
    /// false for this replica.
    own: Option<RegionView>,
    is_recovering: bool,
    is_removed: bool,
}

impl RegionController {
    /// Takes the steps that need the acceptor. The result must go to [`Self::advance`].
    pub fn read_replica(
        &mut self,
        now: Time,
        replica: ReplicaView,
        acceptor: &Acceptor,
        apply_times: &mut ApplyTimes,
    ) -> ReplicaReading {
        let (mut recovery, mut own) = (Vec::new(), None);
        let mut settling = self.settling.advance(now, &replica, acceptor);
        if speaks_for_region(&replica) {
            if replica.is_leader() {
                let elapsed = apply_times.recovery_elapsed(acceptor, now);
                recovery = self.recovery.advance(now, &replica, acceptor, elapsed);
                if let progress @ Some(_) = self.recovery.progress(elapsed) {
                    settling.push(ControllerCommand::ShowProgress(progress));
                }
            } else {
                self.recovery.reset_import();
            }
            own = RegionView::of(acceptor);
        }
        ReplicaReading {
            recovery,
            settling,
            own,
            is_recovering: acceptor.recovery().is_some() || !replica.doubted.is_empty(),
            is_removed: acceptor.is_removed(),
            replica,
        }
    }

    /// Ends a pass, and returns its commands. A node without a replica has no `reading`. Only the
    /// first log entry of a region needs a `random` number.
    pub fn advance(
        &mut self,
        now: Time,
        reading: Option<ReplicaReading>,
        random: impl FnOnce() -> u128,
    ) -> Vec<ControllerCommand> {
        self.next_leader_step = None;
        let Some(reading) = reading else {
            let due = self.due_regions(now, self.forms_if_lacking);
            let report = self.repair.as_mut().and_then(|it| it.poll_report(now));
            let asks = due.into_iter().map(ControllerCommand::AskForView);
            return asks
                .chain(report.map(ControllerCommand::ShowDamage))
                .collect();
        };
        let (replica, mut commands) = (reading.replica, reading.recovery);
        if let Some(own) = reading.own {
            self.keep_in_cluster(now, own, &mut commands);
        } else if replica.is_leader() {
            commands.push(self.first_entry(replica.raft_group, StoreGeneration(random())));
        }
        if speaks_for_region(&replica) {
            let recovers = replica.is_leader() && reading.is_recovering;
            let recovery = recovers.then(|| self.recovery.next_deadline());
            let cluster = self.cluster.next_deadline();
            self.next_leader_step = cluster.into_iter().chain(recovery).min();
        }
        commands.extend(reading.settling);
        let due = self.due_regions(now, reading.is_removed && !self.settling.is_under_way());
        commands.extend(due.into_iter().map(ControllerCommand::AskForReport));
        commands
    }

    fn keep_in_cluster(
        &mut self,
        now: Time,
        own: RegionView,
        commands: &mut Vec<ControllerCommand>,
    ) {
        let process = self.settings.cluster.process;
        let binding = Binding {
            config: own.current.version,
            group: own.group,
        };
        let propose = |kind| ControllerCommand::propose(process, binding, kind);
        self.cluster.handle_own(now, own);
        self.cluster.handle_timeout(now);
        while let Some(command) = self.cluster.poll_command() {
            commands.push(match command {
                ClusterCommand::Query(region) => ControllerCommand::AskForView(region),
                ClusterCommand::Accept(config) => propose(OpKind::AcceptConfig(config)),
                ClusterCommand::Activate(config) => propose(OpKind::ActivateConfig(config)),
                ClusterCommand::Send {
                    region,
                    binding,
                    kind,
                } => ControllerCommand::ask(process, region, binding, kind),
                ClusterCommand::Report(problem) => {
                    ControllerCommand::Log(ControllerNote::Problem(problem))
                }
                ClusterCommand::Discard => {
                    self.is_replaced = true;
                    continue;
                }
            });
        }
    }

    /// Returns the proposal that creates the region's state.
    fn first_entry(
        &self,
        raft_group: RaftGroupId,
        generation: StoreGeneration,
    ) -> ControllerCommand {
        let cluster = &self.settings.cluster;
        let region = cluster.region.clone();
        let config = RegionSet::local(region.clone(), raft_group, cluster.drift, cluster.term_max);
        let binding = Binding {
            config: config.version,
            group: raft_group,
        };
        let kind = OpKind::Form {
            region,
            config,
            generation,
        };
        ControllerCommand::propose(cluster.process, binding, kind)
    }

    /// Returns the other regions if it is time to ask them again, which is once in each poll
    /// interval while `must_ask` is true. Otherwise returns an empty list.
    fn due_regions(&mut self, now: Time, must_ask: bool) -> Vec<RegionName> {
        if !must_ask {
            self.next_poll = None;
            return Vec::new();
        }
        if self.next_poll.is_some_and(|at| now < at) {
            return Vec::new();
        }
        let cluster = &self.settings.cluster;
        self.next_poll = Some(now.after(cluster.poll_interval));
        let others = cluster.regions.iter().filter(|it| **it != cluster.region);
        others.cloned().collect()
    }
}

/// Returns whether this replica should talk to the other regions: it is the leader, or it hears
/// from no leader. A replica without a leader cannot get proposals accepted, but by asking it
/// learns whether another Raft group has replaced its group.
fn speaks_for_region(replica: &ReplicaView) -> bool {
    replica.is_leader() || !replica.is_led
}
