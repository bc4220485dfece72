//! [`Answers`]: the effects that have ended, until a save takes their answers (F3). Pure code.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use super::unsent::UnsentMessage;
use crate::storage::StoredState;

/// The ended effects of one outbox, oldest first. They still count towards its room.
#[derive(Default)]
pub(super) struct Answers {
    waiting: VecDeque<(Arc<UnsentMessage>, StoredState, Duration)>,
    /// Whether the last save had no room. The save that makes room takes further answers along.
    was_refused: bool,
}

impl Answers {
    pub(super) fn push(&mut self, now: Duration, effect: Arc<UnsentMessage>, answer: StoredState) {
        self.waiting.push_back((effect, answer, now));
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
        Some(saved?.0)
    }

    pub(super) fn need_write(&self) -> bool {
        !self.waiting.is_empty() && !self.was_refused
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }
}
