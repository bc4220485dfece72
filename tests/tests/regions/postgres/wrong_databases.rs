//! Databases that are outdated, doubled or abroad. Each is refused, and nothing is lost or leaks.

use std::convert::identity;
use std::fs;

use futures_util::future::try_join_all;
use quorate_regions::testing::{TestCluster, TestNode};
use tests::three_regions::until;

use super::databases::{LIST, OPENED, RECORDS, with_servers};
use super::server::Server;
use super::{CARTS, program, try_add};
use crate::databases::clinic::{Books, Gate};
use crate::databases::{
    Outcome, REGIONS, confined, edit_files, file_without, quorate, status_with,
};

/// Lets the section of `from` lead to the server `to`, in the file of one node.
fn redirect(node: &TestNode, from: &Server, to: &Server) -> Outcome {
    let [from, to] = [from, to].map(|it| it.file("url").display().to_string());
    let file = fs::read_to_string(node.config_file())?;
    Ok(fs::write(node.config_file(), file.replace(&from, &to))?)
}

async fn copy_of(server: &Server) -> Server {
    let copy = server.lagging_standby().await;
    copy.run("pg_ctl promote");
    copy
}

async fn start_clinic(cluster: &TestCluster) -> Outcome {
    let program = Gate::default().program();
    try_join_all(cluster.nodes().map(|it| it.restart_with(program.clone()))).await?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_node_that_keeps_the_url_of_a_copied_database_saves_nothing_there() -> Outcome {
    let original = Server::new().await;
    let configure = |it| with_servers(it, &[("a", &original)]).set(LIST, ["a"]);
    let cluster =
        TestCluster::start_with(&[("eu-a", 3)], configure, Gate::default().program()).await?;
    let ([a, b, stale], books) = (
        [0, 1, 2].map(|it| cluster.node("eu-a", it)),
        Books::new(None, "w", 8),
    );
    books.fill(a, 1).await?;
    cluster.kill("eu-a").await;
    let copy = copy_of(&original).await;
    let written = "SELECT sum(turn) FROM quorate_shards WHERE is_opened";
    let before = original.sql(written).await;
    for node in [a, b] {
        redirect(node, &original, &copy)?;
    }
    tokio::try_join!(a.restart(), b.restart())?;
    books.fill(a, 1).await?;

    stale.restart().await?;
    let status = status_with(a, "to different databases").await;
    assert!(status.contains("correct databases.a.url_file"), "{status}");
    stale.leave().await?;
    assert_eq!(original.sql(written).await, before);
    redirect(stale, &original, &copy)?;
    stale.restart().await?;
    books.check(stale).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn an_older_dump_under_stopped_nodes_is_refused_until_the_loss_is_accepted() -> Outcome {
    let server = Server::new().await;
    let configure = |it| with_servers(it, &[("a", &server)]).set(LIST, ["a"]);
    let cluster =
        TestCluster::start_with(&REGIONS[..1], configure, Gate::default().program()).await?;
    let (node, books) = (cluster.any_node().await, Books::new(None, "w", 8));
    books.fill(node, 1).await?;
    books.check(node).await?;
    server.until(OPENED, "64").await;
    let dump = copy_of(&server).await;
    books.fill(node, 1).await?;
    let visits = async || Outcome::Ok(books.on(node).get(&books.key(0)).audit().await??.0.visits);
    let lead_to = async |from, to| {
        node.leave().await?;
        redirect(node, from, to)?;
        Outcome::Ok(node.restart().await?)
    };

    lead_to(&server, &dump).await?;
    status_with(node, "`quorate accept-loss patients`").await;
    assert!(visits().await.is_err());
    // No shard has begun to use the dump, so the way back is open.
    lead_to(&dump, &server).await?;
    books.check(node).await?;
    status_with(node, "All is well").await;

    lead_to(&server, &dump).await?;
    status_with(node, "`quorate accept-loss patients`").await;
    quorate(node, "accept-loss patients").await?;
    assert_eq!(until("a start", async || visits().await.ok()).await, [0]);
    status_with(node, "All is well").await;
    books.fill(node, 1).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_confined_place_saves_nothing_abroad_by_a_copied_url_or_a_forgotten_line() -> Outcome {
    let (european, american) = tokio::join!(Server::new(), Server::new());
    let servers = [("eu", &european), ("us", &american)];
    // European nodes do not connect to this American database, so only the others know its id.
    let configure =
        |it| with_servers(confined(it, "patients"), &servers).set("databases.us.regions", ["us"]);
    let cluster = TestCluster::start_with(&REGIONS, configure, identity).await?;
    let (careless, us) = (cluster.node("eu-a", 0), cluster.node("us", 0));
    let books = Books::new(Some("eu"), "zebra", 8);
    let is_refused = async || books.on(us).get(&books.key(0)).audit().await.is_err();

    let whole = fs::read_to_string(careless.config_file())?;
    let without = file_without(careless, &["singletons.patients.databases"])?;
    fs::write(careless.config_file(), without)?;
    let right_url = fs::read(european.file("url"))?;
    fs::copy(american.file("url"), european.file("url"))?;
    start_clinic(&cluster).await?;
    status_with(us, "disagree about the confinement of patients@eu").await;
    assert!(is_refused().await);

    fs::write(careless.config_file(), whole)?;
    careless.restart().await?;
    status_with(us, "it is the same database as us on us/").await;
    assert!(is_refused().await);

    fs::write(european.file("url"), right_url)?;
    tokio::try_join!(careless.restart(), cluster.node("eu-b", 0).restart())?;
    european.until(OPENED, "64").await;
    books.fill(us, 1).await?;
    let of_place = format!("{RECORDS} WHERE name ~ 'at-eu'");
    assert_eq!(american.sql(&of_place).await, ["0"]);
    assert_ne!(european.sql(&of_place).await, ["0"]);
    books.check(us).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_cluster_that_is_formed_anew_with_an_earlier_file_asks_for_the_later_database() -> Outcome
{
    let (a, b) = tokio::join!(Server::new(), Server::new());
    let start = async |servers: &[(&str, &Server)]| {
        let configure = |it| with_servers(it, servers).set(LIST, ["a"]);
        TestCluster::start_with(&REGIONS[..1], configure, Gate::default().program()).await
    };
    let (lost, books) = (
        start(&[("a", &a), ("b", &b)]).await?,
        Books::new(None, "w", 8),
    );
    books.fill(lost.any_node().await, 1).await?;
    quorate(lost.any_node().await, "move-records patients --to a,b").await?;
    lost.kill("eu-a").await;
    for server in [&a, &b] {
        server
            .sql("UPDATE quorate_shards SET owner = NULL WHERE shard LIKE 'test/%'")
            .await;
    }

    let cluster = start(&[("a", &a)]).await?;
    let node = cluster.any_node().await;
    status_with(node, "has no section [databases.b]").await;
    a.until(OPENED, "32").await;
    let section = format!("databases.b.url_file = '{}'", b.file("url").display());
    edit_files(&cluster, LIST, &format!("{LIST} = ['a', 'b']\n{section}"))?;
    node.restart().await?;
    books.check(node).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_new_name_is_not_put_into_an_empty_database_by_the_first_node_of_a_deploy() -> Outcome {
    let (server, empty) = tokio::join!(Server::new(), Server::new());
    let configure = |it| {
        with_servers(it, &[("a", &server)])
            .set(LIST, ["a"])
            .set("singletons.carts.databases", ["a"])
    };
    let clinic = Gate::default().program();
    let cluster = TestCluster::start_with(&[("eu-a", 2)], configure, clinic.clone()).await?;
    let [other, first] = [0, 1].map(|it| cluster.node("eu-a", it));
    server.until(OPENED, "64").await;
    first.leave().await?;
    redirect(first, &server, &empty)?;
    first.restart_with(move |it| program(clinic(it))).await?;
    let refused = until("a refusal", async || {
        let refusal = try_add(first, "ann", "tea")
            .await
            .expect_err("it is refused");
        refusal
            .contains("correct databases.a.url_file")
            .then_some(refusal)
    });
    assert!(refused.await.contains("to different databases"));

    // The regions remember the database, so a node that is alone with its URL is refused too.
    other.leave().await?;
    redirect(other, &server, &empty)?;
    other.restart().await?;
    until("a refusal", async || {
        let refusal = try_add(first, "ann", "tea")
            .await
            .expect_err("it is refused");
        refusal
            .contains("another database than the one")
            .then_some(())
    })
    .await;
    assert_eq!(empty.sql(OPENED).await, ["0"]);

    for node in [first, other] {
        node.leave().await?;
        redirect(node, &empty, &server)?;
        node.restart().await?;
    }
    let cart = first.keyed(CARTS).get("ann");
    until("a save", async || cart.add("tea".into()).await.ok()).await;
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn the_status_names_a_listed_database_that_is_down_although_it_has_no_shard() -> Outcome {
    let (a, b) = tokio::join!(Server::new(), Server::new());
    let configure = |it| with_servers(it, &[("a", &a), ("b", &b)]).set(LIST, ["a"]);
    let cluster =
        TestCluster::start_with(&REGIONS[..1], configure, Gate::default().program()).await?;
    let node = cluster.any_node().await;
    a.until(OPENED, "64").await;
    edit_files(&cluster, LIST, &format!("{LIST} = ['a', 'b']"))?;
    b.kill();
    node.restart().await?;
    status_with(node, "in the database b, PostgreSQL is unavailable").await;
    b.start();
    status_with(node, "All is well").await;
    Ok(())
}
