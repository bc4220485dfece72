//! Applies a [`Throttle`] to the calls through a redirected ref.
//!
//! Only *new calls* are counted and refused. A call is new unless an actor with a lease makes it,
//! or it is made within [`unthrottled`](crate::admission::unthrottled).
//!
//! The throttle counts three *classes* of calls separately: calls to an actor that has recently
//! refused one (`Hot`), calls to an actor that was not found yet (`Start`), and all others.

use std::sync::{Arc, OnceLock};

use tokio::time::Instant;

use super::RedirectTarget;
use crate::actor::Actor;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::refs::raw_ref::To;
use crate::admission::{CallClass, Throttle, is_unthrottled};
use crate::header::current;
use crate::runtime::lock::Mutex;

/// The permission to send a call, with the [`CallClass`] under which the throttle has counted the
/// call, if it has. The answer must be counted under the same class.
#[derive(Clone, Copy, Default)]
pub(crate) struct Passed(Option<CallClass>);

impl Throttle {
    /// Lets this throttle refuse new calls through a [redirected](ActorRef::redirected) ref. Does
    /// nothing for any other ref, or for a ref that already has a throttle.
    pub fn apply_to<A: Actor>(self: Arc<Self>, actor: &ActorRef<A>) {
        if let To::Redirected(target) = &ActorRef::raw(actor).to {
            target.throttle.set(self);
        }
    }
}

/// A ref without the type of its actor, so that [`RefThrottle`] is compiled only once.
pub(crate) trait Locatable {
    fn is_located(&self) -> bool;
}

impl<A: Actor> Locatable for RedirectTarget<A> {
    fn is_located(&self) -> bool {
        self.location.borrow().raw.is_some()
    }
}

/// The part of a redirected ref that throttles its calls, once [`Throttle::apply_to`] has set it.
#[derive(Clone, Default)]
pub(crate) struct RefThrottle(OnceLock<Arc<Applied>>);

/// A throttle as it applies to one actor. All copies of the actor's ref share it.
struct Applied {
    throttle: Arc<Throttle>,
    /// The time at which the actor has last refused a new call.
    refused_at: Mutex<Option<std::time::Instant>>,
}

impl RefThrottle {
    fn set(&self, throttle: Arc<Throttle>) {
        let refused_at = Mutex::default();
        self.0.get_or_init(|| {
            Arc::new(Applied {
                throttle,
                refused_at,
            })
        });
    }

    /// Asks whether a call may be sent. On `None`, the call must fail with `Busy`.
    #[inline]
    pub(crate) fn pass(&self, deadline: Instant, to: &dyn Locatable) -> Option<Passed> {
        let Some(applied) = self.counting() else {
            return Some(Passed(None));
        };
        let (now, class) = applied.class(to.is_located());
        let passes = applied.throttle.passes(now, class, deadline.into_std());
        passes.then_some(Passed(Some(class)))
    }

    /// Notes that a call has got a reply.
    #[inline]
    pub(crate) fn note_answer(&self, call: Passed) {
        if let Some(applied) = self.counting() {
            let class = call.0.unwrap_or_else(|| applied.class(true).1);
            applied.throttle.note_answer(class);
        }
    }

    /// Notes that the actor's node has answered a call with `Busy`.
    #[cold]
    pub(crate) fn note_refusal(&self, call: Passed, deadline: Instant, to: &dyn Locatable) {
        if let Some(applied) = self.0.get().filter(|_| is_new_call()) {
            // Once an actor has refused a call, its further refusals count as `Hot`, whatever class
            // their calls had when they were sent. Otherwise the many calls under way to one
            // flooded actor would throttle the calls to other actors that share the throttle.
            let (now, class) = match applied.class(to.is_located()) {
                (now, CallClass::Hot) => (now, CallClass::Hot),
                (now, class) => (now, call.0.unwrap_or(class)),
            };
            applied
                .throttle
                .note_refusal(now, class, deadline.into_std());
            *applied.refused_at.lock() = Some(now);
        }
    }

    /// Returns the throttle if it is counting calls, and the caller makes a new call.
    #[inline]
    fn counting(&self) -> Option<&Applied> {
        let applied = self.0.get()?;
        (applied.throttle.is_counting() && is_new_call()).then_some(applied)
    }
}

impl Applied {
    /// Returns the present time, and the class of a call that begins then.
    #[cold]
    fn class(&self, is_located: bool) -> (std::time::Instant, CallClass) {
        let now = Instant::now().into_std();
        (now, CallClass::of(now, *self.refused_at.lock(), is_located))
    }
}

fn is_new_call() -> bool {
    !current::has_lease() && !is_unthrottled()
}
