//! Two sweeps over the work that is open: planned moves cut none, and none waits in silence.

use std::cell::Cell;
use std::collections::BTreeSet;

use futures_util::future::{join_all, try_join_all};
use quorate::host::ActorMutation;
use quorate::testing::{Simulation, SimulationError, note, random_below};
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tokio::time::{sleep, timeout};

use super::shop::{
    BEGUN, DONE, FAILURES, Kind, MS, NEVER, SECOND, SHOPS, Shop, job, with_provider,
};
use crate::one_node::problems;
use crate::planted::is_found;
use crate::sweeps::{REGIONS, pause, run_command, set_distances, some_faults};
use crate::{Outcome, observer, one_of};

/// The shop 0 is a singleton. The others are all keys, or all children.
static HEAD: Name<Shop> = Name::new("head");
static BRANCHES: Name<ClusterSupervisor<Shop, ()>> = Name::new("shops");
const COUNT: u32 = 16;

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn planned_moves_neither_repeat_nor_reorder_effects() {
    Simulation::new().seeds(4).run(planned_moves);
}

#[test]
#[ignore = "slow: .ci/run sweeps"]
fn work_has_ended_or_is_named_a_minute_after_the_faults() {
    Simulation::new().seeds(4).run(faults);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_move_that_cuts_attempts() {
    is_found(
        ActorMutation::MovesAmidAttempts,
        planned_moves,
        "was repeated",
    );
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_work_that_waits_in_silence() {
    is_found(ActorMutation::WaitsInSilence, faults, "waits in silence");
}

struct Chain {
    cluster: TestCluster,
    regions: usize,
    has_children: bool,
    last_job: Cell<u32>,
}

async fn planned_moves() -> Outcome {
    let chain = Chain::start(one_of(&[&[3][..], &[4], &[1, 1, 1], &[2, 1, 1]])).await?;
    let has_moved = Cell::new(false);
    // Each shop has one caller, so the numbers of its jobs rise in the order of their saves.
    let caller = async |shop| {
        while !has_moved.get() {
            let kind = one_of(&[Kind::Hook, Kind::Sync, Kind::Feed]);
            let longest = one_of(&[50, 300, 3_000]);
            chain
                .order(shop, kind, || MS * random_below(longest) as u32)
                .await;
            pause(8).await;
        }
    };
    let moves = async {
        let moved = chain.move_at_random().await;
        has_moved.set(true);
        moved
    };
    tokio::join!(moves, join_all((0..COUNT).map(caller))).0?;
    let has_ended = async || {
        let has_all = DONE.with_borrow(Vec::len) >= chain.last_job.get() as usize;
        has_all && chain.waiting().await == Ok(Vec::new())
    };
    for _ in 0..30 {
        sleep(10 * SECOND).await;
        if has_ended().await {
            break;
        }
    }
    let mut seen = BTreeSet::new();
    if let Some(label) = BEGUN.take().into_iter().find(|it| !seen.insert(it.clone())) {
        return Err(format!("the effect {label} was repeated").into());
    }
    assert!(has_ended().await, "some effects have not ended");
    let done = DONE.take();
    for (shop, kind) in (0..COUNT).flat_map(|it| [(it, Kind::Sync), (it, Kind::Feed)]) {
        assert_in_order(&done, shop, kind);
    }
    chain.check_answers().await
}

async fn faults() -> Outcome {
    let chain = Chain::start(one_of(&[&[1][..], &[3], &[1, 1, 1], &[2, 1, 1]])).await?;
    let faults = chain.cluster.disturb(some_faults());
    let slowest = one_of(&[SECOND, 20 * SECOND, NEVER]);
    let caller = async |shop| loop {
        let kind = one_of(&[Kind::Hook, Kind::Sync, Kind::Patient]);
        let time = || match random_below(10) {
            0 if kind == Kind::Patient => slowest,
            _ => MS * random_below(300) as u32,
        };
        FAILURES.set(u32::from(random_below(4) == 0));
        chain.order(shop, kind, time).await;
        pause(10).await;
    };
    let _ = timeout(40 * SECOND, join_all((0..COUNT).map(caller))).await;
    faults.end().await?;
    // A node needs a moment to tell the others.
    sleep(65 * SECOND).await;
    let named = problems(chain.cluster.any_node().await).await;
    for shop in chain.waiting().await? {
        let name = if shop == 0 {
            "global/head"
        } else {
            "global/shops"
        };
        let is_about_work = |it: &String| it.contains("effect") && it.contains(name);
        if !named.iter().any(is_about_work) {
            return Err(format!("the work of the shop {shop} waits in silence: {named:?}").into());
        }
    }
    chain.check_answers().await
}

fn assert_in_order(labels: &[String], shop: u32, kind: Kind) {
    let prefix = format!("{shop} {kind:?} ");
    let own: Vec<_> = labels.iter().filter(|it| it.starts_with(&prefix)).collect();
    assert!(own.is_sorted_by(|a, b| a < b), "out of order: {own:?}");
}

impl Chain {
    async fn start(sizes: &[usize]) -> Result<Self, SimulationError> {
        observer::watch_panics();
        let (has_children, actors_max) = (random_below(4) == 0, one_of(&[2, 1_000]));
        let idle = one_of(&[SECOND, 600 * SECOND]);
        note(format_args!(
            "starts regions of {sizes:?} nodes; children: {has_children}; at most {actors_max} actors, idle for {idle:?}"
        ));
        let program = move |node: ClusterBuilder| {
            let spec = || Shop::spec().restart(Restart::Permanent);
            let node = with_provider(node).singleton(HEAD, spec());
            if has_children {
                node.supervisor(BRANCHES, move |_, ()| spec())
            } else {
                node.keyed(SHOPS, move |_| Shop::spec().stop_after_idle(idle))
            }
        };
        let configure = |config: ConfigBuilder| {
            (config.set("timings.lease_max", "3s")).set("node.actors_max", actors_max)
        };
        let regions: Vec<_> = REGIONS.into_iter().zip(sizes.iter().copied()).collect();
        let cluster = TestCluster::start_with(&regions, configure, program).await?;
        set_distances(&cluster, &REGIONS[..sizes.len()]);
        cluster.settle().await?;
        if has_children {
            let children = cluster.node("east", 0).supervisor(BRANCHES);
            try_join_all((1..COUNT).map(async |it| children.start(&it.to_string(), ()).await))
                .await?;
        }
        Ok(Self {
            cluster,
            regions: sizes.len(),
            has_children,
            last_job: Cell::new(0),
        })
    }

    /// Orders a few jobs, and repeats the call until it has an answer.
    async fn order(&self, shop: u32, kind: Kind, time: impl Fn() -> Duration) {
        let next = |_| {
            self.last_job.update(|it| it + 1);
            job(
                format!("{shop} {kind:?} {:05}", self.last_job.get()),
                time(),
            )
        };
        let jobs: Vec<_> = (0..=random_below(3)).map(next).collect();
        let key = self.last_job.get().to_string();
        while self
            .shop(shop)
            .await
            .order(kind, jobs.clone())
            .once(&key)
            .await
            != Ok(())
        {
            pause(1).await;
        }
    }

    async fn move_at_random(&self) -> Outcome {
        let nodes: Vec<_> = self.cluster.nodes().collect();
        for _ in 0..5 {
            pause(6).await;
            let node = one_of(&nodes);
            let order = match random_below(3) {
                0 => format!("hand-off head {}", one_of(&REGIONS[..self.regions])),
                1 => format!("drain {}", node.name()),
                _ => String::new(),
            };
            if !order.is_empty() {
                note(format_args!(
                    "{order}: {:?}",
                    run_command(node, &order).await
                ));
            }
            if !order.starts_with("hand-off") {
                node.leave().await?;
                node.restart().await?;
                self.cluster.settle().await?;
            }
        }
        Ok(())
    }

    /// Returns the shops that still wait for an answer.
    async fn waiting(&self) -> Result<Vec<u32>, CallError> {
        let mut waiting = Vec::new();
        for shop in 0..COUNT {
            let orders = self.shop(shop).await.orders().await?;
            waiting.extend((orders.waiting > 0).then_some(shop));
        }
        Ok(waiting)
    }

    async fn check_answers(&self) -> Outcome {
        for shop in 0..COUNT {
            let orders = self.shop(shop).await.orders().await?;
            assert_in_order(&orders.answers, shop, Kind::Sync);
        }
        Ok(observer::check()?)
    }

    async fn shop(&self, number: u32) -> ActorRef<Shop> {
        let node = self.cluster.any_node().await;
        match number {
            0 => node.singleton(HEAD),
            _ if self.has_children => node.supervisor(BRANCHES).get(&number.to_string()),
            _ => node.keyed(SHOPS).get(&number.to_string()),
        }
    }
}
