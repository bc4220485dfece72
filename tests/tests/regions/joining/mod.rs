//! The way of a node into its cluster: its file, discovery, its certificate, and its log while it
//! waits.

pub mod config;
pub mod discovery;
mod dual_stack;
pub mod identity;
pub mod waiting;
