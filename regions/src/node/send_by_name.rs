//! [`SendByName`]: durable sends to registered names, for use in a `cx.save(..)` chain, which has
//! already borrowed the context.

use quorate::durable::Saving;
use quorate::sending::Method;
use quorate::{Actor, ActorRef, Name, Request};

use super::InCluster as _;

/// Gives a [`Saving`] methods that [send](Saving::send) to an actor by its name.
///
/// An actor with an `#[autosaved]` field needs none of them, because it can take the receiver's ref
/// from its context:
///
/// ```
/// use quorate_regions::prelude::*;
///
/// static WALLETS: Name<Wallet> = Name::new("wallets");
///
/// #[actor]
/// pub struct Wallet(#[autosaved] i64);
///
/// #[actor]
/// impl Wallet {
///     pub fn pay(&mut self, to: String, cents: i64, cx: &mut Context<Self>) {
///         self.0 -= cents;
///         cx.send(cx.keyed(WALLETS).get(&to).credit(cents)).stage();
///     }
///
///     pub fn credit(&mut self, cents: i64) {
///         self.0 += cents;
///     }
/// }
/// ```
///
/// When an actor saves by hand, `cx.save(..)` borrows the context, so the same chain cannot call
/// `cx.keyed(..)`. Write `cx.save(&self.0).send_to(WALLETS, &to, |it| it.credit(cents))` instead.
/// To send to a child, or to pass `cx.me()` as an argument, take the ref before the save.
///
/// A regional name has a separate actor for each key in each region, and `send_to` reaches the
/// actor in the region where the sender happens to run. A global actor may run in different
/// regions, so it should name the region with `send_to_at`. The log warns if it does not.
pub trait SendByName: sealed::IsSaving + Sized {
    /// Saves a durable message for the keyed actor with this name and key.
    #[must_use = "nothing is sent without `.stage()`, or `.await` if the actor saves by hand"]
    fn send_to<B: Actor, M: Method<Actor = B>>(
        self,
        name: Name<B>,
        key: &str,
        message: impl FnOnce(&ActorRef<B>) -> Request<'_, M>,
    ) -> Self;

    /// Saves a durable message like [`send_to`](Self::send_to), for the actor
    /// [`at`](crate::keyed::KeyedActors::at) a place or in a region.
    #[must_use = "nothing is sent without `.stage()`, or `.await` if the actor saves by hand"]
    fn send_to_at<B: Actor, M: Method<Actor = B>>(
        self,
        name: Name<B>,
        place: &str,
        key: &str,
        message: impl FnOnce(&ActorRef<B>) -> Request<'_, M>,
    ) -> Self;

    /// Saves a durable message like [`send_to_singleton`](Self::send_to_singleton), for the
    /// instance of a regional singleton in `region`.
    #[must_use = "nothing is sent without `.stage()`, or `.await` if the actor saves by hand"]
    fn send_to_singleton_at<B: Actor, M: Method<Actor = B>>(
        self,
        name: Name<B>,
        region: &str,
        message: impl FnOnce(&ActorRef<B>) -> Request<'_, M>,
    ) -> Self;

    /// Saves a durable message for the singleton with this name.
    #[must_use = "nothing is sent without `.stage()`, or `.await` if the actor saves by hand"]
    fn send_to_singleton<B: Actor, M: Method<Actor = B>>(
        self,
        name: Name<B>,
        message: impl FnOnce(&ActorRef<B>) -> Request<'_, M>,
    ) -> Self;
}

impl<A: Actor> SendByName for Saving<'_, A> {
    fn send_to<B: Actor, M: Method<Actor = B>>(
        self,
        name: Name<B>,
        key: &str,
        message: impl FnOnce(&ActorRef<B>) -> Request<'_, M>,
    ) -> Self {
        let receiver = self.system().keyed(name).get(key);
        self.send(message(&receiver))
    }

    fn send_to_at<B: Actor, M: Method<Actor = B>>(
        self,
        name: Name<B>,
        place: &str,
        key: &str,
        message: impl FnOnce(&ActorRef<B>) -> Request<'_, M>,
    ) -> Self {
        let receiver = self.system().keyed(name).at(place).get(key);
        self.send(message(&receiver))
    }

    fn send_to_singleton_at<B: Actor, M: Method<Actor = B>>(
        self,
        name: Name<B>,
        region: &str,
        message: impl FnOnce(&ActorRef<B>) -> Request<'_, M>,
    ) -> Self {
        let receiver = self.system().singleton_at(name, region);
        self.send(message(&receiver))
    }

    fn send_to_singleton<B: Actor, M: Method<Actor = B>>(
        self,
        name: Name<B>,
        message: impl FnOnce(&ActorRef<B>) -> Request<'_, M>,
    ) -> Self {
        let receiver = self.system().singleton(name);
        self.send(message(&receiver))
    }
}

mod sealed {
    pub trait IsSaving {}

    impl<A: quorate::Actor> IsSaving for quorate::durable::Saving<'_, A> {}
}
