//! The error for a caller whose reply port gets no reply.

use std::sync::{Arc, OnceLock, Weak};

use super::{PortTarget, ReplyPort};
use crate::actor::outputs;
use crate::actor::request::{CallError, Failure};
use crate::header::{current, panics};
use crate::runtime::erased::BoxFuture;
use crate::storage::SaveError;

/// Identifies the turn that has taken a reply port. Its value lives while the method runs.
pub(crate) type TakingTurn = Weak<dyn Send + Sync>;

tokio::task_local! {
    /// The turn whose task is being dropped before it has begun, and why that turn is not saved.
    static UNSAVED: (TakingTurn, SaveError);
}

/// A task that has not begun, and that may hold the reply port of its turn.
struct WaitingTask {
    future: Option<BoxFuture<'static, ()>>,
    turn: TakingTurn,
    error: Arc<OnceLock<SaveError>>,
}

impl<T> ReplyPort<T> {
    /// Notes that the running method has taken the port.
    pub(crate) fn enter_turn(&mut self, turn: TakingTurn) {
        let PortTarget::Ext(ext) = &mut self.0 else {
            return;
        };
        if ext.watch.is_some() {
            // The port comes from a pipe, and an undo would not undo the turn that has begun it.
            outputs::note_lasting_part();
        }
        if let Some(gate) = &mut ext.gate {
            gate.turn = Some(turn);
        }
    }

    /// Returns whether the method that has taken the port has ended.
    pub(crate) fn is_of_earlier_turn(&self) -> bool {
        self.turn().is_some_and(|it| it.strong_count() == 0)
    }

    #[cold]
    pub(super) fn fail_dropped(&mut self) {
        let unsaved = UNSAVED.try_with(|(turn, error)| {
            (self.turn()?.ptr_eq(turn)).then(|| CallError::NotSaved(error.clone()))
        });
        let error = unsaved.ok().flatten().unwrap_or_else(why_dropped);
        self.answer_failure(Failure::Lost(error));
    }

    fn turn(&self) -> Option<&TakingTurn> {
        match &self.0 {
            PortTarget::Ext(ext) => ext.gate.as_ref()?.turn.as_ref(),
            _ => None,
        }
    }
}

/// Wraps a task of the running turn, which has taken a reply port. If the turn is not saved and the
/// task has that port, the caller gets the turn's error.
pub(crate) fn task_with_port(
    turn: TakingTurn,
    future: BoxFuture<'static, ()>,
) -> BoxFuture<'static, ()> {
    let (future, error) = (Some(future), Arc::<OnceLock<_>>::default());
    outputs::on_undo(|| {
        let error = Arc::clone(&error);
        move |why| {
            if let CallError::NotSaved(why) = why {
                error.get_or_init(|| why);
            }
        }
    });
    Box::pin(
        WaitingTask {
            future,
            turn,
            error,
        }
        .run(),
    )
}

impl WaitingTask {
    async fn run(mut self) {
        if let Some(future) = self.future.take() {
            future.await;
        }
    }
}

impl Drop for WaitingTask {
    fn drop(&mut self) {
        if let Some(error) = self.error.get() {
            UNSAVED.sync_scope((self.turn.clone(), error.clone()), || self.future = None);
        }
    }
}

/// Returns the error for a port that is dropped without a reply: `Exited` if the actor is panicking
/// or ending, and `NoReply` if its handler has simply dropped the port.
pub(crate) fn why_dropped() -> CallError {
    match panics::unwinding().or_else(current::ending) {
        Some(reason) => {
            current::mark_end();
            CallError::Exited(reason)
        }
        None => CallError::NoReply,
    }
}
