//! [`SendByName`]: durable sends to registered names, in a chain that has borrowed the context.

use quorate::{Actor, ActorRef, Method, Name, Request, Saving};

use super::InCluster as _;

/// Gives a [`Saving`] methods that [send](Saving::send) to an actor by its name.
///
/// `cx.save(..)` borrows the context, so the same chain cannot call `cx.keyed(..)`. For a place or
/// a child, take the ref before the save.
///
/// ```
/// use quorate_regions::prelude::*;
///
/// static WALLETS: Name<Wallet> = Name::new("wallets");
///
/// #[actor]
/// pub struct Wallet(#[saved] i64);
///
/// #[actor]
/// impl Wallet {
///     pub async fn pay(&mut self, to: String, cx: &mut Context<Self>) -> Result<(), SaveError> {
///         self.0 -= 1;
///         cx.save(&self.0).send_to(WALLETS, &to, |wallet| wallet.add(1)).await
///     }
///
///     pub async fn add(&mut self, cents: i64, cx: &mut Context<Self>) -> Result<(), SaveError> {
///         self.0 += cents;
///         cx.save(&self.0).await
///     }
/// }
/// ```
pub trait SendByName: sealed::IsSaving + Sized {
    /// Saves a durable message for the keyed actor with this name and key.
    #[must_use = "a state is saved by `.await`"]
    fn send_to<B: Actor, M: Method<Actor = B>>(
        self,
        name: Name<B>,
        key: &str,
        message: impl FnOnce(&ActorRef<B>) -> Request<'_, M>,
    ) -> Self;

    /// Saves a durable message for the singleton with this name.
    #[must_use = "a state is saved by `.await`"]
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

    impl<A: quorate::Actor> IsSaving for quorate::Saving<'_, A> {}
}
