//! Opens data of format 1, in which each shard is a map, and finds everything.

use std::path::Path;
use std::time::Duration;

use quorate::CallError;
use quorate_regions::Cluster;
use tokio::task::JoinSet;

use crate::common::PATIENCE;
use crate::files::{copy_all, lock};
use crate::stored::format_2::program::{
    self, BUSY, BUSY_ITEMS, CARTS, CUSTOMERS, FEEDS, IMPORTERS, INVOICES, MORE_ITEMS, ORDERS,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_region_that_was_left_opens() {
    opens("one_region_left", 1, 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_region_that_was_killed_opens() {
    opens("one_region_killed", 1, 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_regions_that_were_left_open() {
    opens("three_regions_left", 3, 3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_regions_that_were_killed_open() {
    opens("three_regions_killed", 3, 3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_regions_open_while_one_stays_down() {
    opens("three_regions_killed", 3, 2).await;
}

/// Starts the first nodes of a copied folder, and looks at all actors.
async fn opens(folder: &str, regions: usize, running: usize) {
    let lock = lock("data");

    let dir = tempfile::tempdir().expect("a directory");
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("data");
    copy_all(&data.join(folder), dir.path()).expect("the data are copied");
    let mut joining = JoinSet::new();
    for node in 0..running {
        let config = program::config(dir.path(), regions, node);
        joining.spawn(program::join(config));
    }
    let joined = tokio::time::timeout(PATIENCE, joining.join_all()).await;
    let nodes = joined.expect("the nodes join in time");

    // Ask from the last node, so that some answers come from other regions.
    let cluster = nodes.last().expect("a node");
    invoices(cluster).await;
    carts(cluster).await;
    importers(cluster, if regions == 1 { MORE_ITEMS } else { 0 }).await;
    drop((nodes, lock));
}

async fn invoices(cluster: &Cluster) {
    let invoices = cluster.singleton(INVOICES);
    let number = async |order| {
        let number = answer(async || invoices.number(order).timeout(PATIENCE).await).await;
        number.expect("the number is saved")
    };
    for (order, expected) in ORDERS.into_iter().zip(1..) {
        assert_eq!(number(order).await, expected, "the number of order {order}");
    }
    assert_eq!(number(1).await, ORDERS.len() as u64 + 1, "a new order");
}

async fn carts(cluster: &Cluster) {
    let items = async |customer: &str| {
        let cart = cluster.keyed(CARTS).get(customer);
        answer(async || cart.items().timeout(PATIENCE).await).await
    };
    for customer in 0..CUSTOMERS {
        let found = items(&format!("customer-{customer}")).await;
        assert_eq!(found, [format!("item-{customer}")]);
    }
    let busy = items(BUSY).await;
    assert!(busy.len() as u64 >= BUSY_ITEMS, "{busy:?}");
    assert!(busy.iter().all(|item| item == "item"), "{busy:?}");
    assert_eq!(items("nobody").await, [""; 0]);
}

async fn importers(cluster: &Cluster, more_items: u64) {
    let importers = cluster.supervisor(IMPORTERS);
    let children = answer(async || importers.children().await).await;
    let ids: Vec<_> = children.into_iter().map(|child| child.id).collect();
    let expected: Vec<_> = (0..FEEDS).map(|feed| format!("feed-{feed}")).collect();
    assert_eq!(ids, expected);
    for (feed, id) in (0..FEEDS).zip(ids) {
        let importer = importers.get(&id);
        let progress = answer(async || importer.progress().timeout(PATIENCE).await).await;
        let items = if feed == 0 { more_items } else { 10 * feed };
        assert_eq!(progress, (format!("https://feed-{feed}.example"), items));
    }
}

/// Repeats a question until it is answered. While the nodes start, an actor can move.
async fn answer<T>(question: impl AsyncFn() -> Result<T, CallError>) -> T {
    let mut last = None;
    let answered = async {
        loop {
            match question().await {
                Ok(answer) => return answer,
                Err(error) => last = Some(error),
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let answered = tokio::time::timeout(PATIENCE, answered).await;
    answered.unwrap_or_else(|_| panic!("no answer in time: {last:?}"))
}
