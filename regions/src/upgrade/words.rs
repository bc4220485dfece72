//! The texts that 0.1.4 sends or needs in place of a code. They are data, and must not change.

use quorate::remote::HelloError;

/// The first words of each refusal of a credential.
pub(crate) const REFUSED_CREDENTIAL: &str = "the credential";
/// The reason with which a shard answers the search for a child that it does not have.
pub(crate) const NO_SUCH_CHILD: &str = "there is no child with this id";

/// Returns whether a node of 0.1.4 has refused a credential.
pub(crate) fn refuses_credential(error: &HelloError) -> bool {
    matches!(error, HelloError::Denied { reason } if reason.starts_with(REFUSED_CREDENTIAL))
}

/// Returns whether a shard has answered that it has no child with an id.
pub(crate) fn says_no_such_child(reason: &str) -> bool {
    reason == NO_SUCH_CHILD
}
