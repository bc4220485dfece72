//! Standbys, several hosts, and fail-overs.

use tests::three_regions::until;
use tokio::net::TcpListener;

use super::server::{PASSWORD, Server};
use super::{
    CARTS, ONE_NODE, add, all_shards_open, assert_refused, fill, impatient, in_postgres, items,
    numbers, program, quorate, start, try_add, views,
};

const SESSIONS: &str = "SELECT count(*) FROM pg_stat_activity WHERE application_name = 'quorate'";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_standby_that_answers_in_place_of_the_primary_serves_no_load() {
    let primary = Server::new().await;
    let cluster = start(&primary, &ONE_NODE, impatient, program).await;
    let node = cluster.node("east", 0);
    add(node, "ann", "tea").await;
    all_shards_open(&primary).await;
    let standby = primary.lagging_standby().await;
    add(node, "bob", "milk").await;
    let carts = node.keyed(CARTS);
    until("a stop", async || carts.get("bob").leave().await.ok()).await;

    // The address is the same, as with one DNS name for both servers.
    primary.proxy.lead_to(Some(standby.port.number));
    primary.proxy.cut();
    primary.until(SESSIONS, "0").await;
    until("a refusal", async || {
        let loaded = carts.saved::<Vec<String>>("bob").await;
        assert!(!matches!(loaded, Ok(None)), "the confirmed save is missing");
        let (_, status) = quorate(node, "status").await;
        status.contains("read-only").then_some(())
    })
    .await;
    primary.proxy.lead_to(Some(primary.port.number));
    assert_eq!(items(node, "bob").await, ["milk"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_node_finds_the_primary_behind_a_silent_host_and_a_standby() {
    let primary = Server::new().await;
    let standby = primary.lagging_standby().await;
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let silent_port = silent.local_addr().expect("an address").port();
    let hosts = [silent_port, standby.proxy.port, primary.proxy.port];
    let hosts = hosts.map(|port| format!("127.0.0.1:{port}")).join(",");
    primary.write("url", &format!("postgres://postgres:{PASSWORD}@{hosts}"));
    let configure = |config| in_postgres(config).set("postgres.timeout", "4s");
    let cluster = start(&primary, &ONE_NODE, configure, program).await;
    add(cluster.node("east", 0), "ann", "tea").await;
    assert_eq!(views(&primary, "ann").await, [r#"["tea"]"#]);
    assert!(standby.proxy.accepted() > 0);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn only_a_fail_over_that_loses_a_commit_stops_a_shard_until_the_loss_is_accepted() {
    let primary = Server::new().await;
    let cluster = start(&primary, &ONE_NODE, in_postgres, program).await;
    let node = cluster.node("east", 0);
    add(node, "ann", "tea").await;
    primary.kill();
    primary.start();
    add(node, "ann", "milk").await;
    let (_, status) = quorate(node, "status").await;
    assert!(!status.contains("has lost"), "{status}");

    let standby = primary.lagging_standby().await;
    add(node, "ann", "honey").await;
    standby.run("pg_ctl promote");
    primary.proxy.lead_to(Some(standby.port.number));
    primary.proxy.cut();
    assert_refused(node, "ann", "has lost commits of test/carts").await;
    let (_, said) = quorate(node, "accept-loss carts").await;
    assert!(!said.contains(": 0"), "{said}");
    add(node, "ann", "bread").await;
    assert_eq!(items(node, "ann").await, ["tea", "milk", "bread"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn commits_that_wait_for_a_standby_neither_succeed_nor_pile_up() {
    let server = Server::new().await;
    let configure = |config| impatient(config).set("postgres.connections", 2);
    let cluster = start(&server, &ONE_NODE, configure, program).await;
    let (node, keys) = (cluster.node("east", 0), numbers(6));
    fill(node, &keys).await;
    server.kill();
    server.start_with("-c synchronous_standby_names=absent");
    for key in &keys {
        assert!(try_add(node, key, "milk").await.is_err());
    }
    // A session that waits for the standby ends only if the node cancels its statement.
    let is_within_limit =
        "SELECT (count(*) <= 2)::text FROM pg_stat_activity WHERE application_name = 'quorate'";
    server.until(is_within_limit, "true").await;

    server.kill();
    server.start();
    add(node, "0", "honey").await;
}
