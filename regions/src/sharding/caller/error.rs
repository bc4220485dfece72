//! The reasons why a request for records fails.

use std::fmt;

use quorate::CallError;
use quorate::host::PrivateText;

const OLD_RELEASE: &str =
    "the node that holds the shard has an older release of Quorate; finish the upgrade first";

/// Reasons why a saved state or a list of keys was not read. Nothing has changed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReadError {
    /// The state has another type than the one asked for, and no `from` in its attribute reads it.
    UnknownType,
    /// The state has the right type and cannot be decoded, for this reason.
    Damaged(String),
    /// The node that holds the shard has a release of Quorate without this request.
    OldRelease,
    /// The store failed or may not be used, for this reason.
    Store(String),
    /// No holder of the shard answered within 30 s.
    Unreachable(CallError),
    /// The credential of this client does not allow the request, for this reason.
    Denied(String),
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnknownType => f.write_str(
                "the saved state has another type than this program's; to read an older type, add `from = OldState` to the attribute of the state",
            ),
            Self::Damaged(why) => write!(f, "the saved state is damaged: {}", PrivateText(why)),
            Self::OldRelease => f.write_str(OLD_RELEASE),
            Self::Store(why) => write!(f, "{}", PrivateText(why)),
            Self::Denied(why) => f.write_str(why),
            Self::Unreachable(error) => write!(f, "no holder of the shard has answered; try again: {error}"),
        }
    }
}

impl std::error::Error for ReadError {}

/// Reasons why [`KeyedActors::forget`](crate::keyed::KeyedActors::forget) failed.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ForgetError {
    /// The caller is the key's own actor, which cannot wait for its end. Nothing has changed. Use
    /// [`Context::forget`](quorate::Context::forget) there.
    OwnKey,
    /// The node that holds the shard has a release of Quorate without this request. Nothing has
    /// changed.
    OldRelease,
    /// The store failed or may not be used, for this reason. The record stays, but the actor may
    /// have ended.
    Store(String),
    /// It is unknown whether the key was deleted. Try again.
    InDoubt(CallError),
    /// The credential of this client does not allow the request, for this reason. Nothing has
    /// changed.
    Denied(String),
}

impl fmt::Display for ForgetError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OwnKey => f.write_str(
                "an actor cannot wait for its own end; use `cx.forget()` to delete its state",
            ),
            Self::OldRelease => write!(f, "the key was not deleted: {OLD_RELEASE}"),
            Self::Store(why) => write!(f, "the key was not deleted: {}", PrivateText(why)),
            Self::Denied(why) => write!(f, "the key was not deleted: {why}"),
            Self::InDoubt(error) => write!(
                f,
                "nobody knows whether the key was deleted; forget it again: {error}"
            ),
        }
    }
}

impl std::error::Error for ForgetError {}
