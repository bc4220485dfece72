//! Numbers without gaps and duplicates, while a singleton moves, and while nodes in
//! three regions are killed one after the other.

use std::cell::Cell;
use std::collections::BTreeSet;

use quorate::prelude::*;
use quorate_regions::operating::HandOffTarget;
use quorate_regions::testing::TestCluster;
use tests::three_regions::{ONE_NODE_EACH, REGIONS, TERM, until};
use tests::{PATIENCE, simulate};

use crate::cluster::config_file;

/// How often a node is killed.
const KILLS: usize = tests::round_count(24) as usize;

pub(crate) static INVOICES: Name<Invoices> = Name::new("invoices");

/// The saved part of [`Invoices`].
#[message]
#[derive(Default)]
pub struct Book {
    last: u64,
    /// The latest orders with their numbers.
    orders: Vec<(u64, u64)>,
}

/// Numbers invoices.
#[actor]
pub struct Invoices(#[autosaved] Book);

#[actor]
impl Invoices {
    /// Returns the number of an order's invoice.
    pub fn number(&mut self, order: u64) -> Result<u64, SaveError> {
        let Self(book) = self;
        if let Some((_, number)) = book.orders.iter().find(|(known, _)| *known == order) {
            return Ok(*number);
        }
        book.last += 1;
        book.orders.push((order, book.last));
        book.orders.drain(..book.orders.len().saturating_sub(100));
        Ok(self.0.last)
    }
}

pub(crate) async fn number(invoices: &ActorRef<Invoices>, order: u64) -> u64 {
    let answer = async || invoices.number(order).await.ok()?.ok();
    until("the number of an order", answer).await
}

#[test]
fn a_singleton_goes_on_from_its_saved_state_on_every_node() {
    simulate(async || {
        let cluster = TestCluster::start(&ONE_NODE_EACH, |node| {
            node.singleton(INVOICES, Invoices::spec())
        });
        let cluster = cluster.await.expect("it starts");
        cluster.settle().await.expect("it settles");
        let south = cluster.node("south", 0).cluster();
        let invoices = south.singleton(INVOICES);
        let mut order = 0;
        // Each order has its own number, and no number is missing.
        let mut enter = async |count| {
            for _ in 0..count {
                order += 1;
                assert_eq!(number(&invoices, order).await, order);
            }
        };

        enter(25).await;
        for region in ["west", "south", "east"] {
            let target = HandOffTarget::Region(region.parse().expect("a name"));
            let holder = south.status().await.expect("it runs").singletons[0]
                .holder
                .clone();
            if holder.is_none_or(|holder| holder.region.is_none_or(|own| own.as_str() != region)) {
                south.hand_off("invoices", target).await.expect("it moves");
            }
            enter(5).await;
        }
        cluster.kill("east").await;
        enter(5).await;
        assert_eq!(number(&invoices, 1).await, 1, "the first order is known");
    });
}

#[test]
fn every_number_is_given_out_once_while_nodes_are_killed() {
    simulate(async || {
        let site = TestCluster::start_with(
            &ONE_NODE_EACH,
            |it| it.set("timings.lease_max", TERM),
            |node| node.singleton(INVOICES, Invoices::spec()),
        );
        let site = site.await.expect("it starts");
        // With a distance, each kill still meets a save, and far fewer saves fill the time.
        for (a, b) in [("east", "south"), ("east", "west"), ("south", "west")] {
            site.set_round_trip(a, b, Duration::from_millis(80));
        }
        let client = config_file::connect(site.node("east", 0)).await;
        let client = client.expect("a node answers");
        let invoices = client.singleton(INVOICES);

        // Two callers ask for each order until they have an answer.
        let (orders, is_over) = (Cell::new(0_u64), Cell::new(false));
        let caller = async || {
            let mut numbers = BTreeSet::new();
            while !is_over.get() {
                let order = orders.replace(orders.get() + 1);
                let number = until("the number of an order", async || {
                    let answer = invoices.number(order).timeout(PATIENCE / 10).await;
                    answer.ok()?.ok()
                })
                .await;
                assert!(numbers.insert(number), "{number} was given out twice");
            }
            numbers
        };
        let kills = async {
            for region in REGIONS.into_iter().cycle().take(KILLS) {
                tokio::time::sleep(Duration::from_secs(1)).await;
                site.kill(region).await;
                site.restart(region).await.expect("it joins");
            }
            is_over.set(true);
        };
        let (one, other, ()) = tokio::join!(caller(), caller(), kills);
        let all: BTreeSet<_> = one.union(&other).copied().collect();
        println!("{} numbers during {KILLS} kills", all.len());
        assert_eq!(all.len(), one.len() + other.len(), "no number twice");
        assert_eq!(
            all.last().copied(),
            Some(all.len() as u64),
            "no number is missing"
        );
    });
}
