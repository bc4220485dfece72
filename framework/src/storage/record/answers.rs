//! The parts of a record that concern effects (F3, F6, F7). The answer of an effect is saved as a
//! reminder that is due at once. [`EffectNotes`] has two further numbers, which are packed as:
//!
//! ```text
//! tag 7    answered_from:u64 last_sequence:u64
//! ```

use std::collections::{BTreeMap, BTreeSet};

use super::change::set;
use super::encoding::PackedInput;
use super::message::{AnswerForm, SavedMessage};
use super::packed::{Contents, Extras};
use super::reminder::{EffectAnswer, Reminder};
use crate::mutations::ActorMutation;
use crate::runtime::log_limiter::log_limited;
use crate::storage::clock::ClockReading;
use crate::storage::{AnyAnswer, StoredState, UnsentMessage};

/// The beginning of the name of each reminder that is an answer.
pub(super) const ANSWER_NAME: &str = "quorate.answer.";
/// A record accepts no further answer once its answers have reached this count or this size.
const ANSWERS_MAX: usize = 256;
const ANSWER_BYTES_MAX: usize = 64 << 10;
/// The room for the headers of a record.
const RESERVE_BYTES: usize = 1 << 10;
/// The count of sequence numbers per millisecond. It is small enough for JSON numbers to be exact.
const SEQUENCES_PER_MILLI: u64 = 1_000;

/// The numbers that a record keeps for its effects. A 0 stands for none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct EffectNotes {
    /// The number of the oldest effect whose answer is wanted. It is reset when the state is
    /// deleted, so that a new state gets no answers for the effects of the old state.
    answered_from: u64,
    last_sequence: u64,
}

impl EffectNotes {
    /// Returns the notes that stay when the state ends.
    pub(crate) fn forgotten(mut self) -> Self {
        if !ActorMutation::AnswersForgotten.is_planted() {
            self.answered_from = 0;
        }
        self
    }

    /// Returns whether the state that has saved the effect with this number still exists (F7).
    pub(crate) fn wants(self, number: u64) -> bool {
        (1..=number).contains(&self.answered_from)
    }

    /// Returns the time until which the last sequence number must be kept. Sequence numbers are
    /// derived from the clock, so after that time each new number is higher anyway.
    pub(crate) fn end(self) -> Option<u64> {
        (self.last_sequence > 0).then_some(self.last_sequence / SEQUENCES_PER_MILLI + 1)
    }

    /// Notes a message or effect that has just been numbered, and gives an effect its sequence
    /// number.
    pub(crate) fn add(&mut self, unsent: &mut UnsentMessage, now: ClockReading) {
        let number = unsent.mark.number;
        let has_method = unsent.then().is_some() || unsent.items().is_some();
        if has_method && !(1..number).contains(&self.answered_from) {
            self.answered_from = number;
        }
        let mut sequence = now.latest.saturating_mul(SEQUENCES_PER_MILLI);
        if unsent.is_ordered_effect() && !ActorMutation::NumbersByClock.is_planted() {
            sequence = sequence.max(self.last_sequence.saturating_add(1));
            self.last_sequence = sequence;
        }
        if let Some(effect) = &mut unsent.effect {
            effect.sequence = sequence;
        }
    }

    pub(super) fn encode(self) -> Option<Vec<u8>> {
        let numbers = [self.answered_from, self.last_sequence];
        (self != Self::default()).then(|| numbers.map(u64::to_le_bytes).concat())
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Self> {
        let mut input = PackedInput(bytes);
        Some(Self {
            answered_from: input.number()?,
            last_sequence: input.number()?,
        })
    }
}

impl Contents {
    /// Adds the answer of an effect as a reminder, or drops the answer if the state that saved the
    /// effect has been deleted. Returns false if too many answers wait, or if the record without
    /// its tail would exceed `bytes_max`.
    pub(crate) fn take_answer(
        &mut self,
        effect: &UnsentMessage,
        answer: &StoredState,
        (now, serving): (ClockReading, Option<u64>),
        bytes_max: usize,
    ) -> bool {
        let number = effect.mark.number;
        let is_wanted = self.extras.effects.wants(number);
        let Some(then) = effect.then().filter(|_| is_wanted) else {
            return true;
        };
        let answers = || self.extras.reminders.iter().filter(|it| it.is_answer());
        let bytes: usize = answers().map(|it| it.message.size()).sum();
        if answers().count() >= ANSWERS_MAX || bytes >= ANSWER_BYTES_MAX {
            return false;
        }
        let answer = match then.form {
            AnswerForm::Typed => answer.clone(),
            AnswerForm::Undecoded | AnswerForm::WithChange => {
                StoredState::of(&AnyAnswer::of_effect(answer))
            }
        };
        let mut message = match then.value {
            None => SavedMessage::new(&then.method, answer),
            Some(_) => then.message(answer, 0),
        };
        message.trace.clone_from(&effect.message.trace);
        // The name includes the outbox's id (`life`), because a later outbox may reuse a number.
        let (kind, life) = (&effect.message.method, effect.mark.life as u64);
        let name = format!("{ANSWER_NAME}{kind}.{number}.{life:x}");
        let mut reminder = Reminder::new(name, message, now.passed, None);
        let ordered_kind = effect.is_ordered_effect().then(|| kind.clone());
        reminder.answer = Some(EffectAnswer { ordered_kind });
        let parts = self.format.reminders(std::slice::from_ref(&reminder));
        let bytes: usize = parts.iter().map(|it| it.1.len()).sum();
        if self.bytes_with_reserve() + bytes > bytes_max {
            let method = &then.method;
            log_limited!(target: "quorate::exit", WARN, "the answer of an effect waits, because it does not fit beside the state of its actor; let the actor save less", method);
            return false;
        }
        set(&mut self.extras.reminders, serving, reminder);
        true
    }

    /// Returns the size of the record without its tail, and with room for a few headers.
    pub(crate) fn bytes_with_reserve(&self) -> usize {
        let state = self.state.as_ref().map_or(0, |it| it.bytes.len());
        self.extras.encode(self.format).len() + state + RESERVE_BYTES
    }

    /// Drops the notes that a record without an outbox no longer needs. A record without a state or
    /// tables keeps its last sequence number only until the clock surely gives higher numbers.
    pub(crate) fn end_effects(&mut self, now: ClockReading) {
        let extras = &mut self.extras;
        if extras.spaces.outbox().is_some() {
            return;
        }
        extras.effects.answered_from = 0;
        let has_data = self.state.is_some() || extras.spaces.tables().is_some();
        if !has_data && extras.effects.end().is_some_and(|end| end <= now.passed) {
            extras.effects.last_sequence = 0;
        }
    }
}

impl Extras {
    /// Delays the answers of each ordered kind as needed, so that none is due before an earlier
    /// answer of that kind (F6). `reminders` lists the answers in their order.
    pub(crate) fn order_answers(&mut self) {
        let mut latest = BTreeMap::new();
        for Reminder { answer, due, .. } in &mut self.reminders {
            if let Some(kind) = ordered_kind(answer.as_ref()) {
                let latest = latest.entry(kind).or_insert(*due);
                *latest = (*due).max(*latest);
                *due = *latest;
            }
        }
    }

    /// Returns the reminders that wait for no earlier answer.
    pub(super) fn unblocked(&self) -> impl Iterator<Item = &Reminder> {
        let mut kinds = BTreeSet::new();
        (self.reminders.iter())
            .filter(move |it| ordered_kind(it.answer.as_ref()).is_none_or(|it| kinds.insert(it)))
    }
}

fn ordered_kind(answer: Option<&EffectAnswer>) -> Option<&str> {
    answer?.ordered_kind.as_deref()
}
