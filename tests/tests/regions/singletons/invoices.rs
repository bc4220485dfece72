//! Numbers without gaps and duplicates, while nodes in three regions are killed one after the
//! other.

use std::cell::Cell;
use std::collections::BTreeSet;

use quorate::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::three_regions::{ONE_NODE_EACH, REGIONS, TERM, until};
use tests::{PATIENCE, simulate};

use crate::cluster::config_file;

/// How often a node is killed.
const KILLS: usize = 24;

static INVOICES: Name<Invoices> = Name::new("invoices");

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
pub struct Invoices(Book);

#[actor]
impl Invoices {
    #[init]
    fn open(#[saved] book: Option<Book>) -> Self {
        Self(book.unwrap_or_default())
    }

    /// Returns the number of an order's invoice.
    pub async fn number(&mut self, order: u64, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        let Self(book) = self;
        if let Some((_, number)) = book.orders.iter().find(|(known, _)| *known == order) {
            return Ok(*number);
        }
        book.last += 1;
        book.orders.push((order, book.last));
        book.orders.drain(..book.orders.len().saturating_sub(100));
        cx.save(&self.0).await?;
        Ok(self.0.last)
    }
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
