//! The settings of a [`ChildSpec`] that only the keyed actors of a cluster have.

use std::time::Duration;

use super::ChildSpec;
use crate::actor::Actor;

impl<A: Actor> ChildSpec<A> {
    /// Deletes the saved state of a keyed actor of `quorate-regions` when `lifetime` has passed
    /// since its last save. Nothing is deleted while the actor runs or a reminder waits. The
    /// idempotency keys of [requests](crate::Request::once) are kept for their full time, even if
    /// the state is deleted earlier.
    ///
    /// A cluster refuses this for singletons and supervised children. Outside of a cluster it does
    /// nothing.
    pub fn forget_after(mut self, lifetime: Duration) -> Self {
        self.custom().lifetime = Some(lifetime);
        self.start = self.start.followed_by(move |cx, _| {
            if let Some(durable) = cx.durable() {
                durable.set_lifetime(lifetime);
            }
        });
        self
    }

    /// Keeps a keyed actor of `quorate-regions` running for its whole idle time, also on a node
    /// that is short of memory. Use this for an actor with timers or unsaved state that must last.
    ///
    /// Other keyed actors may end early on such a node, as if their idle time were over. If no
    /// actor can be evicted, calls to further keys fail with [`Busy`](crate::CallError::Busy).
    pub fn never_evict(mut self) -> Self {
        self.custom().may_be_evicted = false;
        self
    }

    /// Returns the setting of [`forget_after`](Self::forget_after).
    #[doc(hidden)]
    pub fn lifetime(&self) -> Option<Duration> {
        self.custom.as_ref()?.lifetime
    }

    /// Returns false after [`never_evict`](Self::never_evict).
    #[doc(hidden)]
    pub fn may_be_evicted(&self) -> bool {
        self.custom.as_ref().is_none_or(|it| it.may_be_evicted)
    }
}
