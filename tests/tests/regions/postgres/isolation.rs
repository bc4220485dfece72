//! A server whose default isolation level is `serializable`.

use std::fs;

use futures_util::future::join_all;
use tests::three_regions::until;

use super::poolers::PgBouncer;
use super::server::Server;
use super::{
    ONE_NODE, add, all_shards_open, fill, in_postgres, numbers, program, start, try_add, views,
};

async fn serializable_server() -> Server {
    let server = Server::new().await;
    let setting = "default_transaction_isolation";
    server.set(setting, "serializable").await;
    // The planner then scans the table of shards, however many old versions its rows have.
    server.set("random_page_cost", "100").await;
    server
}

async fn saves_of_different_keys_do_not_abort_each_other(server: &Server) {
    let cluster = start(server, &ONE_NODE, in_postgres, program).await;
    let (node, keys) = (cluster.node("east", 0), numbers(20));
    fill(node, &keys).await;
    all_shards_open(server).await;
    // The trigger makes the writes overlap.
    let slow_commits = "ANALYZE;
        CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
          PERFORM pg_sleep(0.02);
          IF NEW.view ? 'poison' THEN RAISE division_by_zero; END IF;
          RETURN NULL;
        END $$;
        CREATE CONSTRAINT TRIGGER pause AFTER UPDATE ON quorate_records INITIALLY DEFERRED
          FOR EACH ROW EXECUTE FUNCTION pause()";
    server.sql(slow_commits).await;
    let conflicts = || {
        let log = fs::read_to_string(server.file("log")).expect("a file");
        log.matches("could not serialize").count()
    };
    // The node learns the default from its first conflict.
    until("a conflict", async || {
        let had_conflict = conflicts() > 0;
        join_all(keys.iter().map(|key| add(node, key, "tea"))).await;
        had_conflict.then_some(())
    })
    .await;
    let before = conflicts();
    for item in ["milk", "honey", "bread"] {
        let saved = join_all(keys.iter().map(|key| try_add(node, key, item))).await;
        assert_eq!(saved, vec![Ok(()); keys.len()]);
    }
    assert_eq!(conflicts(), before);

    // An error of the commit itself is noticed, so the node saves again without the view.
    assert_eq!(try_add(node, "7", "poison").await, Ok(()));
    assert_eq!(views(server, "7").await, ["NULL"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn saves_succeed_where_the_default_is_serializable() {
    saves_of_different_keys_do_not_abort_each_other(&serializable_server().await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn the_isolation_level_passes_a_pooler_and_stays_out_of_its_sessions() {
    let server = serializable_server().await;
    let pooler = PgBouncer::start(&server).await;
    server.write("url", &pooler.url());
    saves_of_different_keys_do_not_abort_each_other(&server).await;
    assert_eq!(pooler.left_behind(), "");
}
