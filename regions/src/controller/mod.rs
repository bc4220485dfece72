//! Forms a region, keeps it in its cluster, and lets it recover, settle and end.
//!
//! - `machine`: the `RegionController`, which owns all state machines of these jobs.
//! - `recovery`, `settling`, `removal`: the rules that say when each of the three may end. The
//!   simulations of leases and of records run these parts.
//! - `repair`: the rules that say whether a node with damaged files repairs itself.
//! - `message`: the controller's inputs and commands.
//! - `driver`: the task that carries the commands out. All other files are pure.

mod driver;
mod machine;
mod message;
mod recovery;
mod removal;
mod repair;
mod settling;

pub(crate) use driver::{
    CONTROLLER_INPUTS_MAX, ControllerDriver, ControllerInput, ControllerParts, REMOVED_FILE,
};
pub(crate) use machine::ControllerSettings;
#[cfg(feature = "mutations")]
pub use {
    message::{ControllerCommand, ControllerNote, ImportPurpose, ReplicaView},
    recovery::{RecoveryAnswer, RegionRecovery},
    removal::completed_removal,
    settling::RegionSettling,
};
