//! The methods by which a program of 0.1.4 saves by hand. No type has the trait that one of them
//! demands, so each use is a compile error that says what to write.

use crate::actor::Actor;
use crate::actor::context::Context;
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::refs::names::Name;
use crate::actor::request::{Method, Request};
use crate::durable::Saving;
use crate::storage::SaveError;

#[diagnostic::on_unimplemented(
    message = "`save_with_reply` is removed, because each turn saves its field and its reply",
    label = "delete this call, and end its other changes with `.stage()`"
)]
pub trait HasSaveWithReply {}

#[diagnostic::on_unimplemented(
    message = "`flush` is removed, because `cx.save` waits for the write",
    label = "write `cx.save(&self.field).await`"
)]
pub trait HasFlush {}

#[diagnostic::on_unimplemented(
    message = "`done` is removed, because a reminder ends with the write of its turn",
    label = "delete this call"
)]
pub trait HasDone {}

#[diagnostic::on_unimplemented(
    message = "the `send_to` methods are removed, because `cx.send` takes any receiver",
    label = "write `cx.send(cx.keyed(NAME).get(key).method(..)).stage()`",
    note = "other receivers are `cx.keyed(NAME).at(place).get(key)`, `cx.singleton(NAME)` and `cx.singleton_at(NAME, ..)`"
)]
pub trait HasSendTo {}

#[doc(hidden)]
impl<A: Actor> Context<A> {
    pub fn save_with_reply<S>(&mut self, _: &S) -> Saving<'_, A>
    where
        A: HasSaveWithReply,
    {
        Saving::new(self, Vec::new())
    }

    pub fn flush(&mut self) -> std::future::Ready<Result<(), SaveError>>
    where
        A: HasFlush,
    {
        std::future::ready(Ok(()))
    }
}

#[doc(hidden)]
#[allow(clippy::return_self_not_must_use, reason = "`Saving` has `must_use`")]
impl<A: Actor> Saving<'_, A> {
    pub fn done(self) -> Self
    where
        A: HasDone,
    {
        self
    }

    pub fn send_to<B: Actor, M: Method<Actor = B>>(
        self,
        _: Name<B>,
        _: &str,
        _: impl FnOnce(&ActorRef<B>) -> Request<'_, M>,
    ) -> Self
    where
        A: HasSendTo,
    {
        self
    }

    pub fn send_to_at<B: Actor, M: Method<Actor = B>>(
        self,
        _: Name<B>,
        _: &str,
        _: &str,
        _: impl FnOnce(&ActorRef<B>) -> Request<'_, M>,
    ) -> Self
    where
        A: HasSendTo,
    {
        self
    }

    pub fn send_to_singleton<B: Actor, M: Method<Actor = B>>(
        self,
        _: Name<B>,
        _: impl FnOnce(&ActorRef<B>) -> Request<'_, M>,
    ) -> Self
    where
        A: HasSendTo,
    {
        self
    }

    pub fn send_to_singleton_at<B: Actor, M: Method<Actor = B>>(
        self,
        _: Name<B>,
        _: &str,
        _: impl FnOnce(&ActorRef<B>) -> Request<'_, M>,
    ) -> Self
    where
        A: HasSendTo,
    {
        self
    }
}
