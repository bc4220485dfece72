//! The packed form: a state, its reminders and its receipts as one [`StoredState`], for one write.
//!
//! A state that has nothing else to save is not packed. These bytes are stored for ever; never
//! change them.
//!
//! ```text
//! packed     0 extras  |  1 shape:u64 state:bytes extras
//! extras     version:u8 (tag:u8 content:bytes)*
//! tag 2      expires:u64 digest:u64 key:bytes [shape:u64 reply:bytes]    one receipt
//! tag 4      expires:u64 shape:u64 method:bytes signature:bytes          a method's signature
//! tag 5      see `entries/spaces.rs`                                     the spaces of entries
//! tag 6      see `entries/tail.rs`                                       the newest entries
//! tag 7      see `answers.rs`                                            numbers kept for effects
//! tag 8      see `table_numbers.rs`                                      the last keys of tables
//! tag 9      see `reminder.rs`                                           one reminder
//! tag 16     saved_at:u64 end:u64                                        when the state expires
//! tag 17     number:u64 complement:u64                                   `FileStore`'s save number
//! tag 18     see `secret.rs`                                             a secret of a cluster
//! tag 32     see `restore_hold.rs`                                       the hold of a restore
//! bytes      length:u32 and that many bytes
//! ```
//! A *receipt* is the saved proof that a call with an idempotency key was handled. Tag 4 has the
//! types in which receipts were saved. The tags 1 and 3 belong to [earlier formats](upgrade).
//!
//! Numbers are little-endian. Entries with unknown tags are kept, so a later release may add tags.
//! If a later release makes a change that must not be ignored, it must write a new `version`. This
//! release then refuses to start the actor. The version is 4 if the record has spaces (sets of
//! entries), and otherwise 3.

use std::time::SystemTime;

use super::answers::EffectNotes;
use super::encoding::{BorrowedState, PackedInput, owned, put_bytes, put_state};
use super::key_receipts::{KeyReceipt, KeyReceipts};
use super::reminder::Reminder;
use super::repetition::SavedSignature;
use super::table_numbers::TableNumbers;
use super::upgrade::{self, RecordFormat};
use crate::message::shape;
use crate::storage::entries::Spaces;
use crate::storage::{StoredState, time_of};

pub(super) const VERSION: u8 = 3;
pub(super) const VERSION_WITH_SPACES: u8 = 4;
const RECEIPT_TAG: u8 = 2;
const SIGNATURE_TAG: u8 = 4;
const SPACES_TAG: u8 = 5;
const TAIL_TAG: u8 = 6;
const EFFECTS_TAG: u8 = 7;
const NUMBERS_TAG: u8 = 8;
pub(super) const REMINDER_TAG: u8 = 9;

/// The bytes of a tag and of its length.
pub(crate) const TAG_BYTES: usize = 5;

/// All that an actor has saved.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Contents {
    pub(crate) state: Option<StoredState>,
    pub(crate) extras: Extras,
    /// Counts the saves since the load, and is not saved.
    pub(crate) number: u64,
    /// The format in which the record was read, or is to be written.
    pub(crate) format: RecordFormat,
}

/// The data that is saved beside a state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Extras {
    pub(crate) reminders: Vec<Reminder>,
    pub(crate) receipts: KeyReceipts,
    pub(crate) spaces: Spaces,
    pub(crate) effects: EffectNotes,
    pub(crate) numbers: TableNumbers,
    /// The encoded tail: the changed entries that are not stored as rows yet. Loading the record
    /// empties this field, and each write appends the current tail instead.
    pub(crate) tail: Vec<u8>,
    /// The tagged parts that this file does not decode: those added by the store or by later
    /// releases.
    pub(crate) unknown: Vec<(u8, Vec<u8>)>,
}

impl Contents {
    /// Returns `None` if the bytes are damaged, or of another version.
    pub(crate) fn unpack(stored: Option<StoredState>) -> Option<Self> {
        let format = stored.as_ref().map(StoredState::record_format);
        let (state, extras) = match stored {
            Some(packed) if packed.is_packed() => {
                let (state, extras) = packed.split()?;
                (state.map(owned), Extras::decode(extras)?)
            }
            state => (state, Extras::default()),
        };
        Some(Self {
            state,
            extras,
            number: 0,
            format: format.unwrap_or_default(),
        })
    }

    /// Deletes the actor's data. Keeps the outbox and the last sequence number of its effects. Also
    /// keeps the idempotency keys and the marks, without which a late repetition would run again.
    pub(crate) fn forget(&mut self) {
        let Extras {
            receipts,
            mut spaces,
            effects,
            ..
        } = std::mem::take(&mut self.extras);
        spaces.forget();
        self.extras.effects = effects.forgotten();
        (self.state, self.extras.receipts, self.extras.spaces) = (None, receipts, spaces);
    }

    pub(crate) fn pack(&self) -> Option<StoredState> {
        let extras = (self.extras != Extras::default()).then(|| self.extras.encode(self.format));
        StoredState::from_parts(self.state.clone(), extras)
    }
}

impl Extras {
    /// Returns the reminder that runs first.
    pub(crate) fn next(&self) -> Option<&Reminder> {
        self.unblocked()
            .min_by_key(|it| (it.next_attempt(), it.number))
    }

    pub(super) fn encode(&self, format: RecordFormat) -> Vec<u8> {
        let reminders = format.reminders(&self.reminders).into_iter();
        let receipts = self
            .receipts
            .handled
            .iter()
            .map(|it| (RECEIPT_TAG, it.encode()));
        let spaces = (!self.spaces.is_empty()).then(|| (SPACES_TAG, self.spaces.encode()));
        let mut out = vec![format.version(spaces.is_some())];
        for (tag, content) in reminders
            .chain(receipts)
            .chain(
                self.receipts
                    .signatures
                    .iter()
                    .map(|it| (SIGNATURE_TAG, it.encode())),
            )
            .chain(spaces)
            .chain(self.effects.encode().map(|it| (EFFECTS_TAG, it)))
            .chain(self.numbers.encode().map(|it| (NUMBERS_TAG, it)))
            .chain(self.unknown.iter().cloned())
        {
            out.push(tag);
            put_bytes(&mut out, &content);
        }
        append_tail(&mut out, &self.tail);
        out
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let [upgrade::VERSION..=VERSION_WITH_SPACES, tagged @ ..] = bytes else {
            return None;
        };
        let (mut input, mut extras) = (PackedInput(tagged), Self::default());
        while let Some([tag]) = input.array() {
            match (tag, input.bytes()?) {
                (REMINDER_TAG, content) => extras.reminders.push(Reminder::decode(content)?),
                (RECEIPT_TAG, content) => {
                    extras.receipts.handled.push(KeyReceipt::decode(content)?);
                }
                (SIGNATURE_TAG, content) => extras
                    .receipts
                    .signatures
                    .push(SavedSignature::decode(content)?),
                (SPACES_TAG, content) => extras.spaces = Spaces::decode(content)?,
                (EFFECTS_TAG, content) => extras.effects = EffectNotes::decode(content)?,
                (NUMBERS_TAG, content) => extras.numbers = TableNumbers::decode(content)?,
                (TAIL_TAG, content) => extras.tail = content.to_vec(),
                (upgrade::REMINDER_TAG, content) => {
                    extras.reminders.push(upgrade::decode_reminder(content)?);
                }
                (upgrade::UNFINISHED_TAG, content) => {
                    upgrade::decode_unfinished(&mut extras, content)?;
                }
                (tag, content) => extras.unknown.push((tag, content.to_vec())),
            }
        }
        // A record that has lost its list of spaces counts as damaged, or its rows would be
        // deleted.
        (!has_spaces(bytes) || !extras.spaces.is_empty()).then_some(extras)
    }
}

impl KeyReceipt {
    pub(super) fn encode(&self) -> Vec<u8> {
        let mut out = [self.expires, self.digest].map(u64::to_le_bytes).concat();
        put_bytes(&mut out, self.key.as_bytes());
        if let Some(reply) = &self.reply {
            put_state(&mut out, reply);
        }
        out
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut input = PackedInput(bytes);
        let mut receipt = Self {
            expires: u64::from_le_bytes(input.array()?),
            digest: u64::from_le_bytes(input.array()?),
            key: input.text()?,
            reply: None,
        };
        if !input.0.is_empty() {
            receipt.reply = Some(owned(input.state()?));
        }
        input.0.is_empty().then_some(receipt)
    }
}

impl SavedSignature {
    fn encode(&self) -> Vec<u8> {
        let mut out = [self.expires, self.shape].map(u64::to_le_bytes).concat();
        put_bytes(&mut out, self.method.as_bytes());
        put_bytes(&mut out, self.text.as_bytes());
        out
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let mut input = PackedInput(bytes);
        let signature = Self {
            expires: u64::from_le_bytes(input.array()?),
            shape: u64::from_le_bytes(input.array()?),
            method: input.text()?,
            text: input.text()?,
        };
        input.0.is_empty().then_some(signature)
    }
}

#[doc(hidden)]
impl StoredState {
    /// The shape of a state that is packed with reminders.
    pub const PACKED_SHAPE: u64 = shape::start("packed state");

    /// Returns the time from which a reminder is due. A reminder stays due after an attempt that
    /// never ended, so that each later holder loads it and can report it. Unsent messages count as
    /// a due reminder (D2).
    pub fn next_reminder(&self) -> Option<SystemTime> {
        let Extras {
            reminders, spaces, ..
        } = self.extras()?;
        reminders
            .iter()
            .map(|it| it.due)
            .chain(spaces.unsent_since())
            .min()
            .map(time_of)
    }

    /// Returns the time at which the actor must run for its next reminder. After an attempt that
    /// never ended, this is later than [`next_reminder`](Self::next_reminder).
    pub fn next_attempt(&self) -> Option<SystemTime> {
        Some(time_of(self.extras()?.next()?.next_attempt()))
    }

    /// Returns the name, the method, the time and the number of failures of each reminder.
    pub fn reminders(&self) -> Vec<(String, String, SystemTime, u32)> {
        let facts = self.reminder_facts().into_iter();
        facts
            .map(|it| (it.name, it.method, it.due, it.failures))
            .collect()
    }

    /// Describes each reminder whose message the actor could not read at the last attempt.
    pub fn stuck_reminders(&self) -> Vec<String> {
        let reminders = self.extras().unwrap_or_default().reminders.into_iter();
        let describe = |it: Reminder| {
            format!(
                "the reminder {:?} for the method `{}`",
                it.name, it.message.method
            )
        };
        reminders.filter(|it| it.is_stuck).map(describe).collect()
    }

    /// Returns the shape of the actor's own state. `None` if there are only reminders.
    pub fn state_shape(&self) -> Option<u64> {
        match self.split() {
            Some((state, _)) => state.map(|(shape, _)| shape),
            None => Some(self.shape),
        }
    }

    /// Returns the actor's own state and the encoded extras, such as reminders. Damaged bytes are
    /// returned as a state, which then fails to decode as any type.
    pub fn into_parts(self) -> (Option<Self>, Option<Vec<u8>>) {
        match self.split() {
            Some((state, extras)) => (state.map(owned), Some(extras.to_vec())),
            None => (Some(self), None),
        }
    }

    /// Undoes [`into_parts`](Self::into_parts).
    pub fn from_parts(state: Option<Self>, reminders: Option<Vec<u8>>) -> Option<Self> {
        let Some(extras) = reminders else {
            return state;
        };
        let (shape, mut bytes) = (Self::PACKED_SHAPE, vec![state.is_some().into()]);
        if let Some(state) = &state {
            put_state(&mut bytes, state);
        }
        bytes.reserve_exact(extras.len());
        bytes.extend(extras);
        Some(Self { shape, bytes })
    }

    fn is_packed(&self) -> bool {
        self.shape == Self::PACKED_SHAPE
    }

    pub(crate) fn extras(&self) -> Option<Extras> {
        Extras::decode(self.split()?.1)
    }

    /// Returns the state and the extras. `None` if this is not packed, or damaged.
    pub(crate) fn split(&self) -> Option<(Option<BorrowedState<'_>>, &[u8])> {
        let mut input = self.is_packed().then_some(PackedInput(&self.bytes))?;
        let state = match input.array()? {
            [0] => None,
            [1] => Some(input.state()?),
            _ => return None,
        };
        Some((state, input.0))
    }
}

/// Returns whether encoded extras have spaces, without decoding them.
pub(crate) fn has_spaces(extras: &[u8]) -> bool {
    matches!(
        extras.first(),
        Some(&(VERSION_WITH_SPACES | upgrade::VERSION_WITH_SPACES))
    )
}

/// Adds an encoded tail to the bytes of extras, or of a packed state.
pub(crate) fn append_tail(out: &mut Vec<u8>, tail: &[u8]) {
    if !tail.is_empty() {
        out.push(TAIL_TAG);
        put_bytes(out, tail);
    }
}
