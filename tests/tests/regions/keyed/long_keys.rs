//! A key that is too long: each kind of request to it fails at once, and names the cause.

use quorate::CallError;
use quorate::durable::Table;
use quorate::streams::{Events, Position, SubscriptionError};
use quorate_regions::ClusterBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::simulate;
use tests::three_regions::ONE_NODE_EACH;

static ROOMS: Name<Room> = Name::new("rooms");
static LINES: Table<u64, String> = Table::new("lines");

#[actor]
struct Room(#[autosaved] u64);

#[actor]
impl Room {
    pub fn visit(&mut self) {
        self.0 += 1;
    }

    pub async fn send_to(&mut self, key: String, cx: &mut Context<Self>) -> Result<(), SaveError> {
        let other = cx.keyed(ROOMS).get(&key);
        cx.send(other.visit()).await
    }

    pub async fn lines(&self, after: Position, cx: &mut Context<Self>) -> Events<String> {
        cx.events(LINES, after, cx.last_number(LINES)).await
    }
}

fn program(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(ROOMS, |_| Room::spec())
}

#[test]
fn calls_subscriptions_and_durable_sends_hear_that_a_key_is_too_long() {
    simulate(async || {
        let site = TestCluster::start(&ONE_NODE_EACH, program).await.unwrap();
        site.settle().await.unwrap();
        let node = site.node("east", 0);
        let (longest, too_long) = ("k".repeat(1_024), "k".repeat(1_025));
        let (rooms, system) = (node.keyed(ROOMS), node.cluster().system().clone());

        let room = rooms.get(&too_long);
        assert_eq!(room.visit().await, Err(CallError::KeyTooLong));
        assert_eq!(room.visit().once("k").await, Err(CallError::KeyTooLong));
        let lines = system.subscribe(&room, Position::NOW, |it, after| it.lines(after));
        let expected = SubscriptionError::Failed(CallError::KeyTooLong);
        assert_eq!(lines.await.err(), Some(expected));

        let sender = rooms.get("sender");
        assert_eq!(sender.send_to(longest).await, Ok(Ok(())));
        let refusal = sender.send_to(too_long).await.unwrap().unwrap_err();
        let cause = "the key of its receiver has more than 1,024 bytes";
        assert!(refusal.to_string().contains(cause), "{refusal}");
    });
}
