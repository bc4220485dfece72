//! Loads and saves the records of keys (K8 to K10).
//!
//! A *source* is a region that is known to be up to date in the key's bucket. A record has
//! *inherited effects* if an earlier holder saved it with effects that still await their answers.
//!
//! ```text
//!  load --> Loading -- one source, or an agreeing majority, has answered ------------+
//!              | the regions differ, or the record has inherited effects              |
//!              v                                                                      v
//!  save --> Saving -- a majority has it --> Spreading -- no answer is missing --> Resting
//! ```
//!
//! In `Spreading`, the save is confirmed, and the holder waits for the remaining regions. A *round*
//! sends one operation to the regions and collects their answers. A new save replaces the work in
//! any stage. Only the round of an earlier save goes on beside the new one, because otherwise a key
//! that is saved continuously would never get a confirmation. A successful load *pins* its key,
//! which keeps the record in memory until `unpin`. A resting key is forgotten when it has no pin.

use std::sync::Arc;

use crate::lease::Time;
use crate::mutations::Mutation;
use crate::records::message::{RecordReply, ShardOp, ShardRead};
use crate::records::record::{BucketSet, Record, Versioned, bucket_of};

use super::rounds::RoundPurpose;
use super::{RecordFailure, RecordOutcome, RecordTicket, ShardHolder};

/// A key that is in use.
#[derive(Debug, Default)]
pub(super) struct KeyEntry {
    stage: KeyStage,
    /// The record that was loaded, or sent last (K9).
    pub(super) record: Option<Record>,
    /// The number of loads whose callers rely on the record.
    pins: usize,
    waiters: Vec<Waiter>,
    /// The rounds of earlier saves that a later save has replaced, but whose callers still wait,
    /// oldest first. These rounds are never restarted.
    earlier: Vec<u64>,
}

/// The stages of a key, with the numbers of their rounds.
#[derive(Debug, Clone, Copy, Default)]
enum KeyStage {
    #[default]
    Resting,
    Loading(u64),
    Saving(u64),
    Spreading(u64),
}

#[derive(Debug)]
struct Waiter {
    ticket: RecordTicket,
    deadline: Time,
    /// For a save, the number of the round in which it was first sent; `None` for a load.
    saved_in: Option<u64>,
}

impl KeyEntry {
    /// Returns whether several saves of the key are under way, and the last one is not a delete. A
    /// load waits for the last save, so it might never end while such saves keep coming.
    pub(super) fn is_busy(&self) -> bool {
        !self.earlier.is_empty() && self.record.is_some()
    }

    pub(super) fn is_loading(&self) -> bool {
        matches!(self.stage, KeyStage::Loading(_))
    }

    /// Returns the record that was sent last, if a region may still lack it.
    pub(super) fn written(&self) -> Option<&Option<Record>> {
        self.is_written().then_some(&self.record)
    }

    /// Returns whether a region may still lack a save.
    fn is_written(&self) -> bool {
        matches!(self.stage, KeyStage::Saving(_) | KeyStage::Spreading(_))
    }
}

impl ShardHolder {
    /// Loads a record that cannot be lost any more. After a success, call [`unpin`](Self::unpin).
    pub fn load(&mut self, now: Time, ticket: RecordTicket, key: &str) {
        if !self.keys.contains_key(key) {
            if !self.check_room(ticket) {
                return;
            }
            match self.saving_in_page(key) {
                Some((_, record)) => self.begin_save(now, key, record.clone()),
                None => self.begin_load(now, key),
            }
        }
        self.add_waiter(now, ticket, key, None);
        if let KeyStage::Resting | KeyStage::Spreading(_) = self.entry(key).stage {
            self.complete_waiters(key);
        }
    }

    /// Ends the use of a loaded record.
    pub fn unpin(&mut self, key: &str) {
        if let Some(entry) = self.keys.get_mut(key) {
            entry.pins = entry.pins.saturating_sub(1);
            self.forget_if_unused(key);
        }
    }

    /// Saves a record; `None` deletes it. The holder goes on after a failure, until a majority has
    /// this record or a later one (K9).
    pub fn save(&mut self, now: Time, ticket: RecordTicket, key: &str, record: Option<Record>) {
        let size = |record: Option<&Record>| record.map_or(0, Record::size);
        let known = || self.keys.get(key).and_then(|it| it.record.as_ref());
        if self.is_full() && size(record.as_ref()) > size(known()) {
            self.complete(ticket, Err(RecordFailure::Full));
            return self.compare_soon(now);
        }
        self.save_removals(now, ticket, key, record);
    }

    /// Saves as [`save`](Self::save) does, but lets the record grow while the regions lack disk
    /// room. This is for a record that grows only because it lists removed entries (T10).
    pub fn save_removals(
        &mut self,
        now: Time,
        ticket: RecordTicket,
        key: &str,
        record: Option<Record>,
    ) {
        // A save that replaces another is exempt from the limit on rounds. So a key whose save is
        // stuck can still be deleted.
        if self.keys.get(key).is_some_and(|it| it.is_written()) || self.check_room(ticket) {
            self.begin_save(now, key, record);
            self.add_waiter(now, ticket, key, Some(self.last_round));
        }
    }

    /// Returns whether no majority of the regions has room for records to grow.
    pub(super) fn is_full(&self) -> bool {
        let lacking = self.regions.iter().filter(|it| it.lacks_room).count();
        lacking > 0 && self.regions.len() - lacking < self.quorum()
    }

    pub(super) fn advance_load(&mut self, now: Time, round: u64, key: &str) {
        let Some((row, is_safe)) = self.loaded(round, key) else {
            return self.ask(round, false);
        };
        let record = row.record.clone();
        if !is_safe || self.inherits_effects(row) {
            return self.begin_save(now, key, record);
        }
        self.rounds.remove(&round);
        let entry = self.entry(key);
        (entry.stage, entry.record) = (KeyStage::Resting, record);
        self.complete_waiters(key);
        self.forget_if_unused(key);
    }

    /// Returns whether an earlier holder saved this row with effects that await their answers. Such
    /// a row must be saved again (K8). A minority of the regions may have a later save of that
    /// holder, which says that an effect has not happened. Once this holder has tried the effect
    /// again, that may be false, so that save must never replace the row.
    fn inherits_effects(&self, row: &Versioned) -> bool {
        row.head.label.is_some_and(|it| it.epoch != self.epoch)
            && row.record.as_ref().is_some_and(self.has_open_effect)
            && !Mutation::RunsInheritedEffects.is_planted()
    }

    /// Returns the latest row in the answers, or `None` if too few regions have answered. The flag
    /// is true if the row cannot be lost any more, and false if it must be saved again first (K8).
    fn loaded(&self, round: u64, key: &str) -> Option<(&Versioned, bool)> {
        let replies = self.rounds[&round].replies();
        let rows = replies.filter_map(|(region, reply)| match reply {
            RecordReply::Loaded(row) => Some((region, row)),
            _ => None,
        });
        let is_source =
            |region| self.is_source(&self.rounds[&round], region, BucketSet::of_key(key));
        // Even a source is not trusted for a *copy*, a row that it has imported from another
        // region. After a change of the regions, a source may import a record that no majority has
        // (L39).
        let trusts_copies =
            Mutation::TrustsCopies.is_planted() || Mutation::IgnoresGenerations.is_planted();
        let is_own = |row: &Versioned| !row.head.is_copy || trusts_copies;
        if let Some((_, row)) = rows
            .clone()
            .find(|(region, row)| is_source(*region) && is_own(row))
        {
            return Some((row, true));
        }
        let rows: Vec<&Versioned> = rows.map(|(_, row)| row).collect();
        let lacking = usize::from(Mutation::LoadsFromTooFew.is_planted());
        if rows.len() + lacking < self.quorum() {
            return None;
        }
        let ignores_floors = Mutation::IgnoresFloors.is_planted();
        let label = |row: &Versioned| {
            row.head
                .label
                .filter(|_| row.head.has_row || !ignores_floors)
        };
        let last = rows.iter().max_by_key(|it| (label(it), !it.head.has_row))?;
        let agrees = |row: &&&Versioned| {
            let is_copy = row.head.is_copy && !Mutation::CopiesAgree.is_planted();
            let are_empty = row.record.is_none() && last.record.is_none();
            (row.head.label == last.head.label && !is_copy)
                || (are_empty && Mutation::TombstonesAgree.is_planted())
        };
        // A key without a row cannot come back. Its bucket's *floor*, the label up to which such
        // keys count as deleted, rises only over deletes that a majority has (K11).
        let is_safe = !last.head.has_row || rows.iter().filter(agrees).count() >= self.quorum();
        Some((last, is_safe))
    }

    pub(super) fn advance_save(&mut self, now: Time, round: u64, key: &str) {
        let found = &self.rounds[&round];
        let is_waiting = found.is_waiting();
        if found.replies().count() < self.quorum() {
            return;
        }
        let is_earlier = self.is_earlier_save(key, round);
        self.drop_earlier_saves(key, round);
        if is_earlier {
            return self.confirm_earlier_saves(key, round);
        }
        self.entry(key).stage = KeyStage::Spreading(round);
        self.complete_waiters(key);
        if !is_waiting {
            self.end_save(now, round, key);
        }
    }

    /// Returns the keys with a save that a region may still lack, and their last records. Each
    /// such key has a round, and occurs once for each of its rounds.
    pub(super) fn written_keys(
        &self,
        is_wanted: impl Fn(&str) -> bool,
    ) -> impl Iterator<Item = (&str, &Option<Record>)> {
        self.rounds
            .values()
            .filter_map(move |round| match &round.purpose {
                RoundPurpose::Save(key) if is_wanted(key) => {
                    Some((&**key, self.keys.get(key)?.written()?))
                }
                _ => None,
            })
    }

    /// Returns whether a later save has replaced the one of this round.
    pub(super) fn is_earlier_save(&self, key: &str, round: u64) -> bool {
        self.keys
            .get(key)
            .is_some_and(|it| it.earlier.contains(&round))
    }

    /// Ends the rounds of replaced saves up to this one. Their callers wait for a later round.
    pub(super) fn drop_earlier_saves(&mut self, key: &str, up_to: u64) {
        let earlier = self.keys.get_mut(key).into_iter();
        for round in earlier.flat_map(|it| it.earlier.extract_if(.., |round| *round <= up_to)) {
            self.rounds.remove(&round);
        }
    }

    /// Confirms the saves up to this round to their callers. Loads keep waiting for the last save,
    /// because an actor must start from the latest record.
    fn confirm_earlier_saves(&mut self, key: &str, round: u64) {
        let confirms_all = Mutation::ConfirmsLaterSaves.is_planted();
        let is_confirmed =
            |it: &mut Waiter| it.saved_in.is_some_and(|own| own <= round || confirms_all);
        let confirmed: Vec<_> = self
            .entry(key)
            .waiters
            .extract_if(.., is_confirmed)
            .collect();
        for waiter in confirmed {
            self.complete(waiter.ticket, Ok(RecordOutcome::Saved));
        }
    }

    /// Handles a load or save whose round has lasted for a whole lease term.
    pub(super) fn expire_key(&mut self, now: Time, round: u64, key: &str) {
        if self.is_earlier_save(key, round) {
            return self.drop_earlier_saves(key, round);
        }
        let goes_back = Mutation::ForgetsFailedSaves.is_planted();
        let entry = self.entry(key);
        match entry.stage {
            KeyStage::Spreading(_) => self.end_save(now, round, key),
            KeyStage::Saving(_) if !goes_back => self.restart_round(now, round),
            _ if entry.waiters.is_empty() => {
                self.rounds.remove(&round);
                self.keys.remove(key);
            }
            _ => self.restart_round(now, round),
        }
    }

    /// Notes that the round of a key was replaced by a new round, which has no answers yet.
    pub(super) fn note_restart(&mut self, key: &str, round: u64) {
        let entry = self.entry(key);
        entry.stage = match entry.stage {
            KeyStage::Loading(_) => KeyStage::Loading(round),
            _ => KeyStage::Saving(round),
        };
    }

    /// Fails the requests that have waited for as long as a lease lasts.
    pub(super) fn expire_waiters(&mut self, now: Time) {
        if Mutation::EndlessRounds.is_planted() {
            return;
        }
        self.expire_page_callers(now);
        let mut late = Vec::new();
        for round in self.rounds.values() {
            if let RoundPurpose::Load(key) | RoundPurpose::Save(key) = &round.purpose
                && let Some(entry) = self.keys.get_mut(&**key)
            {
                late.extend(entry.waiters.extract_if(.., |it| it.deadline <= now));
            }
        }
        for waiter in late {
            self.complete(waiter.ticket, Err(RecordFailure::Unconfirmed));
        }
    }

    fn begin_load(&mut self, now: Time, key: &str) {
        let op = self.read_op(ShardRead::Load(key.to_owned()));
        let round = self.begin_round(now, RoundPurpose::Load(self.shared(key)), op);
        self.entry(key).stage = KeyStage::Loading(round);
    }

    pub(super) fn begin_save(&mut self, now: Time, key: &str, record: Option<Record>) {
        match &record {
            Some(record) => self.shapes.add_record(record),
            None => self.count_tombstones(u64::MAX, [(bucket_of(key), 1)].into()),
        }
        self.pages.latest.remove(key);
        let version = self.next_version();
        let op = self.write_op(ShardOp::Save {
            key: key.to_owned(),
            version,
            record: record.clone(),
        });
        let round = self.begin_round(now, RoundPurpose::Save(self.shared(key)), op);
        let has_room = self.has_room();
        let entry = self.entry(key);
        entry.record = record;
        match std::mem::replace(&mut entry.stage, KeyStage::Saving(round)) {
            KeyStage::Saving(old)
                if has_room && entry.waiters.iter().any(|it| it.saved_in.is_some()) =>
            {
                entry.earlier.push(old);
            }
            KeyStage::Loading(old) | KeyStage::Saving(old) | KeyStage::Spreading(old) => {
                self.rounds.remove(&old);
            }
            KeyStage::Resting => {}
        }
    }

    /// Ends a confirmed save. A region that has not confirmed the save stops being a source of the
    /// key's bucket (K10).
    fn end_save(&mut self, now: Time, round: u64, key: &str) {
        let Some(round) = self.rounds.remove(&round) else {
            return;
        };
        for region in (0..self.regions.len()).filter(|it| !round.has_answer_of(*it)) {
            self.note_missed_saves(now, region, BucketSet::of_key(key));
        }
        self.entry(key).stage = KeyStage::Resting;
        self.note_saved(key);
        self.forget_if_unused(key);
    }

    fn add_waiter(&mut self, now: Time, ticket: RecordTicket, key: &str, saved_in: Option<u64>) {
        let deadline = now.after(self.timing.term);
        self.entry(key).waiters.push(Waiter {
            ticket,
            deadline,
            saved_in,
        });
    }

    fn complete_waiters(&mut self, key: &str) {
        for waiter in std::mem::take(&mut self.entry(key).waiters) {
            let outcome = if waiter.saved_in.is_none() {
                let pins = usize::from(!Mutation::PinsNothing.is_planted());
                let entry = self.entry(key);
                entry.pins += pins;
                RecordOutcome::Loaded(entry.record.clone())
            } else {
                RecordOutcome::Saved
            };
            self.complete(waiter.ticket, Ok(outcome));
        }
    }

    fn forget_if_unused(&mut self, key: &str) {
        let entry = self.keys.get(key);
        if entry.is_some_and(|it| it.pins == 0 && matches!(it.stage, KeyStage::Resting)) {
            self.keys.remove(key);
        }
    }

    /// Returns the key as an `Arc`. Shares the existing allocation if the key is in use.
    pub fn shared(&self, key: &str) -> Arc<str> {
        let known = self.keys.get_key_value(key);
        known.map_or_else(|| key.into(), |(key, _)| Arc::clone(key))
    }

    fn entry(&mut self, key: &str) -> &mut KeyEntry {
        if !self.keys.contains_key(key) {
            self.keys.insert(key.into(), Box::default());
        }
        self.keys.get_mut(key).expect("the key was just inserted")
    }
}
