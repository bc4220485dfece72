//! This node's rank among those that may host a singleton, and the delay before it tries for the
//! lease.

use crate::id::{MemberName, ProcessId, RegionName, ResourceId};
use crate::lease::{ProbeResult, Time};
use crate::os::random;
use crate::placement::{self, Campaign, EligibleNode, MemberTables, RankDelay, Turn};
use crate::report::NewHolder;
use crate::store::Freed;

use super::manager::SingletonManager;

/// The nodes among which ranks are computed. Ranking all shards takes long, so it is done only when
/// this changes.
#[derive(Default, PartialEq)]
pub(super) struct Ranked {
    nodes: Vec<EligibleNode>,
    /// The regions whose members are not known well enough yet.
    unknown: Vec<RegionName>,
}

/// Computes rank delays from the member tables that the manager has at this moment.
struct PlacementDelay<'a>(&'a SingletonManager);

impl RankDelay for PlacementDelay<'_> {
    fn delay(&self, resource: &ResourceId, last_holder: Option<ProcessId>) -> Option<Turn> {
        let Self(manager) = self;
        let singleton = manager.singletons.get(resource)?;
        let (homes, Ranked { nodes, unknown }) = (&singleton.homes, &manager.ranked);
        let own = homes.iter().position(|home| *home == manager.region)?;
        let is_unknown = unknown.iter().any(|region| homes[..=own].contains(region));
        if is_unknown || !singleton.host.can_host() || manager.draining.is_some() {
            return None;
        }
        placement::turn(
            resource,
            homes,
            nodes,
            manager.process,
            last_holder,
            &manager.timing,
            random::u64(),
        )
    }
}

impl SingletonManager {
    /// Returns the home regions of `resource` in order of preference.
    pub(super) fn homes(&self, resource: &ResourceId) -> &[RegionName] {
        self.singletons.get(resource).map_or(&[], |it| &it.homes)
    }

    /// Handles grants that this node's own region has released.
    pub(super) fn freed(&mut self, now: Time, freed: &Freed) {
        for resource in &freed.resources {
            self.campaign.released(now, resource);
        }
        for dead in &freed.dead {
            self.members.remove(*dead);
            self.campaign.died(now, *dead);
            self.publish_view(now);
            self.update_ranks(now);
        }
    }

    pub(super) fn handle_probe_results(
        &mut self,
        now: Time,
        region: &RegionName,
        resources: &[ResourceId],
        results: &[ProbeResult],
    ) {
        if results.iter().any(|result| result.live.is_none()) {
            // The table of a lost region expires without an event.
            self.update_ranks(now);
        }
        let mut campaign = self.take_campaign();
        campaign.handle_probe_results(
            now,
            region,
            resources,
            results,
            self.holder.config(),
            &PlacementDelay(self),
        );
        self.campaign = campaign;
        for (resource, result) in resources.iter().zip(results) {
            let named = result.live.zip(self.singletons.get(resource));
            if named.is_some_and(|(live, it)| {
                it.recorded == Some(live.epoch) && it.is_reached(live.epoch)
            }) {
                continue;
            }
            self.record_holder(now, resource);
            if let Some((epoch, at)) = self.locate(now, resource) {
                self.redirect(now, resource, epoch, &at);
            }
        }
    }

    /// Records the holder that a majority of regions names, unless this node is the holder.
    fn record_holder(&mut self, now: Time, resource: &ResourceId) {
        let holder = self.campaign.holder(now, resource, self.holder.config());
        let Some((process, epoch)) = holder.filter(|(process, _)| *process != self.process) else {
            return;
        };
        if let Some((region, member)) = self.members.find(process)
            && member.record.is_some()
            && let Some(node) = member.membership.node()
        {
            let region = region.clone();
            let holder = NewHolder {
                epoch,
                node: MemberName { region, node },
                process: Some(process),
                cause: None,
            };
            self.history.record(now, resource, holder);
            if let Some(singleton) = self.singletons.get_mut(resource) {
                singleton.recorded = Some(epoch);
            }
        } else {
            self.campaign.probe_again(now, resource);
        }
    }

    /// Ranks the nodes again, if the member tables show other ones than before.
    pub(super) fn update_ranks(&mut self, now: Time) {
        let mut regions: Vec<_> = self.clients.keys().cloned().collect();
        let nodes = eligible_nodes(&self.members, now, &regions);
        regions.retain(|region| !self.members.is_reliable(now, region));
        let ranked = Ranked {
            nodes,
            unknown: regions,
        };
        if ranked == self.ranked {
            return;
        }
        self.ranked = ranked;
        for lease in self.singletons.values_mut().flat_map(|it| &mut it.lease) {
            lease.is_best_here = false;
        }
        let mut campaign = self.take_campaign();
        campaign.reconsider(now, &PlacementDelay(self));
        self.campaign = campaign;
    }

    /// Notes that another node has won a lease, and so can win more.
    pub(super) fn has_won(&mut self, now: Time, winner: &MemberName) {
        let mut nodes = self.ranked.nodes.iter();
        let node = nodes.find(|it| it.name == winner.node && it.region == winner.region);
        if let Some(process) = node.map(|node| node.process) {
            let mut campaign = self.take_campaign();
            campaign.came_back(now, process, &PlacementDelay(self));
            self.campaign = campaign;
        }
    }

    /// Takes the campaign out of the manager, so that it can read the rest of the manager as its
    /// [`RankDelay`]. The caller must put the campaign back.
    fn take_campaign(&mut self) -> Campaign {
        std::mem::replace(&mut self.campaign, Campaign::new(self.timing))
    }
}

/// Returns the live nodes of `homes` that may host a singleton.
pub(super) fn eligible_nodes(
    members: &MemberTables,
    now: Time,
    homes: &[RegionName],
) -> Vec<EligibleNode> {
    let members = homes
        .iter()
        .flat_map(|home| members.live(now, home).map(move |member| (home, member)));
    members
        .filter_map(|(region, member)| {
            let record = member
                .record
                .as_ref()
                .filter(|record| !record.draining && record.weight > 0)?;
            Some(EligibleNode {
                process: member.process,
                region: region.clone(),
                name: record.node.clone(),
                weight: record.weight,
            })
        })
        .collect()
}
