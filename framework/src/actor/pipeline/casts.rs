//! The casts of pipelined methods: accepted at once, and sent at their release.
//!
//! A released cast waits for room, and its sender may wait for that cast (G1). If the receiver
//! waits for the sender too, no room ever comes. So a mailbox of this process that does not move
//! takes such casts beyond its bound. Another node keeps casts for a full mailbox anyway.

use std::sync::{Arc, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tracing::{Instrument, Span};

use super::effects::{CastTarget, Effect};
use super::gate::HELD_MAX;
use super::{Pipeline, running};
use crate::actor::Actor;
use crate::actor::cell::ActorCell;
use crate::actor::cell::envelope::Item;
use crate::actor::raw_ref::{RawRef, To, message_of, method_of};
use crate::actor::request::cast::{held_by, send_local, wait_for_room};
use crate::actor::request::delayed::{RETRY_PAUSE, may_pass};
use crate::actor::request::{CastError, Method};
use crate::header::current;
use crate::metrics;
use crate::runtime::log_limiter::LogLimiter;

/// The time without room after which a mailbox counts as stalled.
const STALLED_AFTER: Duration = Duration::from_secs(1);
/// The most messages and senders that a stalled mailbox has beyond its bound: one full gate.
const BEYOND_MAX: usize = 2 * HELD_MAX;

type CastResult<A> = Result<(), CastError<<A as Actor>::Message>>;

/// Casts a message now. It knows the message's method, and so how to encode it.
type CastNow<A> = fn(&RawRef<A>, <A as Actor>::Message) -> CastResult<A>;

/// Holds a cast of the pipelined method that runs.
#[cold]
pub(crate) fn hold_cast<M: Method>(to: &RawRef<M::Actor>, method: M) -> CastResult<M::Actor> {
    hold(to, message_of(method), |to, message| {
        to.cast(method_of::<M>(message))
    })
}

/// As [`hold_cast`], for a message of the public enum, which stays in this process.
#[cold]
pub(crate) fn hold_message<A: Actor>(to: &RawRef<A>, message: A::Message) -> CastResult<A> {
    if matches!(to.located().to, To::Remote(_)) {
        return Err(CastError::Unencodable(message));
    }
    hold(to, message, RawRef::send_message)
}

fn hold<A: Actor>(to: &RawRef<A>, message: A::Message, cast: CastNow<A>) -> CastResult<A> {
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
    let accepted = AcceptedCast {
        to: to.clone(),
        cast,
        since: Instant::now(),
        pipeline: Arc::clone(&pipeline),
    };
    let unsent = UnsentCast(A::NAME, None);
    let sending = async move {
        unsent.end(accepted.send(message).await.map_err(|it| it.map(drop)));
    };
    pipeline.hold(
        Effect::Cast(
            CastTarget::of(to),
            Box::pin(sending.instrument(Span::current())),
        ),
        false,
    );
    Ok(())
}

/// A held cast without its message.
struct AcceptedCast<A: Actor> {
    to: RawRef<A>,
    cast: CastNow<A>,
    since: Instant,
    pipeline: Arc<Pipeline>,
}

impl<A: Actor> AcceptedCast<A> {
    async fn send(self, message: A::Message) -> CastResult<A> {
        let mut sent = (self.cast)(&self.to, message);
        loop {
            sent = match sent {
                // Boxed, so that a cast is small while it is held.
                Err(error) if may_pass(&self.to, self.since, &error) => {
                    Box::pin(self.send_again(error)).await
                }
                sent => return sent,
            };
        }
    }

    async fn send_again(&self, error: CastError<A::Message>) -> CastResult<A> {
        let located = self.to.located();
        match (error, &located.to) {
            (CastError::Full(message), To::Local(cell)) if held_by(&self.to).is_none() => {
                self.send_to_full(&located, cell, message).await
            }
            (error, _) => {
                sleep(RETRY_PAUSE).await;
                let _room = wait_for_room(&self.to, &located).await;
                (self.cast)(&self.to, error.into_message())
            }
        }
    }

    async fn send_to_full(
        &self,
        located: &RawRef<A>,
        cell: &Arc<ActorCell<A>>,
        message: A::Message,
    ) -> CastResult<A> {
        let (id, stall) = (cell.header.id, || {
            self.pipeline
                .stall
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        });
        let is_stalled = current::id() == Some(id)
            || stall().is_some_and(|(of, at)| of == id && self.since <= at);
        if is_stalled
            && cell.mailbox().waiting() < BEYOND_MAX
            && let Ok(token) = current::token_for_effect()
        {
            cell.send_beyond(Item::message(
                A::from_message(message),
                token,
                cell.stamp(),
                located.incarnation,
                None,
            ));
            return Ok(());
        }
        let (deadline, follows) = (
            Instant::now() + STALLED_AFTER,
            matches!(self.to.to, To::Redirected(_)),
        );
        let sent = send_local(located, cell, message, deadline, follows).await;
        if matches!(sent, Err(CastError::Full(_))) {
            *stall() = Some((id, Instant::now()));
        }
        sent
    }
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
