//! [`TurnRecord`]: collects the facts of one turn, and carries out the actor's part of the
//! *verdict*, the decision on what follows from those facts.
//!
//! A plain call or cast does not touch the record unless something fails. So the record may still
//! show the saves and reads of earlier turns, on which the verdict for such a message does not
//! depend. The record is kept if the actor ends or is reinitialised, because the
//! [exit](super::exit) needs it.

use std::sync::Weak;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use tokio::time::Instant;

use super::reply_error::MethodError;
use super::verdict::{Continuation, MethodResult, SaveFault, TurnVerdict};
use super::{ActorEnd, DeliveryKind, LastSave, TurnFacts};
use crate::actor::context::AnyContext;
use crate::storage::SaveError;

/// The answer that a reply port has got: `Some` for an `Err`, and `None` for any other reply.
pub(super) type PortAnswer = OnceLock<Option<MethodError>>;

#[derive(Default)]
#[allow(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(crate) struct TurnRecord {
    pub(crate) facts: TurnFacts,
    /// The earlier attempts of the message, as far as they are known.
    pub(super) earlier_attempts: u32,
    /// The method's `Err`. Boxed, because each idle keyed actor has a record.
    pub(super) error: Option<Box<ErrorTexts>>,
    /// Whether that `Err` tells its caller to try again.
    pub(crate) asks_for_retry: bool,
    /// Whether that `Err` only says that the call has come too early, and so is not saved for its
    /// idempotency key.
    pub(crate) is_premature: bool,
    /// Whether the method has begun a pipe whose output may change the state.
    pub(super) has_piped_change: bool,
    /// The error of the first save that has failed.
    save_error: Option<SaveError>,
    /// Whether a table was read. It is atomic like the next field.
    has_read: AtomicBool,
    /// Whether the read of a table has failed. It is atomic because reads have only a shared
    /// reference to the context. It guards no other memory.
    has_failed_read: AtomicBool,
    pub(super) port: Option<Arc<PortAnswer>>,
    /// The time after which no caller waits at a reply port that this or an earlier turn has taken.
    last_port_deadline: Option<Instant>,
}

#[derive(Default)]
pub(super) struct ErrorTexts {
    /// The part of the error's text that an exit reason or a reply may quote.
    pub(super) quoted: String,
    /// The whole text, if it may be logged.
    pub(super) logged: Option<String>,
}

impl TurnRecord {
    /// Begins a new turn, and forgets the facts of the last one.
    pub(crate) fn begin(&mut self, delivery: DeliveryKind, earlier_attempts: u32) {
        let facts = TurnFacts {
            delivery,
            ..TurnFacts::default()
        };
        *self = Self {
            facts,
            earlier_attempts,
            last_port_deadline: self.last_port_deadline,
            ..Self::default()
        };
    }

    /// Notes that the method has taken a reply port. Returns the place for the port's answer.
    pub(super) fn expect_answer(&mut self, deadline: Option<Instant>) -> Weak<PortAnswer> {
        self.last_port_deadline = self.last_port_deadline.max(deadline);
        Arc::downgrade(self.port.insert(Arc::default()))
    }

    pub(crate) fn last_port_deadline(&self) -> Option<Instant> {
        self.last_port_deadline
    }

    pub(crate) fn note_failed_save(&mut self, error: SaveError) {
        self.facts.fault = Some(SaveFault::Failed);
        self.save_error.get_or_insert(error);
    }

    pub(crate) fn note_read(&self) {
        self.has_read.store(true, Ordering::Relaxed);
    }

    pub(crate) fn has_read(&self) -> bool {
        self.has_read.load(Ordering::Relaxed)
    }

    pub(crate) fn is_repetition(&self) -> bool {
        self.earlier_attempts > 0
    }

    pub(crate) fn note_failed_read(&self) {
        self.has_failed_read.store(true, Ordering::Relaxed);
    }

    /// Notes the failure of a turn without a method, as of a message that cannot be read.
    pub(crate) fn note_error(&mut self, why: String) {
        self.facts.result = MethodResult::Error;
        self.error.get_or_insert_default().quoted = why;
    }

    /// Returns the text of the method's `Err` for the log.
    pub(crate) fn error_for_log(&self) -> Option<String> {
        let error = self.error.as_ref()?;
        Some(error.logged.as_ref().unwrap_or(&error.quoted).clone())
    }

    /// If the turn was undone because a change could not be staged, makes its message count as
    /// handled, and returns the reason for the undo.
    pub(crate) fn take_refusal(&mut self) -> Option<SaveError> {
        self.facts.fault.take_if(|it| *it == SaveFault::Refused)?;
        (self.facts.result, self.facts.save) = (MethodResult::Value, None);
        Some(self.why_not_saved())
    }

    /// Notes a new pipe. `is_change` says that the method for its output may change the state.
    pub(crate) fn note_pipe(&mut self, is_change: bool) {
        self.has_piped_change |= is_change;
        self.facts.result = MethodResult::Open;
    }

    /// Returns the reason why the changes of the turn are not saved.
    pub(crate) fn why_not_saved(&self) -> SaveError {
        match (&self.save_error, self.error.as_ref().map(|it| &it.quoted)) {
            (Some(error), _) => error.clone(),
            (None, Some(error)) => {
                SaveError::Failed(format!("its method has returned an error: {error}"))
            }
            (None, None) => SaveError::dropped(),
        }
    }

    pub(super) fn decide(&self, end: Option<ActorEnd>) -> TurnVerdict {
        let facts = TurnFacts {
            end,
            has_failed_read: self.has_failed_read.load(Ordering::Relaxed),
            ..self.facts
        };
        facts.decide()
    }
}

impl AnyContext<'_> {
    pub(crate) fn turn(&mut self) -> Option<&mut TurnRecord> {
        Some(self.durable()?.turn_mut())
    }

    /// Notes the progress of a checkpoint.
    pub(crate) fn note_save(&mut self, save: LastSave) {
        if let Some(turn) = self.turn() {
            turn.facts.save = Some(save);
        }
    }

    /// Notes that a turn is undone, because a change could not be staged.
    pub(crate) fn note_refused_turn(&mut self, error: SaveError) {
        let Some(turn) = self.turn() else { return };
        (turn.facts.fault, turn.save_error) = (Some(SaveFault::Refused), Some(error));
        // For any other kind of message, the code that delivers it ends the turn.
        if matches!(turn.facts.delivery, DeliveryKind::Call | DeliveryKind::Cast)
            && let Some(verdict) = self.verdict(false)
        {
            self.end_turn(verdict);
        }
    }

    /// Returns the verdict on a method that has returned or panicked; `None` without a store.
    pub(crate) fn verdict(&mut self, has_panicked: bool) -> Option<TurnVerdict> {
        let asked = self.exit().map(ActorEnd::of);
        let end = has_panicked.then_some(ActorEnd::Panic).or(asked);
        Some(self.turn()?.decide(end))
    }

    /// Ends a turn after its last write: logs the verdict's warning, and prepares the actor's next
    /// step.
    pub(crate) fn end_turn(&mut self, verdict: TurnVerdict) {
        if let Some(warning) = verdict.warning {
            self.warn(warning);
        }
        if verdict.next == Continuation::Reinitialise {
            self.reinitialise();
        } else if verdict.repeats && self.autosave().is_some_and(|it| !it.has_field) {
            self.renew_derived_fields();
        }
        let Some(durable) = self.durable().filter(|it| !it.turn().facts.is_spoilt()) else {
            return;
        };
        // The receipt is the saved proof that a message was handled. It stays open (begun but not
        // finished) if the actor fails and the message will be repeated. An open receipt keeps
        // `#[stopped]` from saving the changes that the failed method has left in memory.
        let is_orderly = matches!(verdict.next, Continuation::NextMessage | Continuation::Stop);
        if is_orderly || !verdict.repeats {
            durable.receipts().close();
        }
        if verdict.next == Continuation::NextMessage {
            durable.turn_mut().begin(DeliveryKind::Call, 0);
        }
    }
}
