//! The pauses of an outbox.

use std::time::Duration;

use super::queue::Outbox;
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
