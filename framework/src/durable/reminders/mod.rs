//! Reminders: messages that an actor saves for itself, and their delivery.
//!
//! A reminder never waits in the mailbox. The message loop reads it from the saved contents when
//! its turn begins, so a reminder that was cancelled or replaced cannot run.
//!
//! ```text
//! runner     tracks which reminder is running, and makes the timer for the next one
//! attempts   counts the attempts of reminders that may crash their process
//! ```
//! `storage/record/change.rs` defines how each write changes the saved reminders.

pub(crate) mod attempts;
mod runner;

use std::future::poll_fn;
use std::pin::pin;
use std::time::{Duration, SystemTime};

use rkyv::util::AlignedVec;
use tokio::time::Instant;
use tracing::Instrument as _;

pub(crate) use self::runner::{Alarm, ErasedReader, ReminderRunner, alarm_causes};
use super::Saving;
use super::callbacks::{ARGUMENT_BYTES_MAX, method_of};
use super::tables::sweep;
use crate::actor::Actor;
use crate::actor::context::{AnyContext, Context};
use crate::actor::refs::actor_ref::ActorRef;
use crate::actor::request::reply::RemotePort;
use crate::actor::request::{Method, Request, stored_name};
use crate::actor::system::System;
use crate::durable::NotFound;
use crate::durable::any_actor::AnyActor;
use crate::durable::autosave::{in_gate, run_message};
use crate::durable::turn::{DeliveryKind, LastWrite};
use crate::header::exit::{ExitReason, log_failure};
use crate::header::{Header, panics};
use crate::message::form::Form;
use crate::message::{Body, EncodeError, FrameBuf};
use crate::mutations::ActorMutation;
use crate::runtime::memory::pooled_future::PooledFuture;
use crate::storage::{Change, Reminder, SavedMessage, StoredState, StoredTypes, Sweep, pauses};

impl<A: Actor> Context<A> {
    /// Saves a message that this actor gets after a delay, even if it has ended or moved by then.
    ///
    /// With [`stage`](Saving::stage), the reminder is in the write of this turn. A reminder of the
    /// same name is replaced, and others stay. In `#[init]`, a saved reminder of the same name is
    /// kept instead, so that a start does not postpone it.
    ///
    /// - **At least once.** The reminder is removed with the write of its handler's turn. If the
    ///   handler panics, returns `Err`, or calls [`fail`](Self::fail), the reminder comes again:
    ///   after 2 s, then twice as late each time, at most an hour apart, with jitter. A handler
    ///   that takes its process down also comes later.
    /// - **Never early**, by the [clock of the store](crate::durable::StateStore::clock). The
    ///   reminders of one actor come in the order of their times.
    /// - **Never dropped.** If a later program lacks the method or cannot read its arguments, the
    ///   reminder counts as failed. `#[reminded(from = OldArguments)]` reads older arguments.
    ///
    /// An actor of `quorate-regions` has a store. Any other needs
    /// [`store`](crate::ChildSpec::store) or [`reminder_store`](crate::ChildSpec::reminder_store).
    /// The messages of an `#[actor(local)]` cannot be saved, and the build fails.
    ///
    /// # Errors
    /// As for [`save`](Self::save). Nothing is written if an argument has an [`ActorRef`], or
    /// beyond the bounds: [`REMINDERS_MAX`](crate::durable::REMINDERS_MAX), 256 bytes of a name, 64
    /// KiB of arguments.
    ///
    /// # Cancel safety
    /// As for [`save`](Self::save).
    ///
    /// # Examples
    ///
    /// ```
    /// # use quorate::prelude::*;
    /// #[actor]
    /// pub struct Trial {
    ///     #[autosaved]
    ///     is_active: bool,
    /// }
    ///
    /// #[actor]
    /// impl Trial {
    ///     pub fn begin(&mut self, cx: &mut Context<Self>) {
    ///         self.is_active = true;
    ///         cx.remind("end", |me| me.end(), Duration::from_hours(24 * 30)).stage();
    ///     }
    ///
    ///     pub fn end(&mut self) {
    ///         self.is_active = false;
    ///     }
    /// }
    /// ```
    pub fn remind<M: Method<Actor = A>>(
        &mut self,
        name: &str,
        message: impl FnOnce(&ActorRef<A>) -> Request<'_, M>,
        after: Duration,
    ) -> Saving<'_, A> {
        Saving::new(self, Vec::new()).remind(name, message, after)
    }

    /// Sets a reminder for a given time. If that time is in the past, the reminder is due at once.
    /// Otherwise like [`remind`](Self::remind).
    pub fn remind_at<M: Method<Actor = A>>(
        &mut self,
        name: &str,
        message: impl FnOnce(&ActorRef<A>) -> Request<'_, M>,
        at: SystemTime,
    ) -> Saving<'_, A> {
        Saving::new(self, Vec::new()).remind_at(name, message, at)
    }

    /// Makes sure that this actor gets a message once in each period, until the reminder is
    /// cancelled or replaced. Otherwise like [`remind`](Self::remind).
    ///
    /// - **`#[init]` may call this at each start.** If the reminder exists with this period, its
    ///   next run stays where it is. If the message is the same too, nothing is written.
    /// - The first run comes one period from now. If this replaces a waiting reminder whose time is
    ///   earlier, the first run keeps that time.
    /// - The times do not drift: a late or failed run does not move the later ones.
    /// - Runs that were missed, as while the program was down, are merged into one run. A failed
    ///   run is repeated like any reminder, and no other run of this reminder comes before it.
    ///
    /// # Errors
    /// As for [`remind`](Self::remind). A period of zero is refused.
    ///
    /// # Examples
    ///
    /// ```
    /// # use quorate::prelude::*;
    /// #[actor]
    /// pub struct Account {
    ///     #[autosaved]
    ///     days: u64,
    /// }
    ///
    /// #[actor]
    /// impl Account {
    ///     #[init]
    ///     fn open(#[autosaved] days: u64, cx: &mut Context<Self>) -> Self {
    ///         cx.remind_every("count", Duration::from_hours(24), |me| me.count()).stage();
    ///         Self { days }
    ///     }
    ///
    ///     pub fn count(&mut self) {
    ///         self.days += 1;
    ///     }
    /// }
    /// ```
    pub fn remind_every<M: Method<Actor = A>>(
        &mut self,
        name: &str,
        period: Duration,
        message: impl FnOnce(&ActorRef<A>) -> Request<'_, M>,
    ) -> Saving<'_, A> {
        Saving::new(self, Vec::new()).remind_every(name, period, message)
    }

    /// Returns the present time on the clock that decides when this actor's reminders are due. Use
    /// it to compute a time for [`remind_at`](Self::remind_at).
    ///
    /// This is the [clock of the store](crate::durable::StateStore::clock), or that of this machine
    /// for an actor without a store. In the handler of a reminder, the result is never earlier than
    /// the reminder's time, whereas [`SystemTime::now`] may be earlier. It also follows the
    /// simulated time of a test.
    pub fn now(&self) -> SystemTime {
        let durable = self.durable_ref();
        durable.map_or_else(SystemTime::now, |it| {
            it.record().store().clock().now_at_once()
        })
    }

    /// Removes the reminder of this name, if there is one. After `Ok` it does not run, even if it
    /// is due. Errors and cancel safety are those of [`save`](Self::save).
    pub fn cancel_reminder(&mut self, name: &str) -> Saving<'_, A> {
        Saving::new(self, Vec::new()).cancel_reminder(name)
    }
}

impl SavedMessage {
    pub(super) fn of<M: Method>(message: &M, form: Form) -> Result<Self, EncodeError> {
        let wire = const {
            M::WIRE.expect("a reminder saves its message: remove `local` from `#[actor(local)]`")
        };
        let mut bytes = AlignedVec::new();
        let mut buf = FrameBuf::new(&mut bytes, ARGUMENT_BYTES_MAX);
        form.scope(|| (wire.encode)(message, &mut buf))?;
        let name = stored_name(M::Actor::RENAMED, M::NAME);
        let method = method_of::<M::Actor>(name).expect("an actor lists all its messages");
        let arguments = StoredState::with_schema(method.arguments.own(), &bytes);
        Ok(Self::new(name, arguments))
    }

    /// Returns the message as a cast, or the reason why this program cannot read it.
    pub(crate) fn read<A: Actor>(&self, system: &System) -> Result<A::Envelope, String> {
        let method = method_of::<A>(&self.method).ok_or("the method is gone")?;
        let decoded = match self.converted(&StoredTypes::of_method(method).in_system(system))? {
            (0, body) => (method.decode)(&body, RemotePort::none()),
            (reader, body) => (method.older[reader - 1].decode)(&body),
        };
        decoded.map_err(|it| it.to_string())
    }

    /// Returns the index of the type in `types` that can read the arguments, and the arguments
    /// converted to that type.
    fn converted(&self, types: &StoredTypes) -> Result<(usize, Body), String> {
        let arguments = self.all_arguments().map_err(|it| it.to_string())?;
        let data = arguments.data().ok_or("the arguments are damaged")?;
        types.convert(data).map_err(|it| it.to_string())
    }
}

/// Runs when the actor's reminder timer fires. The task that delivers the actor's outbox uses the
/// same timer to ask for a write, and this function then saves the progress of the deliveries.
/// Otherwise runs the handler of the due reminder, and saves the outcome.
pub(super) async fn serve(actor: &mut dyn AnyActor) {
    let cx = &mut actor.cx();
    cx.reset_alarm();
    if cx
        .durable()
        .and_then(|it| it.record().sending())
        .is_some_and(|it| it.outbox.take_write_request())
    {
        return drop(cx.save_deliveries().await);
    }
    let record = cx
        .durable()
        .map(|it| it.record())
        .filter(|it| !it.is_held());
    let Some(reminder) = record.and_then(|it| it.next_reminder().cloned()) else {
        return;
    };
    if cx.renew_if_stale() {
        return;
    }
    if attempts::count(cx, &reminder).await.is_err() {
        return cx.reinitialise();
    }
    let Some(durable) = cx.durable() else { return };
    let earlier = durable.reminders().begin(&reminder);
    let backs_off = reminder.failures > 0;
    durable
        .turn_mut()
        .begin(DeliveryKind::Reminder { backs_off }, earlier);
    let began = Instant::now();
    // Catch a panic, and resume it only after the reminder's postponement is saved. Otherwise each
    // restart would run the reminder and panic again at once.
    let was_read = {
        let mut handler = pin!(handle(actor, &reminder.message));
        poll_fn(|task| panics::poll_caught(handler.as_mut(), task)).await
    };
    // Saving the outcome may need a load, and no earlier write may land after that load (G15).
    actor.cx().await_writes().await;
    finish(&mut actor.cx(), &reminder, &was_read, began.elapsed()).await;
    if let Err(panic) = was_read {
        panics::pass_on(panic);
    }
}

/// Runs the method. Returns false if this program cannot read the message.
async fn handle(actor: &mut dyn AnyActor, message: &SavedMessage) -> bool {
    if let Some(rest) = Sweep::of(message) {
        let cx = &mut actor.cx();
        if let Err(error) = Box::pin(sweep(cx, rest)).await
            && let Some(turn) = cx.turn()
        {
            turn.note_error(error.to_string());
        }
        return true;
    }
    // Decode with `read_saved`, because the reminder may be an effect's answer that contains refs.
    let system = actor.cx().system().clone();
    if let Err(why) = system.read_saved(|| actor.read(message)) {
        if let Some(turn) = actor.cx().turn() {
            turn.note_error(why);
        }
        return false;
    }
    if actor.is_not_found() {
        if let Some(turn) = actor.cx().turn() {
            turn.note_error(NotFound.to_string());
        }
        return true;
    }
    let span = message.span(actor.cx().header().type_name());
    let is_mut = actor.kind().is_mut;
    let turn = in_gate(actor, is_mut, |actor| {
        PooledFuture::new(async move {
            run_message(actor, None).await;
            drop(actor.cx().write_turn().await);
        })
    });
    turn.instrument(span).await;
    true
}

/// Saves the outcome of an attempt: the reminder is done, or is postponed for another attempt.
async fn finish(
    cx: &mut AnyContext<'_>,
    reminder: &Reminder,
    was_read: &Result<bool, ExitReason>,
    took: Duration,
) -> Option<()> {
    let durable = cx.durable()?;
    let (needs_load, error) = (
        durable.record().needs_load(),
        durable.turn().error_for_log(),
    );
    // A turn removes its reminder from the record in memory before its write ends. If
    // that write has failed, the store may still have the reminder.
    let may_be_left =
        durable.turn().facts.is_spoilt() && !ActorMutation::EndsFailedReminder.is_planted();
    let is_gone = !durable.record().has_reminder(reminder.number) && !may_be_left;
    if is_gone && cx.verdict(was_read.is_err())?.repeats {
        cx.turn()?.facts.delivery = DeliveryKind::Call;
    }
    let (verdict, is_stuck) = (cx.verdict(was_read.is_err())?, *was_read == Ok(false));
    if verdict.repeats || (error.is_some() && verdict.warning.is_none()) {
        log_failed(cx.header(), reminder, is_stuck, error.as_deref());
    }
    let outcome = match verdict.write {
        Some(LastWrite::Postponement) => {
            let is_leased = cx.header().lease().is_some();
            let pause = pauses::after_failure(reminder.failures, took, is_leased);
            Change::Postpone { pause, is_stuck }
        }
        Some(LastWrite::Receipt) | None => Change::Done,
    };
    let is_saved = save_outcome(cx, reminder.number, outcome).await.is_some();
    let durable = cx.durable()?;
    // Saving the outcome has reloaded the record, but the actor's value still has the changes of
    // the failed save. So the record must be loaded again before it is used.
    if needs_load {
        durable.require_load();
    }
    durable.reminders().end(is_saved);
    if !is_saved {
        durable.turn_mut().facts.delivery = DeliveryKind::Reminder { backs_off: false };
    }
    cx.end_turn(verdict);
    Some(())
}

/// Changes the reminder with this number, unless its handler has removed or replaced it.
async fn save_outcome(cx: &mut AnyContext<'_>, number: u64, outcome: Change) -> Option<()> {
    let is_in_doubt = cx.must_reinitialise();
    let durable = cx.durable()?;
    if is_in_doubt {
        durable.load().await.ok()?;
    }
    if durable.record().has_reminder(number) {
        cx.write(vec![outcome]).await.ok()?;
    }
    Some(())
}

fn log_failed(header: &Header, failed: &Reminder, is_stuck: bool, error: Option<&str>) {
    let (reminder, method) = (&failed.name, &failed.message.method);
    if is_stuck {
        log_failure!(
            header,
            ERROR,
            "a reminder is kept for later: its method is gone or has other arguments; bring the \
             method back, give a renamed one `#[was = \"old\"]`, or give it `#[reminded(from = OldArguments)]`",
            reminder,
            method,
            error
        );
    } else {
        log_failure!(
            header,
            WARN,
            "the handler of a reminder has failed",
            reminder,
            method,
            error
        );
    }
}
