//! Stores the folder `format_5`: `format_5 DIR`. The cluster has a voter, and a node without
//! records that changes the region to format 5. The process also runs an actor with a `FileStore`.
//!
//! An outage keeps effects and answers waiting. The process ends as in a crash, between the
//! confirmation of its last save and the update of the indexes.

use std::collections::BTreeSet;
use std::error::Error;
use std::ops::RangeInclusive;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate::durable::FileStore;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;

#[path = "shops.rs"]
pub mod shops;

use shops::{BY_SOLD, Books, Outside, SHOPS, STALLS, Shop, find, local_system};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

/// The shops of the cluster that have waiting effects and answers, with their numbers of orders.
pub const WAITING: [(&str, u64); 3] = [("small", 6), ("large", 12), ("stall-0", 6)];
/// The shop with a `FileStore`, which has waiting effects and answers too.
pub const FILE: (&str, u64) = ("file", 12);
/// The orders of each shop that were settled before the outage.
pub const SETTLED: u64 = 3;
/// A shop that has only its settled orders.
pub const IDLE: &str = "idle";
/// A shop that has only its settled orders, and whose last save is not in the indexes.
pub const PENDING: &str = "pending";
/// The name that the last save has given that shop.
pub const RENAMED: &str = "new";

/// So many saves give the voter a snapshot of its log, and a `records.redb`.
const BUSY_SAVES: usize = 1_000;

/// Returns the configuration of the voter `n0`, or of the node `n1`, which has no records.
pub fn config(dir: &Path, number: usize) -> ConfigBuilder {
    let address = |node: usize| format!("127.77.13.{}:7400", node + 1);
    let mut config = Config::builder("stored")
        .node("r0", &format!("n{number}"))
        .region("r0", 1, [address(0)])
        .set("regions.r0.initial_voters", ["n0"])
        .set("node.listen", address(number))
        .set("node.data_dir", dir.join(format!("n{number}")))
        // A node that has crashed waits for its old leases, so short leases keep the tests fast.
        .set("timings.lease", "2s")
        .set("timings.lease_max", "2s")
        .set("timings.stop_budget", "200ms")
        .set("timings.heartbeat", "100ms")
        .set("timings.election_min", "300ms")
        .set("timings.election_max", "450ms");
    // On a busy machine such a lease may end, which must not abort the tests.
    for name in STALLS.into_iter().chain([SHOPS]) {
        config = config.set(&format!("singletons.{}.overrun", name.as_str()), "alarm");
    }
    match number {
        0 => config,
        // With the weight 0, no actor moves when this node joins.
        _ => config.set("node.records", false).set("node.weight", 0),
    }
}

/// Starts a node. `on_rows` sees each state whose rows are computed.
pub async fn join(
    dir: &Path,
    number: usize,
    outside: &Arc<Outside>,
    on_rows: fn(&Books),
) -> Outcome<Cluster> {
    let node = Cluster::builder(config(dir, number).build()?);
    Ok(shops::shops(node, outside, on_rows).join().await?)
}

/// Returns the format that the region of a node writes.
pub async fn format(node: &Cluster) -> Option<u16> {
    let status = node.status().await.into_iter().next()?;
    status.format?.to_string().parse().ok()
}

/// Starts the shop with a `FileStore`, and returns it with its system.
pub async fn open_file(dir: &Path, outside: &Arc<Outside>) -> Outcome<(System, ActorRef<Shop>)> {
    let system = local_system(outside);
    let spec = Shop::spec(outside.clone()).store(FileStore::new(dir.join(FILE.0)));
    let shop = system.spawn(spec).await?;
    Ok((system, shop))
}

/// Ends the process when the indexes are about to show the last save. The rows of a state are
/// computed once for its save, and again for the update that follows the confirmation.
fn exit_before_update(books: &Books) {
    static IS_SAVED: AtomicBool = AtomicBool::new(false);
    if books.name == RENAMED && IS_SAVED.swap(true, Ordering::Relaxed) {
        std::process::exit(0)
    }
}

async fn sell(shop: &ActorRef<Shop>, name: &str, numbers: RangeInclusive<u64>) -> Outcome {
    for number in numbers {
        assert_eq!(shop.sell(name.into(), number).await??, number);
    }
    Ok(())
}

async fn until(condition: impl AsyncFn() -> Outcome<bool>) -> Outcome {
    while !condition().await? {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

#[tokio::main]
async fn main() -> Outcome {
    let dir = std::env::args().nth(1).ok_or("usage: format_5 DIR")?;
    let dir = Path::new(&dir);
    let outside = Outside::new(dir, Duration::ZERO);
    let voter = join(dir, 0, &outside, exit_before_update).await?;
    assert_eq!(format(&voter).await, Some(4));
    let _thin = join(dir, 1, &outside, exit_before_update).await?;
    until(async || Ok(format(&voter).await == Some(5))).await?;
    let (_system, file) = open_file(dir, &outside).await?;
    let shop = |name: &str| match name == FILE.0 {
        true => file.clone(),
        false => find(voter.system(), name),
    };
    let waiting = || WAITING.into_iter().chain([FILE]);

    for name in waiting().map(|it| it.0).chain([IDLE, PENDING]) {
        sell(&shop(name), name, 1..=SETTLED).await?;
        until(async || Ok(outside.is_settled(&shop(name).report().await??, SETTLED))).await?;
    }
    // The first half of the orders gets into `records.redb`, and the second half only into the log.
    outside.set_outage(true);
    for (name, orders) in waiting() {
        sell(&shop(name), name, SETTLED + 1..=orders / 2 + 1).await?;
    }
    for _ in 0..BUSY_SAVES {
        shop("busy").rename(String::new()).await??;
    }
    for (name, orders) in waiting() {
        sell(&shop(name), name, orders / 2 + 2..=orders).await?;
    }
    // An answer that is refused for the second time is saved, with the count of its failures.
    for (name, orders) in waiting() {
        let refused = || outside.journal(name, "refused").into_iter();
        let again = || BTreeSet::from_iter(refused().filter(|it| it.0 > 1).map(|it| it.1));
        until(async || Ok(again().len() as u64 == (orders - SETTLED) / 3 * 2)).await?;
    }
    let rows = voter.keyed(SHOPS).index(BY_SOLD).await?;
    let sold = Vec::from_iter(rows.iter().map(|it| it.key));
    assert_eq!(sold, [0, SETTLED, SETTLED, WAITING[0].1, WAITING[1].1]);

    shop(PENDING).rename(RENAMED.into()).await??;
    std::future::pending().await
}
