//! Checks `[databases.NAME]`, the key `databases` of each name, and `[archives.PLACE]` (P1, J1).
//!
//! A *name* is a section `[singletons.NAME]`. A *place*, such as `eu` in `carts@eu`, is the part of
//! a keyed actor's address that decides in which regions it runs. A place is *confined* if its
//! databases have the key `regions`, which lists the only regions that may store its data.

use std::collections::{BTreeMap, BTreeSet};

use super::super::databases::{
    ConfinedPlace, Confinement, DatabaseSection, DatabaseSettings, StoreName,
};
use super::super::problem_kind::ProblemKind;
use super::super::read::{Field, Section};
use super::super::schema::{ArchiveConfig, ArchiveKeys, PlaceRegions, PostgresKeys, SingletonKeys};
use super::super::values::{distinct, name};
use super::regions::Regions;
use crate::id::{PlaceName, RegionName, ResourceName, SHARDS, Scope, SingletonScope};

const LIST: &str = r#"["a", "b"]"#;

/// The databases, as far as they have been read.
pub(super) struct DatabaseCheck {
    /// The databases that have a section in the file, even if that section is invalid.
    known: BTreeSet<StoreName>,
    pub(super) settings: DatabaseSettings,
}

impl DatabaseCheck {
    /// Reads the sections of all databases.
    pub(super) fn new(root: &Section, regions: &Regions) -> Self {
        let mut check = Self {
            known: BTreeSet::new(),
            settings: DatabaseSettings::default(),
        };
        if root.get("postgres", "").is_some() {
            check.add(StoreName::Postgres, &root.section("postgres"), regions);
        }
        let sections = root.section("databases");
        for (name, section) in sections.named::<StoreName>("[databases.a]") {
            match name.zip(section) {
                Some((name, section)) if name.is_named() => check.add(name, &section, regions),
                Some((name, section)) => section.report(conflict(
                    format!("\"{name}\" is the name of another store"),
                    "another name",
                )),
                None => {}
            }
        }
        check
    }

    fn add(&mut self, name: StoreName, section: &Section, regions: &Regions) {
        self.known.insert(name.clone());
        let keys = PostgresKeys::of(section);
        let url = r#"url_file = "/etc/shop/a-url""#;
        if !name.is_named() {
            let why = "only a named database can be confined to regions";
            keys.regions.report(conflict(why, "[databases.NAME]"));
        } else if section.required("url_file", url).is_none() {
            return;
        }
        let allowed = (keys.regions)
            .read_by(|field| Some(distinct(&field.non_empty_list()?, |it| regions.find(it))));
        let Some((connection, allowed)) = keys.read().zip(allowed) else {
            return;
        };
        let mut others = self.settings.sections.iter();
        if let Some((other, _)) = others.find(|it| it.1.connection.url_file == connection.url_file)
        {
            keys.url_file.report(conflict(
                format!("[{}] has the same file", other.section()),
                "a file with the URL of another database",
            ));
        }
        let section = DatabaseSection {
            connection,
            confinement: Confinement(allowed.into_iter().collect()),
        };
        self.settings.sections.insert(name, section);
    }

    /// Reads the key `databases` of a name: one list, or a table with a list for each place.
    pub(super) fn add_name(&mut self, name: &ResourceName, keys: &SingletonKeys) -> Option<()> {
        let field = keys.databases.written.as_ref()?;
        if keys.store.written.is_some() {
            return field.refuse(ProblemKind::Excluded { with: "store" });
        }
        let is_regional = keys.scope.get()? == SingletonScope::Regional;
        let places: PlaceRegions = if is_regional {
            let home = keys.home.get()?.into_iter();
            home.map(|it| (it.clone(), vec![it])).collect()
        } else {
            keys.places.get()?
        };
        let fields = list_fields(field, &places)?;
        for (place, field) in fields {
            let Some((stores, confinement)) = self.list(&field) else {
                continue;
            };
            let lists = self.settings.lists.entry(name.clone()).or_default();
            lists.insert(place.clone(), stores);
            if !confinement.is_confined() {
                continue;
            }
            if places.is_empty() || keys.unplaced.get()? {
                return field.refuse(conflict(
                    format!("these databases are confined to {confinement}, and {name} has keys outside of any place"),
                    "`places = { eu = [..] }` without `unplaced`, so that each caller names the place",
                ));
            }
            let is_meant = |it: &PlaceName| place.as_ref().is_none_or(|place| place == it);
            for (place, regions) in places.iter().filter(|it| is_meant(it.0)) {
                let full_name = if is_regional {
                    format!("{}/{name}", Scope::Region(place.clone()))
                } else {
                    format!("{}/{name}@{place}", Scope::Global)
                };
                let (place, confinement) = (place.clone(), confinement.clone());
                let confined = ConfinedPlace {
                    name: name.clone(),
                    place,
                    confinement,
                };
                self.check_place(&field, &confined, regions);
                self.settings.confined.insert(full_name, confined);
            }
        }
        Some(())
    }

    /// Reads a list of stores. Returns the stores and their confinement, which must be the same for
    /// all of them.
    fn list(&self, field: &Field) -> Option<(Vec<StoreName>, Confinement)> {
        let stores = distinct(&field.non_empty_list()?, |item| self.find(item));
        if stores.len() > 1 && stores.contains(&StoreName::Regions) {
            let why = "the regions cannot share a name with databases";
            return field.refuse(conflict(why, "only databases, or [\"regions\"]"));
        }
        if stores.len() as u64 > SHARDS {
            let why = format!("a name has only {SHARDS} shards in each place");
            return field.refuse(conflict(why, format!("at most {SHARDS} databases")));
        }
        let sections = stores.iter().map(|it| self.settings.sections.get(it));
        let mut confinements = sections.flatten().map(|it| &it.confinement);
        let first = confinements.next().cloned().unwrap_or_default();
        if let Some(other) = confinements.find(|it| **it != first) {
            return field.refuse(conflict(
                format!("one of these databases is for {first}, and another for {other}"),
                "databases with the same `regions`, or a list for each place",
            ));
        }
        Some((stores, first))
    }

    fn find(&self, item: &Field) -> Option<StoreName> {
        let store: StoreName = name(item)?;
        if store == StoreName::Regions || self.known.contains(&store) {
            return Some(store);
        }
        let known = self.known.iter().map(|it| format!("\"{it}\""));
        let section = format!("a section [{}]", store.section());
        item.refuse(conflict(
            format!("there is no database \"{store}\""),
            known.chain([section]).collect::<Vec<_>>().join(" or "),
        ))
    }

    fn check_place(&self, field: &Field, new: &ConfinedPlace, regions: &[RegionName]) {
        let ConfinedPlace {
            place, confinement, ..
        } = new;
        if let Some(region) = regions.iter().find(|it| !confinement.allows(it.as_str())) {
            field.report(conflict(
                format!("the place {place} runs in {region}, and these databases are confined to {confinement}"),
                "only those regions for the place, or other databases",
            ));
        }
        // All names that use a place share the archive of that place, so they must confine the
        // place to the same regions.
        let mut others = self.settings.confined.iter();
        if let Some((name, other)) =
            others.find(|(_, it)| it.place == *place && it.confinement != *confinement)
        {
            field.report(conflict(
                format!("{name} confines the place {place} to {}", other.confinement),
                "databases with the same `regions`, or another name for the place",
            ));
        }
    }

    /// Reads `[archives.PLACE]`. Call it after `add_name` has read all names, because only then are
    /// the confined places known. `common` is the section `[archive]`.
    pub(super) fn add_archives(&mut self, root: &Section, common: Option<&ArchiveConfig>) {
        let confined = self.settings.confined.values();
        let mut missing: BTreeSet<_> = confined.map(|it| it.place.clone()).collect();
        let sections = root.section("archives");
        for (place, section) in sections.named::<PlaceName>("[archives.eu]") {
            let Some((place, section)) = place.zip(section) else {
                continue;
            };
            if !missing.remove(&place) {
                section.report(conflict(
                    format!("no name has a confined place {place}"),
                    "`regions` in the databases of that place",
                ));
            } else if let Some(archive) = self.archive(&section, common) {
                self.settings.archives.insert(place, archive);
            }
        }
        let has_archive = common.is_some() || !self.settings.archives.is_empty();
        for place in missing.iter().filter(|_| has_archive) {
            root.section("archive").report(conflict(
                format!("the place {place} is confined, so no other archive may have its data"),
                format!("also [archives.{place}], with a `url` and a `key_file` of its own"),
            ));
        }
    }

    fn archive(&self, section: &Section, common: Option<&ArchiveConfig>) -> Option<ArchiveConfig> {
        let keys = ArchiveKeys::of(section);
        let url = section.required("url", r#"url = "s3://shop-archive-eu/prod""#);
        url.and(section.required("key_file", r#"key_file = "/etc/shop/eu-key""#))?;
        let own = keys.read()?;
        let folder = |it: &ArchiveConfig| format!("{}/", it.url.trim_end_matches('/'));
        let is_within = |a, b| folder(a).starts_with(&folder(b));
        for other in self.settings.archives.values().chain(common) {
            if is_within(&own, other) || is_within(other, &own) {
                let why = format!("it overlaps the archive {}", other.url);
                keys.url.report(conflict(why, "another bucket or folder"));
            }
            if own.key_file == other.key_file {
                let why = format!("the archive {} has the same keys", other.url);
                keys.key_file.report(conflict(why, "another file"));
            }
        }
        Some(own)
    }
}

/// Returns the lists in the value of a key `databases`. If the value is a table, each list is
/// stored under its place. A single list is stored under `None`.
fn list_fields(field: &Field, places: &PlaceRegions) -> Option<BTreeMap<Option<PlaceName>, Field>> {
    if field.raw.as_table().is_none() {
        return Some([(None, field.with_example(LIST))].into());
    }
    if places.is_empty() {
        return field.refuse(conflict("this name has no places", LIST));
    }
    let mut fields = BTreeMap::new();
    for (place, list) in field.clone().section()?.named_fields::<PlaceName>(LIST) {
        match place {
            Some(place) if !places.contains_key(&place) => {
                let known: Vec<_> = places.keys().map(PlaceName::as_str).collect();
                let why = format!("this name has no place {place}");
                list.report(conflict(why, known.join(" or ")));
            }
            Some(place) => drop(fields.insert(Some(place), list)),
            None => {}
        }
    }
    for place in places.keys() {
        if !fields.contains_key(&Some(place.clone())) {
            field.report(conflict(
                format!("the place {place} has no list"),
                format!(
                    "also {place} = [..], or {place} = [\"regions\"] for the disks of the nodes"
                ),
            ));
        }
    }
    Some(fields)
}

fn conflict(why: impl Into<String>, instead: impl Into<String>) -> ProblemKind {
    let (why, instead) = (why.into(), instead.into());
    ProblemKind::Conflict { why, instead }
}
