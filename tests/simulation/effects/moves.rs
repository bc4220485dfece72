//! A planned move waits for the attempts that run, and saves their results (F10).

use futures_util::future::try_join_all;
use quorate::testing::SimulationError;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tokio::time::{Instant, sleep};

use super::directed::run;
use super::shop::{
    BEGUN, DONE, FAILURES, Kind, MS, NEVER, SECOND, SHOPS, Shop, job, order, saved, with_provider,
    with_shops,
};
use crate::one_node::{command, one_node};

static HEAD: Name<Shop> = Name::new("head");
const KEYS: u32 = 12;

/// Starts three nodes, on each of which some of the shops run.
async fn start(spec: fn() -> ChildSpec<Shop>) -> Result<TestCluster, SimulationError> {
    let program = move |node| {
        let node = with_provider(node).keyed(SHOPS, move |_| spec());
        node.singleton(HEAD, spec())
    };
    let cluster = TestCluster::start(&[("east", 3)], program).await?;
    cluster.settle().await?;
    Ok(cluster)
}

async fn order_of_each(cluster: &TestCluster, kind: Kind, time: Duration) -> crate::Outcome {
    let jobs = |key: &str| {
        [
            job(format!("{key} old"), time),
            job(format!("{key} new"), MS),
        ]
    };
    let node = cluster.node("east", 0);
    let keys: Vec<_> = (0..KEYS).map(|it| it.to_string()).collect();
    try_join_all(keys.iter().map(|key| order(node, key, kind, jobs(key)))).await?;
    Ok(node
        .singleton(HEAD)
        .order(kind, jobs("head").into())
        .await?)
}

/// Asserts that each of these shops has had its two jobs done once, and in their order.
fn assert_once_and_in_order() {
    let (begun, done) = (BEGUN.take(), DONE.take());
    for key in (0..KEYS).map(|it| it.to_string()).chain(["head".into()]) {
        for labels in [&begun, &done] {
            let own = labels
                .iter()
                .filter_map(|it| it.strip_prefix(&format!("{key} ")));
            assert_eq!(own.collect::<Vec<_>>(), ["old", "new"], "{key}");
        }
    }
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_drain_neither_repeats_nor_reorders_effects() {
    let specs: [fn() -> ChildSpec<Shop>; 2] = [Shop::spec, || {
        Shop::spec().shutdown(Shutdown::After(20 * SECOND))
    }];
    for (spec, time) in specs.into_iter().zip([3 * SECOND, 12 * SECOND]) {
        run(async || {
            let cluster = start(spec).await?;
            order_of_each(&cluster, Kind::Sync, time).await?;
            let drain = async |it: usize| {
                let node = cluster.node("east", it);
                command(node, &format!("drain {}", node.name())).await
            };
            tokio::join!(drain(0), drain(1));
            sleep(20 * SECOND).await;
            assert_once_and_in_order();
            Ok(())
        });
    }
}

#[test]
fn a_node_that_leaves_saves_the_results_of_actors_that_have_ended() {
    run(async || {
        let program = |node| {
            let node = with_provider(node).singleton(HEAD, Shop::spec());
            node.keyed(SHOPS, |_| Shop::spec().stop_after_idle(200 * MS))
        };
        let cluster = TestCluster::start(&[("east", 1)], program).await?;
        cluster.settle().await?;
        order_of_each(&cluster, Kind::Sync, 3 * SECOND).await?;
        sleep(2 * SECOND).await;
        let node = cluster.node("east", 0);
        node.leave().await?;
        node.restart().await?;
        sleep(20 * SECOND).await;
        assert_once_and_in_order();
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_move_repeats_no_effect_whose_answer_has_found_no_room_in_its_record() {
    run(async || {
        let cluster = one_node(with_shops).await?;
        let node = cluster.node("east", 0);
        FAILURES.set(u32::MAX);
        let labels: Vec<_> = (0..300).map(|it| it.to_string()).collect();
        order(node, "ann", Kind::Sync, labels.iter().map(|it| job(it, MS))).await?;
        sleep(5 * SECOND).await;
        node.leave().await?;
        FAILURES.set(0);
        node.restart().await?;
        sleep(30 * SECOND).await;
        assert_eq!(saved(node, "ann").await?.answers, labels);
        assert_eq!(BEGUN.take(), labels);
        Ok(())
    });
}

#[test]
fn a_hanging_attempt_delays_a_move_by_the_shutdown_time_and_no_call() {
    run(async || {
        let cluster = start(Shop::spec).await?;
        order_of_each(&cluster, Kind::Sync, NEVER).await?;
        let (node, began) = (cluster.node("east", 0), Instant::now());
        let calls = async {
            for _ in 0..60 {
                let shop = async |it: u32| node.keyed(SHOPS).get(&it.to_string()).orders().await;
                let sent = Instant::now();
                try_join_all((0..KEYS).map(shop)).await?;
                assert!(sent.elapsed() < SECOND, "{:?}", sent.elapsed());
                sleep(100 * MS).await;
            }
            Ok::<_, CallError>(())
        };
        let leave = async { (cluster.node("east", 1).leave().await, began.elapsed()) };
        let (calls, (left, took)) = tokio::join!(calls, leave);
        assert!(took > 3 * SECOND && took < 6 * SECOND, "{took:?}");
        calls?;
        Ok(left?)
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_effects_for_which_a_caller_waits_go_on_during_a_move() {
    run(async || {
        let cluster = start(Shop::spec).await?;
        let node = cluster.node("east", 0);
        let call = async |it: u32| {
            let jobs = (0..3).map(|step| job(format!("{it} {step}"), 500 * MS));
            let shop = node.keyed(SHOPS).get(&it.to_string());
            shop.order_and_wait(jobs.collect()).await
        };
        let leave = async {
            sleep(300 * MS).await;
            cluster.node("east", 1).leave().await
        };
        let (answered, left) = tokio::join!(try_join_all((0..KEYS).map(call)), leave);
        answered?;
        assert_eq!(saved(node, "0").await?.answers, ["0 0", "0 1", "0 2"]);
        assert_eq!(BEGUN.take().len(), 3 * KEYS as usize);
        Ok(left?)
    });
}
