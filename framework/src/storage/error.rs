//! [`SaveError`]: the reasons why a save fails.

use crate::runtime::private_text::PrivateText;

/// Reason why a save has failed. It can be a reply, also to another node.
#[quorate::message]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SaveError {
    /// The store did not confirm the save in time, so the state may or may not have been saved.
    #[error("nobody knows whether the state was saved")]
    InDoubt,
    /// The state, a value of a table, or the changes of one save exceed this number of bytes.
    #[error(
        "nothing was saved: the state, a value of a table, or the sum of the changes is larger \
         than {0} bytes"
    )]
    TooLarge(u64),
    /// The store is full.
    #[error("the save has failed: the store is full")]
    Full,
    /// The store failed, for this reason.
    #[error("the save has failed: {}", PrivateText(.0))]
    Failed(#[message(private)] String),
    /// A change breaks a rule or a limit, such as the length of a reminder's name. Nothing was
    /// saved, and a repetition would fail in the same way.
    #[error("nothing was saved: {}", PrivateText(.0))]
    Refused(#[message(private)] String),
    /// A turn was undone as for [`Refused`](Self::Refused) or [`TooLarge`](Self::TooLarge), but an
    /// earlier part of the call stays, such as a checkpoint or a call with `once`. Only a caller
    /// gets this error.
    #[error("only a part of the call has taken effect: {}", PrivateText(.0))]
    Incomplete(#[message(private)] String),
    /// The actor takes no such change at the moment, because its outbox is full or a restore is
    /// replacing it. Nothing was saved, and a later attempt may succeed.
    #[error("nothing was saved: {}", PrivateText(.0))]
    Blocked(#[message(private)] String),
}

impl SaveError {
    /// Returns false only if it is certain that no later instance starts from this state.
    pub fn may_have_been_saved(&self) -> bool {
        // A store with several copies may be full in only some of them.
        !matches!(
            self,
            Self::TooLarge(_) | Self::Refused(_) | Self::Blocked(_)
        )
    }

    /// Returns whether a repetition of the call would fail in the same way.
    pub fn is_final(&self) -> bool {
        match self {
            Self::TooLarge(_) | Self::Refused(_) | Self::Incomplete(_) => true,
            Self::InDoubt | Self::Full | Self::Failed(_) | Self::Blocked(_) => false,
        }
    }

    /// Returns the text of this error for an operator, without the words on what was saved.
    #[doc(hidden)]
    pub fn into_reason(self) -> String {
        match self {
            Self::Failed(why) | Self::Refused(why) | Self::Incomplete(why) | Self::Blocked(why) => {
                why
            }
            other => other.to_string(),
        }
    }

    /// Returns the error for a call of which an earlier part stays.
    pub(crate) fn after_lasting_part(self) -> Self {
        match self {
            Self::Refused(why) => Self::Incomplete(why),
            Self::Blocked(why) => Self::Failed(why),
            Self::TooLarge(bytes_max) => {
                Self::Incomplete(format!("a later change is larger than {bytes_max} bytes"))
            }
            other => other,
        }
    }

    pub(crate) fn dropped() -> Self {
        Self::Refused(
            "the method has built a save, and has neither staged nor awaited it".to_owned(),
        )
    }
}
