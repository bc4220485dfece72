//! [`LeaseJournal`]: notes each record that the store of one lease has confirmed (H2). To *note* a
//! record is to add it to the node's journal, from which the archive fetches it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use quorate::host::Mutex;

use super::item::{ItemId, ItemValue};
use super::node::NodeJournal;
use super::ticks::{LeaseId, Predecessor, Tick};
use crate::id::Epoch;
use crate::mutations::Mutation;
use crate::records::Record;

/// The journal of a node, as the holder of one lease uses it.
pub(crate) struct LeaseJournal {
    pub(super) node: Arc<NodeJournal>,
    pub(super) lease: LeaseId,
    pub(super) saves: Mutex<OpenSaves>,
    /// The number of [`MissedSave`]s.
    pub(super) missed: AtomicUsize,
}

/// A save that has begun while the node took no notes. No copy begins before it has ended.
pub(crate) struct MissedSave<'a>(&'a LeaseJournal);

/// The saves that are under way. A save is removed when a later record of its key is noted.
#[derive(Default)]
pub(super) struct OpenSaves {
    count: u64,
    keys: BTreeSet<(String, u64)>,
    /// The last noted record with the empty key. A singleton is stored under that key.
    single: Option<Record>,
}

/// A save that is under way. Dropping it notes nothing, because the save may never succeed.
pub(crate) struct UnnotedSave {
    journal: Arc<LeaseJournal>,
    /// The key, and the number of the save.
    id: (String, u64),
    record: Option<Record>,
}

impl LeaseJournal {
    /// Notes the last lease before this one whose holder may have saved.
    pub(crate) fn set_predecessor(&self, epoch: Option<Epoch>) {
        let predecessor = epoch.map_or(Predecessor::None, |it| Predecessor::Epoch(it.0));
        (self.node).change(|log, _| log.set_predecessor(&self.lease, predecessor));
    }

    /// Returns `Some` if a save that begins now need not be noted, which spares it that work.
    pub(crate) fn miss_save(&self) -> Option<MissedSave<'_>> {
        self.missed.fetch_add(1, Ordering::SeqCst);
        Some(MissedSave(self)).filter(|_| !self.node.is_on())
    }

    /// Begins a save; `None` deletes the key. Saves of one key must begin in their order.
    pub(crate) fn begin_save(
        self: &Arc<Self>,
        key: &str,
        record: Option<&Record>,
    ) -> Box<UnnotedSave> {
        let mut saves = self.saves.lock();
        saves.count += 1;
        let id = (key.to_owned(), saves.count);
        saves.keys.insert(id.clone());
        Box::new(UnnotedSave {
            journal: Arc::clone(self),
            id,
            record: Some(record.cloned().unwrap_or_default()),
        })
    }

    /// Notes a loaded record. That record is at least as new as every save of the key that has
    /// begun, so those saves will not be noted any more.
    pub(crate) fn note_load(&self, key: &str, record: Option<&Record>) {
        let is_needed = key.is_empty() || self.node.is_on();
        if is_needed && !Mutation::NotesNoLoads.is_planted() {
            let mut saves = self.saves.lock();
            saves.end_up_to(key, u64::MAX);
            let record = record.cloned().unwrap_or_default();
            self.note(&mut saves, key, record, ItemValue::Loaded);
        }
    }

    /// Notes the last record of a singleton again, when a full copy for the archive begins. A save
    /// first puts changed table entries into the record, and writes them as rows only later. So the
    /// record may have changes that the copied rows still lack.
    pub(crate) fn repeat_singleton(&self) {
        let mut saves = self.saves.lock();
        if let Some(record) = saves.single.take() {
            self.note(&mut saves, "", record, ItemValue::Loaded);
        }
    }

    /// Notes that the data changes in a way that the journal cannot describe (H5).
    pub(crate) fn interrupt(&self) {
        if !Mutation::HidesRestore.is_planted() {
            (self.node).change(|log, tick| tick.map(|it| log.interrupt(it, &self.lease)));
        }
    }

    /// Returns the present tick, if the journal has all changes of the data in that tick.
    pub(crate) fn whole_tick(&self) -> Option<Tick> {
        (self.node).change(|log, tick| tick.filter(|it| log.is_whole(*it, &self.lease)))
    }

    /// Returns whether a save is under way that the journal will not get.
    pub(crate) fn misses_a_save(&self) -> bool {
        self.missed.load(Ordering::SeqCst) > 0
    }

    /// Stops taking notes. The lease must have ended, so that no actor can learn of a save that the
    /// journal lacks.
    pub(crate) fn end(&self) {
        self.node.end_lease(&self.lease);
    }

    fn note(
        &self,
        saves: &mut OpenSaves,
        key: &str,
        mut record: Record,
        value: fn(Record) -> ItemValue,
    ) {
        if key.is_empty() {
            saves.single = Some(record.clone());
        }
        if !self.node.is_on() {
            return;
        }
        let id = ItemId::of_actor(&self.lease.0, key);
        let mut items = id.split(&mut record);
        items.retain(|it| it.0.is_effect || !Mutation::NotesNoRows.is_planted());
        items.push((id, value(record)));
        (self.node).change(|log, tick| tick.map(|it| log.note(it, &self.lease, items)));
    }
}

impl OpenSaves {
    fn end_up_to(&mut self, key: &str, number: u64) {
        if !self.keys.is_empty() {
            let ended = (key.to_owned(), 0)..=(key.to_owned(), number);
            self.keys.extract_if(ended, |_| true).for_each(drop);
        }
    }
}

impl UnnotedSave {
    /// Notes the saved record, unless a later record of the key is already noted. The later record
    /// includes all changes of this save, because the actor made it before this save was confirmed.
    pub(crate) fn confirm(mut self) {
        let mut saves = self.journal.saves.lock();
        if let Some(record) = self.record.take().filter(|_| saves.keys.contains(&self.id)) {
            saves.end_up_to(&self.id.0, self.id.1);
            self.journal
                .note(&mut saves, &self.id.0, record, ItemValue::Saved);
        }
    }
}

impl Drop for MissedSave<'_> {
    fn drop(&mut self) {
        self.0.missed.fetch_sub(1, Ordering::SeqCst);
    }
}

impl Drop for UnnotedSave {
    fn drop(&mut self) {
        if self.record.is_some() {
            self.journal.saves.lock().keys.remove(&self.id);
        }
    }
}
