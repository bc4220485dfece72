//! The settings of databases: the sections `[postgres]` and `[databases.NAME]`, the databases that
//! each `[singletons.NAME]` lists, and the places whose data is confined to certain regions.
//!
//! A *name* is a section `[singletons.NAME]`. A *place*, such as `eu` in `carts@eu`, is the part of
//! a keyed actor's address that decides in which regions it runs.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::checked::Config;
use super::schema::{ArchiveConfig, PostgresConfig};
use super::words::StoreKind;
use crate::id::{DatabaseName, NameError, PlaceName, RegionName, ResourceName};

/// The stores of keyed actors and cluster supervisors; see [the manual][postgres].
///
/// [postgres]: https://docs.rs/crate/quorate/latest/source/docs/operate/postgres.md
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct StoresConfig {
    /// `[postgres]`: a database for records.
    pub postgres: Option<PostgresConfig>,
    /// `store` in `[singletons.NAME]`, for the names that have this key.
    ///
    /// The first store that the regions agree on for a name stays in force until
    /// `quorate move-records` changes it. A node whose file names a different store does not run
    /// the name. Without the key, a node uses the agreed store, and a new name gets `"regions"`.
    pub names: BTreeMap<ResourceName, StoreKind>,
}

/// The name of a store of records. Operators' commands use it, and so does the *marker* of a shard,
/// the saved state that says where the shard's records are. The first two variants are encoded with
/// the same bytes as the matching variants of [`StoreKind`].
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum StoreName {
    Regions,
    /// The database of `[postgres]`.
    Postgres,
    /// The database of `[databases.NAME]`.
    Named(DatabaseName),
}

/// The only regions in which some data may be stored (J1). An empty set allows all regions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Confinement(pub(super) BTreeSet<RegionName>);

/// `[postgres]` or `[databases.NAME]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DatabaseSection {
    pub(crate) connection: PostgresConfig,
    pub(crate) confinement: Confinement,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ConfinedPlace {
    pub(crate) name: ResourceName,
    pub(crate) place: PlaceName,
    pub(crate) confinement: Confinement,
}

/// The confined places by their full names, such as `global/carts@eu` or `region:eu/carts`.
pub(crate) type ConfinedNames = BTreeMap<String, ConfinedPlace>;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct DatabaseSettings {
    pub(super) sections: BTreeMap<StoreName, DatabaseSection>,
    /// The key `databases` of each name, by place. A list under `None` applies to all places.
    pub(super) lists: BTreeMap<ResourceName, BTreeMap<Option<PlaceName>, Vec<StoreName>>>,
    pub(super) confined: ConfinedNames,
    /// `[archives.PLACE]`.
    pub(super) archives: BTreeMap<PlaceName, ArchiveConfig>,
}

impl Config {
    /// Returns the section `[postgres]`, and the key `store` of each name.
    #[doc(hidden)]
    pub fn stores(&self) -> &StoresConfig {
        &self.stores
    }

    /// Returns the section `[archive]`.
    #[doc(hidden)]
    pub fn archive(&self) -> Option<&ArchiveConfig> {
        self.archive.as_ref()
    }

    pub(crate) fn databases(&self) -> &BTreeMap<StoreName, DatabaseSection> {
        &self.databases.sections
    }

    /// Returns whether the section of a name has `store` or `databases`.
    pub(crate) fn names_store(&self, name: &str) -> bool {
        self.stores().names.contains_key(name) || self.databases.lists.contains_key(name)
    }

    /// Returns the stores that `databases` lists for a name in a place.
    pub(crate) fn listed_stores(&self, name: &str, place: Option<&PlaceName>) -> &[StoreName] {
        let lists = self.databases.lists.get(name);
        let list = lists.and_then(|it| it.get(&place.cloned()).or(it.get(&None)));
        list.map_or(&[], Vec::as_slice)
    }

    /// Returns the regions to which the file confines a name in a place.
    pub(crate) fn confinement(&self, name: &str, place: Option<&PlaceName>) -> Confinement {
        let first = self.listed_stores(name, place).first();
        let section = first.and_then(|it| self.databases().get(it));
        section.map(|it| it.confinement.clone()).unwrap_or_default()
    }

    pub(crate) fn confined(&self) -> &ConfinedNames {
        &self.databases.confined
    }

    /// Returns all archives: `[archive]` with `None`, and each `[archives.PLACE]` with its place.
    pub(crate) fn archives(&self) -> impl Iterator<Item = (Option<&PlaceName>, &ArchiveConfig)> {
        let placed = self.databases.archives.iter();
        let placed = placed.map(|(place, it)| (Some(place), it));
        self.archive()
            .map(|it| (None, it))
            .into_iter()
            .chain(placed)
    }
}

impl StoreName {
    pub(crate) fn is_named(&self) -> bool {
        matches!(self, Self::Named(_))
    }

    pub(crate) fn kind(&self) -> StoreKind {
        match self {
            Self::Regions => StoreKind::Regions,
            Self::Postgres | Self::Named(_) => StoreKind::Postgres,
        }
    }

    /// Returns the path of a database's section in the file.
    pub(crate) fn section(&self) -> String {
        match self {
            Self::Named(name) => format!("databases.{name}"),
            _ => self.to_string(),
        }
    }

    /// Returns the operator's choices after this database has lost commits of a name.
    pub(crate) fn remedy_for_loss(&self, name: &str) -> String {
        format!(
            "lead {}.url_file to the database with the newest records and restart the nodes, or go \
             on without them by `quorate accept-loss {name}`",
            self.section()
        )
    }
}

impl Confinement {
    pub(crate) fn is_confined(&self) -> bool {
        !self.0.is_empty()
    }

    pub(crate) fn regions(&self) -> Vec<String> {
        self.0.iter().map(ToString::to_string).collect()
    }

    pub(crate) fn allows(&self, region: &str) -> bool {
        !self.is_confined() || self.0.contains(region)
    }

    /// Returns whether this confinement allows every region that `other` allows.
    pub(crate) fn covers(&self, other: &Self) -> bool {
        !self.is_confined() || (other.is_confined() && other.0.is_subset(&self.0))
    }
}

impl From<StoreKind> for StoreName {
    fn from(kind: StoreKind) -> Self {
        match kind {
            StoreKind::Regions => Self::Regions,
            StoreKind::Postgres => Self::Postgres,
        }
    }
}

impl FromStr for StoreName {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        let kind = text.parse::<StoreKind>().map(Self::from);
        kind.or_else(|_| text.parse().map(Self::Named))
    }
}

impl fmt::Display for StoreName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Named(name) => name.fmt(f),
            _ => self.kind().fmt(f),
        }
    }
}

impl fmt::Display for Confinement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.is_confined() {
            return f.write_str("all regions");
        }
        let regions: Vec<_> = self.0.iter().map(RegionName::as_str).collect();
        f.write_str(&regions.join(" and "))
    }
}
