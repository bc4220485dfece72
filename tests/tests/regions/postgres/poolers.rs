//! Poolers between the nodes and the server.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tests::three_regions::until;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UnixStream};

use super::proxy::contains;
use super::server::{PASSWORD, ReservedPort, Server};
use super::{
    CARTS, ONE_NODE, add, all_shards_open, fill, in_postgres, items, numbers, program, start,
    try_add, views,
};

/// PgBouncer in transaction mode, with two sessions for all its clients.
pub(super) struct PgBouncer<'a> {
    server: &'a Server,
    port: ReservedPort,
}

impl<'a> PgBouncer<'a> {
    pub(super) async fn start(server: &'a Server) -> Self {
        Self::start_with(server, "").await
    }

    /// Starts the pooler with further parameters for its sessions.
    async fn start_with(server: &'a Server, parameters: &str) -> Self {
        let port = ReservedPort::new();
        server.run(&format!(
            r#"echo '"postgres" "{PASSWORD}"' > users
            printf '%s\n' [databases] '* = host=127.0.0.1 port={} {parameters}' [pgbouncer] \
              listen_addr=127.0.0.1 listen_port={} unix_socket_dir= auth_type=trust \
              auth_file=users pool_mode=transaction default_pool_size=2 server_round_robin=1 \
              pidfile=pooler.pid logfile=pooler.log > pooler.ini
            pgbouncer -d pooler.ini"#,
            server.port.number, port.number
        ));
        let pooler = Self { server, port };
        let address = ("127.0.0.1", pooler.port.number);
        until("PgBouncer", async || TcpStream::connect(address).await.ok()).await;
        pooler
    }

    pub(super) fn url(&self) -> String {
        let port = self.port.number;
        format!("postgres://postgres@127.0.0.1:{port}/postgres")
    }

    /// Returns the settings and the prepared statements that clients have left in the sessions.
    pub(super) fn left_behind(&self) -> String {
        let query = "SELECT name FROM pg_settings WHERE source = 'session'
            AND name <> 'application_name' UNION ALL SELECT name FROM pg_prepared_statements";
        let psql = format!(r#"psql -XAt {} -c "{query}" -c "{query}""#, self.url());
        self.server.run(&psql)
    }
}

impl Drop for PgBouncer<'_> {
    fn drop(&mut self) {
        drop(self.server.shell("kill -9 $(cat pooler.pid)").output());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_transaction_pooler_works_and_its_sessions_stay_as_they_were() {
    let server = Server::new().await;
    let pooler = PgBouncer::start(&server).await;
    server.write("url", &pooler.url());
    let cluster = start(&server, &ONE_NODE, in_postgres, program).await;
    let node = cluster.node("east", 0);
    fill(node, &numbers(100)).await;
    assert_eq!(try_add(node, "7", "milk").await, Ok(()));
    assert_eq!(views(&server, "7").await, [r#"["7", "milk"]"#]);
    assert_eq!(pooler.left_behind(), "");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn a_pooler_that_looks_like_a_direct_connection_fails_no_save() {
    let server = Server::new().await;
    let pooler = PgBouncer::start_with(&server, "application_name=quorate").await;
    server.write("url", &pooler.url());
    let cluster = start(&server, &ONE_NODE, in_postgres, program).await;
    let node = cluster.node("east", 0);
    add(node, "ann", "tea").await;
    let lost = || server.run("grep -c 'prepared statement .* does not exist' log || true");
    let save = async || assert_eq!(try_add(node, "ann", &new_item()).await, Ok(()));
    until("a lost statement", async || {
        save().await;
        (lost() != "0\n").then_some(())
    })
    .await;
    let before = lost();
    for _ in 0..20 {
        save().await;
    }
    assert_eq!(lost(), before);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn without_a_pooler_saves_use_a_prepared_statement() {
    let server = Server::new().await;
    let cluster = start(&server, &ONE_NODE, in_postgres, program).await;
    server.set("log_statement", "all").await;
    until("a prepared save", async || {
        add(cluster.node("east", 0), "ann", &new_item()).await;
        let found = server.run("grep 'execute s[0-9]*: WITH writes' log || true");
        (!found.is_empty()).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL: .ci/run postgres"]
async fn reads_that_a_pooler_sends_to_a_lagging_standby_miss_no_save() {
    let primary = Server::new().await;
    let cluster = start(&primary, &ONE_NODE, in_postgres, program).await;
    let node = cluster.node("east", 0);
    let carts = node.keyed(CARTS);
    add(node, "ann", "tea").await;
    all_shards_open(&primary).await;
    let standby = primary.lagging_standby().await;
    let (port, standby_reads) = start_splitter(&primary, &standby).await;
    primary.proxy.lead_to(Some(port));
    primary.proxy.cut();

    add(node, "ann", "milk").await;
    add(node, "bob", "milk").await;
    for key in ["ann", "bob"] {
        until("a stop", async || carts.get(key).leave().await.ok()).await;
    }
    assert_eq!(items(node, "ann").await, ["tea", "milk"]);
    assert_eq!(items(node, "bob").await, ["milk"]);
    let mut keys = carts.keys_with_prefix("b");
    assert_eq!(keys.next().await.expect("a list").as_deref(), Some("bob"));
    assert!(standby_reads.load(Ordering::Relaxed) > 0);

    // A new holder has an epoch that the standby does not know.
    node.restart().await.expect("it starts");
    assert_eq!(items(node, "ann").await, ["tea", "milk"]);
}

/// Starts a pooler that routes as Pgpool-II does: a `SELECT` that neither writes nor locks goes to
/// the standby. Returns its port, and the number of such statements.
async fn start_splitter(primary: &Server, standby: &Server) -> (u16, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let port = listener.local_addr().expect("an address").port();
    let sockets = [primary, standby].map(|it| it.file(&format!(".s.PGSQL.{}", it.port.number)));
    let reads = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&reads);
    tokio::spawn(async move {
        while let Ok((node, _)) = listener.accept().await {
            tokio::spawn(split(node, sockets.clone(), Arc::clone(&counter)));
        }
    });
    (port, reads)
}

async fn split(
    mut node: TcpStream,
    [primary, standby]: [PathBuf; 2],
    reads: Arc<AtomicUsize>,
) -> io::Result<()> {
    let mut primary = UnixStream::connect(primary).await?;
    let mut standby = UnixStream::connect(standby).await?;
    let startup = read_body(&mut node).await?;
    exchange(&mut standby, &startup).await?;
    let mut answer = exchange(&mut primary, &startup).await?;
    loop {
        node.write_all(&answer).await?;
        // A request ends with `Sync`, or is a simple `Query`.
        let request = read_until(&mut node, b"SQ").await?;
        let writes = ["INSERT", "UPDATE", "DELETE", " SHARE"];
        let is_read =
            contains(&request, "SELECT") && !writes.iter().any(|it| contains(&request, it));
        reads.fetch_add(is_read.into(), Ordering::Relaxed);
        let server = if is_read { &mut standby } else { &mut primary };
        answer = exchange(server, &request).await?;
    }
}

/// Sends a request, and returns the answer up to `ReadyForQuery`.
async fn exchange(server: &mut UnixStream, request: &[u8]) -> io::Result<Vec<u8>> {
    server.write_all(request).await?;
    read_until(server, b"Z").await
}

/// Reads messages up to the first that has one of these types.
async fn read_until(from: &mut (impl AsyncRead + Unpin), types: &[u8]) -> io::Result<Vec<u8>> {
    let mut messages = Vec::new();
    loop {
        let kind = from.read_u8().await?;
        messages.push(kind);
        messages.extend(read_body(from).await?);
        if types.contains(&kind) {
            return Ok(messages);
        }
    }
}

/// Reads the part of a message that begins with its length.
async fn read_body(from: &mut (impl AsyncRead + Unpin)) -> io::Result<Vec<u8>> {
    let length = from.read_u32().await?;
    let mut body = length.to_be_bytes().to_vec();
    body.resize(length as usize, 0);
    from.read_exact(&mut body[4..]).await?;
    Ok(body)
}

/// Returns an item that no cart has, so that adding it makes a save.
fn new_item() -> String {
    static NUMBER: AtomicUsize = AtomicUsize::new(0);
    NUMBER.fetch_add(1, Ordering::Relaxed).to_string()
}
