//! The requests for many keys, and the checks of their results.

use quorate_protocol::lease::State;
use quorate_protocol::records::{KeyRange, Record, RecordOutcome, ShardOp, WallTime};

use super::lineage::{StateId, States};
use super::schedules::op;
use super::world::{Call, World};
use crate::lease_sim::dice::Dice;

/// A request for many keys. A read has the states that callers knew when it began.
pub(super) enum PageCall {
    Save(Vec<(String, StateId)>),
    Load(Vec<(String, States)>),
    Range(KeyRange, Vec<(String, States)>),
}

impl World {
    /// Saves some keys and deletes others, in one page.
    pub(super) fn save_many(&mut self, saved: &[&str], deleted: &[&str]) {
        let (mut states, mut records) = (Vec::new(), Vec::new());
        for (index, &key) in saved.iter().chain(deleted).enumerate() {
            self.stop(key);
            let (lineage, is_saved) = (self.lineage(key), index < saved.len());
            let state = if is_saved {
                lineage.add_overwritten()
            } else {
                lineage.add_deleted()
            };
            states.push((key.to_owned(), state));
            records.push((key.to_owned(), is_saved.then(|| record_of(state))));
        }
        self.call(Call::Page(PageCall::Save(states)), |it, now, ticket| {
            it.save_many(now, ticket, records);
        });
    }

    /// Loads all keys that were ever used.
    pub(super) fn load_many(&mut self) {
        let keys = self.lineages.keys().cloned().collect();
        self.call(
            Call::Page(PageCall::Load(self.known())),
            |it, now, ticket| it.load_many(now, ticket, keys),
        );
    }

    pub(super) fn range(&mut self, from: &str, is_reversed: bool, limit: u16) {
        let range = KeyRange {
            from: from.to_owned(),
            to: "z".to_owned(),
            is_reversed,
            limit,
        };
        let call = Call::Page(PageCall::Range(range.clone(), self.known()));
        self.call(call, |it, now, ticket| it.range(now, ticket, range));
    }

    /// Begins a random request.
    pub(super) fn use_pages(&mut self, dice: &mut Dice, keys: &[String]) {
        let some: Vec<_> = keys
            .iter()
            .map(String::as_str)
            .filter(|_| dice.percent(50))
            .collect();
        match (dice.below(4), some.first()) {
            (0, _) | (_, None) => self.load_many(),
            (1, Some(from)) => self.range(from, dice.percent(50), 1 + dice.below(3) as u16),
            _ => {
                let (saved, deleted): (Vec<_>, Vec<_>) =
                    some.iter().partition(|_| dice.percent(60));
                self.save_many(&saved, &deleted);
            }
        }
    }

    /// Returns the number of keys in all pages that the regions have got.
    pub(super) fn saved_in_pages(&self) -> usize {
        let sizes = self.delivered.iter().map(|(_, request)| match op(request) {
            Some(ShardOp::SaveMany(saves)) => saves.len(),
            _ => 0,
        });
        sizes.sum()
    }

    pub(super) fn complete_page(
        &mut self,
        call: PageCall,
        outcome: RecordOutcome,
    ) -> Result<(), String> {
        match (call, outcome) {
            (PageCall::Save(states), RecordOutcome::Saved) => {
                for (key, state) in states {
                    self.lineage(&key).confirmed(state)?;
                }
            }
            (PageCall::Load(known), RecordOutcome::LoadedMany(records)) => {
                for ((key, known), record) in known.iter().zip(records) {
                    self.lineage(key)
                        .read(known, record.as_ref().and_then(state_of))?;
                }
            }
            (PageCall::Range(range, known), RecordOutcome::Range(page)) => {
                let precedes = |a: &String, b: &String| a != b && (a < b) != range.is_reversed;
                let covers = |key: &String| {
                    *key >= range.from && !page.last.iter().any(|last| precedes(last, key))
                };
                assert!(page.records.is_sorted_by(|a, b| precedes(&a.0, &b.0)));
                assert!(
                    page.records.len() <= range.limit.into()
                        && page.records.iter().all(|it| covers(&it.0))
                );
                for (key, known) in known.iter().filter(|it| covers(&it.0)) {
                    let found = page.records.iter().find(|it| it.0 == *key);
                    self.lineage(key)
                        .read(known, found.and_then(|it| state_of(&it.1)))?;
                }
                self.page = page;
            }
            (_, outcome) => return Err(format!("{outcome:?} answers another request")),
        }
        Ok(())
    }

    fn known(&self) -> Vec<(String, States)> {
        let lineages = self.lineages.iter();
        lineages
            .map(|(key, it)| (key.clone(), it.known().clone()))
            .collect()
    }
}

pub(super) fn record_of(state: StateId) -> Record {
    Record {
        state: Some(State {
            shape: state as u64,
            bytes: vec![7].into(),
        }),
        remind_at: Some(WallTime(state as u64)),
        ..Record::default()
    }
}

fn state_of(record: &Record) -> Option<StateId> {
    record.state.as_ref().map(|it| it.shape as StateId)
}
