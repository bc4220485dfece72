//! The group's task while the replica leads: proposes the region's first log entries, and keeps the
//! region in its cluster.

use std::time::Duration;

use crate::formation::{ClusterCommand, ClusterProblem, ClusterSettings, RegionView};
use crate::id::{RaftGroupId, StoreGeneration};
use crate::lease::{Binding, Op, OpKind, RegionSet, Time};
use crate::os::random;
use crate::replica::Replica;

use super::driver::RaftGroup;

/// Time limit for the proposal of a configuration.
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(2);

impl RaftGroup {
    /// Does the work of a leader: creates the region's state, and keeps it in the cluster.
    ///
    /// A replica without a leader tries the same. Its proposals are refused, but it learns whether
    /// another group has taken the place of its own.
    pub(super) fn run_region_tasks(&mut self) {
        let replica = self.replica.borrow().clone();
        let Some(replica) = replica.filter(may_speak_for_region) else {
            return;
        };
        let (now, leads) = (self.clock.now(), replica.status().is_leader());
        if leads {
            self.recover(&replica);
        } else {
            self.import.reset();
        }
        match replica.read(|acceptor, _, _| RegionView::of(acceptor)) {
            None if leads => Self::propose(&replica, self.form_op(replica.group())),
            None => {}
            Some(own) => self.keep_in_cluster(now, &replica, own),
        }
    }

    fn keep_in_cluster(&mut self, now: Time, replica: &Replica, own: RegionView) {
        let binding = Binding {
            config: own.current.version,
            group: own.group,
        };
        self.cluster.handle_own(now, own);
        self.cluster.handle_timeout(now);
        while let Some(command) = self.cluster.poll_command() {
            match command {
                ClusterCommand::Query(region) => self.query_region(&region),
                ClusterCommand::Accept(config) => {
                    Self::propose(replica, self.op(binding, OpKind::AcceptConfig(config)));
                }
                ClusterCommand::Activate(config) => {
                    Self::propose(replica, self.op(binding, OpKind::ActivateConfig(config)));
                }
                ClusterCommand::Send {
                    region,
                    binding,
                    kind,
                } => self.ask_region(region, binding, kind),
                ClusterCommand::Discard => self.is_replaced = true,
                // Every region that is added begins so.
                ClusterCommand::Report(
                    problem @ ClusterProblem::NotListed { instead: None, .. },
                ) => tracing::warn!("{problem}"),
                ClusterCommand::Report(problem) => tracing::error!("{problem}"),
            }
        }
    }

    fn form_op(&self, group: RaftGroupId) -> Op {
        let ClusterSettings {
            region,
            drift,
            term_max,
            ..
        } = &self.settings.cluster;
        let config = RegionSet::local(region.clone(), group, *drift, *term_max);
        let binding = Binding {
            config: config.version,
            group,
        };
        let generation = StoreGeneration(random::u128());
        self.op(
            binding,
            OpKind::Form {
                region: region.clone(),
                config,
                generation,
            },
        )
    }

    pub(super) fn op(&self, binding: Binding, kind: OpKind) -> Op {
        Op {
            binding,
            process: self.settings.process,
            kind,
        }
    }

    /// Proposes an operation without waiting. The next pass of the task reads the outcome from the
    /// replica's state.
    pub(super) fn propose(replica: &Replica, op: Op) {
        let replica = replica.clone();
        tokio::spawn(async move {
            if let Err(error) = replica.propose(vec![op], PROPOSE_TIMEOUT).await {
                tracing::debug!(
                    "a formation proposal has no known outcome and may be repeated: {error}"
                );
            }
        });
    }
}

/// Whether the replica leads its region, or has no leader.
pub(super) fn may_speak_for_region(replica: &Replica) -> bool {
    replica.status().is_leader() || !replica.is_led()
}
