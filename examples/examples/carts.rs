//! One actor for each key: the carts of a shop's customers. In a cluster of many nodes they are
//! spread over all of them. `cargo run --example carts`.

use quorate::prelude::*;
use quorate_regions::{Cluster, Config};

static CARTS: Name<Cart> = Name::new("carts");

/// The saved state of a cart.
#[message]
#[derive(Default)]
struct Contents {
    items: Vec<String>,
}

/// The cart of one customer. Its items outlive it, and the node on which it runs.
#[actor]
struct Cart(#[autosaved] Contents);

#[actor]
impl Cart {
    /// Adds an item and returns the number of items. The reply waits until most regions have it.
    pub fn add(&mut self, item: &str) -> u64 {
        self.0.items.push(item.to_owned());
        self.0.items.len() as u64
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let data_dir = tempfile::tempdir()?;
    let text = format!(
        "cluster.name = 'shop'
         node = {{ name = 'n1', region = 'home', listen = '127.0.0.1:7401', data_dir = '{}' }}
         [regions.home]
         voters = 1
         initial_voters = ['n1']
         discovery = {{ method = 'fixed', nodes = ['127.0.0.1:7401'] }}",
        data_dir.path().display()
    );
    let builder = Cluster::builder(Config::parse(&text, "regions.toml")?);
    let cluster = builder
        .keyed(CARTS, |_customer| Cart::spec())
        .join()
        .await?;
    for (customer, item) in [("ann", "tea"), ("ben", "milk"), ("ann", "cups")] {
        let cart = cluster.keyed(CARTS).get(customer); // started by its first call
        println!("{customer} has {} items", cart.add(item).await?);
    }
    cluster.leave().await?;
    Ok(())
}
