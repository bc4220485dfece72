//! The concrete types of the callers, lookups, watchers and monitors that the driver stores in a
//! `Session`. That state machine does no I/O, and never looks into them.

use std::sync::Arc;

use tokio::sync::oneshot;

use super::session_link::SessionLink;
use crate::actor::request::node_link::{Endpoint, ReplySender};
use crate::header::HeaderRef;
use crate::header::monitor::{MonitorId, Watcher};
use crate::header::senders::Admitted;
use crate::remote::protocol::session::Handles;
use crate::remote::wire::frame::Outcome;

#[derive(Debug)]
pub(crate) struct DriverHandles;

impl Handles for DriverHandles {
    type Caller = ReplySender;
    type Seeker = oneshot::Sender<Result<u64, Option<Outcome>>>;
    type Watcher = LinkedWatcher;
    type Watch = PeerWatch;
}

/// A local watcher of an actor of the peer. Keeps the session open.
pub(crate) struct LinkedWatcher {
    pub(crate) watcher: Watcher,
    pub(super) _link: Option<Arc<SessionLink>>,
}

/// A monitor that the peer holds on a local actor.
pub(crate) struct PeerWatch {
    pub(crate) endpoint: Arc<dyn Endpoint>,
    pub(crate) id: MonitorId,
    /// Set if the monitor is a permit to cast.
    pub(super) sender: Option<Admitted<HeaderRef>>,
}

impl std::fmt::Debug for LinkedWatcher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.watcher.fmt(f)
    }
}

impl std::fmt::Debug for PeerWatch {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("PeerWatch")
            .field("actor", &self.endpoint.number())
            .field("id", &self.id)
            .field("is_permit", &self.sender.is_some())
            .finish()
    }
}
