//! The node on which each singleton runs, and the refs of this node that lead there.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::AbortHandle;

use crate::config::HostPort;
use crate::id::{Epoch, ResourceId};
use crate::lease::Time;
use crate::placement::address;
use crate::report::NewHolder;

use super::event::Event;
use super::manager::SingletonManager;

/// How long a ref waits after a failed redirection before it tries the same holder again.
const REDIRECT_RETRY: Duration = Duration::from_millis(200);

/// Time limit for the connection to a holder.
const REDIRECT_TIMEOUT: Duration = Duration::from_secs(2);

/// The holder to which a ref leads.
pub(super) struct Location {
    pub(super) epoch: Epoch,
    /// The holder's address; `None` when the singleton runs on this node.
    at: Option<HostPort>,
    /// Whether the ref has found the actor there.
    pub(super) is_reached: bool,
    /// The earliest time for another attempt to reach the same holder.
    retry_at: Option<Time>,
    /// The task that redirects the ref and then waits until the session closes.
    _watch: Option<AbortOnDrop>,
}

/// Aborts a task when this value is dropped.
struct AbortOnDrop(AbortHandle);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Location {
    /// Returns the location of a singleton that runs on this node.
    pub(super) fn local(epoch: Epoch) -> Self {
        Self {
            epoch,
            at: None,
            is_reached: true,
            retry_at: None,
            _watch: None,
        }
    }
}

impl SingletonManager {
    /// Handles the word of a holder that its actor has started at `at`.
    pub(super) fn located(
        &mut self,
        now: Time,
        resource: &ResourceId,
        holder: NewHolder,
        at: &HostPort,
    ) {
        if !self.singletons.contains_key(resource) {
            return;
        }
        let (epoch, known) = (holder.epoch, self.history.holder(resource));
        if known.is_none_or(|(known, _)| known < epoch) {
            self.campaign.announced(now, resource);
            self.has_won(now, &holder.node);
        }
        self.history.record(now, resource, holder);
        self.redirect(now, resource, epoch, at);
    }

    /// Returns the newest known holder of `resource` and its address. Both a majority of regions
    /// and the holder itself can have named it.
    pub(super) fn locate(&self, now: Time, resource: &ResourceId) -> Option<(Epoch, HostPort)> {
        let by_regions = self
            .campaign
            .holder(now, resource, self.holder.config())
            .and_then(|(process, epoch)| {
                let record = self.members.find(process)?.1.record.as_ref()?;
                Some((epoch, address(record)?))
            });
        let by_holder = self
            .singletons
            .get(resource)
            .and_then(|singleton| singleton.location.as_ref())
            .and_then(|location| Some((location.epoch, location.at.clone()?)));
        by_regions.max(by_holder)
    }

    /// Leads the ref to the holder of `epoch` at `at`, unless the ref already leads there or to a
    /// newer holder.
    pub(super) fn redirect(
        &mut self,
        now: Time,
        resource: &ResourceId,
        epoch: Epoch,
        at: &HostPort,
    ) {
        if *at == self.address {
            return;
        }
        let Some(singleton) = self.singletons.get_mut(resource) else {
            return;
        };
        let is_known = match &singleton.location {
            Some(location) if location.epoch > epoch => true,
            Some(location) if location.epoch == epoch => {
                location.retry_at.is_none_or(|again| now < again)
            }
            _ => false,
        };
        if is_known || singleton.lease.is_some() {
            return;
        }
        let (host, sender, sessions) = (
            Arc::clone(&singleton.host),
            self.sender.clone(),
            Arc::clone(&self.sessions),
        );
        let (resource, holder) = (resource.clone(), at.clone());
        let watch = self.user.spawn(async move {
            let peer = sessions.get(&holder, REDIRECT_TIMEOUT).await.ok();
            let succeeded = match &peer {
                Some(peer) => host.redirect(epoch, Arc::clone(peer)).await,
                None => false,
            };
            drop(
                sender
                    .send(Event::Redirected {
                        resource: resource.clone(),
                        epoch,
                        succeeded,
                    })
                    .await,
            );
            if let (true, Some(peer)) = (succeeded, peer) {
                peer.closed().await;
                drop(sender.send(Event::SessionClosed { resource, epoch }).await);
            }
        });
        singleton.location = Some(Location {
            epoch,
            at: Some(at.clone()),
            is_reached: false,
            retry_at: None,
            _watch: Some(AbortOnDrop(watch.abort_handle())),
        });
    }

    pub(super) fn redirected(
        &mut self,
        now: Time,
        resource: &ResourceId,
        epoch: Epoch,
        succeeded: bool,
    ) {
        let Some(singleton) = self
            .singletons
            .get_mut(resource)
            .filter(|singleton| singleton.known_epoch() == Some(epoch))
        else {
            return;
        };
        if let Some(location) = &mut singleton.location {
            location.is_reached = succeeded;
            if !succeeded {
                location.retry_at = Some(now.after(REDIRECT_RETRY));
            }
        }
        self.campaign.set_urgent(now, resource, !succeeded);
    }

    /// Clears the ref when the session to its holder has closed, and looks for the present holder
    /// without delay.
    pub(super) fn session_closed(&mut self, now: Time, resource: &ResourceId, epoch: Epoch) {
        let Some(singleton) = self.singletons.get_mut(resource).filter(|singleton| {
            singleton.known_epoch() == Some(epoch) && singleton.lease.is_none()
        }) else {
            return;
        };
        singleton.host.clear_location();
        if let Some(location) = &mut singleton.location {
            location.is_reached = false;
            location.retry_at = Some(now.after(REDIRECT_RETRY));
        }
        self.campaign.set_urgent(now, resource, true);
    }
}
