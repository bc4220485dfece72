//! Helpers of the tests that open stored data.

use std::fmt::Debug;
use std::time::Duration;

/// Far longer than any step takes.
pub(crate) const PATIENCE: Duration = Duration::from_mins(5);

/// Repeats a question until it has this answer.
pub(crate) async fn becomes<T: Debug + PartialEq>(
    expected: T,
    question: impl AsyncFn() -> Option<T>,
) {
    let (expected, mut last) = (Some(expected), None);
    let answered = async {
        while last != expected {
            tokio::time::sleep(Duration::from_millis(20)).await;
            last = question().await;
        }
    };
    drop(tokio::time::timeout(PATIENCE, answered).await);
    assert_eq!(last, expected);
}
