//! Compares the markers of a name with the configuration file and the program of this node (P2,
//! J2). Pure code.
//!
//! The *marker* of a shard is its own saved state, which names the store that has its records. A
//! *confinement* lists the only regions in which that data may be stored.

use std::collections::{BTreeMap, BTreeSet};

use crate::config::{Config, Confinement, RegionName, StoreName};
use crate::hosting::Shapes;
use crate::id::{PlaceName, Scope};
use crate::persistence::Marker;

/// The regions whose nodes may hold the shards of a name. Only those nodes need the same database.
pub(super) type Homes = BTreeSet<RegionName>;

/// The stores in which this node runs one name in one place.
#[derive(Default)]
pub(crate) struct StoreRules {
    /// The name with its place, such as `carts@eu`. `section` is its section in the file.
    label: &'static str,
    pub(super) section: &'static str,
    /// The entry of `places`.
    pub(super) place: Option<PlaceName>,
    pub(super) homes: Homes,
    region: Option<RegionName>,
    /// The value of `store` in the name's section of the file.
    pub(super) named: Option<StoreName>,
    /// The value of `databases` in the name's section of the file.
    pub(super) listed: Vec<StoreName>,
    /// The stores that the file describes.
    described: BTreeMap<StoreName, Confinement>,
    /// The regions to which the file confines the place.
    pub(super) confined_to: Confinement,
    /// Whether the program requires a confinement.
    is_demanded: bool,
}

impl StoreRules {
    pub(crate) fn new(
        config: &Config,
        (label, section): (&'static str, &'static str),
        (entry, scope): (Option<&(PlaceName, Vec<RegionName>)>, &Scope),
        is_demanded: bool,
    ) -> Self {
        let place = entry.map(|(place, _)| place).or(scope.region());
        let homes = match (entry, scope.region()) {
            (Some((_, regions)), _) => regions.clone(),
            (None, Some(region)) => vec![region.clone()],
            (None, None) => config.singleton(section).home,
        };
        let databases = config.databases().iter();
        let databases = databases.map(|(name, it)| (name.clone(), it.confinement.clone()));
        let regions = (StoreName::Regions, Confinement::default());
        Self {
            label,
            section,
            place: entry.map(|(place, _)| place.clone()),
            homes: homes.into_iter().collect(),
            region: Some(config.node.region.clone()),
            named: config.stores().names.get(section).map(|it| (*it).into()),
            listed: config.listed_stores(section, place).to_vec(),
            described: databases.chain([regions]).collect(),
            confined_to: config.confinement(section, place),
            is_demanded,
        }
    }

    pub(super) fn is_home(&self) -> bool {
        (self.region.as_ref()).is_some_and(|it| self.homes.contains(it))
    }

    pub(super) fn is_confined(&self) -> bool {
        self.confined_to.is_confined()
    }

    /// Returns the stores to which this node may connect.
    pub(super) fn reached(&self) -> impl Iterator<Item = &StoreName> {
        let reached = self.described.iter().filter(|it| self.is_within(it.1));
        reached.map(|(name, _)| name)
    }

    /// Returns what this node can run: the saved types that its `program` can decode, plus the
    /// stores and the confinement that it supports. Without the latter, two nodes that both refuse
    /// a shard would pass it back and forth.
    pub(super) fn readable(&self, program: Shapes) -> Shapes {
        let may_save = |store: &StoreName| {
            self.named.as_ref().is_none_or(|it| it == store) && self.meets_demand(store)
        };
        let shapes = program.with_stores(self.reached(), may_save);
        shapes.with_confinement(self.is_confined())
    }

    fn meets_demand(&self, store: &StoreName) -> bool {
        !self.is_demanded || self.confinement(store).is_confined()
    }

    pub(super) fn confinement(&self, store: &StoreName) -> Confinement {
        self.described.get(store).cloned().unwrap_or_default()
    }

    /// Returns whether this node is in one of the regions of a confinement.
    pub(super) fn is_within(&self, confinement: &Confinement) -> bool {
        let region = self.region.as_ref();
        region.is_some_and(|it| confinement.allows(it.as_str()))
    }

    /// Returns the reason why this node may not run a shard with this marker.
    pub(super) fn refusal(&self, marker: &Marker) -> Option<String> {
        let (name, section, store) = (self.label, self.section, &marker.store);
        let refuse = |store: &StoreName, why: String| {
            Some(format!(
                "the node does not run {name} with records in {store}, because {why}"
            ))
        };
        if let Some(named) = self.named.as_ref().filter(|it| *it != store) {
            let why = format!(
                "its file has `store = \"{named}\"`; remove that line from [singletons.{section}]; \
                 only `quorate move-records` changes the store"
            );
            return refuse(store, why);
        }
        for needed in marker.source().into_iter().chain([store]) {
            let path = needed.section();
            let why = match self.described.get(needed) {
                None => format!("its file has no section [{path}]; add the section"),
                Some(only) if !self.is_within(only) => format!("[{path}] is only for {only}"),
                Some(_) => continue,
            };
            return refuse(needed, why);
        }
        let confinement = &marker.confinement;
        let why = if !self.is_within(confinement) {
            format!("they are confined to {confinement}; list only those regions for the place")
        } else if confinement.is_confined() && !self.is_confined() {
            format!(
                "they are confined to {confinement}, and its file does not confine the place; \
                 [singletons.{section}] needs `databases` whose sections have `regions`"
            )
        } else if !self.meets_demand(store) {
            "its program confines them; `quorate move-records` needs a program without `confine` \
             to move them into their place, or out of it"
                .to_owned()
        } else {
            return None;
        };
        refuse(store, why)
    }

    /// Describes a difference between a marker and the file that does not keep the shard from
    /// running.
    pub(super) fn difference(&self, marker: &Marker) -> Option<String> {
        let (name, section, store) = (self.label, self.section, &marker.store);
        let (recorded, wanted) = (&marker.confinement, self.confinement(store));
        let command = || {
            let list: Vec<_> = self.listed.iter().map(ToString::to_string).collect();
            format!("`quorate move-records {name} --to {}`", list.join(","))
        };
        if self.is_confined() && !recorded.is_confined() {
            Some(format!(
                "the file confines {name}, and its records in {store} are not confined; run {}",
                command()
            ))
        } else if !self.listed.contains(store) && (store.is_named() || !self.listed.is_empty()) {
            Some(format!(
                "{name} has records in {store}, which `databases` of [singletons.{section}] does not \
                 list, so a cluster that is formed anew would not use them; change that key, or use \
                 `quorate move-records`"
            ))
        } else if *recorded != wanted {
            Some(format!(
                "{name} is confined to {recorded}, and [{}] is for {wanted}; correct the file, or run {}",
                store.section(),
                command()
            ))
        } else {
            None
        }
    }
}
