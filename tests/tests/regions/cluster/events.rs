//! Nodes that come and go: the events that a program gets, and how a node is emptied before work on
//! its machine.

use quorate::prelude::*;
use quorate_regions::ClusterSupervisor;
use quorate_regions::operating::{ClusterEvent, ClusterEvents};
use quorate_regions::testing::TestCluster;
use tests::counter::Counter;
use tests::three_regions::{ONE_NODE_EACH, REGIONS, until};
use tests::{PATIENCE, simulate};

static COUNTER: Name<Counter> = Name::new("counter");
static COUNTERS: Name<Counter> = Name::new("counters");
static WORKERS: Name<ClusterSupervisor<Counter, ()>> = Name::new("workers");
const KEYS: usize = 30;

async fn start() -> TestCluster {
    let cluster = TestCluster::start(&ONE_NODE_EACH, |node| {
        node.singleton(COUNTER, Counter::spec())
            .keyed(COUNTERS, |_| Counter::spec())
            .supervisor(WORKERS, |_, ()| Counter::spec())
    });
    cluster.await.expect("it starts")
}

/// Reads until this event comes. Returns all events before it.
async fn next(events: &mut ClusterEvents, expected: &ClusterEvent) -> Vec<ClusterEvent> {
    let mut before = Vec::new();
    let found = async {
        while let Some(event) = events.next().await {
            if event == *expected {
                return;
            }
            before.push(event);
        }
        panic!("the node has stopped");
    };
    let found = tokio::time::timeout(PATIENCE, found).await;
    found.unwrap_or_else(|_| panic!("{expected:?} did not come, but {before:?}"));
    before
}

fn node(number: usize) -> (String, String) {
    (REGIONS[number].to_owned(), "n0".to_owned())
}

fn up((region, node): (String, String)) -> ClusterEvent {
    ClusterEvent::NodeUp { region, node }
}

fn down((region, node): (String, String)) -> ClusterEvent {
    ClusterEvent::NodeDown { region, node }
}

#[test]
fn a_program_hears_which_nodes_and_regions_come_and_go() {
    simulate(async || {
        let cluster = start().await;
        let [east, south, west] = REGIONS.map(|region| cluster.node(region, 0));
        let mut events = east.cluster().events();
        // A region whose nodes take longer than a lease term to join counts as lost until then.
        let mut unseen = vec![up(node(0)), up(node(1)), up(node(2))];
        while !unseen.is_empty() {
            let event = events.next().await.expect("the node runs");
            unseen.retain(|it| *it != event);
        }

        let lost = |region: usize| ClusterEvent::RegionLost(REGIONS[region].to_owned());
        west.leave().await.expect("it leaves");
        assert_eq!(next(&mut events, &down(node(2))).await, []);
        assert_eq!(next(&mut events, &lost(2)).await, []);
        south.kill().await;
        let before = next(&mut events, &ClusterEvent::QuorumLost).await;
        assert!(before.contains(&down(node(1))), "{before:?}");

        // One that asks now hears the same state.
        let before = next(&mut east.cluster().events(), &ClusterEvent::QuorumLost).await;
        assert!(before.contains(&lost(2)), "{before:?}");

        west.restart().await.expect("it joins");
        let before = next(&mut events, &up(node(2))).await;
        assert!(before.contains(&ClusterEvent::QuorumRegained), "{before:?}");
        let back = ClusterEvent::RegionBack(REGIONS[2].to_owned());
        assert!(before.contains(&back), "{before:?}");
        east.kill().await;
        while events.next().await.is_some() {}
    });
}

#[test]
fn a_drained_node_has_handed_everything_over_and_stays_a_member() {
    simulate(async || {
        let cluster = start().await;
        let [east, south] = ["east", "south"].map(|region| cluster.node(region, 0).cluster());
        let (counters, workers) = (east.keyed(COUNTERS), south.supervisor(WORKERS));
        for key in 0..KEYS {
            let key = key.to_string();
            until("an answer", async || counters.get(&key).count().await.ok()).await;
            workers.start(&key, ()).await.expect("it starts");
        }
        until("an answer", async || {
            east.singleton(COUNTER).count().await.ok()
        })
        .await;

        for drained in [&east, &south] {
            drained.drain().await;
            let status = drained.status().await.expect("it runs");
            let name = status.region.as_str();
            for singleton in &status.singletons {
                let holder = singleton.holder.as_ref().and_then(|it| it.region.as_ref());
                assert!(holder.is_none_or(|it| it.as_str() != name), "{singleton:?}");
            }
            let children = workers.children().await.expect("they answer");
            assert_eq!(children.len(), KEYS);
            let stayed = children.iter().find(|it| it.node.starts_with(name));
            assert_eq!(stayed, None);
            assert!(drained.is_ready());
            for key in 0..KEYS {
                let count = drained.keyed(COUNTERS).get(&key.to_string()).count().await;
                assert!(count.is_ok(), "{count:?}");
            }
            drained
                .singleton(COUNTER)
                .count()
                .await
                .expect("it runs elsewhere");
        }
        // A drained node can leave. Draining twice changes nothing.
        east.drain().await;
        drop(east);
        cluster.node("east", 0).leave().await.expect("it leaves");
    });
}
