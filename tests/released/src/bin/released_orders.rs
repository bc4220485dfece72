//! A node that builds with 0.1.4. In each round, it starts an order as a workflow. It then accepts,
//! rejects or cancels an earlier order, and checks the outcome and the books.

#[path = "../node.rs"]
mod node;

use quorate::durable::Effect;
use quorate_regions::prelude::*;
use quorate_regions::workflows::{Signal, Steps, Workflow, WorkflowOutcome};
use tokio::time::sleep;

use node::{Node, Outcome, PAUSE};

static PURSES: Name<Purse> = Name::new("purses");
static PACK: Effect<u64> = Effect::new("pack");
static UNPACK: Effect<u64> = Effect::new("unpack");
static DECISION: Signal<bool> = Signal::new("decision");
static ORDERS: Workflow<u64, u64> = Workflow::new("orders").signals(&[&DECISION]);

/// The rounds for which an order is open. So each change of a node meets open orders.
const OPEN_ROUNDS: u64 = 2;
const PRICE: i64 = 5;

#[actor]
struct Purse(#[autosaved] i64);

#[actor]
impl Purse {
    pub fn add(&mut self, cents: i64) {
        self.0 += cents;
    }

    pub fn cents(&self) -> i64 {
        self.0
    }
}

async fn order(w: Steps, number: u64) -> Result<u64, String> {
    let [buyer, seller] = purses(w.id()).map(|it| w.keyed(PURSES).get(&it));
    w.call("take", buyer.add(-PRICE))
        .undo(buyer.add(PRICE))
        .await;
    w.sleep("pause", PAUSE).await;
    let packed = w.run("pack", PACK.with(number)).undo(UNPACK.with(number));
    packed.await.map_err(|it| it.to_string())?;
    if w.wait("decision", DECISION, Duration::MAX).await != Some(true) {
        return Err("rejected".to_owned());
    }
    w.call("pay", seller.add(PRICE)).await;
    Ok(number)
}

fn purses(order: &str) -> [String; 2] {
    ["buyer", "seller"].map(|it| format!("{it} {order}"))
}

#[tokio::main]
async fn main() -> Outcome {
    let node = Node::from_arguments()?;
    let actors = |it: ClusterBuilder| {
        it.keyed(PURSES, |_| Purse::spec())
            .effect(PACK, async |_, _| {
                sleep(PAUSE).await;
                Ok(())
            })
            .effect(UNPACK, async |_, _| Ok(()))
            .workflow(ORDERS, order)
    };
    let id = |number| format!("n{}-{number}", node.number);
    let play = async |cluster: &Cluster, round| {
        let order = cluster.workflows(ORDERS).get(&id(round));
        order.start(round).await??;
        if round > OPEN_ROUNDS {
            settle(cluster, &id(round - OPEN_ROUNDS), round - OPEN_ROUNDS).await?;
        }
        Ok(())
    };
    node.run(actors, play).await
}

/// Ends an order in the way that its number says.
async fn settle(cluster: &Cluster, id: &str, number: u64) -> Outcome {
    let order = cluster.workflows(ORDERS).get(id);
    let (outcome, paid) = match number % 3 {
        0 => (WorkflowOutcome::Done(number), PRICE),
        1 => (WorkflowOutcome::Failed("rejected".to_owned()), 0),
        _ => (WorkflowOutcome::Cancelled, 0),
    };
    if outcome == WorkflowOutcome::Cancelled {
        order.cancel().await??;
    } else {
        order.signal(DECISION, paid > 0).once("decision").await??;
    }
    assert_eq!(order.outcome().await?, outcome, "the order {id}");
    let [buyer, seller] = purses(id).map(|it| cluster.keyed(PURSES).get(&it));
    let books = [buyer.cents().await?, seller.cents().await?];
    assert_eq!(books, [-paid, paid], "the books of the order {id}");
    Ok(())
}
