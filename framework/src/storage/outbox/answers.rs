//! [`Answers`]: the effects that have ended, until a save takes their answers (F3). Pure code.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::unsent::UnsentMessage;
use crate::storage::StoredState;

/// The most bytes that an entry takes in a record beside its value.
const ENTRY_BYTES: usize = 64;

/// The ended effects of one outbox, oldest first. They still count towards its room.
#[derive(Default)]
pub(super) struct Answers {
    waiting: VecDeque<(Arc<UnsentMessage>, StoredState, Duration)>,
    /// Whether the last save had no room. The save that makes room takes further answers along.
    was_refused: bool,
    /// The number of the first answers that lie in the entries of their effects.
    kept: usize,
    /// Whether the last save has found room for no further such entry.
    is_keeping_stuck: bool,
}

impl Answers {
    pub(super) fn push(&mut self, now: Duration, effect: Arc<UnsentMessage>, answer: StoredState) {
        self.waiting.push_back((effect, answer, now));
        self.is_keeping_stuck = false;
    }

    /// Adds an answer from the entry of its effect. No other answer may have come before.
    pub(super) fn push_kept(&mut self, effect: Arc<UnsentMessage>, answer: StoredState) {
        self.push(Duration::ZERO, effect, answer);
        self.kept += 1;
    }

    /// Returns the entries that keep further answers, up to so many bytes. Without them, the next
    /// courier would run those effects again.
    pub(super) fn keep(&mut self, mut room: usize) -> Vec<(Bytes, Bytes)> {
        let fresh = self.waiting.iter().skip(self.kept);
        let entries = fresh.map(|(effect, answer, _)| effect.entry_with(Some(answer)));
        let entries = entries.map_while(|entry| {
            room = room.checked_sub(entry.1.len() + ENTRY_BYTES)?;
            Some(entry)
        });
        let entries: Vec<_> = entries.collect();
        (self.kept, self.is_keeping_stuck) = (self.kept + entries.len(), entries.is_empty());
        entries
    }

    /// Returns the number of answers that only the memory has.
    pub(super) fn unkept(&self) -> usize {
        self.len() - self.kept
    }

    /// Returns the oldest effect, the time of its end, and the number of all.
    pub(super) fn oldest(&self) -> Option<(&UnsentMessage, Duration, usize)> {
        let (effect, _, since) = self.waiting.front()?;
        Some((effect, *since, self.len()))
    }

    /// Returns the oldest effect, if `save` takes its answer.
    pub(super) fn pop_if(
        &mut self,
        save: impl FnOnce(&UnsentMessage, &StoredState) -> bool,
    ) -> Option<Arc<UnsentMessage>> {
        let saved = (self.waiting).pop_front_if(|(effect, answer, _)| save(effect, answer));
        self.was_refused = saved.is_none() && !self.waiting.is_empty();
        let (effect, ..) = saved?;
        self.kept = self.kept.saturating_sub(1);
        Some(effect)
    }

    pub(super) fn need_write(&self) -> bool {
        (!self.waiting.is_empty() && !self.was_refused)
            || (self.unkept() > 0 && !self.is_keeping_stuck)
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }
}
