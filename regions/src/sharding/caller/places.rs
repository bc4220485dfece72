//! The places of a name, as the configuration describes them. A *place* is the part of an address
//! that decides in which regions an actor runs, such as `eu` in `carts@eu`.
//!
//! Leases, records and refs treat each place as a separate name. So if the configuration files of
//! nodes differ, a call may fail, but one address never leads to two shards.

use std::collections::BTreeSet;

use quorate::Actor;
use quorate::host::{Mutex, RefName, hide_keys_of};

use crate::config::Config;
use crate::id::{
    NameError, PlaceName, RegionName, ResourceId, ResourceName, Scope, ShardName, SingletonScope,
};

use super::ref_names::RefNames;

/// The reasons why a name cannot be the name of a resource.
pub(crate) enum InvalidName {
    /// The name itself breaks a rule.
    Name(&'static str, NameError),
    /// The name is too long together with its place.
    PlaceTooLong(&'static str),
}

/// A name in one of its places, or outside of any.
pub(crate) struct PlacedName {
    pub(crate) name: &'static str,
    /// The name for logs and operators: `carts` or `carts@eu`.
    pub(crate) label: &'static str,
    /// The entry of `places`. A regional name has its region in `scope` instead.
    pub(crate) place: Option<(PlaceName, Vec<RegionName>)>,
    pub(crate) scope: Scope,
    pub(crate) refs: RefNames,
    pub(crate) is_confined: bool,
}

impl PlacedName {
    /// Returns the name that a request without `at` addresses.
    pub(crate) fn unplaced(config: &Config, name: &'static str) -> Self {
        let scope = match config.singleton(name).scope {
            SingletonScope::Global => Scope::Global,
            SingletonScope::Regional => Scope::Region(config.node.region.clone()),
        };
        Self::new(config, name, scope, None)
    }

    fn new(
        config: &Config,
        name: &'static str,
        scope: Scope,
        place: Option<(PlaceName, Vec<RegionName>)>,
    ) -> Self {
        let label = match &place {
            Some((place, _)) => intern(&format!("{name}@{place}")),
            None => name,
        };
        let refs = RefNames::new(config, &scope, label);
        let is_confined = config.confined().contains_key(&format!("{scope}/{label}"));
        if is_confined {
            hide_keys_of(label);
        }
        Self {
            name,
            label,
            place,
            scope,
            refs,
            is_confined,
        }
    }

    /// Returns whether this is a regional name of another region than the node's.
    pub(crate) fn is_foreign(&self, config: &Config) -> bool {
        let region = self.scope.region();
        region.is_some_and(|it| *it != config.node.region)
    }

    /// Returns the place, which is the region of a regional name.
    pub(crate) fn place_name(&self) -> Option<&PlaceName> {
        let place = self.place.as_ref().map(|(place, _)| place);
        place.or(self.scope.region())
    }

    /// Returns the resource of a singleton with this name.
    pub(crate) fn singleton(&self) -> Result<ResourceId, InvalidName> {
        let resource = self.resource(self.name);
        resource.map_err(|error| InvalidName::Name(self.name, error))
    }

    /// Returns the shards, in the order of their numbers.
    pub(crate) fn shards(&self) -> Result<Vec<ResourceId>, InvalidName> {
        let place = self.place.as_ref().map(|(place, _)| place);
        let shards = ShardName::all(self.name, place).map(|it| self.resource(&it));
        let shards: Result<_, _> = shards.collect();
        shards.map_err(|error| match place {
            // The configuration has already checked the characters of the name and of the place, so
            // only their combined length can be wrong.
            Some(_) => InvalidName::PlaceTooLong(self.label),
            None => InvalidName::Name(self.name, error),
        })
    }

    fn resource(&self, name: &str) -> Result<ResourceId, NameError> {
        let (scope, name) = (self.scope.clone(), ResourceName::new(name)?);
        Ok(ResourceId { scope, name })
    }
}

/// A value for each place of a name.
pub(crate) struct Places<T> {
    name: &'static str,
    scope: SingletonScope,
    /// The value for requests without `at`.
    unplaced: Option<T>,
    /// A name has few places, so a search of this list is faster than a hash.
    placed: Vec<(PlaceName, T)>,
    own: Option<PlaceName>,
    #[cfg_attr(not(feature = "gateway"), expect(dead_code))]
    has_confined: bool,
    /// Whether the actors save nothing, so that any of them serves a caller equally well.
    is_stateless: bool,
}

impl<T: Clone> Places<T> {
    /// Calls `make` once for each place that the configuration gives a name.
    pub(crate) fn new<E>(
        config: &Config,
        name: &'static str,
        mut make: impl FnMut(PlacedName) -> Result<T, E>,
    ) -> Result<Self, E> {
        let (section, own_region) = (config.singleton(name), &config.node.region);
        let mut has_confined = false;
        let mut make = |placed: PlacedName| {
            has_confined |= placed.is_confined;
            make(placed)
        };
        let unplaced = config.has_unplaced_keys(name);
        let unplaced = unplaced.then(|| make(PlacedName::unplaced(config, name)));
        let (unplaced, mut placed, mut ranks) = (unplaced.transpose()?, Vec::new(), Vec::new());
        if section.scope == SingletonScope::Regional {
            for region in section.home {
                let value = if let Some(own) = unplaced.as_ref().filter(|_| region == *own_region) {
                    ranks.push((0, region.clone()));
                    own.clone()
                } else {
                    let scope = Scope::Region(region.clone());
                    make(PlacedName::new(config, name, scope, None))?
                };
                placed.push((region, value));
            }
        } else {
            for (place, regions) in config.places(name).into_iter().flatten() {
                let rank = regions.iter().position(|it| it == own_region);
                ranks.extend(rank.map(|rank| (rank, place.clone())));
                let entry = Some((place.clone(), regions.clone()));
                let value = make(PlacedName::new(config, name, Scope::Global, entry))?;
                placed.push((place.clone(), value));
            }
        }
        Ok(Self {
            name,
            scope: section.scope,
            unplaced,
            placed,
            own: ranks.into_iter().min().map(|(_, place)| place),
            has_confined,
            is_stateless: false,
        })
    }

    /// Lets a global actor leave out the region of a regional singleton that saves nothing.
    pub(crate) fn of_singleton<A: Actor>(mut self) -> Self {
        self.is_stateless = !A::IS_AUTOSAVED && !A::HAS_STAGING_METHOD;
        self
    }

    /// Returns the index of a place. The error is a text for the programmer.
    pub(crate) fn find(&self, place: &str) -> Result<usize, String> {
        self.names().position(|it| it == place).ok_or_else(|| {
            let name = self.name;
            match self.scope {
                SingletonScope::Global => format!("{name} has no place {place:?}; add `places.{place:?} = [..]` with its regions to [singletons.{name}]"),
                SingletonScope::Regional => format!("the regional name {name} does not run in {place:?}; this node's file must have that region, also in the `home` of [singletons.{name}]"),
            }
        })
    }

    /// Returns the value of a place that was [found](Self::find), or the value without a place.
    pub(crate) fn get(&self, place: Option<usize>) -> Result<&T, String> {
        if place.is_none() && self.scope == SingletonScope::Regional && !self.is_stateless {
            self.check_user_is_regional()?;
        }
        let placed = place.map(|index| &self.placed[index].1);
        placed.or(self.unplaced.as_ref()).ok_or_else(|| {
            let (name, places) = (self.name, self.names().collect::<Vec<_>>().join(", "));
            format!("{name} has the places {places}; choose one with `at`, or add `unplaced = true` to [singletons.{name}]")
        })
    }

    /// Refuses a global actor that uses this regional name without naming a region. It would reach
    /// another actor, with another state, after each of its own moves.
    fn check_user_is_regional(&self) -> Result<(), String> {
        if RefName::of_running(|sender| RefNames::region_in(sender).is_none()) == Some(true) {
            return Err(format!(
                "{} is regional, so a global actor must name its region with `at` or `singleton_at`",
                self.name
            ));
        }
        Ok(())
    }

    /// Returns the value of a regional singleton in one region.
    pub(crate) fn in_region(&self, region: &str) -> Result<&T, String> {
        let name = self.name;
        match self.scope {
            SingletonScope::Regional => self.get(Some(self.find(region)?)),
            SingletonScope::Global => Err(format!(
                "the singleton {name} has one instance for all regions; call it by `singleton`"
            )),
        }
    }

    /// Returns all values. For a regional name, the value of this node's region comes twice.
    pub(super) fn values(&self) -> impl Iterator<Item = &T> {
        let placed = self.placed.iter().map(|(_, value)| value);
        self.unplaced.iter().chain(placed)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.placed.iter().map(|(place, _)| place.as_str())
    }

    /// Returns whether an address needs a place, because without one it leads nowhere, or leads to
    /// different actors on different nodes.
    #[cfg(feature = "gateway")]
    pub(crate) fn needs_place(&self) -> bool {
        self.unplaced.is_none() || self.scope == SingletonScope::Regional
    }

    #[cfg(feature = "gateway")]
    pub(crate) fn has_confined(&self) -> bool {
        self.has_confined
    }

    /// Returns the place in whose list of regions this node's region comes earliest.
    pub(crate) fn own(&self) -> Option<&str> {
        self.own.as_ref().map(PlaceName::as_str)
    }
}

/// Returns a static copy of a text, as the names in a system are static. Each text is leaked only
/// once, however many clients a process connects.
pub(crate) fn intern(text: &str) -> &'static str {
    static TEXTS: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut texts = TEXTS.lock();
    let known = texts.get(text).copied();
    let text = known.unwrap_or_else(|| Box::leak(text.into()));
    texts.insert(text);
    text
}
