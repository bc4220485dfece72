//! The facts that all parts of the singleton manager read: this node, its singletons, and the
//! members of all regions.
//!
//! This module asks each region for its members once per renew interval. Only the manager itself
//! changes the facts. Most answers only confirm that a member table is unchanged, and are handled
//! without visiting each member.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use crate::config::Overrun;
use crate::hosting::Shapes;
use crate::id::{
    self, Epoch, HostPort, MemberName, NodeName, ProcessId, RegionName, ResourceId, Scope,
};
use crate::lease::{Answer, Reply, Request, RequestKind, Time, Timing, majority};
use crate::placement::{self, EligibleNode, MemberTables, RankDelay, TablesSummary, address};
use crate::report::{HandedOff, RegionTable, RegionTables};

use super::context::ManagerContext;
use super::message::{ManagerCommand, Notice};
use super::request_queue::Requester;

/// The facts about a node that are fixed when its process starts.
pub(crate) struct NodeFacts {
    pub process: ProcessId,
    pub name: MemberName,
    pub address: HostPort,
    /// The node's share of the singletons; 0 for a witness.
    pub weight: u32,
    pub timing: Timing,
    /// The regions that can host singletons. Until the manager is told which they are, these are
    /// all regions in the node's configuration file.
    pub regions: Vec<RegionName>,
    /// The digests of the sections that should be the same in the configuration files of all nodes.
    pub settings: [u64; 4],
    pub singletons: BTreeMap<ResourceId, SingletonFacts>,
}

/// A singleton, as the node's configuration file and program describe it.
#[allow(clippy::struct_excessive_bools, reason = "they are facts, not states")]
pub(crate) struct SingletonFacts {
    /// The home regions in order of preference.
    pub homes: Vec<RegionName>,
    /// The `home` in the configuration file. `None` means all regions that can host singletons,
    /// including regions that are added later.
    pub filed_homes: Option<Vec<RegionName>>,
    /// How long a preferred region must be healthy before the singleton returns to it; `None` for
    /// never.
    pub failback: Option<Duration>,
    pub lock_delay: Duration,
    pub overrun: Overrun,
    /// Whether the program can run the actor, rather than only call it.
    pub can_host: bool,
    /// Whether the actor saves its state in the regions.
    pub needs_store: bool,
    /// Whether this node must not run the actor yet, because its gate is closed (K18).
    pub is_gated: bool,
    /// Whether the singleton is a shard. Shards are spread over the nodes automatically.
    pub is_shard: bool,
    /// Whether the singleton is a shard of a *place*, such as `eu` in `carts@eu`. A place is the
    /// part of an actor's address that decides in which regions the actor runs. Such a shard
    /// prefers its homes in the configured order.
    pub has_place: bool,
    /// The shapes (type hashes) of saved data that the program can decode.
    pub readable: Shapes,
}

impl SingletonFacts {
    fn order_homes(&mut self, resource: &ResourceId) {
        // Each shard has its own order of home regions, so that the shards of a name spread over
        // all of these regions.
        if self.is_shard && !self.has_place {
            let score = |home: &RegionName| id::hash(&[&resource.to_string(), "\0", home.as_str()]);
            self.homes.sort_by_cached_key(|it| Reverse(score(it)));
        }
        if let Some(region) = resource.scope.region() {
            self.homes.retain(|home| home == region);
        }
    }
}

pub(super) struct Surroundings {
    own: NodeFacts,
    /// The regions that can host singletons, as last reported to the manager.
    hosts: Option<Vec<RegionName>>,
    membership: ResourceId,
    is_draining: bool,
    is_leaving: bool,
    members: MemberTables,
    regions: RegionTables,
    refresh_at: Time,
    /// The nodes among which ranks are computed. Ranking all shards takes long, so it is done only
    /// when this list or `unknown` changes.
    ranked: Vec<EligibleNode>,
    /// A summary of the member tables from which `ranked` was computed.
    ranked_from: TablesSummary,
    /// A summary of the member tables at the time when the cluster view was last published.
    published: TablesSummary,
    /// The regions whose members are not known well enough yet.
    unknown: Vec<RegionName>,
}

impl Surroundings {
    pub(super) fn new(now: Time, mut own: NodeFacts) -> Self {
        for (resource, singleton) in &mut own.singletons {
            singleton.order_homes(resource);
        }
        Self {
            hosts: None,
            membership: ResourceId::membership(own.name.region.clone(), &own.name.node),
            is_draining: false,
            is_leaving: false,
            members: MemberTables::new(now, own.timing.term),
            regions: RegionTables::new(own.timing.term),
            refresh_at: now,
            ranked: Vec::new(),
            ranked_from: TablesSummary::default(),
            published: TablesSummary::default(),
            unknown: Vec::new(),
            own,
        }
    }

    /// Restricts the homes of all singletons to `hosts`. Returns whether `hosts` differs from the
    /// last call.
    pub(super) fn set_hosts(&mut self, hosts: Vec<RegionName>) -> bool {
        if self.hosts.as_ref() == Some(&hosts) {
            return false;
        }
        for (resource, singleton) in &mut self.own.singletons {
            singleton.homes = singleton.filed_homes.as_ref().unwrap_or(&hosts).clone();
            singleton.homes.retain(|home| hosts.contains(home));
            singleton.order_homes(resource);
        }
        self.own.regions.clone_from(&hosts);
        self.hosts = Some(hosts);
        self.ranked_from = TablesSummary::default();
        true
    }

    pub(super) fn own(&self) -> &NodeFacts {
        &self.own
    }

    pub(super) fn timing(&self) -> &Timing {
        &self.own.timing
    }

    /// Returns the resource whose lease makes this node a member of its region.
    pub(super) fn membership(&self) -> &ResourceId {
        &self.membership
    }

    /// Returns a singleton of this node. Other nodes may name one that it does not have.
    pub(super) fn singleton(&self, resource: &ResourceId) -> Option<&SingletonFacts> {
        self.own.singletons.get(resource)
    }

    pub(super) fn is_shard(&self, resource: &ResourceId) -> bool {
        self.singleton(resource).is_some_and(|it| it.is_shard)
    }

    /// Returns the name by which operators know a singleton. All shards of one name and place share
    /// that name.
    pub(super) fn name_of(&self, resource: &ResourceId) -> String {
        if self.is_shard(resource) {
            id::name_of(resource)
        } else {
            resource.to_string()
        }
    }

    /// Returns whether this node's program, weight and region allow it to run the singleton.
    pub(super) fn is_home(&self, resource: &ResourceId) -> bool {
        let singleton = self.singleton(resource).filter(|_| self.own.weight > 0);
        singleton.is_some_and(|it| it.can_host && it.homes.contains(&self.own.name.region))
    }

    /// Returns whether this node can take the singleton now.
    pub(super) fn can_run(&self, resource: &ResourceId) -> bool {
        let singleton = self.singleton(resource).filter(|_| self.own.weight > 0);
        !self.is_draining && singleton.is_some_and(|it| it.can_host && !it.is_gated)
    }

    pub(super) fn is_gated(&self, resource: &ResourceId) -> bool {
        self.singleton(resource).is_some_and(|it| it.is_gated)
    }

    pub(super) fn open_gate(&mut self, scope: &Scope) {
        for (resource, singleton) in &mut self.own.singletons {
            singleton.is_gated &= resource.scope != *scope;
        }
    }

    /// Returns the result of a hand-off that ends on this node.
    pub(super) fn handed_here(&self, epoch: Epoch) -> HandedOff {
        let MemberName { region, node } = self.own.name.clone();
        HandedOff {
            epoch,
            region,
            node,
        }
    }

    /// Makes this node take no more singletons. If it `leaves`, its membership ends too.
    pub(super) fn drain(&mut self, leaves: bool) {
        self.is_draining = true;
        self.is_leaving |= leaves;
    }

    pub(super) fn is_draining(&self) -> bool {
        self.is_draining
    }

    pub(super) fn is_leaving(&self) -> bool {
        self.is_leaving
    }

    pub(super) fn members(&self) -> &MemberTables {
        &self.members
    }

    pub(super) fn regions(&self) -> &RegionTables {
        &self.regions
    }

    pub(super) fn hears_majority(&self, cx: &ManagerContext) -> bool {
        let all = &cx.region_set().regions;
        let heard = all.keys().filter(|it| self.regions.answers(cx.now(), it));
        heard.count() >= majority(all.len())
    }

    /// Returns whether the member tables have the record of each voter other than this node.
    pub(super) fn knows_other_voters(&self, cx: &ManagerContext) -> bool {
        let (now, own) = (cx.now(), &self.own.name);
        cx.region_set().regions.keys().all(|region| {
            let is_known = |node: &NodeName| {
                let mut records = self
                    .members
                    .live(now, region)
                    .filter_map(|it| it.record.as_ref());
                (region, node) == (&own.region, &own.node) || records.any(|it| it.node == *node)
            };
            let status = self.regions.status(now, region);
            status.answers && status.voters.iter().all(|it| is_known(&it.node))
        })
    }

    pub(super) fn next_deadline(&self) -> Time {
        self.refresh_at
    }

    /// Makes the manager ask for the member tables at this time, or earlier.
    pub(super) fn refresh_soon(&mut self, at: Time) {
        self.refresh_at = self.refresh_at.min(at);
    }

    /// Asks each region for its member table, if the next request is due now or in at most
    /// `within`.
    pub(super) fn refresh(&mut self, cx: &mut ManagerContext, within: Duration) {
        let now = cx.now();
        if self.refresh_at > now.after(within) {
            return;
        }
        self.refresh_at = now.after(self.timing().renew_interval());
        self.publish_view(cx);
        cx.command(ManagerCommand::Inspect);
        let regions: Vec<_> = cx.region_set().regions.keys().cloned().collect();
        for region in regions {
            self.members.record_request(now, &region);
            if let Some(request) = cx.holder_mut().request(&region, RequestKind::Members) {
                let seq = self.members.digest(&region).unwrap_or(request.seq);
                cx.send(region, Requester::Members(now), Request { seq, ..request });
            }
        }
    }

    /// Handles a region's answer to a request that was sent at `asked`. Returns whether the answer
    /// is about its members.
    pub(super) fn handle_members(
        &mut self,
        cx: &mut ManagerContext,
        asked: Time,
        region: &RegionName,
        answer: Answer,
    ) -> bool {
        let (voters, saved_bytes) = match answer.reply {
            Reply::Members {
                members,
                voters,
                saved_bytes,
            } => {
                self.members.refresh(asked, region.clone(), members);
                (voters, saved_bytes)
            }
            Reply::SameMembers {
                voters,
                saved_bytes,
            } => {
                self.members.confirm(asked, region, answer.seq);
                (voters, saved_bytes)
            }
            _ => return false,
        };
        let table = RegionTable {
            voters,
            saved_bytes,
        };
        self.regions.refresh(cx.now(), region.clone(), table);
        let own = &self.own.name;
        for warning in self.regions.warnings(cx.now(), &own.region, &own.node) {
            tracing::warn!("{warning}");
        }
        if self.members.summary(cx.now()) != self.published {
            self.publish_view(cx);
        }
        true
    }

    pub(super) fn remove_dead(&mut self, cx: &mut ManagerContext, dead: ProcessId) {
        self.members.remove(dead);
        self.publish_view(cx);
    }

    fn publish_view(&mut self, cx: &mut ManagerContext) {
        self.published = self.members.summary(cx.now());
        cx.command(ManagerCommand::PublishView);
    }

    /// Updates the list of nodes to rank from the member tables. Returns whether that list has
    /// changed, or the list of regions whose members are not known yet.
    pub(super) fn update_ranks(&mut self, now: Time) -> bool {
        let mut unknown = self.own.regions.clone();
        unknown.retain(|region| !self.members.is_reliable(now, region));
        let mut has_changed = std::mem::replace(&mut self.unknown, unknown) != self.unknown;
        let summary = self.members.summary(now);
        if std::mem::replace(&mut self.ranked_from, summary) != self.ranked_from {
            let ranked = self.members.eligible(now, &self.own.regions);
            has_changed |= std::mem::replace(&mut self.ranked, ranked) != self.ranked;
        }
        has_changed
    }

    /// Returns the live nodes that take singletons.
    pub(super) fn ranked(&self) -> &[EligibleNode] {
        &self.ranked
    }

    /// Returns the process of a node that is ranked.
    pub(super) fn process_of(&self, name: &MemberName) -> Option<ProcessId> {
        let is_named = |it: &&EligibleNode| it.name == name.node && it.region == name.region;
        Some(self.ranked.iter().find(is_named)?.process)
    }

    /// Returns the function that says how long this node lets better-ranked nodes try first.
    pub(super) fn rank_delay(&self, cx: &ManagerContext) -> impl RankDelay {
        move |resource: &ResourceId, last_holder| {
            let (homes, own) = (&self.singleton(resource)?.homes, &self.own);
            let home = homes.iter().position(|it| *it == own.name.region)?;
            let is_unknown = self.unknown.iter().any(|it| homes[..=home].contains(it));
            if is_unknown || !self.can_run(resource) {
                return None;
            }
            placement::slot(
                resource,
                homes,
                &self.ranked,
                own.process,
                last_holder,
                &own.timing,
                cx.random(),
            )
        }
    }

    /// Returns the live nodes that may run `resource`, best first.
    pub(super) fn ranked_nodes(
        &self,
        now: Time,
        resource: &ResourceId,
    ) -> Vec<(MemberName, HostPort)> {
        let homes = self.singleton(resource).map_or(&[][..], |it| &it.homes);
        let ranked = placement::rank(resource, homes, &self.members.eligible(now, homes));
        ranked
            .into_iter()
            .filter_map(|process| self.members.locate(process))
            .collect()
    }

    /// Returns the [`Self::ranked_nodes`] without this node.
    pub(super) fn other_nodes(
        &self,
        now: Time,
        resource: &ResourceId,
    ) -> Vec<(MemberName, HostPort)> {
        let mut nodes = self.ranked_nodes(now, resource);
        nodes.retain(|(name, _)| *name != self.own.name);
        nodes
    }

    /// Notifies the live members that may call this singleton, except this node and the node at the
    /// address `but`.
    pub(super) fn notify(
        &self,
        cx: &mut ManagerContext,
        resource: &ResourceId,
        epoch: Epoch,
        notice: &Notice,
        but: Option<&HostPort>,
    ) {
        let members = self.members.in_scope(cx.now(), &resource.scope);
        let addresses = members.filter_map(|member| address(member.record.as_ref()?));
        for at in addresses.filter(|at| *at != self.own.address && Some(at) != but) {
            cx.command(ManagerCommand::Notify(
                at,
                resource.clone(),
                epoch,
                notice.clone(),
            ));
        }
    }
}
