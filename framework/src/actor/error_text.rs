//! The text of an error for the log: with its sources, or else the name of its type.
//!
//! These texts are for the log only. Sources often name paths, addresses or queries, so a reply, an
//! exit reason and a saved record must not have them.

use std::any::{Any, type_name};
use std::error::Error;
use std::fmt::{Display, Write as _};
use std::io;

use crate::actor::request::handler_error::{NOT_SHOWN, known_text};
use crate::header::{Header, panics};
use crate::runtime::log_limiter::log_limited;

/// The most sources that a text includes. The bound also ends a cyclic chain of sources.
const SOURCES_MAX: usize = 16;

/// Returns the text of an error of one type, and `None` for all other types.
pub(crate) type ErrorFormat = fn(&dyn Any) -> Option<String>;

/// The formats for the errors of an actor's methods. A reply that is no `Result` has `None`.
pub type ErrorFormats = &'static [Option<ErrorFormat>];

/// Returns the text of a method's `Err`.
#[cold]
pub(crate) fn log_text(error: &dyn Any, formats: ErrorFormats) -> String {
    // Try these formats first, because the actor's own format for a boxed error knows only its
    // `Display`, and would omit its sources.
    let common: [ErrorFormat; 4] = [
        |it| {
            Some(with_sources(
                &**it.downcast_ref::<Box<dyn Error + Send + Sync>>()?,
            ))
        },
        |it| Some(with_sources(&**it.downcast_ref::<Box<dyn Error + Send>>()?)),
        format_as_error::<io::Error>,
        known_text,
    ];
    let mut formats = common.iter().chain(formats.iter().flatten());
    let text = guarded(&mut || formats.find_map(|format| format(error)));
    text.unwrap_or_else(|| NOT_SHOWN.to_owned())
}

/// Logs the error of an `#[init]` if its sources add to the text that the exit reason has.
#[cold]
pub(crate) fn log_init_error(actor: &'static str, error: &dyn Error) {
    let text = guarded(&mut || {
        let text = with_sources(error);
        (text != displayed(error)).then_some(text)
    });
    if let Some(error) = text {
        log_limited!(target: "quorate::exit", ERROR, "the `#[init]` of an actor has failed", actor, error);
    }
}

/// Logs the error of a `cx.fail` if its `{:#}` form adds to the text that the exit reason has.
#[cold]
pub(crate) fn log_causes(actor: &Header, error: &dyn Display) {
    let (actor, short, error) = (actor.type_name(), displayed(error), alternate(error));
    if error != short {
        log_limited!(target: "quorate::exit", ERROR, "an actor has called `cx.fail`", actor, error);
    }
}

pub(crate) fn format_as_error<E: Error + 'static>(error: &dyn Any) -> Option<String> {
    Some(with_sources(error.downcast_ref::<E>()?))
}

pub(crate) fn format_as_display<E: Display + 'static>(error: &dyn Any) -> Option<String> {
    Some(alternate(error.downcast_ref::<E>()?))
}

pub(crate) fn format_as_type<E: 'static>(error: &dyn Any) -> Option<String> {
    let name = type_name::<E>();
    error
        .is::<E>()
        .then(|| format!("a `{name}`; implement `Display` for it to see its text"))
}

/// Runs the program's formatting code and catches its panic, because logging must not end an actor.
fn guarded(format: &mut dyn FnMut() -> Option<String>) -> Option<String> {
    panics::caught(format).unwrap_or_else(|_| Some("not shown: its `Display` has panicked".into()))
}

fn with_sources(error: &dyn Error) -> String {
    let mut text = displayed(error);
    for source in std::iter::successors(error.source(), |&it| it.source()).take(SOURCES_MAX) {
        let cause = displayed(source);
        // Many errors quote their source themselves.
        if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

/// Unlike `to_string`, this does not panic if `fmt` returns an error.
fn displayed(error: &dyn Display) -> String {
    let mut text = String::new();
    let _ = write!(text, "{error}");
    text
}

/// Formats an error with `{:#}`. The errors of anyhow and eyre do not implement `Error`, but show
/// their sources in this form.
fn alternate(error: &dyn Display) -> String {
    displayed(&format_args!("{error:#}"))
}
