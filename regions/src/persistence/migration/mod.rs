//! Takes the records of a shard from one store to another, while the shard runs (K14).
//!
//! A *store* is the regions or a database. The shard's *marker* names the store that takes its
//! saves, and its *identity* there: the number under which it has *claimed* a database (P3). During
//! a move, the *source* is the store that the records are leaving, and a delete saves a *blank*
//! record, which hides the source's record of that key.
//!
//! The *map* is the form in which format 1 saves all keys of a shard as one state. *Rows* are the
//! data that actors store apart from their states, such as tables. A *confinement* lists the only
//! regions that may have the shard's data (J1). A save is *in doubt* if its outcome is unknown.
//!
//! - `marker`: the shard's own saved state, which names the store; `memory` is the part that
//!   describes its databases.
//! - `layout`: finds a record while the shard has one store or two.
//! - `mover`: chooses the `open_stores`, and saves the marker; `progress` answers operators.
//! - `stage_work`: copies and deletes the records in a move.
//! - `saved_shapes`: finds the saved types of a shard that this node does not run.
//! - `spread`: chooses among several databases.
//! - `upgrade`: reads the map, and the markers of earlier formats.

mod layout;
mod marker;
mod memory;
mod mover;
mod open_stores;
mod progress;
mod saved_shapes;
mod spread;
mod stage_work;
#[cfg(test)]
mod tests;
mod upgrade;

pub(crate) use layout::is_blank;
pub(super) use layout::{BLANK_EXPIRY, StoreLayout, blank};
pub(crate) use marker::{Marker, MoveStage};
pub(crate) use memory::DatabaseMemory;
pub(super) use memory::SaveNow;
pub(super) use mover::{MoveRequest, Mover};
pub(crate) use progress::ShardStorage;
pub(super) use spread::first_database;
pub(crate) use spread::{DatabaseId, MoveOrder, ShardPresence, check_distinct};
