//! Runs one actor under one lease. The singleton manager decides when to start and stop the actor.
//! It is in a higher layer, and no code here depends on it.
//!
//! - `host`: starts and stops the actor of one singleton, also for a move (`host/moving`) or for an
//!   operator (`host/operator`).
//! - `store`: loads and saves the actor's state.
//! - `any_actor_ref`, `any_singleton`: the only code here that knows the type of an actor.
//! - `start_notes`: delays a singleton or a child whose last start has crashed the process.
//! - `problems`: the actors that hang or fail, for the status.
//! - `shown_entries`: the tables and the unsent messages of an actor, for an operator.
//! - `unsent`: an operator's requests to list, retry or drop many unsent messages.
//! - `held_data`: the saved data, as backups and restores access it; `backup_snapshot` preserves
//!   that data as it was at one moment.
//! - `hold`: saves the hold, with which a restore blocks durable messages and reminders.
//! - `shapes`: tells which nodes can decode the saved data of an actor.

mod any_actor_ref;
mod any_singleton;
#[cfg_attr(not(feature = "admin"), allow(dead_code))]
mod backup_snapshot;
#[cfg_attr(not(feature = "admin"), allow(dead_code))]
mod held_data;
#[cfg_attr(not(feature = "admin"), allow(dead_code))]
mod hold;
mod host;
mod problems;
mod shapes;
mod shown_entries;
mod start_notes;
mod store;
mod unsent;

pub(crate) use self::shapes::RecordTypes;
pub(crate) use any_actor_ref::AnyActorRef;
pub(crate) use any_singleton::SingletonRedirector;
#[cfg(feature = "admin")]
pub(crate) use backup_snapshot::KEPT_BYTES_MAX;
pub(crate) use backup_snapshot::{BackupSnapshot, BackupSnapshots};
pub(crate) use held_data::{BackupSource, HeldData, KeyResult, RestoreTarget, is_vacant_for};
pub(crate) use hold::{HoldForm, LeaseHold, SplitState};
#[cfg(feature = "admin")]
pub(crate) use hold::{ReplacedKeys, SavedHold};
#[cfg(feature = "admin")]
pub(crate) use host::NOT_RUNNING;
pub(crate) use host::{
    HostedSingleton, KILL_AFTER, KILL_WAIT, Obstacle, START_MAX, SingletonHost, save_results,
};
pub(crate) use problems::{LeaseProblems, NodeProblems};
pub(crate) use shapes::Shapes;
pub(crate) use shown_entries::{NOT_WAITING, ShownEntries, TablePosition, check_droppable};
#[cfg(feature = "cli")]
pub(crate) use shown_entries::{REPLIES, ShownMessage};
pub(crate) use start_notes::StartNotes;
pub(crate) use store::{LeaseStore, OwnFormat, StateRows, StoreRequest, Task, stored};
pub(crate) use unsent::{UnsentAnswer, UnsentRequest};

/// The reason why a cluster refuses a spec whose store only one machine can reach.
pub(crate) const LOCAL_STORE: &str = "a `FileStore` or a `MemoryStore`, so the actor would start \
    empty on its next node; remove the store, and the cluster keeps the state; if all nodes share \
    the file, write `FileStore::new(..).shared()`";
