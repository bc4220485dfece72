//! The end of a turn. One decision, the *verdict*, covers every kind of message and every way in
//! which its method can end.
//!
//! ```text
//! verdict      decides what is saved, answered, repeated and reported                  (pure)
//! record       collects the facts while the method runs, and carries out the verdict
//! method_end   the functions that generated code calls after a method
//! reply_error  finds the `Err` in a reply
//! exit         applies the verdict to the exit reason, if the turn ends its actor
//! repetitions  counts the attempts of repeated messages, and remembers the logged warnings
//! ```
//! Only an actor with a store has a `TurnRecord`. The rules are in
//! `docs/concepts/failing-methods.md`.

mod exit;
mod method_end;
mod record;
mod repetitions;
mod reply_error;
mod verdict;

pub use self::method_end::{PlainReply, end_port_method, watch_port};
pub(crate) use self::record::TurnRecord;
pub(crate) use self::repetitions::Repetitions;
pub use self::reply_error::{ErrorFinder, HasErrorFinder, ReplyError, ReplyType, no_error};
pub(crate) use self::verdict::{
    ActorEnd, DeliveryKind, LastSave, LastWrite, TurnAnswer, TurnFacts,
};
