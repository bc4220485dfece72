//! The start of an incarnation: runs `#[init]`, puts the state into the cell, tells the supervisor.

use std::sync::Arc;

use tracing::Span;

use super::Exit;
use super::runner::Runner;
use super::timers::Timers;
use crate::actor::Actor;
use crate::actor::cell::ActorCell;
use crate::actor::cell::handover::drop_start;
use crate::actor::cell::state::{ActorState, Turn};
use crate::actor::child::Report;
use crate::actor::context::Context;
use crate::actor::spec::Start;
use crate::actor::start_fn::StartFn;
use crate::header::exit::ExitReason;
use crate::header::signals::Signal;

/// Starts an actor. Returns once the supervisor knows that the actor has started.
pub(super) async fn start<A: Actor>(
    cell: Arc<ActorCell<A>>,
    start: Option<StartFn<A>>,
    span: Option<Arc<Span>>,
    report: Report,
) -> Result<(), Exit> {
    let Some(start) = start else {
        let reason = "its supervisor has forgotten its spec";
        return Err(Exit::NotStarted(ExitReason::error(reason)));
    };
    // SAFETY: the context is dropped before the cell: with this future, which keeps the cell, or in
    // the cell itself.
    let mut cx = unsafe { Context::new(&cell) };
    let started = Runner::new(&cell)
        .run(start.run(&mut cx), Signal::Stop)
        .await;
    drop_start(Some(start));
    let exit = match started {
        Ok(Ok(Start::Ready(_))) if cx.starts_anew() => Exit::NotStarted(not_saved()),
        Ok(Ok(Start::Ready(actor))) => {
            {
                // SAFETY: the loop has the turn while it polls this, and no `Turn` in this stage.
                let mut turn = unsafe { Turn::new(&cell) };
                turn.notes.span = span;
                turn.notes.timers = Timers::new::<A>(cell.idle_times());
                *turn.state.slot() = Some(ActorState { actor, cx });
            }
            report.started(&cell.header).await;
            return Ok(());
        }
        Ok(Ok(Start::Ignore)) => Exit::Ignored,
        Ok(Err(reason)) | Err(reason) => Exit::NotStarted(reason),
    };
    cx.end_tasks().await;
    Err(exit)
}

/// Makes the state of a running actor anew, from its last saved state. If that fails, the actor
/// ends.
pub(super) async fn start_anew<A: Actor>(
    start: Option<StartFn<A>>,
    actor: &mut A,
    cx: &mut Context<A>,
) {
    cx.begin_anew().await;
    let started = match &start {
        Some(start) => start.run(cx).await,
        None => Err(ExitReason::error(
            "its state was not saved, and its supervisor has forgotten its spec",
        )),
    };
    let reason = match started {
        // Otherwise it would be made anew for ever.
        Ok(Start::Ready(_)) if cx.starts_anew() => Some(not_saved()),
        Ok(Start::Ready(new)) => {
            *actor = new;
            None
        }
        Ok(Start::Ignore) => Some(ExitReason::Normal),
        Err(reason) => Some(reason),
    };
    if let Some(reason) = reason {
        cx.end_saves();
        cx.stop_with(reason);
    }
    drop_start(start);
}

/// The end of an actor whose `#[init]` could not save.
fn not_saved() -> ExitReason {
    ExitReason::error("its `#[init]` could not save its state")
}
