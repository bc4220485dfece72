//! Numbers without gaps and duplicates, while processes in three regions are killed one after the
//! other.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};

use quorate::prelude::*;
use quorate_regions::{Client, Cluster, Config};
use tests::PATIENCE;
use tests::test_process::TestProcess;
use tests::three_regions::{REGIONS, ThreeRegions};

const CONFIG_VAR: &str = "QUORATE_TEST_INVOICES_CONFIG";
/// How often a process is killed.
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

/// A node, when the parent test starts this program again. Does nothing otherwise.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_process() {
    let Ok(config) = std::env::var(CONFIG_VAR) else {
        return;
    };
    let config = Config::parse(&config, "test.toml").expect("the configuration is good");
    let builder = Cluster::builder(config).singleton(INVOICES, Invoices::spec());
    let cluster = builder
        .join()
        .await
        .unwrap_or_else(|error| panic!("{error}"));
    println!("\njoined");
    cluster.run().await.expect("the node leaves");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_number_is_given_out_once_while_nodes_are_killed() {
    let site = ThreeRegions::new(REGIONS.len());
    let start = |node| TestProcess::start(node_process, &[(CONFIG_VAR, &site.file(node))]);
    let joined = async |node: &mut TestProcess| while node.next_line().await != "joined" {};
    let mut nodes = [0, 1, 2].map(|region| Some(start(region)));
    for node in nodes.iter_mut().flatten() {
        joined(node).await;
    }
    let client = Client::connect(site.config(0)).await;
    let client = client.expect("a node answers");
    let invoices = client.singleton(INVOICES);

    // Two callers ask for each order until they have an answer.
    let orders = std::sync::Arc::new(AtomicU64::new(0));
    let caller = || {
        let (invoices, orders) = (invoices.clone(), std::sync::Arc::clone(&orders));
        tokio::spawn(async move {
            let mut numbers = BTreeSet::new();
            loop {
                let order = orders.fetch_add(1, Ordering::Relaxed);
                if order >= u64::MAX / 2 {
                    return numbers;
                }
                let number = loop {
                    if let Ok(Ok(number)) = invoices.number(order).timeout(PATIENCE / 10).await {
                        break number;
                    }
                };
                assert!(numbers.insert(number), "{number} was given out twice");
            }
        })
    };
    let callers = [caller(), caller()];
    for kill in 0..KILLS {
        let region = kill % REGIONS.len();
        tokio::time::sleep(Duration::from_secs(1)).await;
        let old = nodes[region].take().expect("it runs");
        old.kill().await;
        let mut new = start(region);
        joined(&mut new).await;
        nodes[region] = Some(new);
    }
    orders.store(u64::MAX / 2, Ordering::Relaxed);
    let [one, other] = callers;
    let (one, other) = tokio::join!(one, other);
    let (one, other) = (one.expect("no panic"), other.expect("no panic"));
    let all: BTreeSet<_> = one.union(&other).copied().collect();
    println!("{} numbers during {KILLS} kills", all.len());
    assert_eq!(all.len(), one.len() + other.len(), "no number twice");
    assert_eq!(
        all.last().copied(),
        Some(all.len() as u64),
        "no number is missing"
    );
}
