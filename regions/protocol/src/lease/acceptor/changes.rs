//! Changes of the set of regions and of a name's scope, as one region applies them (L37 to L42).
//!
//! After a change of the set, each region *settles*: it waits until older leases have ended, and
//! copies the saved data of other regions. While the scope (global or regional) of a name changes,
//! the name is *closed*, which means that no lease is granted for it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::{
    Ballot, ConfigVersion, RegionName, ResourceId, ResourceName, Scope, SingletonScope, unsharded,
};

use super::super::change::{
    ChangeOp, CopyCursor, CopyPage, INTRODUCED_MAX, Introductions, RegionReport, SECTION_BYTES_MAX,
};
use super::super::op::{Binding, ExpiryEvidence, NameScope, OpIndex, Refusal};
use super::super::region_set::RegionSet;
use super::Acceptor;
use crate::mutations::Mutation;

/// The maximum number of name scopes in one `CopyPage`.
const PAGE_SCOPES: usize = 1_024;
/// The maximum number of regional names in a `RegionReport`.
const REPORTED_NAMES_MAX: usize = 32;
/// The maximum number of names that can be closed at the same time.
const CLOSED_MAX: usize = 64;

/// The part of a region's state that was added in format 3. A snapshot stores it after the other
/// fields, so that their encoding stays the same.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeState {
    /// The last configuration version in which the region has settled.
    settled: Option<ConfigVersion>,
    /// The set just before the current one, if a region was added or removed between them.
    previous: Option<RegionSet>,
    introduced: Introductions,
    /// The names whose scope changes, each with its next scope.
    closed: BTreeMap<ResourceName, SingletonScope>,
}

/// One attempt of a region to settle. Data that was copied counts only for the attempt that copied
/// it, because a region that goes through a recovery may have lost that data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SettleAttempt {
    /// The region's group, and the version in which it settles.
    pub binding: Binding,
    recovery: Option<OpIndex>,
    /// The region's floor (the promised ballot of unknown resources). Each recovery raises it, so
    /// it tells an attempt before a recovery from an attempt after it.
    floor: Ballot,
}

impl Acceptor {
    /// Applies the log entry of a change.
    ///
    /// # Errors
    ///
    /// The reason why nothing has changed.
    pub fn apply_change(&mut self, binding: &Binding, op: &ChangeOp) -> Result<(), Refusal> {
        match op {
            ChangeOp::Introduce(_) | ChangeOp::Enter(_) => drop(self.check_group(binding)?),
            _ => self.check_binding(binding, None)?,
        }
        match op {
            ChangeOp::Introduce(regions) => self.introduce(regions.clone())?,
            ChangeOp::Forget(region) if self.lists(region) => {}
            ChangeOp::Forget(region) => drop(self.changes.introduced.remove(region)),
            ChangeOp::Enter(config) => self.enter(config)?,
            ChangeOp::Import(_) if self.settling().is_none() => {}
            ChangeOp::Import(page) => self.import(page)?,
            ChangeOp::Settle => self.changes.settled = Some(binding.config),
            ChangeOp::CloseName {
                name,
                scope,
                expired,
            } => self.close_name(name, *scope, expired)?,
            ChangeOp::OpenName(name, scope) => self.open_name(name, *scope),
        }
        Ok(())
    }

    /// Returns the current attempt to settle. Returns `None` if the region has settled in its
    /// current set, has been removed from that set, or has never changed its set since the cluster
    /// formed.
    pub fn settling(&self) -> Option<SettleAttempt> {
        let binding = self.binding()?;
        let is_due = binding.config > ConfigVersion::FIRST
            && self.changes.settled != Some(binding.config)
            && !self.is_removed();
        is_due.then_some(SettleAttempt {
            binding,
            recovery: self.recovery,
            floor: self.floor,
        })
    }

    /// Returns the sets of regions that this region may copy from in order to settle: the current
    /// set and, if a region was added or removed, the previous one. The copy is complete when this
    /// region and the regions that it has copied are a majority of either set (L39).
    pub fn source_sets(&self) -> impl Iterator<Item = &RegionSet> {
        let has_previous = !Mutation::NeedsTheNewMajority.is_planted();
        let previous = self.changes.previous.iter().filter(move |_| has_previous);
        self.config().into_iter().chain(previous)
    }

    /// Returns whether the current set has added this region, and the region has not settled yet.
    pub fn is_new(&self) -> bool {
        let sets = self.changes.previous.as_ref().zip(self.region());
        self.settling().is_some() && sets.is_some_and(|(set, own)| !set.regions.contains_key(own))
    }

    /// Returns whether the current set no longer lists this region (L40).
    pub fn is_removed(&self) -> bool {
        self.region().is_some_and(|own| !self.lists(own))
    }

    /// Returns the regions that an operator has introduced to this one, each with its section of
    /// the configuration file.
    pub fn introduced(&self) -> &Introductions {
        &self.changes.introduced
    }

    /// Returns the region's report, or `None` before the region has formed.
    pub fn report(&self) -> Option<RegionReport> {
        let granted = self.resources.iter().filter(|(_, it)| it.grant.is_some());
        let saved = self.saved.iter().filter(|(_, it)| it.state.is_some());
        let used = granted.map(|(id, _)| id).chain(saved.map(|(id, _)| id));
        let own = Scope::Region(self.region()?.clone());
        let names = used.filter(|it| it.scope == own);
        let names: BTreeSet<_> = names.map(|it| unsharded(&it.name)).collect();
        let regional = names.into_iter().take(REPORTED_NAMES_MAX);
        Some(RegionReport {
            group: self.binding()?.group,
            current: self.config()?.clone(),
            has_joined: self.joined_config.is_some(),
            vote: self.config_vote.clone(),
            is_settled: self.settling().is_none(),
            is_recovering: self.recovery.is_some(),
            introduced: self.changes.introduced.clone(),
            regional: regional.map(str::to_owned).collect(),
            progress: None,
        })
    }

    /// Returns the names that this region has recorded as regional.
    pub fn regional_names(&self) -> BTreeSet<String> {
        let all = self.name_scopes.iter();
        let regional = all.filter(|(_, it)| it.kind == SingletonScope::Regional);
        regional.map(|(it, _)| unsharded(it).to_owned()).collect()
    }

    pub fn change_state(&self) -> &ChangeState {
        &self.changes
    }

    #[must_use]
    pub fn with_change_state(self, changes: ChangeState) -> Self {
        Self { changes, ..self }
    }

    /// Returns one page of this region's saved states or name scopes, for a settling region to
    /// copy, and the cursor of the next page if there is one.
    pub(in super::super) fn page(
        &self,
        binding: &Binding,
        from: &CopyCursor,
    ) -> Result<(CopyPage, Option<CopyCursor>), Refusal> {
        if !Mutation::CopiesFromOldSets.is_planted() {
            self.check_binding(binding, None)?;
        }
        if self.recovery.is_some() {
            let remaining = Duration::ZERO;
            return Err(Refusal::Recovering { remaining });
        }
        Ok(match from {
            CopyCursor::States(after) => {
                let states = self.states_after(after.as_ref());
                let next = match states.last() {
                    Some((last, _)) => CopyCursor::States(Some(last.clone())),
                    None => CopyCursor::Scopes(None),
                };
                (CopyPage::States(states), Some(next))
            }
            CopyCursor::Scopes(after) => {
                let after = after.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
                let later = self
                    .name_scopes
                    .range::<ResourceName, _>((after, Bound::Unbounded));
                let scopes = later.take(PAGE_SCOPES).map(|(it, of)| (it.clone(), *of));
                let scopes: Vec<_> = scopes.collect();
                let last = scopes.get(PAGE_SCOPES - 1);
                let next = last.map(|(name, _)| CopyCursor::Scopes(Some(name.clone())));
                let mut introduced = self.changes.introduced.clone();
                introduced.retain(|region, _| self.lists(region));
                (CopyPage::Scopes(scopes, introduced), next)
            }
        })
    }

    /// Returns the recorded scopes of a name or of its shards.
    pub(in super::super) fn scopes_of(&self, name: &ResourceName) -> BTreeSet<SingletonScope> {
        let all = self.name_scopes.iter();
        let own = all.filter(|(it, _)| unsharded(it) == name.as_str());
        own.map(|(_, it)| it.kind).collect()
    }

    /// Returns the resources of a name that have a grant, under either scope.
    pub(in super::super) fn granted_of(&self, name: &ResourceName) -> Vec<ResourceId> {
        let granted = self.resources.iter().filter(|(id, it)| {
            it.grant.is_some() && id.scope.kind().is_some() && unsharded(&id.name) == name.as_str()
        });
        granted.map(|(id, _)| id.clone()).collect()
    }

    /// Returns the scope that a closed name, or a shard of it, will get; `None` if the name is
    /// open.
    pub(in super::super) fn closed_for(&self, name: &ResourceName) -> Option<SingletonScope> {
        let mut closed = self.changes.closed.iter();
        closed.find_map(|(it, scope)| (it.as_str() == unsharded(name)).then_some(*scope))
    }

    /// Remembers `left`, the set that the region has just left, as the previous set. This happens
    /// only if `left` is a common set, and the current set is the next version and adds or removes
    /// a region. Otherwise, forgets the previous set.
    pub(super) fn note_previous(&mut self, left: RegionSet) {
        let is_previous = |next: &RegionSet| {
            next.version.0 == left.version.0 + 1 && next.regions.len() != left.regions.len()
        };
        let is_common = left.version >= ConfigVersion::FIRST;
        let is_previous = is_common && self.config().is_some_and(is_previous);
        self.changes.previous = is_previous.then_some(left);
    }

    fn lists(&self, region: &RegionName) -> bool {
        let config = self.config();
        config.is_some_and(|it| it.regions.contains_key(region))
    }

    fn introduce(&mut self, regions: Introductions) -> Result<(), Refusal> {
        let mut all = self.changes.introduced.clone();
        all.extend(regions);
        if all.len() > INTRODUCED_MAX || all.values().any(|it| it.section.len() > SECTION_BYTES_MAX)
        {
            return Err(Refusal::LimitReached);
        }
        self.changes.introduced = all;
        Ok(())
    }

    /// Joins `config` as a new region, whose Raft group was never in a common set. The region may
    /// vote at once, because every majority of the new set shares a region with every majority of
    /// the previous set.
    fn enter(&mut self, config: &RegionSet) -> Result<(), Refusal> {
        let formed = self.formed.as_ref().ok_or(Refusal::NotFormed)?;
        let is_listed = config.regions.get(&formed.region) == Some(&formed.group);
        if self.joined_config.is_some() || !is_listed || config.version <= ConfigVersion::FIRST {
            return Err(Refusal::ConfigNotAccepted);
        }
        let mut previous = config.removing(&formed.region);
        previous.version = ConfigVersion(config.version.0 - 1);
        self.joined_config = Some(config.clone());
        self.adopt(config);
        self.changes.previous = Some(previous);
        Ok(())
    }

    fn import(&mut self, page: &CopyPage) -> Result<(), Refusal> {
        match page {
            CopyPage::States(_) if Mutation::CopiesNoStates.is_planted() => {}
            CopyPage::States(states) => self.add_later_states(states),
            CopyPage::Scopes(..) if Mutation::CopiesNoScopes.is_planted() => {}
            CopyPage::Scopes(scopes, introduced) => {
                for (name, scope) in scopes {
                    let known = self.name_scope(name);
                    if known.is_none_or(|known| scope.chosen && !known.chosen) {
                        self.insert_name_scope(name, *scope)?;
                    }
                }
                let mut new = introduced.clone();
                new.retain(|region, _| !self.changes.introduced.contains_key(region));
                self.introduce(new)?;
            }
        }
        Ok(())
    }

    fn close_name(
        &mut self,
        name: &ResourceName,
        scope: SingletonScope,
        expired: &BTreeMap<ResourceId, ExpiryEvidence>,
    ) -> Result<(), Refusal> {
        if let Some(other) = self.closed_for(name).filter(|other| *other != scope) {
            return Err(Refusal::ScopeConflict(other));
        }
        if self.changes.closed.len() >= CLOSED_MAX {
            return Err(Refusal::LimitReached);
        }
        let mut grants = Vec::new();
        for resource in self.granted_of(name) {
            let grant = self.grant(&resource).copied();
            let grant = grant.filter(|it| expired.get(&resource) == Some(&self.evidence(it)));
            grants.push((resource, grant.ok_or(Refusal::StaleEvidence)?));
        }
        for (resource, grant) in grants {
            self.clear(&resource, &grant);
        }
        self.changes.closed.insert(name.clone(), scope);
        Ok(())
    }

    fn open_name(&mut self, name: &ResourceName, kind: SingletonScope) {
        if self.closed_for(name) == Some(kind) {
            self.changes.closed.remove(name);
            let all = self.name_scopes.iter_mut();
            for (_, scope) in all.filter(|(it, _)| unsharded(it) == name.as_str()) {
                *scope = NameScope { kind, chosen: true };
            }
        }
    }
}
