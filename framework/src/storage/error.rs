//! [`SaveError`]: the reasons why a save fails.

use crate::runtime::private_text::PrivateText;

/// Reason why a save has failed. It can be a reply, also to another node.
#[quorate::message]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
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
}

impl SaveError {
    /// Returns false only if it is certain that no later instance starts from this state.
    pub fn may_have_been_saved(&self) -> bool {
        // A store with several copies may be full in only some of them.
        !matches!(self, Self::TooLarge(_))
    }

    pub(crate) fn dropped() -> Self {
        Self::Failed(
            "the method has built a save, and has neither staged nor awaited it".to_owned(),
        )
    }
}
