//! Decides which names a command takes, and under which names they are restored. Pure code.
//!
//! A full name is `global/carts`, `global/carts@eu` in a place, or `region:eu-west/carts`.

use std::collections::{BTreeMap, BTreeSet};

use super::arguments::{RegionalNames, RestoreArguments, Selection};
use crate::config::Config;
use crate::id::{PlaceName, short};

impl Selection {
    pub(crate) fn of_names(names: Vec<String>, skip: Vec<String>) -> Self {
        Self {
            names,
            keys: Vec::new(),
            skip,
        }
    }

    /// Returns the selected names among `all`. `owner`, such as "the backup", is for error
    /// messages.
    pub(crate) fn choose<'a>(
        &self,
        all: impl IntoIterator<Item = &'a String>,
        owner: &str,
    ) -> Result<BTreeSet<String>, String> {
        let mut all: BTreeSet<_> = all.into_iter().cloned().collect();
        for typed in self.names.iter().chain(&self.skip) {
            matching(typed, &all, owner)?;
        }
        all.retain(|name| self.takes(name));
        Ok(all)
    }

    pub(crate) fn takes(&self, name: &str) -> bool {
        (self.names.is_empty() || self.names.iter().any(|it| means(it, name))) && !self.skips(name)
    }

    pub(crate) fn skips(&self, name: &str) -> bool {
        self.skip.iter().any(|it| means(it, name))
    }

    pub(crate) fn key_set(&self) -> BTreeSet<String> {
        self.keys.iter().cloned().collect()
    }
}

impl RegionalNames {
    /// Returns the archives that these options refer to: `Some` for each confined place, and `None`
    /// for the common archive if the options name anything else.
    pub(crate) fn archives<'a>(&self, config: &'a Config) -> BTreeSet<Option<&'a PlaceName>> {
        let confined = || config.confined().values().map(|it| &it.place);
        let places = self
            .places
            .iter()
            .map(|place| confined().find(|it| it.as_str() == place));
        let has_others = self.global || self.all_regions || !self.regions.is_empty();
        places.chain(has_others.then_some(None)).collect()
    }

    /// Returns the names to back up. The regional names of a region other than the one in `config`
    /// must be asked for explicitly (B3).
    pub(crate) fn choose(
        &self,
        selection: &Selection,
        all: &BTreeSet<String>,
        config: &Config,
    ) -> Result<BTreeSet<String>, String> {
        let own_region = config.node.region.as_str();
        let mut names = selection.choose(all, "the cluster")?;
        if let Some(unknown) = self
            .places
            .iter()
            .find(|place| !all.iter().any(|it| place_of(it) == Some(place)))
        {
            return Err(format!("no name has the place {unknown:?}"));
        }
        let is_among =
            |list: &[String], own: Option<&str>| list.iter().any(|it| Some(&**it) == own);
        let is_foreign = |name: &&String| {
            let is_named = selection
                .names
                .iter()
                .any(|it| it != short(name) && means(it, name));
            region_of(name).is_some_and(|it| it != own_region) && !is_named && !self.all_regions
        };
        if self.global || !self.places.is_empty() || !self.regions.is_empty() {
            names.retain(|it| {
                (self.global && region_of(it).is_none() && !config.confined().contains_key(it))
                    || is_among(&self.places, place_of(it))
                    || is_among(&self.regions, region_of(it))
            });
        } else if let Some(foreign) = names.iter().find(is_foreign) {
            return Err(format!(
                "{foreign} would leave its region; allow that with --all-regions, or leave other regions' names out with `--global --region {own_region}`"
            ));
        }
        if names.is_empty() {
            return Err("the cluster has no name that these options select".to_owned());
        }
        Ok(names)
    }
}

impl RestoreArguments {
    /// Fails if a key exists in several places of one name, and the operator has typed that name
    /// without a place. It would then be unclear which actor to replace.
    pub(super) fn check_place_is_named(
        &self,
        key: &str,
        names: &BTreeSet<&str>,
    ) -> Result<(), String> {
        let words = &self.selection.names;
        let is_placed = |name: &str| words.iter().any(|it| it != bare(name) && means(it, name));
        for name in names.iter().filter(|it| !is_placed(it)) {
            let namesakes = names.iter().filter(|it| bare(it) == bare(name));
            let namesakes: Vec<_> = namesakes.copied().collect();
            if namesakes.len() > 1 {
                return Err(format!(
                    "the key {key:?} exists in {}; say with --name which of them to replace",
                    namesakes.join(" and in ")
                ));
            }
        }
        Ok(())
    }

    /// Maps each name in the backup to its name in the cluster, by `--region` and `--rename`.
    pub(super) fn targets(
        &self,
        sources: &BTreeSet<String>,
        served: &BTreeSet<String>,
    ) -> Result<BTreeMap<String, String>, String> {
        if let Some((old, _)) = self
            .regions
            .iter()
            .find(|(old, _)| !sources.iter().any(|it| region_of(it) == Some(old)))
        {
            return Err(format!(
                "the backup has no regional name of {old:?}, and only those need --region"
            ));
        }
        let mut targets = BTreeMap::new();
        for source in sources {
            let moved = self
                .regions
                .iter()
                .find(|(old, _)| region_of(source) == Some(old));
            let target = moved.map(|(_, new)| format!("region:{new}/{}", short(source)));
            targets.insert(source.clone(), target.unwrap_or_else(|| source.clone()));
        }
        for (old, new) in &self.rename {
            targets.insert(
                only(old, sources, "the backup")?,
                only(new, served, "the cluster")?,
            );
        }
        Ok(targets)
    }
}

/// Returns a name in the form in which durable messages address their receiver.
pub(crate) fn receiver_name(cluster: &str, name: &str) -> String {
    match region_of(name) {
        Some(region) => format!("{cluster}/{region}/{}", short(name)),
        None => format!("{cluster}/{}", short(name)),
    }
}

pub(crate) fn only(typed: &str, all: &BTreeSet<String>, owner: &str) -> Result<String, String> {
    match &matching(typed, all, owner)?[..] {
        [one] => Ok((*one).to_owned()),
        several => Err(format!(
            "{typed:?} stands for {}; write one of those",
            several.join(", ")
        )),
    }
}

fn matching<'a>(
    typed: &str,
    all: &'a BTreeSet<String>,
    owner: &str,
) -> Result<Vec<&'a str>, String> {
    let (found, others): (Vec<_>, _) = all
        .iter()
        .map(String::as_str)
        .partition(|it| means(typed, it));
    if found.is_empty() {
        return Err(format!(
            "{owner} has no name {typed:?}; it has {}",
            others.join(", ")
        ));
    }
    Ok(found)
}

/// Returns whether a typed name matches a full name. A name without a place matches all places.
pub(super) fn means(typed: &str, name: &str) -> bool {
    let bare = bare(name);
    typed == name
        || typed == bare
        || typed
            .split_once('@')
            .is_some_and(|(own, place)| own == bare && Some(place) == place_of(name))
}

/// Returns a name without its scope and its place.
pub(super) fn bare(name: &str) -> &str {
    short(name).split('@').next().unwrap_or_default()
}

fn region_of(name: &str) -> Option<&str> {
    Some(name.strip_prefix("region:")?.split_once('/')?.0)
}

/// Returns the place of a name. For a regional name, that is its region.
/// Returns whether a file says that the program has dropped a name on purpose. Neither `*` nor a
/// place that the file still has counts, because their nodes may only be down.
pub(super) fn is_dropped(name: &str, config: &Config) -> bool {
    let mut places = config
        .places(bare(name))
        .into_iter()
        .flat_map(|it| it.keys());
    config.node.retired.iter().any(|it| it == bare(name))
        && !places.any(|it| Some(it.as_str()) == place_of(name))
}

fn place_of(name: &str) -> Option<&str> {
    region_of(name).or_else(|| Some(name.split_once('@')?.1))
}
