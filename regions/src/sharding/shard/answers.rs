//! The answers of a shard. Nodes of two releases exchange them, so their fields and variants must
//! stay as they are.

use quorate::durable::SaveError;
use quorate::host::{ActorAddress, KeyAnswer};
use quorate::{CallError, ExitReason, message};

use crate::upgrade::{self, NO_SUCH_CHILD};

/// The place where an actor runs.
#[message]
pub(crate) struct KeyAddress {
    /// The address of the actor.
    pub(crate) actor: ActorAddress,
    /// The epoch of the shard's lease.
    pub(crate) epoch: u64,
}

/// The answer of a shard about the actor of one key.
#[message]
pub(crate) enum Opened {
    /// The actor runs here.
    Running(KeyAddress),
    /// The actor does not run, for this reason.
    Failed(String),
    /// The shard is moving to another node.
    Moving,
}

/// Reason why a shard did not carry out a request.
#[message]
pub(crate) enum Refused {
    /// There is a child with this id.
    AlreadyStarted,
    /// There is no child with this id.
    NotFound,
    // Also carries any refusal that has no variant of its own, such as a denied request, an
    // unknown reminder or an actor that does not stop. The next line describes only its use as
    // the answer to `start_child`.
    /// The child did not start, for this reason, and is not in the list.
    NotStarted(String),
    /// The store has failed, and the record is as before.
    NotSaved(StoreFailure),
    /// The shard is moving to another node, or the child is being stopped. Nothing has changed,
    /// and the caller asks again.
    Moving,
    /// The shard is moving to another node. The child may be in the list or not.
    InDoubt,
}

/// A [`SaveError`] as nodes send it to each other. A shard's own requests have no turn, and so need
/// only the variants that describe a store.
#[message]
pub(crate) enum StoreFailure {
    InDoubt,
    TooLarge(u64),
    Full,
    Failed(String),
}

impl Opened {
    /// Returns whether this was made from [`Refused::NotFound`].
    pub(crate) fn is_not_found(&self) -> bool {
        matches!(self, Self::Failed(why) if upgrade::says_no_such_child(why))
    }
}

impl Refused {
    /// Converts the error of a request that has changed nothing, such as a load. `InDoubt` becomes
    /// `Moving`, because the caller can safely ask again.
    pub(in crate::sharding) fn unread(error: SaveError) -> Self {
        match error {
            SaveError::InDoubt => Self::Moving,
            error => Self::NotSaved(error.into()),
        }
    }

    pub(crate) fn into_call_error(self) -> CallError {
        CallError::Exited(ExitReason::error(self.reason()))
    }

    pub(crate) fn reason(self) -> String {
        match self {
            Self::NotStarted(why) => why,
            Self::NotSaved(error) => SaveError::from(error).into_reason(),
            Self::AlreadyStarted => "there is a child with this id".to_owned(),
            Self::NotFound => NO_SUCH_CHILD.to_owned(),
            Self::Moving | Self::InDoubt => "the shard is moving to another node".to_owned(),
        }
    }
}

impl From<SaveError> for StoreFailure {
    fn from(error: SaveError) -> Self {
        match error {
            SaveError::InDoubt => Self::InDoubt,
            SaveError::TooLarge(bytes_max) => Self::TooLarge(bytes_max),
            SaveError::Full => Self::Full,
            other => Self::Failed(other.into_reason()),
        }
    }
}

impl From<StoreFailure> for SaveError {
    fn from(failure: StoreFailure) -> Self {
        match failure {
            StoreFailure::InDoubt => Self::InDoubt,
            StoreFailure::TooLarge(bytes_max) => Self::TooLarge(bytes_max),
            StoreFailure::Full => Self::Full,
            StoreFailure::Failed(why) => Self::Failed(why),
        }
    }
}

impl From<SaveError> for Refused {
    fn from(error: SaveError) -> Self {
        match error {
            SaveError::InDoubt => Self::InDoubt,
            error => Self::NotSaved(error.into()),
        }
    }
}

impl From<KeyAnswer> for Opened {
    fn from(answer: KeyAnswer) -> Self {
        match answer {
            KeyAnswer::Running(actor, epoch) => Self::Running(KeyAddress { actor, epoch }),
            KeyAnswer::Failed(why) => Self::Failed(why),
            KeyAnswer::Later | KeyAnswer::Ended => Self::Moving,
        }
    }
}

impl From<Refused> for Opened {
    fn from(refused: Refused) -> Self {
        match refused {
            Refused::Moving | Refused::InDoubt => Self::Moving,
            refused => Self::Failed(refused.reason()),
        }
    }
}
