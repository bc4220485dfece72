//! The actor of `saved.rs`, once for each key in a cluster.

#[expect(dead_code, reason = "the cluster starts the actor")]
mod saved;

use quorate_regions::prelude::*;

use self::saved::Stock;

static STOCKS: Name<Stock> = Name::new("stocks");

pub async fn run() -> Result<u64, Box<dyn std::error::Error>> {
    let node = Cluster::builder(Config::load("regions.toml")?);
    let cluster = node.keyed(STOCKS, |_| Stock::spec()).join().await?;
    saved::call(cluster.keyed(STOCKS).get("tea")).await
}
