//! [`AnyActor`]: an actor and one of its messages, with the types of both erased.
//!
//! Each turn of an actor with a store runs its method through this trait, so that the code around
//! the method is compiled only once.

use super::creation::create;
use super::field::{AnyField, field_of};
use crate::actor::context::{AnyContext, Context};
use crate::actor::handler::{Handler, Hook};
use crate::actor::request::reply::Answerer;
use crate::actor::request::{Failure, MethodKind};
use crate::actor::system::System;
use crate::actor::{Actor, Value};
use crate::header::exit::ExitReason;
use crate::lease::fencing::FencingToken;
use crate::runtime::memory::pooled_future::PooledFuture;
use crate::storage::SavedMessage;

/// Decodes a saved message into the envelope of a cast.
pub(crate) type ReadMessage<A> =
    fn(&SavedMessage, &System) -> Result<<A as Actor>::Envelope, String>;

/// A type-erased actor with one message that bypasses the fast path of the message loop.
pub(crate) trait AnyActor: Send {
    fn cx(&mut self) -> AnyContext<'_>;

    /// Returns the `#[autosaved]` field, if there is one, together with the context.
    fn parts(&mut self) -> (Option<&mut dyn AnyField>, AnyContext<'_>);

    fn stop_with(&mut self, reason: ExitReason);

    /// Returns the kind of the message's method.
    fn kind(&self) -> MethodKind;

    /// Returns the incarnation together with its gate, the queue in which replies wait for saves.
    /// `None` if the actor has no gate.
    fn gated(&self) -> Option<Answerer>;

    /// Decodes a saved reminder as the message to run, or returns why this program cannot read it.
    fn read(&mut self, message: &SavedMessage) -> Result<(), String>;

    /// Runs the `#[init]` of an absent actor.
    fn create(&mut self) -> PooledFuture<'_, Result<(), ExitReason>>;

    /// Drops the message without running its method. Its caller gets `failure`.
    fn skip(&mut self, failure: Failure);

    /// Runs the message's method, or returns its future if it is async.
    fn begin(&mut self) -> Option<Handler<'_>>;

    fn begin_hook(&mut self, hook: Hook) -> PooledFuture<'_, ()>;
}

pub(super) struct TypedActor<'a, A: Actor> {
    pub(super) actor: &'a mut Value<A>,
    pub(super) cx: &'a mut Context<A>,
    /// `None` for a hook, and for a reminder until `AnyActor::read` has decoded it.
    pub(super) envelope: Option<A::Envelope>,
}

impl<A: Actor> AnyActor for TypedActor<'_, A> {
    fn cx(&mut self) -> AnyContext<'_> {
        self.cx.any()
    }

    fn parts(&mut self) -> (Option<&mut dyn AnyField>, AnyContext<'_>) {
        match self.actor {
            Ok(actor) => (field_of(actor), self.cx.any()),
            Err(_) => (None, self.cx.any()),
        }
    }

    fn stop_with(&mut self, reason: ExitReason) {
        self.cx.stop_with(reason);
    }

    fn kind(&self) -> MethodKind {
        match &self.envelope {
            Some(envelope) => A::kind(envelope),
            None => MethodKind::default(),
        }
    }

    fn gated(&self) -> Option<Answerer> {
        let pipeline = self.cx.gate()?;
        Some(Answerer(self.cx.cell().header_ref(), Some(pipeline)))
    }

    fn read(&mut self, message: &SavedMessage) -> Result<(), String> {
        let reader = self.cx.any().reminder_reader();
        let Some(read) = reader.downcast_ref::<ReadMessage<A>>() else {
            unreachable!("the load of the reminder has set its reader");
        };
        // This is a `match`, because `?` would make the compiler generate a further function for
        // each type of envelope.
        match read(message, self.cx.system()) {
            Ok(envelope) => {
                self.cx.set_caller(FencingToken::NONE);
                self.cx.header().set_handling(A::method_index(&envelope));
                self.envelope = Some(envelope);
                Ok(())
            }
            Err(why) => Err(why),
        }
    }

    fn create(&mut self) -> PooledFuture<'_, Result<(), ExitReason>> {
        if A::HAS_CREATE {
            return PooledFuture::new(create(self.actor, self.cx));
        }
        unreachable!("only an actor with `#[create]` methods can be absent")
    }

    fn skip(&mut self, failure: Failure) {
        if A::HAS_CREATE
            && let Some(mut envelope) = self.envelope.take()
        {
            A::port(&mut envelope).fail(failure);
        }
    }

    fn begin(&mut self) -> Option<Handler<'_>> {
        let Ok(actor) = self.actor else { return None };
        match self.envelope.take() {
            Some(envelope) if A::is_async(&envelope) => {
                return Some(actor.handle(envelope, self.cx));
            }
            Some(envelope) => actor.handle_now(envelope, self.cx),
            None => {}
        }
        None
    }

    fn begin_hook(&mut self, hook: Hook) -> PooledFuture<'_, ()> {
        hook.begin(self.actor, self.cx)
    }
}

impl dyn AnyActor + '_ {
    /// Returns whether the message must be refused, because its actor is not created.
    pub(super) fn is_not_found(&mut self) -> bool {
        self.kind().needs_state && self.cx().is_absent()
    }
}
