//! The pauses of an outbox, and the order of its effects.

use std::time::Duration;

use super::queue::Outbox;
use super::unsent::SavedEffect;
use super::{Destination, Mark, UnsentMessage};
use crate::header::ref_name::RefName;
use crate::storage::{BatchFault, SavedMessage, StoredState};

#[test]
fn only_repeated_losses_of_a_node_without_progress_lengthen_the_pause() {
    let (mut outbox, mut now) = (Outbox::default(), Duration::ZERO);
    for number in 1..=2 {
        let unsent = UnsentMessage {
            mark: Mark { life: 1, number },
            to: Destination::Actor(RefName::new("accounts", "bob")),
            message: SavedMessage::new("add", StoredState::of(&())),
            effect: None,
        };
        outbox.load(unsent, false, now, |_, _| now);
    }
    let pauses = [0, 0, 0, 0, 1].map(|confirmed| {
        let batch = outbox.poll_batch(now).unwrap();
        let result = (confirmed, Some(BatchFault::NodeDown.because("down")));
        outbox.handle_result(now, &batch, (result, None), 0.0);
        now = outbox.next_deadline().unwrap();
        now.saturating_sub(batch.began).as_secs()
    });
    assert_eq!(pauses, [0, 10, 40, 60, 0]);
}

#[test]
fn an_ordered_effect_waits_until_the_withdrawal_of_the_one_before_it_is_saved() {
    let (mut outbox, now) = (Outbox::default(), Duration::ZERO);
    for number in 1..=2 {
        let effect = SavedEffect {
            key: number.to_string(),
            sequence: number,
            name: None,
            then: None,
            items: None,
            is_withdrawn: number == 1,
            answer: None,
        };
        let message = SavedMessage::new("post", StoredState::of(&()));
        let mut unsent = UnsentMessage::of_effect(message, effect, true);
        unsent.mark = Mark { life: 1, number };
        outbox.load(unsent, false, now, |_, _| now);
    }
    assert!(outbox.end_withdrawn(now, &|_| true));
    outbox.confirm(now, 7);
    assert!(outbox.poll_batch(now).is_none());
    outbox.take_unsaved(8);
    assert!(outbox.poll_batch(now).is_none());
    outbox.confirm(now, 8);
    let next = outbox.poll_batch(now).map(|it| it.messages[0].mark.number);
    assert_eq!(next, Some(2));
}
