//! Pauses between the attempts of a shard to move, which double while the attempts fail.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::backoff::Backoff;
use crate::id::ResourceId;
use crate::lease::Time;

const BACKOFF: Backoff = Backoff::new(Duration::from_secs(10), PAUSE_MAX);
/// The longest pause. A shard without a failure for so long after its pause begins anew.
const PAUSE_MAX: Duration = Duration::from_mins(10);

/// The further pauses of each shard, and the end of its last pause.
#[derive(Default)]
pub(super) struct Pauses(BTreeMap<ResourceId, (Backoff, Time)>);

impl Pauses {
    /// Begins the next pause of a shard. Returns whether it is the first in a row.
    pub(super) fn begin(&mut self, now: Time, shard: &ResourceId) -> bool {
        let last = self.0.remove(shard);
        let last = last.filter(|(_, end)| now < end.after(PAUSE_MAX));
        let mut backoff = last.map_or(BACKOFF, |(backoff, _)| backoff);
        let end = now.after(backoff.next_pause());
        self.0.insert(shard.clone(), (backoff, end));
        last.is_none()
    }

    pub(super) fn is_waiting(&self, now: Time, shard: &ResourceId) -> bool {
        self.0.get(shard).is_some_and(|(_, end)| now < *end)
    }
}
