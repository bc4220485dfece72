//! Finds the `Err` in a method's reply, also within an `Ok`.
//!
//! Generic code cannot tell that a type is a `Result`. So generated code, which knows the type,
//! selects an [`ErrorFinder`] by autoref specialisation, and passes it on.

use std::any::Any;
use std::marker::PhantomData;

use crate::actor::request::HandlerError;
use crate::actor::request::handler_error::{NOT_SHOWN, known_text};

/// Returns the error in a reply, if it has one.
pub type ErrorFinder<T> = fn(&T) -> Option<ReplyError<'_>>;

/// The `Err` in a reply.
#[derive(Clone, Copy, Debug)]
pub struct ReplyError<'a> {
    pub(super) value: &'a dyn Any,
    /// Whether the `Err` lies within an `Ok`.
    is_nested: bool,
}

impl<'a> ReplyError<'a> {
    /// Returns the error if its status tells a client to try again.
    pub(crate) fn asking_for_retry(self) -> Option<&'a HandlerError> {
        let error: &HandlerError = self.value.downcast_ref()?;
        matches!(error.status(), 429 | 503).then_some(error)
    }
}

/// The information that the framework keeps about a method's `Err`, whatever its type.
#[derive(Clone)]
pub(super) struct MethodError {
    /// The text that an exit reason or the reply to another node may quote.
    pub(super) text: String,
    /// Whether the status tells a client to try again.
    pub(super) asks_for_retry: bool,
    pub(super) is_nested: bool,
}

impl MethodError {
    #[cold]
    pub(super) fn of(error: ReplyError<'_>) -> Self {
        Self {
            text: known_text(error.value).unwrap_or_else(|| NOT_SHOWN.to_owned()),
            asks_for_retry: error.asking_for_retry().is_some(),
            is_nested: error.is_nested,
        }
    }
}

/// Stands for a reply type. Generated code calls `__error_finder` on `&&&&&ReplyType`, and the
/// compiler takes the impl with the most references, which is that for the most nested `Result`s.
#[derive(Debug)]
pub struct ReplyType<T>(pub PhantomData<T>);

/// See [`ReplyType`].
pub trait HasErrorFinder<T> {
    /// Returns the finder for replies of the type `T`.
    fn __error_finder(&self) -> ErrorFinder<T>;
}

type Two<T, A, B> = Result<Result<T, A>, B>;
type Three<T, A, B, C> = Result<Two<T, A, B>, C>;
type Four<T, A, B, C, D> = Result<Three<T, A, B, C>, D>;

impl<T> HasErrorFinder<T> for ReplyType<T> {
    #[inline]
    fn __error_finder(&self) -> ErrorFinder<T> {
        no_error
    }
}

impl<T, A: Any> HasErrorFinder<Result<T, A>> for &ReplyType<Result<T, A>> {
    #[inline]
    fn __error_finder(&self) -> ErrorFinder<Result<T, A>> {
        in_one
    }
}

impl<T, A: Any, B: Any> HasErrorFinder<Two<T, A, B>> for &&ReplyType<Two<T, A, B>> {
    #[inline]
    fn __error_finder(&self) -> ErrorFinder<Two<T, A, B>> {
        in_two
    }
}

impl<T, A: Any, B: Any, C: Any> HasErrorFinder<Three<T, A, B, C>>
    for &&&ReplyType<Three<T, A, B, C>>
{
    #[inline]
    fn __error_finder(&self) -> ErrorFinder<Three<T, A, B, C>> {
        in_three
    }
}

impl<T, A: Any, B: Any, C: Any, D: Any> HasErrorFinder<Four<T, A, B, C, D>>
    for &&&&ReplyType<Four<T, A, B, C, D>>
{
    #[inline]
    fn __error_finder(&self) -> ErrorFinder<Four<T, A, B, C, D>> {
        |reply| find(reply, in_three)
    }
}

/// The finder for a reply that is no `Result`.
#[inline]
pub fn no_error<T>(_reply: &T) -> Option<ReplyError<'_>> {
    None
}

#[inline]
fn in_one<T, A: Any>(reply: &Result<T, A>) -> Option<ReplyError<'_>> {
    let (value, is_nested) = (reply.as_ref().err()?, false);
    Some(ReplyError { value, is_nested })
}

fn in_two<T, A: Any, B: Any>(reply: &Two<T, A, B>) -> Option<ReplyError<'_>> {
    find(reply, in_one)
}

fn in_three<T, A: Any, B: Any, C: Any>(reply: &Three<T, A, B, C>) -> Option<ReplyError<'_>> {
    find(reply, in_two)
}

/// Returns the `Err` of a reply, or else the error that `within` finds in its `Ok`.
fn find<T, E: Any>(reply: &Result<T, E>, within: ErrorFinder<T>) -> Option<ReplyError<'_>> {
    let Ok(value) = reply else {
        return in_one(reply);
    };
    let is_nested = true;
    within(value).map(|error| ReplyError { is_nested, ..error })
}
