//! Begins the work that the inner [message loop](super::message_loop) does not do itself: hooks,
//! the turns of an actor with a store, and the end of the actor.

use super::timers::Timers;
use super::{Exit, Runner, start};
use crate::actor::Actor;
use crate::actor::cell::envelope::Item;
use crate::actor::cell::state::{StateGuard, TimeSlice};
use crate::actor::context::AfterSave;
use crate::actor::handler::Hook;
use crate::header::exit::ExitReason;
use crate::header::signals::Signal;
use crate::runtime::mailbox::MessageNode;
use crate::runtime::memory::pooled_future::PooledFuture;

/// The work that makes the actor leave its inner message loop. It is passed by value, so it must
/// stay small.
pub(super) enum Next<A: Actor> {
    End(Box<ExitReason>),
    /// End because of this signal.
    Interrupted(Signal),
    /// End because there was no message for `stop_after_idle`.
    Idle,
    /// Do the work that follows a save: reinitialise the actor, or update the timer of its
    /// reminders.
    AfterSave,
    /// Wait until the gate, the queue of outputs that wait for their saves, lets the next method or
    /// hook begin. `is_message` says whether that is a method.
    Gate {
        is_message: bool,
    },
    Continue,
    Tick(usize),
    Reminder,
    Item(MessageNode<Item<A>>),
}

/// Begins the hook for this work, if it has one.
///
/// # Errors
/// The actor ends, for this reason.
pub(super) fn begin_hook<A: Actor>(
    runner: &Runner<'_, A>,
    TimeSlice { state, notes }: &mut TimeSlice<'_, A>,
    next: Next<A>,
) -> Result<(), Exit> {
    match next {
        Next::End(reason) => return Err(Exit::Ended(*reason)),
        Next::Interrupted(signal) => return Err(Exit::Ended(signal.reason())),
        // Check the lease before all work except a mailbox item, for which the loop has just
        // checked it.
        _ if !matches!(next, Next::Item(_)) && !runner.header.has_valid_lease() => {
            return Err(Exit::Ended(ExitReason::LeaseExpired));
        }
        Next::Idle => return Err(Exit::Idle),
        Next::AfterSave if state.get().cx.after_save >= AfterSave::Renew => {
            let start = runner.cell.start_fn(false);
            state.begin_handler(|actor, cx| {
                PooledFuture::new(start::reinitialise(start, actor, cx))
            });
        }
        Next::AfterSave => {
            let cx = &mut state.get().cx;
            cx.after_save = AfterSave::Nothing;
            Timers::set_alarm(&mut notes.timers, cx.durable().and_then(|it| it.alarm()));
        }
        Next::Gate { is_message } => {
            if A::IS_AUTOSAVED
                && let Some(pipeline) = state.get().cx.pipeline().cloned()
            {
                // The result is dropped, because the next pass of the loop checks for a failed
                // save.
                let ready = async move { drop(pipeline.ready(is_message).await) };
                state.begin_handler(|_, _| PooledFuture::new(ready));
            }
        }
        Next::Reminder => {
            state.begin_handler(|actor, cx| cx.reminder_turn(actor));
        }
        Next::Continue => begin(state, Hook::Continued),
        Next::Tick(index) => begin(state, Hook::Tick(index)),
        Next::Item(item) => match item.into_inner() {
            Item::Down(down) if state.get().cx.take_monitor(down.monitor) => {
                begin(state, Hook::Down(down));
            }
            Item::Exit(signal) => {
                let cx = &mut state.get().cx;
                let info = runner
                    .code()
                    .exit_signal(*signal, cx.traps_exits(), cx.any());
                if let Some(info) = info.map_err(Exit::Ended)? {
                    begin(state, Hook::Info(info));
                }
            }
            // Only transactions come here. The loop handles all other messages.
            Item::Message { envelope, ext } => {
                let call = ext.and_then(|ext| ext.into_inner().once);
                let sample = state.get().cx.sampler.begin::<A>();
                notes.sample = runner.cell.suspend_sample(sample);
                state.begin_handler(|actor, cx| cx.transaction(actor, envelope, call));
            }
            // An end mark here stems from an earlier incarnation, or from a panic that the actor
            // has caught.
            Item::Down(_) | Item::End(_) => {}
        },
    }
    Ok(())
}

fn begin<A: Actor>(state: &mut StateGuard<'_, A>, hook: Hook) {
    state.begin_handler(|actor, cx| cx.hook_turn(actor, hook));
}
