//! The stores that a shard uses between two saves of its *marker*, the saved state that says where
//! its records are. The *source* is the store that the records are leaving in a move, and the *map*
//! is the single state in which format 1 keeps all keys.
//!
//! During a move, a key without a record in the new store is looked up in the source. So a delete
//! saves a *blank* record, without state or arguments. If it removed the record, the next read
//! would find the source's record again.

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::try_join;
use quorate::durable::SaveError;

use crate::persistence::rows::RowLayout;
use crate::persistence::{KeyPage, ShardStore};
use crate::records::{Agenda, DuePage, Record, SavedShapes, WallTime, merge_agendas};

use super::marker::{Marker, MoveStage};
use super::upgrade::SavedStates;

/// The time under which [`Agenda::Expiries`] lists blank records, so finding them needs no scan.
pub(in crate::persistence) const BLANK_EXPIRY: WallTime = WallTime(0);

/// The open stores of a shard.
pub(in crate::persistence) struct StoreLayout {
    pub(in crate::persistence) marker: Marker,
    pub(in crate::persistence) store: Arc<dyn ShardStore>,
    pub(in crate::persistence) source: Option<Arc<dyn ShardStore>>,
    /// The map, while it is the source.
    pub(in crate::persistence) map: Option<Arc<SavedStates>>,
    /// `None` until the marker says that the shard has rows.
    pub(in crate::persistence) rows: Option<Arc<RowLayout>>,
}

impl StoreLayout {
    pub(in crate::persistence) fn is_moving(&self) -> bool {
        self.marker.stage != MoveStage::Settled
    }

    /// Returns the record of a key, without copying it from the source.
    pub(in crate::persistence) async fn peek(
        &self,
        key: &str,
    ) -> Result<Option<Record>, SaveError> {
        let mut record = self.store.load(key).await?.record;
        if let (None, Some(source)) = (&record, &self.source) {
            record = source.load(key).await?.record;
        }
        Ok(record.filter(|it| !is_blank(it)))
    }

    /// Lists the keys of both stores, also those with a blank record.
    pub(in crate::persistence) async fn keys(
        &self,
        from: &str,
        limit: u16,
    ) -> Result<KeyPage, SaveError> {
        let own = self.store.keys(from, limit);
        let Some(source) = &self.source else {
            return own.await;
        };
        let (own, other) = try_join(own, source.keys(from, limit)).await?;
        // Stop where the first of the two pages ends, because that store's later keys are unknown.
        let next = own.next.into_iter().chain(other.next).min();
        let mut keys = union(own.keys, other.keys);
        keys.retain(|key| next.as_ref().is_none_or(|next| key < next));
        Ok(KeyPage { keys, next })
    }

    /// Lists the due keys of both stores. Lists no expiries while there is a source, because blank
    /// records count as expired, and deleting them would uncover the source's records.
    pub(in crate::persistence) async fn due(
        &self,
        agenda: Agenda,
        after: Option<(WallTime, String)>,
        limit: u16,
    ) -> Result<DuePage, SaveError> {
        let Some(source) = &self.source else {
            return self.store.due(agenda, after, limit).await;
        };
        if agenda == Agenda::Expiries {
            return Ok(DuePage::default());
        }
        let own = self.store.due(agenda, after.clone(), limit);
        let (own, other) = try_join(own, source.due(agenda, after, limit)).await?;
        Ok(merge_agendas(vec![own, other]))
    }

    pub(in crate::persistence) fn shapes(&self) -> SavedShapes {
        let mut shapes = self.store.shapes();
        if let Some(more) = self.source.as_ref().map(|source| source.shapes()) {
            shapes.states.extend(more.states);
            shapes.arguments.extend(more.arguments);
        }
        shapes
    }
}

/// Returns the record of a key that is deleted during a move.
pub(in crate::persistence) fn blank() -> Record {
    Record {
        expires_at: Some(BLANK_EXPIRY),
        ..Record::default()
    }
}

pub(crate) fn is_blank(record: &Record) -> bool {
    record.state.is_none() && record.arguments.is_none()
}

fn union<T: Ord>(a: Vec<T>, b: Vec<T>) -> Vec<T> {
    let sorted: BTreeSet<_> = a.into_iter().chain(b).collect();
    sorted.into_iter().collect()
}
