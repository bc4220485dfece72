//! The driver runs the singleton manager in a real node: it reads the clock, and carries out the
//! manager's commands.
//!
//! The driver has a thread of its own. So even if the user's runtime is starved, leases are still
//! renewed, and an expired lease is still noticed (L14).
//!
//! - `run`: the loop; `event` lists its inputs.
//! - `actors`: commands about actors and refs; `calls`: commands that reach regions and nodes.
//! - `inspection`: the facts that only the driver sees, and those that it tells the program.
//! - `format_change`: changes to a newer format when all nodes know it.
//! - `revocations`: fetches the revoked credentials that other nodes know.
//! - `readiness`: the answer to a readiness probe.
//! - `endpoint`: the actor that the managers of other nodes call.
//! - `directory`: the actor that tells clients and other nodes where the singletons are.

mod actors;
mod calls;
mod directory;
mod endpoint;
mod event;
mod format_change;
mod inspection;
mod readiness;
mod revocations;
mod run;

pub(crate) use actors::{HostedActors, RegisteredResource};
#[cfg(feature = "cli")]
pub(crate) use calls::MOVE_TIMEOUT;
pub(crate) use calls::NodeCalls;
pub(crate) use directory::{DIRECTORY, Directory, ListedMember};
pub(crate) use endpoint::{MANAGER_ENDPOINT, ManagerEndpoint};
pub(crate) use event::{EVENTS_MAX, Event};
pub(crate) use format_change::FormatChange;
pub(crate) use inspection::{Inspection, NodeWatches};
pub use readiness::Readiness;
pub(crate) use run::ManagerDriver;
