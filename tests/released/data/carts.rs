//! Stores one of the folders in `carts`: `carts DIR STEP [URL_FILE]`. The process ends without
//! leaving the cluster, as in a crash.

use std::error::Error;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use quorate_regions::config::ConfigBuilder;
use quorate_regions::{Cluster, Config};
use tokio::task::JoinSet;

#[path = "program.rs"]
pub mod program;

use program::{CARTS, Feed, IMPORTERS, INVOICES};

type Outcome<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

/// The number of keys `guest-N`. Each cart has one item, which is its key.
pub const GUESTS: usize = 640;
/// The child that has imported [`IMPORTED`] items.
pub const FEED: &str = "guests";
/// The position of that child.
pub const IMPORTED: u64 = 7;
/// The order that has got an invoice.
pub const ORDER: u64 = 99;

/// One region of three voters.
pub const ONE_REGION: [&str; 3] = ["r0"; 3];

/// Returns the configuration of a node. `regions` has the region of each node.
pub fn config(dir: &Path, regions: &[&str], node: usize) -> ConfigBuilder {
    let address = |node: usize| format!("127.77.0.{}:7400", node + 1);
    let mut config = Config::builder("stored")
        .node(regions[node], &format!("n{node}"))
        .set("node.listen", address(node))
        .set("node.data_dir", dir.join(format!("n{node}")));
    for region in regions {
        let own = (0..regions.len()).filter(|it| regions[*it] == *region);
        let (names, addresses): (Vec<_>, Vec<_>) =
            own.map(|it| (format!("n{it}"), address(it))).unzip();
        config = config
            .region(region, names.len() as u8, addresses)
            .set(&format!("regions.{region}.initial_voters"), names);
    }
    config
}

/// Returns the configuration of the only node of a cluster whose records are in a database.
pub fn with_database(dir: &Path, url_file: &Path) -> ConfigBuilder {
    config(dir, &["r0"], 0)
        .set("timings.lease_max", "4s")
        .set("postgres.url_file", url_file)
        .set("singletons.carts.store", "postgres")
        .set("singletons.importers.store", "postgres")
}

/// Starts these of three regions, with all actors.
async fn join_regions(dir: &Path, nodes: &[usize]) -> Vec<Cluster> {
    let join = |node: &usize| program::join(program::config(dir, 3, *node));
    JoinSet::from_iter(nodes.iter().map(join)).join_all().await
}

async fn store(cluster: &Cluster) -> Outcome {
    let patience = Duration::from_secs(120);
    let invoices = cluster.singleton(INVOICES);
    invoices.number(ORDER).timeout(patience).await??;
    let mut adding = JoinSet::new();
    for guest in 0..GUESTS {
        let key = format!("guest-{guest}");
        let cart = cluster.keyed(CARTS).get(&key);
        adding.spawn(async move { cart.add(&key).timeout(patience).await });
    }
    for added in adding.join_all().await {
        assert_eq!(added??, 1);
    }
    let url = "https://guests.example".to_owned();
    let importers = cluster.supervisor(IMPORTERS);
    let importer = importers.start(FEED, Feed { url }).await?;
    Ok(importer.import(IMPORTED).timeout(patience).await??)
}

/// Returns whether a cart is in the map of its shard, which has no times of saves.
async fn is_in_map(cluster: &Cluster, guest: usize) -> Outcome<bool> {
    let (carts, key) = (cluster.keyed(CARTS), format!("guest-{guest}"));
    let saved = carts.saved_nearby::<Vec<String>>(&key).await?;
    Ok(saved.ok_or("the cart is missing")?.saved_at == UNIX_EPOCH)
}

/// Stores the actors in a new cluster with the default settings.
async fn default(dir: &Path) -> Outcome<Vec<Cluster>> {
    let join = |node| program::join(config(dir, &ONE_REGION, node).build().unwrap());
    let nodes = JoinSet::from_iter((0..3).map(join)).join_all().await;
    store(&nodes[0]).await?;
    Ok(nodes)
}

/// Forms three regions that have no actors, and waits until they have changed their format.
async fn empty(dir: &Path) -> Outcome<Vec<Cluster>> {
    let join = |node| Cluster::builder(program::config(dir, 3, node)).join();
    let nodes = JoinSet::from_iter((0..3).map(join)).join_all().await;
    tokio::time::sleep(Duration::from_secs(10)).await;
    Ok(nodes.into_iter().collect::<Result<_, _>>()?)
}

/// Stores the actors while `r2` is down, so that their shards use maps.
async fn without_r2(dir: &Path) -> Outcome<Vec<Cluster>> {
    let nodes = join_regions(dir, &[0, 1]).await;
    store(&nodes[0]).await?;
    assert!(is_in_map(&nodes[0], 0).await?);
    Ok(nodes)
}

/// Starts all regions on their maps, and returns as soon as the first cart has left its map.
async fn importing(dir: &Path) -> Outcome<Vec<Cluster>> {
    let nodes = join_regions(dir, &[0, 1, 2]).await;
    for guest in (0..GUESTS).cycle() {
        if matches!(is_in_map(&nodes[0], guest).await, Ok(false)) {
            break;
        }
    }
    Ok(nodes)
}

async fn postgres(dir: &Path, url_file: &str) -> Outcome<Vec<Cluster>> {
    let node = program::join(with_database(dir, Path::new(url_file)).build()?).await;
    store(&node).await?;
    Ok(vec![node])
}

#[tokio::main]
async fn main() -> Outcome {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let _nodes = match arguments[..] {
        [dir, "default"] => default(Path::new(dir)).await?,
        [dir, "empty"] => empty(Path::new(dir)).await?,
        [dir, "without-r2"] => without_r2(Path::new(dir)).await?,
        [dir, "importing"] => importing(Path::new(dir)).await?,
        [dir, "postgres", url_file] => postgres(Path::new(dir), url_file).await?,
        _ => return Err("arguments: DIR default|empty|without-r2|importing|postgres".into()),
    };
    std::process::exit(0)
}
