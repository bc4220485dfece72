//! Finds the shapes (type hashes) and a sample of the data of a singleton or a shard, without its
//! holder.

use quorate::durable::{SaveError, StoredState};

use crate::config::StoreName;
use crate::id::{ResourceId, ShardName};
use crate::persistence::{ShardStore as _, Stores, record_of};
use crate::records::{Record, SavedShapes, WallTime};

use super::marker::{Marker, MoveStage};

/// The most records in the sample of a shard.
const SAMPLE_KEYS: u16 = 8;

impl Stores {
    /// Returns the first records of a resource with this saved state, if this node reaches them.
    pub(crate) async fn sample(
        &self,
        resource: &ResourceId,
        state: StoredState,
    ) -> Result<Vec<Record>, SaveError> {
        let is_shard = ShardName::parse(resource.name.as_str()).is_some();
        let marker = Marker::peek(state.shape, &state.bytes).filter(|_| is_shard);
        let Some(marker) = marker else {
            return Ok(Vec::from_iter(
                (!is_shard).then(|| record_of(Some(state), None)),
            ));
        };
        let Ok(store) = self.get(&marker.store, marker.claims(&marker.store)[0], None) else {
            return Ok(Vec::new());
        };
        let mut records = Vec::new();
        for key in store.first_keys_nearby(resource, SAMPLE_KEYS).await? {
            records.extend(store.load_nearby(resource, &key).await?);
        }
        Ok(records)
    }

    /// Returns the shapes that a resource with this saved state has in the stores that this node
    /// reaches.
    pub(crate) async fn saved_shapes(
        &self,
        resource: &ResourceId,
        state: StoredState,
    ) -> Result<SavedShapes, SaveError> {
        let own_shape = state.state_shape();
        let is_shard = ShardName::parse(resource.name.as_str()).is_some();
        let Some(Ok((marker, map))) = is_shard.then(|| Marker::decode(Some(state))) else {
            return Ok(SavedShapes {
                states: own_shape.into_iter().collect(),
                ..SavedShapes::default()
            });
        };
        let Some(marker) = marker else {
            return Ok(map.shapes());
        };
        let mut shapes = SavedShapes::default();
        if marker.stage == MoveStage::Importing {
            shapes = map.shapes();
        }
        for store in marker.source().into_iter().chain([&marker.store]) {
            if *store == StoreName::Regions {
                let usage = self
                    .usage(store, resource, (WallTime(0), WallTime(0)))
                    .await;
                let totals = usage.ok_or(SaveError::InDoubt)?.totals;
                shapes.states.extend(totals.states.keys());
                shapes.arguments.extend(totals.arguments.keys());
            } else if let Ok(database) = self.database(store) {
                let [claim, _] = marker.claims(store);
                let found = database.shapes(resource, claim.identity).await?;
                shapes.states.extend(found.states);
                shapes.arguments.extend(found.arguments);
            }
        }
        Ok(shapes)
    }
}
