//! Times the shutdown of a system whose actors each have a TCP socket: `sockets [COUNT]`.
//!
//! In one system the sockets are attached to their actors, and in the other they lie idle in the
//! actors' states. So both shutdowns close the same sockets. The clients run in a second process,
//! and each process needs a file descriptor for each socket.

use std::process::{Command, Stdio};
use std::time::Instant;

use benches::figures::{self, figure};
use benches::{WORKERS, runtime};
use futures_util::stream;
use quorate::prelude::*;
use tokio::io::ReadBuf;
use tokio::net::{TcpListener, TcpStream};

const ROUNDS: usize = 9;

#[actor]
struct Session {
    _socket: Option<TcpStream>,
}

#[actor(local)]
impl Session {
    pub fn readable(&mut self, _: Option<usize>) {
        unreachable!("no client writes");
    }
}

fn session(socket: TcpStream, is_attached: bool) -> ChildSpec<Session> {
    if !is_attached {
        return ChildSpec::from_value(Session {
            _socket: Some(socket),
        });
    }
    let events = stream::poll_fn(move |task| {
        (socket.poll_peek(task, &mut ReadBuf::new(&mut [0]))).map(Result::ok)
    });
    ChildSpec::<Session>::from_fn(|cx| {
        let attached = cx.attach(events, |me, it| me.readable(it));
        attached.map(|_| Session { _socket: None })
    })
}

/// Returns the seconds of one shutdown.
async fn shutdown(count: usize, is_attached: bool) -> std::io::Result<f64> {
    let (system, listener) = (
        System::new("sockets"),
        TcpListener::bind("127.0.0.1:0").await?,
    );
    let mut clients = Command::new(std::env::current_exe()?);
    clients.args([count.to_string(), listener.local_addr()?.to_string()]);
    let mut clients = clients.stdin(Stdio::piped()).spawn()?;
    let mut sessions = Vec::new();
    for _ in 0..count {
        let spec = session(listener.accept().await?.0, is_attached);
        sessions.push(system.spawn(spec).await.expect("the actor starts"));
    }
    let began = Instant::now();
    system.shutdown().await.expect("the actors stop");
    let took = began.elapsed();
    for session in &sessions {
        assert_eq!(ActorRef::gone(session).await, ExitReason::Shutdown);
    }
    // This closes the standard input of the clients first.
    clients.wait()?;
    Ok(took.as_secs_f64())
}

/// Keeps so many connections open until the standard input ends.
async fn be_clients(count: usize, address: &str) -> std::io::Result<()> {
    let mut clients = Vec::new();
    for _ in 0..count {
        let client = TcpStream::connect(address).await?;
        // Otherwise the closed connections of all rounds would use up the ports.
        client.set_zero_linger()?;
        clients.push(client);
    }
    std::io::stdin().read_line(&mut String::new()).map(drop)
}

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let count = std::env::args()
        .nth(1)
        .map_or(Ok(10_000), |it| it.parse())?;
    let (runtime, mut rounds) = (runtime(WORKERS), Vec::new());
    if let Some(address) = std::env::args().nth(2) {
        return Ok(runtime.block_on(be_clients(count, &address))?);
    }
    for _ in 0..ROUNDS {
        let attached = runtime.block_on(shutdown(count, true))?;
        rounds.push((
            attached / runtime.block_on(shutdown(count, false))?,
            attached,
        ));
    }
    rounds.sort_by(|a, b| a.0.total_cmp(&b.0));
    let (ratio, seconds) = rounds[ROUNDS / 2];
    let row = "Shutdown with attached sockets";
    figure(row, "Result", figures::time(seconds * 1e9));
    figure(
        format!("{row} … relative to idle actors"),
        "Result",
        figures::ratio(ratio),
    );
    Ok(())
}
