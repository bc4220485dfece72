//! Methods with `#[pipelined]`: their saves return at once. Their *outputs*, such as replies and
//! casts, instead wait in the actor's *gate* until the saves are confirmed.
//!
//! ```text
//! gate        decides when saves are written and outputs leave                    (pure)
//! method      runs a pipelined method, and lets the code within it find the gate
//! outputs     the replies, casts and starts of tasks that wait in the gate
//! casts       sends a cast once the gate has released it
//! writer      the task that writes the saves, and sends the released outputs
//! simulation  randomised tests of the gate
//! ```
//! The gate is under one lock, which is shared by the actor, its writer, and any task that has one
//! of its reply ports. No user code runs under that lock.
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
    /// `None` once the writer has ended. To take both locks, lock this before `gate`.
    task: Mutex<Option<WriterTask>>,
    /// Wakes the task of the writer.
    work: Notify,
    /// Wakes those that wait for the writer.
    progress: Notify,
    /// The receiver whose mailbox was last found stalled, and the time of that. Casts that were
    /// accepted before that time do not wait for room in that mailbox again.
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

    /// Waits until a pipelined method, or other code if `is_pipelined` is false, may begin. Returns
    /// an error if the gate has failed.
    pub(crate) async fn ready(&self, is_pipelined: bool) -> Result<(), SaveError> {
        self.until(|gate| gate.may_begin(is_pipelined) || gate.failure().is_some())
            .await;
        self.gate.lock().check()
    }

    /// Waits until all writes have ended, and all outputs have left or are dropped.
    pub(crate) async fn emptied(&self) {
        self.until(Gate::is_empty).await;
    }

    /// See [`Gate::withhold`].
    pub(crate) fn withhold(&self, output: GatedOutput, kind: HeldKind) {
        let held = self
            .gate
            .lock()
            .withhold(output, kind, method::runs_in(self));
        match held {
            Ok(()) => self.wake_writer(),
            Err(dropped) => outputs::fail(dropped),
        }
    }

    /// Queues the save and the outputs of the running transaction, and returns a future that waits
    /// for its write. `None` if the actor's methods are not transactions.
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
        // A transaction may have queued a save before it failed, and the writer must still write
        // it.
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
