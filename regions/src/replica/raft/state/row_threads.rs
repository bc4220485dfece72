//! The threads for one kind of work on rows, which blocks. Each starts when it is first needed.
//!
//! The allocator keeps the peak memory of each thread. In a shared pool, changed rows and cached
//! pages would in time take their memory once for each thread of the pool.

use std::io;
use std::time::Duration;

use quorate::host::{is_simulated, spawn_disk_work};
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

/// The time for which a thread waits for work. Its successor would get other memory.
const KEEP_ALIVE: Duration = Duration::from_hours(24);

pub(super) struct RowThreads(Option<Runtime>);

impl RowThreads {
    pub(super) fn new(name: &str, count: usize) -> io::Result<Self> {
        let runtime = Builder::new_current_thread()
            .max_blocking_threads(count)
            .thread_keep_alive(KEEP_ALIVE)
            .thread_name(name)
            .build()?;
        Ok(Self(Some(runtime)))
    }

    pub(super) fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> JoinHandle<T> {
        if is_simulated() {
            return spawn_disk_work(work);
        }
        let runtime = self.0.as_ref().expect("only the drop takes the runtime");
        runtime.spawn_blocking(Box::new(work) as Box<dyn FnOnce() -> T + Send>)
    }
}

impl Drop for RowThreads {
    fn drop(&mut self) {
        // A plain drop would block, which tokio forbids in a task.
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}
