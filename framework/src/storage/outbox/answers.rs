//! [`Answers`]: the effects that have ended, and whose answers wait to be saved (F3). Pure code.
//!
//! A save normally turns an answer into a reminder of the actor. If the record has no room for
//! that, the answer is *kept*: saved in the outbox entry of its effect, until there is room.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use super::queue::Outbox;
use super::unsent::UnsentMessage;
use crate::storage::{RecordFormat, StoredState};

/// The most bytes that an entry takes in a record beside its value.
pub(super) const ENTRY_BYTES: usize = 64;

/// The ended effects of one outbox, oldest first. They still count towards the outbox's size limit.
#[derive(Default)]
pub(super) struct Answers {
    waiting: VecDeque<(Arc<UnsentMessage>, StoredState, Duration)>,
    /// Whether the last save had no room for the oldest answer. Offering it again needs no write of
    /// its own, because the save that frees room also takes further answers.
    was_refused: bool,
    /// The number of answers, at the front of `waiting`, that are saved in their effects' entries.
    kept: usize,
    /// Whether the last save had no room to keep even one more answer in its effect's entry.
    is_keeping_stuck: bool,
}

impl Answers {
    pub(super) fn push(&mut self, now: Duration, effect: Arc<UnsentMessage>, answer: StoredState) {
        self.waiting.push_back((effect, answer, now));
        self.is_keeping_stuck = false;
    }

    /// Adds an answer that was loaded from its effect's entry. Must precede all calls of `push`.
    pub(super) fn push_kept(&mut self, effect: Arc<UnsentMessage>, answer: StoredState) {
        self.push(Duration::ZERO, effect, answer);
        self.kept += 1;
    }

    /// Returns updated effect entries for the answers that are not kept yet, up to `room` bytes.
    /// Unless these entries are saved, the next courier would run those effects again.
    pub(super) fn keep(&mut self, mut room: usize, format: RecordFormat) -> Vec<(Bytes, Bytes)> {
        let fresh = self.waiting.iter().skip(self.kept);
        let entries = fresh.map(|(effect, answer, _)| effect.ended_entry(answer, format));
        let entries = entries.map_while(|entry| {
            room = room.checked_sub(entry.1.len() + ENTRY_BYTES)?;
            Some(entry)
        });
        let entries: Vec<_> = entries.collect();
        (self.kept, self.is_keeping_stuck) = (self.kept + entries.len(), entries.is_empty());
        entries
    }

    /// Returns the number of answers that exist only in memory.
    pub(super) fn unkept(&self) -> usize {
        self.len() - self.kept
    }

    /// Returns the oldest effect, the time at which it ended, and the number of waiting answers.
    pub(super) fn oldest(&self) -> Option<(&UnsentMessage, Duration, usize)> {
        let (effect, _, since) = self.waiting.front()?;
        Some((effect, *since, self.len()))
    }

    /// Offers the oldest answer to `save`. If `save` accepts it, removes and returns its effect.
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

impl Outbox {
    /// See [`Answers::keep`].
    pub(crate) fn keep_answers(
        &mut self,
        room: usize,
        format: RecordFormat,
    ) -> Vec<(Bytes, Bytes)> {
        self.answers.keep(room, format)
    }

    /// Returns the number of ended effects whose answers are saved nowhere.
    pub(crate) fn unsaved_answers(&self) -> usize {
        self.answers.unkept()
    }
}
