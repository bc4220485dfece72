//! The start, the restarts and the end of one actor, and how others learn of them.
//!
//! - **Start.** [`System::spawn`](crate::System::spawn) or a [supervisor](crate::supervision)
//!   starts an actor from its [`ChildSpec`](crate::ChildSpec). The actor's `#[init]` returns
//!   `Self`, a `Result` or a [`Start`].
//! - **Restart and stop.** The keys of [`#[actor(...)]`](macro@crate::actor) make up the actor's
//!   policy. [`Restart`] says after which ends it starts again, [`Backoff`] how long the
//!   restart waits, and [`Shutdown`] how much time it gets to stop.
//! - **Monitors.** After [`cx.monitor`](crate::Context::monitor), an actor gets a [`Down`] with the
//!   [`ExitReason`](crate::ExitReason) when the other actor ends.
//! - **Links.** After [`cx.link`](crate::Context::link), two actors fail together. An actor that
//!   [traps exits](crate::Context::trap_exits) gets an [`Info`] instead.
//! - **Inspection.** [`System::tree`](crate::System::tree) returns the [`Tree`] of the actors and
//!   their supervisors.

pub use crate::actor::start::spec::Start;
pub use crate::actor::system::Starting;
pub use crate::header::link::{ExitError, Info, LinkError};
pub use crate::header::monitor::{Down, MonitorId};
pub use crate::header::policy::{Backoff, Restart, Shutdown};
pub use crate::supervision::tree::{MailboxLevel, Tree, TreeNode};
