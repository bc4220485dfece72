//! The end of an incarnation: its last messages, its last writes, `#[stopped]`, and its log line.

use std::sync::Arc;

use super::Exit;
use super::own_stop::hand_on_casts;
use super::runner::{CodeRunner, Runner};
use crate::actor::cell::state::{ActorState, TimeSlice, drop_state};
use crate::actor::cell::{ActorCell, Inbox};
use crate::actor::context::{AnyContext, Context};
use crate::actor::request::Refusal;
use crate::actor::{Actor, Value};
use crate::header::Header;
use crate::header::exit::{ExitReason, log_failure};
use crate::header::policy::Restart;
use crate::header::signals::Signal;
use crate::metrics;
use crate::runtime::memory::pooled_future::PooledFuture;

/// Prepares the end of an actor that has a store or *dependents* (tasks, threads or children),
/// before its mailbox is drained.
#[cold]
pub(super) fn begin_end(
    mut cx: AnyContext<'_>,
    restart: Restart,
    has_handled: bool,
    exit: &mut Exit,
) {
    cx.close_attachments();
    cx.excuse(exit);
    hand_on_casts(&mut cx, restart, has_handled, exit);
}

/// Ends the message loop, and refuses the messages that the actor will not handle any more.
#[inline]
pub(super) fn end_messages<A: Actor>(cell: &ActorCell<A>, inbox: &mut Inbox<A>, exit: &Exit) {
    cell.header.set_ending(exit.reason());
    if cell.header.signals.has_shutdown() {
        cell.header.end_work_wait();
    }
    if matches!(exit, Exit::Idle) {
        // The mailbox was empty. A message that has come since is for the next incarnation.
        cell.header.life.stop();
        report_lost_ticks(&cell.header, A::TICKS.len());
        return;
    }
    if matches!(exit, Exit::Excused(_)) {
        return cell.header.life.stop();
    }
    // If the supervisor asked for the stop, waiting messages get `Shutdown`, even if the last
    // handler was killed or panicked. That reason lets a redirected ref send its calls to the
    // actor's next location.
    cell.drain(inbox, matches!(exit, Exit::HandsOn(_)), || {
        Refusal::Exited(if cell.header.signals.has_shutdown() {
            ExitReason::Shutdown
        } else {
            exit.reason().clone()
        })
    });
}

/// Runs `#[stopped]`, drops the actor's state, and waits until its dependents have ended.
pub(super) async fn stop<A: Actor>(cell: Arc<ActorCell<A>>, mut exit: Exit) -> Exit {
    // SAFETY: the loop polls this future within its time slice, and keeps no other `TimeSlice`
    // value while the actor stops.
    let Some(state) = unsafe { TimeSlice::new(&cell) }.take_state() else {
        return exit;
    };
    let ActorState { mut actor, mut cx } = state;
    if cx.has_store() {
        Box::pin(end_pipeline(cx.any(), &mut exit)).await;
    }
    cx.any().check_last_write(&mut exit);
    if let Some(hook) = stopped_hook(&mut actor, &mut cx, &exit) {
        run_stopped(&cell.header, hook).await;
    }
    cx.any().check_last_write(&mut exit);
    drop_state::<A>(actor);
    end_work(cx.any(), exit.reason()).await;
    exit
}

/// Returns the future of `#[stopped]`, if the hook may run. This function is not async, because
/// code behind an `await` is compiled even if a constant condition rules it out.
fn stopped_hook<'a, A: Actor>(
    actor: &'a mut Value<A>,
    cx: &'a mut Context<A>,
    exit: &'a Exit,
) -> Option<PooledFuture<'a, ()>> {
    if A::STOPPED && (Runner::new(cx.cell()).interruption(Signal::LeaseExpired)).is_none() {
        return Some(cx.stopped_turn(actor, exit.reason()));
    }
    None
}

async fn run_stopped(header: &Header, hook: PooledFuture<'_, ()>) {
    let stopped = CodeRunner { header }.run(hook, Signal::LeaseExpired).await;
    if let Err(ExitReason::Panic { message, location }) = stopped {
        tracing::error!(target: "quorate::exit", actor = header.type_name(), text = message.to_string(), location = location.to_string(), "`stopped` panicked");
    }
}

/// Ends the tasks, threads and children of an actor. After a normal stop, also gives its outbox a
/// moment to deliver durable messages of earlier incarnations. Then waits for its held casts.
async fn end_work(mut cx: AnyContext<'_>, reason: &ExitReason) {
    let runner = CodeRunner {
        header: cx.header(),
    };
    cx.end_dependents().await;
    if *reason == ExitReason::Normal && cx.durable().is_some() {
        drop(Box::pin(runner.run(cx.catch_up_sends(), Signal::LeaseExpired)).await);
    }
    if runner.header.awaits_own_casts() {
        drop(
            runner
                .run(runner.header.own_casts_sent(), Signal::LeaseExpired)
                .await,
        );
    }
}

/// Waits until the saves and outputs in the actor's gate are done, unless the actor is killed or
/// loses its lease (G9).
async fn end_pipeline(mut cx: AnyContext<'_>, exit: &mut Exit) {
    let runner = CodeRunner {
        header: cx.header(),
    };
    let Some(writer) = cx.durable().and_then(|it| it.replace_writer(None)) else {
        return;
    };
    let pipeline = Arc::clone(writer.pipeline());
    let emptied = runner.run(pipeline.emptied(), Signal::LeaseExpired).await;
    writer
        .end(emptied.err().unwrap_or_else(|| exit.reason().clone()))
        .await;
    if let (Err(error), Some(turn)) = (pipeline.check(), cx.turn()) {
        turn.note_failed_save(error);
        cx.check_last_write(exit);
        cx.end_saves();
    }
}

/// Counts one lost run for each `#[tick]` method of an actor that ends because it is idle.
#[cold]
fn report_lost_ticks(header: &Header, ticks: usize) {
    let actor = header.type_name();
    if ticks > 0 {
        (0..ticks).for_each(|_| metrics::lost(actor, "idle_tick"));
        tracing::debug!(
            target: "quorate::dead_letter", name = header.name(), actor, ticks,
            "ticks are lost: the actor ends by `stop_after_idle`, and a tick does not start it again"
        );
    }
}

#[inline]
pub(super) fn log_exit(header: &Header, exit: &Exit) {
    let actor = header.type_name();
    match exit {
        Exit::Ended(reason) | Exit::Excused(reason) if !reason.is_expected() => {
            metrics::failed(actor, reason.label());
            log_failure!(header, ERROR, "an actor ended", reason = reason.to_string());
        }
        // `Shutdown` is not logged as a failure, because a planned stop may come during the start.
        Exit::NotStarted(reason) if *reason != ExitReason::Shutdown => {
            metrics::failed(actor, reason.label());
            log_failure!(
                header,
                ERROR,
                "an actor was not started",
                reason = reason.to_string()
            );
        }
        _ => {}
    }
}
