//! [`SavedItems`]: the batches of items that the effects of one outbox have reported (F12). Pure
//! code.
//!
//! ```text
//! key                        value
//! 254 number:u64 index:u64   saved_at:u64 shape:u64 items:bytes
//! ```
//! These bytes are stored for ever. The keys sort after those of all messages, and removals are
//! saved in key order, so no save removes a batch while its effect remains.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::unsent::{Destination, Mark, UnsentMessage};
use crate::mutations::ActorMutation;
use crate::storage::StoredState;
use crate::storage::record::{PackedInput, owned, put_state};

const KEY_START: u8 = 0xfe;
/// The most bytes of the batches of all effects of one actor. The courier has them in memory.
const BYTES_MAX: usize = 16 << 20;

/// The reason why an attempt's items are not taken.
pub(crate) const SUPERSEDED: &str = "its attempt is superseded, or its effect has ended";

/// The reason why a batch is not the next of its effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ItemRefusal {
    Superseded,
    NoRoom,
}

/// One batch, as the entry of an outbox has it.
#[derive(Clone)]
pub(crate) struct ItemBatch {
    /// The id of the effect's outbox (its *life*), and the effect's number there.
    pub(crate) effect: Mark,
    /// The number of the effect's batches before this one.
    pub(crate) index: u64,
    pub(crate) saved_at: u64,
    pub(crate) items: Arc<StoredState>,
}

/// The effects that report items, by their numbers.
#[derive(Default)]
pub(crate) struct SavedItems {
    effects: BTreeMap<u64, Reporter>,
    bytes: usize,
    /// The number of the last save that has succeeded.
    pub(super) confirmed: u64,
}

struct Reporter {
    life: u128,
    lane: Destination,
    has_ended: bool,
    /// The batches, each with the number of the save that has added it.
    batches: Vec<(u64, Arc<StoredState>)>,
}

impl SavedItems {
    /// Notes an effect that is added to the outbox.
    pub(super) fn open(&mut self, unsent: &UnsentMessage) {
        if unsent.items().is_some() {
            let reporter = Reporter {
                life: unsent.mark.life,
                lane: unsent.to.clone(),
                has_ended: false,
                batches: Vec::new(),
            };
            self.effects.insert(unsent.mark.number, reporter);
        }
    }

    /// Refuses further items of an effect. Its batches stay for as long as the effect may run
    /// again.
    pub(super) fn close(&mut self, unsent: &UnsentMessage) {
        if let Some(reporter) = self.effects.get_mut(&unsent.mark.number) {
            reporter.has_ended = true;
        }
    }

    /// Forgets an effect, and returns the keys of its batches.
    pub(super) fn remove(&mut self, unsent: &UnsentMessage) -> impl Iterator<Item = Bytes> + use<> {
        let number = unsent.mark.number;
        let batches = self.effects.remove(&number).map(|it| it.batches);
        let batches = batches.unwrap_or_default();
        self.bytes -= batches.iter().map(|it| it.1.bytes.len()).sum::<usize>();
        (0..batches.len() as u64).map(move |index| key(number, index))
    }

    /// Returns the saved batches of an effect, for a new attempt. Leaves out those whose save is
    /// not confirmed yet.
    pub(super) fn of(&self, unsent: &UnsentMessage) -> Vec<Arc<StoredState>> {
        let reporter = self.effects.get(&unsent.mark.number);
        let batches = reporter.iter().flat_map(|it| &it.batches);
        let confirmed = batches.take_while(|it| it.0 <= self.confirmed);
        confirmed.map(|it| Arc::clone(&it.1)).collect()
    }

    /// Returns true if this is the effect's next batch, and false if the batch is already saved.
    ///
    /// # Errors
    /// The batch does not continue the saved items, or finds no room.
    pub(crate) fn is_next(&self, batch: &ItemBatch) -> Result<bool, ItemRefusal> {
        let reporter = self.effects.get(&batch.effect.number);
        let reporter = reporter.filter(|it| it.life == batch.effect.life && !it.has_ended);
        let saved = &reporter.ok_or(ItemRefusal::Superseded)?.batches;
        match saved.get(batch.index as usize) {
            Some((_, same)) if *same == batch.items => Ok(false),
            None if batch.index != saved.len() as u64 => Err(ItemRefusal::Superseded),
            None if self.bytes + batch.items.bytes.len() > BYTES_MAX => Err(ItemRefusal::NoRoom),
            None => Ok(true),
            Some(_) => Err(ItemRefusal::Superseded),
        }
    }

    /// Adds the next batch of an effect, and returns the effect's lane (its queue in the outbox).
    /// Ignores any other batch.
    pub(super) fn add(&mut self, save: u64, batch: &ItemBatch) -> Option<&Destination> {
        let reporter = self.effects.get_mut(&batch.effect.number)?;
        (batch.index == reporter.batches.len() as u64).then_some(())?;
        reporter.batches.push((save, Arc::clone(&batch.items)));
        self.bytes += batch.items.bytes.len();
        Some(&reporter.lane)
    }
}

impl ItemBatch {
    pub(crate) fn entry(&self) -> (Bytes, Bytes) {
        let mut value = self.saved_at.to_le_bytes().to_vec();
        put_state(&mut value, &self.items);
        (key(self.effect.number, self.index), value.into())
    }

    /// Reads an entry of the outbox with this life, if it is a batch.
    pub(super) fn decode(life: u128, (key, value): &(Bytes, Bytes)) -> Option<Self> {
        if ActorMutation::LoadsNoItems.is_planted() {
            return None;
        }
        let (mut key, mut value) = (
            PackedInput(key.strip_prefix(&[KEY_START])?),
            PackedInput(value),
        );
        let number = u64::from_be_bytes(key.array()?);
        Some(Self {
            effect: Mark { life, number },
            index: u64::from_be_bytes(key.array()?),
            saved_at: value.number()?,
            items: Arc::new(owned(value.state()?)),
        })
    }
}

fn key(number: u64, index: u64) -> Bytes {
    [
        &[KEY_START][..],
        &number.to_be_bytes(),
        &index.to_be_bytes(),
    ]
    .concat()
    .into()
}
