//! A node that waits to join says what is missing: after 10 s, and then ever more rarely.

use std::pin::pin;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::config::Config;
use crate::id::ConfigVersion;
use crate::lease::Time;
use crate::replica::Role;

use super::group::{RaftGroup, RaftGroupEvent};
use super::runtime::NodeRuntime;

/// Time before the first warning. It doubles with each further one.
const PAUSE_MIN: Duration = Duration::from_secs(10);
/// The longest time between two warnings.
const PAUSE_MAX: Duration = Duration::from_hours(1);

/// Waits for `joining`, and logs what is missing meanwhile.
pub(super) async fn with_warnings<T>(joining: impl Future<Output = T>, node: &NodeRuntime) -> T {
    let (mut joining, started) = (pin!(joining), Instant::now());
    let mut pause = PAUSE_MIN;
    loop {
        if let Ok(joined) = tokio::time::timeout(pause, &mut joining).await {
            return joined;
        }
        let (reply, missing) = oneshot::channel();
        let asked = node.group_events.send(RaftGroupEvent::Missing(reply)).await;
        // If the group's task has ended, joining fails, and its error says why.
        if let (Ok(()), Ok(missing)) = (asked, missing.await) {
            let missing = node.rejection.borrow().clone().unwrap_or(missing);
            let seconds = started.elapsed().as_secs();
            tracing::warn!("this node has waited for {seconds} s to join its cluster: {missing}");
        }
        pause = (pause * 2).min(PAUSE_MAX);
    }
}

/// Logs the regions that only the file has, or only the cluster. The voted set counts.
pub(super) fn warn_of_other_regions(config: &Config, node: &NodeRuntime) {
    let replica = node.replica.borrow().clone();
    let set = replica.and_then(|it| it.read(|acceptor, _, _| acceptor.config().cloned()));
    let Some(set) = set.filter(|it| it.version >= ConfigVersion::FIRST) else {
        return;
    };
    let (voting, filed) = (&set.regions, &config.regions);
    for region in filed.keys().filter(|it| !voting.contains_key(*it)) {
        tracing::warn!(%region, "this node's file has a region that does not vote; add it with `quorate add-region`, or take it out of the file");
    }
    for region in voting.keys().filter(|it| !filed.contains_key(*it)) {
        tracing::warn!(%region, "this node's file lacks a region of the cluster; add its section to the file");
    }
}

impl RaftGroup {
    /// Says what keeps this node from joining its cluster.
    pub(super) fn missing(&self, now: Time) -> String {
        let region = &self.settings.cluster.region;
        let replica = self.replica.borrow().clone();
        let Some(replica) = replica.filter(|_| self.formation.formed().is_some()) else {
            let problem = self.contacts.borrow().last_error.clone();
            let problem = problem.map_or(String::new(), |problem| format!("; {problem}"));
            return format!(
                "the region {region}: {}{problem}",
                self.formation.missing(now)
            );
        };
        if replica.read(|acceptor, _, _| acceptor.is_removed()) {
            return format!(
                "the region {region} was removed from the cluster; this node ends when it hears that the others have settled, and may be stopped when `quorate status` says so"
            );
        }
        match replica.status().role {
            // The names of the voters come with the end of the snapshot.
            Role::Learner { leader: None } if replica.is_led() => format!(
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
