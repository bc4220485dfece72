//! The shop in three regions under random faults, in virtual time.

#![cfg(target_os = "linux")]

use quorate::testing::Simulation;
use quorate_regions::prelude::*;
use quorate_regions::testing::{Faults, TestCluster};
use shop::cart::{CARTS, Stage};
use shop::provider::{Ledger, Provider, STEP};

quorate::testing::simulation_hooks!();

const CUSTOMERS: [&str; 3] = ["ann", "bob", "eve"];
const ORDERS: u64 = 4;

#[test]
fn each_order_is_billed_paid_and_shipped_once_under_all_faults() {
    Simulation::new().replays(0).run(async || {
        let (ledger, provider) = (Ledger::default(), Provider::at(String::new()));
        let requests = ledger.clone();
        let regions = [("east", 1), ("west", 1), ("south", 1)];
        let cluster = TestCluster::start(&regions, move |node| {
            let requests = requests.clone();
            // A simulation has no real sockets, so this function stands for the provider.
            shop::actors(node, provider.clone()).effect(STEP, async move |attempt, step| {
                let key = attempt.key().to_owned();
                requests.lock().expect("no holder panics").insert(key);
                Ok((step.order, true))
            })
        });
        let cluster = cluster.await?;
        let cart = async |customer| cluster.any_node().await.keyed(CARTS).get(customer);

        let faults = cluster.disturb(Faults::all());
        for order in 0..ORDERS {
            for customer in CUSTOMERS {
                // A browser repeats each request with the same id until it has an answer.
                let add = async || {
                    let cart = cart(customer).await;
                    let added = cart.add("tea".into()).once(format!("item {order}"));
                    added.await == Ok(Ok(1))
                };
                let check_out = async || {
                    let cart = cart(customer).await;
                    let ordered = cart.check_out(None).once(format!("order {order}"));
                    ordered.await == Ok(Ok(Some(order)))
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
