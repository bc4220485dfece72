//! A node that builds with 0.1.3. In each round, it adds an item to each of its own carts.

#[path = "../node.rs"]
mod node;
#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../../data/program.rs"]
mod program;

use quorate_regions::prelude::*;

use node::{Node, Outcome, PAUSE};
use program::{CARTS, Cart};

/// The number of keyed actors of each node. They are spread over all nodes.
const KEYS: usize = 8;

#[tokio::main]
async fn main() -> Outcome {
    let node = Node::from_arguments()?;
    let play = async |cluster: &Cluster, round| {
        for key in 0..KEYS {
            let cart = cluster.keyed(CARTS).get(&format!("n{}-{key}", node.number));
            let items = cart.add("item").await??;
            assert!(items >= round, "a cart has {items} of {round} items");
        }
        tokio::time::sleep(PAUSE).await;
        Ok(())
    };
    node.run(|it| it.keyed(CARTS, |_| Cart::spec()), play).await
}
