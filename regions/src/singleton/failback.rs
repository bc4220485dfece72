//! Finds the singletons that go back to a preferred region, because it has been well for long.
//!
//! A region is well while it answers and has a node that takes singletons. The time counts from the
//! start of the lease at the earliest, so a hand-off that an operator asked for is not undone at
//! once.

use std::collections::BTreeMap;

use crate::id::{Epoch, RegionName, ResourceId};
use crate::lease::Time;

use super::leases::Leases;
use super::surroundings::Surroundings;

#[derive(Default)]
pub(super) struct Failbacks {
    well_since: BTreeMap<RegionName, Time>,
    /// The start of each lease, or its last attempt to go back.
    waiting_since: BTreeMap<(ResourceId, Epoch), Time>,
}

impl Failbacks {
    /// Returns the leases that are due, each with the preferred regions that have been well.
    pub(super) fn due(
        &mut self,
        now: Time,
        around: &Surroundings,
        leases: &Leases,
    ) -> Vec<((ResourceId, Epoch), Vec<RegionName>)> {
        let well = around.ranked_regions().map(|region| {
            let since = self.well_since.get(region).copied();
            (region.clone(), since.unwrap_or(now))
        });
        self.well_since = well.collect();
        let (mut before, mut due) = (std::mem::take(&mut self.waiting_since), Vec::new());
        for (resource, lease) in leases.all().filter(|(_, it)| it.is_running()) {
            let singleton = around.singleton(resource).filter(|it| !it.is_shard);
            let Some((homes, after)) = singleton.and_then(|it| Some((&it.homes, it.failback?)))
            else {
                continue;
            };
            let lease = (resource.clone(), lease.epoch());
            let mut since = before.remove(&lease).unwrap_or(now);
            let is_well = |region: &&RegionName| {
                let well_since = self.well_since.get(*region);
                well_since.is_some_and(|it| now.since(since.max(*it)) >= after)
            };
            let own = &around.own().name.region;
            let preferred = homes.iter().take_while(|it| *it != own);
            let targets: Vec<_> = preferred.filter(is_well).cloned().collect();
            if !targets.is_empty() {
                since = now;
                due.push((lease.clone(), targets));
            }
            self.waiting_since.insert(lease, since);
        }
        due
    }
}
