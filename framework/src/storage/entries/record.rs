//! Methods of `StoredState` that inspect or reduce the entries of a record. The owner of a store
//! uses them to delete unused rows, to expire records, and to delete an actor's data.

use super::spaces::{Space, SpaceKind};
use super::tail::Tail;
use crate::storage::record::{KeyReceipts, has_spaces};
use crate::storage::{Contents, RowSpace, SpaceId, StoredState, Sweep};

#[doc(hidden)]
impl StoredState {
    /// Returns whether the record has entries.
    pub fn has_entries(&self) -> bool {
        self.split().is_some_and(|(_, extras)| has_spaces(extras))
    }

    /// Returns the size of the record without its *tail*: the changed entries that are not stored
    /// as separate rows yet.
    pub fn size_without_tail(&self) -> usize {
        let extras = self.has_entries().then(|| self.extras()).flatten();
        self.bytes.len() - extras.map_or(0, |it| it.tail.len())
    }

    /// Returns the spaces that may have rows.
    pub fn row_spaces(&self) -> Vec<RowSpace> {
        let spaces = self.extras().unwrap_or_default().spaces;
        spaces.0.iter().filter_map(Space::in_store).collect()
    }

    /// Returns whether the record may refer to this space. If not, the space's rows may be deleted
    /// (T8). A record that is damaged, or from a later release, is assumed to refer to every space.
    pub fn may_name(&self, space: SpaceId) -> bool {
        self.shape == Self::PACKED_SHAPE
            && self
                .extras()
                .is_none_or(|it| it.spaces.0.iter().any(|it| it.id == space))
    }

    /// Returns the size of the record, not counting removals of entries, because they free space in
    /// the store (T10).
    pub fn size_without_removals(&self) -> usize {
        let extras = self.extras().unwrap_or_default();
        let tail = Tail::decode(&extras.tail, &extras.spaces).unwrap_or_default();
        // A sweep of expired entries saves its position together with its removals, so the position
        // is not counted either.
        let sweeps = extras
            .reminders
            .iter()
            .filter(|it| Sweep::of(&it.message).is_some());
        let positions: usize = sweeps.map(|it| it.message.arguments.bytes.len()).sum();
        self.bytes.len() - extras.tail.len() - positions + tail.value_bytes()
    }

    /// Returns whether the record has an outbox, and so has messages, effects or index updates to
    /// complete.
    pub fn has_outbox(&self) -> bool {
        self.extras().is_some_and(|it| it.spaces.outbox().is_some())
    }

    /// Returns whether the outbox may have an effect whose answer or items the actor wants.
    pub fn has_open_effect(&self) -> bool {
        self.extras().is_some_and(|it| it.effects.wants(u64::MAX))
    }

    pub(crate) fn outbox_life(&self) -> Option<u128> {
        self.extras()?.spaces.0.iter().find_map(|it| match it.kind {
            SpaceKind::Outbox { life, .. } => Some(life),
            _ => None,
        })
    }

    /// Returns whether the record has a state, a table or a reminder.
    pub fn has_own_data(&self) -> bool {
        self.state_shape().is_some()
            || self
                .extras()
                .is_none_or(|it| !it.reminders.is_empty() || it.spaces.tables().is_some())
    }

    /// Returns the time until which the record must keep its idempotency keys, its marks and the
    /// sequence number of its last ordered effect, in milliseconds since 1970. A *mark* records
    /// which durable messages of one sender were handled. The time is `u64::MAX` until each sender
    /// has released its mark.
    pub fn keys_end(&self) -> Option<u64> {
        let extras = self.extras()?;
        let of_spaces = extras.spaces.0.iter().filter_map(|it| match it.kind {
            SpaceKind::Expiring { last, .. } => Some(last),
            SpaceKind::Marks { .. } => Some(u64::MAX),
            SpaceKind::Tables | SpaceKind::Outbox { .. } => None,
        });
        extras
            .receipts
            .handled
            .iter()
            .map(|it| it.expires)
            .chain(of_spaces)
            .chain(extras.effects.end())
            .max()
    }

    /// Returns what remains of the record after [`Context::forget`](crate::Context::forget).
    pub fn forgotten(self) -> Option<Self> {
        self.reduced(Contents::forget)
    }

    /// Returns what remains of a deleted record: its outbox (D8), and the sequence number of its
    /// last ordered effect (F6).
    pub fn only_outbox(self) -> Option<Self> {
        self.only_spaces(|it| matches!(it, SpaceKind::Outbox { .. }))
    }

    /// Returns what remains of the record of a child that has ended: its outbox and its marks (D8).
    pub fn only_sends(self) -> Option<Self> {
        self.only_spaces(|it| matches!(it, SpaceKind::Outbox { .. } | SpaceKind::Marks { .. }))
    }

    /// Returns the record with an outbox, which makes the node that loads it update the indexes for
    /// its key (X1). `now` is in milliseconds since 1970. A damaged record is returned unchanged.
    pub fn with_index_change(record: Option<Self>, now: u64) -> Option<Self> {
        let changed = Contents::unpack(record.clone()).and_then(|mut contents| {
            let extras = &mut contents.extras;
            let mut tail = Tail::decode(&extras.tail, &extras.spaces)?;
            tail.add_space(extras.spaces.advance_outbox(now).0);
            extras.tail = tail.encode(0, &extras.spaces);
            contents.pack()
        });
        changed.or(record)
    }

    fn only_spaces(self, stays: fn(SpaceKind) -> bool) -> Option<Self> {
        self.reduced(|contents| {
            contents.forget();
            contents.extras.receipts = KeyReceipts::default();
            contents.extras.spaces.0.retain(|it| stays(it.kind));
        })
    }

    fn reduced(self, reduce: impl FnOnce(&mut Contents)) -> Option<Self> {
        let mut contents = Contents::unpack(Some(self))?;
        let tail = Tail::decode(&contents.extras.tail, &contents.extras.spaces)?;
        reduce(&mut contents);
        contents.extras.tail = tail.encode(0, &contents.extras.spaces);
        contents.pack()
    }
}
