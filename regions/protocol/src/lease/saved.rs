//! States that singletons have saved in the regions (L29).

use std::fmt;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::id::Epoch;

/// Maximum size of one state, in bytes.
pub const STATE_BYTES_MAX: usize = 1 << 20;
/// Maximum size of all states in one region, in bytes.
pub const STATES_BYTES_MAX: usize = 64 << 20;

/// Identifies a saved state by the epoch of the lease under which it was saved, and a number that
/// grows within this epoch. A label is never reused for a different state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SaveLabel {
    /// Epoch of the lease.
    pub epoch: Epoch,
    /// Number of the state within the epoch, from 1.
    pub version: u64,
}

impl fmt::Display for SaveLabel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.epoch, self.version)
    }
}

/// An encoded state.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// Identifies the type of the state.
    pub shape: u64,
    /// The encoded value.
    pub bytes: Bytes,
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { shape, bytes } = self;
        write!(f, "State({shape:x}, {} bytes)", bytes.len())
    }
}

/// A singleton's state, as one region has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedState {
    /// The state's label.
    pub label: SaveLabel,
    /// The state; `None` if there is none yet, or if the singleton has deleted it.
    pub state: Option<State>,
}

impl SavedState {
    /// Returns the size of the state, in bytes.
    pub(super) fn len(&self) -> usize {
        self.state.as_ref().map_or(0, |state| state.bytes.len())
    }
}

/// Reason why a state was not saved.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SaveFailure {
    /// No majority of the regions has confirmed the save within a lease term.
    Unconfirmed,
    /// The state is larger than [`STATE_BYTES_MAX`].
    TooLarge,
    /// The states of all singletons would be larger than [`STATES_BYTES_MAX`].
    Full,
}
