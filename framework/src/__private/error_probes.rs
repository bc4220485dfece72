//! Lets the compiler choose how the error of a method or of an `#[init]` is written to the log.
//!
//! An error type need not implement any trait, so the framework's generic code cannot print it.
//! Generated code knows the type, and uses a *probe* to select the best trait that the type has.

use std::error::Error;
use std::fmt::Display;
use std::marker::PhantomData;
use std::ops::Deref;

use crate::actor::error_text::{
    ErrorFormat, format_as_display, format_as_error, format_as_type, log_init_error,
};

/// Finds the ways to log a reply's error. [`LacksFormat`] gives `None` for those that do not apply.
#[derive(Debug)]
pub struct ReplyProbe<T>(PhantomData<T>);

impl<T, E: Error + 'static> ReplyProbe<Result<T, E>> {
    /// Writes the error with its sources.
    pub const AS_ERROR: Option<ErrorFormat> = Some(format_as_error::<E>);
}

impl<T, E: Display + 'static> ReplyProbe<Result<T, E>> {
    /// Writes the error by its `Display`.
    pub const AS_DISPLAY: Option<ErrorFormat> = Some(format_as_display::<E>);
}

impl<T, E: 'static> ReplyProbe<Result<T, E>> {
    /// Writes the name of the error's type.
    pub const AS_TYPE: Option<ErrorFormat> = Some(format_as_type::<E>);
}

/// See [`ReplyProbe`].
pub trait LacksFormat {
    /// See [`ReplyProbe`].
    const AS_ERROR: Option<ErrorFormat> = None;
    /// See [`ReplyProbe`].
    const AS_DISPLAY: Option<ErrorFormat> = None;
    /// See [`ReplyProbe`].
    const AS_TYPE: Option<ErrorFormat> = None;
}

impl<T> LacksFormat for ReplyProbe<T> {}

/// Returns the first format that exists. It runs in a constant, so the others are not compiled.
pub const fn first_format(formats: [Option<ErrorFormat>; 3]) -> Option<ErrorFormat> {
    match formats {
        [Some(format), ..] | [_, Some(format), _] => Some(format),
        [.., last] => last,
    }
}

/// Selects how to log the result of an `#[init]`. It takes a value, as the type may have no name.
///
/// Generated code calls `__log_sources` on `&&&InitProbe`. Among the impls whose bounds hold, the
/// compiler takes the one with the most references (autoref specialisation).
#[derive(Debug)]
pub struct InitProbe<'a, T>(pub &'a T);

/// See [`InitProbe`].
pub trait LogSources {
    /// Logs the sources of the error, if `#[init]` has failed. `_actor` is the actor type's name.
    fn __log_sources(&self, _actor: &'static str) {}
}

impl<T, E: Error> LogSources for &&InitProbe<'_, Result<T, E>> {
    fn __log_sources(&self, actor: &'static str) {
        if let Err(error) = self.0 {
            log_init_error(actor, error);
        }
    }
}

/// Covers boxed errors, and those of anyhow and eyre.
impl<T, E: Deref<Target: Error>> LogSources for &InitProbe<'_, Result<T, E>> {
    fn __log_sources(&self, actor: &'static str) {
        if let Err(error) = self.0 {
            log_init_error(actor, &&**error);
        }
    }
}

impl<T> LogSources for InitProbe<'_, T> {}
