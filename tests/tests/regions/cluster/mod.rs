//! The cluster as a whole: its events, its groups, the distance between its regions, and the
//! cluster that users start in their tests.

pub mod distance;
pub mod events;
pub mod groups;
pub mod test_cluster;
