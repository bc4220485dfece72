//! Notifies the program when an actor is *given up*: it has had too many restarts, and is not
//! started again.

use std::fmt;

use tokio::sync::broadcast;

use super::root::Root;
use crate::actor::system::System;
use crate::header::Header;
use crate::header::exit::ExitReason;
use crate::id::ActorId;

/// The greatest number of events that wait in a [`GivenUpWatch`]. One more drops the oldest.
pub const GIVEN_UP_MAX: usize = 256;

/// An actor or supervisor that had too many restarts, and is not started again.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[error("{path} is given up after too many restarts: it {reason}")]
pub struct GivenUp {
    /// The actor's id, as [`ActorRef::id`](crate::ActorRef::id) returns it.
    pub id: ActorId,
    /// The names from the root of the system to the actor, separated by `/`.
    pub path: String,
    /// The name of the actor's type.
    pub actor: &'static str,
    /// The exit reason of the last incarnation. For a supervisor, it is [`ExitReason::Shutdown`].
    pub reason: ExitReason,
}

impl GivenUp {
    pub(super) fn of(header: &Header) -> Self {
        Self {
            id: header.id,
            path: header.path(),
            actor: header.type_name(),
            reason: header.last_exit().unwrap_or(ExitReason::Gone),
        }
    }
}

/// The actors that a system gives up, from
/// [`System::watch_given_up`](crate::System::watch_given_up).
pub struct GivenUpWatch {
    events: broadcast::Receiver<Box<GivenUp>>,
    system: System,
}

impl GivenUpWatch {
    pub(crate) fn new(system: &System) -> Self {
        Self {
            events: Root::of(system).given_up.subscribe(),
            system: system.clone(),
        }
    }

    /// Waits for the next actor that is given up. Returns `None` when the system has ended.
    ///
    /// # Cancel safety
    /// May be dropped at any time. No event is lost.
    pub async fn next(&mut self) -> Option<GivenUp> {
        loop {
            tokio::select! {
                biased;
                // The root keeps the channel open, so an error can only mean that older events were
                // dropped.
                event = self.events.recv() => if let Ok(event) = event {
                    return Some(*event);
                },
                () = self.system.root().header().gone() => return None,
            }
        }
    }
}

impl fmt::Debug for GivenUpWatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("GivenUpWatch")
    }
}
