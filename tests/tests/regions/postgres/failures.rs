//! Lost nodes, servers and connections.

use tests::three_regions::{ONE_NODE_EACH, until};

use super::server::Server;
use super::{CARTS, add, assert_refused, impatient, items, program, start, views};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn confirmed_saves_outlive_failures_and_late_writes_change_nothing() {
    let server = Server::new().await;
    let cluster = start(&server, &ONE_NODE_EACH, impatient, program).await;
    cluster.settle().await.expect("it settles");
    let (node, proxy) = (cluster.node("east", 0), &server.proxy);
    let carts = node.keyed(CARTS);
    for key in ["ann", "bob", "eve"] {
        add(node, key, "tea").await;
    }

    // A write without an answer races with its repetition.
    proxy.hold(Some("honey"));
    tokio::join!(add(node, "ann", "honey"), async {
        until("a write", async || proxy.is_holding().then_some(())).await;
        proxy.hold(None);
        proxy.deliver().await;
    });
    let ann = [r#"["tea", "honey"]"#];
    assert_eq!(views(&server, "ann").await, ann);

    // Writes arrive after the key was loaded again, or deleted.
    proxy.hold(Some("poison"));
    let doubt = async |key| {
        until("a write in doubt", async || {
            let saved = carts.get(key).add("poison".into()).await;
            assert!(saved.is_err());
            proxy.is_holding().then_some(())
        })
        .await;
    };
    doubt("ann").await;
    assert_eq!(items(node, "ann").await, ["tea", "honey"]);
    proxy.deliver().await;
    assert_eq!(views(&server, "ann").await, ann);
    doubt("bob").await;
    until("a delete", async || carts.forget("bob").await.ok()).await;
    proxy.deliver().await;
    assert_eq!(views(&server, "bob").await, [""; 0]);

    // The write of a killed holder arrives after the take-over.
    let shard = "SELECT split_part(shard, ':', 2) FROM quorate_records WHERE key = 'ann'";
    let shard = format!("carts.shard-{}", server.sql(shard).await[0]);
    let holder = until("a holder", async || {
        let mut all = node.cluster().status().await?.singletons.into_iter();
        all.find(|it| it.resource.name.as_str() == shard)?.holder
    })
    .await;
    let holder = cluster.node(holder.region.expect("a member").as_str(), 0);
    let node = cluster.nodes().find(|it| it.name() != holder.name());
    let node = node.expect("three nodes");
    tokio::select! {
        () = add(holder, "ann", "poison") => panic!("the write is held back"),
        () = until("a write", async || proxy.is_holding().then_some(())) => {}
    }
    holder.kill().await;
    assert_eq!(items(node, "ann").await, ["tea", "honey"]);
    proxy.deliver().await;
    assert_eq!(views(&server, "ann").await, ann);

    server.kill();
    assert_refused(node, "eve", "PostgreSQL is unavailable").await;
    server.start();
    add(node, "ann", "milk").await;
    assert_eq!(items(node, "ann").await, ["tea", "honey", "milk"]);
    let counted = server.sql("SELECT sum(records) FROM quorate_shards").await;
    assert_eq!(counted, ["2"]);

    // The holder still trusts its lease, as after a pause that its clock has missed.
    server
        .sql("UPDATE quorate_shards SET epoch = epoch * 2")
        .await;
    assert_refused(node, "ann", "a later epoch").await;
    assert_eq!(views(&server, "ann").await, [r#"["tea", "honey", "milk"]"#]);
}
