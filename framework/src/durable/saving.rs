//! [`Saving`]: one write of an actor, with its state, reminders, entries and messages.

use std::fmt;
use std::pin::Pin;
use std::task::{self, Poll};
use std::time::{Duration, SystemTime};

use super::turn::LastSave;
use crate::actor::Actor;
use crate::actor::context::{AnyContext, Context};
use crate::actor::outputs::{self, Flushing, Pipeline, log_not_saved};
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::request::{CallError, Method, Request};
use crate::message::form::Form;
use crate::message::schema::Schema;
use crate::mutations::ActorMutation;
use crate::storage::{
    Change, DueTime, EntryChange, RecordWrite, SaveError, SavedMessage, millis, millis_of,
};

/// The longest name of a reminder.
const NAME_BYTES_MAX: usize = 256;
/// The most bytes of the entries and messages of one save.
pub(super) const ENTRY_BYTES_MAX: usize = 256 << 10;

/// Changes of an actor's saved data, as [`Context::put`] and [`Context::remind`] return them. Its
/// methods add to the same write, so that all changes are saved or none.
///
/// End the chain with [`stage`](Self::stage), which adds the changes to the write of the turn.
/// Awaiting the chain does the same, unless it begins with the checkpoint [`Context::save`].
///
/// # Panics
/// The methods panic once the future has been polled.
#[must_use = "nothing is saved without `.stage()`"]
pub struct Saving<'c, A: Actor> {
    pub(super) cx: &'c mut Context<A>,
    write: Write,
}

/// A [`Saving`] without its actor.
struct Write {
    progress: Progress,
    /// True if the actor's code has made this write, and false if the framework has.
    is_of_actor: bool,
    /// Whether this write leaves the message unhandled, so that the message is repeated unless
    /// another write follows (T13).
    is_repeatable: bool,
    /// The size of the entries and messages so far; `None` without any.
    entry_bytes: Option<usize>,
}

enum Progress {
    /// The changes so far, or the error of the first change that cannot be saved.
    Collecting(Result<Vec<Change>, SaveError>),
    Writing(RecordWrite),
    /// A checkpoint waits for the confirmation of its write.
    Confirming(Flushing),
    Ended,
}

impl<A: Actor> Context<A> {
    /// Deletes the saved state, all tables and all reminders, as in `cx.forget().stage()`. The
    /// `#[autosaved]` field gets its default at the end of the turn.
    ///
    /// [Idempotency keys](crate::Request::once) stay for their time, and [durable
    /// messages](Saving::send) are still delivered.
    pub fn forget(&mut self) -> Saving<'_, A> {
        Saving::new(self, vec![Change::Forget])
    }
}

impl<'c, A: Actor> Saving<'c, A> {
    pub(crate) fn new(cx: &'c mut Context<A>, changes: Vec<Change>) -> Self {
        let mut write = Write::new(changes);
        write.is_of_actor = true;
        Self { cx, write }
    }

    /// Adds these changes to the write at the end of the turn, without waiting.
    ///
    /// If a change cannot be saved, as one that is too large, the whole turn is undone, and its
    /// caller gets [`CallError::NotSaved`]. The turn saves the actor's own field, so a state that
    /// was given to `save` is not used.
    pub fn stage(mut self) {
        let cx = &mut self.cx.any();
        // The end of the turn reports any other error.
        if let Err(error) = cx.stage(self.write.take_changes())
            && cx.durable().is_none()
        {
            log_not_saved(cx.header(), &error);
        }
    }

    /// Sets a reminder in this write, as [`Context::remind`] does.
    pub fn remind<M: Method<Actor = A>>(
        self,
        name: &str,
        message: impl FnOnce(&ActorRef<A>) -> Request<'_, M>,
        after: Duration,
    ) -> Self {
        // Otherwise each start would postpone the reminder, so that it might never come.
        if self.is_set_before_start(name) && !ActorMutation::InitPostponesReminder.is_planted() {
            return self;
        }
        self.with_reminder(name, message, DueTime::After(after))
    }

    /// Sets a reminder in this write, as [`Context::remind_at`] does.
    pub fn remind_at<M: Method<Actor = A>>(
        self,
        name: &str,
        message: impl FnOnce(&ActorRef<A>) -> Request<'_, M>,
        at: SystemTime,
    ) -> Self {
        self.with_reminder(name, message, DueTime::At(millis_of(at)))
    }

    /// Sets a periodic reminder in this write, as [`Context::remind_every`] does.
    pub fn remind_every<M: Method<Actor = A>>(
        self,
        name: &str,
        period: Duration,
        message: impl FnOnce(&ActorRef<A>) -> Request<'_, M>,
    ) -> Self {
        if period.is_zero() {
            let why = "the period of a reminder must be longer than zero";
            return self.with(Err(SaveError::Refused(why.to_owned())));
        }
        self.with_reminder(name, message, DueTime::Every(millis(period)))
    }

    /// Removes the reminder of this name in this write, if there is one.
    pub fn cancel_reminder(self, name: &str) -> Self {
        self.with(Ok(Change::Cancel(name.to_owned())))
    }

    /// Returns whether the `#[init]` runs, and a reminder of this name is saved and not cancelled.
    fn is_set_before_start(&self, name: &str) -> bool {
        let Some(durable) = self.cx.durable_ref().filter(|it| it.is_starting) else {
            return false;
        };
        let mut changes = durable.staged().changes.iter().chain(self.changes());
        durable.record().has_reminder_named(name)
            && !changes.any(|it| matches!(it, Change::Cancel(other) if other == name))
    }

    fn with_reminder<M: Method<Actor = A>>(
        self,
        name: &str,
        message: impl FnOnce(&ActorRef<A>) -> Request<'_, M>,
        due: DueTime,
    ) -> Self {
        if name.len() > NAME_BYTES_MAX {
            let why = format!("the name of a reminder has at most {NAME_BYTES_MAX} bytes");
            return self.with(Err(SaveError::Refused(why)));
        }
        if let Some(method) = A::WIRE
            .zip(M::WIRE)
            .and_then(|(all, own)| all.method(own.id))
        {
            self.cx.any().check_reminder(M::NAME, method.arguments);
        }
        let message = SavedMessage::of(&message(&self.cx.me()).into_parts().1, Form::Refused);
        let message = message.map_err(|error| {
            SaveError::Refused(format!("`{}` cannot be a reminder: {error}", M::NAME))
        });
        let change = message.map(|message| Change::remind(name, message, due));
        // A deploy may have renamed the reminder, which would then run twice in each period.
        let starting = self.cx.durable_ref().filter(|it| it.is_starting);
        match (starting.zip(change.as_ref().ok())).and_then(|(it, new)| it.record().renaming(new)) {
            Some(renaming) => self.with(Ok(renaming)).with(change),
            None => self.with(change),
        }
    }

    /// Returns this write, or the error of its first change that cannot be saved. After an error
    /// the write is discarded, and the turn goes on unaffected.
    #[doc(hidden)]
    pub fn checked(mut self) -> Result<Self, SaveError> {
        if let Progress::Collecting(Err(_)) = self.write.progress {
            self.write.take_changes()?;
        }
        Ok(self)
    }

    pub(super) fn changes(&self) -> &[Change] {
        match &self.write.progress {
            Progress::Collecting(Ok(changes)) => changes,
            _ => &[],
        }
    }

    pub(super) fn with_entry(mut self, change: Result<EntryChange, SaveError>) -> Self {
        self.write.add_entry(change);
        self
    }

    pub(super) fn with(mut self, change: Result<Change, SaveError>) -> Self {
        self.write.add(change);
        self
    }
}

impl Write {
    fn new(changes: Vec<Change>) -> Self {
        Self {
            progress: Progress::Collecting(Ok(changes)),
            is_of_actor: false,
            is_repeatable: false,
            entry_bytes: None,
        }
    }

    fn add_entry(&mut self, change: Result<EntryChange, SaveError>) {
        let bytes = self.entry_bytes.get_or_insert(0);
        *bytes += change.as_ref().map_or(0, EntryChange::size);
        if *bytes > ENTRY_BYTES_MAX {
            return self.add(Err(SaveError::TooLarge(ENTRY_BYTES_MAX as u64)));
        }
        self.add(change.map(Change::Entry));
    }

    fn add(&mut self, change: Result<Change, SaveError>) {
        let Progress::Collecting(collected) = &mut self.progress else {
            panic!("a save was changed after it had begun");
        };
        match (collected.as_mut(), change) {
            (Ok(changes), Ok(change)) => changes.push(change),
            (Ok(_), Err(error)) => *collected = Err(error),
            (Err(_), _) => {}
        }
    }

    fn take_changes(&mut self) -> Result<Vec<Change>, SaveError> {
        match std::mem::replace(&mut self.progress, Progress::Ended) {
            Progress::Collecting(changes) => changes,
            _ => panic!("a save was changed after it had begun"),
        }
    }

    /// Stages the changes in the turn. A write with a state is a checkpoint, and goes on to write
    /// all staged changes. Any other write is then complete.
    fn join_turn(&mut self, cx: &mut AnyContext<'_>) -> Result<(), SaveError> {
        let changes = self.take_changes();
        let state = match changes.as_deref() {
            Ok([Change::State(state), ..]) => Some(state.clone()),
            _ => None,
        };
        if state.is_none() && ActorMutation::WritesAwaited.is_planted() {
            self.progress = Progress::Collecting(changes);
            return Ok(());
        }
        cx.stage(changes)?;
        if let Some(state) = state
            && let Some(staged) = cx.take_checkpoint(state)?
        {
            self.progress = Progress::Collecting(Ok(staged.changes));
            self.entry_bytes = staged.entry_bytes;
            self.is_repeatable = ActorMutation::CheckpointKeepsMessage.is_planted();
        }
        Ok(())
    }

    /// Drops the outputs of this turn, and has the actor reinitialised.
    fn fail(&self, cx: &mut AnyContext<'_>, error: SaveError) {
        let error = outputs::for_callers(error);
        cx.reinitialise();
        if let Some(durable) = cx.durable() {
            durable.turn_mut().note_failed_save(error.clone());
            durable.note_failed_save(self.entry_bytes.is_some());
            durable.autosave().staged.refuse(error.clone());
        }
        if let Some(pipeline) = outputs::running() {
            pipeline.fail_method(CallError::NotSaved(error));
        }
    }

    fn poll_write(
        &mut self,
        cx: &mut AnyContext<'_>,
        task: &mut task::Context<'_>,
    ) -> Poll<Result<(), SaveError>> {
        let is_in_doubt = cx.must_reinitialise();
        let durable = cx.durable().ok_or_else(no_store)?;
        if let Progress::Collecting(changes) = &mut self.progress {
            let changes = std::mem::replace(changes, Ok(Vec::new()))?;
            if !durable.receipts().is_open() && !is_in_doubt && durable.record().has_all(&changes) {
                return Poll::Ready(Ok(()));
            }
            let is_unmarked = self.is_repeatable && durable.turn().facts.save.is_none();
            self.progress = Progress::Writing(if is_unmarked {
                durable.write_without_receipt(changes)
            } else {
                durable.write(changes)
            });
        }
        let Progress::Writing(writing) = &mut self.progress else {
            panic!("a save was polled after its end");
        };
        let saved = task::ready!(writing.as_mut().poll(task))?;
        if durable.accept(saved) {
            cx.reset_alarm();
        }
        if self.is_of_actor {
            cx.note_save(LastSave::InFlight);
            if let Some(confirming) = outputs::running().map(Pipeline::checkpoint) {
                self.progress = Progress::Confirming(confirming);
            }
        }
        Poll::Ready(Ok(()))
    }

    fn poll_confirmed(
        &mut self,
        cx: &mut AnyContext<'_>,
        task: &mut task::Context<'_>,
    ) -> Poll<Result<(), SaveError>> {
        if !matches!(self.progress, Progress::Confirming(_)) {
            task::ready!(self.poll_write(cx, task))?;
        }
        if let Progress::Confirming(confirming) = &mut self.progress {
            task::ready!(confirming.as_mut().poll(task))?;
            cx.note_save(LastSave::Confirmed);
            outputs::note_lasting_part();
        }
        Poll::Ready(Ok(()))
    }

    fn poll(
        &mut self,
        cx: &mut AnyContext<'_>,
        task: &mut task::Context<'_>,
    ) -> Poll<Result<(), SaveError>> {
        if self.is_of_actor && matches!(self.progress, Progress::Collecting(_)) {
            self.join_turn(cx)?;
            if matches!(self.progress, Progress::Ended) {
                return Poll::Ready(Ok(()));
            }
        }
        let saved = task::ready!(self.poll_confirmed(cx, task));
        self.progress = Progress::Ended;
        if let Err(error) = &saved {
            log_not_saved(cx.header(), error);
            self.fail(cx, error.clone());
        }
        Poll::Ready(saved)
    }

    /// Fails a write that is dropped before its end.
    fn end(&self, cx: &mut AnyContext<'_>) {
        match self.progress {
            Progress::Ended => {}
            // The turn is undone, because the other changes may depend on these.
            Progress::Collecting(_) if !ActorMutation::AbandonsDropped.is_planted() => {
                drop(cx.stage(Err(SaveError::dropped())));
            }
            _ => {
                self.fail(cx, SaveError::InDoubt);
                if let Some(durable) = cx.durable() {
                    durable.record().store().abandon();
                }
            }
        }
    }
}

impl AnyContext<'_> {
    /// Warns if a reminder's arguments can contain an `ActorRef`, which would make its save fail.
    fn check_reminder(&self, method: &'static str, arguments: &Schema) {
        let text = "the arguments of a reminder can have an `ActorRef`, with which its save fails; \
                    pass the key or the name of that actor, or keep the ref in the saved state";
        if arguments.has_ref() && self.is_first_warning(text, method) {
            let actor = self.header().type_name();
            tracing::warn!(target: "quorate::exit", actor, method, "{text}");
        }
    }

    /// Writes changes for the framework itself, in the same way as a [`Saving`] does.
    pub(crate) async fn write(&mut self, changes: Vec<Change>) -> Result<(), SaveError> {
        self.write_sized(changes, None).await
    }

    /// As [`write`](Self::write), for changes whose entries and messages have this size.
    pub(super) async fn write_sized(
        &mut self,
        changes: Vec<Change>,
        entry_bytes: Option<usize>,
    ) -> Result<(), SaveError> {
        let mut write = Write::new(changes);
        write.entry_bytes = entry_bytes;
        self.finish(write).await
    }

    /// Writes changes of entries that are safe to repeat, without marking the message as handled.
    pub(super) async fn write_repeatable(&mut self, changes: Vec<Change>) -> Result<(), SaveError> {
        let mut write = Write::new(changes);
        write.entry_bytes = Some(0);
        write.is_repeatable = true;
        self.finish(write).await
    }

    pub(super) async fn save_deliveries(&mut self) -> Result<(), SaveError> {
        let mut write = Write::new(Vec::new());
        write.add_entry(Ok(EntryChange::Deliveries));
        self.finish(write).await
    }

    async fn finish(&mut self, write: Write) -> Result<(), SaveError> {
        struct Open<'a, 'c>(Write, &'a mut AnyContext<'c>);

        impl Drop for Open<'_, '_> {
            fn drop(&mut self) {
                self.0.end(self.1);
            }
        }

        let mut open = Open(write, self);
        std::future::poll_fn(|task| open.0.poll(open.1, task)).await
    }
}

impl<A: Actor> Future for Saving<'_, A> {
    type Output = Result<(), SaveError>;

    fn poll(self: Pin<&mut Self>, task: &mut task::Context<'_>) -> Poll<Self::Output> {
        let this = self.get_mut();
        this.write.poll(&mut this.cx.any(), task)
    }
}

pub(super) fn no_store() -> SaveError {
    let why = "the actor has no store, or its state is in doubt after a failure; a spec gets a \
               store by `store` or `reminder_store`";
    SaveError::Failed(why.to_owned())
}

impl<A: Actor> Drop for Saving<'_, A> {
    fn drop(&mut self) {
        self.write.end(&mut self.cx.any());
    }
}

impl<A: Actor> fmt::Debug for Saving<'_, A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Saving")
    }
}
