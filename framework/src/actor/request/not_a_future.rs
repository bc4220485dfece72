//! Makes the compiler name `into_future` when a [`Request`] is passed as a future.
//!
//! The impl here never applies, so a request is still no future. It only gives the compiler a
//! condition to report, whose error has our words.

use std::pin::Pin;
use std::task::{Context, Poll};

use super::{CallError, Method, Request};

/// No type has this trait. A program cannot implement it, because it cannot name it.
#[diagnostic::on_unimplemented(
    message = "a request is not a future yet: write `.into_future()` after it",
    label = "this needs a future, such as `counter.add(2).into_future()`",
    note = "to move a call into a task, write `async move {{ counter.add(2).await }}`"
)]
pub trait IsFuture {}

/// The subject of the condition. If that were the request, the compiler would use its own words.
#[derive(Debug)]
pub struct UnconvertedRequest<M>(M);

#[doc(hidden)]
impl<M: Method> Future for Request<'_, M>
where
    UnconvertedRequest<M>: IsFuture,
{
    type Output = Result<M::Reply, CallError>;

    fn poll(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Self::Output> {
        unreachable!("no type is `IsFuture`")
    }
}
