//! The casts of a turn that has entered its gate. Such a cast is accepted at once, *held* in the
//! sender's gate, and sent when the gate *releases* it after the saves are confirmed.
//!
//! A released cast waits for room in the receiver's mailbox, and the sender's next method may wait
//! for that cast (G1). If the receiver also waits for the sender, the two deadlock. So a local
//! mailbox that has had no room for a while accepts such casts beyond its bound. A remote receiver
//! needs no such rule, because its node queues the casts for a full mailbox anyway.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};
use tracing::{Instrument, Span};

use super::Pipeline;
use super::gate::{CastTarget, HELD_MAX, HeldKind};
use super::held::GatedOutput;
use crate::actor::Actor;
use crate::actor::cell::envelope::Item;
use crate::actor::refs::raw_ref::{RawRef, To};
use crate::actor::request::CastError;
use crate::actor::request::cast::{CastNow, CastResult, held_by, send_local, wait_for_room};
use crate::actor::request::delayed::{RETRY_PAUSE, may_pass};
use crate::header::current;
use crate::header::senders::Admitted;
use crate::id::ActorId;
use crate::metrics;
use crate::runtime::log_limiter::LogLimiter;

/// The time without room after which a mailbox counts as stalled.
const STALLED_AFTER: Duration = Duration::from_secs(1);
/// The most messages and waiting senders by which a stalled mailbox may exceed its bound. It equals
/// the capacity of one gate.
const BEYOND_MAX: usize = 2 * HELD_MAX;

/// As [`hold`], for a message of the public enum, which stays in this process.
#[cold]
pub(super) fn hold_message<A: Actor>(
    pipeline: &Arc<Pipeline>,
    to: &RawRef<A>,
    message: A::Message,
) -> CastResult<A> {
    if matches!(to.located().to, To::Remote(_)) {
        return Err(CastError::Unencodable(message));
    }
    let envelope = A::from_message(message);
    let is_change = A::kind(&envelope).changes::<A>();
    hold(
        pipeline,
        to,
        A::into_message(envelope),
        RawRef::send_message,
        is_change,
    )
}

/// Holds a cast of the running turn. `is_change` says that its method may change a saved state.
#[cold]
pub(super) fn hold<A: Actor>(
    pipeline: &Arc<Pipeline>,
    to: &RawRef<A>,
    message: A::Message,
    cast: CastNow<A>,
    is_change: bool,
) -> CastResult<A> {
    if !current::may_act() {
        return Err(CastError::LeaseExpired(message));
    }
    if !pipeline.gate.lock().has_room() {
        return Err(CastError::Overloaded(message));
    }
    match &to.to {
        To::Local(cell) if cell.header.is_gone() || !to.may_reach(cell) => {
            return Err(CastError::Gone(message));
        }
        To::Remote(remote) if !remote.link.is_up() => return Err(CastError::NodeDown(message)),
        _ => {}
    }
    let accepted = AcceptedCast {
        since: Instant::now(),
        pipeline: Arc::clone(pipeline),
    };
    let sending = Box::pin(accepted.send(to.clone(), message, cast));
    hold_sending(pipeline, (CastTarget::of(to), is_change), A::NAME, sending);
    Ok(())
}

fn hold_sending(
    pipeline: &Arc<Pipeline>,
    (to, is_change): (CastTarget, bool),
    actor: &'static str,
    sending: Pin<Box<dyn Future<Output = Result<(), CastError<()>>> + Send>>,
) {
    let unsent = UnsentCast(actor, None);
    let sending = async move { unsent.end(sending.await) }.instrument(Span::current());
    pipeline.withhold(
        GatedOutput::Cast(to, Box::pin(sending)),
        HeldKind::Cast { to, is_change },
    );
}

/// A held cast without its receiver and its message.
struct AcceptedCast {
    since: Instant,
    pipeline: Arc<Pipeline>,
}

impl AcceptedCast {
    /// Sends the cast after its release. The retry is boxed, to keep this future small while it
    /// waits in the gate.
    async fn send<A: Actor>(
        self,
        to: RawRef<A>,
        message: A::Message,
        cast: CastNow<A>,
    ) -> Result<(), CastError<()>> {
        let mut sent = cast(&to, message);
        while let Err(error) = sent {
            if !may_pass(&to, self.since, &error) {
                return Err(error.map(drop));
            }
            sent = Box::pin(self.send_again(&to, error, cast)).await;
        }
        Ok(())
    }

    async fn send_again<A: Actor>(
        &self,
        to: &RawRef<A>,
        error: CastError<A::Message>,
        cast: CastNow<A>,
    ) -> CastResult<A> {
        let is_full = matches!(error, CastError::Full(_)) && held_by(to).is_none();
        let (located, message) = (to.located_for_caller(), error.into_message());
        let (To::Local(cell), true) = (&located.to, is_full) else {
            sleep(RETRY_PAUSE).await;
            let _room = wait_for_room(to, &located).await;
            return cast(to, message);
        };
        let follows = matches!(to.to, To::Redirected(_));
        if self.is_stalled(cell.header.id)
            && cell.mailbox().waiting() < BEYOND_MAX
            && let Ok(token) = current::token_for_output()
            && let admitted = Admitted::new(&cell.header)
            && (admitted.is_some() || !follows)
        {
            let envelope = A::from_message(message);
            cell.send_beyond(Item::message(
                envelope,
                token,
                cell.stamp(),
                located.incarnation,
                None,
            ));
            return Ok(());
        }
        let deadline = Instant::now() + STALLED_AFTER;
        let sent = send_local(&located, cell, message, deadline, follows).await;
        if matches!(sent, Err(CastError::Full(_))) {
            self.note_stall(cell.header.id);
        }
        sent
    }

    fn is_stalled(&self, receiver: ActorId) -> bool {
        let stall = *self.pipeline.stall.lock();
        current::id() == Some(receiver)
            || stall.is_some_and(|(of, at)| of == receiver && self.since <= at)
    }

    fn note_stall(&self, receiver: ActorId) {
        *self.pipeline.stall.lock() = Some((receiver, Instant::now()));
    }
}

/// A guard that reports a cast as lost when it is dropped. It has the name of the receiver's type,
/// and the error if sending has failed.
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
            let dropped = "a save has failed, the turn was undone, the sender has ended, or the actor takes no messages";
            let why = self
                .1
                .as_ref()
                .map_or_else(|| dropped.to_owned(), ToString::to_string);
            tracing::warn!(target: "quorate::dead_letter", last_10s, actor = self.0, why, "a cast that waited for the write of its turn was not sent");
        }
    }
}
