//! A hub that gets refs to keyed actors: their ids, their equality, and the way of its casts.

use std::collections::{HashMap, HashSet};

use quorate::ActorId;
use quorate::durable::StoredState;
use quorate::lifecycle::{Down, Info};
use quorate::prelude::*;
use quorate_regions::ClusterBuilder;
use quorate_regions::testing::TestCluster;
use tests::three_regions::until;
use tests::{PATIENCE, simulate};

static CARTS: Name<Cart> = Name::new("carts");
static HUB: Name<Hub> = Name::new("hub");

#[actor]
#[derive(Default)]
struct Cart(u64);

#[actor(name = "received_refs::Cart")]
impl Cart {
    pub fn add(&mut self, count: u64) -> u64 {
        self.0 += count;
        self.0
    }

    pub fn node(&mut self, cx: &mut Context<Self>) -> String {
        cx.system().node().name.to_string()
    }

    pub fn me(&mut self, cx: &mut Context<Self>) -> ActorRef<Cart> {
        cx.me()
    }
}

/// Keeps carts until they end.
#[actor]
#[derive(Default)]
struct Hub(HashMap<ActorId, ActorRef<Cart>>);

#[actor(name = "received_refs::Hub")]
impl Hub {
    pub fn monitor(&mut self, cart: ActorRef<Cart>, cx: &mut Context<Self>) {
        cx.monitor(&cart);
        self.0.insert(ActorRef::id(&cart), cart);
    }

    pub fn link(&mut self, cart: ActorRef<Cart>, cx: &mut Context<Self>) {
        cx.trap_exits(true);
        cx.link(&cart).unwrap();
        self.0.insert(ActorRef::id(&cart), cart);
    }

    pub fn is_empty(&mut self) -> bool {
        self.0.is_empty()
    }

    pub fn fill(&mut self, cart: ActorRef<Cart>) -> ActorRef<Cart> {
        cart.add(1).cast().unwrap();
        cart
    }

    pub fn echo(&mut self, cart: ActorRef<Cart>) -> ActorRef<Cart> {
        cart
    }

    #[down]
    fn down(&mut self, down: Down) {
        self.0.remove(&down.actor);
    }

    #[info]
    fn info(&mut self, info: Info) {
        if let Info::Exit { actor, .. } = info {
            self.0.remove(&actor);
        }
    }
}

fn carts(node: ClusterBuilder) -> ClusterBuilder {
    node.keyed(CARTS, |_| Cart::spec())
}

async fn start(program: fn(ClusterBuilder) -> ClusterBuilder) -> TestCluster {
    let cluster = TestCluster::start(&[("home", 2)], program).await;
    cluster.unwrap()
}

/// The node of the carts, with its ref to the hub on the far node.
struct Shop {
    _cluster: TestCluster,
    system: System,
    hub: ActorRef<Hub>,
    cart: ActorRef<Cart>,
    far_cart: ActorRef<Cart>,
}

impl Shop {
    async fn start() -> Self {
        let cluster = start(|node| match node.config().node.name.as_str() {
            "n0" => node.singleton(HUB, Hub::spec()).follow_keyed(CARTS),
            _ => carts(node).follow(HUB),
        });
        let cluster = cluster.await;
        cluster.settle().await.unwrap();
        let (far, near) = (cluster.node("home", 0), cluster.node("home", 1));
        Self {
            system: near.cluster().system().clone(),
            hub: near.singleton(HUB),
            cart: near.keyed(CARTS).get("ann"),
            far_cart: far.keyed(CARTS).get("ann"),
            _cluster: cluster,
        }
    }

    /// Returns `cx.me()` of the cart, which starts if it does not run.
    async fn me(&self) -> ActorRef<Cart> {
        self.cart.me().timeout(PATIENCE).await.unwrap()
    }

    /// Returns a ref as it comes back from the far node.
    async fn echo(&self, cart: &ActorRef<Cart>) -> ActorRef<Cart> {
        self.hub.echo(cart.clone()).timeout(PATIENCE).await.unwrap()
    }

    async fn end(&self, cart: &ActorRef<Cart>) {
        self.system.terminate(cart).await;
        assert!(ActorRef::is_gone(cart));
    }
}

#[test]
fn a_down_and_an_exit_signal_have_the_id_of_the_received_ref() {
    simulate(async || {
        let shop = Shop::start().await;
        let me = shop.me().await;
        let near_hub = shop.system.spawn(Hub::spec()).await.unwrap();
        let received = shop.echo(&shop.cart).await;
        assert_eq!(ActorRef::id(&received), ActorRef::id(&me));
        near_hub.link(received.clone()).await.unwrap();
        shop.hub.monitor(me.clone()).await.unwrap();
        shop.end(&received).await;
        // The ref to the first instance now leads to the second one.
        let second = shop.me().await;
        near_hub.monitor(shop.echo(&me).await).await.unwrap();
        shop.end(&second).await;
        for hub in [&near_hub, &shop.hub] {
            until("no cart", async || hub.is_empty().await.ok()?.then_some(())).await;
        }
    });
}

#[test]
fn a_cast_goes_to_the_newest_instance_that_sender_or_receiver_knows() {
    simulate(async || {
        let shop = Shop::start().await;
        let total = async || shop.far_cart.add(0).timeout(PATIENCE).await;
        shop.end(&shop.me().await).await;
        assert_eq!(total().await, Ok(0));
        shop.hub.fill(shop.cart.clone()).await.unwrap();
        assert_eq!(total().await, Ok(1), "the receiver knew better");

        shop.end(&shop.me().await).await;
        shop.me().await;
        shop.hub.fill(shop.cart.clone()).await.unwrap();
        assert_eq!(total().await, Ok(1), "the sender knew better");
    });
}

#[test]
fn a_ref_that_comes_back_to_the_node_of_its_actor_follows_it() {
    simulate(async || {
        let shop = Shop::start().await;
        let me = shop.me().await;
        let back = shop.echo(&me).await;
        shop.end(&me).await;
        assert_eq!(back, me);
        assert_eq!(back.add(1).timeout(PATIENCE).await, Ok(1));
    });
}

#[test]
#[allow(clippy::mutable_key_type, reason = "the hash of a ref never changes")]
fn a_set_finds_a_saved_ref_and_takes_the_successor_of_a_ref_that_is_gone() {
    simulate(async || {
        let shop = Shop::start().await;
        let me = shop.me().await;
        let state = StoredState::of(&me);
        let saved = shop.system.read_saved(|| state.read::<ActorRef<Cart>>());
        let saved = HashSet::from([saved.unwrap().unwrap()]);
        assert!(saved.contains(&me));
        assert!(!saved.contains(&ActorRef::pin(&me)));
        shop.end(&me).await;
        assert!(saved.contains(&me), "`#[stopped]` can unsubscribe");

        let next = shop.me().await;
        for next in [shop.echo(&next).await, next] {
            assert!(saved.contains(&next));
            assert!(HashSet::from([me.clone()]).insert(next));
        }
    });
}

#[test]
fn a_cast_follows_a_shard_that_has_left_a_node_that_stays_up() {
    simulate(async || {
        let cluster = start(carts).await;
        let (carts, mut keys) = (cluster.node("home", 0).keyed(CARTS), 0..);
        let far = async || {
            let cart = carts.get(&keys.next()?.to_string());
            (cart.node().await.ok()?.ends_with("n1")).then_some(cart)
        };
        let cart = until("a cart on the second node", far).await;
        cluster.node("home", 1).cluster().drain().await;
        cluster.settle().await.unwrap();
        cart.add(1).cast().unwrap();
        assert_eq!(cart.add(0).timeout(PATIENCE).await, Ok(1));
    });
}

#[test]
fn casts_start_an_actor_here_or_on_another_node_and_no_call_overtakes_them() {
    simulate(async || {
        let shop = Shop::start().await;
        for cart in [&shop.far_cart, &shop.cart, &shop.far_cart, &shop.cart] {
            // The first casts are held, and the others go to a known location.
            for total in [500, 1_000] {
                (0..500).for_each(|_| cart.add(1).cast().unwrap());
                assert_eq!(cart.add(0).timeout(PATIENCE).await, Ok(total));
            }
            shop.end(&shop.me().await).await;
            ActorRef::exited(cart).await;
        }
        // A call has found this instance, so the far node does not hear of its end.
        assert_eq!(shop.far_cart.add(5).timeout(PATIENCE).await, Ok(5));
        shop.end(&shop.me().await).await;
        shop.far_cart.add(1).cast().unwrap();
        assert_eq!(shop.far_cart.add(0).timeout(PATIENCE).await, Ok(1));
    });
}
