//! Compares each save of an actor with its last record. Pure code.

use quorate::StoredState;
use quorate::host::RowSpace;

/// The facts about the entries in the record that an actor has loaded or saved last.
#[derive(Default)]
pub(crate) struct LastRecord {
    spaces: Vec<RowSpace>,
    size_without_removals: usize,
}

/// The facts about a save that only its actor knows. The default is right for any save.
#[derive(Clone, Copy, Default)]
pub(crate) struct SaveFacts {
    /// Whether the record names all spaces of the one before it, so that nothing is to clean (T8).
    pub(in crate::persistence) keeps_spaces: bool,
    /// Whether the record grows by nothing but removals (T10).
    pub(in crate::persistence) only_removes: bool,
}

impl SaveFacts {
    /// The facts about the rest of a record that is deleted or has expired.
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
