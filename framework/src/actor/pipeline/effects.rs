//! The effects that wait in a gate: replies, casts, and the permissions of tasks to begin.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::pin::Pin;

use tokio::sync::oneshot;
use tokio::time::Instant;
use tracing::{Instrument, Span};

use super::gate::Dropped;
use super::running;
use crate::actor::Actor;
use crate::actor::cell::envelope::Item;
use crate::actor::raw_ref::{RawRef, To, message_of, method_of, not_sent};
use crate::actor::request::{CallError, CastError, Method, cast, delayed};
use crate::header::{current, panics};
use crate::metrics;
use crate::runtime::log_limiter::LogLimiter;

type CastResult<A> = Result<(), CastError<<A as Actor>::Message>>;

/// Sends a cast at its first poll, or as soon as there is room.
pub(crate) type Sending = Pin<Box<dyn Future<Output = ()> + Send>>;

/// An effect that waits for saves.
pub(crate) enum Effect {
    /// Takes `Ok` at the release, or the reason why the effect is dropped. It never waits.
    Answer(Box<dyn FnOnce(Result<(), CallError>) + Send>),
    /// A cast, or the turn of a task, behind the earlier casts to the same actor.
    Cast(Recipient, Sending),
}

/// The hash of a ref, which equal refs share. A collision only makes two actors wait together.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Recipient(u64);

impl Recipient {
    fn of<A: Actor>(to: &RawRef<A>) -> Self {
        Self(BuildHasherDefault::<DefaultHasher>::new().hash_one(to))
    }
}

/// Tells the callers of dropped effects.
pub(super) fn fail((effects, error): Dropped<Effect>) {
    for effect in effects {
        // The drop of a user's value may panic, and the other callers still need their errors.
        drop(panics::caught(|| match effect {
            Effect::Answer(answer) => answer(Err(error.clone())),
            Effect::Cast(_, sending) => drop(sending),
        }));
    }
}

/// Returns the wait of a task that the caller is about to start. It is over at once, unless the
/// caller is a pipelined method. After an error the task must do nothing.
pub(crate) fn permission() -> impl Future<Output = Result<(), CallError>> + Send + 'static {
    let held = running().map(|pipeline| {
        let (grant, granted) = oneshot::channel();
        pipeline.hold(
            Effect::Answer(Box::new(|result| drop(grant.send(result)))),
            false,
        );
        granted
    });
    async move {
        match held {
            Some(granted) => granted.await.unwrap_or(Err(CallError::NoReply)),
            None => Ok(()),
        }
    }
}

/// As [`permission`], for a task that sends to `to`, and must not overtake earlier casts.
pub(crate) fn permission_to_send<A: Actor>(
    to: &RawRef<A>,
) -> impl Future<Output = Result<(), CallError>> + Send + use<A> {
    let turn = running().map(|pipeline| {
        let (ahead, passed) = oneshot::channel::<()>();
        pipeline.hold(
            Effect::Cast(Recipient::of(to), Box::pin(async { drop(ahead) })),
            false,
        );
        passed
    });
    let permission = permission();
    async move {
        if let Some(passed) = turn {
            let _ = passed.await;
        }
        permission.await
    }
}

/// Holds a cast of the pipelined method that runs.
#[cold]
pub(crate) fn hold_cast<M: Method>(to: &RawRef<M::Actor>, method: M) -> CastResult<M::Actor> {
    hold(to, message_of(method), |to, message| {
        Box::pin(delayed::cast_patiently(
            to,
            method_of::<M>(message),
            Instant::now(),
        ))
    })
}

/// As [`hold_cast`], for a message of the public enum, which stays in this process.
#[cold]
pub(crate) fn hold_message<A: Actor>(to: &RawRef<A>, message: A::Message) -> CastResult<A> {
    if matches!(to.located().to, To::Remote(_)) {
        return Err(CastError::Unencodable(message));
    }
    hold(to, message, |to, message| {
        Box::pin(cast::send_patiently(to, message))
    })
}

/// Casts a message, and waits for room. A function pointer, so that [`hold`] is compiled once for
/// each actor and not for each method.
type SendLater<A> = fn(
    RawRef<A>,
    <A as Actor>::Message,
) -> Pin<Box<dyn Future<Output = Result<(), CastError<()>>> + Send>>;

fn hold<A: Actor>(to: &RawRef<A>, message: A::Message, send: SendLater<A>) -> CastResult<A> {
    let Some(pipeline) = running().filter(|it| it.gate().has_room()) else {
        return Err(CastError::Overloaded(message));
    };
    match &to.to {
        To::Local(cell) if cell.header.is_gone() || !to.may_reach(cell) => {
            return Err(CastError::Gone(message));
        }
        To::Remote(remote) if !remote.link.is_up() => return Err(CastError::NodeDown(message)),
        _ => {}
    }
    let sending = match to.located().to {
        // The actor may wait for its gate, so the gate must not wait for the actor's own mailbox.
        To::Local(own) if current::is(own.header.id) => {
            if let Err(no_room) = own.room() {
                return Err(not_sent::<A>(no_room, A::from_message(message)));
            }
            let incarnation = to.incarnation;
            Box::pin(async move {
                let (envelope, token) = (A::from_message(message), own.header.token());
                own.send_beyond(Item::message(
                    envelope,
                    token,
                    own.stamp(),
                    incarnation,
                    None,
                ));
                Ok(())
            })
        }
        _ => send(to.clone(), message),
    };
    let unsent = UnsentCast(A::NAME, None);
    let sending = async move { unsent.end(sending.await) }.instrument(Span::current());
    pipeline.hold(Effect::Cast(Recipient::of(to), Box::pin(sending)), false);
    Ok(())
}

/// Reports the loss of a cast to an actor of this type, when it is dropped.
struct UnsentCast(&'static str, Option<CastError<()>>);

impl UnsentCast {
    fn end(mut self, sent: Result<(), CastError<()>>) {
        self.1 = sent.err();
        if self.1.is_none() {
            std::mem::forget(self);
        }
    }
}

impl Drop for UnsentCast {
    fn drop(&mut self) {
        static LIMITER: LogLimiter = LogLimiter::new();
        metrics::lost(self.0, "pipelined");
        if let Some(last_10s) = LIMITER.count() {
            let dropped = "a save has failed, the sender has ended, or the actor takes no messages";
            let why = self
                .1
                .as_ref()
                .map_or_else(|| dropped.to_owned(), ToString::to_string);
            tracing::warn!(target: "quorate::dead_letter", last_10s, actor = self.0, why, "a cast of a pipelined method was not sent");
        }
    }
}
