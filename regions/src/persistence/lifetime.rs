//! Computes when a record expires, and when the state inside it does (K12). Pure code.
//!
//! A record is deleted as a whole at `expires_at`. If its idempotency keys outlive its state,
//! `expires_at` is the end of those keys, and the earlier end of the state is packed into the
//! state's bytes. This is because a holder of an earlier release deletes everything at
//! `expires_at`, and must not drop the idempotency keys early.
//!
//! A record with *entries*, such as the items of a table, can exist only after all such holders
//! were upgraded. Its `expires_at` is the end of the state, so that its tables are deleted in time.
//! Once the state is gone, `expires_at` becomes the end of the idempotency keys.

use std::time::Duration;

use quorate::durable::StoredState;

use crate::mutations::Mutation;
use crate::records::{Agenda, Record, WallTime};

use super::convert::{record_of, stored};
use super::sealed_keys::secret_of;

/// The end of the year 9999, which every database can express.
const LAST_EXPIRY: u64 = 253_402_300_799_999;

/// Returns the record as it is saved at `now`, for a spec with the lifetime `wanted`.
pub(super) fn stamped(mut record: Record, now: WallTime, wanted: Option<Duration>) -> Record {
    // A restore saves a secret with the lifetime of the actors.
    let wanted = wanted.filter(|_| secret_of(&record).is_none());
    let mut expires_at = wanted.map(|it| now.after(it));
    // Only a supervised child has arguments, and its record stays until the child is stopped.
    if let Some(state) = packed(&record).filter(|_| record.arguments.is_none())
        && let Some(keys_end) = state.keys_end()
    {
        if !state.has_own_data() {
            expires_at = expiry_at(keys_end);
        } else if let Some(end) = expires_at.filter(|it| it.0 < keys_end && !state.has_entries()) {
            expires_at = Some(WallTime(keys_end.min(LAST_EXPIRY)));
            if record.shape.is_some() {
                record = record_of(Some(state.with_state_end(now.0, end.0)), None);
            }
        }
    }
    Record {
        saved_at: now,
        expires_at,
        ..record
    }
}

/// Returns the record as a spec with the lifetime `wanted` would have saved it, if its data would
/// then end later.
pub(super) fn with_lifetime(record: &Record, wanted: Option<Duration>) -> Option<Record> {
    let has_data = packed(record).is_none_or(|it| it.has_own_data());
    let ends_later = wanted.is_none_or(|it| Some(record.saved_at.after(it)) > first_end(record));
    // A state's end counts only for the save that has packed it, so this save needs another time.
    let saved_at = record.saved_at.after(Duration::from_millis(1));
    (has_data && ends_later).then(|| stamped(record.clone(), saved_at, wanted))
}

/// Makes a record with an *outbox* (its unsent messages and other unfinished work) due at once, by
/// lowering `remind_at` to a time that has `passed` (D2). The messages may be due days ahead, and
/// the next holder would otherwise not look for them until then.
pub(super) fn with_due_outbox(mut record: Record, passed: impl FnOnce() -> WallTime) -> Record {
    if record.remind_at.is_some()
        && packed(&record).is_some_and(|it| it.has_entries() && it.has_outbox())
        && !Mutation::ListsOutboxLate.is_planted()
    {
        record.remind_at = record.remind_at.min(Some(passed()));
    }
    record
}

fn expiry_at(keys_end: u64) -> Option<WallTime> {
    (keys_end <= LAST_EXPIRY).then_some(WallTime(keys_end))
}

/// Returns the time at which the record loses its state, or is deleted. A record with a reminder
/// has no such time.
pub(crate) fn first_end(record: &Record) -> Option<WallTime> {
    let whole = record.due(Agenda::Expiries)?;
    let state = packed(record).filter(|_| record.shape.is_some());
    let of_state = state.and_then(|it| it.state_end(record.saved_at.0));
    Some(of_state.map_or(whole, WallTime))
}

/// Returns the part of a record that remains after its [first end](first_end): the idempotency keys
/// and the marks by which it detects repeated durable messages. These may have expired too.
pub(super) fn after_first_end(record: &Record) -> Option<Record> {
    let rest = packed(record)
        .filter(StoredState::has_own_data)?
        .forgotten()?;
    Some(Record {
        saved_at: record.saved_at,
        expires_at: expiry_at(rest.keys_end()?),
        ..record_of(Some(rest), None)
    })
}

fn packed(record: &Record) -> Option<StoredState> {
    let state = record.state.as_ref();
    let state = state.filter(|it| it.shape == StoredState::PACKED_SHAPE);
    state.cloned().map(stored)
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: u64 = 24 * 3_600_000;

    /// Returns the packed extras of a state, in version 1, with one empty idempotency key.
    fn request() -> Vec<u8> {
        [&[1, 2, 20, 0, 0, 0][..], &(1 + DAY).to_le_bytes(), &[0; 12]].concat()
    }

    fn saved(now: u64, lifetime: u64) -> Record {
        let state = StoredState::from_parts(Some(StoredState::of(&7_u8)), Some(request()));
        let lifetime = Some(Duration::from_millis(lifetime));
        stamped(record_of(state, None), WallTime(now), lifetime)
    }

    #[test]
    fn a_state_ends_before_the_keys_of_its_requests() {
        let record = saved(1, 2);
        assert_eq!(record.expires_at, Some(WallTime(1 + DAY)));
        assert_eq!(first_end(&record), Some(WallTime(3)));
        let rest = after_first_end(&record).expect("the key stays");
        assert_eq!((rest.shape, first_end(&rest)), (None, rest.expires_at));
        assert_eq!(rest.expires_at, Some(WallTime(1 + DAY)));
        assert_eq!(first_end(&saved(1, 2 * DAY)), Some(WallTime(1 + 2 * DAY)));
    }

    #[test]
    fn only_a_longer_or_removed_lifetime_moves_the_end_of_a_state() {
        let end = |quarters: Option<u64>| {
            let wanted = quarters.map(|it| Duration::from_millis(it * DAY / 4));
            with_lifetime(&saved(0, DAY / 4), wanted).map(|it| first_end(&it))
        };
        assert_eq!([end(Some(0)), end(Some(1))], [None, None]);
        assert_eq!(end(Some(2)), Some(Some(WallTime(1 + DAY / 2))));
        assert_eq!(end(Some(8)), Some(Some(WallTime(1 + 2 * DAY))));
        assert_eq!(end(None), Some(None));
    }

    #[test]
    fn the_end_of_a_state_keeps_its_bytes() {
        let (_, extras) = packed(&saved(1, 2)).expect("it is packed").into_parts();
        let times = [1_u64, 3].map(u64::to_le_bytes).concat();
        assert_eq!(
            extras,
            Some([request(), vec![16, 16, 0, 0, 0], times].concat())
        );
    }

    #[test]
    fn an_end_that_an_earlier_release_has_saved_again_does_not_count() {
        let again = Record {
            saved_at: WallTime(2),
            expires_at: Some(WallTime(2 + DAY)),
            ..saved(1, 2)
        };
        assert_eq!(first_end(&again), again.expires_at);
    }
}
