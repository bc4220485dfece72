//! [`ReminderRunner`]: the reminder whose handler runs, and the timer of the next reminder.

use std::any::Any;
use std::sync::Arc;

use crate::storage::{ClockFuture, OpenRecord, Reminder, backoff, time_of};

/// The [`ReadMessage`](crate::durable::any_actor::ReadMessage) of an actor, without its type.
pub(crate) type ErasedReader = &'static (dyn Any + Send + Sync);

/// The part of an actor's reminders that is not saved.
pub(crate) struct ReminderRunner {
    /// The function that decodes reminders. It is kept here, so that the decoders of methods are
    /// compiled only for actor types that get a store.
    reader: ErasedReader,
    /// The number of the reminder whose handler runs.
    serving: Option<u64>,
    /// The number of consecutive attempts whose outcome could not be saved. Their reminder is still
    /// due, and would run in a busy loop without this back-off in memory.
    unsaved_attempts: u32,
}

/// The timer of an actor's next reminder.
pub(crate) struct Alarm {
    pub(crate) sleep: ClockFuture<()>,
    /// Whether the actor must not end by idleness, as nothing would start it at the right time.
    pub(crate) keeps_alive: bool,
}

impl ReminderRunner {
    pub(crate) fn new(reader: ErasedReader) -> Self {
        Self {
            reader,
            serving: None,
            unsaved_attempts: 0,
        }
    }

    pub(crate) fn reader(&self) -> ErasedReader {
        self.reader
    }

    pub(crate) fn serving(&self) -> Option<u64> {
        self.serving
    }

    /// Notes that the handler of a reminder begins. Returns the number of its earlier attempts.
    pub(super) fn begin(&mut self, reminder: &Reminder) -> u32 {
        self.serving = Some(reminder.number);
        (reminder.failures)
            .saturating_add(reminder.unfinished_before())
            .saturating_add(self.unsaved_attempts)
    }

    /// Notes the end of an attempt, and whether its outcome is saved.
    pub(super) fn end(&mut self, is_saved: bool) {
        self.serving = None;
        self.unsaved_attempts = if is_saved {
            0
        } else {
            self.unsaved_attempts + 1
        };
    }

    /// Returns a timer that fires when the next reminder is due, or when the outbox needs a write.
    /// `None` if the actor has neither reminders nor an outbox.
    pub(crate) fn alarm(&self, record: &OpenRecord) -> Option<Alarm> {
        let (due, sending) = (alarm_causes(record).0, record.sending().cloned());
        let store = (due.is_some() || sending.is_some()).then(|| Arc::clone(record.store()))?;
        let pause = self.unsaved_attempts.checked_sub(1).map(backoff);
        let keeps_alive = pause.is_some() || !store.wakes_actor();
        let reminder = async move {
            if let Some(pause) = pause {
                tokio::time::sleep(pause).await;
            }
            match due {
                Some(due) => store.clock().sleep_until(time_of(due)).await,
                None => std::future::pending().await,
            }
            if let Some(hold) = store.restore_hold().filter(|it| it.keeps_reminders()) {
                Box::pin(hold.ended()).await;
            }
        };
        let sleep: ClockFuture<()> = match sending {
            None => Box::pin(reminder),
            Some(entries) => Box::pin(async move {
                tokio::select! {
                    biased;
                    () = entries.outbox.needs_write() => {}
                    () = reminder => {}
                }
            }),
        };
        Some(Alarm { sleep, keeps_alive })
    }
}

/// Returns the time of the next reminder, and whether there is an outbox that may ask for a write.
pub(crate) fn alarm_causes(record: &OpenRecord) -> (Option<u64>, bool) {
    let due = record.next_reminder().map(Reminder::next_attempt);
    (due, record.sending().is_some())
}
