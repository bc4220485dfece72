//! A TCP server that answers each line in capitals: a listener, an owned actor for each connection,
//! a heartbeat and an orderly shutdown. `cargo run --example tcp_server [ADDRESS]`.

use std::{error::Error, io, net::SocketAddr, sync::Arc};

use quorate::background::TooManyTasks;
use quorate::prelude::*;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpListener, TcpStream, tcp::OwnedWriteHalf};
use tokio::time::{sleep, timeout};
use tokio_util::codec::{FramedRead, LinesCodec, LinesCodecError};

type Started<A> = Result<A, TooManyTasks>;
type Accepted = io::Result<(TcpStream, SocketAddr)>;
type Line = Result<String, LinesCodecError>;

#[actor]
struct Server(Duration); // The period of the heartbeats.

#[actor(local)]
impl Server {
    #[init]
    fn new(port: Arc<TcpListener>, beat: Duration, cx: &mut Context<Self>) -> Started<Self> {
        let sockets = futures_util::stream::poll_fn(move |task| port.poll_accept(task).map(Some));
        cx.attach(sockets, |me, socket| me.accepted(socket))?;
        Ok(Self(beat))
    }

    pub async fn accepted(&mut self, socket: Option<Accepted>, cx: &mut Context<Self>) {
        let (Some(Ok((socket, _))), beat) = (socket, self.0) else {
            return sleep(Duration::from_millis(100)).await; // Such as too many open files.
        };
        let spec = ChildSpec::from_fn(move |cx| Connection::new(socket, beat, cx));
        let _ = cx.spawn_child(spec).await; // Only a shutdown refuses, which closes the socket.
    }
}

#[actor]
struct Connection {
    writer: OwnedWriteHalf,
    pings: u32,
}

#[actor(local)]
impl Connection {
    fn new(socket: TcpStream, beat: Duration, cx: &mut Context<Self>) -> Started<Self> {
        let (reader, writer) = socket.into_split();
        let lines = FramedRead::new(reader, LinesCodec::new_with_max_length(4_096));
        cx.attach(lines, |me, line| me.line(line))?;
        cx.every(beat, |me| me.beat())?;
        Ok(Self { writer, pings: 0 })
    }

    pub async fn line(&mut self, line: Option<Line>, cx: &mut Context<Self>) {
        self.pings = 0;
        match line {
            Some(Ok(line)) => self.write(&line.to_uppercase(), cx).await,
            Some(Err(_)) | None => cx.stop(),
        }
    }

    pub async fn beat(&mut self, cx: &mut Context<Self>) {
        self.pings += 1;
        match self.pings {
            ..=2 => self.write("ping", cx).await,
            _ => cx.fail("the client has answered no ping"),
        }
    }

    #[stopped]
    async fn stopped(&mut self, reason: &ExitReason, cx: &mut Context<Self>) {
        if *reason == ExitReason::Shutdown {
            self.write("bye", cx).await;
        }
    }

    async fn write(&mut self, line: &str, cx: &mut Context<Self>) {
        let line = format!("{line}\n");
        let writing = self.writer.write_all(line.as_bytes());
        if !matches!(timeout(Duration::from_secs(1), writing).await, Ok(Ok(()))) {
            cx.fail("the client does not read");
        }
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let address = std::env::args().nth(1).unwrap_or("127.0.0.1:7000".into());
    let (system, port) = (System::new("tcp"), TcpListener::bind(address).await?);
    let server = Server::spec(Arc::new(port), Duration::from_secs(10));
    system.spawn(server).await?;
    tokio::signal::ctrl_c().await?;
    Ok(system.shutdown().await?)
}

#[cfg(test)]
mod tests;
