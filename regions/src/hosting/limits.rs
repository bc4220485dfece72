//! The bounds on the work that the shards of a node do without a call, so that calls go on.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

use tokio::sync::Semaphore;

use super::store::Task;

/// The most keys that a node wakes for a reminder, or deletes for their age, at once.
const AGENDA_KEYS_MAX: usize = 64;
/// The most keys that a node copies or deletes at once for moves between stores.
const MOVING_KEYS_MAX: usize = 128;
/// The most actors that stay awake after a reminder although they were never called.
const WOKEN_MAX: usize = 1_024;

/// The limits that all shards of a node share.
pub(crate) struct BackgroundLimits {
    pub(super) agendas: Semaphore,
    pub(super) moves: Semaphore,
    /// The tasks that would stop the woken actors, oldest first.
    woken: Mutex<VecDeque<Task<()>>>,
}

impl BackgroundLimits {
    /// Counts a woken actor, which `stop` ends. Ends the oldest one if there are too many.
    pub(super) fn add_woken(&self, stop: Task<()>) {
        let mut woken = self.woken.lock().unwrap_or_else(PoisonError::into_inner);
        woken.push_back(stop);
        if woken.len() > WOKEN_MAX
            && let Some(oldest) = woken.pop_front()
        {
            tokio::spawn(oldest);
        }
    }
}

impl Default for BackgroundLimits {
    fn default() -> Self {
        Self {
            agendas: Semaphore::new(AGENDA_KEYS_MAX),
            moves: Semaphore::new(MOVING_KEYS_MAX),
            woken: Mutex::default(),
        }
    }
}
