//! Ends the effects that their actor has *withdrawn*, once it is sure that they have not happened
//! (F16). An effect in doubt goes on. Pure code.

use std::sync::Arc;
use std::time::Duration;

use super::gave_up::GaveUp;
use super::queue::{Outbox, OutboxEntry};
use super::unsent::{Mark, UnsentMessage};
use crate::mutations::ActorMutation;
use crate::storage::AnyValue;

impl Outbox {
    /// Withdraws the effect whose answer comes with this value. Returns it, unless it has ended or
    /// is withdrawn already.
    pub(super) fn withdraw(&mut self, value: &AnyValue) -> Option<Arc<UnsentMessage>> {
        let unconfirmed = self.unconfirmed.iter().filter_map(|(_, it)| match it {
            OutboxEntry::Message(unsent) => Some(unsent),
            OutboxEntry::Flag(_) => None,
        });
        let waiting = self.lanes.values().flat_map(|it| &it.waiting);
        let has_value = |it: &&Arc<UnsentMessage>| {
            (it.then()).is_some_and(|then| then.value.as_ref() == Some(value))
        };
        let effect = Arc::clone(waiting.chain(unconfirmed).find(has_value)?);
        let earlier = self
            .withdrawn
            .insert(effect.mark.number, Arc::clone(&effect));
        earlier.is_none().then_some(effect)
    }

    /// Gives up each withdrawn effect that no attempt can have carried out. `is_harmless` is asked
    /// about one that this outbox doubts, because an earlier courier has had it. Returns whether
    /// any has ended.
    pub(super) fn end_withdrawn(
        &mut self,
        now: Duration,
        is_harmless: &dyn Fn(Mark) -> bool,
    ) -> bool {
        let mut has_ended = false;
        let withdrawn: Vec<_> = self.withdrawn.values().cloned().collect();
        for effect in withdrawn {
            let (number, lane) = (effect.mark.number, self.lanes.get(&effect.to));
            let may_end = lane.is_some_and(|lane| {
                number > lane.under_way_up_to
                    && lane.waiting.iter().any(|it| it.mark.number == number)
                    && (number > lane.doubted_up_to
                        || is_harmless(effect.mark)
                        || ActorMutation::WithdrawsInDoubt.is_planted())
            });
            if may_end {
                self.take_from_lanes(now, &|it| it.mark.number == number);
                if effect.is_ordered_effect() {
                    self.held.insert(effect.to.clone(), u64::MAX);
                }
                let answer = GaveUp::answer_for(&effect, crate::upgrade::CANCELLED, false);
                self.end(now, answer.as_ref(), effect);
                has_ended = true;
            }
        }
        has_ended
    }
}
