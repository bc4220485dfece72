//! [`StreamSender`]: the sending end of a stream, to which an actor adds items.

use std::convert::Infallible;
use std::fmt;
use std::sync::Arc;

use tokio::task::coop::consume_budget;

use super::queue::ItemQueue;
use super::{Channel, StreamError, StreamSendError};
use crate::actor::outputs::{self, Release};
use crate::actor::request::CallError;
use crate::actor::request::reply::why_dropped;
use crate::header::exit::ExitReason;

/// The sending end of a [`ReplyStream`](crate::streams::ReplyStream), from
/// [`Context::channel`](crate::Context::channel). Any task may use it.
///
/// Only [`finish`](Self::finish) tells the reader that the stream is complete. After a drop, the
/// reader gets the items so far and then an error.
///
/// The items that a turn sends leave when its write is confirmed, and take up room in the stream
/// until then.
pub struct StreamSender<T>(pub(super) Arc<Channel<T>>);

impl<T: Send + 'static> StreamSender<T> {
    /// Sends an item without waiting. Use this in handlers, so that no reader can block the actor.
    ///
    /// # Errors
    /// The item was not sent, see [`StreamSendError`].
    pub fn try_send(&self, item: T) -> Result<(), StreamSendError<T>> {
        outputs::stream_item(|is_held| {
            if let Err(expired) = self.0.producer.check_lease() {
                self.fail(expired);
            }
            let place = self.0.change(|queue| queue.push(item, is_held))?;
            Ok(is_held.then(|| self.release(place)))
        })
    }

    /// Sends an item, and waits while the stream is full.
    ///
    /// # Errors
    /// [`StreamSendError::Closed`], or [`StreamSendError::Full`] if the stream is full of the items
    /// of this turn, and the turn may have changes to save. The item was not sent.
    ///
    /// # Cancel safety
    /// When this is dropped while it waits, the item was not sent.
    pub async fn send(&self, mut item: T) -> Result<(), StreamSendError<T>> {
        consume_budget().await;
        loop {
            item = match self.try_send(item) {
                Err(StreamSendError::Full(item)) => item,
                sent => return sent,
            };
            if outputs::is_gated() {
                // Items that wait for a write make no room, so the wait would never end.
                let own = outputs::make_room();
                let is_released = own.is_some();
                let saved = match own {
                    Some(flushing) => flushing.await,
                    None => outputs::earlier_writes().await,
                };
                if saved.is_err() {
                    self.fail(StreamError::Abandoned);
                } else if !is_released && self.0.inspect(ItemQueue::is_full_of_held) {
                    return Err(StreamSendError::Full(item));
                }
            }
            self.0.room().await;
        }
    }

    /// Sends up to `count` items from `next`, while the stream has room. Only the stream's single
    /// sending task may call this. `spare` is an empty buffer that each call reuses.
    pub(crate) fn send_ready(
        &self,
        count: usize,
        spare: &mut Vec<T>,
        next: impl FnMut() -> Option<T>,
    ) {
        /// Sends the collected items when it is dropped, so that a panic of `next` loses none.
        struct Burst<'a, T>(&'a StreamSender<T>, &'a mut Vec<T>);

        impl<T> Drop for Burst<'_, T> {
            fn drop(&mut self) {
                let Self(sender, items) = self;
                if !items.is_empty() {
                    if let Err(expired) = sender.0.producer.check_lease() {
                        sender.fail(expired);
                    }
                    sender.0.change(|queue| queue.append(items));
                    items.clear();
                }
            }
        }

        let (room, burst) = (self.0.inspect(ItemQueue::room), Burst(self, spare));
        for item in std::iter::from_fn(next).take(count.min(room)) {
            burst.1.push(item);
        }
    }

    /// Ends the stream as complete. The reader gets all items, and then `None`.
    pub fn finish(self) {
        let Ok(()) = outputs::stream_item::<Infallible>(|is_held| {
            let end = self.0.producer.check_lease();
            let place = self.0.change(|queue| queue.end(end, is_held));
            Ok(place.filter(|_| is_held).map(|it| self.release(it)))
        });
    }

    /// Returns the function that lets the reader have a held place, or cuts the stream there.
    #[cold]
    fn release(&self, place: u64) -> Release {
        let channel = Arc::clone(&self.0);
        let release = move |saved: Result<(), CallError>| match channel
            .producer
            .check_lease()
            .and(saved.map_err(end_for))
        {
            Ok(()) => channel.change(|queue| queue.release(place)),
            Err(error) => drop(channel.change(|queue| queue.cut(place, error))),
        };
        Box::new(release)
    }
}

impl<T> StreamSender<T> {
    /// Waits until the reader is gone, or the stream has ended with its actor.
    ///
    /// # Cancel safety
    /// May be dropped at any time.
    pub async fn closed(&self) {
        self.0.ended().await;
    }

    /// Returns whether [`closed`](Self::closed) would return at once.
    pub fn is_closed(&self) -> bool {
        self.0.inspect(ItemQueue::has_ended)
    }

    /// Returns the number of items that the reader has not taken.
    pub(crate) fn waiting(&self) -> usize {
        self.0.inspect(ItemQueue::len)
    }

    pub(crate) fn fail(&self, error: StreamError) {
        self.0.change(|queue| queue.end(Err(error), false));
    }
}

impl<T> Drop for StreamSender<T> {
    fn drop(&mut self) {
        if !self.is_closed() {
            let producer = &self.0.producer;
            let ending = producer.actor.ending().map(StreamError::Interrupted);
            let known = ending.or(producer.check_lease().err());
            self.fail(known.unwrap_or_else(|| end_for(why_dropped())));
        }
    }
}

impl<T> fmt::Debug for StreamSender<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StreamSender")
    }
}

/// Converts the error that a caller would get into the error that ends a stream.
fn end_for(error: CallError) -> StreamError {
    match error {
        CallError::Exited(reason) => StreamError::Interrupted(reason),
        CallError::LeaseExpired => StreamError::Interrupted(ExitReason::LeaseExpired),
        _ => StreamError::Abandoned,
    }
}
