//! [`CallKind`]: how long admission lets a call wait.

tokio::task_local! {
    static SHORT_WAIT: ();
}

/// The kinds of calls that admission treats differently.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallKind {
    /// A call from an actor with a lease (A6).
    Begun,
    /// A call that may wait in a queue until its deadline.
    New,
    /// A new call whose deadline is late only for the sake of fail-overs (A10).
    ShortWait,
}

impl CallKind {
    pub(crate) fn of(has_begun: bool, has_short_wait: bool) -> Self {
        if has_begun {
            Self::Begun
        } else if has_short_wait {
            Self::ShortWait
        } else {
            Self::New
        }
    }
}

/// Runs a future whose calls are admitted only to short queues, whatever their deadlines.
pub fn with_short_wait<F: Future>(calls: F) -> impl Future<Output = F::Output> {
    SHORT_WAIT.scope((), calls)
}

/// Returns whether the caller runs within [`with_short_wait`].
pub(crate) fn has_short_wait() -> bool {
    SHORT_WAIT.try_get().is_ok()
}
