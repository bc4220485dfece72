//! Stores the data of this folder: `program DIR REGIONS leave` or `program DIR REGIONS kill`, with
//! 1 or 3 regions of one node each.

use std::error::Error;
use std::path::Path;

use quorate::prelude::*;
use quorate_regions::{Cluster, ClusterSupervisor, Config};

/// Numbers invoices: a singleton.
pub static INVOICES: Name<Invoices> = Name::new("invoices");
/// The carts of customers: keyed actors.
pub static CARTS: Name<Cart> = Name::new("carts");
/// Imports of feeds: children of a cluster supervisor.
pub static IMPORTERS: Name<ClusterSupervisor<Importer, Feed>> = Name::new("importers");

/// The orders that get a number.
pub const ORDERS: [u64; 3] = [71, 72, 73];
/// The number of customers who have a cart with one item.
pub const CUSTOMERS: u64 = 20;
/// The number of feeds.
pub const FEEDS: u64 = 5;
/// How many items the first feed gets in a cluster of one region. Each is a log entry, and they are
/// enough for a snapshot. Three regions do without, as their files would become large.
pub const MORE_ITEMS: u64 = 1_100;
/// The customer whose cart is filled until the end of the process.
pub const BUSY: &str = "busy";
/// The least number of items in that cart.
pub const BUSY_ITEMS: u64 = 10;

/// The numbers that were given out.
#[message]
#[derive(Default)]
pub struct Book {
    last: u64,
    orders: Vec<(u64, u64)>,
}

/// Numbers the invoices of orders.
#[actor]
pub struct Invoices(#[autosaved] Book);

#[actor]
impl Invoices {
    /// Returns the number of an order, which gets one if it has none.
    pub fn number(&mut self, order: u64) -> Result<u64, SaveError> {
        let Self(book) = self;
        if let Some((_, number)) = book.orders.iter().find(|(known, _)| *known == order) {
            return Ok(*number);
        }
        book.last += 1;
        book.orders.push((order, book.last));
        Ok(self.0.last)
    }
}

/// The items of one customer.
#[actor]
pub struct Cart(#[autosaved] Vec<String>);

#[actor]
impl Cart {
    /// Adds an item and returns the number of items.
    pub fn add(&mut self, item: &str) -> Result<u64, SaveError> {
        self.0.push(item.to_owned());
        Ok(self.0.len() as u64)
    }

    /// Returns the items.
    pub fn items(&mut self) -> Vec<String> {
        self.0.clone()
    }
}

/// The arguments of an importer.
#[message]
#[derive(Clone)]
pub struct Feed {
    /// The address of the feed.
    pub url: String,
}

/// Imports one feed.
#[actor]
pub struct Importer {
    feed: Feed,
    #[autosaved]
    position: u64,
}

#[actor]
impl Importer {
    #[init]
    fn open(feed: Feed, #[autosaved] position: u64) -> Self {
        Self { feed, position }
    }

    /// Imports this many items.
    pub fn import(&mut self, items: u64) -> Result<(), SaveError> {
        self.position += items;
        Ok(())
    }

    /// Returns the URL of the feed, and the number of items that were imported.
    pub fn progress(&mut self) -> (String, u64) {
        (self.feed.url.clone(), self.position)
    }
}

/// Returns the address of a node. It is a part of the data.
fn address(node: usize) -> String {
    format!("127.77.0.{}:7400", node + 1)
}

/// Returns the configuration of a node. Each region has one node.
pub fn config(dir: &Path, regions: usize, node: usize) -> Config {
    let region = |region| {
        format!(
            "r{region} = {{ voters = 1, initial_voters = ['n{region}'], \
             discovery = {{ method = 'fixed', nodes = ['{}'] }} }}\n",
            address(region)
        )
    };
    let text = format!(
        "cluster.name = 'stored'\n\
         node = {{ name = 'n{node}', region = 'r{node}', listen = '{}', data_dir = '{}' }}\n\
         timings.lease_max = '4s'\n\
         [regions]\n{}",
        address(node),
        dir.join(format!("n{node}")).display(),
        (0..regions).map(region).collect::<String>(),
    );
    Config::parse(&text, "regions.toml").expect("the configuration is good")
}

/// Joins the cluster with all actors.
pub async fn join(config: Config) -> Cluster {
    let joined = Cluster::builder(config)
        .singleton(INVOICES, Invoices::spec())
        .keyed(CARTS, |_customer| Cart::spec())
        .supervisor(IMPORTERS, |_id, feed| Importer::spec(feed))
        .join()
        .await;
    joined.unwrap_or_else(|error| panic!("{error}"))
}

async fn store(cluster: &Cluster, more_items: u64) -> Result<(), Box<dyn Error>> {
    for order in ORDERS {
        cluster.singleton(INVOICES).number(order).await??;
    }
    for customer in 0..CUSTOMERS {
        let cart = cluster.keyed(CARTS).get(&format!("customer-{customer}"));
        cart.add(&format!("item-{customer}")).await??;
    }
    for feed in 0..FEEDS {
        let (id, url) = (
            format!("feed-{feed}"),
            format!("https://feed-{feed}.example"),
        );
        let importer = cluster
            .supervisor(IMPORTERS)
            .start(&id, Feed { url })
            .await?;
        importer.import(10 * feed).await??;
    }
    let importer = cluster.supervisor(IMPORTERS).get("feed-0");
    for _ in 0..more_items {
        importer.import(1).await??;
    }
    let cart = cluster.keyed(CARTS).get(BUSY);
    while cart.add("item").await?? < BUSY_ITEMS {}
    Ok(())
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [dir, regions, end] = &arguments[..] else {
        return Err("arguments: DIR REGIONS leave|kill".into());
    };
    let regions = regions.parse()?;
    let mut nodes = tokio::task::JoinSet::new();
    for node in 0..regions {
        nodes.spawn(join(config(Path::new(dir), regions, node)));
    }
    let nodes = nodes.join_all().await;
    let more_items = if nodes.len() == 1 { MORE_ITEMS } else { 0 };
    store(&nodes[0], more_items).await?;
    if end == "kill" {
        let cart = nodes[0].keyed(CARTS).get(BUSY);
        tokio::spawn(async move { while let Ok(Ok(_)) = cart.add("item").await {} });
        let pid = std::process::id().to_string();
        std::process::Command::new("sh")
            .args(["-c", "kill -9 $0", &pid])
            .status()?;
    }
    let mut leaving = tokio::task::JoinSet::new();
    for node in nodes {
        leaving.spawn(node.leave());
    }
    for left in leaving.join_all().await {
        left?;
    }
    Ok(())
}
