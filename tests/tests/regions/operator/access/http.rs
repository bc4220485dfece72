//! Each role against each route, and the files of the HTTP server.

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;

use tests::authority::Authority;
use tests::three_regions::until;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::crypto::ring;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::{ClientConfig, RootCertStore};

use super::Site;

const ANYBODY: &str = "nobody viewer backup operator old-reader old-writer";
const VIEW: &str = "viewer backup operator old-reader old-writer";

/// The routes, and the tokens that may use them. The last two are the token of `[admin]`.
const DECISIONS: [(&str, &str); 16] = [
    ("/", ANYBODY),
    ("/page.css", ANYBODY),
    ("/page.js", ANYBODY),
    ("/live", ANYBODY),
    ("/ready", ANYBODY),
    ("/may-stop", VIEW),
    ("/status", VIEW),
    ("/records", VIEW),
    ("/moves", VIEW),
    ("/plan?without=east", VIEW),
    ("/metrics", VIEW),
    ("/tree", "backup operator old-reader old-writer"),
    ("/state?name=purses&key=ann", "backup operator old-writer"),
    ("POST /hand-off?name=lobby", "operator old-writer"),
    ("POST /retire?name=none", "operator old-writer"),
    ("POST /drain", "operator old-writer"),
];

/// Returns a site that answers over TLS, with a token for each role. It is the role's name, padded.
pub(super) fn with_tokens(authority: &Authority) -> Site {
    let site = Site::new();
    let section = |role| {
        site.write(role, &token(role));
        format!("tokens.{role} = {{ role = '{role}', file = '{role}' }}\n")
    };
    site.write(
        "access.toml",
        &["viewer", "backup", "operator"].map(section).concat(),
    );
    let (cert, key) = write_certificate(&site, authority);
    site.with(|it| {
        it.set("admin.listen", "127.0.0.1:0")
            .set("admin.cert", cert)
            .set("admin.key", key)
    })
}

fn write_certificate(
    site: &Site,
    authority: &Authority,
) -> (std::path::PathBuf, std::path::PathBuf) {
    let (cert, key) = authority.issue_until("127.0.0.1", 4000);
    site.write("admin-ca.pem", &authority.pem);
    (
        site.write("admin.pem", &cert),
        site.write("admin.key", &key),
    )
}

pub(super) fn token(name: &str) -> String {
    format!("{name:=<32}")
}

/// Returns the status code of a request. `None` if the server is not trusted.
pub(super) async fn ask(site: &Site, at: SocketAddr, route: &str, token: &str) -> Option<u16> {
    let answer = answer(site, at, route, token).await?;
    answer.split(' ').nth(1)?.parse().ok()
}

/// Returns the whole answer to a request.
pub(super) async fn answer(
    site: &Site,
    at: SocketAddr,
    route: &str,
    token: &str,
) -> Option<String> {
    let mut authorities = RootCertStore::empty();
    let authority = CertificateDer::from_pem_file(site.path("admin-ca.pem"));
    authorities
        .add(authority.expect("a certificate"))
        .expect("it is valid");
    #[allow(deprecated)]
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()));
    let config = config
        .with_safe_default_protocol_versions()
        .expect("ring has them");
    let config = config
        .with_root_certificates(authorities)
        .with_no_client_auth();
    let stream = TcpStream::connect(at).await.expect("it listens");
    let connecting = TlsConnector::from(Arc::new(config)).connect(at.ip().into(), stream);
    let (mut stream, mut answer) = (connecting.await.ok()?, String::new());
    let (method, path) = route.split_once(' ').unwrap_or(("GET", route));
    let request =
        format!("{method} {path} HTTP/1.1\r\nHost: {at}\r\nAuthorization: Bearer {token}\r\n\r\n");
    stream
        .write_all(request.as_bytes())
        .await
        .expect("it reads");
    stream
        .read_to_string(&mut answer)
        .await
        .expect("it answers");
    Some(answer)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_token_may_use_its_routes_and_no_others() {
    for (old, write) in [("old-reader", false), ("old-writer", true)] {
        let site = with_tokens(&Authority::generate());
        let file = site.write("old", &token(old));
        let site = site.with(|it| it.set("admin.token_file", file).set("admin.write", write));
        let cluster = site.start().await;
        let at = cluster.admin_addr().expect("it listens");
        for (route, allowed) in DECISIONS {
            for name in ["nobody", "viewer", "backup", "operator", old] {
                let code = ask(&site, at, route, &token(name)).await.expect(route);
                let refusal = if name == "nobody" { 401 } else { 403 };
                let is_allowed = allowed.contains(name);
                assert_eq!(code != refusal, is_allowed, "{name}: {route}: {code}");
            }
        }
    }
}

#[test]
fn each_route_has_a_decision() {
    let source = include_str!("../../../../../regions/src/admin/http.rs");
    let texts = source
        .split('"')
        .filter(|it| !it.contains(char::is_whitespace));
    let routes: BTreeSet<_> = texts.filter(|it| it.starts_with('/')).collect();
    let decided = DECISIONS
        .iter()
        .filter_map(|it| it.0.trim_start_matches("POST ").split('?').next());
    assert_eq!(routes, decided.collect());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tokens_and_the_certificate_change_without_a_restart() {
    let site = with_tokens(&Authority::generate());
    let file = site.write("old", &token("old"));
    let site = site.with(|it| it.set("admin.token_file", file));
    let cluster = site.start().await;
    let at = cluster.admin_addr().expect("it listens");
    assert_eq!(ask(&site, at, "/status", &token("backup")).await, Some(200));

    write_certificate(&site, &Authority::generate());
    site.write("old", &token("new"));
    site.write("viewer", &token("changed"));
    site.write("operator", "short");
    std::fs::remove_file(site.path("backup")).expect("our file");
    let tokens = ["new", "changed", "old", "viewer", "operator", "backup"];
    for (name, code) in tokens.into_iter().zip([200, 200, 401, 401, 401, 401]) {
        let has_code =
            async || (ask(&site, at, "/status", &token(name)).await == Some(code)).then_some(());
        until(name, has_code).await;
    }
    assert_eq!(ask(&site, at, "/status", "short").await, Some(401));
    until("the problem", async || {
        let (_, status) = site.run("", "status").await;
        status
            .contains("the token `backup` is not accepted")
            .then_some(())
    })
    .await;
    site.write("access.toml", "revoked = ['admin.token_file']");
    let is_refused =
        async || (ask(&site, at, "/status", &token("new")).await? == 401).then_some(());
    until("the revocation", is_refused).await;
}
