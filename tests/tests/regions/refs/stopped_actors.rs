//! Calls that wait behind an actor's own stop go to the actor that takes its place.

use std::sync::Arc;

use quorate::testing::wait_for;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::three_regions::until;
use tests::{PATIENCE, simulate};
use tokio::sync::Semaphore;

static CARTS: Name<Cart> = Name::new("carts");
static TILL: Name<Cart> = Name::new("till");
static SPARE: GroupName<Cart> = GroupName::new("spare");

/// Stops when the test gives it a permit.
#[actor]
struct Cart {
    gate: Arc<Semaphore>,
    is_used: bool,
}

#[actor]
impl Cart {
    #[init]
    fn open(gate: Arc<Semaphore>) -> Self {
        let is_used = false;
        Self { gate, is_used }
    }

    /// Answers, and then keeps the mailbox waiting until it stops.
    pub async fn close(&mut self, reply: ReplyPort<()>, cx: &mut Context<Self>) {
        self.is_used = true;
        reply.send(());
        self.gate.acquire().await.unwrap().forget();
        cx.stop();
    }

    pub fn is_used(&self) -> bool {
        self.is_used
    }

    pub async fn mark(&mut self) {
        tokio::task::yield_now().await;
    }
}

/// Sends a plain call, and one that may have a key, behind a stop. A new actor must handle both.
async fn call_behind_stop(
    cart: &ActorRef<Cart>,
    key: Option<&str>,
    all_sent: impl Future<Output = ()>,
) {
    cart.close().timeout(PATIENCE).await.unwrap();
    let (plain, mark) = (
        cart.is_used().timeout(PATIENCE),
        cart.mark().timeout(PATIENCE),
    );
    let marked = async {
        match key {
            Some(key) => mark.once(key).await,
            None => mark.await,
        }
    };
    let (plain, marked, ()) = tokio::join!(biased; plain, marked, all_sent);
    assert_eq!((plain, marked), (Ok(false), Ok(())), "{key:?}");
}

/// Opens the gate when two calls wait in the mailbox of a cart.
async fn open_behind_calls(system: &System, gate: &Semaphore) {
    until("two waiting calls", async || {
        let tree = system.tree().await;
        let carts = tree
            .children
            .iter()
            .filter(|it| it.info.actor == Cart::NAME);
        carts.filter_map(|it| it.mailbox).find(|it| it.waiting == 2)
    })
    .await;
    gate.add_permits(1);
}

#[test]
fn calls_behind_a_stop_reach_the_next_keyed_actor_singleton_or_member() {
    simulate(async || {
        let gate = Arc::new(Semaphore::new(0));
        let spec = Cart::spec(Arc::clone(&gate));
        let member = (spec.clone().restart(Restart::Transient))
            .reminder_store(quorate::durable::MemoryStore::default())
            .group(SPARE);
        let program = move |node: ClusterBuilder| {
            if node.config().node.name.as_str() != "n0" {
                return node.follow(TILL).follow_keyed(CARTS);
            }
            let keyed = spec.clone();
            node.singleton(TILL, spec.clone())
                .keyed(CARTS, move |_| keyed.clone())
        };
        let site = TestCluster::start(&[("solo", 2)], program).await.unwrap();
        site.settle().await.unwrap();
        let system = site.node("solo", 0).cluster().system().clone();
        // All actors run on the first node, so they get local calls and remote ones.
        for node in site.nodes() {
            let open = || open_behind_calls(&system, &gate);
            call_behind_stop(&node.keyed(CARTS).get("ann"), Some(node.name()), open()).await;
            call_behind_stop(&node.singleton(TILL), Some(node.name()), open()).await;

            let first = system.spawn(member.clone()).await.unwrap();
            let mut second = None;
            let replace = async {
                open().await;
                wait_for(ActorRef::gone(&first)).await;
                second = system.spawn(member.clone()).await.ok();
            };
            call_behind_stop(&node.group(SPARE).any(), None, replace).await;
            system.terminate(&second.unwrap()).await;
        }
    });
}
