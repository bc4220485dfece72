//! Hides the type of a future from the code that runs it.

use std::pin::Pin;

/// Boxes a task that generic code spawns. Otherwise a program compiles about two hundred functions
/// of tokio once more for each of its actor types.
pub fn erased<T>(
    task: impl Future<Output = T> + Send + 'static,
) -> Pin<Box<dyn Future<Output = T> + Send>> {
    Box::pin(task)
}
