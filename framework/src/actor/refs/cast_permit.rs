//! [`CastPermit`]: the promise of an actor on another node that it will not end in order before it
//! has the casts of this ref (rule W63).
//!
//! ```text
//!   sender                             actor
//!     asks  --- Monitor, Ping ------>  admits the sender
//!     casts <-- Pong ----------------
//!           --- casts -------------->
//!           <-- Down ----------------  recalls the permit, before an orderly end
//!   returns --- casts, Demonitor --->  handles these casts, and ends
//! ```

use std::sync::Arc;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::actor::request::node_link::RemoteActor;
use crate::header::exit::ExitReason;
use crate::header::monitor::{MonitorId, Watcher};
use crate::runtime::erased::BoxFuture;
use crate::runtime::lock::Mutex;

/// The most permits that the refs of one name ask for at once. A permit that is not *lasting*
/// counts until it is returned, which happens after one batch of casts.
pub(super) const PERMIT_REQUESTS_MAX: usize = 8_192;

/// A permit that a ref has asked for. The drop returns it.
pub(super) struct CastPermit {
    at: Arc<RemoteActor>,
    state: Arc<Mutex<State>>,
}

struct State {
    /// Empty once the actor has refused or recalled the permit.
    grant: Option<Arc<Grant>>,
    is_lasting: bool,
}

/// A permit in use. Each cast keeps a reference while it is being sent, so the permit is returned
/// behind that cast even if another thread reads the recall meanwhile.
pub(super) struct Grant {
    at: Arc<RemoteActor>,
    id: MonitorId,
    _room: Option<OwnedSemaphorePermit>,
}

impl CastPermit {
    /// Asks an actor for a permit, which takes one round trip. Returns `None` if `moved_on`
    /// completes first.
    pub(super) fn ask_until<'a>(
        at: &'a Arc<RemoteActor>,
        requests: &'a Arc<Semaphore>,
        moved_on: BoxFuture<'a, ()>,
    ) -> BoxFuture<'a, Option<Self>> {
        Box::pin(async move {
            tokio::select! {
                biased;
                permit = Self::ask(at, requests) => Some(permit),
                () = moved_on => None,
            }
        })
    }

    async fn ask(at: &Arc<RemoteActor>, requests: &Arc<Semaphore>) -> Self {
        let mut room = Arc::clone(requests).acquire_owned().await.ok();
        let is_lasting = at.link.has_room_for_permit();
        let id = MonitorId::next();
        let grant = Some(Arc::new(Grant {
            at: Arc::clone(at),
            id,
            _room: room.take_if(|_| !is_lasting),
        }));
        let state = Arc::new(Mutex::new(State { grant, is_lasting }));
        let watched = Arc::downgrade(&state);
        let watcher = Watcher::new(id, move |reason| {
            drop(
                watched
                    .upgrade()
                    .and_then(|it| it.lock().handle_down(&reason)),
            );
        });
        at.link.ask_for_permit(at.target, watcher).await;
        let at = Arc::clone(at);
        Self { at, state }
    }

    pub(super) fn is_lasting(&self) -> bool {
        self.state.lock().is_lasting
    }

    pub(super) fn is_for(&self, actor: &RemoteActor) -> bool {
        self.at.target == actor.target && Arc::ptr_eq(&self.at.link, &actor.link)
    }

    pub(super) fn is_recalled(&self) -> bool {
        self.state.lock().grant.is_none()
    }

    /// Returns `None` if the permit was refused or recalled, or its session has ended.
    pub(super) fn grant(&self) -> Option<Arc<Grant>> {
        self.state.lock().grant.clone()
    }
}

impl State {
    /// Returns the grant that has ended. The caller drops it outside of the lock.
    fn handle_down(&mut self, reason: &ExitReason) -> Option<Arc<Grant>> {
        // A monitor that was not set says nothing of the actor, and must not stop all casts. So one
        // batch is sent without the actor's promise.
        let is_unset = *reason == ExitReason::MonitorsFull;
        self.is_lasting &= !is_unset;
        self.grant.take_if(|_| !is_unset)
    }
}

impl Drop for Grant {
    fn drop(&mut self) {
        self.at.link.return_permit(self.id);
    }
}
