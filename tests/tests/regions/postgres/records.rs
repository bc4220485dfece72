//! Lists, views, reminders, lifetimes and children in the database, and the move of records.

use std::cell::Cell;
use std::convert::identity;

use quorate_regions::cli::Exit;
use quorate_regions::testing::TestNode;
use tests::three_regions::{ONE_NODE_EACH, until};

use super::server::Server;
use super::{
    CARTS, CHILDREN, DAY, ONE_NODE, add, fill, in_postgres, items, program, quorate, spec, start,
    views,
};

async fn list(node: &TestNode) -> Vec<String> {
    until("a list", async || {
        let (mut cursor, mut keys) = (node.keyed(CARTS).keys_with_prefix(""), Vec::new());
        while let Some(key) = cursor.next().await.ok()? {
            keys.push(key);
        }
        Some(keys)
    })
    .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn actors_work_in_the_database_as_in_the_regions_and_sql_reads_them() {
    let server = Server::new().await;
    let configure = |config| {
        in_postgres(config)
            .set("singletons.children.store", "postgres")
            .set("singletons.children.scope", "region")
    };
    let with_children = |node| program(node).supervisor(CHILDREN, |_, _| spec());
    let cluster = start(&server, &ONE_NODE, configure, with_children).await;
    cluster.settle().await.expect("it settles");
    let node = cluster.node("east", 0);

    // Neither `text` nor `jsonb` can hold U+0000.
    let keys = (0..100).flat_map(|n| ["a", "B", "ä", "\0"].map(|start| format!("{start}{n}")));
    let mut keys: Vec<_> = keys.chain(["brief".into(), "x".repeat(1_024)]).collect();
    fill(node, &keys).await;
    keys.sort();
    assert_eq!(list(node).await, keys);
    let readable = "SELECT count(*) FROM quorate_records WHERE view->>0 = key";
    assert_eq!(server.sql(readable).await, ["302"]);
    let carts = node.keyed(CARTS);
    let nearby = until("a read", async || {
        carts.saved_nearby::<Vec<String>>("ä7").await.ok()
    });
    assert_eq!(nearby.await.expect("a state").state, ["ä7"]);

    until("a reminder", async || {
        carts.get("a1").promise().await.ok()?.ok()
    })
    .await;
    let children = node.supervisor(CHILDREN);
    until("a child", async || {
        drop(children.start("child", 7).await);
        children.get("child").add("toy".into()).await.ok()
    })
    .await;
    let name = "SELECT name FROM quorate_records WHERE key = 'child'";
    assert_eq!(server.sql(name).await, ["test/east/children"]);

    node.restart().await.expect("it starts");
    assert_eq!(items(node, "\u{0}7").await, ["\u{0}7"]);
    let children = node.supervisor(CHILDREN);
    let listed = until("the children", async || children.children().await.ok()).await;
    assert_eq!(listed.len(), 1);
    let toys = until("the child", async || {
        children.get("child").items().await.ok()
    });
    assert_eq!(toys.await, ["toy"]);
    assert_eq!(views(&server, "a1").await, [r#"["a1"]"#]);
    assert_eq!(views(&server, "brief").await.len(), 1);
    cluster.pass(2 * DAY).await;
    until("the reminder, and the end of the lifetime", async || {
        let is_reminded = views(&server, "a1").await == [r#"["a1", "gift"]"#];
        (is_reminded && views(&server, "brief").await.is_empty()).then_some(())
    })
    .await;
    let miscounted = "SELECT sum(records), sum(bytes), sum(reminded) FROM quorate_shards
        EXCEPT SELECT count(*), sum(bytes), count(remind_at) FROM quorate_records";
    assert_eq!(server.sql(miscounted).await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn records_move_there_and_back_under_calls() {
    let server = Server::new().await;
    let cluster = start(&server, &ONE_NODE_EACH, identity, program).await;
    cluster.settle().await.expect("it settles");
    let node = cluster.node("east", 0);
    let carts = node.keyed(CARTS);
    let mut keys: Vec<_> = (100..200).map(|n| n.to_string()).collect();
    fill(node, &keys).await;
    let mut expected: Vec<_> = keys[..10].iter().map(|key| vec![key.clone()]).collect();

    for (round, store) in ["postgres", "regions", "postgres"].into_iter().enumerate() {
        let has_moved = Cell::new(false);
        let calls = async {
            let deleted = keys.pop().expect("a key");
            until("a delete", async || carts.forget(&deleted).await.ok()).await;
            for call in (0..).take_while(|_| !has_moved.get()) {
                let item = format!("{round}.{call}");
                add(node, &keys[call % 10], &item).await;
                expected[call % 10].push(item);
            }
        };
        tokio::join!(calls, async {
            let (exit, text) = quorate(node, &format!("move-records carts --to {store}")).await;
            assert_eq!(exit, Exit::Well, "{text}");
            has_moved.set(true);
        });
        assert_eq!(list(node).await, keys);
        let rows = server
            .sql("SELECT view->>0 FROM quorate_records ORDER BY key")
            .await;
        assert_eq!(rows, if store == "postgres" { &keys[..] } else { &[] });
        for (key, items) in keys.iter().zip(&expected) {
            let saved = until("a read", async || {
                carts.saved::<Vec<String>>(key).await.ok()
            });
            assert_eq!(saved.await.as_ref(), Some(items));
        }
    }
}
