//! An index follows a state that a new `from` converts (X5).

use quorate_regions::keyed::Index;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestNode;

use super::run;
use crate::one_node::one_node;

static BY_PRICE: Index<u32> = Index::new("by-price");

#[message]
#[derive(Default)]
struct Euros {
    euros: u32,
}

#[message]
#[derive(Default)]
struct Cents {
    cents: u32,
}

impl From<Euros> for Cents {
    fn from(old: Euros) -> Self {
        let cents = 100 * old.euros;
        Self { cents }
    }
}

#[actor]
struct Old(#[autosaved] Euros);

#[actor(name = "Item")]
impl Old {
    pub fn set(&mut self, euros: u32) {
        self.0 = Euros { euros };
    }
}

#[actor]
struct New(#[autosaved(from = Euros)] Cents);

#[actor(name = "Item")]
impl New {}

static OLD: Name<Old> = Name::new("items");
static NEW: Name<New> = Name::new("items");

async fn prices(node: &TestNode) -> Vec<u32> {
    let rows = node.keyed(NEW).index(BY_PRICE).await.expect("it is filled");
    rows.into_iter().map(|it| it.key).collect()
}

#[test]
fn a_new_conversion_fills_the_index_anew() {
    run(async || {
        let cluster = one_node(|node| {
            (node.keyed(OLD, |_| Old::spec())).index(OLD, BY_PRICE, |it: &Euros| [(it.euros, ())])
        });
        let cluster = cluster.await?;
        let node = cluster.node("east", 0);
        node.keyed(OLD).get("lamp").set(40).await?;
        tokio::time::sleep(10 * super::SECOND).await;
        let program = |node: ClusterBuilder| {
            (node.keyed(NEW, |_| New::spec())).index(NEW, BY_PRICE, |it: &Cents| [(it.cents, ())])
        };
        for _ in 0..2 {
            node.restart_with(program).await?;
            assert_eq!(prices(node).await, [4_000]);
        }
        Ok(())
    });
}
