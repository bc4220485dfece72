//! The voters of a region's Raft group: new replicas, the replacement of silent voters, and planned
//! changes of the leader.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::errors::{ClientWriteError, RaftError};
use openraft::metrics::RaftServerMetrics;
use openraft::{ChangeMembers, Instant, Precondition, ServerState};

use crate::id::{RaftId, RaftNode};
use crate::lease::{VoterRow, majority};

use super::error::RaftGroupError;
use super::handle::{Replica, ReplicaInner, stop_cause};
use super::raft::{Raft, Types, quietly};
use super::voters::{self, VoterChange};
use quorate_protocol::controller::Role;

/// The role of a replica after it has joined the group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// The replica is a voter.
    Voter,
    /// The replica is a learner, because the group has no vacancy for a voter. Repeat the request
    /// from time to time.
    Learner,
}

impl Replica {
    /// Returns an id for a new replica. Only the leader can do this. The id is the index of a blank
    /// log entry, so it is never used again.
    ///
    /// # Errors
    ///
    /// [`RaftGroupError`]. An id may be lost, which is harmless.
    pub async fn assign_id(&self, timeout: Duration) -> Result<RaftId, RaftGroupError> {
        let written = tokio::time::timeout(timeout, quietly(self.inner.raft.write_blank())).await;
        let written = written
            .map_err(|_| RaftGroupError::Unknown(timeout))?
            .map_err(change_error)?;
        // A node whose disk may have been rolled back asks for an id while its replica is not
        // running. It takes the answer as proof that the group can commit without that disk (L26).
        // A leader that may itself lack entries cannot give that proof.
        if !self.doubted_starts().is_empty() {
            return Err(RaftGroupError::Busy);
        }
        Ok(RaftId::assigned(written.log_id.index))
    }

    /// Makes the replica `id` a learner. Once it has caught up, makes it a voter if the group has
    /// fewer than `voters_max`. Only the leader can do this.
    ///
    /// If a voter with the same node name does not answer, the new replica replaces it: that voter
    /// is the same node before its disk was emptied. The new replica also replaces a voter that has
    /// been silent for [`RaftTiming::replace_after`](super::RaftTiming::replace_after). The request
    /// may always be repeated.
    ///
    /// # Errors
    ///
    /// [`RaftGroupError`] says what to do.
    pub async fn admit(
        &self,
        id: RaftId,
        node: RaftNode,
        voters_max: usize,
        timeout: Duration,
    ) -> Result<Admission, RaftGroupError> {
        let change = quietly(self.admit_steps(id, node, voters_max));
        tokio::time::timeout(timeout, change)
            .await
            .unwrap_or(Err(RaftGroupError::Unknown(timeout)))
    }

    async fn admit_steps(
        &self,
        id: RaftId,
        node: RaftNode,
        voters_max: usize,
    ) -> Result<Admission, RaftGroupError> {
        let ReplicaInner { raft, status, .. } = &*self.inner;
        if !status.borrow().is_leader() {
            return Err(RaftGroupError::NotLeader(None));
        }
        let decide = || {
            let metrics = raft.server_metrics().borrow_watched().clone();
            let (group, committed) = (
                metrics.membership_config,
                metrics.committed_membership_config,
            );
            // A change is under way while the group has two sets of voters (joint consensus), or
            // while the change's last entry is not committed.
            let voters = match &group.membership().get_joint_config()[..] {
                sets @ [voters] if sets == committed.membership().get_joint_config() => voters,
                _ => return Err(RaftGroupError::Busy),
            };
            let named = |id: &RaftId| Some((*id, group.membership().get_node(id)?.name.clone()));
            let voters = voters.iter().filter_map(named).collect();
            let limits = (self.replicas_to_keep(), voters_max);
            let change = voters::admit(&voters, &self.answering(), limits, id, &node.name);
            Ok((change, *group.log_id()))
        };
        match decide()?.0 {
            VoterChange::AlreadyVotes => return Ok(Admission::Voter),
            VoterChange::NameInUse(former) => {
                return Err(RaftGroupError::NameInUse { id: former, node });
            }
            VoterChange::NoVacancy | VoterChange::Replace(_) => {}
        }
        if !status.borrow().learners.contains_key(&id) {
            let guard = self.inner.adding.lock().await;
            let added = raft.add_learner(id, node.clone(), false).await;
            added.map_err(change_error)?;
            drop(guard);
            self.caught_up(id).await?;
        }
        if matches!(decide()?.0, VoterChange::Replace(_)) {
            self.caught_up(id).await?;
        }
        let (change, last_membership_log_id) = decide()?;
        match change {
            VoterChange::AlreadyVotes => Ok(Admission::Voter),
            VoterChange::NoVacancy => Ok(Admission::Learner),
            VoterChange::NameInUse(former) => Err(RaftGroupError::NameInUse { id: former, node }),
            VoterChange::Replace(voters) => {
                let change = ChangeMembers::ReplaceAllVoters(voters);
                let is_unchanged = Precondition::LastMembershipLogId {
                    last_membership_log_id,
                };
                raft.change_membership_if(change, false, [is_unchanged])
                    .await
                    .map_err(change_error)?;
                Ok(Admission::Voter)
            }
        }
    }

    /// Returns when the learner `id` has all entries that are applied now. If it became a voter
    /// while it still receives a snapshot, it could keep the group from committing for minutes.
    async fn caught_up(&self, id: RaftId) -> Result<(), RaftGroupError> {
        let mut metrics = self.inner.raft.metrics();
        let applied = metrics.borrow_watched().last_applied;
        let pace = &self.inner.network.pace;
        pace.hurry(id, applied.map_or(0, |last| last.index));
        loop {
            let matched = metrics.borrow_watched().replication.clone();
            let matched = matched.ok_or(RaftGroupError::NotLeader(None))?;
            if matched.get(&id).is_some_and(|matched| *matched >= applied) {
                return Ok(());
            }
            metrics.changed().await.map_err(|_| RaftGroupError::Busy)?;
        }
    }

    /// Returns the replicas that answered the leader within the longest election timeout.
    fn answering(&self) -> BTreeSet<RaftId> {
        self.answered_within(self.inner.timing.election_max)
    }

    /// Returns this leader and the replicas that have answered it within `time`.
    fn answered_within(&self, time: Duration) -> BTreeSet<RaftId> {
        let metrics = self.inner.raft.metrics();
        let metrics = metrics.borrow_watched();
        let heard = metrics.heartbeat.iter().flatten();
        let heard = heard.filter(|(_, at)| at.as_ref().is_some_and(|at| at.elapsed() <= time));
        heard.map(|(id, _)| *id).chain([self.inner.id]).collect()
    }

    /// Returns whether this replica leads, or has heard from a leader lately. That is false for a
    /// replica that has been replaced, even if its own log still lists it as a member.
    pub(crate) fn is_led(&self) -> bool {
        let timeouts = match self.role() {
            Role::Leader => return true,
            // The leader sends to a learner less often, so allow a longer silence.
            Role::Learner { .. } => 3,
            Role::Follower { .. } | Role::Stopped(_) => 2,
        };
        let recent = timeouts * self.inner.timing.election_max;
        self.inner.rpc_server.has_heard_within(recent)
    }

    /// Returns the replicas that have answered within `replace_after`, and so must not be replaced.
    /// Returns `None` if this replica has not yet led for long enough to tell.
    fn replicas_to_keep(&self) -> Option<BTreeSet<RaftId>> {
        let (term, now) = (self.status().term, std::time::Instant::now());
        let mut leads_since = self.inner.leads_since.lock();
        if leads_since.is_none_or(|(led, _)| led != term) {
            *leads_since = Some((term, now));
        }
        let replace_after = self.inner.timing.replace_after;
        let is_long = leads_since.is_some_and(|(_, since)| now - since >= replace_after);
        is_long.then(|| self.answered_within(replace_after))
    }

    /// Returns a message for the operator if a voter is silent and no learner can replace it,
    /// because all learners are thin (keep no records). Only the leader reports this.
    pub(crate) fn missing_spare(&self) -> Option<&'static str> {
        let status = self.inner.status.borrow();
        let are_thin = !status.learners.is_empty() && status.learners.keys().all(|it| it.is_thin());
        if !status.is_leader() || !are_thin {
            return None;
        }
        let answering = self.answered_within(3 * self.inner.timing.election_max);
        status.voters.keys().any(|it| !answering.contains(it)).then_some(
            "no node can replace the silent voter of its region, because all further nodes have `records = false`; start that voter, or a node with records",
        )
    }

    /// Returns the voters, as this leader sees them. During a change, the group needs a majority of
    /// both the former and the next set of voters, so this returns the set that can lose fewer
    /// nodes.
    pub(super) fn voters(&self) -> Vec<VoterRow> {
        let answering = self.answering();
        let metrics = self.inner.raft.server_metrics().borrow_watched().clone();
        let groups = [
            &metrics.committed_membership_config,
            &metrics.membership_config,
        ];
        let sets = groups.into_iter().flat_map(|group| {
            let group = group.membership();
            group.get_joint_config().iter().map(move |ids| (group, ids))
        });
        let spare = |ids: &BTreeSet<RaftId>| {
            let count = ids.intersection(&answering).count();
            count.cast_signed() - majority(ids.len()).cast_signed()
        };
        let Some((group, ids)) = sets.min_by_key(|(_, ids)| spare(ids)) else {
            return Vec::new();
        };
        let voter = |id: &RaftId| {
            Some(VoterRow {
                node: group.get_node(id)?.name.clone(),
                leads: *id == self.inner.id,
                answers: answering.contains(id),
            })
        };
        ids.iter().filter_map(voter).collect()
    }

    /// Makes another voter the leader, if this replica leads and another one answers. Call it
    /// before a planned shutdown, so that the region does not have to notice the loss of its
    /// leader.
    pub async fn hand_over_lead(&self) {
        let mut status = self.watch_status();
        if !self.status().is_leader() {
            return;
        }
        let (answering, voters) = (self.answering(), self.status().voters);
        let mut others = voters.keys().filter(|id| **id != self.inner.id);
        let Some(next) = others.find(|id| answering.contains(*id)) else {
            return;
        };
        if self
            .inner
            .raft
            .trigger()
            .transfer_leader(*next)
            .await
            .is_ok()
        {
            let follows = status.wait_for(|status| {
                matches!(
                    status.role,
                    Role::Follower { leader: Some(_) } | Role::Stopped(_)
                )
            });
            // If the other voter does not take over in time, the region elects a leader as usual.
            drop(tokio::time::timeout(self.inner.timing.election_min, follows).await);
        }
    }
}

/// Completes each change of the voters that has stayed half done for `patience`, while this replica
/// leads. A replacement takes two log entries, and a timeout or a new leader can prevent the
/// second. Without this task, the group would then need a majority of the former voters for ever.
pub(super) async fn finish_changes(raft: Raft, patience: Duration) {
    let mut metrics = raft.server_metrics();
    let half_done = |metrics: &RaftServerMetrics<Types>| {
        let voters = &metrics.membership_config;
        let is_joint = voters.membership().get_joint_config().len() > 1;
        (is_joint && metrics.state == ServerState::Leader).then(|| *voters.log_id())
    };
    loop {
        let change = half_done(&metrics.borrow_watched());
        if change.is_some() {
            tokio::time::sleep(patience).await;
            if change == half_done(&metrics.borrow_watched()) {
                let nothing_more = ChangeMembers::AddVoterIds(BTreeSet::new());
                // After any other error the change is still half done, and the loop tries again.
                if let Err(RaftError::Fatal(_)) = raft.change_membership(nothing_more, false).await
                {
                    return;
                }
            }
        } else if metrics.changed().await.is_err() {
            return;
        }
    }
}

fn change_error(error: RaftError<Types, ClientWriteError<Types>>) -> RaftGroupError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(to)) => {
            RaftGroupError::NotLeader(to.leader_node)
        }
        RaftError::APIError(_) => RaftGroupError::Busy,
        RaftError::Fatal(fatal) => RaftGroupError::Stopped(stop_cause(&fatal)),
    }
}
