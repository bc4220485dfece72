//! No actor takes the workers of a kind, or the couriers of a name, from the others (F9, D9).

use futures_util::future::try_join_all;
use quorate_regions::keyed::Index;
use quorate_regions::prelude::*;
use tokio::time::{Instant, sleep};

use super::directed::run;
use super::shop::{
    IS_DOWN, Kind, MS, NEVER, Orders, SECOND, SHOPS, Shop, job, order, saved, time_until_done,
    with_provider, with_shops,
};
use crate::one_node::one_node;

/// The default time limit of an attempt.
const TIMEOUT: Duration = Duration::from_secs(30);

#[test]
fn an_effect_begins_within_one_timeout_beside_the_hanging_effects_of_another_actor() {
    run(async || {
        let cluster = one_node(with_shops).await?;
        let node = cluster.node("east", 0);
        order(node, "noisy", Kind::Hook, (0..256).map(|it| job(it, NEVER))).await?;
        sleep(SECOND).await;
        order(node, "quiet", Kind::Hook, [job("sound", MS)]).await?;
        let took = time_until_done("sound").await;
        assert!(took <= TIMEOUT, "{took:?}");
        Ok(())
    });
}

#[test]
fn retries_leave_a_worker_to_first_attempts() {
    run(async || {
        let cluster = one_node(with_shops).await?;
        let node = cluster.node("east", 0);
        let bad = async |it: u32| order(node, &it.to_string(), Kind::Feed, [job(it, NEVER)]).await;
        try_join_all((0..12).map(bad)).await?;
        sleep(3 * TIMEOUT).await;
        order(node, "quiet", Kind::Feed, [job("sound", MS)]).await?;
        let took = time_until_done("sound").await;
        assert!(took < SECOND, "{took:?}");
        Ok(())
    });
}

static WAITING: Index<u32> = Index::new("waiting");

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn the_failing_effects_of_idle_actors_do_not_keep_an_index_stale() {
    const ACTORS: u32 = 2_300;
    run(async || {
        let cluster = one_node(|node| {
            let spec = |key: &str| match Shop::spec().stop_after_idle(SECOND) {
                spec if key == "brief" => spec.forget_after(10 * SECOND),
                spec => spec,
            };
            let rows = |it: &Orders| [(it.waiting, ())];
            (with_provider(node).keyed(SHOPS, spec)).index(SHOPS, WAITING, rows)
        });
        let cluster = cluster.await?;
        let node = cluster.node("east", 0);
        IS_DOWN.set(true);
        for group in 0..ACTORS / 100 {
            let one = async |it: u32| order(node, &it.to_string(), Kind::Hook, [job(it, MS)]).await;
            try_join_all((group * 100..(group + 1) * 100).map(one)).await?;
        }
        sleep(60 * SECOND).await;
        node.keyed(SHOPS).get("brief").pad(1).await?;
        let (began, rows) = (Instant::now(), || node.keyed(SHOPS).index(WAITING).get(&0));
        sleep(5 * SECOND).await;
        assert_eq!(rows().await?.len(), 1);
        while !rows().await?.is_empty() {
            assert!(began.elapsed() < 30 * SECOND, "the row outlives its state");
            sleep(SECOND).await;
        }

        IS_DOWN.set(false);
        sleep(120 * SECOND).await;
        for actor in 0..ACTORS {
            assert_eq!(saved(node, &actor.to_string()).await?.waiting, 0, "{actor}");
        }
        Ok(())
    });
}
