//! Pauses between the attempts of a shard to move, which double while the attempts fail.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::id::ResourceId;
use crate::lease::Time;

const PAUSE_MIN: Duration = Duration::from_secs(10);
/// The longest pause. A shard without a failure for so long after its pause begins anew.
const PAUSE_MAX: Duration = Duration::from_mins(10);

/// The last pause of each shard, and its end.
#[derive(Default)]
pub(super) struct Pauses(BTreeMap<ResourceId, (Duration, Time)>);

impl Pauses {
    /// Begins the next pause of a shard. Returns whether it is the first in a row.
    pub(super) fn begin(&mut self, now: Time, shard: &ResourceId) -> bool {
        let last = self.0.remove(shard);
        let last = last.filter(|(_, end)| now < end.after(PAUSE_MAX));
        let pause = last.map_or(PAUSE_MIN, |(pause, _)| PAUSE_MAX.min(2 * pause));
        self.0.insert(shard.clone(), (pause, now.after(pause)));
        last.is_none()
    }

    pub(super) fn is_waiting(&self, now: Time, shard: &ResourceId) -> bool {
        self.0.get(shard).is_some_and(|(_, end)| now < *end)
    }
}
