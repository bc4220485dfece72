//! The cluster as a whole: its events, its groups, the distance between its regions, and the
//! cluster that users start in their tests.

pub(crate) mod config_file;
pub mod distance;
pub mod events;
pub mod groups;
pub mod test_cluster;
