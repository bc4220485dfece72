//! The earlier names of [`replica`](crate::replica) and its types.

pub use crate::replica::*;
pub use crate::replica::{
    RaftGroupError as GroupError, Replica as RegionStore, ReplicaClock as RegionClock,
};
