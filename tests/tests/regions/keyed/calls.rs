//! Keyed actors: one for each key, on some node of the cluster, with its state saved in the
//! regions.

use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;

use quorate::CallError;
use quorate::prelude::*;
use quorate_regions::ClusterBuilder;
use quorate_regions::keyed::KeyedActors;
use quorate_regions::testing::{TestCluster, TestNode};
use tests::three_regions::{ONE_NODE_EACH, REGIONS, until};
use tests::{PATIENCE, simulate};

static CARTS: Name<Cart> = Name::new("carts");
const KEYS: u64 = 60;

/// The cart of one customer.
#[actor]
pub struct Cart {
    node: String,
    #[autosaved]
    saved: Saved,
    /// The changes of this instance that are not saved.
    scribbles: u64,
}

/// The saved part of a [`Cart`].
#[message]
#[derive(Default)]
pub struct Saved {
    changes: u64,
    notes: Vec<u8>,
}

#[actor]
impl Cart {
    #[init]
    fn open(node: String, key: String, #[autosaved] saved: Saved) -> Result<Self, String> {
        assert_ne!(key, "panic", "no such customer");
        if key == "refused" {
            return Err("there is no such customer".to_owned());
        }
        Ok(Self {
            node,
            saved,
            scribbles: 0,
        })
    }

    /// Changes the cart. Returns the name of its node, and the number of changes.
    pub async fn change(&mut self, cx: &mut Context<Self>) -> Result<(String, u64), SaveError> {
        self.saved.changes += 1;
        cx.save(&self.saved).await?;
        Ok((self.node.clone(), self.changes()))
    }

    /// Saves notes of this length.
    pub async fn annotate(&mut self, bytes: u64, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.saved.notes = vec![0; bytes as usize];
        cx.save(&self.saved).await
    }

    /// Begins to save and does not wait for the end. Returns whether it was saved nevertheless.
    pub async fn drop_save(&mut self, cx: &mut Context<Self>) -> bool {
        let mut saving = pin!(cx.save(&self.saved));
        poll_fn(|task| {
            // Another cart's save at the same time may have included this one.
            Poll::Ready(saving.as_mut().poll(task).is_ready())
        })
        .await
    }

    /// Returns the number of changes since the start of this instance.
    pub fn changes(&self) -> u64 {
        self.saved.changes + self.scribbles
    }

    /// Changes the cart, and saves nothing.
    pub fn scribble(&mut self) {
        self.scribbles += 100;
    }
}

fn program(node: ClusterBuilder) -> ClusterBuilder {
    let name = format!("{}/{}", node.config().node.region, node.config().node.name);
    let spec = move |key: &str| {
        assert_ne!(key, "spec-panic");
        let cart = Cart::spec(name.clone(), key.to_owned());
        if key.starts_with("brief") {
            return cart.stop_after_idle(Duration::from_millis(50));
        }
        cart
    };
    node.keyed(CARTS, spec)
}

/// Changes a cart until there is an answer.
async fn change(cart: ActorRef<Cart>) -> (String, u64) {
    loop {
        if let Ok(Ok(changed)) = cart.change().await {
            return changed;
        }
        // Without a pause, a call that fails at once would keep virtual time from passing.
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

/// Changes the carts of all keys from this node. Returns the names of their nodes.
async fn change_all(cluster: &TestNode, changes: &mut BTreeMap<u64, u64>) -> BTreeSet<String> {
    let carts = cluster.keyed(CARTS);
    let mut tasks = tokio::task::JoinSet::new();
    for key in 0..KEYS {
        let cart = carts.get(&format!("customer-{key}"));
        tasks.spawn(async move { (key, change(cart).await) });
    }
    let mut nodes = BTreeSet::new();
    for (key, (node, now)) in tasks.join_all().await {
        let before = changes.insert(key, now).unwrap_or(0);
        assert!(now > before, "key {key} went from {before} to {now}");
        nodes.insert(node);
    }
    nodes
}

#[test]
fn keys_are_spread_over_the_nodes_and_keep_their_state_when_nodes_come_and_go() {
    simulate(async || {
        let site = TestCluster::start(&[("east", 2), ("south", 1), ("west", 1)], program)
            .await
            .expect("it starts");
        let [east, south, west] = REGIONS.map(|region| site.node(region, 0));
        let more = site.node("east", 1);
        more.leave().await.expect("it leaves");
        let mut changes = BTreeMap::new();
        for cluster in [east, south, west] {
            change_all(cluster, &mut changes).await;
        }
        let names = |nodes: &[&str]| nodes.iter().map(ToString::to_string).collect();
        let settled = async |cluster: &TestNode, changes: &mut _, expected: BTreeSet<String>| {
            until("the keys run on the expected nodes", async || {
                (change_all(cluster, changes).await == expected).then_some(())
            })
            .await;
        };
        settled(
            south,
            &mut changes,
            names(&["east/n0", "south/n0", "west/n0"]),
        )
        .await;

        // A node joins, and gets its share.
        more.restart().await.expect("it joins");
        settled(
            south,
            &mut changes,
            names(&["east/n0", "south/n0", "west/n0", "east/n1"]),
        )
        .await;

        // One leaves, and another one ends without a word.
        more.leave().await.expect("it leaves");
        settled(
            south,
            &mut changes,
            names(&["east/n0", "south/n0", "west/n0"]),
        )
        .await;
        east.kill().await;
        settled(south, &mut changes, names(&["south/n0", "west/n0"])).await;
    });
}

#[test]
fn an_actor_is_started_by_its_first_call_and_ends_when_it_is_idle() {
    simulate(async || {
        let site = TestCluster::start(&ONE_NODE_EACH, program)
            .await
            .expect("it starts");
        let (east, south) = (site.node("east", 0), site.node("south", 0));
        for key in ["brief-1", "brief-2", "brief-3"] {
            let cart = east.keyed(CARTS).get(key);
            assert_eq!(change(cart.clone()).await.1, 1);
            cart.scribble().await.expect("it is handled");
            // Changes that were not saved are gone when the actor was idle for long enough.
            let has_ended = async || {
                // Longer than the actor lives without a message.
                tokio::time::sleep(Duration::from_millis(100)).await;
                (cart.changes().await == Ok(1)).then_some(())
            };
            until("the end of the idle actor", has_ended).await;
            assert_eq!(change(south.keyed(CARTS).get(key)).await.1, 2);
        }
    });
}

#[test]
fn calls_hear_why_an_actor_does_not_start() {
    simulate(async || {
        let site = TestCluster::start(&ONE_NODE_EACH, program)
            .await
            .expect("it starts");
        site.settle().await.expect("it settles");
        for cluster in site.nodes() {
            for (key, expected) in [
                ("refused", "no such customer"),
                ("panic", "no such customer"),
                (
                    "spec-panic",
                    "the function that makes its spec has panicked",
                ),
            ] {
                let error = cluster.keyed(CARTS).get(key).changes().await;
                let Err(CallError::Exited(reason)) = &error else {
                    panic!("{error:?}");
                };
                assert!(reason.to_string().contains(expected), "{reason}");
            }
        }
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_cart_whose_saves_fail_disturbs_no_other_one() {
    simulate(async || {
        let site = TestCluster::start(&ONE_NODE_EACH, program);
        let site = site.await.expect("it starts");
        let carts = site.node("east", 0).keyed(CARTS);
        // More than there are shards, so that others share a shard with the failing one.
        let others = change_all_of(&carts, 200);
        let failing = carts.get("failing");
        let fail = async {
            for _ in 0..10 {
                let refused = failing.annotate(2 << 20).await;
                assert!(
                    matches!(refused, Ok(Err(SaveError::TooLarge(_)))),
                    "{refused:?}"
                );
                // An actor that drops its save loses its lease, so it cannot answer.
                let answer = failing.drop_save().await;
                assert!(matches!(answer, Err(_) | Ok(true)), "{answer:?}");
            }
        };
        tokio::join!(others, fail);
    });
}

#[test]
fn a_record_is_a_problem_while_it_is_nearly_full() {
    simulate(async || {
        let site = TestCluster::start(&[("east", 1)], program).await;
        let site = site.expect("it starts");
        let node = site.node("east", 0);
        for (bytes, is_problem) in [(900_000, true), (800_000, false)] {
            until("the cart saves", async || {
                node.keyed(CARTS).get("a").annotate(bytes).await.ok()?.ok()
            })
            .await;
            until("the status follows the size of the record", async || {
                let problems = node.cluster().status().await?.problems().join("\n");
                (problems.contains("\"a\" of global/carts saved more") == is_problem).then_some(())
            })
            .await;
        }
    });
}

/// Changes so many carts ten times each. No change may fail.
async fn change_all_of(carts: &KeyedActors<Cart>, count: u64) {
    let mut tasks = tokio::task::JoinSet::new();
    for number in 0..count {
        let cart = carts.get(&format!("other-{number}"));
        tasks.spawn(async move {
            for changes in 1..=10 {
                let changed = cart.change().timeout(PATIENCE).await;
                assert_eq!(changed.map(|it| it.map(|it| it.1)), Ok(Ok(changes)));
            }
        });
    }
    tasks.join_all().await;
}
