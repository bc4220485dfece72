//! Compares each save of an actor with its previous record, to tell whether the save drops a space
//! (a group of rows) or needs more room. Pure code.

use quorate::durable::StoredState;
use quorate::host::RowSpace;

/// The facts about the entries in the record that an actor has loaded or saved last.
#[derive(Default)]
pub(crate) struct LastRecord {
    spaces: Vec<RowSpace>,
    size_without_removals: usize,
}

/// The facts about a save that follow from the actor's previous record. The default is always safe.
#[derive(Clone, Copy, Default)]
pub(crate) struct SaveFacts {
    /// Whether the record lists all spaces of the previous record, so that the cleaner need not
    /// look for dropped spaces (T8).
    pub(in crate::persistence) keeps_spaces: bool,
    /// Whether any growth of the record comes only from noting the removal of entries. A nearly
    /// full store still accepts such a save (T10).
    pub(in crate::persistence) only_removes: bool,
}

impl SaveFacts {
    /// The facts for saving the part of a record that outlives its deletion or expiry.
    pub(in crate::persistence) const REMOVAL: Self = Self {
        keeps_spaces: false,
        only_removes: true,
    };
}

impl LastRecord {
    pub(crate) fn replace(&mut self, state: Option<&StoredState>) -> SaveFacts {
        let next = state.filter(|it| it.has_entries()).map(|it| Self {
            spaces: it.row_spaces(),
            size_without_removals: it.size_without_removals(),
        });
        let last = std::mem::replace(self, next.unwrap_or_default());
        SaveFacts {
            keeps_spaces: last.spaces.iter().all(|it| self.spaces.contains(it)),
            only_removes: !self.spaces.is_empty()
                && self.size_without_removals <= last.size_without_removals,
        }
    }
}
