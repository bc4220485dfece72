//! Backups and restores (feature `admin`). The rules B1 to B17 are in `docs/internals/backup.md`.
//!
//! - `format`: the file, which each later release must read.
//! - `protocol`: the requests of a command to a node, and their answers.
//! - `node`: answers them for the leases that this node holds.
//! - `client`: the steps of the commands `backup`, `verify`, `export` and `restore`.
//!
//! The data itself is read and written by `hosting`, `persistence` and `sharding`.

#[cfg(feature = "cli")]
pub(crate) mod client;
#[cfg(feature = "cli")]
pub(crate) mod format;
pub(crate) mod node;
#[cfg_attr(not(feature = "cli"), allow(dead_code))]
pub(crate) mod protocol;
