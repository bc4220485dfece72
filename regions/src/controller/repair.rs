//! Closes a replica that has found damage, checks its files again, and sets damaged files aside.

use std::sync::Arc;

use metrics::{describe_gauge, gauge};
use quorate::host::spawn_disk_work;

use crate::formation::{DiskId, FormationState};
use crate::id::{RaftGroupId, RaftId};
use crate::mutations::Mutation;
use crate::os::random;
use crate::replica::{CheckedDir, Damage, DamagedDir, StartError};
use quorate_protocol::controller::ControllerNote;
use quorate_protocol::controller::FormationStart;
use quorate_protocol::controller::{DamageFacts, RepairObstacle};

use super::log::log;
use super::{ControllerDriver, disk_failed, formation_start};

const DAMAGE_TIME: &str = "quorate_replica_damage_time_seconds";

impl ControllerDriver {
    /// Closes the replica, if the node has one, and checks the data directory as a start of the
    /// node does. Reopens the directory if it is intact, and otherwise begins a repair.
    pub(super) async fn handle_damage(&mut self, damage: Damage) -> Result<(), StartError> {
        self.damage.send_replace(Some(damage.stop_cause()));
        self.progress.send_replace(None);
        self.replica_watch = None;
        if let Some(replica) = self.replica.send_replace(None) {
            replica.shutdown().await;
        }
        let checked = self.place.check_again(&damage).await;
        match checked.map_err(disk_failed)? {
            CheckedDir::Whole(dir) => {
                log(ControllerNote::HarmlessDamage(damage.what.to_string()));
                self.show_damage_time();
                self.damage.send_replace(None);
                let start = formation_start(&dir);
                self.controller.handle_reopened(self.clock.now(), start);
                self.dir = Some(*dir);
                self.read_contacts();
            }
            CheckedDir::Damaged(dir) => self.begin_repair(dir),
        }
        Ok(())
    }

    pub(super) fn begin_repair(&mut self, dir: DamagedDir) {
        self.show_damage_time();
        if Mutation::RepairsWithoutProof.is_planted() {
            drop(dir.begin_anew(None));
        }
        let facts = DamageFacts {
            what: dir.what.clone(),
            group: dir.group,
            // Use the absolute difference. Otherwise a clock that was set back would forbid repairs
            // until it has caught up with the time of the last repair.
            since_repair: dir.repaired_at.map(|at| at.abs_diff(self.wall_time())),
        };
        let now = self.clock.now();
        self.controller.handle_damaged(now, facts, unformed_start());
        self.damaged_dir = Some(Arc::new(dir));
        self.read_contacts();
    }

    /// Sets the damaged files aside, so that the node starts the replica `id` with empty files.
    pub(super) async fn repair(&mut self, group: RaftGroupId, id: RaftId) {
        let Some(damaged) = self.damaged_dir.clone() else {
            return;
        };
        let now = self.wall_time();
        let opened = spawn_disk_work(move || {
            if !damaged.has_room() {
                return Err(RepairObstacle::NoRoom);
            }
            let opened = damaged.begin_anew(Some(now));
            opened.map_err(|error| RepairObstacle::Disk(error.to_string()))
        });
        let cancelled =
            |error: tokio::task::JoinError| Err(RepairObstacle::Disk(error.to_string()));
        match opened.await.unwrap_or_else(cancelled) {
            Ok(dir) => {
                log(ControllerNote::RepairBegins);
                self.damage.send_replace(None);
                let start = formation_start(&dir);
                (self.controller).handle_repaired(self.clock.now(), start, group, id);
                (self.dir, self.damaged_dir) = (Some(dir), None);
                self.read_contacts();
            }
            Err(obstacle) => self.controller.handle_repair_obstacle(obstacle),
        }
    }

    fn show_damage_time(&self) {
        describe_gauge!(
            DAMAGE_TIME,
            "The time at which this process last found damage in its data directory, since 1970."
        );
        gauge!(DAMAGE_TIME).set(self.wall_time());
    }
}

/// Returns a blank `FormationStart`, for a node that has no usable data directory.
pub(super) fn unformed_start() -> FormationStart {
    FormationStart {
        disk: DiskId(random::u128()),
        state: FormationState::default(),
        seed: random::u128(),
    }
}
