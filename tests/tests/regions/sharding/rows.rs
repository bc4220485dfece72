//! The entries of singletons, keyed actors and children outgrow their records, and leave no rows.

use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::simulate;
use tests::three_regions::until;

use crate::stores::room::{
    BOOTHS, HALL, HOUR, ROOMS, all_kinds, assert_lines, each_kind, only_hall, only_rooms, write,
};

const REGIONS: [(&str, usize); 3] = [("east", 1), ("south", 1), ("west", 1)];
const NAMES: [&str; 3] = ["hall", "rooms", "booths"];
const FAR: Duration = Duration::from_millis(80);
/// The rows of an actor beside its lines: the space row, and the schema of the table.
const OTHER_ROWS: u64 = 2;

/// Waits until so many regions answer, each with so many rows of a name.
async fn until_rows(cluster: &TestCluster, name: &'static str, regions: usize, rows: u64) {
    until(name, async || {
        let counts = cluster.row_counts(name).await.into_values();
        counts.eq(vec![rows; regions]).then_some(())
    })
    .await;
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn tables_beyond_the_size_of_a_record_survive_the_loss_of_each_region() {
    simulate(async || {
        let cluster = TestCluster::start(&REGIONS, all_kinds)
            .await
            .expect("it starts");
        for room in each_kind(cluster.node("east", 0)).await {
            write(&room, 0..130, 10_000).await;
        }
        for (round, (region, _)) in (0..).zip(REGIONS) {
            cluster.kill(region).await;
            for room in each_kind(cluster.any_node().await).await {
                write(&room, round..round + 1, 0).await;
                write(&room, 130 + round..131 + round, 10).await;
                assert_lines(&room, round + 1..131 + round).await;
            }
            cluster.restart(region).await.expect("it starts");
        }
        for name in NAMES {
            until_rows(&cluster, name, 3, 130 + OTHER_ROWS).await;
        }
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn each_way_to_forget_an_actor_deletes_its_rows_and_no_others() {
    simulate(async || {
        let cluster = TestCluster::start(&REGIONS[..1], all_kinds)
            .await
            .expect("it starts");
        let node = cluster.node("east", 0);
        for (name, room) in NAMES.into_iter().zip(each_kind(node).await) {
            for _ in 0..10 {
                write(&room, 0..20, 1_000).await;
                room.clear().await.expect("a reply").expect("a save");
            }
            write(&room, 30..40, 1_000).await;
            until_rows(&cluster, name, 1, 10 + OTHER_ROWS).await;
        }
        write(&node.keyed(ROOMS).get("brief"), 0..10, 1_000).await;
        until_rows(&cluster, "rooms", 1, 2 * (10 + OTHER_ROWS)).await;
        node.restart().await.expect("it starts");
        cluster.pass(2 * HOUR).await;
        until_rows(&cluster, "rooms", 1, 10 + OTHER_ROWS).await;

        node.keyed(ROOMS).forget("a").await.expect("a delete");
        node.supervisor(BOOTHS).stop("a").await.expect("a stop");
        until_rows(&cluster, "rooms", 1, 0).await;
        until_rows(&cluster, "booths", 1, 0).await;
        assert_lines(&node.singleton(HALL), 30..40).await;
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn rows_that_a_crash_has_left_behind_go_within_a_day() {
    simulate(async || {
        let cluster = TestCluster::start(&REGIONS[..1], all_kinds)
            .await
            .expect("it starts");
        let node = cluster.node("east", 0);
        let rooms = each_kind(node).await;
        for (name, room) in NAMES.into_iter().zip(&rooms) {
            write(room, 0..10, 1_000).await;
            until_rows(&cluster, name, 1, 10 + OTHER_ROWS).await;
        }
        write(&node.keyed(ROOMS).get("kept"), 0..20, 1_000).await;
        until_rows(&cluster, "rooms", 1, 30 + 2 * OTHER_ROWS).await;
        for room in rooms {
            room.clear().await.expect("a reply").expect("a save");
        }
        node.restart().await.expect("it starts");
        until_rows(&cluster, "booths", 1, 10 + OTHER_ROWS).await;
        cluster.pass(25 * HOUR).await;
        for (name, rows) in NAMES.into_iter().zip([0, 20 + OTHER_ROWS, 0]) {
            until_rows(&cluster, name, 1, rows).await;
        }
        assert_lines(&node.keyed(ROOMS).get("kept"), 0..20).await;
    });
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_region_that_was_away_keeps_no_row_of_a_forgotten_actor() {
    simulate(async || {
        let cluster = TestCluster::start(&REGIONS, only_hall)
            .await
            .expect("it starts");
        let hall = cluster.node("east", 0).singleton(HALL);
        write(&hall, 0..2_500, 1).await;
        until_rows(&cluster, "hall", 3, 2_500 + OTHER_ROWS).await;
        cluster.kill("west").await;
        until("a save", async || hall.clear().await.ok()?.ok()).await;
        // One row says that the space is dropped, and outlasts the holder.
        until_rows(&cluster, "hall", 2, 1).await;
        for (region, _) in REGIONS {
            cluster.restart(region).await.expect("it starts");
        }
        until_rows(&cluster, "hall", 3, 0).await;
    });
}

#[test]
fn regional_names_and_places_have_rows_from_their_first_save_on() {
    simulate(async || {
        let cluster = TestCluster::start_apart(
            &REGIONS,
            &[
                ("east", "west", FAR),
                ("east", "south", FAR),
                ("south", "west", FAR),
            ],
            |it| {
                it.set("singletons.hall.scope", "region")
                    .set("singletons.rooms.places.eu", ["west", "east"])
            },
            |node| only_rooms(only_hall(node)),
        );
        let cluster = cluster.await.expect("it starts");
        let node = cluster.node("east", 0);
        for room in [node.singleton(HALL), node.keyed(ROOMS).at("eu").get("a")] {
            write(&room, 0..10, 1_000).await;
        }
        until_rows(&cluster, "rooms@eu", 3, 10 + OTHER_ROWS).await;
        let counts = cluster.row_counts("hall").await.into_values();
        assert_eq!(counts.collect::<Vec<_>>(), [10 + OTHER_ROWS, 0, 0]);
    });
}
