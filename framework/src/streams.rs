//! Replies of many items, and subscriptions to the saved events of an actor.
//!
//! A method returns a [`ReplyStream`] to send items to one reader, on this node or another. It
//! makes the stream from a source with [`cx.stream`](crate::Context::stream), or together with a
//! [`StreamSender`] by [`cx.channel`](crate::Context::channel). Items arrive in order and without
//! gaps, and a stream that is cut off yields a [`StreamError`], so it never looks complete.
//!
//! A stream ends with the incarnation of its actor. If the reader must not miss an item across
//! restarts and moves, use a [`Subscription`]:
//!
//! 1. The actor saves its events in a [`Table`](crate::durable::Table).
//! 2. One of its methods replies with the [`Events`] of [`cx.events`](crate::Context::events).
//! 3. The reader gives that method to [`System::subscribe`](crate::System::subscribe). It gets each
//!    event once and in order, with a [`Position`] from which it can go on later.
//!
//! The manual has examples of [streams] and of [subscriptions].
//!
//! [streams]: https://docs.rs/crate/quorate/latest/source/docs/how-to/streams.md
//! [subscriptions]: https://docs.rs/crate/quorate/latest/source/docs/how-to/subscriptions.md

pub use crate::actor::stream::{
    ReplyStream, STREAMS_MAX, StreamError, StreamSendError, StreamSender,
};
pub use crate::durable::events::{Events, InvalidPosition, Position};
pub use crate::subscription::{Subscription, SubscriptionError};
