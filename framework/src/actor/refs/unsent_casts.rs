//! [`UnsentCasts`]: lets a node that leaves wait for the [held casts](super::held_casts) of all its
//! refs, because they were accepted and would otherwise end with its process.

use tokio::sync::watch;

use crate::actor::system::System;
use crate::runtime::lock::Mutex;

/// The guard of one held cast. It is dropped when the cast is sent or given up.
pub(super) type HeldCastGuard = watch::Receiver<()>;

/// The casts that were held since the last wait began. Later casts get a new channel, so a steady
/// sender cannot prolong a wait.
#[derive(Default)]
pub(crate) struct UnsentCasts(Mutex<watch::Sender<()>>);

impl UnsentCasts {
    pub(super) fn add(&self) -> HeldCastGuard {
        self.0.lock().subscribe()
    }
}

/// Waits until the casts that the system's refs hold at present are sent or given up. A cast that
/// an earlier wait has given up on does not count.
pub async fn held_casts_sent(system: &System) {
    let held = std::mem::take(&mut *system.unsent_casts().0.lock());
    held.closed().await;
}
