//! Rigs: programs that run whole clusters as processes, disturb them, and check what happens.
//!
//! ```text
//! three_regions   nine nodes, of which some are killed, paused and restarted
//! cut_regions     the same nodes, in networks that are cut
//! live_page       the same nodes, seen in a browser
//! fencing         three nodes for the examples with a database, of which one is paused
//! records         clusters with few and with many keys, side by side
//! distance        three regions that are far apart: times, rates, moves and faults
//! many_nodes      a hundred nodes at rest
//! dns             a DNS server with faults, also for the tests of discovery
//! cluster_file    the keys that the files of the nodes share
//! ```
//!
//! All rigs start their nodes as a [`three_regions::process::Process`].

pub mod cluster_file;
pub mod cut_regions;
pub mod distance;
pub mod dns;
pub mod fencing;
pub mod live_page;
pub mod many_nodes;
pub mod records;
pub mod three_regions;
