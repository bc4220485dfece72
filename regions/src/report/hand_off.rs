//! The public types of a hand-off, which moves a singleton to another node on purpose.

use crate::id::{Epoch, NodeName, RegionName};

/// The destination of a hand-off.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum HandOffTarget {
    /// The best node of the singleton's first home region.
    Home,
    /// The best node of this region.
    Region(RegionName),
}

impl HandOffTarget {
    /// Returns the wire format: the region's name, or an empty text for [`Home`](Self::Home).
    pub(crate) fn to_wire(&self) -> String {
        match self {
            Self::Home => String::new(),
            Self::Region(region) => region.to_string(),
        }
    }

    pub(crate) fn from_wire(text: &str) -> Option<Self> {
        if text.is_empty() {
            Some(Self::Home)
        } else {
            RegionName::new(text).ok().map(Self::Region)
        }
    }
}

/// The new holder after a successful hand-off.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandedOff {
    /// The epoch of the new holder.
    pub epoch: Epoch,
    /// The region of the new holder.
    pub region: RegionName,
    /// The node of the new holder.
    pub node: NodeName,
}

/// Reasons why a hand-off failed. In each case at most one instance of the singleton acts.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HandOffError {
    /// This node has no singleton of this name. Nothing changed.
    #[error(
        "no singleton {0:?} is registered on this node; register it with \
         `ClusterBuilder::singleton` or `follow`"
    )]
    Unknown(String),
    /// The present holder is not known. Nothing changed; try again later.
    #[error("the node that runs the singleton is not known at the moment; try again shortly")]
    NotHeld,
    /// The target region is not one of the singleton's home regions, or has no live node that can
    /// run it and read its saved state. Nothing changed.
    #[error(
        "no live node of region {0} can run the singleton; choose one of its home regions that \
         has a live node whose program reads its saved state"
    )]
    NoTarget(String),
    /// The singleton is already being handed off or stopped. This request changed nothing.
    #[error("the singleton is already being handed off or stopped; wait until that has ended")]
    Busy,
    /// The target did not confirm in time that the singleton runs there. The holder may have
    /// stopped its actor; then the next node that wins the lease starts it.
    #[error(
        "the target did not confirm the hand-off in time; see `status` for the node that runs the \
         singleton now"
    )]
    Unconfirmed,
    /// The actor was killed after its `shutdown` time, but its handler does not yield. The holder
    /// keeps the lease, and no instance runs, until the handler returns or that process ends.
    #[error(
        "the singleton cannot stop, because a handler does not yield; restart the node that holds \
         it"
    )]
    Stuck,
}

impl HandOffError {
    pub(crate) fn code(&self) -> (u8, String) {
        match self {
            Self::Unknown(name) => (0, name.clone()),
            Self::NotHeld => (1, String::new()),
            Self::NoTarget(region) => (2, region.clone()),
            Self::Busy => (3, String::new()),
            Self::Unconfirmed => (4, String::new()),
            Self::Stuck => (5, String::new()),
        }
    }

    pub(crate) fn from_code(code: u8, detail: String) -> Self {
        match code {
            0 => Self::Unknown(detail),
            1 => Self::NotHeld,
            2 => Self::NoTarget(detail),
            3 => Self::Busy,
            5 => Self::Stuck,
            _ => Self::Unconfirmed,
        }
    }
}
