//! One node of a program for 0.1.2: `released_ledger FILE NUMBER FIRST_ROUND`.
//!
//! It builds with that release too. Until SIGTERM, it works in rounds. In each, it checks the
//! tables of its own ledgers, wherever they run, and has them post further lines. Then it prints
//! the number of the round, and the names of the nodes that hold shards or singletons.
//!
//! A call may fail while its actor moves; the round is then repeated. A wrong answer is a panic.

use std::collections::BTreeSet;
use std::error::Error;

use quorate_regions::prelude::*;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinSet;
use tokio::time::sleep;

#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../../data/ledgers.rs"]
mod ledgers;

use ledgers::{Line, OFFICES, find, line, padded};

type Outcome<T = ()> = Result<T, Box<dyn Error + Send + Sync>>;

/// The number of keyed actors of each node. They are spread over all nodes.
const KEYS: usize = 3;
/// The lines of each ledger in a round. After three rounds, tables and idempotency keys have rows.
const LINES: u64 = 6;
/// The delay of each confirmation, so that durable messages are under way when an actor moves.
const DELAY: Duration = Duration::from_millis(100);
/// The pause before something is tried again.
const PAUSE: Duration = Duration::from_millis(250);

#[tokio::main]
async fn main() -> Outcome {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [file, own, round] = &arguments[..] else {
        return Err("usage: released_ledger FILE NUMBER FIRST_ROUND".into());
    };
    let (own, first_round) = (own.parse()?, round.parse()?);
    let mut terminate = signal(SignalKind::terminate())?;
    let node = Cluster::builder(Config::load(file)?);
    let cluster = ledgers::ledgers(node, DELAY).join().await?;
    tokio::select! {
        _ = terminate.recv() => {}
        () = work(&cluster, own, first_round) => {}
    }
    Ok(cluster.leave().await?)
}

async fn work(cluster: &Cluster, own: usize, first_round: u64) {
    for round in first_round.. {
        while let Err(error) = use_ledgers(cluster, own, round).await {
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

/// Uses the singleton and the keyed actors of this node. Each posts to the next, in a circle.
async fn use_ledgers(cluster: &Cluster, own: usize, round: u64) -> Outcome {
    let keys = (0..KEYS).map(|key| format!("n{own}-{key}"));
    let names = keys.chain([OFFICES[own].as_str().to_owned()]);
    let pairs = names.clone().zip(names.cycle().skip(1));
    let uses = pairs.map(|(from, to)| use_ledger(cluster.system().clone(), from, to, round));
    JoinSet::from_iter(uses)
        .join_all()
        .await
        .into_iter()
        .collect()
}

/// Checks that each line of the earlier rounds is saved and has arrived once, and posts new lines.
async fn use_ledger(system: System, from: String, to: String, round: u64) -> Outcome {
    let (sender, receiver) = (find(&system, &from), find(&system, &to));
    let earlier = (round - 1) * LINES;
    let posted = checked_count(&sender.posted(to.clone()).await??, &from);
    assert!(posted >= earlier, "{from} has {posted} of {earlier} lines");
    while checked_count(&receiver.received().await??, &to) < earlier {
        sleep(PAUSE).await;
    }
    // The repeated keys may have been saved by another release.
    let repeated = [1, earlier / 2 + 1, earlier.max(1)];
    for number in (earlier + 1..=earlier + LINES).chain(repeated) {
        let reply = sender.post(to.clone()).once(padded(number)).await??;
        assert_eq!(reply, number, "{from} has lost a call, or run it twice");
    }
    Ok(())
}

/// Returns the number of lines, and panics at a gap or a duplicate.
fn checked_count(lines: &[Line], ledger: &str) -> u64 {
    for (found, number) in lines.iter().zip(1..) {
        assert_eq!(*found, line(number), "in a table of {ledger}");
    }
    lines.len() as u64
}
