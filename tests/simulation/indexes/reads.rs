//! Reads and counts by key, by range and in pages, in places, at a distance, and with lost nodes.

use quorate::testing::SimulationError;
use quorate_protocol::mutations::Mutation;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::keyed::{Index, IndexError, IndexQuery};
use quorate_regions::testing::{TestCluster, TestNode};
use tokio::time::{Instant, sleep};

use super::{
    Details, MS, PHOTOS, SECOND, TAGGED, far_regions, one_node, run, tag, tag_many, tagged,
    with_indexes,
};
use crate::Outcome;
use crate::counters::Counters;
use crate::planted::is_found;

async fn read(query: IndexQuery<u8, ()>) -> Vec<(u8, String)> {
    let rows = query.await.expect("it is complete").into_iter();
    rows.map(|it| (it.key, it.actor)).collect()
}

#[test]
fn keys_ranges_and_pages_have_the_rows_of_all_shards_in_order() {
    run(pages);
}

#[test]
#[ignore = "slow: .ci/run planted"]
fn finds_a_shard_that_is_asked_only_once() {
    is_found(Mutation::AsksShardsOnce, pages, "a page lacks rows");
}

async fn pages() -> Outcome {
    let cluster = one_node(with_indexes).await?;
    let node = cluster.node("east", 0);
    tag_many(node, 200).await?;
    // One shard has far more of these rows than it is asked for at first.
    tag(node, "many", &(100..=255).collect::<Vec<_>>()).await?;
    sleep(SECOND).await;
    let mut all: Vec<_> = (0..200).map(|it| (it % 10, format!("{it:03}"))).collect();
    all.sort();
    all.extend((100..=255).map(|it| (it, "many".to_owned())));
    let index = || node.keyed(PHOTOS).index(TAGGED);

    assert_eq!(read(index()).await, all);
    assert_eq!(read(index().get(&3)).await, all[60..80]);
    assert_eq!(read(index().get(&50)).await, []);
    assert_eq!(read(index().range(1..3)).await, all[20..60]);
    assert_eq!(read(index().range(9..=100)).await, all[180..201]);
    assert_eq!(read(index().range(255..)).await, all[355..]);
    assert_eq!(read(index().limit(0)).await, []);
    for (query, count) in [
        (index(), 356),
        // The rows of "many" need a second page.
        (index().limit(400), 356),
        (index().rev().limit(400), 356),
        (index().limit(300), 300),
        (index().range(1..3), 40),
        (index().after(&9, "199"), 156),
        (index().get(&50), 0),
    ] {
        assert_eq!(query.count().await, Ok(count));
    }
    for is_reversed in [false, true] {
        let page = || if is_reversed { index().rev() } else { index() }.limit(50);
        let mut rows = read(page()).await;
        while let Some((key, actor)) = rows.last().filter(|_| rows.len() % 50 == 0) {
            rows.extend(read(page().after(key, actor)).await);
        }
        assert!(rows == all, "a page lacks rows: {rows:?}");
        all.reverse();
    }
    Ok(())
}

#[test]
fn the_rows_of_one_actor_with_the_same_key_all_count_and_share_a_page() {
    run(async || {
        let cluster = one_node(with_indexes).await?;
        let node = cluster.node("east", 0);
        tag(node, "a", &[1, 2, 1, 1]).await?;
        sleep(SECOND).await;
        let index = || node.keyed(PHOTOS).index(TAGGED).limit(1);
        assert_eq!(read(index()).await, vec![(1, "a".to_owned()); 3]);
        assert_eq!(read(index().after(&1, "a")).await, [(2, "a".to_owned())]);
        assert_eq!(node.keyed(PHOTOS).index(TAGGED).count().await, Ok(4));
        Ok(())
    });
}

/// Starts a cluster whose nodes all have shards and rows.
async fn spread(regions: &[(&str, usize)]) -> Result<TestCluster, SimulationError> {
    let cluster = TestCluster::start(regions, with_indexes).await?;
    cluster.settle().await?;
    tag_many(cluster.node("east", 0), 200).await?;
    sleep(10 * SECOND).await;
    Ok(cluster)
}

#[test]
fn a_read_or_a_count_asks_each_node_once() {
    run(async || {
        let counters = Counters::default();
        let _recording = metrics::set_default_local_recorder(&counters);
        let sent = || counters.sum("quorate_session_sent_bytes_total");
        // Each node reads its rows in its own process, so only the requests and answers are sent.
        let cluster = spread(&[("east", 1), ("west", 1), ("north", 1)]).await?;
        let index = || cluster.node("east", 0).keyed(PHOTOS).index(TAGGED);
        let before = sent();
        for _ in 0..50 {
            assert_eq!(
                read(index().range(3..).limit(1)).await,
                [(3, "003".to_owned())]
            );
            assert_eq!(index().count().await, Ok(200));
        }
        // A request to each shard of the other nodes would take more than twice as much.
        let bytes = (sent() - before) / 100;
        assert!((1..2_000).contains(&bytes), "{bytes}");
        Ok(())
    });
}

#[test]
fn a_read_that_may_be_incomplete_waits_for_no_lost_node_and_any_other_has_all_rows() {
    for lose in [TestNode::cut, |it: &TestNode| it.freeze(60 * SECOND)] {
        run(async || {
            let cluster = spread(&[("east", 3)]).await?;
            let index = || cluster.node("east", 0).keyed(PHOTOS).index(TAGGED);
            let status = cluster.node("east", 0).cluster().status().await;
            let leads = |at: usize| {
                status
                    .as_ref()
                    .is_some_and(|it| it.regions[0].voters[at].leads)
            };
            lose(cluster.node("east", if leads(1) { 2 } else { 1 }));
            let began = Instant::now();
            let (some, all) = tokio::join!(
                async { (read(index().even_if_incomplete()).await, began.elapsed()) },
                read(index())
            );
            assert!(
                (100..170).contains(&some.0.len()) && some.1 < 1_300 * MS,
                "{some:?}"
            );
            assert_eq!(all.len(), 200);
            sleep(5 * SECOND).await;
            assert_eq!(read(index().even_if_incomplete()).await, all);
            Ok(())
        });
    }
}

#[test]
fn only_the_first_read_waits_a_second_for_shards_that_no_node_can_take() {
    run(async || {
        let regions = [("east", 1), ("west", 1), ("north", 1)];
        let configure = |it: ConfigBuilder| it.set("singletons.photos.home", ["west"]);
        let cluster = TestCluster::start_with(&regions, configure, with_indexes).await?;
        cluster.settle().await?;
        let node = cluster.node("east", 0);
        tag(node, "a", &[1]).await?;
        let rows = || read(node.keyed(PHOTOS).index(TAGGED).even_if_incomplete());
        cluster.kill("west").await;
        sleep(10 * SECOND).await;
        for wait_max in [1_300 * MS, 10 * MS] {
            let began = Instant::now();
            assert_eq!(rows().await, []);
            assert!(began.elapsed() < wait_max, "{:?}", began.elapsed());
        }
        cluster.restart("west").await?;
        cluster.settle().await?;
        sleep(5 * SECOND).await;
        assert_eq!(rows().await, [(1, "a".to_owned())]);
        Ok(())
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn an_index_shows_a_save_within_half_a_second_at_a_distance() {
    run(async || {
        let cluster = far_regions(with_indexes).await?;
        let node = cluster.node("east", 0);
        tag(node, "a", &[1]).await?;
        sleep(10 * SECOND).await;
        node.keyed(PHOTOS).get("a").details().await?;
        let began = Instant::now();
        tag(node, "a", &[2]).await?;
        assert!(
            began.elapsed() < 72 * MS,
            "the save has waited for the index"
        );
        while tagged(node).await? != [(2, "a".to_owned())] {
            sleep(10 * MS).await;
        }
        println!("the index shows the save after {:?}", began.elapsed());
        assert!(began.elapsed() < 500 * MS, "{:?}", began.elapsed());
        Ok(())
    });
}

#[test]
fn each_place_has_its_own_rows_and_a_regional_place_keeps_them_in_its_region() {
    run(async || {
        let regions = [("east", 1), ("west", 1), ("north", 1)];
        let configure = |it: ConfigBuilder| it.set("singletons.photos.scope", "region");
        let cluster = TestCluster::start_with(&regions, configure, with_indexes).await?;
        cluster.settle().await?;
        let photos = cluster.node("east", 0).keyed(PHOTOS);
        sleep(10 * SECOND).await;
        let mut counts = cluster.row_counts("photos").await;
        photos.at("west").get("a").tag(1, vec![7]).await?;
        sleep(SECOND).await;
        assert_eq!(
            read(photos.at("west").index(TAGGED)).await,
            [(7, "a".to_owned())]
        );
        assert_eq!(read(photos.index(TAGGED)).await, []);
        // The photo has a row in each index, and their list.
        *counts.get_mut("west").expect("it runs") += 3;
        assert_eq!(cluster.row_counts("photos").await, counts);
        Ok(())
    });
}

#[test]
fn an_index_that_no_node_keeps_is_incomplete_and_never_empty() {
    run(async || {
        let cluster = one_node(with_indexes).await?;
        let photos = cluster.node("east", 0).keyed(PHOTOS);
        assert_eq!(
            photos.index(TAGGED.version(2)).await,
            Err(IndexError::Incomplete)
        );
        let wider: Index<u16> = Index::new("tagged");
        assert_eq!(photos.index(wider).await, Err(IndexError::Incomplete));
        Ok(())
    });
}

#[test]
fn a_node_refuses_two_indexes_with_one_name() {
    run(async || {
        let twice = |node| with_indexes(node).index(PHOTOS, TAGGED.version(2), |_: &Details| None);
        let started = TestCluster::start(&[("east", 1)], twice).await;
        let error = started.map(drop).expect_err("it is refused").to_string();
        assert!(
            error.contains("`tagged`") && error.contains("another index"),
            "{error}"
        );
        Ok(())
    });
}
