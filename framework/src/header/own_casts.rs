//! The casts of an actor that are still [held](crate::actor::refs::held_casts) in their refs. The
//! end of the actor waits for them in two cases:
//!
//! - The actor has a monitor, whose `Down` must not overtake the casts.
//! - The actor was told to shut down. The receivers would reject its casts as soon as they have
//!   heard from the next holder of its lease.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};

use super::{Header, current};
use crate::mutations::ActorMutation;
use crate::runtime::erased::BoxFuture;

/// The longest wait of an ending actor, counted from its newest held cast. The wait needs a limit,
/// because the receiver may be in a lost region, or may be the next instance of this very actor.
const AWAITED_FOR: Duration = Duration::from_secs(2);

/// A channel with one receiver for each held cast. Its value is the time of the newest one.
pub(super) type OwnCasts = watch::Sender<Instant>;

/// Counts as a held cast of an actor until it is dropped.
pub(crate) type OwnCastGuard = watch::Receiver<Instant>;

/// Notes that a cast of the running actor is held. `None` outside of an actor.
pub(crate) fn note_held() -> Option<OwnCastGuard> {
    let (sender, now) = (current::get()?, Instant::now());
    let casts = (sender.header().rare().own_casts).get_or_init(|| OwnCasts::new(now));
    casts.send_replace(now);
    Some(casts.subscribe())
}

impl Header {
    /// Returns whether the end of this actor must wait for [its casts](Self::own_casts_sent).
    #[inline]
    pub(crate) fn awaits_own_casts(&self) -> bool {
        let casts = self.rare.get().and_then(|it| it.own_casts.get());
        casts.is_some_and(|it| !it.is_closed() && self.has_reason_to_wait())
    }

    #[cold]
    fn has_reason_to_wait(&self) -> bool {
        (self.signals.has_shutdown() || self.has_monitor())
            && !ActorMutation::EndsBeforeOwnCasts.is_planted()
    }

    /// Waits until the held casts of this actor are sent or given up, for a limited time.
    pub(crate) fn own_casts_sent(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if let Some(casts) = self.rare().own_casts.get() {
                let deadline = *casts.borrow() + AWAITED_FOR;
                let _ = timeout_at(deadline, casts.closed()).await;
            }
        })
    }
}
