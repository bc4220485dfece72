//! The clocks that one node has heard, as it tells them to another (K12).

use std::sync::Arc;

use quorate::message;

/// The bounds of a voter's present time, in milliseconds since 1970. They are 0 and `u64::MAX` for
/// a voter that was never heard.
#[message]
pub(crate) struct HeardClock {
    pub(crate) region: String,
    pub(crate) node: String,
    pub(crate) earliest: u64,
    pub(crate) latest: u64,
}

/// Returns the clocks of all voters that this node knows.
pub(crate) type HeardClocks = Arc<dyn Fn() -> Vec<HeardClock> + Send + Sync>;
