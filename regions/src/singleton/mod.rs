//! Runs the singletons that this node holds a lease on, and leads callers to the others.
//!
//! - `manager`: the task that keeps the leases; `parts` and `event` list its inputs.
//! - `outbox`: the requests to the regions that wait or are under way; `sending` sends them.
//! - `machines`: the candidates and the savers, by their deadlines.
//! - `attempts`: tries for leases.
//! - `leases`: starts and stops actors with their leases.
//! - `membership`: this node's own lease, and the member tables.
//! - `ranking`: the delay of this node before it tries for a lease.
//! - `location`: leads refs to the holder.
//! - `transfer`, `take_over`: the two ends of a hand-off.
//! - `can_run`, `last_homes`: ask which other nodes can take a singleton.
//! - `lateness`: notices that this node gets too little processor time.
//! - `metrics`: numbers for the program's recorder; `shard_log` sums shards up for the log.
//! - `history`: the moves of each singleton, and why it moved.
//! - `draining`: hands all singletons over, and leaves the cluster if asked to.
//! - `plan`: where singletons would run after a loss.
//! - `saves`: the saved states of singletons.
//! - `host`: starts and stops the actor of one singleton.
//! - `shard`: keyed actors, and the children of cluster supervisors.
//! - `endpoint`: the actor that the managers of other nodes call.
//! - `directory`: the actor that programs outside of the cluster ask.
//! - `hand_off`, `status`: the public types of hand-offs, of a node's status, and of the events
//!   that change it.

mod absence;
mod answers;
mod attempts;
mod can_run;
mod directory;
mod draining;
mod endpoint;
mod event;
mod last_homes;
mod leases;
mod location;
mod machines;
mod manager;
mod membership;
mod outbox;
mod parts;
mod plan;
mod ranking;
mod saves;
mod sending;
mod spread;
mod take_over;
mod transfer;
mod trust;

pub(crate) use directory::{DIRECTORY, Directory, ListedMember};
pub(crate) use endpoint::{MANAGER_ENDPOINT, ManagerEndpoint};
pub(crate) use event::{EVENTS_MAX, Event};
pub(crate) use manager::SingletonManager;
pub(crate) use parts::ManagerParts;
#[cfg(feature = "cli")]
pub(crate) use transfer::MOVE_TIMEOUT;
