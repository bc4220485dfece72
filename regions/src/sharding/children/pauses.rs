//! The pauses before a child starts again. During a pause, calls to the child fail with the reason,
//! and the list of children shows it.

use std::fmt::Display;
use std::time::Duration;

use crate::os::random;
use crate::sharding::shard::HeldShard as _;

use super::ShardChildren;

impl ShardChildren {
    /// Waits after a child has failed too often. The jitter of up to a quarter keeps children that
    /// fail for one cause from starting together.
    pub(super) async fn pause_after_failure(&self, id: &str, reason: String, pause: Duration) {
        let pause = pause + (pause / 4).mul_f64(random::u64() as f64 / u64::MAX as f64);
        let message = "a child of a cluster supervisor has ended; it starts again after the pause";
        self.warn(message, Some(id), &reason, pause);
        self.set_failure(id, Some(reason));
        tokio::time::sleep(pause).await;
        self.set_failure(id, None);
    }

    /// Waits if this node's process died during the last start of the child. The pause may last an
    /// hour, so it ends early when the shard is closed.
    pub(super) async fn pause_after_death(&self, id: &str) {
        let Some(pause) = self.data().store.starts.pause(self.log.name(), Some(id)) else {
            return;
        };
        let closed = async {
            loop {
                let changed = self.data().records.changed();
                if self.actors.is_closed().await {
                    return;
                }
                changed.await;
            }
        };
        let reason = "was starting when its node's process died";
        self.set_failure(id, Some(reason.to_owned()));
        tokio::select! {
            () = pause => {}
            () = closed => {}
        }
        self.set_failure(id, None);
    }

    /// Logs a failure. One cause often hits many children, so only a few lines are warnings.
    pub(super) fn warn(
        &self,
        message: &'static str,
        child: Option<&str>,
        why: &dyn Display,
        pause: Duration,
    ) {
        let supervisor = self.log.name();
        if let Some(last_10s) = self.log.count(message) {
            tracing::warn!(
                last_10s,
                supervisor,
                child,
                reason = why.to_string(),
                ?pause,
                "{message}"
            );
        } else {
            tracing::debug!(
                supervisor,
                child,
                reason = why.to_string(),
                ?pause,
                "{message}"
            );
        }
    }

    fn set_failure(&self, id: &str, failure: Option<String>) {
        if let Some(child) = self.children.lock().get_mut(id) {
            child.failure = failure;
        }
    }
}
