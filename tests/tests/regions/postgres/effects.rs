//! Effects of keyed actors whose records are in the database.

use quorate::durable::{Effect, EffectError, GaveUp};
use quorate::prelude::*;
use quorate_regions::ClusterBuilder;
use tests::three_regions::until;

use super::server::Server;
use super::{ONE_NODE, in_postgres, numbers, start};

static PAYERS: Name<Payer> = Name::new("carts");
/// Takes an amount, and answers with it.
static PAY: Effect<u32, u32> = Effect::new("pay");

#[actor]
#[derive(Default)]
struct Payer(#[autosaved] Vec<u32>);

#[actor]
impl Payer {
    /// Saves so many effects that they become rows.
    pub async fn buy(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        let payments = (0..100).map(|it| PAY.with(it).then(Self::paid));
        payments
            .fold(cx.save(&self.0), quorate::durable::Saving::run)
            .await
    }

    pub fn paid(&mut self, amount: Result<u32, GaveUp>) {
        self.0.extend(amount);
    }

    pub fn amounts(&self) -> Vec<u32> {
        self.0.clone()
    }
}

fn without_provider(node: ClusterBuilder) -> ClusterBuilder {
    let node = node.keyed(PAYERS, |_| Payer::spec());
    node.effect(PAY, async |_, _| Err(EffectError::transient("it is away")))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn effects_outlast_their_node_and_each_answer_counts_once() {
    let server = Server::new().await;
    let cluster = start(&server, &ONE_NODE, in_postgres, without_provider).await;
    let node = cluster.node("east", 0);
    for key in numbers(3) {
        let payer = node.keyed(PAYERS).get(&key);
        until("a save", async || payer.buy().once("buy").await.ok()?.ok()).await;
    }
    node.kill().await;
    let with_provider = |node| without_provider(node).effect(PAY, async |_, it| Ok(it));
    node.restart_with(with_provider).await.expect("it starts");
    server.proxy.cut();

    // No call starts the actors before all effects and answers have ended.
    let due =
        "SELECT count(*) FROM quorate_records WHERE name = 'test/carts' AND remind_at IS NOT NULL";
    server.until(due, "0").await;
    for key in numbers(3) {
        let payer = node.keyed(PAYERS).get(&key);
        let mut amounts = until("a call", async || payer.amounts().await.ok()).await;
        amounts.sort_unstable();
        assert_eq!(amounts, (0..100).collect::<Vec<_>>());
    }
}
