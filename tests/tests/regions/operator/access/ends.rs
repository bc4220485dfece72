//! Credentials end, and with them their sessions. The user's own authority has roles too.

use quorate::remote::{ConnectOptions, ListenOptions, Listener, Peer, Tls};
use quorate::{NodeId, System};
use quorate_regions::Cluster;
use quorate_regions::cli::Exit;
use quorate_regions::joining::JoinError;
use tests::authority::Authority;
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tests::three_regions::until;
use tracing::Level;

use super::{DENIED, LOBBY, Site, VAULT, is_denied};

pub(super) async fn connect(site: &Site, name: &str, tls: Tls) -> Result<Peer, String> {
    let (name, incarnation) = (name.into(), 1);
    let system = System::builder("tool").node(NodeId { name, incarnation });
    let options = ConnectOptions::new("bank", "app").tls(tls);
    let connected = system.start().connect(site.address, options).await;
    connected.map_err(|error| error.to_string())
}

pub(super) async fn until_closed(peer: &Peer) {
    until("the session's end", async || (!peer.is_up()).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_revoked_credential_loses_its_session_and_others_keep_theirs() {
    let site = Site::new();
    let (_cluster, ()) = tokio::join!(site.start(), site.issue_roles());
    let session = async |role| connect(&site, "tool", site.tls(role)).await;
    let (revoked, other) = (
        session("operator").await.unwrap(),
        session("client").await.unwrap(),
    );
    site.write("access.toml", "revoked = ['operator']");
    until_closed(&revoked).await;
    assert!(
        session("operator")
            .await
            .unwrap_err()
            .contains("is revoked")
    );
    assert_eq!(other.lookup(VAULT).await.unwrap().total().await, Ok(4711));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: .ci/run scenarios"]
async fn the_last_rules_stay_while_the_access_file_has_a_mistake() {
    let site = Site::new();
    site.issue_roles().await;
    site.write("access.toml", "revoked = ['operator']");
    let _cluster = site.start().await;
    let session = async |role| connect(&site, "tool", site.tls(role)).await;
    let other = session("client").await.unwrap();
    for (text, words) in [("revoked = [", "line 1"), ("", "it is empty")] {
        site.write("access.toml", text);
        until("the mistake", async || {
            let (_, status) = site.run("", "status").await;
            (status.contains("so its last rules stay") && status.contains(words)).then_some(())
        })
        .await;
    }
    assert!(session("operator").await.is_err() && other.is_up());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_ends_with_its_credential() {
    let site = Site::new();
    let _cluster = site.start().await;
    let mut number = 0;
    // On a busy machine, a credential may end before its first use.
    let (peer, name) = loop {
        number += 1;
        let name = format!("brief-{number}");
        site.issue(
            &name,
            &format!("--role client --names * --valid-for {}s", 2 * number),
        )
        .await;
        if let Ok(peer) = connect(&site, "tool", site.tls(&name)).await {
            break (peer, name);
        }
        assert!(number < 20, "no credential is accepted");
    };
    until_closed(&peer).await;
    let refusal = connect(&site, "tool", site.tls(&name)).await.unwrap_err();
    assert!(refusal.contains("has expired"), "{refusal}");
}

#[test]
#[ignore = "slow: .ci/run scenarios"]
fn a_client_warns_before_its_credential_expires() {
    if run_alone(a_client_warns_before_its_credential_expires) {
        return;
    }
    let log = LogCapture::install_for_all_threads(Level::WARN);
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(Box::pin(async {
        let site = Site::new();
        let _cluster = site.start().await;
        site.issue("web", "--role client --names * --valid-for 60h")
            .await;
        let _client = site.client("web").await;
        let warns = |line: &String| line.contains("this client expires within 3 days");
        until("the warning", async || log.take().into_iter().find(warns)).await;
    }));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_credential_has_no_secret_and_serves_neither_a_node_nor_another_cluster() {
    let site = Site::new();
    let (_cluster, ()) = tokio::join!(site.start(), site.issue_roles());
    let read = |name| std::fs::read_to_string(site.path(name)).expect("a file");
    assert!(!read("operator.pem").contains(&read("secret")[17..33]));
    for (credential, words, refusal) in [
        (
            "operator",
            "issue second --role operator",
            "is a credential",
        ),
        (
            "",
            "issue viewer --role operator --out @viewer.pem",
            "exists",
        ),
        (
            "",
            "issue second --role viewer --names lobby",
            "only the role client",
        ),
        ("", "issue third --role client", "needs the `names`"),
    ] {
        let (exit, output) = site.run(credential, words).await;
        assert!(
            exit == Exit::Problem && output.contains(refusal),
            "{output}"
        );
    }
    let node = Site::plain().with(|it| it.set("tls.credential_file", site.path("operator.pem")));
    let joined = Cluster::builder(node.config.build().unwrap()).join().await;
    assert!(matches!(joined, Err(JoinError::Certificates(_))));

    let cafe = Site::plain().with(|it| {
        it.set("cluster.name", "cafe")
            .set("tls.secret_file", site.path("secret"))
    });
    cafe.issue("guest", "--role operator").await;
    let refusal = connect(&site, "tool", cafe.tls("guest")).await.unwrap_err();
    assert!(refusal.contains("has no role"), "{refusal}");
}

/// Returns a site whose node has a certificate of this authority.
pub(super) fn with_authority(authority: &Authority) -> Site {
    let (site, (cert, key)) = (Site::plain(), authority.issue_until("n0.east.test", 4000));
    let [ca, cert, key] =
        [("ca", &authority.pem), ("cert", &cert), ("key", &key)].map(|it| site.write(it.0, it.1));
    site.with(|it| {
        let it = it
            .set("tls.ca", ca)
            .set("tls.cert", cert)
            .set("tls.key", key);
        it.set("regions.east.tls_names", ["*.east.test"])
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_access_file_gives_the_certificates_of_an_authority_their_roles() {
    const FILE: &str = "[certificates]\n'*.web.test' = { role = 'client', names = ['lobby'] }\n";
    let authority = Authority::generate();
    let site = with_authority(&authority);
    let file = site.write("access.toml", FILE);
    let site = site.with(|it| it.set("cluster.access_file", file));
    let _cluster = site.start().await;
    let session = async |node, name| connect(&site, node, authority.tls(name)).await;

    let web = session("tool", "a.web.test").await.expect("it has a role");
    assert_eq!(web.lookup(LOBBY).await.unwrap().total().await, Ok(0));
    assert!(is_denied(&web.lookup(VAULT).await.unwrap().total().await));
    // The names of an issued credential mean nothing here.
    for name in ["other.test", "x.operator.bank.quorate-credential.internal"] {
        assert!(
            session("tool", name)
                .await
                .unwrap_err()
                .contains("has no role")
        );
    }
    let (exit, output) = site.run("", "forget purses ann --yes").await;
    assert!(exit == Exit::Well && !output.contains(DENIED), "{output}");

    let node = session("east/n1", "n1.east.test")
        .await
        .expect("it is a node");
    let changed = FILE.replace("lobby", "vault");
    site.write(
        "access.toml",
        &format!("revoked = ['n1.east.test']\n{changed}"),
    );
    tokio::join!(until_closed(&web), until_closed(&node));
    assert!(
        session("east/n1", "n1.east.test")
            .await
            .unwrap_err()
            .contains("is revoked")
    );
    let web = session("tool", "a.web.test").await.expect("it has a role");
    assert_eq!(web.lookup(VAULT).await.unwrap().total().await, Ok(4711));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_an_access_file_only_the_certificates_of_nodes_have_rights() {
    let authority = Authority::generate();
    let (site, (cert, key)) = (
        with_authority(&authority),
        authority.issue_until("other.test", 4000),
    );
    let _cluster = site.start().await;
    let (exit, output) = site.run("", "forget purses ann --yes").await;
    assert_eq!(exit, Exit::Well, "{output}");

    let (cert, key) = (
        site.write("other.pem", &cert),
        site.write("other.key", &key),
    );
    let site = site.with(|it| it.set("tls.cert", cert).set("tls.key", key));
    for command in ["state purses ann", "forget purses ann --yes"] {
        let (exit, output) = site.run("", command).await;
        assert!(
            exit != Exit::Well && output.contains("[certificates]"),
            "{output}"
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_at_the_address_of_a_node_is_not_taken_for_one() {
    let authority = Authority::generate();
    let site = with_authority(&authority);
    let options = ListenOptions::cluster("bank").tls(authority.tls("a.web.test"));
    let listener = Listener::bind_with(site.address, options)
        .await
        .expect("the port is free");
    listener
        .serve("app", &System::new("web"))
        .expect("the label is free");
    let (exit, output) = site.run("", "discover @regions.toml").await;
    assert!(
        exit == Exit::Problem && output.contains("is no node"),
        "{output}"
    );
}
