//! A busy keyed actor or singleton holds up its own senders only.

use quorate::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::{PATIENCE, simulate};
use tokio::sync::Semaphore;

static PRODUCTS: Name<Product> = Name::new("products");
static SALE: Name<Product> = Name::new("sale");
/// Each order takes a permit.
static STOCK: Semaphore = Semaphore::const_new(0);

#[actor(mailbox = 16)]
#[derive(Default)]
struct Product(Vec<u32>);

#[actor]
impl Product {
    pub async fn order(&mut self, number: u32, _address: &str) {
        STOCK.acquire().await.expect("it is open").forget();
        self.0.push(number);
    }

    pub fn orders(&self) -> Vec<u32> {
        self.0.clone()
    }

    pub fn node(&self, cx: &mut Context<Self>) -> String {
        cx.system().node().name.to_string()
    }
}

#[test]
fn a_hot_key_or_singleton_blocks_no_other_key_of_its_node_and_loses_no_cast() {
    simulate(async || {
        let cluster = TestCluster::start(&[("east", 2)], |node| {
            node.keyed(PRODUCTS, |_| Product::spec())
                .singleton(SALE, Product::spec())
        });
        let cluster = cluster.await.expect("it starts");
        cluster.settle().await.expect("it settles");
        let node_of = async |it: &ActorRef<Product>| it.node().timeout(PATIENCE).await.unwrap();
        let far = node_of(&cluster.node("east", 0).singleton(SALE)).await;
        let near = cluster.nodes().find(|node| !far.ends_with(node.name()));
        let near = near.expect("there are two nodes");
        let mut keys = Vec::new();
        for key in 0..1_000 {
            let product = near.keyed(PRODUCTS).get(&key.to_string());
            if node_of(&product).await == far {
                keys.push(product);
            }
            if keys.len() == 2 {
                break;
            }
        }
        let [hot_key, neighbour] = &keys[..] else {
            panic!("the singleton's node has no shard");
        };

        for hot in [hot_key, &near.singleton(SALE)] {
            assert_eq!(node_of(hot).await, far);
            let order = |number| hot.order(number, "x".repeat(1_000)).timeout(PATIENCE);
            let mut sent = 0;
            let error = loop {
                match order(sent).cast() {
                    Ok(()) => sent += 1,
                    Err(error) => break error,
                }
                if sent % 50 == 0 {
                    assert_eq!(node_of(neighbour).await, far);
                }
                assert!(sent < 20_000, "no cast was refused");
            };
            assert!(matches!(error, CastError::Full(_)), "{error}");
            assert_eq!(node_of(neighbour).await, far);

            let all = sent + 1_000;
            let rest = async {
                for number in sent..all {
                    order(number).cast_when_room().await.unwrap();
                }
            };
            tokio::join!(biased; rest, async { STOCK.add_permits(all as usize) });
            let orders = hot.orders().timeout(PATIENCE).await.unwrap();
            assert!(orders.into_iter().eq(0..all));
        }
    });
}
