//! Makes numbered calls with `once` to actors that count them. A key that is lost or runs twice
//! shows in the reply to its repetition, or in the count of the next call.

use std::time::Instant;

use quorate::prelude::*;
use tokio::task::JoinSet;

use crate::common::PATIENCE;
use crate::program::{Cart, Invoices};
use crate::stored::accounts::Account;

/// More keys than an actor of the second release takes.
pub(crate) const MANY_KEYS: u64 = 1_010;
/// The new keys of a round. They have 250 bytes each, and so exceed 4 KiB.
const ROUND_KEYS: u64 = 17;

/// An actor that counts its calls. Only an account saves its replies.
pub(crate) enum Counted {
    Account(ActorRef<Account>),
    Cart(ActorRef<Cart>),
    Invoices(ActorRef<Invoices>),
}

/// An actor, and the keys that it has confirmed.
pub(crate) struct Counter {
    pub(crate) actor: Counted,
    /// The actor's count before the first key.
    base: u64,
    pub(crate) keys: u64,
}

/// Repeats all keys of each actor, and adds those of a round.
pub(crate) async fn round(counters: &mut Vec<Counter>) {
    let mut rounds = JoinSet::new();
    for (index, mut counter) in counters.drain(..).enumerate() {
        rounds.spawn(async move {
            counter.repeat_all().await;
            counter.add_up_to(counter.keys + ROUND_KEYS).await;
            (index, counter)
        });
    }
    let mut ended = rounds.join_all().await;
    ended.sort_by_key(|it| it.0);
    counters.extend(ended.into_iter().map(|it| it.1));
}

impl Counter {
    pub(crate) fn new(actor: Counted, base: u64) -> Self {
        Self {
            actor,
            base,
            keys: 0,
        }
    }

    /// Adds keys. A cart that has none yet may be on a node of the first release, which refuses.
    pub(crate) async fn add_up_to(&mut self, keys: u64) {
        for number in self.keys + 1..=keys {
            match (self.call(number).await, &self.actor) {
                (Err(CallError::UnknownMessage { .. }), Counted::Cart(_)) if number == 1 => return,
                // The reply to an earlier attempt was lost in a move.
                (Err(CallError::AlreadyHandled), Counted::Cart(_) | Counted::Invoices(_)) => {}
                (reply, _) => assert_eq!(reply, Ok(self.base + number), "the new key {number}"),
            }
            self.keys = number;
        }
    }

    pub(crate) async fn repeat_all(&self) {
        for number in 1..=self.keys {
            let expected = match self.actor {
                Counted::Account(_) => Ok(self.base + number),
                _ => Err(CallError::AlreadyHandled),
            };
            assert_eq!(self.call(number).await, expected, "the old key {number}");
        }
    }

    /// Repeats a call until it has an answer that no move or change of format explains.
    async fn call(&self, number: u64) -> Result<u64, CallError> {
        let (key, begun) = (format!("{number:0250}"), Instant::now());
        loop {
            let reply = match &self.actor {
                Counted::Account(it) => it.deposit(0).once(&key).await,
                Counted::Cart(it) => it.add("item").once(&key).await,
                Counted::Invoices(it) => it.number(1_000 + number).once(&key).await,
            };
            match reply {
                Ok(Ok(count)) => return Ok(count),
                Err(
                    error @ (CallError::AlreadyHandled
                    | CallError::UnknownMessage { .. }
                    | CallError::KeyReused),
                ) => return Err(error),
                _ => println!("the key {number} is tried again after {reply:?}"),
            }
            assert!(begun.elapsed() < PATIENCE, "the key {number}: {reply:?}");
            tokio::time::sleep(Duration::from_millis(250)).await;
        }
    }
}
