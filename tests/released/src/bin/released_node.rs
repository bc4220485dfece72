//! One node of the program that stored the data of version 0.1: `released_node FILE`.
//!
//! It builds with that version too. Until SIGTERM, it checks all stored actors, adds to a cart of
//! its own, and prints the number of items in that cart. `released_node FILE store` stores the
//! actors first.

use std::time::Duration;

use quorate_regions::{Cluster, Config};
use tokio::signal::unix::{SignalKind, signal};

#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../../data/program.rs"]
mod program;

use program::{BUSY, CARTS, CUSTOMERS, FEEDS, Feed, IMPORTERS, INVOICES, ORDERS};

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;

const PATIENCE: Duration = Duration::from_mins(2);

#[tokio::main]
async fn main() -> Outcome {
    let mut arguments = std::env::args().skip(1);
    let config = Config::load(
        arguments
            .next()
            .ok_or("usage: released_node FILE [store]")?,
    )?;
    let own = config.node.name.to_string();
    let mut terminate = signal(SignalKind::terminate())?;
    let cluster = program::join(config).await;
    if arguments.next().is_some() {
        store(&cluster).await?;
    }
    loop {
        tokio::select! {
            _ = terminate.recv() => return Ok(cluster.leave().await?),
            round = round(&cluster, &own) => match round {
                Ok(items) => println!("{items}"),
                // A call may fail while its actor moves. A wrong answer is a panic.
                Err(error) => eprintln!("{own}: {error}"),
            }
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

async fn store(cluster: &Cluster) -> Outcome {
    for order in ORDERS {
        let invoices = cluster.singleton(INVOICES);
        invoices.number(order).timeout(PATIENCE).await??;
    }
    for customer in 0..CUSTOMERS {
        let cart = cluster.keyed(CARTS).get(&format!("customer-{customer}"));
        cart.add(format!("item-{customer}").as_str())
            .timeout(PATIENCE)
            .await??;
    }
    for feed in 0..FEEDS {
        let (importers, url) = (cluster.supervisor(IMPORTERS), url(feed));
        let importer = importers
            .start(&format!("feed-{feed}"), Feed { url })
            .await?;
        importer.import(10 * feed).timeout(PATIENCE).await??;
    }
    cluster
        .keyed(CARTS)
        .get(BUSY)
        .add("item")
        .timeout(PATIENCE)
        .await??;
    Ok(())
}

async fn round(cluster: &Cluster, own: &str) -> Outcome<u64> {
    if cluster.keyed(CARTS).get(BUSY).items().await?.is_empty() {
        return Err("the actors are not stored yet".into());
    }
    for (order, number) in ORDERS.into_iter().zip(1..) {
        assert_eq!(cluster.singleton(INVOICES).number(order).await??, number);
    }
    for customer in 0..CUSTOMERS {
        let cart = cluster.keyed(CARTS).get(&format!("customer-{customer}"));
        assert_eq!(cart.items().await?, [format!("item-{customer}")]);
    }
    for feed in 0..FEEDS {
        let importer = cluster.supervisor(IMPORTERS).get(&format!("feed-{feed}"));
        let (found, items) = importer.progress().await?;
        assert!(found == url(feed) && items >= 10 * feed, "{found}: {items}");
    }
    Ok(cluster.keyed(CARTS).get(own).add("item").await??)
}

fn url(feed: u64) -> String {
    format!("https://feed-{feed}.example")
}
