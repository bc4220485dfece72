//! The end of a state's lifetime, for a record that must stay longer for its receipts.
//!
//! The store writes this entry of the packed form. An earlier release keeps the entry without
//! renewing it, so the entry names its save, and counts for no other.

use super::packed::Contents;
use crate::storage::StoredState;

const STATE_END_TAG: u8 = 16;

#[doc(hidden)]
impl StoredState {
    /// Notes that the state of the save at `saved_at` ends at `end`. Both are milliseconds since
    /// 1970. Damaged bytes stay as they are.
    #[must_use]
    pub fn with_state_end(self, saved_at: u64, end: u64) -> Self {
        let changed = Contents::unpack(Some(self.clone())).and_then(|mut contents| {
            let entries = &mut contents.extras.unknown;
            entries.retain(|(tag, _)| *tag != STATE_END_TAG);
            let times = [saved_at, end].map(u64::to_le_bytes).concat();
            entries.push((STATE_END_TAG, times));
            contents.pack()
        });
        changed.unwrap_or(self)
    }

    /// Returns the end that the save at `saved_at` has noted.
    pub fn state_end(&self, saved_at: u64) -> Option<u64> {
        let entries = self.extras()?.unknown;
        let (_, times) = entries.iter().find(|(tag, _)| *tag == STATE_END_TAG)?;
        let end = times.strip_prefix(&saved_at.to_le_bytes())?;
        Some(u64::from_le_bytes(end.try_into().ok()?))
    }
}
