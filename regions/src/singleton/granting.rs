//! Finds out whether the regions would grant a lease, before a move that could also wait (M8).
//!
//! A region that recovers still renews leases and lists its members, but grants nothing. A lease
//! that was released then would have no holder until the recovery ends. Such a region also refuses
//! probes, so a holder probes its own lease while it wants to move it.

use std::collections::BTreeMap;

use crate::id::{RegionName, ResourceId};
use crate::lease::{Reply, RequestKind, Time};
use crate::mutations::Mutation;

use super::context::ManagerContext;
use super::request_queue::Requester;
use super::surroundings::Surroundings;

#[derive(Default)]
pub(super) struct GrantingRegions {
    /// The earliest time for the next probe of each region.
    probe_at: BTreeMap<RegionName, Time>,
    /// The regions whose last answer was no refusal, with the time of that answer.
    answered_at: BTreeMap<RegionName, Time>,
}

impl GrantingRegions {
    /// Returns whether a quorum of regions has answered lately, and probes them for the next call.
    /// That call must come after about a renew interval.
    pub(super) fn would_grant(
        &mut self,
        cx: &mut ManagerContext,
        around: &Surroundings,
        resource: &ResourceId,
    ) -> bool {
        let (now, interval) = (cx.now(), around.timing().renew_interval());
        let voters = cx.region_set().voters(resource);
        let voters: Vec<_> = voters.map(|(region, _)| region.clone()).collect();
        let mut granting = 0;
        for region in voters {
            let answered_at = self.answered_at.get(&region);
            granting += usize::from(answered_at.is_some_and(|at| now.since(*at) < 2 * interval));
            if self.probe_at.get(&region).is_none_or(|at| *at <= now) {
                self.probe_at
                    .insert(region.clone(), now.after(interval / 2));
                let probe = RequestKind::Probe(vec![resource.clone()]);
                cx.ask(region, Requester::Granting, probe);
            }
        }
        granting >= cx.region_set().quorum(resource) || Mutation::MovesWhileRecovering.is_planted()
    }

    pub(super) fn handle_reply(&mut self, now: Time, region: &RegionName, reply: &Reply) {
        if matches!(reply, Reply::ProbeResults(_)) {
            self.answered_at.insert(region.clone(), now);
        } else {
            self.answered_at.remove(region);
        }
    }
}
