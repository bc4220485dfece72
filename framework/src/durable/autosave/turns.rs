//! Runs the methods, the reminders and the hooks of an actor with a store, each with its one write.
//! The message loop reaches all of this through the methods of [`Context`] here.

use std::future::poll_fn;
use std::sync::Arc;

use super::settle::settle;
use super::{FieldOrigin, OpenTurn, RequestKind};
use crate::actor::context::{AnyContext, Context};
use crate::actor::handler::Hook;
use crate::actor::request::{CallError, Failure};
use crate::actor::{Actor, Value, outputs};
use crate::durable::any_actor::{AnyActor, TypedActor};
use crate::durable::once::{self, OnceDelivery};
use crate::durable::reminders;
use crate::header::exit::ExitReason;
use crate::header::panics;
use crate::metrics;
use crate::mutations::ActorMutation;
use crate::runtime::memory::pooled_future::PooledFuture;
use crate::storage::SaveError;

/// The cause of a turn.
enum Cause {
    Call,
    Cast,
    /// A call with an idempotency key, or a durable message.
    Attempt(Arc<OnceDelivery>),
    Reminder,
    Hook(Hook),
}

impl<A: Actor> Context<A> {
    /// Returns whether a plain call or cast must run as a [transaction](Self::transaction). In an
    /// actor without a state, most methods cannot save anything, and stay on the fast path.
    #[inline(always)]
    pub(crate) fn is_transaction(&self, envelope: &A::Envelope) -> bool {
        A::IS_AUTOSAVED || (A::kind(envelope).may_stage && self.has_store())
    }

    /// Returns the turn of a message.
    pub(crate) fn transaction<'a>(
        &'a mut self,
        actor: &'a mut Value<A>,
        mut envelope: A::Envelope,
        once: Option<Arc<OnceDelivery>>,
    ) -> PooledFuture<'a, ()> {
        let cause = match once {
            Some(call) => Cause::Attempt(call),
            None if A::port(&mut envelope).is_call() => Cause::Call,
            None => Cause::Cast,
        };
        self.begin_turn(actor, Some(envelope), cause)
    }

    /// Returns the turn that follows when the timer of the reminders has fired.
    pub(crate) fn reminder_turn<'a>(&'a mut self, actor: &'a mut Value<A>) -> PooledFuture<'a, ()> {
        self.begin_turn(actor, None, Cause::Reminder)
    }

    /// Returns the turn of a hook, of an actor with or without a store.
    pub(crate) fn hook_turn<'a>(
        &'a mut self,
        actor: &'a mut Value<A>,
        hook: Hook,
    ) -> PooledFuture<'a, ()> {
        if self.has_store() {
            return self.begin_turn(actor, None, Cause::Hook(hook));
        }
        hook.begin(actor, self)
    }

    /// Returns the turn of `#[stopped]`, which saves only after an orderly end (G16), and never
    /// brings back a state that was deleted.
    pub(crate) fn stopped_turn<'a>(
        &'a mut self,
        actor: &'a mut Value<A>,
        reason: &ExitReason,
    ) -> PooledFuture<'a, ()> {
        if A::HAS_CREATE && self.any().was_never_created() {
            return PooledFuture::new(std::future::ready(()));
        }
        if self.any().may_save_at_end(reason) {
            self.start_writer();
        } else if let Some(durable) = self.durable() {
            let state = durable.state_before_turn().cloned();
            if let (Some(field), Ok(actor)) = (A::SAVED_FIELD, &mut *actor) {
                // If this fails, the hook sees the field as the last method has left it.
                drop((field.load)(actor, self.system(), state));
            }
            self.any().end_saves();
        }
        self.hook_turn(actor, Hook::Stopped(reason.clone()))
    }

    fn begin_turn<'a>(
        &'a mut self,
        actor: &'a mut Value<A>,
        envelope: Option<A::Envelope>,
        cause: Cause,
    ) -> PooledFuture<'a, ()> {
        let mut actor = TypedActor {
            actor,
            cx: self,
            envelope,
        };
        PooledFuture::new(async move { run(&mut actor, cause).await })
    }
}

impl AnyContext<'_> {
    /// Returns whether the actor's value, if it has one, is left over from an undone creation.
    fn was_never_created(&mut self) -> bool {
        self.durable().is_some_and(|it| {
            it.is_absent() && !matches!(it.autosave().origin, FieldOrigin::Forgotten)
        })
    }

    /// Tells the gate if the message comes again after any failure of its turn. A durable call does
    /// not, because an `Err` is its reply.
    fn note_if_repeated(&mut self) {
        if let Some(durable) = self.durable()
            && durable.turn().facts.delivery.is_saved_message()
            && durable.autosave().call.is_none()
        {
            durable.pipeline().inspect(|it| it.note_repeated());
        }
    }

    fn may_save_at_end(&mut self, reason: &ExitReason) -> bool {
        let is_orderly = reason.is_expected() || ActorMutation::SavesAfterFailure.is_planted();
        // With an open receipt, the state may contain the changes of a request whose idempotency
        // key is not saved. Saving them now would let a repetition of the request apply them twice.
        self.durable().is_some_and(|it| {
            is_orderly
                && !matches!(it.autosave().origin, FieldOrigin::Forgotten)
                && !it.turn().facts.is_spoilt()
                && !it.receipts().is_open()
        })
    }

    /// Waits until all earlier saves are confirmed, and their outputs have left (G1). Returns false
    /// if a save has failed, so that the actor is reinitialised instead of beginning a turn.
    async fn await_empty_gate(&mut self) -> bool {
        let Some(pipeline) = self.gate().filter(|it| !it.may_begin(false)) else {
            return true;
        };
        metrics::waited_for_gate(self.header().type_name(), metrics::HOOK);
        pipeline.ready(false).await.is_ok()
    }
}

/// Notes that the running hook takes `&self`, and so cannot change the field.
#[inline]
pub fn note_shared_hook<A: Actor>(cx: &mut Context<A>) {
    if A::IS_AUTOSAVED
        && let Some(durable) = cx.durable()
    {
        durable.autosave().turn.is_mut = false;
        durable.pipeline().inspect(|it| it.note_shared());
    }
}

async fn run(actor: &mut dyn AnyActor, cause: Cause) {
    let is_mut = actor.kind().is_mut;
    match cause {
        Cause::Call | Cause::Cast => {
            let has_forgotten = actor.cx().durable().is_some_and(|it| it.has_forgotten);
            let request = match cause {
                Cause::Call => Some(RequestKind::Call),
                _ => (!has_forgotten).then_some(RequestKind::Cast),
            };
            in_gate(actor, is_mut, |it| PooledFuture::new(plain(it, request))).await;
        }
        Cause::Attempt(call) => {
            in_gate(actor, is_mut, |it| PooledFuture::new(once::serve(it, call))).await;
        }
        Cause::Reminder => {
            if actor.cx().await_empty_gate().await {
                PooledFuture::new(reminders::serve(actor)).await;
            }
        }
        Cause::Hook(hook) => PooledFuture::new(serve_hook(actor, hook)).await,
    }
}

/// Runs a turn so that its outputs pass the actor's gate. `is_mut` says that it has `&mut self`.
pub(in crate::durable) async fn in_gate(
    actor: &mut dyn AnyActor,
    is_mut: bool,
    turn: impl for<'a> FnOnce(&'a mut dyn AnyActor) -> PooledFuture<'a, ()>,
) {
    let Some(pipeline) = actor.cx().gate() else {
        return turn(actor).await;
    };
    let has_field = actor.cx().autosave().is_some_and(|it| it.has_field);
    outputs::run(pipeline, has_field.then_some(is_mut), turn(actor)).await;
    if !has_field {
        // The next turn of an actor without a state may bypass the gate, so it must be empty (G1).
        actor.cx().await_writes().await;
    }
}

/// Runs the method of the actor's message, and then stages its changes or undoes them.
pub(in crate::durable) async fn run_message(
    actor: &mut dyn AnyActor,
    request: Option<RequestKind>,
) {
    let is_mut = actor.kind().is_mut;
    open_turn(actor, is_mut, request);
    actor.cx().note_if_repeated();
    if actor.cx().is_absent() {
        match actor.create().await {
            // The turn can only now learn the address of the field.
            Ok(()) => open_turn(actor, is_mut, request),
            Err(reason) => {
                actor.stop_with(reason.clone());
                actor.skip(Failure::Lost(CallError::Exited(reason)));
            }
        }
    }
    if let Some(handler) = actor.begin() {
        handler.0.await;
    }
    settle(actor);
}

fn open_turn(actor: &mut dyn AnyActor, is_mut: bool, request: Option<RequestKind>) {
    let (field, mut cx) = actor.parts();
    if let Some(autosave) = cx.autosave() {
        autosave.turn = OpenTurn {
            is_mut,
            request,
            field_address: field.map(|it| it.address()),
            ..OpenTurn::default()
        };
    }
}

async fn plain(actor: &mut dyn AnyActor, request: Option<RequestKind>) {
    run_message(actor, request).await;
    // The error can be ignored here, because the gate reports a failed write to the callers.
    drop(actor.cx().write_turn().await);
}

async fn serve_hook(actor: &mut dyn AnyActor, hook: Hook) {
    // Skip the hook if the state was deleted, because the hook belongs to that state, like the
    // actor's monitors and tasks.
    let is_deleted = actor.cx().autosave().is_some_and(|it| it.is_stale) || actor.cx().is_absent();
    if is_deleted || !actor.cx().await_empty_gate().await {
        return;
    }
    let is_last = matches!(hook, Hook::Stopped(_));
    let mut turn = PooledFuture::new(in_gate(actor, true, |it| {
        PooledFuture::new(run_hook(it, hook))
    }));
    if !is_last {
        return turn.await;
    }
    // Nothing waits for the gate after `#[stopped]`, so a panic must not leave a checkpoint behind.
    let ended = poll_fn(|task| panics::poll_caught(turn.as_mut(), task)).await;
    drop(turn);
    actor.cx().await_writes().await;
    ended.unwrap_or_else(|panic| panics::pass_on(panic));
}

async fn run_hook(actor: &mut dyn AnyActor, hook: Hook) {
    open_turn(actor, true, None);
    actor.begin_hook(hook).await;
    let mut refusal = settle(actor);
    if actor.cx().durable().is_some() {
        let failure = actor.cx().write_turn().await.err();
        refusal = refusal.or(failure.filter(SaveError::is_final));
    }
    // Stop the actor: a hook has no caller to report the error to, and its next run would most
    // likely fail in the same way.
    if let Some(error) = refusal {
        actor.stop_with(ExitReason::error(format_args!(
            "the turn of a hook cannot be saved: {error}"
        )));
    }
}
