//! The steps of the commands `backup`, `verify`, `export` and `restore`.
//!
//! A *part* is the data under one lease: a shard or a singleton.
//!
//! - `arguments`: the command lines. `selection` chooses names by them, and `past_time` parses
//!   their times. `confined` keeps the data of confined places in their regions.
//! - `holders`: finds the node that holds each lease, and asks it.
//! - `plan`: the names of a backup. `take` reads them from snapshots, and `upgrade` pauses the
//!   cluster for that. The usual way to one moment is in `archive::run`.
//! - `contents`: counts the contents of a file, for `verify` and `restore`. `export` prints them.
//! - `restore`: checks that a file may be restored, and restores it.
//! - `index`: finds the chosen actors in a file; `transfer` sends them to their holders.

pub(crate) mod arguments;
pub(crate) mod confined;
pub(crate) mod contents;
pub(crate) mod export;
pub(crate) mod holders;
mod index;
pub(crate) mod past_time;
pub(crate) mod plan;
pub(crate) mod restore;
pub(crate) mod selection;
pub(crate) mod take;
mod transfer;
mod upgrade;

use std::time::Duration;

/// The time between two lines of progress.
pub(crate) const PROGRESS_EVERY: Duration = Duration::from_secs(2);
