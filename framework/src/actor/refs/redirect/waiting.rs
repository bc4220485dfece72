//! Waits for the next location of a redirected ref. An overloaded node may refuse to start the
//! actor, which ends the wait of new calls.

use std::pin::Pin;
use std::sync::Arc;

use tokio::time::Instant;

use super::{Located, RedirectTarget, Redirector};
use crate::actor::Actor;
use crate::actor::refs::raw_ref::RawRef;
use crate::actor::request::Refusal;
use crate::admission::{RetryBudget, SHORT_WAIT, has_short_wait};
use crate::header::current;

/// The wait of a call for its next location, and the version of that location.
pub(crate) type Locating<A> =
    Pin<Box<dyn Future<Output = Result<(Option<RawRef<A>>, u64), Refusal>> + Send>>;

/// The message that waits for a location.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Waiter {
    Cast,
    /// A call from an actor with a lease. It continues work that has begun, so the called actor is
    /// started under any load.
    Begun,
    /// A call that [admission](crate::admission) refuses unless its actor can start by this time.
    New(Instant),
}

impl Waiter {
    /// Returns the waiter for a call that the present code makes.
    pub(crate) fn of_call(deadline: Instant) -> Self {
        if current::has_lease() {
            Self::Begun
        } else if has_short_wait() {
            Self::New(deadline.min(Instant::now() + SHORT_WAIT))
        } else {
            Self::New(deadline)
        }
    }

    fn deadline(self) -> Option<Instant> {
        match self {
            Self::New(deadline) => Some(deadline),
            Self::Cast | Self::Begun => None,
        }
    }
}

impl<A: Actor> Located<A> {
    /// Returns the location at the end of a wait, with its version.
    pub(crate) fn into_found(self) -> Result<(RawRef<A>, u64), Refusal> {
        match self.raw {
            Some(at) => Ok((at, self.version)),
            None => Err(self.failure.unwrap_or(Refusal::Busy)),
        }
    }
}

impl<A: Actor> RedirectTarget<A> {
    /// Waits for the [next](Self::next) location of a call, which must not overtake held casts.
    pub(crate) async fn next_for_call(self: Arc<Self>, after: u64, call: Waiter) -> Located<A> {
        if let Some(casts) = self.held_casts.get() {
            casts.flushed().await;
        }
        self.next(after, call).await
    }

    /// Returns [`next_for_call`](Self::next_for_call) in a box. A call that `is_forwarded` has a
    /// place among the held casts, and does not wait for them again.
    pub(crate) fn locating(
        self: &Arc<Self>,
        after: u64,
        deadline: Instant,
        is_forwarded: bool,
    ) -> Locating<A> {
        (self.locating)(Arc::clone(self), after, deadline, is_forwarded)
    }

    pub(super) fn boxed_wait(
        self: Arc<Self>,
        after: u64,
        deadline: Instant,
        is_forwarded: bool,
    ) -> Locating<A> {
        Box::pin(async move {
            let call = Waiter::of_call(deadline);
            let located = if is_forwarded {
                self.next(after, call).await
            } else {
                self.next_for_call(after, call).await
            };
            located
                .into_found()
                .map(|(at, version)| (Some(at), version))
        })
    }

    /// Waits for a location that is newer than the present one, or for a failure. A ref that cannot
    /// look for its actor gets its present location again, because the actor may restart there.
    pub(crate) async fn look_again(self: &Arc<Self>) -> Located<A> {
        let known = (self.locate.as_ref()).map_or(0, |_| self.location.borrow().version);
        self.next(known, Waiter::Cast).await
    }

    /// Returns the budget for the retries of refused calls.
    pub(crate) fn retries(&self) -> &RetryBudget {
        self.retries.get_or_init(Arc::default)
    }

    /// Waits for a location with a higher version than `after`, or for a failure. The result has
    /// neither if the waiter was refused.
    fn next(
        self: &Arc<Self>,
        after: u64,
        waiter: Waiter,
    ) -> impl Future<Output = Located<A>> + Send + use<A> {
        let mut locations = self.location.subscribe();
        let cell = Arc::clone(self);
        let (first, refusals) = {
            let located = locations.borrow();
            (located.version, located.refusals)
        };
        async move {
            loop {
                let mut located = locations.borrow_and_update().clone();
                let least = cell.least_epoch();
                let is_found = || located.early.is_none() && located.is_next(after, least);
                located.raw = if waiter == Waiter::Cast {
                    located.raw.clone().filter(|_| is_found())
                } else {
                    located.for_call(after, least).cloned()
                };
                located.failure.take_if(|_| located.version <= first);
                let is_refused = waiter.deadline().is_some() && located.refusals != refusals;
                if located.raw.is_some() || located.failure.is_some() || is_refused {
                    return located;
                }
                if let Some(locate) = &cell.locate {
                    locate(Redirector(Arc::clone(&cell), waiter.deadline()));
                }
                if locations.changed().await.is_err() {
                    // Unreachable: `cell` keeps the sending half alive.
                    drop(cell);
                    return std::future::pending().await;
                }
            }
        }
    }
}

#[doc(hidden)]
impl<A: Actor> Redirector<A> {
    /// Returns the deadline of the call that has [asked](crate::ActorRef::located_by) for the
    /// location with this redirector. `None` if the message that has asked must not be refused.
    pub fn new_call_deadline(&self) -> Option<Instant> {
        self.1
    }

    /// Fails the waiting calls that admission may refuse with [`Busy`](crate::CallError::Busy).
    /// Other waiting messages ask for the location again.
    pub fn refuse_new_calls(&self) {
        (self.0.location).send_modify(|it| it.refusals = it.refusals.wrapping_add(1));
    }

    /// Lets refused calls take their retries from a budget that other refs use too.
    pub fn share_retries(&self, budget: &Arc<RetryBudget>) {
        self.0.retries.get_or_init(|| Arc::clone(budget));
    }
}
