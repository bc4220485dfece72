//! [`Pipeline`]: the gate of one actor, with the means to wait for it.
//!
//! The gate is under one lock, which is shared by the actor, its writer, and any task that has one
//! of its reply ports. No user code runs under that lock.

use std::pin::Pin;
use std::sync::Arc;

use tokio::sync::Notify;
use tokio::time::Instant;

use super::gate::{CastTarget, Dropped, Gate, HeldKind};
use super::held::{self, GatedOutput};
use super::running::runs_in;
use super::writer::WriterTask;
use crate::actor::request::CallError;
use crate::header::current;
use crate::id::ActorId;
use crate::metrics;
use crate::mutations::ActorMutation;
use crate::runtime::lock::Mutex;
use crate::runtime::log_limiter::log_limited;
use crate::storage::{SaveError, SaveGate, UnwrittenRecord};

/// The wait of a turn for an empty gate.
pub(crate) type Flushing = Pin<Box<dyn Future<Output = Result<(), SaveError>> + Send>>;

type ActorGate = Gate<UnwrittenRecord, GatedOutput>;

/// The gate of an actor, with the means to wait for it.
pub(crate) struct Pipeline {
    pub(super) gate: Mutex<ActorGate>,
    /// `None` once the writer has ended. To take both locks, lock this before `gate`.
    pub(super) task: Mutex<Option<WriterTask>>,
    /// Wakes the task of the writer.
    pub(super) work: Notify,
    /// Wakes those that wait for the writer.
    pub(super) progress: Notify,
    /// The receiver whose mailbox was last found stalled, and the time of that. Casts that were
    /// accepted before that time do not wait for room in that mailbox again.
    pub(super) stall: Mutex<Option<(ActorId, Instant)>>,
}

impl Pipeline {
    pub(super) fn new() -> Self {
        Self {
            gate: Mutex::new(Gate::new()),
            task: Mutex::default(),
            work: Notify::new(),
            progress: Notify::new(),
            stall: Mutex::default(),
        }
    }

    /// See [`Gate::may_begin`].
    pub(crate) fn may_begin(&self, is_message: bool) -> bool {
        self.gate.lock().may_begin(is_message)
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

    /// Waits until a message, or else a hook or a reminder, may begin. Returns an error if the gate
    /// has failed.
    pub(crate) async fn ready(&self, is_message: bool) -> Result<(), SaveError> {
        self.until(|gate| gate.may_begin(is_message) || gate.failure().is_some())
            .await;
        self.gate.lock().check()
    }

    /// Waits until all writes have ended, and all outputs have left or are dropped.
    pub(crate) async fn emptied(&self) {
        self.until(Gate::is_empty).await;
    }

    /// See [`Gate::withhold`].
    pub(super) fn withhold(&self, output: GatedOutput, kind: HeldKind) {
        let held = self.gate.lock().withhold(output, kind, runs_in(self));
        match held {
            Ok(()) => self.wake_writer(),
            Err(dropped) => held::fail(dropped),
        }
    }

    /// See [`Gate::note_staged`].
    pub(crate) fn note_staged(&self) {
        self.gate.lock().note_staged();
    }

    /// See [`Gate::note_repeated`].
    pub(crate) fn note_repeated(&self) {
        self.gate.lock().note_repeated();
    }

    /// See [`Gate::note_shared`].
    pub(crate) fn note_shared(&self) {
        self.gate.lock().note_shared();
    }

    /// Queues the outputs of the running turn, and waits until they have left (G14).
    pub(crate) fn checkpoint(self: Arc<Self>) -> Flushing {
        self.gate.lock().join();
        self.flushed()
    }

    /// Drops the outputs of the running turn. Callers whose replies are among them get `error`.
    pub(crate) fn undo(&self, error: CallError) {
        let undone = self.gate.lock().undo();
        held::fail((undone, error));
    }

    /// See [`Gate::admit_call`]. Returns the future that the call must await.
    #[cold]
    pub(super) fn admit_call(
        self: Arc<Self>,
        to: CastTarget,
        is_change: bool,
        (actor, method): (&'static str, &'static str),
    ) -> Result<Flushing, CallError> {
        if ActorMutation::CallReleasesOutputs.is_planted() {
            self.gate.lock().join();
        }
        let is_change = is_change && !ActorMutation::AllowsChangingCall.is_planted();
        if self.gate.lock().admit_call(to, is_change) {
            return Ok(self.flushed());
        }
        let error = CallError::UnsavedTurn { actor, method };
        let (caller, turn) = current::handling().unzip();
        log_limited!(target: "quorate::exit", WARN, "a call was refused", caller, turn, error = error.to_string());
        Err(error)
    }

    /// Returns a future that waits until all that has joined the gate is written or has left.
    pub(super) fn flushed(self: Arc<Self>) -> Flushing {
        if !self.may_begin(false)
            && let Some((actor, method)) = current::handling()
        {
            metrics::waited_for_gate(actor, method);
        }
        self.wake_writer();
        Box::pin(async move { self.ready(false).await })
    }

    /// See [`Gate::fail_method`].
    pub(crate) fn fail_method(&self, error: CallError) {
        self.fail(|gate| gate.fail_method(error));
        // The turn may have queued a save before it failed, and the writer must still write it.
        self.wake_writer();
    }

    pub(super) fn fail(&self, change: impl FnOnce(&mut ActorGate) -> Dropped<GatedOutput>) {
        let dropped = change(&mut self.gate.lock());
        held::fail(dropped);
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
        self.flushed()
    }
}
