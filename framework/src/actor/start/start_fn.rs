//! The function that makes the state of an actor, at first and at every restart.

use std::sync::Arc;

use super::spec::{Start, StartFuture};
use crate::actor::Actor;
use crate::actor::context::Context;
use crate::durable::autosave::Loader;
use crate::header::exit::ExitReason;
use crate::storage::{StateStore, StoredState};

pub(crate) type SyncFn<A> = dyn Fn(&mut Context<A>) -> Result<Start<A>, ExitReason> + Send + Sync;
type AsyncFn<A> = dyn for<'c> Fn(&'c mut Context<A>) -> StartFuture<'c, A> + Send + Sync;

pub(crate) type SavedFn<A> =
    dyn for<'c> Fn(&'c mut Context<A>, Option<StoredState>) -> StartFuture<'c, A> + Send + Sync;

/// The start function of a spec. Cheap to clone.
pub(crate) enum StartFn<A: Actor> {
    Sync(Arc<SyncFn<A>>),
    Async(Arc<AsyncFn<A>>),
    /// The start of an actor that saves its state or has reminders, and its store.
    Saved(Arc<SavedFn<A>>, Option<Arc<Loader<A>>>),
}

impl<A: Actor> StartFn<A> {
    /// Returns the start function of an actor that saves its state. The store is set later, by
    /// `with_store`.
    pub(crate) fn saved<F>(start: F) -> Self
    where
        F: for<'c> Fn(&'c mut Context<A>, Option<StoredState>) -> StartFuture<'c, A>
            + Send
            + Sync
            + 'static,
    {
        Self::Saved(Arc::new(start), None)
    }

    /// Returns a start function that first loads from this store. An actor without a saved state
    /// keeps only its reminders there.
    pub(crate) fn with_store(self, store: Arc<dyn StateStore>) -> Self {
        Self::Saved(self.into_saved(), Some(Arc::new(Loader::new(store))))
    }

    /// Returns a start function that fails until it gets a store.
    pub(crate) fn needing_store(self) -> Self {
        Self::Saved(self.into_saved(), None)
    }

    pub(crate) fn into_saved(self) -> Arc<SavedFn<A>> {
        match self {
            Self::Sync(start) => Arc::new(move |cx, _| Box::pin(std::future::ready(start(cx)))),
            Self::Async(start) => Arc::new(move |cx, _| start(cx)),
            Self::Saved(start, _) => start,
        }
    }

    /// Returns the start that ends by calling `hook`, and tells it whether the actor was made.
    pub(crate) fn followed_by(
        self,
        hook: impl Fn(&mut Context<A>, bool) + Send + Sync + 'static,
    ) -> Self {
        let finish = Arc::new(move |started, cx: &mut Context<A>| {
            hook(cx, matches!(started, Ok(Start::Ready(_))));
            started
        });
        match self {
            Self::Sync(start) => Self::Sync(Arc::new(move |cx| finish(start(cx), cx))),
            Self::Async(start) => Self::Async(Arc::new(move |cx| {
                let (start, finish) = (Arc::clone(&start), Arc::clone(&finish));
                Box::pin(async move { finish(start(cx).await, cx) })
            })),
            Self::Saved(start, store) => {
                let start: Arc<SavedFn<A>> = Arc::new(move |cx, saved| {
                    let (start, finish) = (Arc::clone(&start), Arc::clone(&finish));
                    Box::pin(async move { finish(start(cx, saved).await, cx) })
                });
                Self::Saved(start, store)
            }
        }
    }

    /// Runs the function, for one start.
    pub(crate) async fn run(&self, cx: &mut Context<A>) -> Result<Start<A>, ExitReason> {
        match self {
            Self::Sync(start) => run_measured(&**start, cx),
            Self::Async(start) => start(cx).await,
            Self::Saved(_, None) => Err(ExitReason::error(
                "it saves its state, and nobody has said where: give its spec a `store`",
            )),
            Self::Saved(start, Some(loader)) => (loader.run)(loader, &**start, cx).await,
        }
    }
}

/// Runs a start that is not async, and measures some of these starts.
#[inline(always)]
pub(crate) fn run_measured<A: Actor>(
    start: &SyncFn<A>,
    cx: &mut Context<A>,
) -> Result<Start<A>, ExitReason> {
    let measured = cx.cell().start_time();
    let measured = measured.and_then(|time| Some((time, time.begin()?)));
    let Some((time, begun)) = measured else {
        return start(cx);
    };
    let started = start(cx);
    time.note(begun.elapsed());
    started
}

impl<A: Actor> Clone for StartFn<A> {
    fn clone(&self) -> Self {
        match self {
            Self::Sync(start) => Self::Sync(Arc::clone(start)),
            Self::Async(start) => Self::Async(Arc::clone(start)),
            Self::Saved(start, store) => Self::Saved(Arc::clone(start), store.clone()),
        }
    }
}
