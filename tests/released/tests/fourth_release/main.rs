//! The release 0.1.3, the commit `ec3286b0`: its programs, its data and its nodes.
//!
//! These tests are one program, because each further one takes long to link.

#[allow(warnings, clippy::all, clippy::pedantic)]
mod api;
mod calls;
#[path = "../common/mod.rs"]
mod common;
mod data;
mod databases;
#[path = "../common/files.rs"]
mod files;
#[path = "../common/leader.rs"]
mod leader;
#[allow(
    dead_code,
    reason = "only other releases read the configuration of a node"
)]
#[path = "../common/node.rs"]
mod node;
/// The program that stored the data of format 5. Its actors read them here.
#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../../data/format_5.rs"]
mod stored;
mod upgrade;
