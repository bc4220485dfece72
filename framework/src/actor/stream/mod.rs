//! Streams as replies: an actor sends items, and one reader takes them.
//!
//! ```text
//! sender, reader   the two ends, as programs hold them
//! queue            the items and the end of a stream                         (pure)
//! channel          the queue under its lock, with the tasks that wait for it
//! producer         the streams of one incarnation, which end with it
//! error            the ends that are not complete
//! ```
//! The way to a reader on another node is in `remote/streams`. The rules S1 to S9 are in
//! `docs/internals/streams.md`.

mod channel;
mod error;
mod producer;
mod queue;
mod reader;
mod sender;

pub(crate) use self::channel::{Channel, LENT_ITEMS_MAX};
pub use self::error::{StreamError, StreamSendError};
pub(crate) use self::producer::Producer;
pub use self::producer::STREAMS_MAX;
pub use self::reader::ReplyStream;
pub(crate) use self::reader::{RemoteSource, StreamSource};
pub use self::sender::StreamSender;

/// The end of a stream. `Ok` says that it is complete.
pub(crate) type StreamEnd = Result<(), StreamError>;

/// An item, `None` at a complete end, or the reason for another end.
pub(crate) type NextItem<T> = Result<Option<T>, StreamError>;
