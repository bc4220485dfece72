//! Sends the messages of the [`Outbox`](super::outbox::Outbox). Their answers arrive as events.

use std::sync::Arc;
use std::time::Instant;

use crate::lease::{Answer, Time};
use crate::report::metrics;

use super::event::Event;
use super::manager::SingletonManager;
use super::outbox::{Message, Receipt};

impl SingletonManager {
    /// Sends the requests that have gathered in this pass of the manager, as far as the regions
    /// have room. A request without an answer in time is dropped, and its state machine makes it
    /// again.
    pub(super) fn send_requests(&mut self, now: Time) {
        for Message {
            requests,
            is_state,
            receipt,
        } in self.outbox.take_messages(now)
        {
            // Large states have connections of their own, so that they delay no renewal.
            let clients = if is_state {
                &self.state_clients
            } else {
                &self.clients
            };
            let Some(client) = clients.get(&receipt.region) else {
                self.outbox.ended(&receipt, Vec::new());
                continue;
            };
            let client = Arc::clone(client);
            let (sender, timeout) = (self.sender.clone(), self.call_timeout);
            tokio::spawn(async move {
                let asked = Instant::now();
                let answers = client.call_all(&requests, timeout).await;
                // Without room for more messages, nothing was sent.
                if !answers.is_empty() {
                    let is_answered = answers.iter().any(Option::is_some);
                    metrics::asked(&receipt.region, is_answered.then(|| asked.elapsed()));
                }
                drop(sender.send(Event::Answered { receipt, answers }).await);
            });
        }
    }

    /// Passes the answers to a message on to the parts that have asked.
    pub(super) fn message_ended(
        &mut self,
        now: Time,
        receipt: &Receipt,
        answers: Vec<Option<Answer>>,
    ) {
        let answers = self.outbox.ended(receipt, answers);
        if let Some(sent_at) = receipt.timed_from.filter(|_| !answers.is_empty()) {
            self.campaign.answered(&receipt.region, now.since(sent_at));
        }
        for (requester, answer) in answers {
            self.handle_answer(now, receipt.region.clone(), requester, answer);
        }
    }
}
