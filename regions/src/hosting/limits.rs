//! The bounds on the work that the shards of a node do without a call, so that calls go on.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::store::Task;

/// The most keys that a node wakes for a reminder, or deletes for their age, at once.
const AGENDA_KEYS_MAX: usize = 64;
/// The most such keys in a second, for each core. One takes about half a millisecond of all its
/// nodes together, so calls keep most of the processor.
const AGENDA_KEYS_A_SECOND: u32 = 250;
/// The most keys that a node copies or deletes at once for moves between stores.
const MOVING_KEYS_MAX: usize = 128;
/// The most actors that stay awake after a reminder although they were never called.
const WOKEN_MAX: usize = 1_024;

/// The limits that all shards of a node share.
pub(crate) struct BackgroundLimits {
    agendas: Semaphore,
    /// The least time between two keys of the agendas, and the time of the last one.
    pace: (Duration, Mutex<Instant>),
    pub(super) moves: Semaphore,
    /// The tasks that would stop the woken actors, oldest first.
    woken: Mutex<VecDeque<Task<()>>>,
}

impl BackgroundLimits {
    /// Runs the work for one key of an agenda, when its turn has come.
    pub(super) async fn in_turn<T>(&self, work: impl Future<Output = T>) -> T {
        let _permit = self.agendas.acquire().await;
        let (interval, last) = &self.pace;
        let turn = {
            let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
            *last = Instant::now().max(*last + *interval);
            *last
        };
        tokio::time::sleep_until(turn).await;
        work.await
    }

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
        let cores = std::thread::available_parallelism().map_or(1, |it| it.get() as u32);
        let interval = Duration::from_secs(1) / (AGENDA_KEYS_A_SECOND * cores);
        Self {
            agendas: Semaphore::new(AGENDA_KEYS_MAX),
            pace: (interval, Mutex::new(Instant::now())),
            moves: Semaphore::new(MOVING_KEYS_MAX),
            woken: Mutex::default(),
        }
    }
}
