//! Servers that are silent, slow or read-only.

use std::time::Instant;

use super::server::Server;
use super::{
    ONE_NODE, add, all_shards_open, assert_refused, fill, in_postgres, items, numbers, program,
    start, try_add, views,
};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_save_succeeds_although_all_idle_connections_have_died_silently() {
    let server = Server::new().await;
    let configure = |config| in_postgres(config).set("postgres.timeout", "24s");
    let cluster = start(&server, &ONE_NODE, configure, program).await;
    let node = cluster.node("east", 0);
    fill(node, &numbers(50)).await;
    all_shards_open(&server).await;
    let used = "SELECT count(*) FROM pg_stat_activity
        WHERE application_name = 'quorate' AND state_change > now() - interval '2 s'";
    server.until(used, "0").await;
    server.proxy.silence();
    assert_eq!(try_add(node, "0", "milk").await, Ok(()));
    assert_eq!(views(&server, "0").await, [r#"["0", "milk"]"#]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_save_succeeds_although_each_write_takes_half_of_the_timeout() {
    let server = Server::new().await;
    let configure = |config| in_postgres(config).set("postgres.timeout", "20s");
    let cluster = start(&server, &ONE_NODE, configure, program).await;
    let node = cluster.node("east", 0);
    add(node, "ann", "tea").await;
    all_shards_open(&server).await;
    let delay_writes = "CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
          PERFORM pg_sleep(10);
          RETURN NEW;
        END $$;
        CREATE TRIGGER delay BEFORE UPDATE ON quorate_shards FOR EACH ROW EXECUTE FUNCTION delay()";
    server.sql(delay_writes).await;
    assert_eq!(try_add(node, "ann", "milk").await, Ok(()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_late_first_commit_of_a_shard_is_not_taken_for_an_emptied_database() {
    let server = Server::new().await;
    let cluster = start(&server, &ONE_NODE, in_postgres, program).await;
    let node = cluster.node("east", 0);
    items(node, "ann").await;
    all_shards_open(&server).await;
    let delay_writes = "CREATE TABLE go ();
        CREATE FUNCTION delay() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
          WHILE NOT EXISTS (SELECT FROM go) LOOP PERFORM pg_sleep(0.01); END LOOP;
          RETURN NEW;
        END $$;
        CREATE TRIGGER delay BEFORE INSERT ON quorate_records FOR EACH ROW EXECUTE FUNCTION delay()";
    server.sql(delay_writes).await;
    let (saved, ()) = tokio::join!(try_add(node, "ann", "tea"), async {
        let writes = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
        server.until(writes, "1").await;
        // The node opens the shard again, and waits for the row that its write has locked.
        server.proxy.cut();
        let opens = "SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'";
        server.until(opens, "1").await;
        server.sql("INSERT INTO go DEFAULT VALUES").await;
    });
    assert_eq!(saved, Ok(()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_read_only_server_fails_saves_without_doubt_and_gets_few_connections() {
    let server = Server::new().await;
    let configure = |config| in_postgres(config).set("postgres.timeout", "4s");
    let cluster = start(&server, &ONE_NODE, configure, program).await;
    let node = cluster.node("east", 0);
    fill(node, &numbers(10)).await;
    all_shards_open(&server).await;
    server.set("default_transaction_read_only", "on").await;

    let (before, began) = (server.proxy.accepted(), Instant::now());
    let save = async |key| try_add(node, key, "milk").await;
    let saves: [_; 3] = tokio::join!(save("0"), save("1"), save("2")).into();
    let (made, seconds) = (server.proxy.accepted() - before, began.elapsed().as_secs());
    for saved in saves {
        let error = saved.expect_err("nothing can be saved");
        assert!(
            error.starts_with("NotSaved(Failed") && error.contains("read-only"),
            "{error}"
        );
    }
    assert!(
        made as u64 <= 10 + seconds,
        "{made} connections in {seconds} s"
    );
    assert_refused(node, "0", "read-only").await;

    server.set("default_transaction_read_only", "off").await;
    add(node, "0", "honey").await;
    assert_eq!(views(&server, "0").await, [r#"["0", "honey"]"#]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_crash_loses_no_save_although_the_server_commits_lazily() {
    let server = Server::new().await;
    server.kill();
    server.start_with("-c synchronous_commit=off -c wal_writer_delay=10s");
    let cluster = start(&server, &ONE_NODE, in_postgres, program).await;
    let node = cluster.node("east", 0);
    all_shards_open(&server).await;
    for key in numbers(10) {
        add(node, &key, "tea").await;
    }
    server.kill();
    server.start();
    let saved = server.sql("SELECT count(*) FROM quorate_records").await;
    assert_eq!(saved, ["10"]);
}
