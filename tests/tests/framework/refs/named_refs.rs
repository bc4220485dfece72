//! Refs with a name in messages: what their receiver can do, and what an older node gets.

use quorate::host::{ActorAddress, RefName};
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, Listener};
use quorate::sending::Redirector;

const KEEPER: Name<Keeper> = Name::new("keeper");

#[actor]
#[derive(Default)]
struct Cart(u64);

#[actor]
impl Cart {
    pub fn add(&mut self, count: u64) -> u64 {
        self.0 += count;
        self.0
    }
}

/// Keeps the last ref that it got.
#[actor]
#[derive(Default)]
struct Keeper(Option<ActorRef<Cart>>);

#[actor]
impl Keeper {
    pub fn keep(&mut self, cart: ActorRef<Cart>, padding: String) {
        drop(padding);
        self.0 = Some(cart);
    }

    pub fn note(&mut self, address: ActorAddress, padding: String) {
        drop((address, padding));
    }

    pub fn kept(&mut self) -> Option<ActorRef<Cart>> {
        self.0.clone()
    }
}

/// A key with the byte that separates the parts of a name.
const KEY: &str = "ann\0n";

async fn cart(system: &System) -> ActorRef<Cart> {
    let spec = Cart::spec().ref_name(RefName::new("carts", KEY));
    system.spawn(spec).await.unwrap()
}

/// Makes a redirected ref the system's own ref to the cart.
fn follow(
    system: &System,
    (redirector, cart): (Redirector<Cart>, ActorRef<Cart>),
) -> Redirector<Cart> {
    RefName::new("carts", KEY).give_to(&cart);
    system.resolve_refs_by("carts", move |key| (key == KEY).then(|| cart.clone()));
    redirector
}

/// Two nodes, and the keeper of the far one as the near one reaches it.
struct Nodes {
    near: System,
    far: System,
    keeper: ActorRef<Keeper>,
}

impl Nodes {
    async fn start() -> Self {
        let (near, far) = (System::new("near"), System::new("far"));
        far.spawn(Keeper::spec().name(KEEPER)).await.unwrap();
        let listener = Listener::bind(([127, 0, 0, 1], 0).into()).await.unwrap();
        listener.serve("", &far).unwrap();
        let peer = near.connect(listener.local_addr(), ConnectOptions::default());
        let keeper = peer.await.unwrap().lookup(KEEPER).await.unwrap();
        Self { near, far, keeper }
    }

    /// Returns a ref as it arrives at the far node.
    async fn send(&self, cart: &ActorRef<Cart>) -> ActorRef<Cart> {
        self.keeper.keep(cart.clone(), String::new()).await.unwrap();
        let keeper = self.far.whereis(KEEPER).unwrap();
        keeper.kept().await.unwrap().expect("it was sent")
    }
}

#[tokio::test]
async fn casts_go_where_the_sender_knew_the_actor_until_the_receiver_knows_better() {
    let nodes = Nodes::start().await;
    let own = follow(&nodes.far, ActorRef::redirected());
    follow(&nodes.near, ActorRef::redirected());
    let first = cart(&nodes.near).await;
    let pinned = nodes.send(&ActorRef::pin(&first)).await;
    let received = nodes.send(&first).await;
    assert_eq!(received, own.actor());
    assert_eq!(nodes.keeper.kept().await, Ok(Some(first)));
    received.add(1).cast().unwrap();

    own.set(&cart(&nodes.far).await, 2);
    received.add(10).cast().unwrap();
    assert_eq!(received.add(0).await, Ok(10));
    assert_eq!(pinned.add(0).await, Ok(1));
}

#[tokio::test]
async fn a_new_instance_that_sends_its_ref_is_reached_by_the_equal_ref_of_the_last_one() {
    let nodes = Nodes::start().await;
    let (last, new) = (cart(&nodes.near).await, cart(&nodes.near).await);
    follow(&nodes.far, ActorRef::located_by(|_| {}));
    let kept = nodes.send(&last).await;
    assert_eq!(nodes.send(&new).await, kept);
    nodes.send(&last).await;
    kept.add(1).cast().unwrap();
    assert_eq!(nodes.send(&ActorRef::pin(&new)).await.add(0).await, Ok(1));
}

/// The search for a keyed actor starts it.
#[tokio::test]
async fn receiving_a_ref_begins_no_search() {
    let nodes = Nodes::start().await;
    let (search, searches) = std::sync::mpsc::channel();
    follow(
        &nodes.far,
        ActorRef::located_by(move |_| search.send(()).unwrap()),
    );
    nodes.send(&cart(&nodes.near).await).await;
    assert_eq!(searches.try_iter().count(), 0);
}

#[tokio::test]
async fn a_node_that_does_not_follow_a_name_uses_the_address_and_passes_the_name_on() {
    let nodes = Nodes::start().await;
    let own = follow(&nodes.near, ActorRef::redirected());
    let received = nodes.send(&own.actor()).await;
    assert_eq!(received.add(1).await, Err(CallError::Gone));
    assert_eq!(nodes.keeper.kept().await, Ok(Some(own.actor())));

    own.set(&cart(&nodes.near).await, 1);
    assert_eq!(nodes.send(&own.actor()).await.add(1).await, Ok(1));
    assert_eq!(nodes.keeper.kept().await, Ok(Some(own.actor())));
}
