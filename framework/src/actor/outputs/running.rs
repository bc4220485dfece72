//! Runs a turn of an actor that has a store, and lets the code within it find the actor's gate.

use std::cell::RefCell;
use std::future::poll_fn;
use std::sync::Arc;

use super::Pipeline;
use crate::actor::request::reply::why_dropped;
use crate::header::current;
use crate::runtime::memory::pooled_future::PooledFuture;

thread_local! {
    /// The pipeline of the innermost turn on this thread. Other actors may run inline within that
    /// turn, so the value is valid only while [`current::is_gated`] is true.
    static RUNNING: RefCell<Option<Arc<Pipeline>>> = const { RefCell::new(None) };
}

/// Returns the pipeline if the caller is a turn that has entered its gate.
#[inline]
pub(crate) fn running() -> Option<Arc<Pipeline>> {
    current::is_gated().then(innermost)?
}

#[cold]
fn innermost() -> Option<Arc<Pipeline>> {
    RUNNING.with_borrow(|it| it.clone().filter(|it| it.gate.lock().is_entered()))
}

/// As [`running`], for an output that leaves at once if its turn has not entered the gate yet.
#[inline]
pub(super) fn for_output() -> Option<Arc<Pipeline>> {
    current::is_gated().then(innermost_for_output)?
}

#[cold]
fn innermost_for_output() -> Option<Arc<Pipeline>> {
    innermost().or_else(|| {
        note_lasting_part();
        None
    })
}

/// Notes that an undo would leave a part of the caller's turn in place, if the caller is a turn.
pub(crate) fn note_lasting_part() {
    if current::is_gated()
        && let Some(pipeline) = RUNNING.with_borrow(Clone::clone)
    {
        pipeline.gate.lock().note_lasting_part();
    }
}

/// Returns whether the caller is a turn of this pipeline.
pub(super) fn runs_in(pipeline: &Pipeline) -> bool {
    current::is_gated()
        && RUNNING.with_borrow(|it| it.as_deref().is_some_and(|it| std::ptr::eq(it, pipeline)))
}

/// Runs a turn. `borrows_field` says whether the turn may change the `#[autosaved]` field. It is
/// `None` for an actor without one, whose turn enters the gate only when it stages a change.
pub(crate) async fn run(
    pipeline: Arc<Pipeline>,
    borrows_field: Option<bool>,
    mut turn: PooledFuture<'_, ()>,
) {
    /// Fails a turn that panics or is interrupted.
    struct Unfinished<'a>(&'a Pipeline);

    impl Drop for Unfinished<'_> {
        fn drop(&mut self) {
            self.0.fail_method(why_dropped());
        }
    }

    /// Restores the pipeline of an outer turn, after a panic too.
    struct Restore(Option<Arc<Pipeline>>);

    impl Drop for Restore {
        fn drop(&mut self) {
            RUNNING.set(self.0.take());
        }
    }

    if let Some(borrows_field) = borrows_field {
        pipeline.gate.lock().enter(borrows_field);
    }
    let unfinished = Unfinished(&pipeline);
    poll_fn(|task| {
        let _restore = Restore(RUNNING.replace(Some(Arc::clone(&pipeline))));
        current::gated(|| turn.as_mut().poll(task))
    })
    .await;
    std::mem::forget(unfinished);
    pipeline.gate.lock().end_turn();
    pipeline.wake_writer();
}
