//! The part of a node in the mode `streams`: sends and reads items, and runs subscribers.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use quorate::prelude::*;
use quorate::streams::{ReplyStream, StreamSender, Subscription};
use serde::{Deserialize, Serialize};

use super::Outcome;
use super::protocol::{OrderId, Reply, Report, Sample};
use crate::testbed::clock::now_ns;
use crate::testbed::protocol::Output;
use crate::testbed::stdio::Reports;

/// The items of a stream, which come in bursts with a pause after each.
#[message]
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Flow {
    pub(super) bursts: u64,
    pub(super) burst_items: u64,
    pub(super) item_bytes: u64,
    pub(super) pause_ms: u64,
}

/// An item of a stream, or an event.
#[message]
#[derive(Clone)]
pub(super) struct Item {
    /// Counts from 1.
    pub(super) number: u64,
    /// The time at which the item's burst, or the event's save, began.
    pub(super) start_ns: u64,
    /// The payload of an item, or the name of the node that has published an event.
    pub(super) text: String,
}

impl Flow {
    pub(super) async fn send(self, sender: StreamSender<Item>) {
        for burst in 0..self.bursts {
            let start_ns = now_ns();
            for index in 1..=self.burst_items {
                let item = Item {
                    number: burst * self.burst_items + index,
                    start_ns,
                    text: "x".repeat(self.item_bytes as usize),
                };
                if sender.send(item).await.is_err() {
                    return;
                }
            }
            if self.pause_ms > 0 {
                tokio::time::sleep(Duration::from_millis(self.pause_ms)).await;
            }
        }
        sender.finish();
    }

    /// Checks all items, and returns a sample for the last item of each burst.
    pub(super) async fn read(self, mut items: ReplyStream<Item>) -> Outcome<Vec<Sample>> {
        let mut samples = Vec::new();
        for number in 1..=self.bursts * self.burst_items {
            let item = items.next().await.ok_or("the stream has ended early")??;
            item.check(number)?;
            if number.is_multiple_of(self.burst_items) {
                samples.push(item.sample(Reply::default()));
            }
        }
        Ok(samples)
    }
}

impl Item {
    fn check(&self, expected: u64) -> Outcome {
        if self.number != expected {
            return Err(format!("item {} came in place of item {expected}", self.number).into());
        }
        Ok(())
    }

    fn sample(&self, reply: Reply) -> Sample {
        Sample {
            index: self.number,
            start_ns: self.start_ns,
            end_ns: now_ns(),
            reply: Ok(reply),
        }
    }
}

/// The subscribers of one node. The last subscriber that gets an event reports a sample.
pub(super) struct Subscribers {
    pub(super) order: OrderId,
    pub(super) count: usize,
    pub(super) reports: Reports<Report>,
    /// The number of subscribers that have each event.
    pub(super) reached: Mutex<BTreeMap<u64, usize>>,
}

impl Subscribers {
    /// Runs one subscriber for as long as the node lives. A gap or a double fails the run.
    pub(super) async fn follow(self: Arc<Self>, mut events: Subscription<Item>) {
        let mut number = 1;
        let error = loop {
            match self.read(&mut events, number).await {
                Ok(()) => number += 1,
                Err(error) => break error.to_string(),
            }
        };
        drop(self.reports.send(Output::Failed(error)).await);
    }

    async fn read(&self, events: &mut Subscription<Item>, number: u64) -> Outcome {
        let (_, event) = events.next().await.ok_or("a subscription has ended")??;
        event.check(number)?;
        if self.count_arrival(number) == self.count {
            let sample = event.sample(Reply {
                node: event.text.clone(),
                ..Reply::default()
            });
            let report = Report::Samples(self.order, vec![sample]);
            self.reports.send(Output::Report(report)).await?;
        }
        Ok(())
    }

    fn count_arrival(&self, number: u64) -> usize {
        let mut reached = self.reached.lock().expect("no subscriber panics");
        *reached.entry(number).and_modify(|it| *it += 1).or_insert(1)
    }
}
