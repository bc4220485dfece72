//! Hides the type of a future from the code that runs it.

use std::pin::Pin;

/// Boxes a task before it is spawned. Otherwise about a hundred functions of tokio are compiled
/// once more for each type of future.
pub fn erased<T>(
    task: impl Future<Output = T> + Send + 'static,
) -> Pin<Box<dyn Future<Output = T> + Send>> {
    Box::pin(task)
}

pub(crate) type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;
