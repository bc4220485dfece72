//! Decides when an idle, evicted or dormant actor ends.

use std::task::Context;

use super::runner::CodeRunner;
use super::timers::{Due, Timers};
use crate::actor::context::AnyContext;
use crate::header::Header;
use crate::header::exit::ExitReason;
use crate::header::open_work::WorkKind;
use crate::header::signals::Signal;

/// The time at which an idle actor ends.
pub(super) enum IdleEnd {
    Now,
    /// The [senders](crate::header::senders) must leave first. The last sender wakes the loop.
    AfterSenders,
    /// The actor has open work, and is asked again after another idle time.
    PutOff,
}

/// Polls the timers, and declines an eviction if the actor has something else to do.
pub(super) fn poll_timers(
    timers: &mut Timers,
    mut cx: AnyContext<'_>,
    has_messages: bool,
    is_stopping: bool,
    task: &mut Context<'_>,
) -> Option<Due> {
    let due = timers.poll(has_messages, !is_stopping && is_evicted(&mut cx), task);
    if due.is_none() {
        cx.header().decline_eviction();
    }
    due
}

/// Returns when the actor ends, after its timers have asked for [`Due::Stop`].
pub(super) fn check_idle_end(
    timers: &mut Timers,
    mut cx: AnyContext<'_>,
    has_messages: &mut dyn FnMut() -> bool,
    is_stopping: bool,
    task: &mut Context<'_>,
) -> IdleEnd {
    if is_stopping || cx.has_open_work() || (!is_evicted(&mut cx) && cx.awaits_delayed_cast()) {
        timers.put_off_stop();
        IdleEnd::PutOff
    } else if cx.header().close_if_unused(has_messages, task) {
        IdleEnd::Now
    } else {
        timers.keep_stop_due();
        IdleEnd::AfterSenders
    }
}

/// Returns the reason with which a dormant actor ends now. An actor with a lease that was told to
/// shut down first waits for its senders, and starts once more if they have sent anything.
pub(super) fn dormant_end(
    header: &Header,
    has_messages: &mut dyn FnMut() -> bool,
    task: &mut Context<'_>,
) -> Option<ExitReason> {
    let signal = CodeRunner { header }.interruption(Signal::Stop)?;
    let may_wait = signal == Signal::Shutdown && header.lease().is_some();
    (!(may_wait && (header.has_senders(task) || has_messages()))).then(|| signal.reason())
}

/// Returns the lowest signal that interrupts the start of an actor. A move lets an actor finish a
/// start that follows an orderly end, because accepted casts may wait for that start.
pub(super) fn start_interrupted_by(header: &Header) -> Signal {
    if header.lease().is_some() && header.last_exit().is_some_and(|it| it.is_expected()) {
        Signal::LeaseExpired
    } else {
        Signal::Stop
    }
}

fn is_evicted(cx: &mut AnyContext<'_>) -> bool {
    let header = cx.header();
    header.is_evicted() && !cx.has_open_work() && !header.has_open(WorkKind::Task)
}
