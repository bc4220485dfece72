//! Several named databases, each on a server of its own.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use futures_util::future::try_join_all;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::testing::{TestCluster, TestNode};
use tests::PATIENCE;
use tests::three_regions::until;

use super::server::Server;
use crate::databases::clinic::{Books, Gate};
use crate::databases::{Outcome, REGIONS, assert_refused, confined, quorate, status_with};

pub(super) const LIST: &str = "singletons.patients.databases";
pub(super) const RECORDS: &str = "SELECT count(*) FROM quorate_records";
pub(super) const OPENED: &str =
    "SELECT count(*) FROM quorate_shards WHERE is_opened AND shard !~ 'rows'";

pub(super) fn with_servers(config: ConfigBuilder, servers: &[(&str, &Server)]) -> ConfigBuilder {
    // Unoptimised nodes on a busy machine would lose the short leases of a test.
    let config = config.set("timings.lease", "7s");
    servers.iter().fold(config, |config, (name, server)| {
        config
            .set(&format!("databases.{name}.url_file"), server.file("url"))
            .set(&format!("databases.{name}.timeout"), PATIENCE)
    })
}

/// Gives the node `other` the URL of another database on a server, and waits until it has a shard.
async fn mislead(node: &TestNode, other: &TestNode, server: &Server) -> Outcome {
    server.sql("CREATE DATABASE other").await;
    let [url, wrong] = ["url", "wrong"].map(|it| server.file(it).display().to_string());
    let wrong_url = fs::read_to_string(&url)?.replace("/postgres?", "/other?");
    fs::write(&wrong, wrong_url)?;
    let file = fs::read_to_string(other.config_file())?;
    fs::write(other.config_file(), file.replace(&url, &wrong))?;
    other.leave().await?;
    other.restart().await?;
    until("a shard on each node", async || {
        let shards = node.cluster().status().await?.singletons;
        let holders = shards.into_iter().filter_map(|it| it.holder);
        let running = holders.filter(|it| it.is_running).filter_map(|it| it.node);
        (running.collect::<BTreeSet<_>>().len() == 2).then_some(())
    })
    .await;
    Ok(())
}

/// Makes visits during some work. None of them may fail.
async fn under_load(
    books: &Books,
    node: &TestNode,
    work: impl Future<Output = Outcome>,
) -> Outcome {
    let is_done = Cell::new(false);
    let visits = (0..4).map(async |_| {
        let mut pace = tokio::time::interval(Duration::from_millis(500));
        while !is_done.get() {
            pace.tick().await;
            books.visit(node).await?;
        }
        Outcome::Ok(())
    });
    let work = async { work.await.map(|()| is_done.set(true)) };
    tokio::try_join!(try_join_all(visits), Box::pin(work)).map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_name_grows_to_three_databases_through_two_kills_and_outlives_its_cluster() -> Outcome {
    let (a, b, c) = tokio::join!(Server::new(), Server::new(), Server::new());
    let (servers, gate) = ([("a", &a), ("b", &b), ("c", &c)], Gate::default());
    let start = async |listed: Vec<&str>| {
        let configure = |it| with_servers(it, &servers).set(LIST, listed);
        let cluster = TestCluster::start_with(&REGIONS, configure, gate.program()).await?;
        cluster.settle().await.map(|()| cluster)
    };
    let (cluster, books) = (start(vec!["a"]).await?, Books::new(None, "w", 24));
    let node = cluster.node("us", 0);
    books.fill(node, 3).await?;
    gate.set_closed(true);
    books.fill(node, 1).await?;
    let command = "move-records patients --to a,b,c";
    let growth = async {
        // The move cannot end before the kills, because its first copy to `b` is held back.
        b.proxy.hold(Some("state-w"));
        tokio::select! {
            moved = quorate(node, command) => panic!("{moved:?}"),
            () = until("a copy", async || b.proxy.is_holding().then_some(())) => b.kill(),
        }
        cluster.kill("eu-a").await;
        b.proxy.hold(None);
        b.start();
        until("the move", async || quorate(node, command).await.ok()).await;
        Ok(())
    };
    under_load(&books, node, growth).await?;
    for (server, shards) in [(&a, "22"), (&b, "21"), (&c, "21")] {
        assert_eq!(server.sql(OPENED).await, [shards]);
    }
    for node in cluster.nodes() {
        node.kill().await;
    }
    for (_, server) in servers {
        server
            .sql("UPDATE quorate_shards SET owner = NULL WHERE shard LIKE 'test/%'")
            .await;
    }
    gate.set_closed(false);
    let cluster = start(vec!["c", "b", "a"]).await?;
    let node = cluster.node("us", 0);
    books.check(node).await?;
    quorate(node, "move-records patients --to a,b").await?;
    assert_eq!(c.sql(RECORDS).await, ["0"]);
    books.check(node).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn two_names_for_one_database_delete_nothing_and_shards_can_come_back() -> Outcome {
    let (first, b) = tokio::join!(Server::new(), Server::new());
    fs::copy(first.file("url"), first.file("alias"))?;
    let configure = |it| {
        with_servers(it, &[("b", &b)])
            .set("postgres.url_file", first.file("url"))
            .set("databases.alias.url_file", first.file("alias"))
            .set(LIST, ["postgres"])
    };
    let cluster =
        TestCluster::start_with(&REGIONS[..1], configure, Gate::default().program()).await?;
    let (node, books) = (cluster.any_node().await, Books::new(None, "w", 8));
    books.fill(node, 3).await?;
    let reason = "postgres and alias are the same database";
    assert_refused(node, "move-records patients --to alias", reason).await;
    for to in ["postgres,b", "regions", "b", "postgres"] {
        quorate(node, &format!("move-records patients --to {to}")).await?;
    }
    assert_eq!(b.sql(RECORDS).await, ["0"]);

    // The shards have been in that database, and must not start empty there.
    b.sql("UPDATE quorate_shards SET owner = NULL").await;
    fs::copy(b.file("url"), first.file("url"))?;
    node.restart().await?;
    status_with(node, "lacks the records").await;
    fs::copy(first.file("alias"), first.file("url"))?;
    node.restart().await?;
    books.check(node).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn no_shard_moves_to_a_database_that_differs_between_nodes_or_is_down() -> Outcome {
    let (a, b) = tokio::join!(Server::new(), Server::new());
    let configure = |it| {
        with_servers(it, &[("a", &a), ("b", &b)])
            .set("databases.b.timeout", "2s")
            .set(LIST, ["a"])
    };
    let cluster =
        TestCluster::start_with(&[("eu-a", 2)], configure, Gate::default().program()).await?;
    let [node, other] = [0, 1].map(|it| cluster.node("eu-a", it));
    mislead(node, other, &b).await?;
    a.until(OPENED, "64").await;
    let command = "move-records patients --to a,b";
    assert_refused(node, command, "to different databases").await;
    b.kill();
    until("the outage", async || {
        let refusal = quorate(node, command).await.expect_err(command);
        let outage = "in the database b, PostgreSQL is unavailable";
        refusal.contains(outage).then_some(())
    })
    .await;
    status_with(node, "a (64)").await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn the_status_names_a_lost_database_while_calls_still_wait_for_it() -> Outcome {
    let (a, b) = tokio::join!(Server::new(), Server::new());
    let configure = |it| {
        with_servers(it, &[("a", &a), ("b", &b)])
            .set("databases.b.timeout", "10m")
            .set(LIST, ["a", "b"])
    };
    let cluster =
        TestCluster::start_with(&REGIONS[..1], configure, Gate::default().program()).await?;
    let (node, books) = (cluster.any_node().await, Books::new(None, "w", 8));
    books.fill(node, 1).await?;
    let outage = async {
        b.kill();
        let status = status_with(node, "in the database b, PostgreSQL is unavailable").await;
        assert!(!status.contains("in the database a,"), "{status}");
        b.start();
        Ok(())
    };
    under_load(&books, node, outage).await?;
    status_with(node, "All is well").await;
    books.check(node).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_name_whose_database_was_emptied_is_restored_as_the_manual_says() -> Outcome {
    let (a, b) = tokio::join!(Server::new(), Server::new());
    let configure = |it| with_servers(it, &[("a", &a), ("b", &b)]).set(LIST, ["a", "b"]);
    let cluster =
        TestCluster::start_with(&REGIONS[..1], configure, Gate::default().program()).await?;
    let (node, books) = (cluster.any_node().await, Books::new(None, "w", 8));
    books.fill(node, 3).await?;
    books.check(node).await?;
    quorate(node, "backup $all").await?;
    b.sql("TRUNCATE quorate_shards, quorate_records").await;
    node.restart().await?;
    status_with(node, "in the database b, PostgreSQL lacks the records").await;

    quorate(node, "accept-loss patients").await?;
    let restore = "restore $all --name patients --replace --undo $undo --unsent run";
    b.until(OPENED, "32").await;
    quorate(node, restore).await?;
    books.check(node).await?;
    quorate(node, "move-records patients --to b").await?;
    assert_eq!(a.sql(RECORDS).await, ["0"]);
    books.check(node).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_confined_place_survives_a_region_and_its_primary() -> Outcome {
    let (primary, american) = tokio::join!(Server::new(), Server::new());
    let standby = primary.lagging_standby().await;
    let (folder, port) = (primary.file(""), primary.port.number);
    let source = format!("host={} port={port} user=postgres", folder.display());
    standby.set("primary_conninfo", &source).await;
    primary.set("synchronous_standby_names", "*").await;
    primary
        .until("SELECT sync_state FROM pg_stat_replication", "sync")
        .await;
    let configure = |it| {
        with_servers(
            confined(it, "patients"),
            &[("eu", &primary), ("us", &american)],
        )
    };
    let cluster = TestCluster::start_with(&REGIONS, configure, Gate::default().program()).await?;
    cluster.settle().await?;
    let (us, books) = (cluster.node("us", 0), Books::new(Some("eu"), "zebra", 16));
    books.fill(us, 2).await?;
    let more_visits = async || {
        let wanted = books.confirmed() + 8;
        until("visits", async || {
            (books.confirmed() >= wanted).then_some(())
        })
        .await;
    };
    let loss = async {
        more_visits().await;
        primary.kill();
        cluster.kill("eu-a").await;
        standby.run("pg_ctl promote");
        primary.proxy.lead_to(Some(standby.port.number));
        more_visits().await;
        Ok(())
    };
    under_load(&books, us, loss).await?;
    books.check(us).await?;
    for (server, is_there) in [(&standby, true), (&american, false)] {
        server.sql("CHECKPOINT").await;
        assert_eq!(
            !server.run("grep -rl key-zebra data log || true").is_empty(),
            is_there
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn the_check_of_a_database_names_each_step_that_fails() -> Outcome {
    let a = Server::new().await;
    let configure = |it| with_servers(it, &[("a", &a)]);
    let cluster = TestCluster::start_with(&REGIONS[..1], configure, |it| it).await?;
    let node = cluster.node("eu-a", 0);
    node.kill().await;
    let passed = quorate(node, "check-database").await?;
    assert!(passed.contains("a passes all steps"), "{passed}");
    assert_refused(node, "check-database b", "no section [databases.b]").await;

    let trigger = |body| {
        format!(
            "CREATE OR REPLACE FUNCTION fault() RETURNS trigger LANGUAGE plpgsql
               AS $$ BEGIN {body}; RETURN NEW; END $$;
             CREATE OR REPLACE TRIGGER fault BEFORE UPDATE ON quorate_shards
               FOR EACH ROW EXECUTE FUNCTION fault()"
        )
    };
    let lacks_locks = "IF current_query() ~ 'SKIP LOCKED' THEN RAISE feature_not_supported; END IF";
    a.sql(&trigger(lacks_locks)).await;
    assert_refused(
        node,
        "check-database a",
        "could not save beside other shards",
    )
    .await;
    a.sql(&trigger("NEW.epoch = least(NEW.epoch, 2)")).await;
    assert_refused(
        node,
        "check-database a",
        "could not fence the earlier holder",
    )
    .await;
    assert_eq!(
        a.sql(&format!(
            "{RECORDS}; SELECT count(*) FROM quorate_shards WHERE shard ~ '/'"
        ))
        .await,
        ["0", "0"]
    );
    a.kill();
    assert_refused(node, "check-database a", "could not connect").await;
    Ok(())
}
