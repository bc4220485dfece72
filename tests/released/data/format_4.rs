//! Stores the folder `format_4`: `format_4 DIR`. The cluster has one node, which also runs an actor
//! with a `FileStore`. The process ends without leaving the cluster, as in a crash.
//!
//! Each receiver saves its first message and never confirms it. So all messages stay with their
//! senders, and the first of each sender must not run again.

use std::error::Error;
use std::ops::RangeInclusive;
use std::path::Path;

use quorate::durable::FileStore;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;

#[path = "ledgers.rs"]
pub mod ledgers;

use ledgers::{Ledger, find, ledger, padded};

type Outcome<T = ()> = Result<T, Box<dyn Error>>;

/// Each sender, its receiver, and the number of its lines. Only `small` has no rows.
pub const SENDERS: [(&str, &str, u64); 4] = [
    ("small", "office-1", 4),
    ("large", "from-large", 40),
    ("office-0", "from-office", 40),
    (FILE, "from-file", 40),
];
/// The sender with a `FileStore`, and the name of its file.
pub const FILE: &str = "file";
/// The line that each sender has removed from its table, with the idempotency key `strike`.
pub const STRUCK: u64 = 2;
/// A delay of confirmations that no process sees end.
pub const NEVER: Duration = Duration::from_hours(24);

/// So many saves give the node a snapshot of its log, and a `records.redb`.
const BUSY_SAVES: usize = 1_000;

/// Returns the configuration of the node.
pub fn config(dir: &Path) -> ConfigBuilder {
    let address = "127.77.12.1:7400";
    Config::builder("stored")
        .node("r0", "n0")
        .region("r0", 1, [address])
        .set("regions.r0.initial_voters", ["n0"])
        .set("node.listen", address)
        .set("node.data_dir", dir.join("n0"))
        .set("timings.lease_max", "4s")
}

/// The node, and its actor with a `FileStore`.
pub struct Node {
    /// The cluster of the node.
    pub cluster: Cluster,
    file: ActorRef<Ledger>,
}

impl Node {
    /// Starts the node. Its ledgers confirm each durable message after this delay.
    pub async fn start(dir: &Path, delay: Duration) -> Outcome<Self> {
        let node = Cluster::builder(config(dir).build()?);
        let cluster = ledgers::ledgers(node, delay).join().await?;
        let spec = ledger(delay).store(FileStore::new(dir.join(FILE)));
        let file = cluster.system().spawn(spec).await?;
        Ok(Self { cluster, file })
    }

    /// Returns a sender or a receiver.
    pub fn ledger(&self, name: &str) -> ActorRef<Ledger> {
        match name {
            FILE => self.file.clone(),
            _ => find(self.cluster.system(), name),
        }
    }

    async fn post(&self, from: &str, to: &str, numbers: RangeInclusive<u64>) -> Outcome {
        let sender = self.ledger(from);
        for number in numbers {
            assert_eq!(sender.post(to.into()).once(padded(number)).await??, number);
        }
        Ok(())
    }
}

#[tokio::main]
async fn main() -> Outcome {
    let dir = std::env::args().nth(1).ok_or("usage: format_4 DIR")?;
    std::fs::create_dir_all(&dir)?;
    let node = Node::start(Path::new(&dir), NEVER).await?;

    // The first half of the lines gets into `records.redb`, and the second half only into the log.
    for (from, to, lines) in SENDERS {
        node.post(from, to, 1..=lines / 2).await?;
    }
    for _ in 0..BUSY_SAVES {
        node.ledger("busy").strike(String::new(), 0).await??;
    }
    for (from, to, lines) in SENDERS {
        node.post(from, to, lines / 2 + 1..=lines).await?;
        let sender = node.ledger(from);
        sender.strike(to.into(), STRUCK).once("strike").await??;
    }
    std::process::exit(0)
}
