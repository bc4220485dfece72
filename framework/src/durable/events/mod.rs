//! The actor's side of subscriptions: a table as a history of events.
//!
//! ```text
//! position   the place of an event in a history
//! reply      the reply of the user's method: a page, and then a stream
//! history    reads the events that a subscriber has missed
//! feed       sends the new events, once they are saved
//! ```
//! The subscriber is in `subscription/`. The rules S13 to S16 are in `docs/internals/streams.md`.

mod feed;
mod history;
mod position;
mod reply;

pub(crate) use self::feed::Feeds;
pub use self::position::{InvalidPosition, Position};
pub use self::reply::Events;
pub(crate) use self::reply::{EventPage, LiveEvent, NoEvents};
