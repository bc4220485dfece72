//! Forms the Raft group of a region, keeps the region in its cluster, and recovers it.

mod calls;
mod driver;
mod leader;
mod missing;
mod recovery;
mod removal;
mod settling;

pub(crate) use driver::{GROUP_EVENTS_MAX, GroupParts, GroupSettings, RaftGroup, RaftGroupEvent};
pub(crate) use removal::REMOVED_FILE;
pub(crate) use settling::GroupChanges;
