//! Forming a region and a cluster, each of which happens once.
//!
//! The table tests drive one state machine by hand. The `world` runs several nodes on a simulated
//! network with a seed.

mod candidate;
mod cluster;
mod node;
mod others;
mod replacement;
mod two_candidates;
mod world;
