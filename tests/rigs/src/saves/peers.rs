//! The same saves in etcd, through its gRPC interface, and plain statements in PostgreSQL.

use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use h2::client::SendRequest;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::process::Command;

use super::cluster::PATIENCE;
use super::cost::{Costs, KEYS, Load, MANY_CALLERS, VALUE_BYTES, Workload};
use super::usage::Servers;
use crate::Outcome;
use crate::testbed::Testbed;
use crate::testbed::ports::Ports;

/// Measures so many members. All callers share one connection to the leader.
pub(super) async fn etcd(
    dir: &Path,
    program: &str,
    name: &str,
    count: usize,
    saves: Workload,
) -> Outcome<Costs> {
    let folder = tempfile::tempdir_in(dir)?;
    let (mut ports, mut testbed) = (Ports::new(), Testbed::with_rig((), PATIENCE));
    let members: Vec<_> = (0..count)
        .map(|_| Ok((ports.take()?, ports.take()?)))
        .collect::<Outcome<_>>()?;
    let peers = members
        .iter()
        .enumerate()
        .map(|(at, it)| format!("m{at}=http://{}", it.0));
    let peers = peers.collect::<Vec<_>>().join(",");
    for (at, (peer, client)) in members.iter().enumerate() {
        let (data, mut command) = (folder.path().join(format!("m{at}")), Command::new(program));
        command.args([
            format!("--name=m{at}"),
            format!("--initial-cluster={peers}"),
            format!("--data-dir={}", data.display()),
            format!("--listen-peer-urls=http://{peer}"),
            format!("--initial-advertise-peer-urls=http://{peer}"),
            format!("--listen-client-urls=http://{client}"),
            format!("--advertise-client-urls=http://{client}"),
            "--log-level=error".to_owned(),
        ]);
        testbed.spawn(at, &mut command, Some(dir.join(format!("{name} {at}.log"))))?;
    }
    let (began, mut clients) = (Instant::now(), members.iter().map(|it| it.1).cycle());
    let leader = loop {
        testbed.pass(Duration::from_millis(200)).await?;
        let member = clients.next().filter(|_| began.elapsed() < PATIENCE);
        let member = member.ok_or("etcd has no leader")?;
        if is_leader(member).await.unwrap_or(false) {
            break member;
        }
    };
    let stream = TcpStream::connect(leader).await?;
    stream.set_nodelay(true)?;
    // Each answer is a small frame, which the client would take for an attack by default.
    let mut builder = h2::client::Builder::new();
    let (client, connection) = builder.data_frame_budget(1 << 30).handshake(stream).await?;
    tokio::spawn(connection);
    let pids = (0..count).filter_map(|it| Some(testbed.process(it)?.node().as_raw_pid()));
    let save = move |key, value| put(client.clone(), key, value);
    let costs = Costs::measure(name, &Servers::Processes(pids.collect()), saves, save).await?;
    testbed.kill_all().await.map(|()| costs)
}

async fn is_leader(member: SocketAddr) -> Outcome<bool> {
    let (mut stream, mut metrics) = (TcpStream::connect(member).await?, String::new());
    stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").await?;
    stream.read_to_string(&mut metrics).await?;
    Ok(metrics.contains("\netcd_server_is_leader 1"))
}

async fn put(client: SendRequest<Bytes>, key: u64, value: Vec<u8>) -> Outcome {
    let head = http::Request::post("http://etcd/etcdserverpb.KV/Put")
        .header("content-type", "application/grpc")
        .header("te", "trailers");
    let (answer, mut body) = client.ready().await?.send_request(head.body(())?, false)?;
    let key = format!("cart-{key}");
    let request = [protobuf_field(1, key.as_bytes()), protobuf_field(2, &value)].concat();
    let framed = [&[0][..], &(request.len() as u32).to_be_bytes(), &request].concat();
    body.send_data(framed.into(), true)?;
    let mut answer = answer.await?.into_body();
    while let Some(bytes) = answer.data().await {
        answer.flow_control().release_capacity(bytes?.len())?;
    }
    let trailers = answer.trailers().await?.unwrap_or_default();
    match trailers.get("grpc-status") {
        Some(status) if status == "0" => Ok(()),
        _ => Err(format!("etcd has refused a put: {trailers:?}").into()),
    }
}

/// Encodes a field of bytes: its tag, its length in groups of seven bits, and the bytes.
fn protobuf_field(number: u8, bytes: &[u8]) -> Vec<u8> {
    let (mut field, mut length) = (vec![number << 3 | 2], bytes.len());
    while length >= 0x80 {
        field.push(0x80 | length as u8);
        length >>= 7;
    }
    field.push(length as u8);
    field.extend(bytes);
    field
}

/// Measures prepared upserts with 64 callers.
pub(super) async fn upserts(dir: &Path, url: &str) -> Outcome<Costs> {
    psql(
        url,
        "CREATE TABLE plain (key text PRIMARY KEY, value bytea)",
    )
    .await?;
    let script = format!(
        "\\set key random(1, {KEYS})\n\
         INSERT INTO plain VALUES ('cart-' || :key, repeat('x', {VALUE_BYTES})::bytea) \
         ON CONFLICT (key) DO UPDATE SET value = excluded.value;\n"
    );
    let name = "`pgbench`".to_owned();
    let micros = pgbench(dir, url, &name, &script, MANY_CALLERS).await?;
    let micros = [(MANY_CALLERS.callers, micros)].into();
    Ok(Costs { name, micros })
}

/// Runs a prepared script twice, with a connection for each caller. Prints the cost of the second
/// run, and returns its microseconds for one call.
pub(super) async fn pgbench(
    dir: &Path,
    url: &str,
    name: &str,
    script: &str,
    load: Load,
) -> Outcome<f64> {
    let (file, mut command) = (dir.join("script.sql"), Command::new("pgbench"));
    fs::write(&file, script)?;
    command.args(["--no-vacuum", "--protocol=prepared"]);
    command.arg(format!("--client={}", load.callers));
    command.arg(format!("--transactions={}", load.calls / load.callers));
    run(command.arg("--file").arg(file).arg(url)).await?;
    let calls = async { run(&mut command).await.map(|()| Vec::new()) };
    load.print_cost(name, &Servers::Named("postgres"), calls)
        .await
}

pub(super) async fn psql(url: &str, statement: &str) -> Outcome {
    run(Command::new("psql").args(["-c", statement, url])).await
}

async fn run(command: &mut Command) -> Outcome {
    let output = command.output().await?;
    if output.status.success() {
        return Ok(());
    }
    Err(String::from_utf8_lossy(&output.stderr).into())
}
