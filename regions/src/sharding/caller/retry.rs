//! Repeats a request to a shard until a holder answers it.

use std::time::Duration;

use quorate::CallError;
use tokio::time::Instant;

use crate::sharding::shard::Refused;

/// Time limit for one request, which includes the start or the end of an actor.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// The pause before a shard that was moving is asked again.
const MOVING_PAUSE: Duration = Duration::from_millis(50);

/// Repeats a request while its shard moves or fails over, for up to [`REQUEST_TIMEOUT`]. Returns
/// the last answer, and whether an earlier attempt may have been carried out.
pub(crate) async fn ask<T, F>(
    request: impl Fn(Duration) -> F,
) -> (Result<Result<T, Refused>, CallError>, bool)
where
    F: IntoFuture<Output = Result<Result<T, Refused>, CallError>>,
{
    let (deadline, mut is_in_doubt) = (Instant::now() + REQUEST_TIMEOUT, false);
    while Instant::now() < deadline {
        match request(deadline - Instant::now()).await {
            Ok(Err(Refused::Moving)) | Err(CallError::Gone | CallError::Full) => {}
            Ok(Err(Refused::InDoubt))
            | Err(
                CallError::NodeDown
                | CallError::Exited(_)
                | CallError::LeaseExpired
                | CallError::NoReply
                | CallError::Overloaded,
            ) => is_in_doubt = true,
            answer => return (answer, is_in_doubt),
        }
        tokio::time::sleep(MOVING_PAUSE).await;
    }
    (Err(CallError::Timeout), is_in_doubt)
}
