//! Old durable messages arrive although their outbox keeps changing between couriers (D5, D9).

use futures_util::future::try_join_all;
use quorate::testing::{Simulation, SimulationError};
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tokio::time::sleep;

use crate::Outcome;

static COUNTERS: Name<Counter> = Name::new("counters");
const SENDERS: u32 = 12;
/// More than the first batch of a courier.
const MESSAGES: u32 = 30;
/// The longest pause before an attempt, and some time for the delivery.
const DELIVERY_SECONDS: u64 = 70;

#[actor]
struct Counter(#[autosaved] u32);

#[actor]
impl Counter {
    pub(crate) fn send_to(&mut self, to: ActorRef<Counter>, cx: &mut Context<Self>) {
        (0..MESSAGES).for_each(|_| cx.send(to.add()).stage());
    }

    pub(crate) fn add(&mut self) {
        self.0 += 1;
    }

    pub(crate) fn count(&self) -> u32 {
        self.0
    }
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn calls_to_a_sender_do_not_put_its_messages_off() {
    Simulation::new().replays(0).run(async || {
        let cluster = with_old_messages(SENDERS).await?;
        for _ in 0..DELIVERY_SECONDS / 2 {
            counts(&cluster, 0).await?;
            sleep(Duration::from_secs(2)).await;
        }
        assert_eq!(
            counts(&cluster, SENDERS).await?,
            [MESSAGES; SENDERS as usize]
        );
        Outcome::Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn messages_arrive_that_start_their_own_sender() {
    Simulation::new().replays(0).run(async || {
        let cluster = with_old_messages(0).await?;
        sleep(Duration::from_secs(DELIVERY_SECONDS)).await;
        assert_eq!(counts(&cluster, 0).await?, [MESSAGES; SENDERS as usize]);
        Outcome::Ok(())
    });
}

/// Returns a node that has been away for an hour. Each sender has messages for one receiver.
async fn with_old_messages(first_receiver: u32) -> Result<TestCluster, SimulationError> {
    let program = |node: ClusterBuilder| {
        node.keyed(COUNTERS, |_| {
            Counter::spec().stop_after_idle(Duration::from_secs(1))
        })
    };
    let cluster = TestCluster::start(&[("east", 1)], program).await?;
    cluster.settle().await?;
    let send = async |it| {
        counter(&cluster, it)
            .send_to(counter(&cluster, first_receiver + it))
            .await
    };
    try_join_all((0..SENDERS).map(send)).await?;
    cluster.node("east", 0).kill().await;
    cluster.pass(Duration::from_hours(1)).await;
    cluster.node("east", 0).restart().await?;
    cluster.settle().await?;
    Ok(cluster)
}

async fn counts(cluster: &TestCluster, first: u32) -> Result<Vec<u32>, CallError> {
    try_join_all((first..first + SENDERS).map(async |it| counter(cluster, it).count().await)).await
}

fn counter(cluster: &TestCluster, number: u32) -> ActorRef<Counter> {
    cluster
        .node("east", 0)
        .keyed(COUNTERS)
        .get(&number.to_string())
}
