//! The controller, which manages the life cycle of this node's region. It forms the region, and
//! keeps the region in its cluster. It also runs the recovery after lost log entries, the settling
//! after a change of the set of regions, and the shutdown after the region's removal.
//!
//! - `machine`: the `RegionController`, which owns all state machines of these jobs.
//! - `recovery`, `settling`, `removal`: the rules that say when a recovery, a settling or a removal
//!   is complete. The simulations of leases and of records run these files too.
//! - `repair`: the rules that say whether a node with damaged files repairs itself.
//! - `message`: the controller's inputs and commands.
//! - `role`: the role of the node's replica, as the controller learns it.

mod machine;
mod message;
mod recovery;
mod removal;
mod repair;
mod role;
mod settling;

pub use machine::{ControllerSettings, FormationStart, RegionController};
pub use message::{ControllerCommand, ControllerEvent, ControllerNote, ImportPurpose, ReplicaView};
pub use recovery::{RecoveryAnswer, RegionRecovery};
pub use removal::completed_removal;
pub use repair::{DamageFacts, RepairObstacle};
pub use role::{Role, StopCause};
pub use settling::RegionSettling;
