//! The texts that 0.1.4 has stored, or that it sends and needs, in place of a code. They are data,
//! and must not change with the wording of any error.
//!
//! The next release deletes [`is_busy_text`]. The others stay until a format gives their facts a
//! field: saved replies and states may have them for ever, or the previous release needs them.
//!
//! The other folders of this name are in `actor`, `remote/wire`, `storage` and
//! `testing/schema_check`.

use std::fmt;

/// The reason of a `GaveUp` whose effect was cancelled.
pub(crate) const CANCELLED: &str = "its actor has cancelled it";
/// The start of the text with which a subscription is refused if its method has ended the actor.
const METHOD_ENDED: &str = "its method ";
/// The text that precedes the number of the last call read, in the goodbye of a shutdown (W45).
const LAST_CALL: &str = "; last call read: ";

/// Returns whether this is the text of a `HandlerError` that 0.1.4 has made of `CallError::Busy`.
pub(crate) fn is_busy_text(text: &str) -> bool {
    text == "the actor's node is overloaded, and has not handled the call; try again later"
}

/// Returns whether a text quotes a panic, although it has no mark that says so. Such a text was
/// saved, or was copied into a string.
pub(crate) fn quotes_panic(text: &str) -> bool {
    let place = text.split_once("panicked at ").map(|(_, place)| place);
    place.is_some_and(|it| it.contains(".rs:"))
}

/// Returns the refusal of a subscription whose method has ended the actor for this reason.
pub(crate) fn refusal_by_end(reason: &dyn fmt::Display) -> String {
    format!("{METHOD_ENDED}{reason}")
}

/// Returns whether this refusal comes from [`refusal_by_end`].
pub(crate) fn is_refusal_by_end(refusal: &str) -> bool {
    refusal.starts_with(METHOD_ENDED)
}

/// Returns the detail of a goodbye, with the number of the last call that its sender has read.
pub(crate) fn with_last_call(detail: &dyn fmt::Display, last_call: u64) -> String {
    format!("{detail}{LAST_CALL}{last_call}")
}

/// Returns the number in a detail of [`with_last_call`].
pub(crate) fn last_call_in(detail: &str) -> Option<u64> {
    detail.rsplit_once(LAST_CALL)?.1.parse().ok()
}
