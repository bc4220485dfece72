//! Mistakes with tokens, certificates and credentials are named, and give no rights.

use std::time::{Duration, SystemTime};

use quorate_regions::cli::Exit;
use quorate_regions::{Client, ClientError, Config, generate_secret};
use tests::authority::Authority;
use tests::three_regions::until;

use super::ends::connect;
use super::http::{ask, token, with_tokens};
use super::{PURSES, Site, VAULT, is_denied};

async fn until_status_has(site: &Site, words: &'static str) {
    let has_words = async || site.run("", "status").await.1.contains(words).then_some(());
    until(words, has_words).await;
}

async fn assert_check_warns(site: &Site, words: &str) {
    let (_, output) = site.run("", "check @regions.toml").await;
    let warns = |line: &str| line.starts_with("Warning") && line.contains(words);
    assert!(output.lines().any(warns), "{words}: {output}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_tokens_with_one_value_are_both_refused() {
    let site = with_tokens(&Authority::generate());
    site.write("operator", &token("viewer"));
    assert_check_warns(&site, "`viewer` is not accepted").await;
    let cluster = site.start().await;
    let at = cluster.admin_addr().expect("it listens");
    assert_eq!(ask(&site, at, "/tree", &token("viewer")).await, Some(401));
    assert_eq!(ask(&site, at, "/tree", &token("backup")).await, Some(200));
    until_status_has(&site, "`operator` is not accepted").await;
}

#[tokio::test]
async fn check_warns_of_each_file_that_a_node_would_miss() {
    let site = with_tokens(&Authority::generate());
    for file in ["backup", "secret", "admin.pem", "admin.key"] {
        std::fs::remove_file(site.path(file)).expect("our file");
        assert_check_warns(&site, &site.path(file).display().to_string()).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revocation_that_would_miss_its_credential_is_named() {
    let site = Site::new();
    site.write("access.toml", "[tokens]\nrevoked = ['bob']");
    let (_, output) = site.run("", "check @regions.toml").await;
    assert!(output.contains("above the first section"), "{output}");

    site.write("access.toml", "revoked = ['ann.pem', 'bob ']");
    assert_check_warns(&site, "\"ann.pem\"").await;
    let (exit, output) = site.run("", "issue bob --role viewer --out -").await;
    assert!(
        exit == Exit::Problem && output.contains("is revoked"),
        "{output}"
    );
    let _cluster = site.start().await;
    until_status_has(&site, "\"ann.pem\"").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: .ci/run scenarios"]
async fn the_status_warns_of_an_http_certificate_that_ends_soon_or_cannot_be_used() {
    let authority = Authority::generate();
    let site = with_tokens(&authority);
    let end = SystemTime::now() + Duration::from_hours(60);
    let (cert, key) = authority.issue_ending("127.0.0.1", end);
    site.write("admin.pem", &cert);
    site.write("admin.key", &key);
    let _cluster = site.start().await;
    until_status_has(&site, "[admin] expires within 3 days").await;
    site.write("admin.key", "");
    until_status_has(&site, "the last certificate of [admin] stays").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_credential_that_has_ended_is_not_taken_for_an_outage() {
    let site = Site::new();
    site.issue("ann", "--role viewer").await;
    site.write("secret", &generate_secret());
    site.issue("bob", "--role viewer").await;
    site.issue("eve", "--role viewer --valid-for 1ns").await;
    site.write("access.toml", "revoked = ['bob']");
    let _cluster = site.start().await;
    for (name, words) in [
        ("ann", "get a new one"),
        ("bob", "is revoked"),
        ("eve", "has expired"),
    ] {
        let (exit, output) = site.run(name, "status").await;
        assert!(exit == Exit::Problem && output.contains(words), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: .ci/run scenarios"]
async fn a_node_of_an_unknown_region_is_not_taken_for_a_refusal() {
    let site = Site::plain();
    let _cluster = site.start().await;
    let config = Config::builder("bank")
        .node("west", "n0")
        .region("west", 1, [site.address.to_string()])
        .set("node.listen", site.address.to_string())
        .set("node.data_dir", site.path("unused"));
    let client = Client::connect(config.build().expect("it is valid")).await;
    assert!(matches!(client, Err(ClientError::NoNode(_))), "{client:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_cannot_reverse_the_text_of_a_terminal() {
    let site = Site::new();
    let cluster = site.start().await;
    let purse = cluster.keyed(PURSES).get("a\u{202e}b");
    until("a save", async || purse.add(1).once("a").await.ok()).await;
    let (_, output) = site.run("", "keys purses").await;
    assert!(output.contains(r"a\u{202e}b"), "{output}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_starts_with_an_empty_access_file_serves_only_nodes() {
    let site = with_tokens(&Authority::generate());
    let file = site.write("old", &token("old"));
    let site = site.with(|it| it.set("admin.token_file", file));
    site.issue("eve", "--role operator").await;
    site.write("access.toml", "\n");
    let (exit, output) = site.run("", "check @regions.toml").await;
    assert!(exit == Exit::Problem && output.contains("`revoked = []`"));
    assert!(!output.contains("no mistake"), "{output}");

    let cluster = site.start().await;
    let at = cluster.admin_addr().expect("it listens");
    assert_eq!(ask(&site, at, "/status", &token("old")).await, Some(401));
    let refusal = connect(&site, "tool", site.tls("eve")).await.unwrap_err();
    assert!(refusal.contains("serves only other nodes"), "{refusal}");
    until_status_has(&site, "serves only other nodes").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: .ci/run scenarios"]
async fn a_node_serves_credentials_again_when_its_empty_access_file_is_mended() {
    let site = Site::new();
    site.issue("eve", "--role operator").await;
    site.write("access.toml", "");
    let _cluster = site.start().await;
    let session = async || connect(&site, "tool", site.tls("eve")).await.ok();
    assert!(session().await.is_none());
    site.write("access.toml", "revoked = []");
    until("a session", session).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: .ci/run scenarios"]
async fn a_token_outlasts_a_failed_read_and_ends_with_its_file() {
    let site = with_tokens(&Authority::generate());
    let cluster = site.start().await;
    let at = cluster.admin_addr().expect("it listens");
    // A link to itself fails each read, as a lack of file descriptors does.
    std::os::unix::fs::symlink("backup", site.path("link")).expect("a link");
    std::fs::rename(site.path("link"), site.path("backup")).expect("our file");
    until_status_has(&site, "the token `backup`").await;
    assert_eq!(ask(&site, at, "/tree", &token("backup")).await, Some(200));

    std::fs::remove_file(site.path("backup")).expect("our file");
    until_status_has(&site, "`backup` is not accepted").await;
    assert_eq!(ask(&site, at, "/tree", &token("backup")).await, Some(401));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_name_that_no_certificate_can_hold_is_refused() {
    let site = Site::new();
    let name = |bytes: usize| format!("{}@{}", "a".repeat(63), "b".repeat(bytes - 64));
    let words = format!("issue wide --out - --role client --names {}", name(114));
    let (exit, output) = site.run("", &words).await;
    assert!(exit == Exit::Usage && output.contains("113"), "{output}");

    let options = format!("--role client --names {}", name(113));
    let (_cluster, ()) = tokio::join!(site.start(), site.issue("web", &options));
    let web = connect(&site, "tool", site.tls("web")).await.unwrap();
    assert!(is_denied(&web.lookup(VAULT).await.unwrap().total().await));
}

#[tokio::test]
async fn a_credential_that_would_hold_for_no_time_is_refused() {
    let words = "issue ann --out - --role viewer --valid-for 0s";
    let (exit, output) = Site::new().run("", words).await;
    assert!(
        exit == Exit::Problem && output.contains("longer"),
        "{output}"
    );
}
