//! [`TableEntries`]: the entries that a read sees: the saved entries, overridden by the changes
//! that the running turn has staged.

use bytes::Bytes;

use crate::durable::autosave::Staged;
use crate::storage::{ActorEntries, OpenRecord, RowRange, SaveError, SpaceId};

/// The entries of all tables of an actor.
pub(super) struct TableEntries<'c> {
    pub(super) saved: Option<(&'c ActorEntries, SpaceId)>,
    staged: Option<&'c Staged>,
}

impl<'c> TableEntries<'c> {
    /// Returns `None` for an actor that has no entry in any table.
    pub(super) fn of(record: &'c OpenRecord, staged: &'c Staged) -> Option<Self> {
        let staged = Some(staged).filter(|it| !it.is_empty());
        let tables = record.tables();
        let saved = tables.filter(|_| !staged.is_some_and(Staged::forgets));
        let saved = saved.map(|(entries, space)| (&**entries, space));
        (saved.is_some() || staged.is_some()).then_some(Self { saved, staged })
    }

    pub(super) async fn get(&self, key: &Bytes) -> Result<Option<Bytes>, SaveError> {
        match (self.staged.and_then(|it| it.entry(key)), self.saved) {
            (Some(staged), _) => Ok(staged.clone()),
            (None, Some((entries, space))) => entries.get((space, key.clone())).await,
            (None, None) => Ok(None),
        }
    }

    /// Returns the first entries of a range, and the rest of the range.
    pub(super) async fn page(
        &self,
        range: RowRange,
    ) -> Result<(Vec<(Bytes, Bytes)>, Option<RowRange>), SaveError> {
        let (mut page, rest) = match self.saved {
            Some((entries, space)) => entries.page(space, range.clone()).await?,
            None => (Vec::new(), None),
        };
        if let Some(staged) = self.staged {
            page = staged.overlay(page, &range, rest.as_ref());
        }
        Ok((page, rest))
    }
}
