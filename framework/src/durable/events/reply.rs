//! [`Events`]: the reply from which a subscription reads. These types are part of the wire format.

use super::position::Position;
use crate::actor::stream::ReplyStream;
use crate::durable::ReadError;

/// The events after a position, as [`Context::events`](crate::Context::events) returns them. Give
/// the method that replies with them to [`System::subscribe`](crate::System::subscribe).
#[quorate::message]
#[derive(Debug)]
pub struct Events<T>(pub(crate) Result<EventPage<T>, NoEvents>);

/// Consecutive events from the table.
#[doc(hidden)]
#[quorate::message]
#[derive(Debug)]
pub struct EventPage<T> {
    /// The position before the first event.
    pub(crate) after: Position,
    pub(crate) events: Vec<T>,
    /// Set if the page ends with the newest event.
    pub(crate) live: Option<LiveEvents<T>>,
}

/// The events that are saved after a page was read.
#[doc(hidden)]
#[quorate::message]
#[derive(Debug)]
pub struct LiveEvents<T> {
    /// The random id of the feed. Streams with the same id get the same events.
    pub(crate) feed: u64,
    pub(crate) stream: ReplyStream<LiveEvent<T>>,
}

#[doc(hidden)]
#[quorate::message]
#[derive(Debug)]
pub struct LiveEvent<T> {
    pub(crate) position: Position,
    /// The stored size, by which a relay bounds its memory.
    pub(crate) bytes: u32,
    pub(crate) event: T,
}

/// The reason why the actor has sent no page.
#[doc(hidden)]
#[quorate::message]
#[derive(Debug)]
pub enum NoEvents {
    Pruned(Position),
    Replaced,
    Refused(String),
    Unread(ReadError),
}

impl<T> Events<T> {
    /// Returns the reply for a subscriber that may not read, which gets
    /// [`SubscriptionError::Refused`](crate::streams::SubscriptionError::Refused).
    pub fn refused(why: impl Into<String>) -> Self {
        Self(Err(NoEvents::Refused(why.into())))
    }
}
