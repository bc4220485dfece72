//! [`Log`]: entries that the tested actors write, in order.

use std::fmt;
use std::sync::Arc;

use crate::runtime::lock::Mutex;

/// The greatest number of entries in a [`Log`]. A test that writes more is probably in a loop.
pub const LOG_MAX: usize = 1 << 20;

/// A list that the tested actors write to in their handlers, starts and ends, and that the test
/// reads.
///
/// Use it for everything that does not show in the messages to a [`Probe`](super::Probe). Writing
/// takes no virtual time, and never waits. Clones share one list.
///
/// ```
/// use quorate::prelude::*;
/// use quorate::testing::{self, Log};
///
/// /// Rings every hour.
/// #[actor]
/// pub struct Bell {
///     log: Log,
/// }
///
/// #[actor(local)]
/// impl Bell {
///     #[init]
///     fn new(log: Log) -> Self {
///         Self { log }
///     }
///
///     #[tick(every = "1h")]
///     fn ring(&mut self) {
///         self.log.add("rang");
///     }
///
///     #[stopped]
///     fn stopped(&mut self, reason: &ExitReason) {
///         self.log.add(reason.to_string());
///     }
/// }
///
/// testing::run(async {
///     let (system, log) = (System::new("test"), Log::default());
///     system.spawn(Bell::spec(log.clone())).await.unwrap();
///     testing::advance(Duration::from_mins(150)).await;
///     assert_eq!(log.take(), ["rang", "rang"]);
///     system.shutdown().await.unwrap();
///     assert_eq!(log.all(), ["was shut down"]);
/// });
/// ```
pub struct Log<T = String>(Arc<Mutex<Vec<T>>>);

impl<T> Log<T> {
    /// Adds one entry.
    ///
    /// # Panics
    /// When the log has [`LOG_MAX`] entries.
    pub fn add(&self, entry: impl Into<T>) {
        let entry = entry.into();
        let mut entries = self.0.lock();
        assert!(
            entries.len() < LOG_MAX,
            "a log has {LOG_MAX} entries already"
        );
        entries.push(entry);
    }

    /// Returns all entries since the last [`take`](Self::take), and keeps them.
    pub fn all(&self) -> Vec<T>
    where
        T: Clone,
    {
        self.0.lock().clone()
    }

    /// Removes and returns all entries.
    pub fn take(&self) -> Vec<T> {
        std::mem::take(&mut *self.0.lock())
    }
}

impl<T> Clone for Log<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Default for Log<T> {
    fn default() -> Self {
        Self(Arc::default())
    }
}

impl<T: fmt::Debug> fmt::Debug for Log<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.0.lock().iter()).finish()
    }
}
