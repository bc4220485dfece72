//! Builds the text that tells an operator why a node has not joined its cluster yet.

use std::fmt::Display;

use crate::controller::Role;
use crate::controller::message::ReplicaView;
use crate::lease::Time;

use super::RegionController;

impl RegionController {
    /// Says what keeps this node from joining its cluster. `is_removed` says whether the replica
    /// knows of its region's removal, and `problem` is the last error of the discovery.
    pub fn missing(
        &self,
        now: Time,
        replica: Option<ReplicaView>,
        is_removed: bool,
        problem: Option<impl Display>,
    ) -> String {
        if let Some(repair) = &self.repair {
            return repair.problem();
        }
        let region = &self.settings.cluster.region;
        let Some(replica) = replica.filter(|_| self.formation.formed().is_some()) else {
            let problem = problem.map_or(String::new(), |problem| format!("; {problem}"));
            let missing = if self.settings.keeps_records {
                self.formation.missing(now)
            } else {
                self.formation.missing_without_records(now)
            };
            return format!("the region {region}: {missing}{problem}");
        };
        if is_removed {
            return format!(
                "the region {region} was removed from the cluster; this node ends when it hears that the others have settled, and may be stopped when `quorate status` says so"
            );
        }
        match replica.role {
            // The replica hears from a leader but cannot name it. So it is still receiving a Raft
            // snapshot, at whose end it learns the names of the voters.
            Role::Learner { leader: None } if replica.is_led => format!(
                "it receives a copy of the records of the region {region}; that takes longer with more records, and needs no action"
            ),
            Role::Follower { leader: None } | Role::Learner { leader: None } => format!(
                "the region {region} has no leader, because fewer than half of its voters reach each other; start the others. {}",
                self.formation.contact_states()
            ),
            Role::Follower {
                leader: Some(leader),
            }
            | Role::Learner {
                leader: Some(leader),
            } => format!(
                "the region {region} has formed and waits for other regions, or is about to admit this node; the log of its leader, {}, \
                 says more",
                leader.name
            ),
            Role::Leader if self.cluster.is_active() => {
                format!("the region {region} is about to admit this node")
            }
            Role::Leader => {
                if let Some(problem) = self.cluster.problem() {
                    return problem.to_string();
                }
                let missing = self.cluster.missing().map(|region| {
                    let reason = self
                        .silent_regions
                        .get(region)
                        .map_or("it was not asked yet", String::as_str);
                    format!("no node of the region {region} answers ({reason})")
                });
                let missing: Vec<_> = missing.collect();
                if missing.is_empty() {
                    return "all regions answer, and are about to form a cluster".to_owned();
                }
                format!(
                    "all regions must answer once to form a cluster, and {}; start its nodes, and check its discovery. A running cluster takes a new region by `quorate add-region`",
                    missing.join("; ")
                )
            }
            Role::Stopped(cause) => {
                format!("its replica of the region {region} has stopped: {cause}")
            }
        }
    }
}
