//! Notices a bucket that keeps the old versions of deleted objects, so that `keep` frees nothing.
//!
//! The command writes a *probe*, deletes it, and notes its version in the bucket. If that version
//! outlives `keep`, so do the saves. When a rule of the bucket has removed it, a new probe follows.

use std::time::Duration;

use super::Archiver;
use crate::archive::ArchiveError;
use crate::records::WallTime;

/// The time that a bucket may take beyond `keep`. The rules of S3 count whole days, and run daily.
const GRACE: Duration = Duration::from_hours(48);

impl Archiver {
    /// Fails while the bucket keeps a deleted object for longer than `keep`.
    pub(super) async fn check_versions(&self, now: WallTime) -> Result<(), ArchiveError> {
        let (probe, note) = (format!("{}/probe", self.history), note_name(&self.history));
        if let Some(text) = self.store.get(&note).await?
            && let Some((deleted, version)) = parse_note(&text)
        {
            if deleted >= now.before(self.store.config.keep + GRACE) {
                return Ok(());
            }
            if self.store.has_version(&probe, version).await? {
                return Err("the bucket keeps the versions of deleted objects, so no save ever leaves it; add a lifecycle rule that expires noncurrent versions and delete markers".to_owned().into());
            }
        }
        let version = self.store.put(&probe, Vec::new()).await?;
        self.store.delete(&probe).await?;
        match version {
            Some(version) => {
                let text = format!("{} {version}", now.0);
                self.store.put(&note, text.into()).await.map(drop)
            }
            None => self.store.delete(&note).await,
        }
    }
}

pub(super) fn note_name(history: &str) -> String {
    format!("{history}/probe-version")
}

/// Returns the time at which the probe was deleted, and its version.
fn parse_note(text: &[u8]) -> Option<(WallTime, &str)> {
    let (time, version) = str::from_utf8(text).ok()?.split_once(' ')?;
    Some((WallTime(time.parse().ok()?), version))
}
