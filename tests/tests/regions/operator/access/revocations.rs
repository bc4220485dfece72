//! A revocation in the file of one node holds on all nodes (Z8), and the status compares the files.

use quorate_regions::cli::Exit;
use quorate_regions::testing::{TestCluster, TestNode};
use tests::authority::Authority;
use tests::ports::free_address;
use tests::simulate;
use tests::three_regions::{ONE_NODE_EACH, until};

use super::ends::{connect, until_closed, with_authority};
use super::http::{self, token, with_tokens};
use super::{Site, VAULT};
use crate::cluster::config_file;
use crate::operator::{ask, until_it_says};

/// Returns the site of a further node of the same region, with an access file of its own.
fn second_node(first: &Site, rules: &str) -> Site {
    let (dir, address) = (tempfile::tempdir().expect("a directory"), free_address());
    let config = (first.config.clone().node("east", "n1"))
        .set("node.listen", address.to_string())
        .set("node.data_dir", dir.path().join("data"));
    let site = Site {
        dir,
        address,
        config,
    };
    let file = site.write("access.toml", rules);
    site.with(|it| it.set("cluster.access_file", file))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: .ci/run scenarios"]
async fn a_revocation_on_one_node_holds_on_another_and_outlasts_both_processes() {
    let site = with_tokens(&Authority::generate());
    let (cluster, ()) = tokio::join!(site.start(), site.issue_roles());
    let session = async |role| connect(&site, "tool", site.tls(role)).await;
    let (revoked, other) = tokio::join!(session("operator"), session("client"));

    let second = second_node(&site, "revoked = ['operator']");
    let second_cluster = second.start().await;
    until_closed(&revoked.expect("it was not revoked then")).await;
    let vault = other.expect("it has a role").lookup(VAULT).await;
    assert!(vault.is_ok(), "another session stays");
    until("the file", async || {
        site.path("data/revocations").exists().then_some(())
    })
    .await;

    second_cluster.leave().await.expect("it leaves");
    cluster.leave().await.expect("it leaves");
    let cluster = site.start().await;
    let refusal = session("operator").await.unwrap_err();
    assert!(refusal.contains("is revoked"), "{refusal}");
    let at = cluster.admin_addr().expect("it listens");
    let code = async |name| http::ask(&site, at, "/status", &token(name)).await;
    assert_eq!(code("operator").await, Some(401));
    assert_eq!(code("viewer").await, Some(200));

    let (exit, output) = site.run("", "unrevoke operator").await;
    assert_eq!(exit, Exit::Well, "{output}");
    session("operator").await.expect("no file revokes it");
    assert_eq!(code("operator").await, Some(200));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: .ci/run scenarios"]
async fn a_node_refuses_a_person_but_no_node_that_only_another_file_revokes() {
    const FILE: &str = "[certificates]\n'ann.test' = { role = 'operator' }\n";
    let authority = Authority::generate();
    let site = with_authority(&authority);
    let file = site.write("access.toml", FILE);
    let site = site.with(|it| it.set("cluster.access_file", file));
    let _cluster = site.start().await;
    let session = async |node, name| connect(&site, node, authority.tls(name)).await;
    let ann = session("tool", "ann.test").await.expect("it has a role");

    let second = second_node(&site, "revoked = ['ann.test', 'n9.east.test']");
    let _second_cluster = second.start().await;
    until_closed(&ann).await;
    for name in ["east/n9", "tool"] {
        let admitted = session(name, "n9.east.test").await;
        admitted.expect("the revocation of a node does not spread");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: .ci/run scenarios"]
async fn a_node_that_starts_with_an_empty_file_still_refuses_the_nodes_that_it_had_revoked() {
    let authority = Authority::generate();
    let site = with_authority(&authority);
    let file = site.write("access.toml", "revoked = ['n9.east.test']");
    let site = site.with(|it| it.set("cluster.access_file", file));
    let cluster = site.start().await;
    until("the file", async || {
        site.path("data/revocations").exists().then_some(())
    })
    .await;
    cluster.leave().await.expect("it leaves");

    site.write("access.toml", "");
    let _cluster = site.start().await;
    let session = async |node, name| connect(&site, node, authority.tls(name)).await;
    let refusal = session("east/n9", "n9.east.test").await.unwrap_err();
    assert!(refusal.contains("is revoked"), "{refusal}");
    session("east/n8", "n8.east.test").await.expect("a node");
}

/// Starts a node again with an access file that has these rules.
async fn restart_with_rules(node: &TestNode, rules: &str) {
    let file = node.config_file().with_extension("access");
    std::fs::write(&file, rules).expect("a file");
    config_file::set(
        node,
        "cluster.access_file",
        &format!("'{}'", file.display()),
    );
    node.kill().await;
    node.restart().await.expect("it joins");
}

/// Waits until the status of a node has a problem with these words, or until it has none.
async fn until_problem(node: &TestNode, words: &'static str, is_wanted: bool) {
    until(words, async || {
        tokio::time::sleep(std::time::Duration::from_millis(200)).await;
        let problems = node.cluster().status().await?.problems();
        (problems.iter().any(|it| it.contains(words)) == is_wanted).then_some(())
    })
    .await;
}

#[test]
fn the_status_names_the_nodes_with_other_rules_and_those_without_a_file() {
    simulate(async || {
        let cluster = TestCluster::start(&ONE_NODE_EACH, |node| node).await?;
        let [east, south, west] = ["east", "south", "west"].map(|it| cluster.node(it, 0));
        restart_with_rules(south, "revoked = ['bob', 'eve']").await;
        until_problem(east, "no access file on east/n0, west/n0", true).await;

        restart_with_rules(east, "revoked = ['eve']").await;
        restart_with_rules(west, "# The same.\nrevoked = ['Eve', 'bob']").await;
        until_problem(west, "the access file of east/n0 has other rules", true).await;

        let file = east.config_file().with_extension("access");
        std::fs::write(file, "revoked = ['bob', 'eve']").expect("a file");
        until_it_says(east, "status", "All is well").await;
        Ok(())
    });
}

#[test]
fn the_revocation_of_an_absent_node_stays_until_an_operator_ends_it() {
    const ABSENT: &str = "the file of west/n1 revokes \"bob\"";
    simulate(async || {
        let sizes = [("east", 1), ("south", 1), ("west", 2)];
        let cluster = TestCluster::start(&sizes, |node| node).await?;
        let [east, south] = ["east", "south"].map(|it| cluster.node(it, 0));
        let absent = cluster.node("west", 1);
        south.kill().await;
        restart_with_rules(absent, "revoked = ['bob']").await;
        let exit = until_it_says(east, "unrevoke bob", "the access file of west/n1").await;
        assert_eq!(exit, Exit::Problem);
        absent.leave().await.expect("it leaves");

        // The node that was down hears of the revocation from the others.
        south.restart().await?;
        until_problem(south, ABSENT, true).await;
        let (exit, output) = ask(east, "unrevoke Bob").await;
        assert_eq!(exit, Exit::Well, "{output}");
        until_problem(south, ABSENT, false).await;

        // The node returns after all, and its file counts again.
        absent.restart().await?;
        until_it_says(south, "unrevoke bob", "the access file of west/n1").await;
        let file = absent.config_file().with_extension("access");
        std::fs::write(file, "revoked = []").expect("a file");
        until_it_says(south, "unrevoke bob", "is not revoked").await;
        Ok(())
    });
}
