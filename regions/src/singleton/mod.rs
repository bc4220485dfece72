//! The singleton manager: decides which singletons this node runs, and directs this node's calls to
//! the singletons that run elsewhere. A shard of keyed actors or of supervised children counts as a
//! singleton here.
//!
//! Only `driver/` reads the clock, sends and spawns. The other files return commands, and write
//! logs and metrics. Each file in the following list uses only the files above it.
//!
//! ```text
//! request_queue the requests to the regions that wait or are under way
//! machines      one state machine for each singleton, and which of them have work to do
//! search        finds the first node in a list that can run a singleton
//! pauses        the growing pauses after moves that have failed
//! message       the inputs and the commands of the manager
//! context       the time, the lease `Holder`, and the queue of commands for the driver
//! surroundings  this node, its singletons, and the members of all regions
//! membership    this node's entry in the member table of its region
//! trying        this node's attempts to win leases
//! leases        starts an actor when its lease is won, and stops it when the lease ends
//! saves         the saved states of those actors
//! refs          the holder of each singleton, and this node's ref to it
//! handover      passes a lease to a chosen node, or takes one over from another node
//! granting      whether the regions would grant a lease that this node passes on
//! failback      the singletons that are due to go back to a preferred region
//! spreading     the shards that this node has beyond its fair share
//! moving        hand-off, drain and spreading: chooses the singletons that move, and their nodes
//! answers       answers to operators: the status, and the singletons that do not run
//! manager       routes each input to the parts above that it concerns
//! ```
//!
//! A *department* is one part of the manager: a struct with private fields, such as `Leases` or
//! `Refs`. It issues commands through the `ManagerContext`, and returns whatever other departments
//! need to know, which the manager passes on. A *pass* is one call of the manager's
//! `handle_timeout`. Comments cite the rules of `docs/internals/lease-protocol.md` as
//! `L1` or `M1`.

mod answers;
mod context;
mod driver;
mod failback;
mod granting;
mod handover;
mod leases;
mod machines;
mod manager;
mod membership;
mod message;
mod moving;
mod pauses;
mod refs;
mod request_queue;
mod saves;
mod search;
mod spreading;
mod surroundings;
mod trying;

#[cfg(feature = "cli")]
pub(crate) use driver::MOVE_TIMEOUT;
pub use driver::Readiness;
pub(crate) use driver::{
    DIRECTORY, Directory, EVENTS_MAX, Event, FormatChange, HostedActors, Inspection, ListedMember,
    MANAGER_ENDPOINT, ManagerDriver, ManagerEndpoint, NodeCalls, NodeWatches, RegisteredResource,
};
pub(crate) use manager::SingletonManager;
pub(crate) use message::ManagerInput;
pub(crate) use surroundings::NodeFacts;
