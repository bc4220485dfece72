//! The status of this node.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::{MemberName, ResourceId};
use crate::lease::Time;
use crate::placement::address;
use crate::report::{
    HolderStatus, MemberNote, MemberStatus, SingletonStatus, Status, other_settings,
};
use crate::store::RegionStore;

use super::manager::SingletonManager;

impl SingletonManager {
    /// Returns the holder of a singleton: this node, the one that a majority of regions named
    /// lately, or a newer one that has announced itself and can be reached.
    pub(super) fn holder_of(&self, now: Time, resource: &ResourceId) -> Option<HolderStatus> {
        let singleton = self.singletons.get(resource)?;
        let own = singleton.lease.as_ref();
        let own = own.map(|lease| (self.process, lease.epoch));
        let known = own.or_else(|| self.campaign.holder(now, resource, self.holder.config()));
        let announced = self.history.holder(resource).filter(|(epoch, _)| {
            singleton.is_reached(*epoch)
                && known.is_none_or(|(_, known)| known < *epoch)
                && !self.campaign.is_free(resource)
        });
        if let Some((epoch, node)) = announced {
            return Some(HolderStatus {
                epoch,
                region: Some(node.region.clone()),
                node: Some(node.node.clone()),
                is_running: true,
            });
        }
        let (process, epoch) = known?;
        let member = self.members.find(process);
        Some(HolderStatus {
            epoch,
            region: member.map(|(region, _)| region.clone()),
            node: member.and_then(|(_, member)| member.membership.node()),
            is_running: singleton.is_reached(epoch),
        })
    }

    pub(super) fn status(&self, now: Time) -> Status {
        let config = self.holder.config();
        let mut notes = BTreeMap::new();
        let mut members = Vec::new();
        for (region, member) in self.members.all(now) {
            let Some(node) = member.membership.node() else {
                continue;
            };
            let record = member.record.as_ref();
            let note = record.map(|record| MemberNote::from_bytes(&record.opaque));
            let note = note.unwrap_or_default();
            members.push(MemberStatus {
                region: region.clone(),
                node: node.clone(),
                draining: record.is_some_and(|record| record.draining),
                address: record.and_then(address),
                problems: note.problems.clone(),
            });
            let region = region.clone();
            notes.insert(MemberName { region, node }, note);
        }
        let singletons = self.singletons.iter().filter_map(|(resource, singleton)| {
            let holder = self.holder_of(now, resource);
            if holder.is_none() && singleton.is_retired {
                return None;
            }
            let runs = holder.as_ref().is_some_and(|holder| holder.is_running);
            let scope_conflicts = match &holder {
                None => singleton.scope_conflicts.clone(),
                Some(_) => BTreeSet::new(),
            };
            Some(SingletonStatus {
                resource: resource.clone(),
                home: singleton.homes.clone(),
                overdue: singleton.absence.is_overdue && !runs,
                holder,
                scope_conflicts,
            })
        });
        let replica = self.replica.borrow();
        Status {
            node: self.node().clone(),
            region: self.region.clone(),
            config: config.version,
            role: replica.as_ref().map(|replica| replica.status().role),
            unapplied: replica.as_ref().map_or(0, RegionStore::unapplied),
            format: replica.as_ref().map(RegionStore::format_version),
            survive: self.survive,
            regions: config
                .regions
                .keys()
                .map(|region| self.regions.status(now, region))
                .collect(),
            members,
            other_settings: other_settings(&notes),
            singletons: singletons.collect(),
        }
    }
}
