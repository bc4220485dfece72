//! A state that is saved by hand becomes one that saves itself, and back, node by node under load.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use futures_util::future::join_all;
use quorate::testing::{Simulation, random_below};
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::sleep;

use crate::Outcome;

const SECOND: Duration = Duration::from_secs(1);
const REGIONS: [(&str, usize); 3] = [("east", 1), ("south", 1), ("west", 1)];

#[actor]
struct ByHand(#[saved] u64);

#[actor(name = "Tickets")]
impl ByHand {
    pub async fn draw(&mut self, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        self.0 += 1;
        cx.save_with_reply(&self.0).await?;
        Ok(self.0)
    }
}

#[actor]
struct ByItself(#[autosaved] u64);

#[actor(name = "Tickets")]
impl ByItself {
    pub fn draw(&mut self) -> Result<u64, SaveError> {
        self.0 += 1;
        Ok(self.0)
    }
}

/// Defines a program with a singleton and keys, and the call of its counters. 0 is the singleton.
macro_rules! program {
    ($program:ident, $draw:ident, $actor:ty) => {
        fn $program(node: ClusterBuilder) -> ClusterBuilder {
            node.singleton(Name::<$actor>::new("first"), <$actor>::spec())
                .keyed(Name::<$actor>::new("others"), |_| <$actor>::spec())
        }

        async fn $draw(node: &TestNode, counter: u64, key: &str) -> Option<u64> {
            let tickets = match counter {
                0 => node.singleton(Name::<$actor>::new("first")),
                _ => (node.keyed(Name::<$actor>::new("others"))).get(&counter.to_string()),
            };
            tickets.draw().once(key).await.ok()?.ok()
        }
    };
}

program!(by_hand, draw_by_hand, ByHand);
program!(by_itself, draw_by_itself, ByItself);

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_rolling_upgrade_to_the_other_form_and_back_loses_no_ticket() {
    Simulation::new().replays(0).run(change_forms);
}

async fn change_forms() -> Outcome {
    let cluster = TestCluster::start(&REGIONS, by_hand).await?;
    cluster.settle().await?;
    let nodes: Vec<_> = cluster.nodes().map(|it| (it, Cell::new(false))).collect();
    let (drawn, is_over) = (RefCell::new(BTreeMap::<_, Vec<_>>::new()), Cell::new(false));
    let caller = async |caller: u32| {
        for call in (0..).take_while(|_| !is_over.get()) {
            let (counter, key) = (random_below(6), format!("{caller}-{call}"));
            let ticket = loop {
                sleep(SECOND / 10).await;
                let ticket = match &nodes[random_below(3) as usize] {
                    (node, _) if !node.is_running() => None,
                    (node, is_new) if is_new.get() => draw_by_itself(node, counter, &key).await,
                    (node, _) => draw_by_hand(node, counter, &key).await,
                };
                if let Some(ticket) = ticket {
                    break ticket;
                }
            };
            drawn.borrow_mut().entry(counter).or_default().push(ticket);
        }
    };
    let upgrades = async {
        for (program, is_autosaved) in [(by_itself as fn(_) -> _, true), (by_hand, false)] {
            for (node, is_new) in &nodes {
                sleep(SECOND).await;
                node.leave().await?;
                is_new.set(is_autosaved);
                node.restart_with(program).await?;
                cluster.settle().await?;
            }
        }
        is_over.set(true);
        Outcome::Ok(())
    };
    let callers = async {
        join_all((0..4).map(caller)).await;
        Outcome::Ok(())
    };
    tokio::try_join!(upgrades, callers)?;
    assert_eq!(drawn.borrow().len(), 6);
    for (counter, mut tickets) in drawn.take() {
        tickets.sort_unstable();
        let all: Vec<_> = (1..=tickets.len() as u64).collect();
        assert_eq!(tickets, all, "of counter {counter}");
    }
    Ok(())
}
