//! [`PrivateText`]: the part of an error's text that is for operators, and not for the clients of a
//! service.
//!
//! A program may wrap our errors in its own, and so hide their types. The part therefore leaves a
//! note on its thread when it is formatted, which [`format_error`] finds.

use std::cell::Cell;
use std::fmt;

thread_local! {
    static FORMATTED: Cell<Privacy> = const { Cell::new(Privacy::Public) };
}

/// A text that may have a path, an address, the words of a database, or those of a failed actor.
#[derive(Debug)]
pub struct PrivateText<T>(pub T);

/// The most private part of a text.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Privacy {
    Public,
    Private,
    /// The text of a panic, which is private too.
    Panic,
}

impl Privacy {
    /// Notes that the text which this thread is formatting has such a part.
    pub(crate) fn note(self) {
        FORMATTED.set(FORMATTED.get().max(self));
    }
}

/// Returns the text of an error, and its most private part.
pub(crate) fn format_error(error: &dyn fmt::Display) -> (String, Privacy) {
    let outer = FORMATTED.replace(Privacy::Public);
    let (text, privacy) = (error.to_string(), FORMATTED.get());
    outer.note();
    (text, privacy)
}

impl<T: fmt::Display> fmt::Display for PrivateText<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        Privacy::Private.note();
        self.0.fmt(f)
    }
}
