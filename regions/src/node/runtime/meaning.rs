//! Checks that an address such as `at("us-east")` still means what it meant before.
//!
//! For keyed actors with `scope = "region"`, that address means the region. For keyed actors with
//! the key `places`, it means the place of that name, which has different shards. The check
//! compares the configuration with the scopes that the regions have recorded.

use crate::config::Config;
use crate::id::{PlaceName, ResourceName, ShardName, SingletonScope};
use crate::lease::Acceptor;
use crate::node::error::JoinError;

/// Refuses a name if `at("REGION")` would now lead to different shards than before: to those of a
/// place instead of a region, or the reverse. Nodes with the old and the new configuration file
/// would then run two actors for one address.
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
