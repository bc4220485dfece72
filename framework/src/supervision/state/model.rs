//! The types that the supervisor's state machine shares with its driver: child states and commands.

use std::time::Duration;

use crate::header::exit::ExitReason;
use crate::id::Key;

/// The kind of a supervisor: where its children come from, and what too many restarts end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SupervisorKind {
    /// Declared children with one restart window: the supervisor ends, and its own supervisor
    /// decides.
    Declared,
    /// Children that are added while it runs, with one restart window. They stop all at once.
    Dynamic {
        /// The limit, including children that are being restarted.
        children_max: usize,
    },
    /// The root of a system: children are added while it runs, each with its own restart window.
    /// Too many restarts end only the child.
    Root,
}

/// The cause of a start. It decides what follows when the start fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The supervisor boots: a failure ends it.
    Boot,
    /// The child was added while the supervisor runs: a failure discards its spec.
    Added,
    /// A request to start the child again: a failure leaves it idle.
    Requested,
    /// The child ended: a failure counts as a restart, and is tried again.
    Restart,
    /// A member of the child's group ended: a failure counts, and the group is tried again.
    Group,
}

impl Cause {
    /// Returns whether the supervisor itself brings the child back.
    pub(crate) fn is_restart(self) -> bool {
        matches!(self, Self::Restart | Self::Group)
    }
}

/// The state of a child. See the drawing in [`state`](super).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChildState {
    /// The child does not run, and does not come back by itself.
    Idle,
    /// The child's start is in progress.
    Starting(Cause),
    Running,
    /// The child has ended, and its exit is handled after the boot or the group restart.
    Ended,
    /// The child waits for its restart (OTP: restarting).
    Waiting,
    /// The child was asked to stop.
    Stopping,
    Killed,
    /// The child runs on after a kill, because its handler does not yield.
    Stuck,
    /// The child is stuck, and starts again as soon as it has ended.
    StuckThenStart(Cause),
}

/// An instruction for the driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Command<E = ()> {
    /// Start the child in its cell.
    Start(Key),
    /// Have the child start at its next message. It counts as running meanwhile.
    StartDormant(Key),
    /// Ask the child to shut down.
    Stop(Key),
    Kill(Key),
    /// Call `handle_retry` after all other events.
    Retry(Key),
    /// The child does not come back by itself: its refs answer `Gone`.
    Close(Key),
    /// Close the child and forget its spec. Its entry comes with the command.
    Remove(Key, E),
    /// Remove a child of a root, and report that it had too many restarts.
    GiveUp(Key, E),
    /// Report that a child of a root had too many restarts, and starts again after this time.
    ReportPause(Key, Duration),
    /// Report that the child has not ended after a kill.
    ReportStuck(Key),
    /// All children have started.
    Booted,
    /// All children have ended: end the supervisor.
    End(Ending),
}

/// The way in which a supervisor ends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Ending {
    /// It was asked to shut down.
    Shutdown,
    Killed,
    /// A child did not start during the boot.
    BootFailed {
        child: Key,
        reason: ExitReason,
    },
    /// There were too many restarts.
    Escalated,
    /// A significant child ended.
    AutoShutdown,
}

impl Ending {
    /// Returns the exit reason of the supervisor. As in OTP, a supervisor that gave up shuts down:
    /// its own supervisor decides whether that needs a restart.
    pub(crate) fn exit_reason(&self) -> ExitReason {
        match self {
            Self::Shutdown | Self::Escalated | Self::AutoShutdown => ExitReason::Shutdown,
            Self::Killed => ExitReason::Killed,
            Self::BootFailed { reason, .. } => reason.clone(),
        }
    }
}
