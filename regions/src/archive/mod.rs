//! The command's side of an archive (feature `cli`). The rules H1 to H9 are in
//! `docs/internals/archive.md`, and the node's side is in `journal`.
//!
//! - `arguments`: the command lines; `error` has the failures.
//! - `objects`: sorted and encrypted objects in a folder or a bucket.
//! - `coverage`: decides which moments can be restored.                                   (pure)
//! - `catalog`: the objects of one cluster; `erasures` has the keys that must stay hidden.
//! - `run`: follows the nodes, and keeps the archive in order.
//! - `moment`: chooses a moment; `extract` makes a backup of it, and `open_work` lists its
//!   messages. `sources` finds the moment that several archives have in common.
//! - `states`, `verify`, `erase`: the commands with these names.

pub(crate) mod arguments;
mod catalog;
mod coverage;
pub(crate) mod erase;
mod erasures;
mod error;
pub(crate) mod extract;
mod moment;
mod objects;
mod open_work;
pub(crate) mod run;
mod sources;
pub(crate) mod states;
pub(crate) mod verify;

pub(crate) use self::error::ArchiveError;
pub(crate) use self::objects::ArchiveStore;
