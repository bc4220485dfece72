//! Answers to the questions of operators: the status, the singletons that do not run, and which
//! singletons would move if a node or a region were lost.

use std::collections::{BTreeMap, BTreeSet};

use crate::hosting::START_MAX;
use crate::id::{ConfigVersion, Epoch, HostPort, MemberName, RegionName, ResourceId};
use crate::lease::Time;
use crate::placement::{Campaign, address};
use crate::report::{
    ClusterView, History, HolderStatus, Loss, MemberNote, MemberStatus, Move, OtherNode,
    OtherNodes, PlannedMove, SingletonStatus, Status, other_rules, other_settings,
};

use super::context::ManagerContext;
use super::leases::{ActorLease, Leases};
use super::refs::Refs;
use super::saves::Saves;
use super::search::{Need, TargetSearch};
use super::surroundings::{SingletonFacts, Surroundings};
use super::trying::Trying;

/// The singletons that do not run, as this node sees them.
#[derive(Default)]
pub(super) struct Absences {
    absent: BTreeMap<ResourceId, Absence>,
    /// The singletons that an operator has retired, which means that the cluster can do without
    /// them.
    retired: BTreeSet<ResourceId>,
}

#[derive(Default)]
struct Absence {
    since: Option<Time>,
    /// Whether the singleton has been absent for longer than a fail-over and a start should take.
    is_overdue: bool,
    /// The reason why the actor last failed on this node.
    failure: Option<String>,
}

impl Absences {
    pub(super) fn failed(&mut self, resource: &ResourceId, reason: String) {
        self.absent.entry(resource.clone()).or_default().failure = Some(reason);
    }

    /// Notes that the cluster can do without a name. Its actors keep running as long as the program
    /// of some node still registers the name.
    pub(super) fn retire(&mut self, around: &Surroundings, name: &str) {
        let all = around.own().singletons.keys();
        self.retired
            .extend(all.filter(|it| around.name_of(it) == name).cloned());
        tracing::info!(name, "the name is retired: it may end with its last node");
    }

    /// Notes which singletons do not run now. Called once per renew interval.
    pub(super) fn review(
        &mut self,
        cx: &ManagerContext,
        around: &Surroundings,
        campaign: &Campaign,
        leases: &Leases,
        refs: &Refs,
    ) {
        let now = cx.now();
        for (resource, singleton) in &around.own().singletons {
            let lease = leases.get(resource);
            let runs = match lease {
                // A shard that is stopping still counts as running, because it serves its other
                // keys while it waits for a slow actor to end.
                Some(lease) if singleton.is_shard => lease.has_started() && !lease.is_stuck(),
                Some(lease) => lease.is_running(),
                None => refs.reached(resource).is_some() && !campaign.is_free(resource),
            };
            if runs || self.retired.contains(resource) || singleton.homes.is_empty() {
                self.absent.remove(resource);
                continue;
            }
            let mut allowed = 2 * around.timing().term + singleton.lock_delay;
            if lease.is_some() || campaign.holder(now, resource, cx.region_set()).is_some() {
                allowed += START_MAX;
            }
            let absence = self.absent.entry(resource.clone()).or_default();
            absence.is_overdue |= now.since(*absence.since.get_or_insert(now)) > allowed;
            absence.is_overdue |= lease.is_some_and(ActorLease::is_stuck);
        }
    }
}

/// A read-only view of the parts of the manager, from which the answers are computed.
pub(super) struct Answers<'a> {
    cx: &'a ManagerContext,
    around: &'a Surroundings,
    campaign: &'a Campaign,
    history: &'a History,
    trying: &'a Trying,
    leases: &'a Leases,
    saves: &'a Saves,
    refs: &'a Refs,
    absences: &'a Absences,
}

impl<'a> Answers<'a> {
    #[allow(clippy::too_many_arguments, reason = "one for each part that is read")]
    pub(super) fn new(
        cx: &'a ManagerContext,
        around: &'a Surroundings,
        campaign: &'a Campaign,
        history: &'a History,
        trying: &'a Trying,
        leases: &'a Leases,
        saves: &'a Saves,
        refs: &'a Refs,
        absences: &'a Absences,
    ) -> Self {
        Self {
            cx,
            around,
            campaign,
            history,
            trying,
            leases,
            saves,
            refs,
            absences,
        }
    }

    /// Returns the status. The fields about the replica and the survival goal are left empty, for
    /// the driver to fill in.
    pub(super) fn status(&self) -> Status {
        let (now, own) = (self.cx.now(), self.around.own());
        let (mut notes, mut members) = (BTreeMap::new(), Vec::new());
        for (region, member) in self.around.members().all(now) {
            let Some(node) = member.membership.node() else {
                continue;
            };
            let record = member.record.as_ref();
            let note = record.map(|record| MemberNote::from_bytes(&record.opaque));
            members.push(MemberStatus {
                region: region.clone(),
                node: node.clone(),
                draining: record.is_some_and(|record| record.draining),
                address: record.and_then(address),
                problems: note.iter().flat_map(|it| it.problems.clone()).collect(),
                weight: record.map(|record| record.weight),
                note: note.clone().unwrap_or_default(),
            });
            let region = region.clone();
            notes.extend(note.map(|it| (MemberName { region, node }, it)));
        }
        let regions = self.cx.region_set().regions.keys();
        let regions = regions.map(|it| self.around.regions().status(now, it));
        let singletons = own.singletons.iter();
        let singletons = singletons.filter_map(|(id, it)| self.singleton_status(id, it));
        Status {
            node: own.name.node.clone(),
            region: own.name.region.clone(),
            config: self.cx.region_set().version,
            role: None,
            unapplied: 0,
            format: None,
            survive: None,
            databases: Vec::new(),
            regions: regions.collect(),
            members,
            other_settings: [other_settings(&notes), other_rules(&notes)].concat(),
            singletons: singletons.collect(),
        }
    }

    /// Returns, for each other live member that publishes one, the digest of its table of revoked
    /// credentials.
    pub(super) fn revocation_digests(&self) -> BTreeMap<HostPort, u64> {
        let members = self.around.members().all(self.cx.now());
        let others = members.filter(|(_, it)| it.process != self.around.own().process);
        let digests = others.filter_map(|(_, member)| {
            let record = member.record.as_ref()?;
            let digest = MemberNote::from_bytes(&record.opaque).revocations()?;
            Some((address(record)?, digest))
        });
        digests.collect()
    }

    /// Returns the other live nodes.
    pub(super) fn other_nodes(&self) -> OtherNodes {
        let (now, members) = (self.cx.now(), self.around.members());
        let others = members.all(now).map(|(_, it)| it.process);
        let others = others.filter(|it| *it != self.around.own().process);
        let nodes = others.filter_map(|process| {
            let (name, address) = members.locate(process)?;
            Some(OtherNode {
                process,
                name,
                address,
            })
        });
        let regions = || self.cx.region_set().regions.keys();
        let has_record = |region| members.live(now, region).any(|it| it.record.is_some());
        OtherNodes {
            nodes: nodes.collect(),
            is_complete: self.cx.region_set().version >= ConfigVersion::FIRST
                && regions().all(|it| members.is_reliable(now, it)),
            absent_region: regions().find(|it| !has_record(it)).cloned(),
        }
    }

    /// Returns each region with the notes of its live members; `None` before the cluster forms.
    pub(super) fn notes(&self) -> Option<BTreeMap<&RegionName, Vec<MemberNote>>> {
        let set = Some(self.cx.region_set()).filter(|it| it.version >= ConfigVersion::FIRST)?;
        let regions = set.regions.keys().map(|region| {
            let members = self.around.members().live(self.cx.now(), region);
            let records = members.filter_map(|it| it.record.as_ref());
            let notes = records.map(|it| MemberNote::from_bytes(&it.opaque));
            (region, notes.collect())
        });
        Some(regions.collect())
    }

    /// Returns a sentence for each name that has not run for too long, or whose saved state is
    /// close to its size limit.
    pub(super) fn problems(&self) -> Vec<String> {
        let mut overdue = BTreeMap::new();
        for (resource, absence) in self.absences.absent.iter().filter(|it| it.1.is_overdue) {
            let name = self.around.name_of(resource);
            overdue.entry(name).or_insert_with_key(|name| {
                format!("{name} does not run: {}", self.cause_of(resource, absence))
            });
        }
        let full = self.saves.nearly_full(self.around);
        overdue.into_values().chain(full).collect()
    }

    /// For each singleton that this node can run and that is not retired, returns its name and a
    /// search for another node that can run it. If the search finds no node, this node is the last
    /// one that can run that name.
    pub(super) fn other_homes(&self) -> Vec<(String, TargetSearch)> {
        let (around, mut searches) = (self.around, Vec::new());
        for resource in around.own().singletons.keys() {
            let is_retired = self.absences.retired.contains(resource);
            if around.is_home(resource) && !around.is_draining() && !is_retired {
                let nodes = around.other_nodes(self.cx.now(), resource);
                let search = self.saves.search(around, resource, &nodes, Need::Saved);
                searches.push((around.name_of(resource), search));
            }
        }
        searches
    }

    /// Returns a search for a new host for each singleton whose holder `loss` would take away. Each
    /// search comes with a function that turns its result into a `PlannedMove`.
    pub(super) fn plan(
        &self,
        loss: &Loss,
    ) -> Vec<(
        TargetSearch,
        impl FnOnce(Option<HostPort>) -> PlannedMove + use<>,
    )> {
        let plan = |resource: &ResourceId| {
            let holder = self.holder_of(resource)?;
            let (region, node) = (holder.region?, holder.node?);
            let from = Some(MemberName { region, node }).filter(|it| loss.ends(resource, it))?;
            let mut nodes = self.around.ranked_nodes(self.cx.now(), resource);
            nodes.retain(|(name, _)| loss.spares(name));
            let search = self
                .saves
                .search(self.around, resource, &nodes, Need::Saved);
            let resource = resource.clone();
            Some((search, move |found: Option<HostPort>| {
                let to = nodes.into_iter().find(|(_, at)| Some(at) == found.as_ref());
                let to = to.map(|(name, _)| name);
                PlannedMove { resource, from, to }
            }))
        };
        self.around
            .own()
            .singletons
            .keys()
            .filter_map(plan)
            .collect()
    }

    /// Returns the epoch and the address of a singleton's holder.
    pub(super) fn locate(&self, resource: &ResourceId) -> Option<(Epoch, HostPort)> {
        self.around.singleton(resource)?;
        let holder = self.holder_of(resource)?;
        let (region, node) = (holder.region?, Some(holder.node?));
        let mut members = self.around.members().all(self.cx.now());
        let (_, member) = members.find(|it| *it.0 == region && it.1.membership.node() == node)?;
        Some((holder.epoch, address(member.record.as_ref()?)?))
    }

    pub(super) fn is_registered(&self, resource: &ResourceId) -> bool {
        self.around.own().singletons.contains_key(resource)
    }

    pub(super) fn names(&self) -> BTreeSet<String> {
        let all = self.around.own().singletons.keys();
        all.map(|it| self.around.name_of(it)).collect()
    }

    pub(super) fn moves(&self, name: Option<&str>) -> Vec<Move> {
        self.history.moves(self.cx.now(), name)
    }

    pub(super) fn view(&self) -> ClusterView {
        ClusterView::of(self.cx.now(), self.around.members(), self.cx.region_set())
    }

    pub(super) fn hears(&self, region: &RegionName) -> bool {
        self.around.regions().answers(self.cx.now(), region)
    }

    pub(super) fn hears_majority(&self) -> bool {
        self.around.hears_majority(self.cx)
    }

    fn singleton_status(
        &self,
        resource: &ResourceId,
        singleton: &SingletonFacts,
    ) -> Option<SingletonStatus> {
        let holder = self.holder_of(resource);
        if holder.is_none() && self.absences.retired.contains(resource) {
            return None;
        }
        let runs = holder.as_ref().is_some_and(|holder| holder.is_running);
        let absence = self.absences.absent.get(resource);
        let conflicts = self.trying.scope_conflicts(resource);
        let conflicts = conflicts.filter(|_| holder.is_none());
        Some(SingletonStatus {
            resource: resource.clone(),
            home: singleton.homes.clone(),
            overdue: !runs && absence.is_some_and(|it| it.is_overdue),
            scope_conflicts: conflicts.cloned().unwrap_or_default(),
            holder,
        })
    }

    /// Returns the holder of a singleton. That is this node, or the node that a majority of regions
    /// has recently named, unless a holder with a newer epoch has announced itself and can be
    /// reached.
    fn holder_of(&self, resource: &ResourceId) -> Option<HolderStatus> {
        let (cx, reached) = (self.cx, self.refs.reached(resource));
        let own = self.leases.get(resource);
        let own = own.map(|lease| (self.around.own().process, lease.epoch()));
        let known = own.or_else(|| self.campaign.holder(cx.now(), resource, cx.region_set()));
        if let Some((epoch, node)) = self.history.holder(resource)
            && reached == Some(epoch)
            && known.is_none_or(|(_, known)| known < epoch)
            && !self.campaign.is_free(resource)
        {
            return Some(HolderStatus {
                epoch,
                region: Some(node.region.clone()),
                node: Some(node.node.clone()),
                is_running: true,
            });
        }
        let (process, epoch) = known?;
        let member = self.around.members().find(process);
        Some(HolderStatus {
            epoch,
            region: member.map(|(region, _)| region.clone()),
            node: member.and_then(|(_, member)| member.membership.node()),
            is_running: reached == Some(epoch),
        })
    }

    fn cause_of(&self, resource: &ResourceId, absence: &Absence) -> String {
        let (around, lease) = (self.around, self.leases.get(resource));
        let cause = if lease.is_some_and(ActorLease::is_stopping) {
            "its actor on this node was told to stop, but a handler or a hook does not end; restart this node"
        } else if self.trying.scope_conflicts(resource).is_some() {
            "the regions know its name under another scope"
        } else if resource.scope.region().is_none() && !around.hears_majority(self.cx) {
            "no majority of the regions answers"
        } else if let Some(failure) = &absence.failure {
            return format!("it failed on this node: {failure}");
        } else if self.holder_of(resource).is_some() {
            "its holder has not started it, or cannot be reached; see the holder's log"
        } else if around.own().weight == 0 {
            "this node runs no actors, and no node of its home regions takes it; start one with a node.weight above 0"
        } else if !around.is_home(resource) {
            "this node only calls it, and no node of its home regions takes it; start one whose program runs it"
        } else if around.is_draining() {
            "this node is drained, and no other node takes it; start this node again, or another one"
        } else {
            "no node wins its lease; check the processor time of the nodes, and the network"
        };
        cause.to_owned()
    }
}
