//! Methods with `#[pipelined]`: their saves return at once, and their outputs wait instead.
//!
//! ```text
//! gate      decides when saves are written and outputs leave                      (pure)
//! method    runs a pipelined method, and tells the code within it about its gate
//! outputs   replies, casts and the starts of tasks while they are held
//! casts     the way of a held cast into a mailbox
//! writer    the task that writes, and carries out released outputs
//! ```
//! The actor, its writer and the tasks with its reply ports share the gate under one lock. No code
//! of users runs under that lock.
//!
//! The rules G1 to G10 are in `docs/internals/pipelined-saves.md`.

mod casts;
mod gate;
mod method;
mod outputs;
#[cfg(test)]
mod simulation;
mod writer;

use std::sync::Arc;

use tokio::sync::Notify;
use tokio::time::Instant;

pub(crate) use self::casts::{hold_cast, hold_message};
pub(crate) use self::gate::HeldKind;
use self::gate::{Dropped, Gate};
pub(crate) use self::method::{Flushing, flush, hook, run, running};
pub(crate) use self::outputs::{
    GatedOutput, hold_as_cast, permission, permission_for_message, permission_to_send,
};
pub(crate) use self::writer::GateWriter;
use self::writer::WriterTask;
use crate::actor::request::CallError;
use crate::id::ActorId;
use crate::mutations::ActorMutation;
use crate::runtime::lock::Mutex;
use crate::storage::{SaveError, SaveGate, UnwrittenRecord};

type ActorGate = Gate<UnwrittenRecord, GatedOutput>;

/// The gate of an actor, with the means to wait for it.
pub(crate) struct Pipeline {
    gate: Mutex<ActorGate>,
    /// `None` once the writer has ended. It is locked before the gate.
    task: Mutex<Option<WriterTask>>,
    /// Wakes the task of the writer.
    work: Notify,
    /// Wakes those that wait for the writer.
    progress: Notify,
    /// The last mailbox that was found stalled, and the time. Older casts do not wait for it again.
    stall: Mutex<Option<(ActorId, Instant)>>,
}

impl Pipeline {
    fn new(has_transactions: bool) -> Self {
        Self {
            gate: Mutex::new(Gate::new(has_transactions)),
            task: Mutex::default(),
            work: Notify::new(),
            progress: Notify::new(),
            stall: Mutex::default(),
        }
    }

    /// See [`Gate::may_begin`].
    pub(crate) fn may_begin(&self, is_pipelined: bool) -> bool {
        self.gate.lock().may_begin(is_pipelined)
    }

    /// See [`Gate::is_open`].
    pub(crate) fn is_open(&self) -> bool {
        self.gate.lock().is_open()
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.gate.lock().failure().is_some()
    }

    /// See [`Gate::check`].
    pub(crate) fn check(&self) -> Result<(), SaveError> {
        self.gate.lock().check()
    }

    /// Waits until such code may begin, or the gate has failed.
    pub(crate) async fn ready(&self, is_pipelined: bool) -> Result<(), SaveError> {
        self.until(|gate| gate.may_begin(is_pipelined) || gate.failure().is_some())
            .await;
        self.gate.lock().check()
    }

    /// Waits until all writes have ended, and all outputs have left or are dropped.
    pub(crate) async fn emptied(&self) {
        self.until(Gate::is_empty).await;
    }

    /// See [`Gate::hold`].
    pub(crate) fn hold(&self, output: GatedOutput, kind: HeldKind) {
        let held = self.gate.lock().hold(output, kind, method::runs_in(self));
        match held {
            Ok(()) => self.wake_writer(),
            Err(dropped) => outputs::fail(dropped),
        }
    }

    /// Lets the running transaction join, and returns the wait for its write. `None` for a gate
    /// without transactions.
    pub(crate) fn checkpoint(self: Arc<Self>) -> Option<Flushing> {
        let mut gate = self.gate.lock();
        gate.has_transactions().then(|| gate.join())?;
        drop(gate);
        Some(method::wait_until_empty(self))
    }

    /// Undoes the outputs of the running transaction. Returns whether it has made a call.
    pub(crate) fn undo(&self, error: CallError) -> bool {
        let (undone, has_called) = self.gate.lock().undo();
        outputs::fail((undone, error));
        has_called
    }

    /// See [`Gate::fail_method`].
    pub(crate) fn fail_method(&self, error: CallError) {
        self.fail(|gate| gate.fail_method(error));
        // A transaction may have let a save join, of which the writer does not know yet.
        self.wake_writer();
    }

    fn fail(&self, change: impl FnOnce(&mut ActorGate) -> Dropped<GatedOutput>) {
        let dropped = change(&mut self.gate.lock());
        outputs::fail(dropped);
        self.progress.notify_waiters();
    }

    async fn until(&self, holds: impl Fn(&ActorGate) -> bool) {
        loop {
            let progress = self.progress.notified();
            if holds(&self.gate.lock()) {
                return;
            }
            progress.await;
        }
    }
}

impl SaveGate for Pipeline {
    fn save(&self, state: UnwrittenRecord, bytes_max: usize) -> Result<(), SaveError> {
        let bytes = state.bytes();
        if bytes > bytes_max {
            return Err(SaveError::TooLarge(bytes_max as u64));
        }
        self.gate.lock().save(state, bytes)
    }

    fn flush(self: Arc<Self>) -> Flushing {
        if ActorMutation::FullTailReleasesReply.is_planted() {
            self.gate.lock().join();
        }
        self.gate.lock().join_saves();
        method::wait_until_empty(self)
    }
}
