//! Indexes of keyed actors whose records are in the database.

use quorate_regions::ClusterBuilder;
use quorate_regions::keyed::Index;
use tests::three_regions::until;

use super::server::Server;
use super::{CARTS, ONE_NODE, add, fill, in_postgres, numbers, program, start};

static BY_FIRST_ITEM: Index<String> = Index::new("by-first-item");

fn with_index(node: ClusterBuilder) -> ClusterBuilder {
    program(node).index(CARTS, BY_FIRST_ITEM, |items: &Vec<String>| {
        items.first().map(|it| (it.clone(), ()))
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn an_index_fills_and_follows_and_costs_a_save_nothing_that_changes_no_row() {
    let server = Server::new().await;
    let cluster = start(&server, &ONE_NODE, in_postgres, program).await;
    let node = cluster.node("east", 0);
    fill(node, &numbers(300)).await;
    node.restart_with(with_index).await.expect("it starts");
    let index = || node.keyed(CARTS).index(BY_FIRST_ITEM);
    let rows = until("the fill", async || index().await.ok()).await;
    assert_eq!(rows.len(), 300);
    assert!(rows.is_sorted_by_key(|it| &it.key) && rows.iter().all(|it| it.key == it.actor));

    server.proxy.cut();
    add(node, "ann", "7").await;
    until("a delete", async || {
        node.keyed(CARTS).forget("7").await.ok()
    })
    .await;
    until("the changes", async || {
        let rows = index().get("7").await.ok()?;
        matches!(&rows[..], [row] if row.actor == "ann").then_some(())
    })
    .await;

    // A record that is due for nothing gets no further write.
    let due =
        "SELECT count(*) FROM quorate_records WHERE name = 'test/carts' AND remind_at IS NOT NULL";
    server.until(due, "0").await;
    add(node, "ann", "a second item").await;
    assert_eq!(server.sql(due).await, ["0"]);
}
