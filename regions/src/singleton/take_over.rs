//! Hand-offs from another node to this one. [`hand_off`](super::hand_off) shows their steps.

use std::time::Duration;

use crate::id::{Epoch, ResourceId};
use crate::lease::Time;
use crate::report::{HandOffError, HandedOff, MoveCause};

use super::manager::SingletonManager;
use super::transfer::HandOffReply;

/// How long the target of a hand-off tries for the lease without the delay of its rank.
const FIRST_FOR: Duration = Duration::from_secs(3);

/// A hand-off to this node. It ends when the actor runs here, or the lease is not won in time.
pub(super) struct IncomingHandOff {
    after: Epoch,
    pub(super) cause: MoveCause,
    done: HandOffReply,
    until: Time,
}

impl SingletonManager {
    /// Handles a holder's request that this node take over a singleton.
    pub(super) fn handle_take_over(
        &mut self,
        now: Time,
        resource: ResourceId,
        after: Epoch,
        cause: MoveCause,
        done: HandOffReply,
    ) {
        let Some(singleton) = self.singletons.get(&resource) else {
            return drop(done.send(Err(HandOffError::Unknown(resource.name.into()))));
        };
        if !self.can_run(&resource) {
            return drop(done.send(Err(HandOffError::NoTarget(self.region.to_string()))));
        }
        let running = singleton.lease.as_ref().filter(|lease| lease.has_started);
        if let Some(epoch) = running
            .map(|lease| lease.epoch)
            .filter(|epoch| *epoch > after)
        {
            self.history.explain(&resource, epoch, cause);
            let (region, node) = (self.region.clone(), self.node().clone());
            return drop(done.send(Ok(HandedOff {
                epoch,
                region,
                node,
            })));
        }
        self.campaign.try_first(now, &resource, FIRST_FOR);
        self.incoming_hand_offs.insert(
            resource,
            IncomingHandOff {
                after,
                cause,
                done,
                until: now.after(FIRST_FOR + self.timing.term),
            },
        );
    }

    /// Confirms to the former holder that the actor runs here, under `epoch`.
    pub(super) fn confirm_take_over(&mut self, resource: &ResourceId, epoch: Epoch) {
        if let Some(take) = self
            .incoming_hand_offs
            .remove(resource)
            .filter(|take| take.after < epoch)
        {
            let (region, node) = (self.region.clone(), self.node().clone());
            drop(take.done.send(Ok(HandedOff {
                epoch,
                region,
                node,
            })));
        }
    }

    /// Drops hand-offs whose deadline has passed, unless their actor is starting.
    pub(super) fn expire_take_overs(&mut self, now: Time) {
        self.incoming_hand_offs.retain(|resource, take| {
            let lease = self.singletons[resource].lease.as_ref();
            take.until > now || lease.is_some_and(|lease| !lease.has_started)
        });
    }
}
