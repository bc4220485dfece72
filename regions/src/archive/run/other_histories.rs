//! Expires the histories that earlier clusters have left in the archive (H8).
//!
//! Each history stores the `keep` with which it was written, and expires only by that one. So a
//! cluster that shares the archive, for example for a drill, cannot shorten the life of another
//! history.

use std::time::Duration;

use super::Archiver;
use super::versions::note_name;
use crate::archive::ArchiveError;
use crate::archive::catalog::{cluster_of, histories, list_bases, list_segments};
use crate::records::WallTime;

impl Archiver {
    /// Stores the `keep` of this history, as a number of seconds.
    pub(super) async fn store_keep(&self) -> Result<(), ArchiveError> {
        let (name, seconds) = (keep_name(&self.history), self.store.config.keep.as_secs());
        let stored = self.store.put(&name, seconds.to_string().into()).await;
        stored.map(drop)
    }

    /// Deletes each history of an earlier cluster with this name whose `keep` had passed at `now`.
    /// Returns whether this cluster's history is the only one left.
    pub(super) async fn expire_other_histories(&self, now: WallTime) -> Result<bool, ArchiveError> {
        let mut is_alone = true;
        for history in histories(&self.store).await? {
            if history != self.history {
                is_alone &= self.expire_history(&history, now).await?;
            }
        }
        Ok(is_alone)
    }

    /// Returns whether the history has no data afterwards.
    async fn expire_history(&self, history: &str, now: WallTime) -> Result<bool, ArchiveError> {
        let segments = list_segments(&self.store, history).await?;
        let bases = list_bases(&self.store, history).await?;
        let times = segments.values().map(|it| it.time.0);
        let Some(end) = times.chain(bases.values().copied()).max() else {
            return Ok(true);
        };
        if cluster_of(history) != cluster_of(&self.history) {
            return Ok(false);
        }
        let Some(keep) = self.keep_of(history).await? else {
            self.announce(format!(
                "the history {history} does not say how long to keep it, so it stays until you delete its folder"
            ));
            return Ok(false);
        };
        if WallTime(end) >= now.before(keep) {
            return Ok(false);
        }
        // The `keep` goes last, so that the next command can finish an interrupted deletion.
        for name in
            (segments.keys().chain(bases.keys())).chain([&note_name(history), &keep_name(history)])
        {
            self.store.delete(name).await?;
        }
        self.announce(format!(
            "deleted the history {history}, which has ended more than its `keep` of {} ago",
            humantime::format_duration(keep)
        ));
        Ok(true)
    }

    async fn keep_of(&self, history: &str) -> Result<Option<Duration>, ArchiveError> {
        let text = self.store.get(&keep_name(history)).await?;
        let seconds = text.and_then(|it| str::from_utf8(&it).ok()?.parse().ok());
        Ok(seconds.map(Duration::from_secs))
    }
}

fn keep_name(history: &str) -> String {
    format!("{history}/keep")
}
