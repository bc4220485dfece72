//! Checks that a name still means what the regions have recorded for it.

use crate::config::{Config, SingletonScope};
use crate::id::{PlaceName, ResourceName, ShardName};
use crate::lease::Acceptor;
use crate::node::error::JoinError;

/// Refuses a name for which `at` with the name of a region has led to other shards before. Nodes
/// with the old and the new file would run two actors for one address.
pub(in crate::node) fn check_meaning(
    config: &Config,
    name: &'static str,
    regions: &Acceptor,
) -> Result<(), JoinError> {
    let scope_in = |place: Option<&PlaceName>| {
        let first = ResourceName::new(&ShardName::all(name, place).next()?).ok()?;
        Some(regions.name_scope(&first)?.kind)
    };
    let has_changed = config
        .regions
        .keys()
        .any(|region| match config.places(name) {
            Some(places) => {
                places.contains_key(region) && scope_in(None) == Some(SingletonScope::Regional)
            }
            None => {
                config.singleton(name).scope == SingletonScope::Regional
                    && scope_in(Some(region)).is_some()
            }
        });
    if has_changed {
        return Err(JoinError::PlaceOrRegion(name));
    }
    Ok(())
}
