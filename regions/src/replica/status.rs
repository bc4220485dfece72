//! The status of a replica, and a task that keeps it up to date.

use std::collections::BTreeMap;

use openraft::async_runtime::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::alias::WatchReceiverOf;
use openraft::{RaftMetrics, ServerState};
use quorate::host::erased;
use quorate_protocol::controller::{Role, StopCause};
use tokio::sync::watch;

use crate::id::{RaftId, RaftNode};

use super::disk::Writer;
use super::handle::stop_cause;
use super::raft::Types;

/// A replica's view of itself and its group. It may be out of date.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaStatus {
    /// The role of the replica.
    pub role: Role,
    /// The current Raft term.
    pub term: u64,
    /// The voters of the group.
    pub voters: BTreeMap<RaftId, RaftNode>,
    /// The learners of the group, which have no vote.
    pub learners: BTreeMap<RaftId, RaftNode>,
}

impl ReplicaStatus {
    /// Returns whether the replica is the leader, as far as it knows.
    pub fn is_leader(&self) -> bool {
        self.role == Role::Leader
    }
}

/// Returns a status that is kept up to date until the replica stops. `metrics` are read only to
/// find out why it stopped, because they change too often: with each entry and each heartbeat.
pub(super) fn follow(
    mut server_metrics: WatchReceiverOf<Types, RaftServerMetrics<Types>>,
    mut metrics: WatchReceiverOf<Types, RaftMetrics<Types>>,
    writer: Writer,
) -> watch::Receiver<ReplicaStatus> {
    let (sender, receiver) = watch::channel(status(&server_metrics.borrow_watched()));
    let id = server_metrics.borrow_watched().id;
    tokio::spawn(erased(async move {
        let mut known = None;
        loop {
            let is_alive = server_metrics.changed().await.is_ok();
            // Each message of the leader changes these metrics, but seldom changes the status.
            let news = Some(status_key(&server_metrics.borrow_watched()));
            if is_alive && std::mem::replace(&mut known, news) == news {
                continue;
            }
            let mut now = status(&server_metrics.borrow_watched());
            let over = !is_alive || matches!(now.role, Role::Stopped(_));
            if over {
                // openraft publishes why it has stopped only after it has published the stop.
                while metrics.borrow_watched().running_state.is_ok() {
                    if metrics.changed().await.is_err() {
                        break;
                    }
                }
                let running = &metrics.borrow_watched().running_state;
                let damage = writer.health().damage().map(|it| it.stop_cause());
                let cause = damage.or_else(|| running.as_ref().err().map(stop_cause));
                now.role = Role::Stopped(cause.unwrap_or(StopCause::ShutDown));
            }
            log_change(&sender.borrow(), &now, id);
            sender.send_if_modified(|old| {
                let modified = *old != now;
                *old = now;
                modified
            });
            if over {
                return;
            }
        }
    }));
    receiver
}

/// Logs the changes of the replica `id` that matter to an operator. openraft's own log is hidden.
fn log_change(old: &ReplicaStatus, new: &ReplicaStatus, id: RaftId) {
    let leader = |status: &ReplicaStatus| match &status.role {
        Role::Leader => status.voters.get(&id).cloned(),
        Role::Follower { leader } | Role::Learner { leader } => leader.clone(),
        Role::Stopped(_) => None,
    };
    if let Some(next) = leader(new).filter(|next| leader(old).as_ref() != Some(next)) {
        tracing::info!(leader = %next.name, term = new.term, "the region has a new leader");
    }
    if new.is_leader() && old.voters != new.voters {
        let voters: Vec<_> = new.voters.values().map(|it| it.name.as_str()).collect();
        tracing::info!(?voters, "the voters of the region have changed");
    }
    // Damage is logged elsewhere, once it is known whether the node can repair it.
    if let Role::Stopped(cause) = &new.role
        && !matches!(cause, StopCause::ShutDown | StopCause::Damaged(_))
    {
        tracing::error!("this node's replica of its region has stopped: {cause}");
    }
}

/// Returns all values on which the status depends.
fn status_key(metrics: &RaftServerMetrics<Types>) -> impl Copy + PartialEq + use<> {
    let members = *metrics.membership_config.log_id();
    (metrics.state, metrics.vote, metrics.current_leader, members)
}

fn status(metrics: &RaftServerMetrics<Types>) -> ReplicaStatus {
    let membership = metrics.membership_config.membership();
    let node = |id: RaftId| membership.get_node(&id).cloned();
    let leader = metrics.current_leader.and_then(node);
    let role = match metrics.state {
        ServerState::Leader => Role::Leader,
        ServerState::Follower => Role::Follower { leader },
        ServerState::Candidate => Role::Follower { leader: None },
        ServerState::Learner => Role::Learner { leader },
        ServerState::Shutdown => Role::Stopped(StopCause::ShutDown),
    };
    let named = |ids: &mut dyn Iterator<Item = RaftId>| {
        ids.filter_map(|id| Some((id, node(id)?))).collect()
    };
    ReplicaStatus {
        role,
        term: metrics.vote.leader_id.term,
        voters: named(&mut membership.voter_ids()),
        learners: named(&mut membership.non_write_voter_ids()),
    }
}
