//! [`ReplyStream`]: the reading end of a stream, which a method returns to its caller.

use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_core::{FusedStream, Stream};
use tokio::task::coop;

use super::{Channel, NextItem, StreamError};
use crate::header::exit::ExitReason;
use crate::id::NodeId;
use crate::runtime::lock::Mutex;

/// The items that an actor sends to one reader, in this process or on another node. A method makes
/// one with [`Context::stream`](crate::Context::stream) or
/// [`Context::channel`](crate::Context::channel), and returns it.
///
/// Items arrive in order, once, and without gaps. A stream that is cut off yields one
/// [`StreamError`] before its `None`, so it never looks complete. Dropping it cancels the sender.
///
/// Until its first poll, a stream can be passed on in any message. Once it has left its node, it
/// must be polled within 30 s. It ends with the incarnation of its actor. Use a
/// [`Subscription`](crate::streams::Subscription) for events that continue across incarnations.
#[must_use = "dropping a stream cancels it"]
pub struct ReplyStream<T> {
    pub(crate) source: StreamSource<T>,
    pub(crate) was_polled: bool,
}

pub(crate) enum StreamSource<T> {
    Local(Arc<Channel<T>>),
    /// The lock allows the stream to be encoded through a shared reference. Polls have `&mut`, and
    /// so do not take the lock.
    Remote(Mutex<Box<dyn RemoteSource<T>>>),
    /// The stream is not available to this reader, as when it was read from a saved state.
    Gone,
    Ended,
}

/// A stream whose actor is on another node. Dropping it cancels the stream.
pub(crate) trait RemoteSource<T>: Send {
    fn poll_next(&mut self, task: &mut Context<'_>) -> Poll<NextItem<T>>;

    /// Hands the stream over to another reader. Returns the node of its actor, and the stream's
    /// number on that node.
    fn pass_on(&mut self) -> (NodeId, u64);
}

impl<T> ReplyStream<T> {
    pub(crate) fn new(source: StreamSource<T>) -> Self {
        Self {
            source,
            was_polled: false,
        }
    }

    /// Returns the next item, or `None` at the end. There is no deadline.
    ///
    /// # Cancel safety
    /// May be dropped at any time, and no item is lost.
    pub async fn next(&mut self) -> Option<Result<T, StreamError>> {
        poll_fn(|task| Pin::new(&mut *self).poll_next(task)).await
    }
}

impl<T> Stream for ReplyStream<T> {
    type Item = Result<T, StreamError>;

    fn poll_next(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let budget = ready!(coop::poll_proceed(task));
        let was_polled = std::mem::replace(&mut self.was_polled, true);
        let next = match &mut self.source {
            StreamSource::Local(channel) if was_polled || channel.claim() => {
                ready!(channel.poll_next(task))
            }
            StreamSource::Remote(remote) => {
                let remote = remote.get_mut();
                ready!(remote.poll_next(task))
            }
            StreamSource::Local(_) | StreamSource::Gone => {
                Err(StreamError::Interrupted(ExitReason::Gone))
            }
            StreamSource::Ended => Ok(None),
        };
        budget.made_progress();
        if !matches!(next, Ok(Some(_))) {
            self.source = StreamSource::Ended;
        }
        Poll::Ready(next.transpose())
    }
}

impl<T> FusedStream for ReplyStream<T> {
    fn is_terminated(&self) -> bool {
        matches!(self.source, StreamSource::Ended)
    }
}

impl<T> Drop for ReplyStream<T> {
    fn drop(&mut self) {
        // An unread stream with a number was offered to another node, and must stay open for the
        // reader there.
        if let StreamSource::Local(channel) = &self.source
            && (self.was_polled || channel.number.get().is_none())
        {
            channel.cancel();
        }
    }
}

impl<T> fmt::Debug for ReplyStream<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ReplyStream")
    }
}
