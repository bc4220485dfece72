//! The outbox: durable messages, which are saved with their sender and change their receiver once.
//! An effect is handled as a message whose receiver is a function.
//!
//! - The *courier* is the task that delivers an outbox. Each delivery of a message is an *attempt*.
//! - A *lane* is the queue of the messages for one receiver.
//! - A *life* is the random id of an outbox, from its first message until it is empty again.
//! - A *mark* is the highest message number that a receiver has handled from one life.
//! - A *release* tells the receiver that no message will be repeated, so that its mark may expire.
//!
//! ```text
//! unsent           a saved message or effect, and a mark                              (pure)
//! entry            the encoding of a message or an effect as an entry                 (pure)
//! queue            decides which messages are sent, and when they leave the record    (pure)
//! lane             the messages for one receiver, their batches and their pauses      (pure)
//! answers          the effects that have ended, until their answers are saved         (pure)
//! items            the items that effects have reported                               (pure)
//! cancel           ends the effects that their actor cancels                          (pure)
//! withdraw         ends unwanted effects that surely have not happened                (pure)
//! gave_up          the answer of an effect that has ended without success
//! given_up         keeps such effects for the operator, if no method takes the answer (pure)
//! index_change     keeps the outbox open until the indexes show the state             (pure)
//! room             decides whether an outbox takes a further message                  (pure)
//! waiting          how much work waits, and for how long, for the operator            (pure)
//! problems         describes the messages that do not arrive                          (pure)
//! shared           the outbox under its lock, with the means to wait for it
//! courier          the task that sends the messages
//! attempt          one delivery of a message, as it is sent to the receiver
//! receivers        how a courier reaches a receiver, or the node that has the receiver's lease
//! first_attempts   keeps the pause of an old message from one courier to the next
//! retries          lets an operator make paused couriers retry at once
//! upgrade          the entries and attempts of earlier formats
//! ```
//! The rules D1 to D12 are in `docs/internals/durable-sends.md`. The receiver decides in
//! [`receipts`](super::receipts), and `durable/once/` carries the attempts. The rules F1 to
//! F16 are in `docs/internals/effects.md`, and `durable/effects/` runs the functions.

mod answers;
mod attempt;
mod cancel;
mod courier;
mod entry;
mod first_attempts;
mod gave_up;
mod given_up;
mod index_change;
mod items;
mod lane;
mod problems;
mod queue;
mod receivers;
mod retries;
mod room;
mod shared;
#[cfg(test)]
mod tests;
mod unsent;
mod upgrade;
mod waiting;
mod withdraw;

pub use self::attempt::DurableAttempt;
pub(crate) use self::courier::Courier;
pub use self::courier::{CourierActivity, CourierPause};
pub(crate) use self::first_attempts::FirstAttempts;
pub use self::gave_up::GaveUp;
pub(crate) use self::items::{ItemBatch, ItemRefusal, SUPERSEDED};
pub(crate) use self::lane::{BatchFailure, BatchFault, BatchResult, SendBatch};
pub(crate) use self::receivers::{
    CourierPauses, DurableReceiver, EffectJob, EffectOutcome, Receivers,
};
pub use self::receivers::{MarkHolder, MarkQuery, Released};
pub(crate) use self::retries::Retries;
pub(super) use self::shared::SharedOutbox;
pub use self::unsent::EFFECT_RECEIVER;
pub(super) use self::unsent::{ATTEMPT_LASTS, RELEASED_MARK_LASTS, next_number};
pub(crate) use self::unsent::{Destination, Mark, SavedEffect, UnsentMessage, saved_at};
pub use self::waiting::{WaitingKind, WaitingWork};
