//! The pauses between the attempts of a reminder: they grow, and they have jitter.

use std::time::Duration;

use crate::id::random;

/// The pause after the first failure. It doubles with each further one. With less, one panicking
/// reminder would come near the default restart limit of a supervisor.
const FAILURE_PAUSE_MIN: Duration = Duration::from_secs(2);
/// The pause after the first death of a process. It grows fourfold, as a death costs all the other
/// actors of that process.
const DEATH_PAUSE_MIN: Duration = Duration::from_secs(5);
/// The longest pause, with its jitter.
const PAUSE_MAX: Duration = Duration::from_hours(1);
/// The most jitter that the length of an attempt adds.
const COLLISION_MAX: Duration = Duration::from_secs(30);

/// Returns the pause after a failure, without jitter.
pub(crate) fn backoff(earlier_failures: u32) -> Duration {
    (FAILURE_PAUSE_MIN * 2u32.saturating_pow(earlier_failures)).min(PAUSE_MAX)
}

/// Returns the pause after an attempt that has failed after running for `took`.
///
/// Two handlers that have blocked each other collide again unless their next attempts are about a
/// handler's length apart, so the jitter is as long as the attempt. The many actors of a cluster
/// also fail together at once, such as when a mail server is away, and get further jitter.
pub(crate) fn after_failure(earlier_failures: u32, took: Duration, is_leased: bool) -> Duration {
    let pause = backoff(earlier_failures);
    let for_crowds = if is_leased { pause / 4 } else { Duration::ZERO };
    with_jitter(pause, took.min(COLLISION_MAX) + for_crowds)
}

/// Returns the pause after an attempt that has taken its process down. The jitter parts that
/// attempt from others that only ran beside it.
pub fn pause_after_death(earlier_deaths: u32) -> Duration {
    let pause = (DEATH_PAUSE_MIN * 4u32.saturating_pow(earlier_deaths)).min(PAUSE_MAX);
    with_jitter(pause, pause / 2)
}

/// Adds a random time of up to `jitter`. The longest pause keeps its jitter, and ends earlier.
pub(super) fn with_jitter(pause: Duration, jitter: Duration) -> Duration {
    pause.min(PAUSE_MAX.saturating_sub(jitter)) + jitter.mul_f64(random_share())
}

/// Returns a random number between 0 and 1.
pub(super) fn random_share() -> f64 {
    random() as f64 / u64::MAX as f64
}
