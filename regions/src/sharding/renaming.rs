//! Refuses to start a name that has never run, if it may be an earlier name with another text. Its
//! actors would start empty beside their data.

use std::collections::BTreeMap;
use std::sync::Weak;

use futures_util::future::try_join_all;
use quorate::durable::{SaveError, StoredState};

use crate::hosting::{Shapes, stored};
use crate::id::{ResourceId, name_of, short};
use crate::report::is_retired;

use super::name::NodeStores;

/// Fails if the name of `resource` has never run, and the program lacks a name with data of one of
/// its `types`, unless that name is retired. Only this node's own program counts, so the rule also
/// holds while other nodes still run the earlier name.
pub(crate) async fn check_not_renamed(
    node: Weak<NodeStores>,
    resource: &ResourceId,
    types: &Shapes,
) -> Result<(), SaveError> {
    let own = name_of(resource);
    let node = node.upgrade().ok_or(SaveError::InDoubt)?;
    let (stores, lacking) = (node.stores.clone(), node.lacking_beside(&own));
    drop(node);
    for (name, states) in lacking {
        let found = states.into_iter().map(|(resource, state)| {
            let stores = &stores;
            async move { stores.saved_shapes(&resource, state).await }
        });
        let mut found = try_join_all(found).await?.into_iter();
        if found.any(|it| types.has_type_of(&it.into())) {
            let (own, name) = (short(&own), short(&name));
            let bare = name.split('@').next().unwrap_or(name);
            return Err(SaveError::Failed(format!(
                "{own} has no data yet, and this program lacks {name}, which has data of the same \
                 type; if {name} was renamed, change that back, or else add \"{bare}\" to \
                 node.retired"
            )));
        }
    }
    Ok(())
}

impl NodeStores {
    /// Returns the saved states of each name that the program lacks, and that is not retired.
    /// Returns none if the name `own` has a saved state.
    fn lacking_beside(&self, own: &str) -> BTreeMap<String, Vec<(ResourceId, StoredState)>> {
        let mut lacking = BTreeMap::<_, Vec<_>>::new();
        let (replica, program) = (self.replica.borrow().clone(), self.program.lock().clone());
        let Some(replica) = replica else {
            return lacking;
        };
        replica.read(|acceptor, _, _| {
            for resource in acceptor.with_states() {
                let name = name_of(resource);
                if name == own {
                    return BTreeMap::new();
                }
                // A singleton may be named like a shard.
                let labels = [short(&name), resource.name.as_str()];
                let is_known = labels.iter().any(|it| program.labels.contains(it));
                if !is_known && !is_retired(&name, &self.retired) {
                    let state = acceptor.saved(resource).and_then(|it| it.state.clone());
                    let state = state.map(|it| (resource.clone(), stored(it)));
                    lacking.entry(name).or_default().extend(state);
                }
            }
            lacking
        })
    }
}
