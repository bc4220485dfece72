//! Wrong files, wrong databases and wrong clusters. None of them starts a key empty.

use std::convert::identity;
use std::fs;

use quorate_regions::cli::Exit;
use quorate_regions::config::ConfigBuilder;
use tests::authority::Authority;

use super::server::{PASSWORD, Server};
use super::{
    ONE_NODE, add, all_shards_open, assert_refused, impatient, in_postgres, items, program,
    quorate, start, views,
};
use crate::databases::edit_files;

/// Returns the statement of the manual that begins with these words, for the cluster of a test.
fn from_the_manual(start: &str) -> String {
    let mut blocks = include_str!("../../../../docs/operate/postgres.md").split("```");
    let block = blocks.find_map(|it| it.strip_prefix("sql\n").filter(|it| it.starts_with(start)));
    block.expect(start).replace("shop", "test")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_node_uses_only_the_certified_server_and_the_agreed_database() {
    let server = Server::new().await;
    let with_tls = |config| impatient(config).set("postgres.ca", server.file("ca"));
    let cluster = start(&server, &ONE_NODE, with_tls, program).await;
    let node = cluster.node("east", 0);
    add(node, "ann", "tea").await;
    let encrypted = "SELECT DISTINCT ssl FROM pg_stat_ssl JOIN pg_stat_activity USING (pid)
        WHERE application_name = 'quorate'";
    assert_eq!(server.sql(encrypted).await, ["t"]);
    all_shards_open(&server).await;

    server.set_url(PASSWORD, "127.0.0.1", "postgres");
    assert_refused(node, "ann", "not valid for name").await;
    server.set_url(&PASSWORD.repeat(2), "localhost", "postgres");
    assert_refused(node, "ann", "password authentication failed").await;
    let ca = fs::read_to_string(server.file("ca")).expect("a file");
    server.write("ca", &Authority::generate().pem);
    assert_refused(node, "ann", "BadSignature").await;
    server.write("ca", &ca);
    server.sql("CREATE DATABASE other").await;
    server.set_url(PASSWORD, "localhost", "other");
    assert_refused(node, "ann", "another database").await;
    server.sql("UPDATE quorate_schema SET version = 2").await;
    server.set_url(PASSWORD, "localhost", "postgres");
    assert_refused(node, "ann", "have version 2").await;

    let file = fs::read_to_string(node.config_file()).expect("a file");
    let restart_without = async |word, line| {
        let lines = file.lines().filter(|it| !it.contains::<&str>(word));
        let lines: Vec<_> = lines.chain([line]).collect();
        fs::write(node.config_file(), lines.join("\n")).expect("a file");
        node.restart().await.expect("it starts");
    };
    restart_without("carts.store", r#"singletons.carts.store = "regions""#).await;
    server.sql("UPDATE quorate_schema SET version = 1").await;
    assert_refused(node, "ann", "move-records").await;
    restart_without("postgres", "").await;
    assert_refused(node, "ann", "no section [postgres]").await;
    restart_without("carts.store", "").await;
    assert_eq!(items(node, "ann").await, ["tea"]);

    server
        .sql(r#"UPDATE quorate_records SET view = '{"items": 11}'"#)
        .await;
    assert_eq!(server.sql(&from_the_manual("SELECT")).await, ["ann"]);

    server.sql("TRUNCATE quorate_records").await;
    assert_refused(node, "ann", "was emptied").await;
    assert_eq!(quorate(node, "accept-loss carts").await.0, Exit::Well);
    add(node, "ann", "milk").await;
    assert!(!items(node, "ann").await.contains(&"tea".to_owned()));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_cluster_gets_the_records_of_another_only_from_an_operator() {
    let server = Server::new().await;
    let high_epochs = |config| in_postgres(config).set("cluster.epochs_after", 1_i64 << 50);
    let other_name = |config| in_postgres(config).set("cluster.name", "west-shop");
    let (lost, neighbour) = tokio::join!(
        start(&server, &ONE_NODE, high_epochs, program),
        start(&server, &ONE_NODE, other_name, program)
    );
    add(lost.node("east", 0), "ann", "tea").await;
    add(neighbour.node("east", 0), "ann", "milk").await;
    let both = [r#"["tea"]"#, r#"["milk"]"#];
    assert_eq!(views(&server, "ann").await, both);
    tokio::join!(lost.kill("east"), neighbour.kill("east"));

    let in_regions = |config: ConfigBuilder| config.set("singletons.carts.store", "regions");
    let (anew, in_regions, unaware) = tokio::join!(
        start(&server, &ONE_NODE, in_postgres, program),
        start(&server, &ONE_NODE, in_regions, program),
        start(&server, &ONE_NODE, identity, program)
    );
    assert_refused(
        unaware.node("east", 0),
        "ann",
        "postgres has records of the shard",
    )
    .await;
    unaware.kill("east").await;
    assert_refused(anew.node("east", 0), "ann", "another cluster").await;
    anew.kill("east").await;
    server.sql(&from_the_manual("UPDATE")).await;

    // A move would replace the released records.
    let node = in_regions.node("east", 0);
    add(node, "ann", "honey").await;
    edit_files(&in_regions, "singletons.carts.store", "").expect("a file");
    node.restart().await.expect("it starts");
    assert_eq!(items(node, "ann").await, ["honey"]);
    let (exit, text) = quorate(node, "move-records carts --to postgres").await;
    assert!(
        exit == Exit::Problem && text.contains("already has"),
        "{text}"
    );
    let taken = "SELECT shard FROM quorate_shards WHERE shard LIKE 'test/%' AND owner IS NOT NULL";
    assert_eq!(server.sql(taken).await, [""; 0]);
    in_regions.kill("east").await;

    anew.restart("east").await.expect("it starts");
    assert_eq!(items(anew.node("east", 0), "ann").await, ["tea"]);
    add(anew.node("east", 0), "ann", "tea").await;
    assert_eq!(views(&server, "ann").await, both);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn new_nodes_whose_files_name_different_stores_agree_on_one() {
    let server = Server::new().await;
    let cluster = start(&server, &[("east", 2)], identity, identity).await;
    let [first, second] = [0, 1].map(|it| cluster.node("east", it));
    let file = fs::read_to_string(second.config_file()).expect("a file");
    let file = format!("singletons.carts.store = 'postgres'\n{file}");
    fs::write(second.config_file(), file).expect("a file");
    tokio::try_join!(first.restart_with(program), second.restart_with(program)).expect("they join");
    for key in 0..100 {
        add(first, &key.to_string(), "tea").await;
    }
    // A node that has never needed the database has made no tables.
    if !server
        .sql("SELECT 1 FROM pg_tables WHERE tablename = 'quorate_records'")
        .await
        .is_empty()
    {
        let records = server.sql("SELECT count(*) FROM quorate_records").await;
        assert!(records == ["0"] || records == ["100"], "{records:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn no_table_is_created_in_a_public_schema_that_other_roles_would_read() {
    let server = Server::new().await;
    let provider = "CREATE ROLE anon;
        ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO anon";
    server.sql(provider).await;
    let cluster = start(&server, &ONE_NODE, impatient, program).await;
    let node = cluster.node("east", 0);
    assert_refused(node, "ann", "would give other roles access").await;
    server.sql("CREATE SCHEMA AUTHORIZATION CURRENT_USER").await;
    add(node, "ann", "tea").await;
    let schemas = "SELECT schemaname FROM pg_tables WHERE tablename = 'quorate_records'";
    assert_eq!(server.sql(schemas).await, ["postgres"]);
}
