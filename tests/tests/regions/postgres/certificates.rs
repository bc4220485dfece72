//! The URLs and certificates that providers hand out, and that the manual of PostgreSQL makes.

use std::fs;

use tests::three_regions::until;

use super::server::{PASSWORD, ReservedPort, Server};
use super::{
    ONE_NODE, add, assert_refused, impatient, in_postgres, program, quorate, start, try_add,
};

/// Makes the certificates. Without an extension, OpenSSL 3.0 signs one of X.509 version 1.
const CERTIFICATES: &str = r#"umask 077
    new="-new -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256"
    own() { openssl req $new -x509 -out $1.crt -keyout $1.key -subj /CN=$2; }
    sign() {
      openssl req $new -out $1.csr -keyout $1.key -subj /CN=$2; echo "$4" > $1.ext
      openssl x509 -req -in $1.csr -CA $3.crt -CAkey $3.key -out $1.crt ${4:+-extfile $1.ext} $5
    }
    own root root; own namesake root; own own localhost; own other-own localhost
    sign good db root subjectAltName=DNS:localhost -sha384
    sign signed localhost root
    sign common localhost root basicConstraints=CA:FALSE
    sign unnamed project:instance root basicConstraints=CA:FALSE
    sign client postgres root extendedKeyUsage=clientAuth
    sign misnamed localhost root subjectAltName=DNS:db.invalid
    sign signed-misnamed db.invalid root
    sign forged localhost namesake
    sign expired localhost root "" "-days -1"
    sign middle middle root basicConstraints=critical,CA:TRUE
    sign chained localhost middle; cat middle.crt >> chained.crt
    cat root.crt own.crt > roots.crt
    printf '%s\n' 'local all all trust' 'hostssl all postgres all password' \
      'hostssl all scram all scram-sha-256' \
      'hostssl all certified all password clientcert=verify-ca' > data/pg_hba.conf"#;

const TLS_1_2: &str = "-c ssl_max_protocol_version=TLSv1.2";

async fn certified_server() -> Server {
    let server = Server::new().await;
    server.run(CERTIFICATES);
    for user in ["scram", "certified"] {
        let create = format!("CREATE ROLE {user} LOGIN SUPERUSER PASSWORD '{PASSWORD}'");
        server.sql(&create).await;
    }
    server
}

/// Restarts the server with a certificate, and writes a URL with these parameters.
fn present(server: &Server, certificate: &str, options: &str, parameters: &str) {
    server.kill();
    let folder = server.file("").display().to_string();
    let parameters = parameters.replace("./", &folder);
    let url = format!(
        "postgres://postgres:{PASSWORD}@localhost:{}/postgres?hostaddr=127.0.0.1&{parameters}",
        server.proxy.port
    );
    fs::write(server.file("url"), url).expect("a file");
    server.start_with(&format!(
        "-c ssl_cert_file=../{certificate}.crt -c ssl_key_file=../{certificate}.key \
         -c ssl_ca_file=../root.crt {options}"
    ));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_node_connects_with_the_urls_and_certificates_of_providers() {
    let server = certified_server().await;
    let cluster = start(&server, &ONE_NODE, in_postgres, program).await;
    for (certificate, options, parameters) in [
        ("good", "", "sslmode=verify-full"),
        (
            "good",
            "",
            "sslmode=require&channel_binding=require&user=scram",
        ),
        (
            "good",
            TLS_1_2,
            "user=certified&sslcert=./client.crt&sslkey=./client.key",
        ),
        ("misnamed", "", "sslmode=verify-ca"),
        ("unnamed", "", "sslmode=verify-ca"),
        ("unnamed", "", "sslmode=require"),
        ("own", "", "sslmode=verify-full"),
        ("common", "", "sslmode=verify-full"),
        (
            "signed",
            "",
            "sslmode=verify-full&channel_binding=require&user=scram",
        ),
        ("signed", TLS_1_2, "sslmode=verify-full"),
    ] {
        println!("{certificate} {options} {parameters}");
        let parameters = format!("sslrootcert=./roots.crt&{parameters}");
        present(&server, certificate, options, &parameters);
        add(cluster.node("east", 0), "ann", "tea").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_node_refuses_a_server_that_its_authorities_have_not_certified() {
    let server = certified_server().await;
    let configure = |config| {
        let config = in_postgres(config).set("postgres.timeout", "1s");
        config.set("postgres.ca", server.file("roots.crt"))
    };
    present(&server, "good", "", "");
    let cluster = start(&server, &ONE_NODE, configure, program).await;
    let node = cluster.node("east", 0);
    add(node, "ann", "tea").await;
    for (certificate, parameters) in [
        ("unnamed", "sslmode=verify-full"),
        ("misnamed", ""),
        // Only `verify-ca` accepts the name of another host.
        ("misnamed", "sslmode=require"),
        ("signed-misnamed", "sslmode=require"),
        ("forged", "sslmode=verify-ca"),
        ("expired", "sslmode=verify-ca"),
        ("client", "sslmode=verify-ca"),
        ("other-own", "sslmode=verify-ca&sslrootcert=./other-own.crt"),
    ] {
        present(&server, certificate, "", parameters);
        // The server's log tells a refusal of this certificate from an earlier failure.
        server.run(": > log");
        until("a refusal", async || {
            assert!(try_add(node, "ann", "milk").await.is_err(), "{certificate}");
            let log = fs::read_to_string(server.file("log")).expect("a file");
            let (_, status) = quorate(node, "status").await;
            let is_refused = log.contains("could not accept SSL connection");
            (is_refused && status.contains("invalid peer certificate")).then_some(())
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn the_refusal_of_a_chain_of_version_1_names_a_cure_that_works() {
    let server = certified_server().await;
    let text = server.run("openssl x509 -in chained.crt -noout -text");
    if !text.contains("Version: 1") {
        return tests::skip("this OpenSSL signs no certificate of version 1");
    }
    present(&server, "good", "", "sslrootcert=./roots.crt");
    let cluster = start(&server, &ONE_NODE, impatient, program).await;
    let node = cluster.node("east", 0);
    add(node, "ann", "tea").await;
    present(&server, "chained", "", "sslrootcert=./roots.crt");
    assert_refused(node, "ann", "add the intermediate").await;
    server.run("cat middle.crt >> roots.crt");
    add(node, "ann", "milk").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_node_starts_and_saves_with_the_forms_that_psql_accepts() {
    let (server, unused) = (Server::new().await, ReservedPort::new());
    let (folder, port) = (server.file(""), server.port.number);
    let (folder, unused) = (folder.display(), unused.number);
    let host = format!("postgres://postgres:{PASSWORD}@127.0.0.1:{unused}");
    let socket = format!("user=postgres sslmode=require host={folder}");
    for url in [
        format!("{host}/postgres?port={port}&keepalives_count=3"),
        format!("{socket} port={port}"),
        format!("{socket},127.0.0.1 port={port},{unused} sslrootcert={folder}/ca"),
    ] {
        server.run(&format!("psql -X '{url}' -c 'DROP SCHEMA public CASCADE'"));
        server.sql("CREATE SCHEMA public").await;
        server.write("url", &url);
        let cluster = start(&server, &ONE_NODE, in_postgres, program).await;
        let node = cluster.node("east", 0);
        add(node, "ann", "tea").await;
        node.kill().await;
    }
}
