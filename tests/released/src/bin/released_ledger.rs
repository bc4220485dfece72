//! A node that builds with 0.1.4. In each round, it checks the tables of its own ledgers, wherever
//! they run, and has them post further lines by `once` calls, none of which may fail.

#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../../data/ledgers.rs"]
mod ledgers;
#[path = "../node.rs"]
mod node;

use quorate_regions::prelude::*;
use tokio::task::JoinSet;
use tokio::time::sleep;

use ledgers::{Line, OFFICES, find, line, padded};
use node::{Node, Outcome, PAUSE};

/// The number of keyed actors of each node. They are spread over all nodes.
const KEYS: usize = 3;
/// The lines of each ledger in a round. After three rounds, tables and idempotency keys have rows.
const LINES: u64 = 6;
/// The delay of each confirmation, so that durable messages are under way when an actor moves.
const DELAY: Duration = Duration::from_millis(100);
/// The time limit of a `once` call. It outlasts the restart of a node that a majority needs.
const PATIENCE: Duration = Duration::from_mins(2);

#[tokio::main]
async fn main() -> Outcome {
    let node = Node::from_arguments()?;
    let play = async |cluster: &Cluster, round| use_ledgers(cluster, node.number, round).await;
    node.run(|it| ledgers::ledgers(it, DELAY), play).await
}

/// Uses the singleton and the keyed actors of this node. Each posts to the next, in a circle.
async fn use_ledgers(cluster: &Cluster, own: usize, round: u64) -> Outcome {
    let keys = (0..KEYS).map(|key| format!("n{own}-{key}"));
    let names = keys.chain(OFFICES.get(own).map(|it| it.as_str().to_owned()));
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
        let call = sender.post(to.clone()).once(padded(number));
        assert_eq!(
            call.timeout(PATIENCE).await,
            Ok(Ok(number)),
            "a call to {from}"
        );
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
