//! Refs in a cluster: how a program gets them, and where they lead after their actor has ended.

pub mod failed_saves;
mod following;
pub mod in_cluster;
pub mod lookup;
pub mod received;
pub mod stopped_actors;
