//! One node of a program for 0.1.3: `released_shop FILE NUMBER FIRST_ROUND`.
//!
//! It builds with that release too. Until SIGTERM, it works in rounds. In each, its own shops sell
//! further orders, wherever they run, and it waits until the orders of the earlier rounds are
//! settled and in the index. Then it prints the number of the round, and the names of the nodes
//! that hold shards or singletons. The journals of the effects are beside `FILE`.
//!
//! A call may fail while its actor moves; the round is then repeated. A wrong answer is a panic.

use std::collections::BTreeSet;
use std::error::Error;
use std::path::Path;

use quorate_regions::prelude::*;
use tokio::signal::unix::{SignalKind, signal};
use tokio::time::sleep;

#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../../data/shops.rs"]
mod shops;

use shops::{BY_SOLD, Outside, SHOPS, STALLS, find};

type Outcome<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

/// The number of keyed actors of each node. They are spread over all nodes.
const KEYS: usize = 3;
/// The orders of each shop in a round.
const ORDERS: u64 = 3;
/// The time of each effect. It outlasts the sales of a round, so effects wait when an actor moves.
const DELAY: Duration = Duration::from_secs(1);
/// The pause before something is tried again.
const PAUSE: Duration = Duration::from_millis(250);

#[tokio::main]
async fn main() -> Outcome {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [file, own, round] = &arguments[..] else {
        return Err("usage: released_shop FILE NUMBER FIRST_ROUND".into());
    };
    let (own, first_round) = (own.parse()?, round.parse()?);
    let mut terminate = signal(SignalKind::terminate())?;
    let outside = Outside::new(Path::new(file).parent().ok_or("FILE is no file")?, DELAY);
    let node = Cluster::builder(Config::load(file)?);
    let cluster = shops::shops(node, &outside, |_| {}).join().await?;
    tokio::select! {
        _ = terminate.recv() => {}
        () = work(&cluster, &outside, own, first_round) => {}
    }
    Ok(cluster.leave().await?)
}

async fn work(cluster: &Cluster, outside: &Outside, own: usize, first_round: u64) {
    for round in first_round.. {
        while let Err(error) = use_shops(cluster.system(), outside, own, round).await {
            eprintln!("n{own}, round {round}: {error}");
            sleep(PAUSE).await;
        }
        let status = cluster.status().await;
        let resources = status.into_iter().flat_map(|it| it.singletons);
        let holders = resources.filter_map(|it| Some(it.holder?.node?.to_string()));
        let holders = Vec::from_iter(BTreeSet::from_iter(holders));
        println!("{round} {}", holders.join(" "));
    }
}

/// Plays one round with the singleton and the keyed actors of this node.
async fn use_shops(system: &System, outside: &Outside, own: usize, round: u64) -> Outcome {
    let keys = Vec::from_iter((0..KEYS).map(|key| format!("n{own}-{key}")));
    let names = || {
        keys.iter()
            .map(String::as_str)
            .chain([STALLS[own].as_str()])
    };
    let earlier = (round - 1) * ORDERS;
    for name in names() {
        for number in earlier + 1..=earlier + ORDERS {
            let sold = find(system, name).sell(name.into(), number).await??;
            assert!(sold >= number, "{name} has lost the order {}", sold + 1);
        }
    }
    for name in names() {
        while !outside.is_settled(&find(system, name).report().await??, earlier) {
            sleep(PAUSE).await;
        }
    }
    while !are_indexed(system, &keys, earlier).await? {
        sleep(PAUSE).await;
    }
    Ok(())
}

/// Returns whether each key has exactly one row, with the orders of this round and the answers of
/// the earlier ones.
async fn are_indexed(system: &System, keys: &[String], earlier: u64) -> Outcome<bool> {
    let rows = system.keyed(SHOPS).index(BY_SOLD).await?;
    Ok(keys.iter().all(|key| {
        let own = Vec::from_iter(rows.iter().filter(|it| it.actor == *key));
        matches!(own[..], [row] if row.key >= earlier + ORDERS && row.value >= earlier)
    }))
}
