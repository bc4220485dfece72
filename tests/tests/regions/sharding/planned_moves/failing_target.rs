//! A move to a node that answers and cannot start the actor is undone, and repeated more seldom.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_regions::config::ConfigBuilder;
use quorate_regions::operating::HandOffTarget;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::simulate;
use tests::three_regions::until;

use crate::operator::until_it_says;

/// Starts only while its node has a database.
#[actor]
struct Shop(String);

#[actor]
impl Shop {
    #[init]
    fn open(node: String, is_down: Arc<AtomicBool>) -> Result<Self, String> {
        if is_down.load(Ordering::Relaxed) {
            return Err("the database does not answer".to_owned());
        }
        Ok(Self(node))
    }

    pub fn node(&self) -> String {
        self.0.clone()
    }
}

static SHOP: Name<Shop> = Name::new("shop");

#[test]
fn fail_back_waits_twice_as_long_after_each_failure_and_status_and_history_say_why() {
    simulate(async || {
        let is_down = Arc::new(AtomicBool::new(false));
        let in_east = Arc::clone(&is_down);
        let program = move |node: ClusterBuilder| {
            let region = node.config().node.region.to_string();
            let is_down = Some(Arc::clone(&in_east)).filter(|_| region == "east");
            node.singleton(SHOP, Shop::spec(region, is_down.unwrap_or_default()))
        };
        let configure = |config: ConfigBuilder| {
            config
                .set("singletons.shop.home", ["east", "west"])
                .set("singletons.shop.failback", "auto")
                .set("singletons.shop.failback_after", "1s")
        };
        let regions = [("east", 1), ("south", 1), ("west", 1)];
        let cluster = TestCluster::start_with(&regions, configure, program).await;
        let cluster = cluster.expect("it starts");
        cluster.settle().await.expect("it settles");
        is_down.store(true, Ordering::Relaxed);
        let west = cluster.node("west", 0);
        let to_west = || HandOffTarget::Region("west".parse().expect("a name"));
        until("the hand-off", async || {
            west.cluster().hand_off("shop", to_west()).await.ok()
        })
        .await;
        until_it_says(
            west,
            "history shop",
            "it had failed in the preferred region",
        )
        .await;
        until_it_says(west, "status", "the database does not answer").await;
        let has_doubled = |text: &String| {
            (2..6).any(|it| {
                text.contains(&format!(
                    "(attempts: {it}); the next attempt comes after {}s",
                    1 << it
                ))
            })
        };
        until("a longer wait", async || {
            let members = west.cluster().members().await;
            members
                .into_iter()
                .flat_map(|it| it.problems)
                .find(has_doubled)
        })
        .await;
        is_down.store(false, Ordering::Relaxed);
        until("its return, and the end of the problems", async || {
            let is_home = west.singleton(SHOP).node().await.ok()? == "east";
            let members = west.cluster().members().await;
            let mut problems = members.iter().flat_map(|it| &it.problems);
            (is_home && !problems.any(|it| it.contains("shop"))).then_some(())
        })
        .await;
    });
}

#[test]
fn a_shard_goes_back_when_its_actors_do_not_start_on_the_node_that_has_joined() {
    simulate(async || {
        let program = |is_down: bool| {
            move |node: ClusterBuilder| {
                let name = node.config().node.name.to_string();
                let spec = Shop::spec(name, Arc::new(AtomicBool::new(is_down)));
                node.keyed(SHOP, move |_| spec.clone())
            }
        };
        let cluster = TestCluster::start(&[("east", 2)], program(false)).await;
        let cluster = cluster.expect("it starts");
        let (healthy, joined) = (cluster.node("east", 0), cluster.node("east", 1));
        joined.leave().await.expect("it leaves");
        cluster.settle().await.expect("it settles");
        joined.restart_with(program(true)).await.expect("it joins");
        let shops = healthy.keyed(SHOP);
        let mut keys = (0..64).cycle().map(|key: u32| shops.get(&key.to_string()));
        let shop = until("a start that fails", async || {
            let shop = keys.next()?;
            let called = shop.node().await;
            matches!(called, Err(CallError::Exited(_))).then_some(shop)
        })
        .await;
        assert_eq!(
            until("an answer", async || shop.node().await.ok()).await,
            "n0"
        );
    });
}
