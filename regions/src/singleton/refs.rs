//! Tracks the holder of each singleton, and keeps this node's ref to the singleton pointed at that
//! holder.
//!
//! A holder sends a notice to the other nodes when its actor has started. That notice may be lost,
//! so the holder is also learned from the probes that the `Campaign` sends to the regions. While a
//! ref reaches no actor, the campaign probes more often.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::id::{Epoch, HostPort, ResourceId};
use crate::lease::{ProbeResult, Time};
use crate::mutations::Mutation;
use crate::placement::Campaign;
use crate::report::{History, NewHolder};

use super::context::ManagerContext;
use super::leases::Leases;
use super::message::HostCommand;
use super::surroundings::Surroundings;

/// The pause after a failed redirection before a ref tries the same holder again.
const REDIRECT_RETRY: Duration = Duration::from_millis(200);

#[derive(Default)]
pub(super) struct Refs(BTreeMap<ResourceId, Location>);

/// The holder to which a ref leads, or is being redirected.
struct Location {
    epoch: Epoch,
    /// The holder's address; `None` when the singleton runs on this node.
    at: Option<HostPort>,
    reach: Reach,
}

#[derive(PartialEq)]
enum Reach {
    Connecting,
    Reached,
    Failed { retry_at: Time },
}

impl Refs {
    /// Returns the epoch of the actor that this node's ref has found.
    pub(super) fn reached(&self, resource: &ResourceId) -> Option<Epoch> {
        let location = self.0.get(resource)?;
        (location.reach == Reach::Reached).then_some(location.epoch)
    }

    /// Returns the newest holder that is known, either from the regions or from the holder's own
    /// notice.
    pub(super) fn locate(
        &self,
        cx: &ManagerContext,
        around: &Surroundings,
        campaign: &Campaign,
        resource: &ResourceId,
    ) -> Option<(Epoch, HostPort)> {
        let by_regions = campaign
            .holder(cx.now(), resource, cx.region_set())
            .and_then(|(process, epoch)| Some((epoch, around.members().locate(process)?.1)));
        let known = self.0.get(resource);
        by_regions.max(known.and_then(|it| Some((it.epoch, it.at.clone()?))))
    }

    /// Records the holder that the regions name after a probe. Returns the newest holder, unless
    /// the probe only confirms a holder that the ref has reached.
    pub(super) fn probed(
        &self,
        cx: &ManagerContext,
        around: &Surroundings,
        campaign: &mut Campaign,
        history: &mut History,
        resource: &ResourceId,
        result: &ProbeResult,
    ) -> Option<(Epoch, HostPort)> {
        let named = result.live.map(|live| live.epoch);
        if named.is_some()
            && named == self.reached(resource)
            && named == history.confirmed(resource)
        {
            return None;
        }
        let holder = campaign.holder(cx.now(), resource, cx.region_set());
        if let Some((process, epoch)) = holder.filter(|it| it.0 != around.own().process) {
            if let Some((node, _)) = around.members().locate(process) {
                let holder = NewHolder {
                    epoch,
                    node,
                    process: Some(process),
                    cause: None,
                };
                history.record(cx.now(), resource, holder);
            } else {
                campaign.probe_again(cx.now(), resource);
            }
        }
        self.locate(cx, around, campaign, resource)
    }

    /// Points the ref at a holder, unless the ref already points there or at a newer holder (M7).
    pub(super) fn redirect(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        leases: &Leases,
        resource: &ResourceId,
        (epoch, at): (Epoch, HostPort),
    ) {
        let is_due = self.0.get(resource).is_none_or(|known| match known.reach {
            Reach::Failed { retry_at } if known.epoch == epoch => retry_at <= cx.now(),
            _ if Mutation::FollowsOlderHolder.is_planted() => known.epoch != epoch,
            _ => known.epoch < epoch,
        });
        if is_due && at != around.own().address && leases.get(resource).is_none() {
            cx.host(resource, HostCommand::Redirect(epoch, at.clone()));
            self.set(resource, epoch, Some(at), Reach::Connecting);
        }
    }

    /// Notes whether the ref reaches the holder of `epoch`. Returns false, and changes nothing, if
    /// the ref does not point at that holder.
    pub(super) fn set_reached(
        &mut self,
        now: Time,
        campaign: &mut Campaign,
        resource: &ResourceId,
        epoch: Epoch,
        is_reached: bool,
    ) -> bool {
        let Some(location) = self.0.get_mut(resource).filter(|it| it.epoch == epoch) else {
            return false;
        };
        let retry_at = now.after(REDIRECT_RETRY);
        location.reach = if is_reached {
            Reach::Reached
        } else {
            Reach::Failed { retry_at }
        };
        campaign.set_urgent(now, resource, !is_reached);
        true
    }

    /// Makes calls wait, if the closed session was the one to the present holder.
    pub(super) fn session_closed(
        &mut self,
        cx: &mut ManagerContext,
        campaign: &mut Campaign,
        leases: &Leases,
        resource: &ResourceId,
        epoch: Epoch,
    ) {
        if leases.get(resource).is_none()
            && self.set_reached(cx.now(), campaign, resource, epoch, false)
        {
            cx.host(resource, HostCommand::ClearRef);
        }
    }

    /// Notes that the ref leads to the actor on this node.
    pub(super) fn set_local(
        &mut self,
        cx: &mut ManagerContext,
        resource: &ResourceId,
        epoch: Epoch,
    ) {
        self.forget(cx, resource);
        self.set(resource, epoch, None, Reach::Reached);
    }

    /// Notes that the ref leads nowhere.
    pub(super) fn forget(&mut self, cx: &mut ManagerContext, resource: &ResourceId) {
        if self.0.remove(resource).is_some_and(|it| it.at.is_some()) {
            cx.host(resource, HostCommand::CancelRedirect);
        }
    }

    fn set(&mut self, resource: &ResourceId, epoch: Epoch, at: Option<HostPort>, reach: Reach) {
        self.0
            .insert(resource.clone(), Location { epoch, at, reach });
    }
}
