//! [`PrivateText`]: the part of an error's text that is for operators, and not for the clients of a
//! service.
//!
//! Such a part may lie deep within one of our own errors. Formatting a `PrivateText` therefore
//! raises a thread-local level, which [`format_error`] reads.

use std::cell::Cell;
use std::fmt;

thread_local! {
    static NOTED: Cell<TextKind> = const { Cell::new(TextKind::Plain) };
}

/// The kinds of texts. A text with parts of several kinds has the last of these.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum TextKind {
    Plain,
    /// The text says that an overloaded node has refused a call.
    Busy,
    Private,
    /// The text quotes a panic.
    Panic,
}

/// A text that may contain a path, an address, or an error message of a database or of a failed
/// actor.
#[derive(Debug)]
pub(crate) struct PrivateText<T>(pub(crate) T);

impl<T: fmt::Display> fmt::Display for PrivateText<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        note(TextKind::Private);
        self.0.fmt(f)
    }
}

/// The text of `CallError::Busy`.
pub(crate) struct BusyText;

impl fmt::Display for BusyText {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        note(TextKind::Busy);
        f.write_str("the actor's node is overloaded, and has not handled the call; try again later")
    }
}

/// Notes that the text which this thread is formatting has a part of this kind.
pub(crate) fn note(kind: TextKind) {
    NOTED.set(NOTED.get().max(kind));
}

/// Returns the text of an error, and its kind.
pub(crate) fn format_error(error: &dyn fmt::Display) -> (String, TextKind) {
    let outer = NOTED.replace(TextKind::Plain);
    let (text, kind) = (error.to_string(), NOTED.get());
    NOTED.set(outer.max(kind));
    (text, kind)
}
