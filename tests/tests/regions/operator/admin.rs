//! Answers to operators over HTTP.

use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpListener};

use quorate::prelude::*;
use quorate_regions::testing::TestCluster;
use quorate_regions::{Cluster, Config};
use tests::counter::Counter;
use tests::three_regions::{ThreeRegions, until};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

static COUNTER: Name<Counter> = Name::new("counter");
const FIELDS: [&str; 31] = [
    "archive_age_ms",
    "address",
    "answers",
    "configuration",
    "draining",
    "epoch",
    "format",
    "holder",
    "home",
    "leads",
    "losses_survived",
    "members",
    "name",
    "node",
    "problems",
    "records",
    "region",
    "regions",
    "release",
    "role",
    "running",
    "saved_bytes",
    "scope_conflicts",
    "settling",
    "silent_ms",
    "singletons",
    "survive",
    "survives",
    "databases",
    "voters",
    "weight",
];
const HTTP_PAGE: &str = include_str!("../../../../docs/reference/http.md");
const METRICS_PAGE: &str = include_str!("../../../../docs/reference/metrics.md");

/// Sends a request. Returns the status code and the body.
pub(crate) async fn get(at: SocketAddr, path: &str, token: Option<&str>) -> Option<(u16, String)> {
    let authorization = token.map_or(String::new(), |token| {
        format!("Authorization: Bearer {token}\r\n")
    });
    let method = if path.starts_with("/drain") || path.starts_with("/hand-off") {
        "POST"
    } else {
        "GET"
    };
    let request = format!(
        "{method} {path} HTTP/1.1\r\nHost: {at}\r\n{authorization}Connection: close\r\n\r\n"
    );
    let answer = send(at, &request).await?;
    let (head, body) = answer.split_once("\r\n\r\n")?;
    let code = head.split(' ').nth(1)?.parse().ok()?;
    Some((code, body.to_owned()))
}

async fn send(at: SocketAddr, request: &str) -> Option<String> {
    let mut stream = TcpStream::connect(at).await.ok()?;
    stream.write_all(request.as_bytes()).await.ok()?;
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.ok()?;
    Some(answer)
}

fn with_admin(mut config: Config, token: Option<&std::path::Path>) -> (Config, SocketAddr) {
    let listen = TcpListener::bind("127.0.0.1:0").and_then(|held| held.local_addr());
    let listen = listen.expect("a free port");
    let mut other = Config::builder("other")
        .region("east", 1, ["127.0.0.1:7400"])
        .node("east", "a")
        .set("node.listen", "127.0.0.1:7400")
        .set("node.data_dir", "data")
        .set("admin.listen", listen.to_string());
    if let Some(token) = token {
        other = other.set("admin.token_file", token);
    }
    config.admin = other.build().expect("it is valid").admin;
    (config, listen)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_says_over_http_how_it_is_and_whether_it_may_stop() {
    let site = ThreeRegions::new(4);
    let (config, admin) = with_admin(site.config(0), None);
    let joining = tokio::spawn(
        Cluster::builder(config)
            .singleton(COUNTER, Counter::spec())
            .join(),
    );

    // It answers while it still looks for its cluster.
    let live = until("an answer", async || get(admin, "/live", None).await).await;
    assert_eq!(live, (200, "live\n".to_owned()));
    assert_eq!(get(admin, "/ready", None).await.expect("an answer").0, 503);
    assert_eq!(get(admin, "/status", None).await.expect("an answer").0, 503);

    let other = |node| Cluster::builder(site.config(node)).follow(COUNTER).join();
    let (south, west) = tokio::join!(other(1), other(2));
    let east = joining.await.expect("no panic").expect("it joins");
    assert_eq!(get(admin, "/ready", None).await.expect("an answer").0, 200);
    until("a count", async || {
        east.singleton(COUNTER).count().await.ok()
    })
    .await;

    // The names of the fields are public, and the page describes each.
    let fields = async || {
        let (_, body) = get(admin, "/status", None).await?;
        let words: Vec<_> = body.split('"').collect();
        let fields = words.windows(2).filter(|pair| pair[1].starts_with(':'));
        let fields: BTreeSet<_> = fields.map(|pair| pair[0].to_owned()).collect();
        (fields.len() >= FIELDS.len()).then_some(fields)
    };
    let fields = until("all fields of the status", fields).await;
    assert_eq!(fields, FIELDS.map(str::to_owned).into());
    for field in FIELDS {
        assert!(
            HTTP_PAGE.contains(&format!("`{field}`")),
            "{field} is not described"
        );
    }

    let (code, moves) = get(admin, "/moves?name=counter", None)
        .await
        .expect("an answer");
    assert_eq!(code, 200);
    assert!(
        moves.contains(r#""to":"east/n0","cause":"first-start""#),
        "{moves}"
    );
    for (path, code, expected) in [
        ("/tree", 200, r#""id":"counter""#),
        ("/tree?node=south/n1", 200, "quorate.inspector"),
        ("/tree?node=south/n7", 404, "south/n7"),
        ("/plan?without=east", 200, r#""from":"east/n0","to":null"#),
        ("/plan", 400, "without"),
        ("/drain", 403, "write = true"),
        ("/", 200, "<title>Quorate</title>"),
    ] {
        // A node hears of the others within moments.
        until(path, async || {
            let (found, body) = get(admin, path, None).await?;
            (found == code && body.contains(expected)).then_some(())
        })
        .await;
    }

    // Each region has one voter, so none of them may stop.
    let (code, body) = get(admin, "/may-stop", None).await.expect("an answer");
    assert_eq!(code, 503);
    assert!(
        body.contains("the region east would lose its majority"),
        "{body}"
    );
    // The other nodes only call the counter.
    assert!(
        body.contains("can run the singleton global/counter"),
        "{body}"
    );
    drop((east, south, west));
    until("the end of the answers", async || {
        get(admin, "/live", None).await.is_none().then_some(())
    })
    .await;
}

/// Returns the names of metrics in a text.
fn metrics_in(text: &str) -> BTreeSet<String> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let metrics = words.filter(|word| word.starts_with("quorate_") && *word != "quorate_regions");
    let suffixes = ["_bucket", "_sum", "_count"];
    let name = |word: &str| {
        let mut suffixes = suffixes.iter();
        let name = suffixes.find_map(|suffix| word.strip_suffix(suffix));
        name.unwrap_or(word).to_owned()
    };
    metrics.map(name).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_metric_is_described_and_those_of_alerts_and_dashboard_exist() {
    let described = metrics_in(METRICS_PAGE);
    let site = ThreeRegions::new(3);
    let (config, admin) = with_admin(site.config(0), None);
    let join = |config| {
        let builder = Cluster::builder(config).singleton(COUNTER, Counter::spec());
        builder.join()
    };
    let nodes = tokio::join!(join(config), join(site.config(1)), join(site.config(2)));
    let east = nodes.0.expect("it joins");
    until("a count", async || {
        east.singleton(COUNTER).count().await.ok()
    })
    .await;
    let metrics = until("the metrics of the cluster", async || {
        let (code, body) = get(admin, "/metrics", None).await?;
        let is_complete = body.contains("\nquorate_singletons_without_holder{");
        (code == 200 && is_complete).then_some(body)
    })
    .await;
    for metric in metrics_in(&metrics) {
        assert!(described.contains(&metric), "{metric} is not described");
        assert!(metrics.contains(&format!("# HELP {metric} ")), "{metric}");
    }
    for file in [
        include_str!("../../../../examples/operating/alerts.yml"),
        include_str!("../../../../examples/operating/dashboard.json"),
    ] {
        let used = metrics_in(file);
        assert!(used.len() > 3);
        assert!(used.is_subset(&described), "{used:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn requests_that_change_the_cluster_need_the_setting_and_the_token() {
    let site = ThreeRegions::new(3);
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("token");
    std::fs::write(&file, "secret\n").expect("a file");
    let (mut config, admin) = with_admin(site.config(0), Some(&file));
    config.admin.as_mut().expect("it is set").write = true;
    let join = |config| {
        let builder = Cluster::builder(config).singleton(COUNTER, Counter::spec());
        builder.join()
    };
    let nodes = tokio::join!(join(config), join(site.config(1)), join(site.config(2)));
    let ask = async |path: &str, token| get(admin, path, token).await.expect("an answer");
    assert_eq!(ask("/drain", None).await.0, 401);
    let moved = until("a hand-off", async || {
        let path = "/hand-off?name=counter&region=south";
        let (code, body) = ask(path, Some("secret")).await;
        (code == 200).then_some(body)
    })
    .await;
    assert_eq!(moved, "south/n1");
    until("a drained node", async || {
        let drained = ask("/drain?node=south/n1", Some("secret")).await;
        (drained == (200, "drained".to_owned())).then_some(())
    })
    .await;
    until("the singleton has left the node", async || {
        let (_, status) = ask("/status", Some("secret")).await;
        let is_there = status.contains(r#""region":"south","node":"n1","running":true"#);
        (!is_there).then_some(())
    })
    .await;
    let forced = ask("/drain?node=south/n1&force=true", Some("secret")).await;
    assert_eq!(forced, (200, "drained".to_owned()));
    drop(nodes);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_is_needed_for_the_status_if_there_is_one() {
    let site = ThreeRegions::new(3);
    let dir = tempfile::tempdir().expect("a directory");
    let file = dir.path().join("token");
    std::fs::write(&file, "secret\n").expect("a file");
    let (config, admin) = with_admin(site.config(0), Some(&file));
    let joining = tokio::spawn(Cluster::builder(config).join());
    until("an answer", async || get(admin, "/live", None).await).await;
    for (token, expected) in [(None, 401), (Some("wrong"), 401), (Some("secret"), 503)] {
        for path in ["/status", "/may-stop"] {
            let (code, body) = get(admin, path, token).await.expect("an answer");
            assert_eq!(code, expected, "{path} {token:?}: {body}");
        }
    }
    for (scheme, expected) in [
        ("bEARER ", "HTTP/1.1 503"),
        ("Basic", "www-authenticate: Bearer"),
    ] {
        let request = format!("GET /status HTTP/1.1\r\nAuthorization: {scheme} secret\r\n\r\n");
        let answer = send(admin, &request).await.expect("an answer");
        assert!(answer.contains(expected), "{answer}");
    }
    joining.abort();
}

#[tokio::test]
async fn the_ports_of_a_node_are_free_when_it_has_left() {
    let cluster = TestCluster::start(&[("east", 1)], |node| node)
        .await
        .unwrap();
    let folder = tempfile::tempdir().unwrap();
    let config = Config::builder("test")
        .region("east", 1, [cluster.node("east", 0).cluster().local_addr()])
        .node("east", "guest")
        .set("node.data_dir", folder.path())
        .set("node.listen", "127.0.0.1:0")
        .set("admin.listen", "127.0.0.1:0");
    let guest = Cluster::builder(config.build().unwrap())
        .join()
        .await
        .unwrap();
    let addresses = [guest.admin_addr().unwrap(), guest.local_addr()];
    guest.leave().await.unwrap();
    for address in addresses {
        TcpListener::bind(address).unwrap();
    }
}

#[test]
fn an_address_that_others_could_reach_needs_a_token() {
    let file = ThreeRegions::new(3).file(0);
    let parse = |admin: &str| Config::parse(&format!("admin = {{ {admin} }}\n{file}"), "a.toml");
    let near = parse("listen = '127.0.0.1:7401'").expect("it is good");
    assert_eq!(near.admin.map(|admin| admin.token_file), Some(None));
    let open = parse("listen = '10.1.0.1:7401'").expect_err("there is no token");
    assert_eq!(
        open.to_string(),
        "a.toml:1:1: admin.token_file: missing; write instead: \
         token_file = \"/etc/shop/admin-token\" in [admin]"
    );
    let safe = parse("listen = '10.1.0.1:7401', token_file = '/etc/shop/admin-token'");
    let safe = safe
        .expect("it is good")
        .admin
        .expect("there is the section");
    assert_eq!(safe.token_file, Some("/etc/shop/admin-token".into()));
}
