//! Refuses to start a name that has never run, if it may be an earlier name with another text. Its
//! actors would start empty beside their data.

use std::collections::BTreeMap;
use std::sync::Weak;

use futures_util::future::try_join_all;
use quorate::durable::{SaveError, StoredState};

use crate::hosting::{RecordTypes, stored};
use crate::id::{ResourceId, name_of, short};
use crate::persistence::Stores;
use crate::report::is_retired;

use super::name::NodeStores;

/// Fails if the name of `resource` has never run, and the program lacks a name with data of one of
/// its `types`, unless that name is retired. Only this node's own program counts, so the rule also
/// holds while other nodes still run the earlier name.
pub(crate) async fn check_not_renamed(
    node: Weak<NodeStores>,
    resource: &ResourceId,
    types: &RecordTypes,
) -> Result<(), SaveError> {
    let own = name_of(resource);
    let node = node.upgrade().ok_or(SaveError::InDoubt)?;
    let (stores, lacking) = (node.stores.clone(), node.lacking_beside(&own));
    drop(node);
    let mut suspects = Vec::new();
    for (name, states) in &lacking {
        if has_data_of(&stores, states, types).await? {
            suspects.push(short(name));
        }
    }
    if suspects.is_empty() {
        return Ok(());
    }
    // The status shows only the first 130 characters of this text.
    Err(SaveError::Failed(format!(
        "{} has no data yet, and this program lacks {}, which may be its old name; undo the \
         renaming, or use node.retired",
        short(&own),
        suspects.join(" and ")
    )))
}

/// Returns whether the resources of a name have data of these types. The shapes of their data
/// decide that, or else a sample, because the deploy may have added a field too.
async fn has_data_of(
    stores: &Stores,
    states: &[(ResourceId, StoredState)],
    types: &RecordTypes,
) -> Result<bool, SaveError> {
    let found =
        (states.iter()).map(|(resource, state)| stores.saved_shapes(resource, state.clone()));
    let (mut found, shapes) = (try_join_all(found).await?.into_iter(), types.shapes());
    if found.any(|it| shapes.has_type_of(&it.into())) {
        return Ok(true);
    }
    for (resource, state) in states {
        let mut sample = stores.sample(resource, state.clone()).await?;
        sample.retain(|it| it.state.clone().is_some_and(|it| stored(it).has_own_data()));
        if !sample.is_empty() {
            return Ok(sample.iter().any(|it| types.could_have_saved(it)));
        }
    }
    Ok(false)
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
