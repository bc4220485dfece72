//! A fence for a store outside the cluster: it refuses writes of a replaced holder (L17).

use serde::{Deserialize, Serialize};

use crate::id::Epoch;

/// Keeps the highest epoch that it has seen, and refuses lower ones.
///
/// A fence is the only protection that works whatever the clocks do. For example, a virtual machine
/// may be paused between checking its lease and writing. If a successor has written in the
/// meantime, the fence refuses the late write. Store the fence together with the data that it
/// protects, and change both in one transaction.
///
/// # Examples
///
/// ```
/// use quorate_regions::fencing::{Epoch, Fence};
///
/// let mut fence = Fence::default();
/// assert!(fence.admit(Epoch(7)).is_ok());
/// assert!(fence.admit(Epoch(9)).is_ok());
/// assert!(fence.admit(Epoch(7)).is_err());
/// assert!(fence.admit(Epoch(9)).is_ok());
/// ```
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fence {
    highest: Option<Epoch>,
}

/// Error: the epoch is below the highest one that the fence has seen. The fence is unchanged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "epoch {} is outdated, because epoch {} was already seen: its holder was replaced",
    .offered,
    .highest
)]
pub struct Fenced {
    /// The refused epoch.
    pub offered: Epoch,
    /// The highest epoch that the fence has seen.
    pub highest: Epoch,
}

impl Fence {
    /// Admits `offered` unless it is below the highest epoch seen so far.
    ///
    /// # Errors
    ///
    /// [`Fenced`] for a lower epoch. The fence is unchanged.
    pub fn admit(&mut self, offered: Epoch) -> Result<(), Fenced> {
        match self.highest {
            Some(highest) if offered < highest => Err(Fenced { offered, highest }),
            _ => {
                self.highest = Some(offered);
                Ok(())
            }
        }
    }

    /// Returns the highest epoch that the fence has seen.
    pub fn highest(&self) -> Option<Epoch> {
        self.highest
    }
}
