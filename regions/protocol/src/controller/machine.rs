//! `RegionController`: the pure state machine that controls this node's region. It wraps the state
//! machines that form the region, keep it in its cluster, recover it after lost log entries, and
//! *settle* it, which means to catch up after a change of the set of regions.
//!
//! A disk is *doubted* if it may have been rolled back. The node then asks for a *proof*: a log
//! entry that its Raft group commits without it. A replica is *replaced* if another Raft group has
//! taken the place of its group, and *contradicted* if its group has lost entries that the replica
//! has applied.
//!
//! ```text
//!  forming --> a proof, if the disk is doubted --> with a replica --> ended, after its removal
//!     ^                                                  |
//!     |------- the replica is replaced or contradicted --|
//!     |                                                  |
//!     `-- files set aside <-- a new id <-- damaged <-----'
//! ```
//!
//! The bottom row is a repair. A node whose files are damaged asks its leader for a new replica id,
//! sets the damaged files aside, and starts again with an empty replica. A node ends only when its
//! region has been removed from the cluster.
//!
//! After each event, and at [`RegionController::next_deadline`], the driver makes one *pass*
//! through these steps. It runs the commands of each step before it takes the next step:
//!
//! 1. [`RegionController::poll_formation`], until that returns `None`.
//! 2. [`RegionController::discard_if_useless`], if the node has a replica.
//! 3. [`RegionController::read_replica`], if the node still has one.
//! 4. [`RegionController::advance`].

mod missing;
mod pass;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::formation::{
    ClusterFormation, ClusterSettings, Command, DiskId, Formation, FormationSettings,
    FormationState, FormedGroup, Identity, RegionReports, RegionView,
};
use crate::id::{RaftGroupId, RaftId, RaftNode, RegionName};
use crate::lease::{Acceptor, RegionReport, Time};

use super::message::{
    ControllerCommand, ControllerEvent, ControllerNote, ImportPurpose, ReplicaView,
};
use super::recovery::RegionRecovery;
use super::removal::completed_removal;
use super::repair::{DamageFacts, PendingRepair, RepairObstacle};
use super::settling::RegionSettling;

/// The settings of a [`RegionController`].
pub struct ControllerSettings {
    pub node: RaftNode,
    pub formation: FormationSettings,
    /// False for a node with a thin replica, which stores no records. Such a node never forms its
    /// region (K19).
    pub keeps_records: bool,
    /// See [`Formation::set_dual_stack`].
    pub is_dual_stack: bool,
    /// The longest election timeout of the region's Raft group.
    pub election_max: Duration,
    pub cluster: ClusterSettings,
}

/// The contents of the data directory, and the random number, from which a formation begins.
pub struct FormationStart {
    pub disk: DiskId,
    pub state: FormationState,
    pub seed: u128,
}

/// Makes all decisions of this node that concern its region as a whole.
pub struct RegionController {
    settings: ControllerSettings,
    formation: Formation,
    cluster: ClusterFormation,
    recovery: RegionRecovery,
    settling: RegionSettling,
    /// Exists while the data directory is damaged.
    repair: Option<PendingRepair>,
    /// The Raft group whose replica can start now, because the request for a proof has succeeded or
    /// timed out.
    ready: Option<FormedGroup>,
    /// True while the settings forbid forming the region, but one exception is still open: the node
    /// may form the region if it finds a running cluster that lacks it.
    forms_if_lacking: bool,
    /// Whether another Raft group has taken the place of this node's group.
    is_replaced: bool,
    /// For each region that has failed to answer, the reason for its last failure.
    silent_regions: BTreeMap<RegionName, String>,
    /// The reports of the other regions, which this region collects after its removal.
    reports: RegionReports,
    /// When to ask the other regions again. Set only while this region has not formed, or after it
    /// was removed.
    next_poll: Option<Time>,
    /// When the next step of `cluster` or `recovery` is due, or `None` if those steps are left to
    /// another replica, the leader.
    next_leader_step: Option<Time>,
}

impl RegionController {
    pub fn new(now: Time, settings: ControllerSettings, start: FormationStart) -> Self {
        let cluster = &settings.cluster;
        Self {
            formation: formation(now, &settings, start),
            cluster: ClusterFormation::new(cluster.clone(), now),
            recovery: RegionRecovery::new(cluster.region.clone(), cluster.process),
            settling: RegionSettling::default(),
            repair: None,
            ready: None,
            forms_if_lacking: !settings.formation.may_form && settings.keeps_records,
            is_replaced: false,
            silent_regions: BTreeMap::new(),
            reports: BTreeMap::new(),
            next_poll: None,
            next_leader_step: None,
            settings,
        }
    }

    /// Handles an event. Returns a command that must run before the next pass.
    pub fn handle_event(&mut self, now: Time, event: ControllerEvent) -> Option<ControllerCommand> {
        let formation = &mut self.formation;
        match event {
            ControllerEvent::Request(to, request) => formation.handle_request(now, to, request),
            // A node without records never forms, and a damaged one belongs to a group already.
            ControllerEvent::FormOrdered => {
                if self.settings.keeps_records && self.repair.is_none() {
                    formation.allow_forming();
                }
            }
            ControllerEvent::Answered {
                contact,
                seq,
                status,
            } => match status {
                Ok(status) => formation.handle_response(now, &contact, seq, status),
                Err(reason) => formation.handle_no_response(now, &contact, seq, reason),
            },
            ControllerEvent::Abstained(contact, seq) => {
                formation.handle_abstention(now, &contact, seq);
            }
            ControllerEvent::Joined(raft_group, id) => match &mut self.repair {
                // Delay the repair by an election timeout. The leader refuses a node's new replica
                // as long as it has recently heard from the node's old replica.
                Some(it) => it.handle_id(now.after(self.settings.election_max), raft_group, id),
                None => formation.handle_joined(now, raft_group, id),
            },
            ControllerEvent::View(region, Err(reason)) => {
                self.silent_regions.insert(region, reason);
            }
            ControllerEvent::View(_, Ok(view)) => {
                let note = self.form_if_lacking(&view);
                self.cluster.handle_view(now, view);
                return note.map(ControllerCommand::Log);
            }
            ControllerEvent::Proof { formed, is_proved } => {
                self.ready = Some(formed);
                return is_proved.then_some(ControllerCommand::Prove);
            }
            ControllerEvent::Recovery(region, answer) => {
                self.recovery.handle_answer(region, answer);
            }
            ControllerEvent::Imported(ImportPurpose::Recovery, tag, answer) => {
                self.recovery.handle_imported(now, tag, answer);
            }
            ControllerEvent::Imported(ImportPurpose::Settling, tag, answer) => {
                self.settling.handle_imported(now, tag, answer);
            }
            ControllerEvent::Copied(number, copied) => {
                self.settling.handle_copied(now, number, copied);
            }
        }
        None
    }

    /// Handles the report of another region after this region was removed. `acceptor` is the state
    /// in this node's replica, if the node has a replica.
    pub fn handle_report(
        &mut self,
        region: RegionName,
        report: RegionReport,
        acceptor: Option<&Acceptor>,
    ) -> Option<ControllerCommand> {
        self.reports.insert(region, report);
        completed_removal(acceptor?, &self.reports).map(ControllerCommand::End)
    }

    /// Handles the present addresses of the region's nodes.
    pub fn handle_contacts(&mut self, now: Time, contacts: BTreeSet<String>) {
        self.formation.handle_contacts(now, contacts);
    }

    /// Handles the present list of all regions that this node knows.
    pub fn handle_regions(&mut self, regions: BTreeSet<RegionName>) {
        self.cluster.set_regions(regions.clone());
        self.settings.cluster.regions = regions;
    }

    /// Sets the cluster's time since 1970. The driver must call this in each pass.
    pub fn handle_wall_time(&mut self, time: Duration) {
        self.recovery.set_wall_time(time);
    }

    /// Handles a wake-up without an event.
    pub fn handle_timeout(&mut self, now: Time) {
        self.formation.handle_timeout(now);
    }

    /// Restarts the formation after [`ControllerCommand::Discard`]. The driver must then call
    /// `handle_contacts` again.
    pub fn handle_discarded(&mut self, now: Time, start: FormationStart) {
        self.formation = formation(now, &self.settings, start);
    }

    /// Restarts the formation after the data directory was closed, checked and found intact. The
    /// driver must then call `handle_contacts` again.
    pub fn handle_reopened(&mut self, now: Time, start: FormationStart) {
        self.forget_replica(now);
        self.formation = formation(now, &self.settings, start);
    }

    /// Begins a repair. `start` is a blank substitute for the damaged directory, with which the
    /// formation can find the region's leader. The driver must then call `handle_contacts` again.
    pub fn handle_damaged(&mut self, now: Time, damage: DamageFacts, start: FormationStart) {
        self.handle_reopened(now, start);
        let cluster = &self.settings.cluster;
        let region = (cluster.regions.len() > 1).then(|| cluster.region.clone());
        self.repair = Some(PendingRepair::new(now, region, damage));
    }

    /// Handles the failure of [`ControllerCommand::Repair`].
    pub fn handle_repair_obstacle(&mut self, obstacle: RepairObstacle) {
        if let Some(repair) = &mut self.repair {
            repair.handle_obstacle(obstacle);
        }
    }

    /// Handles the success of [`ControllerCommand::Repair`]. The driver must then call
    /// `handle_contacts` again.
    pub fn handle_repaired(
        &mut self,
        now: Time,
        start: FormationStart,
        raft_group: RaftGroupId,
        id: RaftId,
    ) {
        self.repair = None;
        self.formation = formation(now, &self.settings, start);
        self.formation.handle_joined(now, raft_group, id);
    }

    /// Returns the next command on the way to a running replica: to repair the data directory, or
    /// to form or join the region's Raft group. `is_doubted` says whether the disk may have been
    /// rolled back (L26).
    pub fn poll_formation(&mut self, now: Time, is_doubted: bool) -> Option<ControllerCommand> {
        if let Some((group, id)) = self.repair.as_mut().and_then(|it| it.poll_start(now)) {
            return Some(ControllerCommand::Repair(group, id));
        }
        let is_refused = |group| self.repair.as_ref().is_some_and(|it| !it.accepts(group));
        Some(match self.formation.poll_command() {
            // Do not ask for a replica id that the repair would not accept, because each such
            // request costs the region a log entry.
            Some(Command::Join { group, .. }) if is_refused(group) => {
                return self.poll_formation(now, is_doubted);
            }
            Some(Command::Start(formed)) if is_doubted => ControllerCommand::AskForProof(formed),
            Some(command) => ControllerCommand::Formation(command),
            None => ControllerCommand::Formation(Command::Start(self.ready.take()?)),
        })
    }

    /// Discards the replica in two cases: its Raft group has lost entries that the replica has
    /// applied (L26), or another group has replaced its group (L28). The node then joins its region
    /// as a new node.
    pub fn discard_if_useless(
        &mut self,
        now: Time,
        replica: &ReplicaView,
    ) -> Vec<ControllerCommand> {
        let reason = if self.is_replaced {
            ControllerNote::Replaced(replica.raft_group)
        } else if replica.is_contradicted {
            ControllerNote::Contradicted
        } else {
            return Vec::new();
        };
        self.forget_replica(now);
        vec![
            ControllerCommand::Log(reason),
            ControllerCommand::ShowProgress(None),
            ControllerCommand::Discard,
        ]
    }

    /// Returns when [`Self::handle_timeout`] and the next pass are due.
    pub fn next_deadline(&self) -> Time {
        let change = self.settling.next_deadline().or(self.next_poll);
        let repair = self.repair.as_ref().and_then(PendingRepair::next_deadline);
        let others = [self.next_leader_step, change, repair]
            .into_iter()
            .flatten();
        others.fold(self.formation.next_deadline(), Time::min)
    }

    /// Returns whether the driver must make a pass after each applied log entry. That is needed
    /// until the cluster has formed.
    pub fn watches_entries(&self) -> bool {
        !self.cluster.is_active()
    }

    /// Drops all that the controller knows of a replica which has ended.
    fn forget_replica(&mut self, now: Time) {
        // The region's Raft group already exists, so this node must not form a second group, even
        // if its configuration file names no other voter.
        self.settings.formation.may_form = false;
        (self.is_replaced, self.forms_if_lacking) = (false, false);
        self.settling.reset();
        // A recovery is identified by its position in the log. A recovery in the next replica's log
        // may have the same position, and must not be mistaken for the old recovery.
        let own = &self.settings.cluster;
        self.recovery = RegionRecovery::new(own.region.clone(), own.process);
        self.cluster = ClusterFormation::new(self.settings.cluster.clone(), now);
    }

    /// Lets the node form its region if `view` shows a running cluster without that region (L38).
    fn form_if_lacking(&mut self, view: &RegionView) -> Option<ControllerNote> {
        let own = &self.settings.cluster.region;
        let is_lacking = view.is_active() && !view.current.regions.contains_key(own);
        if is_lacking && std::mem::take(&mut self.forms_if_lacking) {
            self.formation.allow_forming();
            return Some(ControllerNote::MayForm);
        }
        None
    }
}

fn formation(now: Time, settings: &ControllerSettings, start: FormationStart) -> Formation {
    let FormationStart { disk, state, seed } = start;
    let name = settings.node.name.clone();
    let identity = Identity { name, disk };
    let mut formation = Formation::new(settings.formation.clone(), identity, state, seed, now);
    formation.set_dual_stack(settings.is_dual_stack);
    formation
}
