//! Makes each turn of an actor with a store a transaction.
//!
//! ```text
//! staged       the changes that wait for the end of the turn                            (pure)
//! call_reply   the reply to a durable call, which is saved with the receiver's turn
//! early_exit   notices that a method has left by `?`
//! checkpoint   saves in the middle of a turn
//! settle       after a method, stages the field if it has changed, or undoes the turn
//! turns        runs methods, reminders and hooks, each as one transaction
//! start        loads the field, and saves what an `#[init]` has staged
//! ```
//! A turn runs in the actor's [gate](crate::actor::outputs), which keeps its replies and casts back
//! until its write is confirmed. Right after the user's code, the turn is *settled*: either the
//! changed field is staged, or the turn is undone. All staged changes then go into one write.
//!
//! The rules G11 to G18 are in `docs/internals/turns.md`.

mod call_reply;
mod checkpoint;
pub(crate) mod early_exit;
mod settle;
mod staged;
mod start;
mod turns;

use std::sync::Arc;

pub(crate) use self::call_reply::CallReply;
pub(super) use self::checkpoint::Checkpoint;
pub(crate) use self::staged::Staged;
pub(crate) use self::start::Loader;
pub use self::turns::note_shared_hook;
pub(super) use self::turns::{in_gate, run_message};
use super::parts::Durable;
use super::saving::no_store;
use crate::actor::context::AnyContext;
use crate::actor::{Actor, outputs};
use crate::mutations::ActorMutation;
use crate::storage::{Change, SaveError, StoredState};

/// An actor whose struct has an `#[autosaved]` field.
#[diagnostic::on_unimplemented(
    message = "`{Self}` has no `#[autosaved]` field",
    note = "write `#[autosaved]` at the field of the struct"
)]
pub trait Autosaved: Actor {}

/// The state that an incarnation needs to run its turns as transactions. Each start begins anew.
#[derive(Default)]
#[allow(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(crate) struct Autosave {
    pub(crate) staged: Staged,
    pub(super) turn: OpenTurn,
    /// Set while the method of a durable call runs.
    pub(crate) call: Option<Arc<CallReply>>,
    pub(super) origin: FieldOrigin,
    /// Whether the actor has an `#[autosaved]` field.
    pub(super) has_field: bool,
    has_other_fields: bool,
    /// Whether the actor has `#[create]` methods.
    pub(super) has_create: bool,
    /// Whether the start of the actor runs, as the first part of the turn of such a method.
    pub(super) is_creating: bool,
    /// Whether the `#[init]` has taken the saved state as a parameter, or has read a table.
    init_sees_state: bool,
    /// Whether the `#[init]` gives the field a value other than its default, without taking it.
    init_sets_field: bool,
    /// Whether the field is loaded only after the `#[init]`, which does not take it.
    is_loaded_later: bool,
    /// Whether the saved state was deleted, although the actor's other fields may still hold data
    /// that the `#[init]` has derived from that state. The `#[init]` must then run again. This is
    /// put off until a message arrives, because the `#[init]` may stage a change and so recreate
    /// the deleted record. An actor with `#[create]` methods then only drops its value.
    is_stale: bool,
    /// Whether the `#[init]` has changed the field, and that change has not been written yet.
    pub(super) has_unsaved_start: bool,
}

/// The facts about the running turn that decide whether it is saved or undone.
#[derive(Default)]
#[allow(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct OpenTurn {
    /// Whether the method takes `&mut self`.
    is_mut: bool,
    request: Option<RequestKind>,
    /// Whether the method has returned an `Err`, or has sent one to its port.
    pub(super) has_error: bool,
    has_left_early: bool,
    /// `None` in an `#[init]`, where the field does not exist yet.
    field_address: Option<usize>,
    pub(super) checkpoint: Option<Checkpoint>,
}

/// A message whose turn saves a missing state even if it changes nothing. Only a call does, and a
/// cast unless the actor has just forgotten its state, because all others may be left over.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RequestKind {
    Call,
    Cast,
}

/// The origin of the value to which an undo returns the field. The actor's record, which is its
/// saved data, does not always hold that value.
#[derive(Default)]
pub(super) enum FieldOrigin {
    /// The field gets the state of the record, or else its default.
    #[default]
    Record,
    /// The encoded value that an `#[init]` or a load has derived from the record's state. No state
    /// was saved since.
    Init(StoredState),
    /// The state was deleted, and none was saved since.
    Forgotten,
}

impl Autosave {
    /// Stages the changes of a `Saving`. If they could not be built, marks the turn to be undone.
    pub(super) fn stage(
        &mut self,
        changes: Result<Vec<Change>, SaveError>,
    ) -> Result<(), SaveError> {
        let changes = changes.map_err(|error| self.staged.refuse(error))?;
        self.staged.add(changes)
    }

    /// Returns whether the method may have changed fields that the `#[init]` has derived from the
    /// saved data. An undo does not reach those, so the `#[init]` must run again (G17).
    pub(super) fn may_have_changed_derived(&self) -> bool {
        self.turn.is_mut && self.init_sees_state && self.has_other_fields
    }
}

impl Durable {
    /// Refuses the changes of a call while a restore replaces the actor. The caller would otherwise
    /// get a confirmation for changes that are then overwritten, and that no undo file has (B13).
    fn check_not_replaced(&mut self) -> Result<(), SaveError> {
        if self.autosave().turn.request == Some(RequestKind::Call)
            && self.record().store().is_being_replaced()
            && !ActorMutation::SavesCallsUnderHold.is_planted()
        {
            let why = "a restore is replacing this actor; repeat the call when it has ended";
            return Err(SaveError::Blocked(why.to_owned()));
        }
        Ok(())
    }
}

impl AnyContext<'_> {
    pub(crate) fn autosave(&mut self) -> Option<&mut Autosave> {
        Some(self.durable()?.autosave())
    }

    /// Adds changes to the write at the end of the turn.
    pub(super) fn stage(
        &mut self,
        changes: Result<Vec<Change>, SaveError>,
    ) -> Result<(), SaveError> {
        let durable = self.durable().ok_or_else(no_store)?;
        if let Some(pipeline) = durable.pipeline().filter(|_| !durable.is_starting) {
            pipeline.note_staged();
        }
        durable.autosave().stage(changes)
    }

    /// Requests a reinitialisation if the actor is [stale](Autosave::is_stale). Returns whether it
    /// is stale.
    pub(crate) fn renew_if_stale(&mut self) -> bool {
        let is_stale = self.autosave().is_some_and(|it| it.is_stale);
        if is_stale {
            self.reinitialise();
        }
        is_stale
    }

    /// Makes the last write of a turn. It has the receipt, which proves that the message was
    /// handled, and all staged changes.
    pub(crate) async fn write_turn(&mut self) -> Result<(), SaveError> {
        let staged = self.autosave().map(|it| std::mem::take(&mut it.staged));
        let staged = staged.unwrap_or_default();
        let changes = self.with_start(staged.changes);
        self.write_sized(changes, staged.entry_bytes).await?;
        if let Some(autosave) = self.autosave().filter(|_| staged.forgets) {
            let is_derived = autosave.init_sees_state || autosave.init_sets_field;
            autosave.is_stale = autosave.has_create || (autosave.has_field && is_derived);
        }
        Ok(())
    }

    /// Adds the value that the `#[init]` has given the field to a write, if that value is not saved
    /// yet, and a caller or the other changes may depend on it.
    fn with_start(&mut self, mut changes: Vec<Change>) -> Vec<Change> {
        let Some(durable) = self.durable() else {
            return changes;
        };
        let autosave = durable.autosave();
        let is_unsaved = autosave.has_unsaved_start;
        let is_request = autosave.turn.request.is_some();
        if is_unsaved
            && !ActorMutation::OmitsStart.is_planted()
            && Change::last_state(&changes).is_none()
            && (is_request || !durable.record().has_all(&changes))
        {
            changes.extend(durable.state_before_turn().cloned().map(Change::State));
        }
        changes
    }

    /// Waits until the writes of the actor have ended, and notes their failure.
    pub(crate) async fn await_writes(&mut self) {
        let Some(pipeline) = self.gate() else {
            return;
        };
        pipeline.emptied().await;
        if let (Err(error), Some(turn)) = (pipeline.check(), self.turn()) {
            turn.note_failed_save(error);
            self.reinitialise();
        }
    }

    /// Returns the gate of an actor that has a store.
    pub(crate) fn gate(&mut self) -> Option<Arc<outputs::Pipeline>> {
        self.durable()?.pipeline().cloned()
    }
}
