//! [`Storage`]: the store of one incarnation, and the contents that the store has confirmed last.

use std::sync::Arc;
use std::time::Duration;

use super::change::Change;
use super::clock::{ClockFuture, millis_of, time_of};
use super::packed::{Contents, Reminder};
use super::pauses::backoff;
use super::repetition::ReceivedRequest;
use super::requests::OpenRequest;
use super::watch::HookWatch;
use super::{SaveError, StateStore, StoredState, Storing, attempts};
use crate::actor::once::AttemptAnswer;
use crate::actor::pipeline::{self, GateWriter};
use crate::header::exit::ExitReason;

/// The greatest number of reminders of one actor. Each save writes all of them.
pub const REMINDERS_MAX: usize = 1_024;

pub(crate) struct Storage {
    pub(super) store: Arc<dyn StateStore>,
    /// A write that changes only reminders must repeat the state, so the state is kept too.
    /// Pipelined methods see their saves here before those are confirmed.
    pub(super) saved: Contents,
    /// The number of the reminder whose handler runs.
    pub(super) serving: Option<u64>,
    /// The text of the `Err` that this handler has returned.
    pub(super) handler_error: Option<String>,
    /// The attempts in a row whose outcome was not saved. Their reminder is still due, and would
    /// run in a busy loop without a back-off in memory.
    pub(super) unsaved_attempts: u32,
    /// The call with a key whose method runs, or has not come to a confirmed write.
    pub(crate) request: Option<OpenRequest>,
    pub(super) watch: Option<HookWatch>,
    /// Set for an actor with a pipelined method.
    pub(crate) writer: Option<GateWriter>,
}

/// The timer of an actor's next reminder.
pub(crate) struct Alarm {
    pub(crate) sleep: ClockFuture<()>,
    /// Whether the actor must not end by idleness, as nothing would start it at the right time.
    pub(crate) keeps_alive: bool,
}

impl Storage {
    pub(crate) fn new(store: Arc<dyn StateStore>) -> Self {
        Self {
            store,
            saved: Contents::default(),
            serving: None,
            handler_error: None,
            unsaved_attempts: 0,
            request: None,
            watch: None,
            writer: None,
        }
    }

    /// Reads the store, and returns the actor's own state.
    pub(crate) async fn load(&mut self) -> Result<Option<StoredState>, ExitReason> {
        let stored = self.store.load().await.map_err(ExitReason::error)?;
        self.saved = Contents::unpack(stored).ok_or_else(|| {
            ExitReason::error(
                "its saved reminders are damaged, or of a later release of quorate; the saved \
                 state was not changed",
            )
        })?;
        attempts::assess(&mut self.saved.extras.reminders, &*self.store);
        self.request = None;
        Ok(self.saved.state.clone())
    }

    /// Notes that the method of a call with a key begins. Returns the answer if it must not run.
    pub(crate) async fn begin_request(
        &mut self,
        request: &ReceivedRequest,
        age: Duration,
    ) -> Result<(), AttemptAnswer> {
        let now = millis_of(self.store.clock().now().await);
        let requests = &self.saved.extras.requests;
        self.request = Some(requests.open(now, request, age)?);
        Ok(())
    }

    /// Writes these changes at once, or collects them in a pipelined method. The future returns the
    /// new contents.
    pub(super) fn write(&self, changes: Vec<Change>) -> Storing<Contents> {
        let keeps_state = !matches!(changes.first(), Some(Change::State(_) | Change::Forget));
        let mut next = Contents {
            state: self.saved.state.as_ref().filter(|_| keeps_state).cloned(),
            extras: self.saved.extras.clone(),
        };
        let (store, serving) = (Arc::clone(&self.store), self.serving);
        Box::pin(async move {
            let mut now = 0;
            let needs_time = changes.iter().any(|it| it.needs_time(&next));
            if needs_time || !next.extras.requests.is_empty() {
                now = millis_of(store.clock().now().await);
                next.extras.requests.drop_expired(now);
            }
            for change in changes {
                change.apply(&mut next, now, serving);
            }
            if next.extras.reminders.len() > REMINDERS_MAX {
                return Err(SaveError::Failed(format!(
                    "an actor has at most {REMINDERS_MAX} reminders; keep the list in its state, \
                     and one reminder for the earliest entry"
                )));
            }
            match pipeline::running() {
                Some(pipeline) => pipeline.save(next.pack(), store.bytes_max())?,
                None => store.save(next.pack()).await?,
            }
            Ok(next)
        })
    }

    /// Notes that a handler has returned `Err`. Returns whether the handler serves a reminder.
    pub(crate) fn fail_reminder(&mut self, text: impl FnOnce() -> String) -> bool {
        self.handler_error = self.serving.map(|_| text());
        self.serving.is_some()
    }

    /// Returns the time of the next reminder.
    pub(super) fn next_due(&self) -> Option<u64> {
        self.saved.extras.next().map(Reminder::next_attempt)
    }

    /// Returns the timer for the next reminder, if there is one.
    pub(crate) fn alarm(&self) -> Option<Alarm> {
        let (due, store) = (time_of(self.next_due()?), Arc::clone(&self.store));
        let pause = self.unsaved_attempts.checked_sub(1).map(backoff);
        Some(Alarm {
            keeps_alive: pause.is_some() || !store.wakes_actor(),
            sleep: Box::pin(async move {
                if let Some(pause) = pause {
                    tokio::time::sleep(pause).await;
                }
                store.clock().sleep_until(due).await;
            }),
        })
    }
}
