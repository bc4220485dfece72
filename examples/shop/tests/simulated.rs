//! The shop in three regions, in virtual time.

#![cfg(target_os = "linux")]

use quorate::testing::Simulation;
use quorate_regions::prelude::*;
use quorate_regions::testing::{Faults, TestCluster, TestClusterError};
use shop::cart::{ABANDONED_AFTER, CARTS, Stage};
use shop::importer::IMPORTERS;
use shop::product::PRODUCTS;
use shop::provider::{Ledger, Provider, STEP};

quorate::testing::simulation_hooks!();

const CUSTOMERS: [&str; 3] = ["ann", "bob", "eve"];
const ORDERS: u64 = 4;
const PATIENCE: Duration = Duration::from_mins(2);

async fn start(ledger: Ledger) -> Result<TestCluster, TestClusterError> {
    let provider = Provider::at(String::new());
    TestCluster::start(&[("east", 1), ("west", 1), ("south", 1)], move |node| {
        let ledger = ledger.clone();
        // A simulation has no real sockets, so this function stands for the provider.
        shop::actors(node, provider.clone()).effect(STEP, async move |attempt, step| {
            let key = attempt.key().to_owned();
            ledger.lock().expect("no holder panics").insert(key);
            Ok((step.order, true))
        })
    })
    .await
}

#[test]
fn each_order_is_billed_paid_and_shipped_once_under_all_faults() {
    Simulation::new().replays(0).run(async || {
        let ledger = Ledger::default();
        let cluster = start(ledger.clone()).await?;
        let cart = async |customer| cluster.any_node().await.keyed(CARTS).get(customer);

        let faults = cluster.disturb(Faults::all());
        for order in 0..ORDERS {
            for customer in CUSTOMERS {
                // A browser repeats each request with the same id until it has an answer.
                let add = async || {
                    let cart = cart(customer).await;
                    let added = cart.add("tea".into()).once(format!("item {order}"));
                    added.await == Ok(1)
                };
                let check_out = async || {
                    let cart = cart(customer).await;
                    let ordered = cart.check_out(None).once(format!("order {order}"));
                    ordered.await == Ok(Some(order))
                };
                cluster.until(add).await?;
                cluster.until(check_out).await?;
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        }
        faults.end().await?;

        let mut invoices = Vec::new();
        for customer in CUSTOMERS {
            let are_done = async || {
                let Ok(contents) = cart(customer).await.contents().await else {
                    return false;
                };
                let mut orders = contents.orders.iter();
                let are_done =
                    orders.all(|it| it.stage == Some(Stage::Shipped) && it.invoice.is_some());
                if are_done {
                    invoices.extend(contents.orders.iter().filter_map(|it| it.invoice));
                }
                are_done
            };
            cluster.until(are_done).await?;
        }
        invoices.sort_unstable();
        assert_eq!(invoices, Vec::from_iter(1..=3 * ORDERS));
        let requests = ledger.lock().expect("no holder panics").len() as u64;
        assert_eq!(
            requests,
            2 * 3 * ORDERS,
            "one payment and one shipment each"
        );
        Ok(())
    });
}

#[test]
fn old_orders_move_to_the_archive_with_their_invoices() {
    Simulation::new().replays(0).run(async || {
        let cluster = start(Ledger::default()).await?;
        let cart = cluster.node("east", 0).keyed(CARTS).get("eve");
        for order in 0..25 {
            let added = cart.add(format!("tea {order}")).once(format!("a{order}"));
            added.timeout(PATIENCE).await?;
            let ordered = cart.check_out(None).once(format!("b{order}"));
            assert_eq!(ordered.timeout(PATIENCE).await?, Some(order));
        }
        let is_done =
            async || matches!(cart.archived(4).await, Ok(Ok(Some(it))) if it.invoice == Some(5));
        Ok(cluster.until(is_done).await?)
    });
}

#[test]
fn an_abandoned_cart_is_emptied() {
    Simulation::new().replays(0).run(async || {
        let cluster = start(Ledger::default()).await?;
        let cart = cluster.node("east", 0).keyed(CARTS).get("bob");
        cart.add("tea".into()).once("a").timeout(PATIENCE).await?;
        cluster.pass(2 * ABANDONED_AFTER).await;
        let is_done = async || cart.contents().await.is_ok_and(|it| it.items.is_empty());
        Ok(cluster.until(is_done).await?)
    });
}

#[test]
fn an_import_outlives_a_region() {
    Simulation::new().replays(0).run(async || {
        let cluster = start(Ledger::default()).await?;
        cluster.settle().await?;
        let west = cluster.node("west", 0);
        let prices = (1..=50).map(|it| (format!("tea {it}"), it)).collect();
        west.supervisor(IMPORTERS).start("teas", prices).await?;
        cluster.kill("east").await;
        let last = west.keyed(PRODUCTS).get("tea 50");
        let is_done = async || last.price().await == Ok(Some(50));
        Ok(cluster.until(is_done).await?)
    });
}
