//! The regions that a node knows: those in its configuration file, and those that an operator has
//! added since, whose sections the replica stores.
//!
//! A region's section in the file takes precedence over the stored section, because nodes may need
//! different settings for discovery.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate::host::Mutex;
use tokio::sync::watch;

use crate::config::{Config, RegionSection};
use crate::discovery::{Contacts, Discovery};
use crate::id::RegionName;
use crate::lease::{Introductions, RegionSet};

use super::own_leader::OwnLeader;
use super::remote_actors::RemoteActors;
use super::remote_region::RemoteRegion;
use super::voter::Voter;

/// The regions as they are known now. The receiver is notified of each change.
pub(crate) type KnownRegions = watch::Receiver<RegionList>;

/// Runs the discovery of each known region, until it is dropped.
pub(crate) struct RegionBook {
    file: BTreeMap<RegionName, RegionSection>,
    discoveries: BTreeMap<RegionName, (RegionSection, Discovery)>,
    list: watch::Sender<RegionList>,
}

/// The known regions at one moment.
#[derive(Clone, Default)]
pub(crate) struct RegionList {
    regions: BTreeMap<RegionName, KnownRegion>,
    /// The set of voting regions, as this node's replica has it; `None` before the cluster forms.
    pub(crate) set: Option<RegionSet>,
}

#[derive(Clone)]
pub(crate) struct KnownRegion {
    pub(crate) section: RegionSection,
    pub(crate) contacts: watch::Receiver<Contacts>,
    /// The rank of this region in the default for `home`, the list of regions that may run a
    /// singleton.
    order: u32,
}

impl RegionBook {
    /// Starts the discovery of the regions in `config`, on the present runtime.
    pub(crate) fn of(config: &Config) -> Self {
        let regions = config.regions.iter();
        Self::new(
            regions
                .map(|(name, it)| (name.clone(), it.into()))
                .collect(),
        )
    }

    /// Starts the discovery of these regions, on the present runtime.
    pub(crate) fn new(file: BTreeMap<RegionName, RegionSection>) -> Self {
        let mut book = Self {
            file,
            discoveries: BTreeMap::new(),
            list: watch::Sender::default(),
        };
        book.update(None, &Introductions::new());
        book
    }

    pub(crate) fn watch(&self) -> KnownRegions {
        self.list.subscribe()
    }

    /// Updates the list from the replica's set of voting regions and its added regions. Starts the
    /// discovery of new regions on the present runtime.
    pub(crate) fn update(&mut self, set: Option<RegionSet>, introduced: &Introductions) {
        let stored = introduced
            .iter()
            .filter_map(|(name, it)| Some((name.clone(), RegionSection::decode(&it.section)?)));
        let sections: BTreeMap<_, _> = stored.chain(self.file.clone()).collect();
        self.discoveries
            .retain(|name, (section, _)| sections.get(name) == Some(section));
        let regions = sections.into_iter().map(|(name, section)| {
            let spawn = || {
                (
                    section.clone(),
                    Discovery::spawn(&name, &section.discovery()),
                )
            };
            let (_, discovery) = self.discoveries.entry(name.clone()).or_insert_with(spawn);
            let region = KnownRegion {
                section,
                contacts: discovery.contacts(),
                order: introduced.get(&name).map_or(0, |it| it.order),
            };
            (name, region)
        });
        let regions = regions.collect();
        self.list.send_replace(RegionList { regions, set });
    }
}

impl RegionList {
    pub(crate) fn get(&self, region: &RegionName) -> Option<&KnownRegion> {
        self.regions.get(region)
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = (&RegionName, &KnownRegion)> {
        self.regions.iter()
    }

    /// Returns the known regions that vote. Before the cluster has formed, returns all regions.
    pub(crate) fn voting(&self) -> impl Iterator<Item = (&RegionName, &KnownRegion)> {
        let set = self.set.as_ref();
        self.all()
            .filter(move |(name, _)| set.is_none_or(|set| set.regions.contains_key(*name)))
    }

    /// Returns the default `home`: the voting regions that are not witnesses. Regions that an
    /// operator has added come last.
    pub(crate) fn hosts(&self) -> Vec<RegionName> {
        let hosts = self.voting().filter(|(_, it)| !it.section.witness);
        let mut hosts: Vec<_> = hosts.map(|(name, it)| (it.order, name.clone())).collect();
        hosts.sort();
        hosts.into_iter().map(|(_, name)| name).collect()
    }
}

/// A [`RemoteRegion`] for each known region. They all share one set of sessions.
pub(crate) struct RemoteRegions {
    regions: KnownRegions,
    actors: Arc<RemoteActors<Voter>>,
    own_leader: Option<OwnLeader>,
    remotes: Mutex<BTreeMap<RegionName, Arc<RemoteRegion>>>,
}

impl RemoteRegions {
    pub(crate) fn new(regions: KnownRegions, actors: Arc<RemoteActors<Voter>>) -> Arc<Self> {
        Self::with_own_leader(regions, actors, None)
    }

    /// Lets record requests skip the voter of this node while its replica leads.
    pub(crate) fn with_own_leader(
        regions: KnownRegions,
        actors: Arc<RemoteActors<Voter>>,
        own_leader: Option<OwnLeader>,
    ) -> Arc<Self> {
        Arc::new(Self {
            regions,
            actors,
            own_leader,
            remotes: Mutex::default(),
        })
    }

    pub(crate) fn regions(&self) -> &KnownRegions {
        &self.regions
    }

    /// Returns the region with this name; `None` if this node does not know how to find it.
    pub(crate) fn get(&self, region: &RegionName) -> Option<Arc<RemoteRegion>> {
        let (list, mut remotes) = (self.regions.borrow(), self.remotes.lock());
        let contacts = &list.get(region)?.contacts;
        if let Some(remote) = remotes.get(region).filter(|it| it.follows(contacts)) {
            return Some(Arc::clone(remote));
        }
        remotes.retain(|name, _| list.get(name).is_some());
        let (actors, own_leader) = (Arc::clone(&self.actors), self.own_leader.clone());
        let remote = RemoteRegion::new(region.clone(), contacts.clone(), actors, own_leader);
        let remote = Arc::new(remote);
        remotes.insert(region.clone(), Arc::clone(&remote));
        Some(remote)
    }
}
