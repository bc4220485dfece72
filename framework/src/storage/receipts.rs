//! Decides whether a message that may be a repetition runs.
//!
//! Each delivery of such a message is an *attempt*. While its method runs, each write includes a
//! *receipt*, by which later attempts are recognised. There are three kinds of receipts:
//!
//! - for a call, its idempotency key (T9);
//! - for a durable message, a *mark*: the highest number handled from that outbox (D3, D4, D6, D7);
//! - for a batch of items that an effect reports, the saved batch itself (F12).

use std::collections::BTreeSet;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;

use super::clock::{ClockReading, millis};
use super::entries::EntryChange;
use super::record::{KeyReceipt, PackedInput, RECEIPT_LIFETIME, RECEIPTS_MAX};
use super::{
    AttemptAnswer, Change, DurableAttempt, ItemBatch, ItemRefusal, Mark, OpenRecord, ReceivedCall,
    RowKey, SUPERSEDED, SaveError, StoredState,
};
use crate::header::Header;
use crate::message::Body;
use crate::message::schema::OwnMethod;
use crate::mutations::ActorMutation;

/// The shortest lifetime of an idempotency key. A call with the default timeout stops making
/// attempts before this time has passed.
const KEY_LIFETIME_MIN: Duration = Duration::from_mins(1);

/// An attempt that has arrived at its actor.
pub(crate) enum ReceivedAttempt {
    /// A call with an idempotency key, the age of the call on arrival, and the instant of arrival.
    Call(ReceivedCall, Duration, Instant),
    Durable(DurableAttempt),
    /// A batch of items, and the number of the effect's attempt that has sent it.
    Items(ItemBatch, u64),
}

/// The part of an actor's receipts that is not saved yet.
pub(crate) struct Receipts {
    /// The receipt of the current attempt. It is set from the start of the attempt's method until a
    /// write with the receipt is confirmed, or the attempt is closed.
    open: Option<Box<Receipt>>,
    /// The keys of the receipts that the next attempt prefetches from the store, in one request.
    expected: BTreeSet<RowKey>,
    /// The time for which an idempotency key is kept.
    key_lifetime: Duration,
}

enum Receipt {
    Key(KeyReceipt, OwnMethod),
    Mark { mark: Mark, is_first: bool },
    Release(Mark),
    Items(ItemBatch),
}

impl ReceivedAttempt {
    /// Returns a hash that all attempts of one message at this actor share.
    pub(crate) fn id(&self, actor: &Header) -> u64 {
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        match self {
            Self::Call(call, ..) => {
                let name = actor.named().map(|it| it.name.parts()).ok_or(actor.id);
                hasher.hash_one((name, &call.key))
            }
            Self::Durable(attempt) => hasher.hash_one((attempt.life, attempt.number)),
            Self::Items(ItemBatch { effect, index, .. }, _) => {
                hasher.hash_one((effect.life, effect.number, index))
            }
        }
    }
}

impl Default for Receipts {
    fn default() -> Self {
        Self {
            open: None,
            expected: BTreeSet::new(),
            key_lifetime: RECEIPT_LIFETIME,
        }
    }
}

impl Receipts {
    /// Sets the time for which new idempotency keys are kept.
    pub(crate) fn keep_keys(&mut self, time: Duration) {
        self.key_lifetime = time.max(KEY_LIFETIME_MIN);
    }

    /// Notes the attempts that wait in the mailbox behind `first`, so that one request to the store
    /// can read all their receipts. Does nothing if `first` needs no such request.
    pub(crate) fn expect<'a>(
        &mut self,
        record: &OpenRecord,
        first: &'a ReceivedAttempt,
        others: &mut dyn FnMut() -> Option<&'a ReceivedAttempt>,
    ) {
        let Some(entries) = record.entries() else {
            return;
        };
        let passed = ClockReading::at_once(&*record.store().clock()).passed;
        if entries.needs_store(&receipt_keys(record, first, passed)) {
            self.expected = std::iter::from_fn(others)
                .chain([first])
                .flat_map(|it| receipt_keys(record, it, passed))
                .collect();
        }
    }

    /// Begins an attempt. If its method must not run, such as for a repetition, returns the answer
    /// for its sender as the error.
    pub(crate) async fn begin(
        &mut self,
        record: &OpenRecord,
        attempt: &ReceivedAttempt,
    ) -> Result<(), AttemptAnswer> {
        let now = ClockReading::of(&*record.store().clock()).await;
        let receipts = self
            .read(record, attempt, now.passed)
            .await
            .map_err(AttemptAnswer::NotSaved)?;
        let receipt = match attempt {
            ReceivedAttempt::Call(call, age, at) => self.admit_call(
                record,
                now,
                call,
                age.saturating_add(at.elapsed()),
                &receipts,
            )?,
            ReceivedAttempt::Durable(attempt) => {
                if let Some(why) = record
                    .store()
                    .restore_hold()
                    .and_then(|it| it.refusal(attempt))
                {
                    return Err(AttemptAnswer::NotSaved(SaveError::Failed(why.to_owned())));
                }
                admit_durable(record, now, attempt, &receipts)?
            }
            ReceivedAttempt::Items(batch, _) => admit_items(record, now, batch)?,
        };
        self.open = Some(Box::new(receipt));
        Ok(())
    }

    /// Returns whether an attempt has begun whose receipt may not be saved.
    pub(crate) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    /// Returns whether the open attempt is a call with an idempotency key.
    pub(crate) fn is_call(&self) -> bool {
        matches!(self.open.as_deref(), Some(Receipt::Key(..)))
    }

    /// Returns the receipt that each write of the running method must include.
    pub(crate) fn receipt(&mut self) -> Option<Change> {
        Some(match self.open.as_deref_mut()? {
            Receipt::Key(saved, method) => Change::Receipt(saved.clone(), *method),
            Receipt::Mark { mark, is_first } => Change::Entry(EntryChange::Mark {
                mark: *mark,
                is_first: std::mem::take(is_first),
            }),
            Receipt::Release(mark) => Change::Entry(EntryChange::Release(*mark)),
            Receipt::Items(batch) => Change::Entry(EntryChange::Items(batch.clone())),
        })
    }

    /// Notes the reply of the method, which the next write saves.
    pub(crate) fn finish(&mut self, reply: Option<Body>) {
        if let Some(Receipt::Key(saved, method)) = self.open.as_deref_mut() {
            let shape = StoredState::shape_for(method.shape);
            saved.reply = reply.map(|it| StoredState {
                shape,
                bytes: it.as_bytes().to_vec(),
            });
        }
    }

    /// Ends the open attempt, so that later writes do not have its receipt.
    pub(crate) fn close(&mut self) {
        self.open = None;
    }

    async fn read(
        &mut self,
        record: &OpenRecord,
        attempt: &ReceivedAttempt,
        passed: u64,
    ) -> Result<Vec<Option<Bytes>>, SaveError> {
        let expected = std::mem::take(&mut self.expected);
        let Some(entries) = record.entries() else {
            return Ok(Vec::new());
        };
        let keys = receipt_keys(record, attempt, passed);
        if !expected.is_empty() {
            entries.read_ahead(expected).await?;
        }
        entries.get_all(&keys).await
    }

    fn admit_call(
        &self,
        record: &OpenRecord,
        now: ClockReading,
        call: &ReceivedCall,
        age: Duration,
        receipts: &[Option<Bytes>],
    ) -> Result<Receipt, AttemptAnswer> {
        let (saved, entries) = (
            &record.extras().receipts,
            decode(receipts, KeyReceipt::decode)?,
        );
        let in_record = || saved.handled.iter().filter(|it| it.expires > now.passed);
        let first = in_record().find(|it| it.key == call.key);
        match first.or_else(|| entries.iter().find(|it| it.expires > now.passed)) {
            Some(first) => Err(call.answer(first, &saved.signatures)),
            // The last 24th of the key's lifetime is a margin for clock errors.
            None if age >= self.key_lifetime / 24 * 23 => Err(AttemptAnswer::TooOld),
            None if in_record().count() >= RECEIPTS_MAX && !record.may_get_rows() => {
                Err(AttemptAnswer::TooManyKeys)
            }
            None => {
                let saved = KeyReceipt {
                    key: call.key.clone(),
                    digest: call.own_digest(),
                    expires: now.latest.saturating_add(millis(self.key_lifetime)),
                    reply: None,
                };
                Ok(Receipt::Key(saved, call.method))
            }
        }
    }
}

/// Returns the keys of the entries that may contain the attempt's receipt: first in the space of
/// the marks, for a durable message, and then in the expiring spaces, newest first.
fn receipt_keys(record: &OpenRecord, attempt: &ReceivedAttempt, passed: u64) -> Vec<RowKey> {
    let spaces = &record.extras().spaces;
    let (marks, key) = match attempt {
        ReceivedAttempt::Call(call, ..) => (None, KeyReceipt::entry_key(&call.key)),
        ReceivedAttempt::Durable(attempt) => (spaces.marks(), attempt.mark().key()),
        ReceivedAttempt::Items(..) => return Vec::new(),
    };
    let spaces = marks
        .into_iter()
        .chain(spaces.expiring(passed).map(|it| it.id));
    spaces.map(|space| (space, key.clone())).collect()
}

fn admit_durable(
    record: &OpenRecord,
    now: ClockReading,
    attempt: &DurableAttempt,
    receipts: &[Option<Bytes>],
) -> Result<Receipt, AttemptAnswer> {
    let highest = decode(receipts, |it| PackedInput(it).number())?
        .into_iter()
        .max()
        .unwrap_or(0);
    let is_counted = record.extras().spaces.marks().is_some() && matches!(receipts, [Some(_), ..]);
    let mark = attempt.mark();
    if attempt.is_release {
        let is_last = is_counted && highest <= mark.number;
        return is_last
            .then_some(Receipt::Release(mark))
            .ok_or(AttemptAnswer::AlreadyHandled);
    }
    if mark.number <= highest && !ActorMutation::IgnoresMark.is_planted() {
        return Err(AttemptAnswer::AlreadyHandled);
    }
    let is_early = attempt.previous > highest && !ActorMutation::IgnoresOrder.is_planted();
    let is_late =
        attempt.valid_until < now.latest && !ActorMutation::TakesLateAttempts.is_planted();
    if is_early || is_late {
        return Err(AttemptAnswer::TooOld);
    }
    Ok(Receipt::Mark {
        mark,
        is_first: !is_counted,
    })
}

fn admit_items(
    record: &OpenRecord,
    now: ClockReading,
    batch: &ItemBatch,
) -> Result<Receipt, AttemptAnswer> {
    let refused = |why| match why {
        ItemRefusal::Superseded => AttemptAnswer::NotSaved(SaveError::Failed(SUPERSEDED.into())),
        ItemRefusal::NoRoom => AttemptAnswer::TooManyKeys,
    };
    let entries = record.sending().filter(|_| !record.is_held());
    let entries = entries.ok_or_else(|| refused(ItemRefusal::Superseded))?;
    // If the state that saved the effect has been deleted, the effect's items are dropped, just as
    // its answer is (F7).
    let is_wanted = record.extras().effects.wants(batch.effect.number);
    if !is_wanted
        || !entries
            .outbox
            .lock()
            .items
            .is_next(batch)
            .map_err(refused)?
    {
        return Err(AttemptAnswer::AlreadyHandled);
    }
    Ok(Receipt::Items(ItemBatch {
        saved_at: now.passed,
        ..batch.clone()
    }))
}

fn decode<T>(
    receipts: &[Option<Bytes>],
    decode: fn(&[u8]) -> Option<T>,
) -> Result<Vec<T>, AttemptAnswer> {
    let all: Option<_> = receipts.iter().flatten().map(|it| decode(it)).collect();
    let why = "the saved result of an earlier attempt is damaged";
    all.ok_or_else(|| AttemptAnswer::NotSaved(SaveError::Failed(why.to_owned())))
}
