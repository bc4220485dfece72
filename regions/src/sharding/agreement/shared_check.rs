//! [`SharedCheck`]: a check that many shards need at about the same time.

use std::time::Duration;

use quorate::durable::SaveError;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// The time for which a result is used again.
const RESULT_LIFETIME: Duration = Duration::from_secs(2);

/// The last result of a check, with the subject `K` of that check.
pub(in crate::sharding) struct SharedCheck<K>(Mutex<Vec<CheckResult<K>>>);

struct CheckResult<K> {
    subject: K,
    result: Result<(), SaveError>,
    at: Instant,
}

impl<K: PartialEq> SharedCheck<K> {
    /// Runs a check, unless another caller has just run it for this subject.
    pub(in crate::sharding) async fn run(
        &self,
        subject: K,
        check: impl Future<Output = Result<(), SaveError>>,
    ) -> Result<(), SaveError> {
        let mut results = self.0.lock().await;
        results.retain(|it| it.at.elapsed() < RESULT_LIFETIME);
        if let Some(known) = results.iter().find(|it| it.subject == subject) {
            return known.result.clone();
        }
        let result = check.await;
        results.push(CheckResult {
            subject,
            result: result.clone(),
            at: Instant::now(),
        });
        result
    }
}

impl<K> Default for SharedCheck<K> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}
