//! Runs one actor under one lease. The manager says when; no code here knows the manager.
//!
//! - `host`: starts and stops the actor of one singleton; `store` takes its saves.
//! - `start_notes`: delays a singleton or a child whose start has taken the process down.
//! - `problems`: the actors that hang or fail, for the status.
//! - `shown_entries`: the tables and the unsent messages of an actor, for an operator.
//! - `shapes`: tells which nodes can read the saved data of an actor.

mod host;
mod problems;
mod shapes;
mod shown_entries;
mod start_notes;
mod store;

pub(crate) use self::shapes::RecordTypes;
pub(crate) use host::{HostedSingleton, KILL_AFTER, KILL_WAIT, Obstacle, START_MAX, SingletonHost};
pub(crate) use problems::{LeaseProblems, NodeProblems};
pub use shapes::Shapes;
pub(crate) use shown_entries::{NOT_WAITING, ShownEntries, TablePosition, check_droppable};
pub(crate) use start_notes::StartNotes;
pub(crate) use store::{LeaseStore, StateRows, StoreRequest, Task};
