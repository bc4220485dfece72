//! The shards among which the keys of one name are divided.

use super::{ResourceId, ResourceName, hash};

/// The number of shards of each name. Nodes that divide keys differently would run two actors for a
/// key, so this is no setting, and never changes.
pub(crate) const SHARDS: u64 = 64;
/// Stands between the name of keyed actors or children and the number of a shard.
pub(crate) const SHARD_SUFFIX: &str = ".shard-";

/// Returns the number of the shard that a key belongs to.
pub(crate) fn shard_of(key: &str) -> usize {
    usize::try_from(hash(&[key]) % SHARDS).expect("there are few shards")
}

/// Returns a name without the number of a shard.
pub(crate) fn unsharded(name: &ResourceName) -> &str {
    let name = name.as_str();
    name.split_once(SHARD_SUFFIX).map_or(name, |(all, _)| all)
}

/// Returns the scope and the name of a singleton, without the number of a shard.
pub(crate) fn name_of(resource: &ResourceId) -> String {
    let mut name = resource.to_string();
    if let Some(end) = name.find(SHARD_SUFFIX) {
        name.truncate(end);
    }
    name
}

/// Returns a name without its scope.
#[cfg(feature = "admin")]
pub(crate) fn short(name: &str) -> &str {
    name.rsplit('/').next().unwrap_or(name)
}
