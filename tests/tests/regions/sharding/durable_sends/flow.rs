//! Messages flow in both directions, keep their order, and have a bound (D4).

use futures_util::future::join_all;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::three_regions::{ONE_NODE_EACH, REGIONS};
use tests::{PATIENCE, simulate};

use super::Ending::{Stay, Stop};
use super::{BANK, World, eventually, pay, received};

static RELAYS: Name<Relay> = Name::new("relays");

/// Counts the numbers that it has sent or taken, and those that came out of order.
#[actor]
struct Relay(#[autosaved] (u32, u32));

#[actor]
impl Relay {
    pub fn emit(&mut self, to: String, bytes: u32, cx: &mut Context<Self>) {
        let to = cx.keyed(RELAYS).get(&to);
        self.0.0 += 1;
        cx.send(to.take(self.0.0, "x".repeat(bytes as usize)))
            .stage();
    }

    /// Refuses a message with a load.
    pub fn take(&mut self, number: u32, load: String) -> Result<(), SaveError> {
        if !load.is_empty() {
            return Err(SaveError::Full);
        }
        self.0.0 += 1;
        self.0.1 += u32::from(number != self.0.0);
        Ok(())
    }
}

fn relays(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(RELAYS, |_| Relay::spec())
}

#[test]
fn actors_pay_each_other_and_themselves() {
    simulate(async || {
        let world = World::apart().await;
        let [ann, bob, eve] = ["ann", "bob", "eve"].map(|it| world.get(it));
        let (bank, job) = (world.node().singleton(BANK), world.child("job").await);
        let pairs = [
            (&ann, &bob),
            (&bob, &ann),
            (&bank, &job),
            (&job, &bank),
            (&eve, &eve),
        ];
        join_all(pairs.map(async |(from, to)| {
            for number in 0..10 {
                pay(from, to, number, Stay).await;
            }
            assert_eq!(received(to, 10).await, (0..10).collect::<Vec<_>>());
        }))
        .await;

        pay(&eve, &eve, 10, Stop).await;
        eventually("a message that wakes its sender", async || {
            world.saved("eve").await.filter(|it| it.len() == 11)
        })
        .await;
        pay(&bank, &bob, 10, Stop).await;
        assert_eq!(received(&bob, 11).await, (0..11).collect::<Vec<_>>());
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn five_thousand_messages_keep_their_order() {
    simulate(async || {
        let [a, b, c] = REGIONS;
        let trips = [(a, b, 60), (a, c, 90), (b, c, 150)]
            .map(|(a, b, it)| (a, b, Duration::from_millis(it)));
        let cluster = TestCluster::start_apart(&ONE_NODE_EACH, &trips, |it| it, relays)
            .await
            .unwrap();
        cluster.settle().await.unwrap();
        let relays = cluster.node(a, 0).keyed(RELAYS);
        let ann = relays.get("ann");
        join_all((0..100).map(async |_| {
            for _ in 0..50 {
                assert_eq!(ann.emit("bob".into(), 0).timeout(PATIENCE).await, Ok(()));
            }
        }))
        .await;
        let counts = async || {
            relays
                .saved::<(u32, u32)>("bob")
                .await
                .ok()?
                .filter(|it| it.0 >= 5_000)
        };
        assert_eq!(eventually("all messages", counts).await, (5_000, 0));
    });
}

#[test]
fn a_full_outbox_refuses_the_send_together_with_its_state() {
    simulate(async || {
        let cluster = TestCluster::start(&[("east", 1)], relays).await.unwrap();
        cluster.settle().await.unwrap();
        let relays = cluster.node("east", 0).keyed(RELAYS);
        let (ann, mut sent) = (relays.get("ann"), 0);
        while ann.emit("bob".into(), 60_000).timeout(PATIENCE).await == Ok(()) {
            sent += 1;
            assert!(sent * 60_000 <= 16 << 20);
        }
        assert_eq!(sent, (16 << 20) / 60_100);
        assert_eq!(relays.saved::<(u32, u32)>("ann").await, Ok(Some((sent, 0))));
    });
}
