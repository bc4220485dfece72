//! The errors of registering and updating.

use std::fmt;

use crate::actor::Actor;
use crate::actor::refs::actor_ref::ActorRef;

/// An error of `register`. The registry is unchanged, and the error contains the key and the value.
#[derive(thiserror::Error)]
#[non_exhaustive]
pub enum RegisterError<A: Actor, K, V> {
    /// A running actor has this unique key already. It may be the actor that called.
    #[error("{by:?} has registered this unique key already")]
    AlreadyRegistered {
        /// The owner of the key: a ref to its present incarnation only.
        by: ActorRef<A>,
        /// The key.
        key: K,
        /// The value that was not registered.
        value: V,
    },
    /// The lease of the calling actor has expired, so it can register nothing any more.
    #[error("the lease of the actor has expired: it can register nothing")]
    LeaseExpired {
        /// The key.
        key: K,
        /// The value that was not registered.
        value: V,
    },
}

impl<A: Actor, K, V> fmt::Debug for RegisterError<A, K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AlreadyRegistered { by, .. } => f
                .debug_struct("AlreadyRegistered")
                .field("by", by)
                .finish_non_exhaustive(),
            Self::LeaseExpired { .. } => f.debug_struct("LeaseExpired").finish_non_exhaustive(),
        }
    }
}

/// An error of `update_value`. The value is unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum UpdateError {
    /// The calling actor does not own the key.
    #[error("the actor does not own the key: only its owner can update the value")]
    NotOwner,
    /// The lease of the calling actor has expired.
    #[error("the lease of the actor has expired: it can update nothing")]
    LeaseExpired,
}
