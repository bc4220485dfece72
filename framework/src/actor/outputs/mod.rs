//! The one door through which everything leaves a turn: each reply, cast, call, task, pipe, child
//! and thread. Each kind of *output* has one function here, which counts it, and then lets it pass,
//! keeps it back until the turn's write is confirmed, or refuses it.
//!
//! ```text
//! gate        decides when saves are written and outputs leave                    (pure)
//! pipeline    the gate of one actor under its lock, with the means to wait for it
//! running     runs a turn, and lets the code within it find the gate
//! held        the forms in which outputs wait in the gate
//! casts       sends a cast once the gate has released it
//! count       counts what a turn sends, so that it is not repeated after that
//! writer      the task that writes the saves, and sends the released outputs
//! simulation  randomised tests of the gate
//! ```
//! Other modules reach neither the gate nor the count, so a new kind of output cannot use one of
//! them and forget the other. The rules G1 to G18 are in `docs/internals/turns.md`.

mod casts;
mod count;
mod gate;
mod held;
mod pipeline;
mod running;
#[cfg(test)]
mod simulation;
mod writer;

use std::sync::Arc;

pub use self::count::{ChangeCheck, with_change_check};
pub(crate) use self::count::{
    check_allowed, forbidden, has_change_check, has_sent, pause, take_back,
};
use self::gate::{CastTarget, HeldKind};
use self::held::{GatedOutput, Sending};
pub(crate) use self::held::{Permission, Release};
pub(crate) use self::pipeline::{Flushing, Pipeline};
use self::running::for_output;
pub(crate) use self::running::{note_lasting_part, run, running};
pub(crate) use self::writer::{GateWriter, log_not_saved};
use crate::actor::Actor;
use crate::actor::refs::raw_ref::{RawRef, message_of};
use crate::actor::request::cast::{CastResult, cast_now};
use crate::actor::request::{CallError, Method};
use crate::header::HeaderRef;
use crate::mutations::ActorMutation;
use crate::storage::SaveError;

/// Sends a cast, or keeps it back.
#[inline]
pub(crate) fn cast<M: Method>(to: &RawRef<M::Actor>, method: M) -> CastResult<M::Actor> {
    count::note_request(const { changing_method::<M>() });
    match for_output() {
        Some(pipeline) => {
            let is_change = const { changes_state::<M>() };
            casts::hold(&pipeline, to, message_of(method), cast_now::<M>, is_change)
        }
        None => to.cast(method),
    }
}

/// As [`cast`], for a message of the public enum, which stays in this process.
pub(crate) fn message<A: Actor>(to: &RawRef<A>, message: A::Message) -> CastResult<A> {
    // The method is not known here, and nobody casts a read.
    count::note_request(
        const {
            if A::IS_AUTOSAVED {
                Some(&(A::NAME, "send"))
            } else {
                None
            }
        },
    );
    match for_output() {
        Some(pipeline) => casts::hold_message(&pipeline, to, message),
        None => to.send_message(message),
    }
}

/// Returns whether the outputs of the caller are kept back.
#[inline]
pub(crate) fn is_gated() -> bool {
    running().is_some()
}

/// Makes room for a cast or an item of a stream, where the turn's own outputs fill the gate or the
/// stream. Those leave early if the turn has nothing to save (G13). Otherwise this returns `None`,
/// and the output must be refused, because it would wait for the end of its own turn.
pub(crate) fn make_room() -> Option<Flushing> {
    let pipeline = running()?;
    let has_released = pipeline.gate.lock().release_messages();
    has_released.then(|| pipeline.flushed())
}

/// Admits a plain call. Within a gate, the call must first await the returned future.
///
/// # Errors
/// The call would change a saved state, although its own turn may still be undone (G13).
#[inline]
pub(crate) fn call<M: Method>(to: &RawRef<M::Actor>) -> Result<Option<Flushing>, Box<CallError>> {
    count::note_request(const { changing_method::<M>() });
    match for_output() {
        Some(pipeline) => {
            let callee = (<M::Actor as Actor>::NAME, M::NAME);
            admit_call(
                pipeline,
                CastTarget::of(to),
                const { changes_state::<M>() },
                callee,
            )
        }
        None => Ok(None),
    }
}

fn admit_call(
    pipeline: Arc<Pipeline>,
    to: CastTarget,
    is_change: bool,
    callee: (&'static str, &'static str),
) -> Result<Option<Flushing>, Box<CallError>> {
    pipeline
        .admit_call(to, is_change, callee)
        .map(Some)
        .map_err(Box::new)
}

/// As [`call`], for a call with an idempotency key, which is meant to outlast an undo.
pub(crate) fn once_call<A: Actor>(
    to: &RawRef<A>,
    method: &'static str,
) -> Result<Option<Flushing>, CallError> {
    let admit = |it: Arc<Pipeline>| it.admit_call(CastTarget::of(to), false, (A::NAME, method));
    let flushing = running().map(admit).transpose()?;
    note_lasting_part();
    Ok(flushing)
}

/// Returns the error for the callers of the running turn, which cannot be saved. They are told that
/// nothing has happened only if no part of the turn outlasts its undo.
pub(crate) fn for_callers(error: SaveError) -> SaveError {
    match running() {
        Some(pipeline) => pipeline.gate.lock().for_callers(error),
        None => error,
    }
}

/// Admits a request that changes the record of another key, unless an undo of the running turn
/// would leave that change behind for good (G13). `is_repeatable` says that a second such request
/// does no harm.
pub fn admit_request(is_repeatable: bool) -> bool {
    for_output().is_none_or(|it| it.gate.lock().admit_request(is_repeatable))
        || ActorMutation::AllowsChangingCall.is_planted()
}

/// Admits a request to a supervisor, or the start of an actor, after the [`earlier_writes`].
pub(crate) async fn supervisor_request() -> Result<(), SaveError> {
    count::note();
    note_lasting_part();
    earlier_writes().await
}

/// Waits until the writes of earlier turns are confirmed, and their outputs have left.
///
/// # Errors
/// One of those writes has failed.
pub(crate) async fn earlier_writes() -> Result<(), SaveError> {
    match running() {
        Some(pipeline) => pipeline.flushed().await,
        None => Ok(()),
    }
}

/// Notes that the turn starts a child. The function from `stopper` is called if the turn is undone,
/// or its write fails.
#[inline]
pub(crate) fn child<F: FnOnce() + Send + 'static>(stopper: impl FnOnce() -> F) {
    if !ActorMutation::UndoKeepsChild.is_planted() {
        on_undo(|| {
            let stop = stopper();
            move |_| stop()
        });
    }
}

/// Calls the function from `prepare` with the error if the turn is undone, or its write fails.
#[inline]
pub(crate) fn on_undo<F: FnOnce(CallError) + Send + 'static>(prepare: impl FnOnce() -> F) {
    if let Some(pipeline) = running() {
        hold_undo(&pipeline, Box::new(prepare()));
    }
}

fn hold_undo(pipeline: &Pipeline, undo: Box<dyn FnOnce(CallError) + Send>) {
    let output = GatedOutput::Answer(Box::new(|saved| saved.unwrap_or_else(undo)));
    pipeline.withhold(output, HeldKind::Outcome);
}

/// Returns the permission that a new task or pipe of this actor must await before it begins.
pub(crate) fn task(header: &HeaderRef) -> Permission {
    count::note();
    for_output().map_or(Permission::GRANTED, |it| Permission::of_task(&it, header))
}

/// Returns the permission for a delayed cast, which must not overtake the earlier casts to `to`.
pub(crate) fn delayed_cast<M: Method>(to: &RawRef<M::Actor>) -> Permission {
    count::note_request(const { changing_method::<M>() });
    for_output().map_or(Permission::GRANTED, |it| {
        Permission::behind_casts(&it, CastTarget::of(to))
    })
}

/// Passes a forwarded call, which waits like a cast. `prepare` makes the call, which must await its
/// permission first, and `send` sends it.
pub(crate) fn forward<M: Method, C: Send + 'static>(
    to: &RawRef<M::Actor>,
    prepare: impl FnOnce(Permission) -> C,
    send: fn(C, &RawRef<M::Actor>),
) {
    count::note();
    let Some(pipeline) = for_output() else {
        return send(prepare(Permission::GRANTED), to);
    };
    let (target, to) = (CastTarget::of(to), to.clone());
    let kind = HeldKind::Cast {
        to: target,
        is_change: const { changes_state::<M>() },
    };
    let call = prepare(Permission::held(&pipeline, kind));
    let sending: Sending = Box::pin(async move { send(call, &to) });
    pipeline.withhold(GatedOutput::Cast(target, sending), kind);
}

/// Passes an item or the end of a stream. `add` is told whether the item is kept back, and then
/// returns the function that releases it.
pub(crate) fn stream_item<E>(
    add: impl FnOnce(bool) -> Result<Option<Release>, E>,
) -> Result<(), E> {
    count::note();
    let pipeline = running();
    if let Some((release, pipeline)) = add(pipeline.is_some())?.zip(pipeline) {
        pipeline.withhold(GatedOutput::Answer(release), HeldKind::Item);
    }
    Ok(())
}

/// Counts an answer that the program gives to a reply port. The port knows its gate, because any
/// task may answer it, and calls [`hold_reply`] unless that gate is open.
#[inline(always)]
pub(crate) fn reply() {
    count::note();
}

/// Keeps a reply back. `is_error` says that it is the `Err` of the running method, which leaves
/// even if the turn is undone.
pub(crate) fn hold_reply(pipeline: &Pipeline, release: Release, is_error: bool) {
    let kind = if is_error {
        HeldKind::ReturnedError
    } else {
        HeldKind::Outcome
    };
    pipeline.withhold(GatedOutput::Answer(release), kind);
}

/// Passes a signal, or work for one of the actor's threads. Neither is kept back, because the turn
/// may wait for the result, and neither can change saved data.
#[inline]
pub(crate) fn immediate() {
    count::note();
}

/// Returns whether a method may change the saved state of its actor.
pub(crate) const fn changes_state<M: Method>() -> bool {
    M::KIND.changes::<M::Actor>()
}

/// Returns the name of a method, if the method [may change a saved state](changes_state).
const fn changing_method<M: Method>() -> Option<&'static count::MethodName> {
    if changes_state::<M>() {
        Some(const { &(<M::Actor as Actor>::NAME, M::NAME) })
    } else {
        None
    }
}
