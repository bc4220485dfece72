//! Decides whether a node with damaged files repairs itself, and explains any obstacle to
//! operators.
//!
//! A repair gives up the node's replica, so it needs a proof that the Raft group can do without
//! that replica. The proof is a new replica id, which the leader assigns by a committed entry.

use std::time::Duration;

use crate::id::{RaftGroupId, RaftId, RegionName};
use crate::lease::Time;
use crate::mutations::Mutation;

/// The time after a repair during which new damage is not repaired. A disk with repeated damage is
/// failing, and each repair would make the region copy all its records again.
const REPAIR_INTERVAL_MIN: Duration = Duration::from_hours(24);
/// How long the node waits for a proof before it tells the operator of other ways to repair it.
const PATIENCE: Duration = Duration::from_secs(10);

/// The facts about a damaged data directory.
pub struct DamageFacts {
    /// The part that is damaged.
    pub what: String,
    /// The group of the damaged replica, if that is known.
    pub group: Option<RaftGroupId>,
    /// The time since the last repair of this directory.
    pub since_repair: Option<Duration>,
}

/// Reasons why a repair does not begin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RepairObstacle {
    NoMajority,
    SecondDamage,
    NoRoom,
    /// The files cannot be set aside or created, for this reason.
    Disk(String),
}

/// The repair of this node, from the damage until the files are set aside.
pub(super) struct PendingRepair {
    damage: DamageFacts,
    /// The node's region, unless it is the only one of its cluster.
    region: Option<RegionName>,
    found_at: Time,
    obstacle: Option<RepairObstacle>,
    is_reported: bool,
    /// The proof, once it has arrived: the time at which to set the damaged files aside, the Raft
    /// group, and the new replica id.
    proof: Option<(Time, RaftGroupId, RaftId)>,
}

impl PendingRepair {
    pub(super) fn new(now: Time, region: Option<RegionName>, damage: DamageFacts) -> Self {
        let is_second = damage
            .since_repair
            .is_some_and(|it| it < REPAIR_INTERVAL_MIN)
            && !Mutation::RepairsAgainAndAgain.is_planted();
        Self {
            damage,
            region,
            found_at: now,
            obstacle: is_second.then_some(RepairObstacle::SecondDamage),
            is_reported: false,
            proof: None,
        }
    }

    /// Returns whether a new replica id from `group` may start the repair. The id must come from
    /// the node's own group, if that is known, because another group may lack the data that is in
    /// the damaged files.
    pub(super) fn accepts(&self, group: RaftGroupId) -> bool {
        self.proof.is_none()
            && self.obstacle != Some(RepairObstacle::SecondDamage)
            && self.damage.group.is_none_or(|own| own == group)
    }

    /// Handles a new replica id. The repair begins at `start`.
    pub(super) fn handle_id(&mut self, start: Time, group: RaftGroupId, id: RaftId) {
        if self.accepts(group) {
            self.proof = Some((start, group, id));
        }
    }

    /// Returns the new replica id once, when the files must be set aside.
    pub(super) fn poll_start(&mut self, now: Time) -> Option<(RaftGroupId, RaftId)> {
        let (_, group, id) = self.proof.take_if(|(start, ..)| *start <= now)?;
        Some((group, id))
    }

    pub(super) fn next_deadline(&self) -> Option<Time> {
        self.proof.map(|(start, ..)| start)
    }

    pub(super) fn handle_obstacle(&mut self, obstacle: RepairObstacle) {
        let obstacle = Some(obstacle);
        self.is_reported &= self.obstacle == obstacle;
        self.obstacle = obstacle;
    }

    /// Returns the [`problem`](Self::problem) once after each change.
    pub(super) fn poll_report(&mut self, now: Time) -> Option<String> {
        let is_waiting = self.obstacle.is_none() && self.proof.is_none();
        if is_waiting && now.since(self.found_at) >= PATIENCE {
            self.handle_obstacle(RepairObstacle::NoMajority);
        }
        (!std::mem::replace(&mut self.is_reported, true)).then(|| self.problem())
    }

    /// Returns a sentence with the cause and the remedy, for the log and the status.
    pub(super) fn problem(&self) -> String {
        let step = match &self.obstacle {
            None => "the node tries to repair itself from the other voters".to_owned(),
            Some(RepairObstacle::NoMajority) => format!(
                "the node repairs itself once a majority of its region's voters runs without it. If it is the only voter, or most disks are lost, {}",
                self.last_resort()
            ),
            Some(RepairObstacle::SecondDamage) => "this is the second damage within a day, so replace the disk, and start the node with an empty data directory while a majority of its region's voters runs without it".to_owned(),
            Some(RepairObstacle::NoRoom) => "the repair needs room for a second copy of the files, so enlarge the volume".to_owned(),
            Some(RepairObstacle::Disk(why)) => format!("the repair fails: {why}"),
        };
        let what = &self.damage.what;
        format!("the data directory is damaged ({what}), and the replica has stopped; {step}")
    }

    fn last_resort(&self) -> String {
        let Some(region) = &self.region else {
            return "start a new cluster with empty data directories, and restore a backup"
                .to_owned();
        };
        match self.damage.group {
            Some(group) => {
                format!("set `lost_group = \"{group}\"` in [regions.{region}] and restart it")
            }
            None => "restart it with an empty data directory, and set the `lost_group` that its log then names".to_owned(),
        }
    }
}
