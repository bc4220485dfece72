//! Keeps a silent database from filling the windows that all shards of a name share (A5, P1).

use std::pin::Pin;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use quorate::SaveError;
use quorate::host::StoreSlot;

use super::ShardRecords;

/// The time without any answer to a shard after which its requests leave their window.
const SILENCE_MAX: Duration = Duration::from_millis(250);

impl ShardRecords {
    /// Waits for a load or a save that has a slot.
    pub(crate) async fn in_slot<T>(
        &self,
        slot: StoreSlot,
        mut request: Pin<&mut impl Future<Output = Result<T, SaveError>>>,
    ) -> Result<T, SaveError> {
        let answer = loop {
            if !self.backend.has_several_databases() {
                break request.await?;
            }
            let answers = self.answers.load(Relaxed);
            if let Ok(answer) = tokio::time::timeout(SILENCE_MAX, &mut request).await {
                break answer?;
            }
            if self.answers.load(Relaxed) == answers {
                drop(slot);
                return request.await;
            }
        };
        slot.succeed();
        Ok(answer)
    }
}
