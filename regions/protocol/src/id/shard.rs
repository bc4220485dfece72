//! The shards among which the keys of one name are divided.
//!
//! A shard is the resource `carts.shard-17`, or `carts.at-eu.shard-17` in the place `eu`. Only this
//! file knows that format. A *set* is all shards of one name in one place.
//!
//! A singleton may have a name in the same format, so the name alone does not prove that a resource
//! is a shard. A node knows which shards its program has registered. Code that has only a list of
//! resources uses [`ShardSets`] to tell them apart.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{PlaceName, ResourceId, ResourceName, hash};

/// The number of shards of each name. It is not a setting and must never change, because nodes that
/// divide the keys differently would run two actors for one key.
pub const SHARDS: u64 = 64;
/// Stands between the name of keyed actors or children and the number of a shard.
const SHARD_SUFFIX: &str = ".shard-";
/// Stands between a name and its place in the name of a shard.
const PLACE_SUFFIX: &str = ".at-";

/// Identifies the data under one lease: a shard of a name, or a singleton, whose `shard` is 0.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Part {
    /// The name with its scope and its place.
    pub name: String,
    pub shard: usize,
}

impl Part {
    pub fn of(resource: &ResourceId, is_shard: bool) -> Self {
        let name = resource.to_string();
        match ShardName::parse(&name).filter(|_| is_shard) {
            Some(shard) => Self {
                name: shard.label(),
                shard: shard.number as usize,
            },
            None => Self { name, shard: 0 },
        }
    }
}

/// The name of a shard, taken apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShardName<'a> {
    /// The part that all 64 shards have in common, such as `carts.at-eu`.
    pub set: &'a str,
    pub number: u64,
}

impl<'a> ShardName<'a> {
    /// Returns the names of all shards of a name in one place, in the order of their numbers.
    pub fn all(name: &str, place: Option<&PlaceName>) -> impl Iterator<Item = String> {
        (0..SHARDS).map(move |number| match place {
            Some(place) => format!("{name}{PLACE_SUFFIX}{place}{SHARD_SUFFIX}{number}"),
            None => format!("{name}{SHARD_SUFFIX}{number}"),
        })
    }

    /// Reads a name, with or without its scope. Returns `None` if no shard can have this name.
    pub fn parse(text: &'a str) -> Option<Self> {
        let (set, digits) = text.rsplit_once(SHARD_SUFFIX)?;
        let number = digits.parse().ok().filter(|it| *it < SHARDS)?;
        (digits == "0" || !digits.starts_with('0')).then_some(Self { set, number })
    }

    /// Returns the name by which operators know all shards of the set: `carts` or `carts@eu`.
    pub fn label(self) -> String {
        label_of(self.set)
    }
}

/// Distinguishes the shards in a node's list of resources from singletons that are merely named
/// like shards. A node always has all 64 shards of a set, so only a complete set counts as shards.
pub struct ShardSets(BTreeMap<String, u64>);

impl ShardSets {
    pub fn among(resources: impl Iterator<Item = impl AsRef<str>>) -> Self {
        let mut sizes = BTreeMap::new();
        for resource in resources {
            if let Some(shard) = ShardName::parse(resource.as_ref()) {
                *sizes.entry(shard.set.to_owned()).or_default() += 1;
            }
        }
        Self(sizes)
    }

    /// Returns the [label](ShardName::label) of a shard, and `None` for a singleton.
    pub fn label(&self, resource: &str) -> Option<String> {
        let shard = ShardName::parse(resource)?;
        (self.0.get(shard.set) == Some(&SHARDS)).then(|| shard.label())
    }

    /// Returns the label of a shard, or the name of a singleton. Both begin with the scope.
    pub fn name_of(&self, resource: &ResourceId) -> String {
        let name = resource.to_string();
        self.label(&name).unwrap_or(name)
    }
}

/// Returns the number of the shard that a key belongs to.
pub fn shard_of(key: &str) -> usize {
    usize::try_from(hash(&[key]) % SHARDS).expect("there are few shards")
}

/// Returns `carts@eu` for the set `carts.at-eu`, and any other set as it is.
pub fn label_of(set: &str) -> String {
    match set.rsplit_once(PLACE_SUFFIX) {
        Some((name, place)) if PlaceName::new(place).is_ok() => format!("{name}@{place}"),
        _ => set.to_owned(),
    }
}

/// Returns the name without its shard suffix. The regions use this shared name to change the scope
/// of all shards at once.
///
/// This function also cuts names that [`ShardName::parse`] does not accept as shards. That must not
/// change, because the voters of all releases must apply a log entry in the same way.
pub fn unsharded(name: &ResourceName) -> &str {
    let name = name.as_str();
    name.split_once(SHARD_SUFFIX).map_or(name, |(all, _)| all)
}

/// Returns the scope and the name under which metrics and reports count a resource. All shards of a
/// set share that name. A singleton that is named like a shard is counted as a shard.
pub fn name_of(resource: &ResourceId) -> String {
    let name = resource.to_string();
    ShardName::parse(&name)
        .map(ShardName::label)
        .unwrap_or(name)
}

/// Returns a name without its scope.
pub fn short(name: &str) -> &str {
    name.rsplit('/').next().unwrap_or(name)
}
