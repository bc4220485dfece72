//! The errors of a stream's reader and of its sender.

use std::fmt;

use crate::actor::request::CallError;
use crate::header::exit::ExitReason;

/// The reason why a stream was cut off. The items before the error have arrived in order and
/// without a gap, and no further item will arrive. To go on, call the method again.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum StreamError {
    /// The actor has ended or moved, its source has panicked, or its node is out of reach.
    ///
    /// [`ExitReason::Gone`] says that the stream has another reader, was not read within 30 s of
    /// leaving its node, or comes from a saved state or a [`once`](crate::Request::once) call.
    Interrupted(ExitReason),
    /// The sender was dropped without [`finish`](crate::streams::StreamSender::finish), or a save
    /// failed.
    Abandoned,
    /// The actor, or the session to its node, has too many streams. No item was delivered.
    TooMany,
    /// The next item cannot be sent to the reader's node: it is too long, or does not fit the
    /// reader's version of its type.
    Failed(CallError),
}

/// The reason why an item was not sent, with the item.
#[derive(Clone, PartialEq, Eq, thiserror::Error)]
pub enum StreamSendError<T> {
    /// The stream has as many unread items as its capacity.
    #[error("the item was not sent: the stream is full")]
    Full(T),
    /// The reader is gone, or the stream has ended.
    #[error("the item was not sent: the stream has ended, or has lost its reader")]
    Closed(T),
}

impl fmt::Display for StreamError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the stream was cut off: ")?;
        match self {
            Self::Interrupted(ExitReason::Gone) => f.write_str(
                "it has another reader, was not read within 30 s, or was saved; call its method \
                 again, without `once`",
            ),
            Self::Interrupted(reason) => write!(f, "its actor {reason}"),
            Self::Abandoned => f.write_str("its sender was dropped, or a save has failed"),
            Self::TooMany => f.write_str("its actor or its session has too many streams"),
            Self::Failed(error) => error.fmt(f),
        }
    }
}

/// Leaves out the item, which need not be `Debug`.
impl<T> fmt::Debug for StreamSendError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Full(_) => "Full",
            Self::Closed(_) => "Closed",
        })
    }
}
