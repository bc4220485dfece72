//! The archive with real processes and a real S3 server.
//!
//! - `bucket`: the server, and the commands that use it.
//! - `drills`: the loss of all nodes and disks, a bad deploy, and an erasure; `wallets` is their
//!   program.
//! - `costs`: what the archive costs the nodes, and what many keys cost the command.

mod bucket;
mod costs;
mod drills;
mod wallets;

pub(super) use self::costs::{cost, scale};
pub(super) use self::drills::drills;
pub(super) use self::wallets::register;
