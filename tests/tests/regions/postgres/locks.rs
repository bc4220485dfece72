//! A row that another program has locked holds up only its own shard.

use futures_util::future::join_all;

use super::server::Server;
use super::{ONE_NODE, fill, in_postgres, numbers, program, start, try_add};

const SHARD: &str = "(SELECT shard FROM quorate_records WHERE key = '7')";
const SLEEPERS: &str = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn the_saves_of_other_shards_pass_a_locked_row() {
    let server = Server::new().await;
    let cluster = start(&server, &ONE_NODE, in_postgres, program).await;
    let node = cluster.node("east", 0);
    fill(node, &numbers(40)).await;
    let others =
        format!("SELECT key FROM quorate_records WHERE shard <> {SHARD} AND key ~ '^[0-9]+$'");
    let others = server.sql(&others).await;
    let (early, late) = others.split_at(10);
    server.sql("CREATE TABLE unlocked (name text)").await;
    for table in ["quorate_records", "quorate_shards"] {
        let lock = format!(
            "DO $$ BEGIN
               PERFORM FROM {table} WHERE shard = {SHARD} FOR UPDATE;
               WHILE NOT EXISTS (SELECT FROM unlocked WHERE name = '{table}') LOOP
                 PERFORM pg_sleep(0.01);
               END LOOP;
             END $$"
        );
        let save_all = async |keys: &[String]| {
            let saved = join_all(keys.iter().map(|key| try_add(node, key, table))).await;
            assert_eq!(saved, vec![Ok(()); keys.len()], "{table}");
        };
        let saves = async {
            server.until(SLEEPERS, "1").await;
            let later_saves = async {
                save_all(late).await;
                let unlock = format!("INSERT INTO unlocked VALUES ('{table}')");
                server.sql(&unlock).await;
            };
            let held_up = try_add(node, "7", table);
            tokio::join!(save_all(early), held_up, later_saves).1
        };
        assert_eq!(tokio::join!(server.sql(&lock), saves).1, Ok(()), "{table}");
    }
}
