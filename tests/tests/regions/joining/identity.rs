//! Rights of those who connect to a node: they follow from the names in their certificates.

use std::net::{SocketAddr, TcpListener};
use std::path::Path;

use quorate::NodeId;
use quorate::prelude::*;
use quorate::remote::{ConnectError, ConnectOptions, Peer};
use quorate_regions::{Cluster, Config};
use tests::authority::Authority;

static GREETER: Name<Greeter> = Name::new("greeter");

/// An actor of the application.
#[actor]
#[derive(Default)]
struct Greeter;

#[actor]
impl Greeter {
    pub fn greet(&mut self) -> String {
        "hello".to_owned()
    }
}

/// Starts the only node of a cluster with the regions `east` and `west`, of which `east` alone
/// forms.
async fn node(dir: &Path, authority: &Authority) -> (Cluster, SocketAddr) {
    let (certificate, key) = authority.issue_until("a.east.internal", 4000);
    for (file, text) in [
        ("ca", &authority.pem),
        ("cert", &certificate),
        ("key", &key),
    ] {
        std::fs::write(dir.join(file), text).expect("a file");
    }
    let private = std::os::unix::fs::PermissionsExt::from_mode(0o600);
    std::fs::set_permissions(dir.join("key"), private).expect("our file");
    let port = TcpListener::bind("127.0.0.1:0").and_then(|held| held.local_addr());
    let addr = port.expect("a free port");
    let text = format!(
        "cluster.name = 'shop'\n\
         node = {{ name = 'a', region = 'east', listen = '{addr}', data_dir = '{dir}/data' }}\n\
         tls = {{ ca = '{dir}/ca', cert = '{dir}/cert', key = '{dir}/key' }}\n\
         formation.stable_margin = '200ms'\n\
         regions.east = {{ voters = 1, tls_names = ['*.east.internal'], \
         discovery = {{ method = 'fixed', nodes = ['{addr}'] }} }}",
        dir = dir.display()
    );
    let config = Config::parse(&text, "test.toml").expect("a valid configuration");
    let cluster = Cluster::builder(config)
        .join()
        .await
        .expect("the node joins");
    let greeter = cluster.system().spawn(Greeter::spec().name(GREETER)).await;
    greeter.expect("the name is free");
    (cluster, addr)
}

/// Connects with a certificate for `proved` as a node that calls itself `name`.
async fn connect(
    to: SocketAddr,
    authority: &Authority,
    proved: &str,
    name: &str,
    system: &str,
) -> Result<Peer, ConnectError> {
    let node = NodeId {
        name: name.into(),
        incarnation: 1,
    };
    let options = ConnectOptions::new("shop", system).tls(authority.tls(proved));
    System::builder("client")
        .node(node)
        .start()
        .connect(to, options)
        .await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_may_do_what_its_certificate_allows() {
    let dir = tempfile::tempdir().expect("a directory");
    let authority = Authority::generate();
    let (cluster, addr) = node(dir.path(), &authority).await;

    // A program outside of the cluster finds the actors that have a name, and nothing else.
    let app = connect(addr, &authority, "b.east.internal", "tool", "app").await;
    let greeter = app
        .expect("it has the certificate of a node")
        .lookup(GREETER)
        .await;
    let greeting = greeter.expect("it has a name").greet().await;
    assert_eq!(greeting.expect("an answer"), "hello");
    let refused = |connected: Result<Peer, ConnectError>| match connected {
        Err(error @ ConnectError::Refused { .. }) => error.to_string(),
        other => panic!("expected `Refused`: {other:?}"),
    };
    let unlisted = refused(connect(addr, &authority, "tool.internal", "tool", "app").await);
    assert!(unlisted.contains("has no role"), "{unlisted}");
    for system in ["store", "lease"] {
        let denied = refused(connect(addr, &authority, "tool.internal", "tool", system).await);
        assert!(
            denied.contains("`tool` is no node of the cluster"),
            "{denied}"
        );
    }

    // A node is one of its region only with a certificate for that.
    let store = connect(addr, &authority, "b.east.internal", "east/b", "store").await;
    store.expect("it is a node of the cluster");
    let other_region = connect(addr, &authority, "b.west.internal", "east/b", "store").await;
    let denied = refused(other_region);
    assert!(
        denied.contains("b.west.internal; none of these names is in regions.east.tls_names"),
        "{denied}"
    );
    let unknown = refused(connect(addr, &authority, "b.east.internal", "mars/b", "store").await);
    assert!(
        unknown.contains("mars/b belongs to a region that is not in this node's file"),
        "{unknown}"
    );
    cluster.leave().await.expect("the node leaves");
}
