//! The entries of actors in the database, and their moves.

use std::cell::Cell;
use std::convert::identity;

use quorate_regions::cli::Exit;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::TestNode;
use tests::three_regions::until;

use crate::stores::room::{HOUR, ROOMS, assert_lines, only_rooms, visit, write};

use super::server::Server;
use super::{ONE_NODE, quorate, start};

const ROWS: &str = "SELECT count(*) FROM quorate_records WHERE name = 'test/rooms+rows'";

fn in_postgres(config: ConfigBuilder) -> ConfigBuilder {
    config.set("singletons.rooms.store", "postgres")
}

async fn move_to(node: &TestNode, store: &str) {
    let (exit, text) = quorate(node, &format!("move-records rooms --to {store}")).await;
    assert_eq!(exit, Exit::Well, "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn entries_survive_crashes_and_leave_the_database_with_their_actor() {
    let server = Server::new().await;
    let cluster = start(&server, &ONE_NODE, in_postgres, only_rooms).await;
    let node = cluster.node("east", 0);
    let room = node.keyed(ROOMS).get("a");
    write(&room, 0..300, 5_000).await;
    server.proxy.cut();
    write(&room, 0..10, 0).await;
    assert_eq!(visit(&room, 0..1_250).await, 1_250);
    server.kill();
    server.start();
    node.restart().await.expect("it starts");

    let room = node.keyed(ROOMS).get("a");
    assert_lines(&room, 10..300).await;
    assert_eq!(visit(&room, 0..1_251).await, 1_251);
    let keys = "SELECT key FROM quorate_records WHERE name = 'test/rooms' OR key IS NOT NULL";
    assert_eq!(server.sql(keys).await, ["a"]);
    cluster.pass(37 * HOUR).await;
    server.until(ROWS, "292").await;
    until("a delete", async || {
        node.keyed(ROOMS).forget("a").await.ok()
    })
    .await;
    server.until(ROWS, "0").await;
    server
        .until("SELECT sum(records + bytes) FROM quorate_shards", "0")
        .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn entries_move_there_and_back_under_calls_and_across_a_crash() {
    let server = Server::new().await;
    let cluster = start(&server, &ONE_NODE, identity, only_rooms).await;
    cluster.settle().await.expect("it settles");
    let (node, mut first) = (cluster.node("east", 0), 0);
    let room = node.keyed(ROOMS).get("a");
    write(&room, 0..1_500, 10).await;
    for (store, rows) in [("postgres", "1502"), ("regions", "0")] {
        let has_moved = Cell::new(false);
        let calls = async {
            while !has_moved.get() {
                write(&room, first..first + 1, 0).await;
                write(&room, first + 1_500..first + 1_501, 10).await;
                first += 1;
                assert_lines(&room, first..first + 1_500).await;
            }
        };
        tokio::join!(calls, async {
            move_to(node, store).await;
            has_moved.set(true);
        });
        server.until(ROWS, rows).await;
    }

    // The move stands still in the middle of the entries, until the node has crashed.
    server
        .sql("ALTER TABLE quorate_shards ADD CONSTRAINT few CHECK (records < 1200)")
        .await;
    let has_begun = "SELECT max(records) > 1000 FROM quorate_shards";
    tokio::select! {
        _ = quorate(node, "move-records rooms --to postgres") => {}
        () = server.until(has_begun, "t") => {}
    }
    node.kill().await;
    server
        .sql("ALTER TABLE quorate_shards DROP CONSTRAINT few")
        .await;
    node.restart().await.expect("it starts");
    cluster.settle().await.expect("it settles");
    move_to(node, "postgres").await;
    assert_lines(&node.keyed(ROOMS).get("a"), first..first + 1_500).await;
    assert_eq!(cluster.row_counts("rooms").await["east"], 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_new_cluster_inherits_the_entries_of_released_records() {
    let server = Server::new().await;
    let lost = start(&server, &ONE_NODE, in_postgres, only_rooms).await;
    for key in ["a", "brief"] {
        write(&lost.node("east", 0).keyed(ROOMS).get(key), 0..100, 10_000).await;
    }
    server.until(ROWS, "204").await;
    lost.kill("east").await;
    server
        .sql("UPDATE quorate_shards SET owner = NULL WHERE shard LIKE 'test/rooms:%'")
        .await;

    let cluster = start(&server, &ONE_NODE, in_postgres, only_rooms).await;
    assert_lines(&cluster.node("east", 0).keyed(ROOMS).get("a"), 0..100).await;
    cluster.pass(2 * HOUR).await;
    server.until(ROWS, "102").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn the_status_names_entries_that_the_database_keeps_refusing() {
    let server = Server::new().await;
    let cluster = start(&server, &ONE_NODE, in_postgres, only_rooms).await;
    let node = cluster.node("east", 0);
    let room = node.keyed(ROOMS).get("a");
    write(&room, 0..1, 1).await;
    server
        .sql("ALTER TABLE quorate_records ADD CONSTRAINT keyed CHECK (key IS NOT NULL)")
        .await;
    write(&room, 0..10, 1_000).await;
    until("the problem", async || {
        let (_, status) = quorate(node, "status").await;
        status
            .contains("keeps failing for the entries of")
            .then_some(())
    })
    .await;
    assert_lines(&room, 0..10).await;
    server
        .sql("ALTER TABLE quorate_records DROP CONSTRAINT keyed")
        .await;
    server.until(ROWS, "12").await;
}
