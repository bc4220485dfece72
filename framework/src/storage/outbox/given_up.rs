//! [`GivenUpEffects`]: the effects that were given up and whose answer no method takes, until an
//! operator drops them (F15). Pure code.
//!
//! Such an effect has left its lane, so it holds no other effect up. Its answer is saved in its
//! outbox entry, so that no later courier (the task that delivers the outbox) runs it again.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::answers::ENTRY_BYTES;
use super::gave_up::GaveUp;
use super::queue::Outbox;
use super::unsent::UnsentMessage;
use crate::storage::{RecordFormat, StoredState};

/// The most such effects in one outbox. Without a limit, a function that refuses everything would
/// fill the outbox, and the saves of its actor would fail.
const GIVEN_UP_MAX: usize = 64;

#[derive(Default)]
pub(super) struct GivenUpEffects {
    effects: Vec<GivenUpEffect>,
    /// Whether an effect was added since the last save. An answer for which that save had no room
    /// waits for the next save, and needs no write of its own.
    pub(super) needs_write: bool,
}

struct GivenUpEffect {
    effect: Arc<UnsentMessage>,
    problem: String,
    /// The answer, until it is in a save.
    unsaved: Option<StoredState>,
}

impl GivenUpEffects {
    /// Adds an effect that has ended with this answer. Returns false if it has succeeded, or if
    /// there is no room.
    pub(super) fn add(
        &mut self,
        effect: &Arc<UnsentMessage>,
        answer: &StoredState,
        is_saved: bool,
    ) -> bool {
        let has_room = self.effects.len() < GIVEN_UP_MAX;
        let Some(gave_up) = GaveUp::of_answer(answer).filter(|_| has_room) else {
            return false;
        };
        let (number, kind) = (effect.mark.number, &effect.message.method);
        self.effects.push(GivenUpEffect {
            effect: Arc::clone(effect),
            problem: format!(
                "the effect {number} of the kind `{kind}` will not run again: {gave_up}"
            ),
            unsaved: (!is_saved).then(|| answer.clone()),
        });
        self.needs_write |= !is_saved;
        true
    }

    /// Describes the first of the effects.
    pub(super) fn problem(&self) -> Option<&str> {
        Some(&self.effects.first()?.problem)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.effects.is_empty()
    }
}

impl Outbox {
    /// Returns whether the answer of an effect that was given up is in no save yet.
    pub(crate) fn has_unsaved_given_up(&self) -> bool {
        self.given_up.effects.iter().any(|it| it.unsaved.is_some())
    }

    /// Returns the entries with those answers, up to `room` bytes. The items of their effects are
    /// removed, because no attempt will go on after them.
    pub(crate) fn save_given_up(
        &mut self,
        mut room: usize,
        format: RecordFormat,
    ) -> Vec<(Bytes, Bytes)> {
        let (mut entries, mut items) = (Vec::new(), Vec::new());
        for it in &mut self.given_up.effects {
            let Some(answer) = &it.unsaved else { continue };
            let entry = it.effect.ended_entry(answer, format);
            if let Some(rest) = room.checked_sub(entry.1.len() + ENTRY_BYTES) {
                (room, it.unsaved) = (rest, None);
                entries.push(entry);
                items.extend(self.items.remove(&it.effect));
            }
        }
        for key in items {
            self.note_unsaved(Duration::ZERO, key, None);
        }
        self.given_up.needs_write = false;
        entries
    }

    /// Removes the effects that were given up and are `chosen`, and returns their count.
    pub(super) fn drop_given_up(
        &mut self,
        now: Duration,
        chosen: &dyn Fn(&UnsentMessage) -> bool,
    ) -> usize {
        let effects = &mut self.given_up.effects;
        let dropped: Vec<_> = effects.extract_if(.., |it| chosen(&it.effect)).collect();
        self.given_up.needs_write &= self.has_unsaved_given_up();
        for it in &dropped {
            self.remove(now, &it.effect);
        }
        dropped.len()
    }
}
