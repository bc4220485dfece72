//! A singleton whose state is in the regions: it goes on from there on other nodes.

use std::collections::BTreeMap;

use quorate::prelude::*;
use quorate_regions::HandOffTarget;
use quorate_regions::testing::TestCluster;
use tests::simulate;
use tests::three_regions::{ONE_NODE_EACH, until};

pub(crate) static INVOICES: Name<Invoices> = Name::new("invoices");

/// The saved part of [`Invoices`].
#[message]
#[derive(Clone, Debug, Default)]
pub struct Book {
    last: u64,
    /// The orders that have a number.
    orders: Vec<(u64, u64)>,
}

/// Numbers invoices without gaps and duplicates.
#[actor]
pub struct Invoices {
    book: Book,
}

#[actor]
impl Invoices {
    #[init]
    fn open(#[saved] book: Option<Book>) -> Self {
        let book = book.unwrap_or_default();
        Self { book }
    }

    /// Returns the number of an order's invoice.
    pub async fn number(&mut self, order: u64, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        if let Some((_, number)) = self.book.orders.iter().find(|(known, _)| *known == order) {
            return Ok(*number);
        }
        self.book.last += 1;
        self.book.orders.push((order, self.book.last));
        cx.save(&self.book).await?;
        Ok(self.book.last)
    }

    /// Ends this instance with a panic.
    pub fn crash(&mut self) {
        panic!("as asked");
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
        let mut numbers = BTreeMap::new();
        let mut order = 0;
        let mut enter = async |count| {
            for _ in 0..count {
                order += 1;
                numbers.insert(number(&invoices, order).await, order);
            }
        };

        enter(20).await;
        assert!(invoices.crash().await.is_err());
        enter(5).await;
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

        // Each order has its own number, and no number is missing.
        assert_eq!(numbers.len() as u64, order);
        assert_eq!(numbers.keys().copied().max(), Some(order));
        assert_eq!(
            number(&invoices, 1).await,
            1,
            "it still knows the first order"
        );
    });
}
