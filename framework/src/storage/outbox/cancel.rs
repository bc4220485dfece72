//! Cancels effects at their actor's request, while the courier (the task that delivers the outbox)
//! is running (F13). Pure code.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use super::gave_up::GaveUp;
use super::queue::{Outbox, OutboxEntry};
use super::unsent::UnsentMessage;

impl Outbox {
    /// Gives up all effects with this name, as part of the save with the number `save`. Returns
    /// whether there were any. The courier must then drop their running attempts.
    pub(super) fn cancel(&mut self, now: Duration, save: u64, name: &str) -> bool {
        let is_named = |it: &UnsentMessage| it.effect_name() == Some(name);
        let taken = self.take_from_lanes(now, &is_named).into_iter();
        let mut ended: Vec<_> = taken.map(|it| (it, true)).collect();
        self.unconfirmed.retain(|(_, entry)| match entry {
            OutboxEntry::Message(unsent) if is_named(unsent) => {
                ended.push((unsent.clone(), false));
                false
            }
            _ => true,
        });
        let has_ended = !ended.is_empty();
        for (unsent, may_have_happened) in ended {
            if unsent.is_ordered_effect() {
                self.held.insert(unsent.to.clone(), save);
            }
            let answer = GaveUp::answer_for(&unsent, crate::upgrade::CANCELLED, may_have_happened);
            self.end(now, answer.as_ref(), unsent);
        }
        has_ended
    }

    /// Takes the chosen effects out of their lanes. The courier must then drop their attempts.
    pub(super) fn take_from_lanes(
        &mut self,
        now: Duration,
        is_chosen: &dyn Fn(&UnsentMessage) -> bool,
    ) -> Vec<Arc<UnsentMessage>> {
        let mut taken = Vec::new();
        self.lanes.retain(|to, lane| {
            if !lane.waiting.iter().any(|it| is_chosen(it)) {
                return true;
            }
            let is_first = lane.waiting.front().is_some_and(|it| is_chosen(it));
            let (chosen, others): (VecDeque<_>, _) =
                lane.waiting.drain(..).partition(|it| is_chosen(it));
            lane.waiting = others;
            self.cancelled.extend(chosen.iter().map(|it| it.mark));
            taken.extend(chosen);
            if !is_first {
                return true;
            }
            // The next effect in the lane must not inherit the cancelled effect's pause or problem.
            lane.note_progress(now);
            self.problems.remove(to);
            self.suspects.remove(to);
            let was_paused = self.due.extract_if(.., |(_, it)| it == to).count() > 0;
            if was_paused && !lane.waiting.is_empty() {
                self.due.insert((now, to.clone()));
            }
            // A lane with a batch in flight is kept, and is removed when the batch's result
            // arrives.
            !was_paused || !lane.waiting.is_empty()
        });
        taken
    }
}
