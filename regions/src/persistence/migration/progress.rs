//! Tells an operator where the records of a shard are, and passes a move on to the mover.

use std::time::Duration;

use quorate::durable::SaveError;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use crate::config::{Confinement, StoreName};
use crate::persistence::ShardRecords;
use crate::records::ShardTotals;
use crate::report::ActorProblem;

use super::mover::MoveRequest;

/// The longest wait for the first marker of a move. The move may still begin later.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(10);

/// The place of a shard's records, as its holder reports it to operators.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShardStorage {
    /// `None` only from a holder of the previous release, for a shard that is still a map.
    pub(crate) store: Option<StoreName>,
    /// The store from which records are being copied.
    pub(crate) source: Option<StoreName>,
    pub(crate) is_moving: bool,
    /// The totals of the map, until all its records are imported.
    pub(crate) map: Option<ShardTotals>,
    /// The number of keys known to have a reminder that the program cannot read.
    pub(crate) undeliverable: u64,
    /// The reason why the move does not advance.
    pub(crate) problem: Option<String>,
}

impl ShardStorage {
    pub(crate) fn is_settled_in(&self, store: &StoreName) -> bool {
        self.store.as_ref() == Some(store) && !self.is_moving
    }
}

impl ShardRecords {
    pub(crate) async fn storage(&self) -> Result<ShardStorage, SaveError> {
        let (_gate, layout) = self.enter().await?;
        let (marker, problems) = (&layout.marker, self.lease_problems());
        let undeliverable = problems.table().count(ActorProblem::ReminderUnreadable);
        Ok(ShardStorage {
            store: Some(marker.store.clone()),
            source: marker.source().cloned(),
            is_moving: layout.is_moving(),
            map: layout.map.as_ref().map(|it| it.totals()),
            undeliverable: undeliverable as u64,
            problem: self.failure(),
        })
    }

    /// Begins a move, unless one is under way or the records are already in `to` with the wanted
    /// confinement. Returns the progress.
    pub(crate) async fn move_to(
        &self,
        to: &StoreName,
        leaves_confinement: bool,
    ) -> Result<ShardStorage, SaveError> {
        let layout = self.enter().await?.1;
        let marker = &layout.marker;
        let confinement = (!leaves_confinement).then(|| self.backend.confinement(to));
        let wanted = confinement.clone().unwrap_or_default();
        if !layout.is_moving() && (marker.store != *to || marker.confinement != wanted) {
            let (to, (begun, answer)) = (to.clone(), oneshot::channel());
            let request = MoveRequest {
                to,
                confinement,
                begun,
            };
            if self.moves.try_send(request).is_ok()
                && let Ok(Ok(result)) = tokio::time::timeout(BEGIN_TIMEOUT, answer).await
            {
                result?;
            }
        }
        let mut storage = self.storage().await?;
        storage.is_moving |= self.confinement().await? != wanted;
        Ok(storage)
    }

    /// Returns the confinement that the marker records.
    pub(crate) async fn confinement(&self) -> Result<Confinement, SaveError> {
        Ok(self.enter().await?.1.marker.confinement.clone())
    }
}
