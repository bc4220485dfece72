//! Keeps a database that does not answer from delaying the shards in other databases (A5, P1).
//!
//! On a node, all shards of a name share two *windows*, which limit the loads and the saves under
//! way. Each request takes a *slot* in its window, so unanswered requests could take all slots.

use std::pin::Pin;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use quorate::durable::SaveError;
use quorate::host::StoreSlot;

use super::ShardRecords;

/// The time without any answer to a shard after which its requests give up their slots.
const SILENCE_MAX: Duration = Duration::from_millis(250);

impl ShardRecords {
    /// Waits for a load or a save. If the name has several databases, this frees the slot early
    /// once the shard has had no answer for `SILENCE_MAX`.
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
