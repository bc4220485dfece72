//! A node that builds with 0.1.4. In each round, its own shops sell further orders, wherever they
//! run, and it waits until the orders of the earlier rounds are settled and in the index. It also
//! waits for the reply to a durable call. The journals of the effects are beside its file.

#[path = "../node.rs"]
mod node;
#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../../data/shops.rs"]
mod shops;

use quorate_regions::prelude::*;
use tokio::time::sleep;

use node::{Node, Outcome, PAUSE};
use shops::{BY_SOLD, Outside, SHOPS, STALLS, find};

static TELLERS: Name<Teller> = Name::new("tellers");

/// The number of keyed actors of each node. They are spread over all nodes.
const KEYS: usize = 3;
/// The orders of each shop in a round.
const ORDERS: u64 = 3;
/// The time of each effect. It outlasts the sales of a round, so effects wait when an actor moves.
const DELAY: Duration = Duration::from_secs(1);

/// Counts the durable calls that it has got, or keeps the last reply to its own.
#[actor]
struct Teller(#[autosaved] u64);

#[actor]
impl Teller {
    pub fn ask(&mut self, other: &str, cx: &mut Context<Self>) {
        let other = cx.keyed(TELLERS).get(other);
        cx.send(other.count().then(Self::hear)).stage();
    }

    pub fn count(&mut self) -> u64 {
        self.0 += 1;
        self.0
    }

    pub fn hear(&mut self, count: u64) {
        self.0 = count;
    }

    pub fn heard(&self) -> u64 {
        self.0
    }
}

#[tokio::main]
async fn main() -> Outcome {
    let node = Node::from_arguments()?;
    let outside = Outside::new(node.file.parent().ok_or("FILE is no file")?, DELAY);
    let actors = |it| shops::shops(it, &outside, |_| {}).keyed(TELLERS, |_| Teller::spec());
    let play = async |cluster: &Cluster, round| {
        use_shops(cluster.system(), &outside, node.number, round).await?;
        use_tellers(cluster, node.number, round).await
    };
    node.run(actors, play).await
}

/// Makes the durable call of a round, and waits for its reply.
async fn use_tellers(cluster: &Cluster, own: usize, round: u64) -> Outcome {
    let asking = cluster.keyed(TELLERS).get(&format!("asking-{own}"));
    let other = format!("counting-{own}");
    asking.ask(&other).once(round.to_string()).await?;
    while asking.heard().await? < round {
        sleep(PAUSE).await;
    }
    assert_eq!(asking.heard().await?, round, "a durable call has run twice");
    Ok(())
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
