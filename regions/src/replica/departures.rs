//! Removes the learners that have left for good from a region's Raft group.
//!
//! The leader would otherwise dial each of them for ever, and one of an earlier release would hold
//! the next format back. A learner that returns after all asks to be admitted again.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::{ChangeMembers, Instant as _, Precondition, ServerState};
use tokio::time::{Instant, sleep, timeout};

use super::formats::Formats;
use super::raft::Raft;
use super::settings::RaftTiming;
use crate::id::RaftId;

/// The number of looks at the learners within the time for which one may be silent.
const LOOKS: u32 = 4;
/// The silence after which a thin replica is removed. An autoscaler ends many of them, and one that
/// returns needs no copy of the records.
const THIN_SILENCE: Duration = Duration::from_secs(10);

/// Runs for as long as the replica does, and acts while it leads.
pub(super) async fn remove_silent_learners(raft: Raft, formats: Arc<Formats>, timing: RaftTiming) {
    // A learner that is well may seem silent for two rounds of its pace.
    let [thin, full] = [THIN_SILENCE.min(timing.replace_after), timing.replace_after]
        .map(|silence| silence + 3 * timing.election_max);
    let after = |id: RaftId| if id.is_thin() { thin } else { full };
    // The time since which this leader has known each learner. A new one has not answered yet.
    let mut known: BTreeMap<(u64, RaftId), Instant> = BTreeMap::new();
    loop {
        sleep(thin / LOOKS).await;
        let metrics = raft.metrics().borrow_watched().clone();
        let group = metrics.membership_config.membership();
        if metrics.state != ServerState::Leader || group.get_joint_config().len() > 1 {
            continue;
        }
        let since = |key| (key, known.get(&key).copied().unwrap_or_else(Instant::now));
        let learners = group.non_write_voter_ids();
        known = (learners.map(|id| since((metrics.current_term, id)))).collect();
        let has_answered = |id: &RaftId| {
            let answered = metrics.heartbeat.as_ref().and_then(|it| *it.get(id)?);
            answered.is_some_and(|at| at.elapsed() < after(*id))
        };
        let old = known
            .iter()
            .filter(|((_, id), since)| since.elapsed() >= after(*id));
        let silent = old.map(|((_, id), _)| *id).filter(|id| !has_answered(id));
        let silent: BTreeSet<_> = silent.collect();
        if silent.is_empty() {
            continue;
        }
        let is_unchanged = Precondition::LastMembershipLogId {
            last_membership_log_id: *metrics.membership_config.log_id(),
        };
        let change = ChangeMembers::RemoveNodes(silent.clone());
        let removal = raft.change_membership_if(change, false, [is_unchanged]);
        // After a failure, the next look finds the same learners.
        let is_removed = matches!(timeout(thin, removal).await, Ok(Ok(_)));
        for id in &silent {
            formats.forget(*id);
        }
        if is_removed {
            let names = silent.iter().filter_map(|id| group.get_node(id));
            let nodes: Vec<_> = names.map(|it| it.name.as_str()).collect();
            tracing::info!(
                ?nodes,
                "the region has removed nodes without a vote that no longer answer"
            );
        }
    }
}
