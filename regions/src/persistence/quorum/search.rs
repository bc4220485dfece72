//! Finds out whether a shard exists, without opening it.

use std::time::Duration;

use futures_util::future::join_all;

use crate::id::ResourceId;
use crate::lease::majority;
use crate::records::{RecordOp, RecordReply, ShardRead};

use super::store::QuorumStore;

/// The pause before the regions are asked again.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

impl QuorumStore {
    /// Returns whether any holder has opened a shard. It asks until a majority has answered.
    pub(in crate::persistence) async fn was_opened(&self, shard: &ResourceId) -> bool {
        let read = RecordOp::Read(shard.clone(), None, ShardRead::Summary);
        loop {
            let voters = self.voters(shard).await;
            let (quorum, mut fences) = (majority(voters.len()), Vec::new());
            let asks = voters
                .into_iter()
                .map(|(region, binding)| self.ask(region, binding, read.clone()));
            for reply in join_all(asks).await {
                if let Some(RecordReply::Summary(summary)) = reply {
                    fences.push(summary.fence);
                }
            }
            if fences.len() >= quorum {
                return fences.iter().any(Option::is_some);
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }
}
