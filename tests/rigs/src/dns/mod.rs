//! An authoritative DNS server for examples and tests. It runs in this process, on a loopback port.
//!
//! The records of its zones can change at run time; the SOA serial grows with each change. The
//! server can be stopped and started again on the same port. Each zone can be given a [`Fault`],
//! and the whole server can answer with bytes that are not DNS.
//!
//! ```no_run
//! # async fn demo() -> std::io::Result<()> {
//! use rigs::dns::{DnsServer, Record};
//!
//! let server = DnsServer::start().await?;
//! server.set_zone("us-east.internal", [
//!     Record::srv("_shop._tcp.us-east.internal", 1, "node1.us-east.internal", 7401),
//!     Record::a("node1.us-east.internal", 1, [127, 0, 0, 1]),
//! ]).await;
//! println!("resolvers = [\"{}\"]", server.addr());
//! # Ok(())
//! # }
//! ```
//!
//! The answers are those of hickory-server's catalogue: NXDOMAIN and "no data" come with the SOA,
//! and additional records where the catalogue adds them.

mod answers;
mod garbage;
mod record;

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use hickory_server::Server;
use tokio::net::{TcpListener, UdpSocket};
use tokio::sync::{Mutex, oneshot};
use tokio::task::JoinHandle;

use self::answers::{Answers, Shared};
pub use self::record::Record;

/// The time after which an idle TCP connection is closed.
const TCP_IDLE: Duration = Duration::from_secs(5);
/// The bound on answers that wait on one TCP connection.
const TCP_ANSWERS_MAX: usize = 16;
/// The bound on attempts to find a port that is free for both TCP and UDP.
const BIND_TRIES_MAX: usize = 16;

/// A fault of a zone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Fault {
    /// The zone answers correctly.
    #[default]
    None,
    /// Answers every query with SERVFAIL.
    ServFail,
    /// Answers every query with REFUSED.
    Refused,
    /// Answers every query with NXDOMAIN, without an SOA.
    NxDomain,
    /// Answers no query.
    Silence,
    /// Truncates answers over UDP to one record. Over TCP they are complete.
    Truncated,
    /// Truncates answers over TCP too.
    TruncatedForGood,
}

/// A running server. Dropping it stops it.
#[derive(Debug)]
pub struct DnsServer {
    addr: SocketAddr,
    shared: Arc<Shared>,
    /// The task that serves now, if any, and the kind of its answers.
    running: Mutex<Option<(Kind, Running)>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Answers,
    Garbage,
}

/// A task that serves. Using or dropping `stop` ends it and closes its sockets.
#[derive(Debug)]
struct Running {
    stop: oneshot::Sender<()>,
    task: JoinHandle<()>,
}

impl DnsServer {
    /// Starts a server without zones on a free port of 127.0.0.1, for UDP and TCP.
    ///
    /// # Errors
    ///
    /// No port is free.
    pub async fn start() -> io::Result<Self> {
        let mut last = io::Error::from(io::ErrorKind::AddrInUse);
        for _ in 0..BIND_TRIES_MAX {
            // The port that the system chose for TCP may be taken for UDP.
            match bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).await {
                Ok(sockets) => {
                    let addr = sockets.1.local_addr()?;
                    let shared = Arc::new(Shared::default());
                    let running = Some((Kind::Answers, serve(sockets, Arc::clone(&shared))));
                    return Ok(Self {
                        addr,
                        shared,
                        running: Mutex::new(running),
                    });
                }
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    /// The address of the server, also while it is stopped.
    pub fn addr(&self) -> SocketAddr {
        self.addr
    }

    /// Replaces all records of a zone, and adds 1 to its serial.
    ///
    /// # Panics
    ///
    /// `origin` is no DNS name, or a record does not belong to the zone.
    pub async fn set_zone(&self, origin: &str, records: impl IntoIterator<Item = Record>) {
        self.shared
            .set_zone(origin, records.into_iter().collect())
            .await;
    }

    /// The serial of a zone; 0 when the zone does not exist.
    pub async fn serial(&self, origin: &str) -> u32 {
        self.shared.serial(origin).await
    }

    /// Sets the fault of a zone, from the next query on.
    pub async fn set_fault(&self, origin: &str, fault: Fault) {
        self.shared.set_fault(origin, fault).await;
    }

    /// Counts the queries for SRV records so far, in all zones.
    pub fn srv_queries(&self) -> u64 {
        self.shared.srv_queries.load(Ordering::Relaxed)
    }

    /// Stops answering and closes the port, until [`start_again`](Self::start_again).
    pub async fn stop(&self) {
        if let Some((_, running)) = self.running.lock().await.take() {
            running.end().await;
        }
    }

    /// Answers again on the same port. Does nothing when the server already does.
    ///
    /// # Errors
    ///
    /// Another program has taken the port; the server is then stopped.
    pub async fn start_again(&self) -> io::Result<()> {
        self.run(Kind::Answers).await
    }

    /// Answers every query with bytes that are not DNS, until [`start_again`](Self::start_again).
    ///
    /// # Errors
    ///
    /// Another program has taken the port; the server is then stopped.
    pub async fn send_garbage(&self) -> io::Result<()> {
        self.run(Kind::Garbage).await
    }

    async fn run(&self, wanted: Kind) -> io::Result<()> {
        let mut running = self.running.lock().await;
        match running.take() {
            Some((kind, same)) if kind == wanted => {
                *running = Some((kind, same));
                return Ok(());
            }
            Some((_, other)) => other.end().await,
            None => {}
        }
        let sockets = bind(self.addr).await?;
        let started = match wanted {
            Kind::Answers => serve(sockets, Arc::clone(&self.shared)),
            Kind::Garbage => garbage::serve(sockets),
        };
        *running = Some((wanted, started));
        Ok(())
    }
}

impl Running {
    /// Ends the task and waits until its sockets are closed.
    async fn end(self) {
        drop(self.stop);
        // Ignores a panic of the task: its sockets are closed then too.
        let _ = self.task.await;
    }
}

type Sockets = (UdpSocket, TcpListener);

async fn bind(addr: SocketAddr) -> io::Result<Sockets> {
    let tcp = TcpListener::bind(addr).await?;
    let udp = UdpSocket::bind(tcp.local_addr()?).await?;
    Ok((udp, tcp))
}

fn serve((udp, tcp): Sockets, shared: Arc<Shared>) -> Running {
    let mut server = Server::new(Answers(shared));
    server.register_socket(udp);
    server.register_listener(tcp, TCP_IDLE, TCP_ANSWERS_MAX);
    let (stop, mut stopped) = oneshot::channel();
    let task = tokio::spawn(async move {
        let ended = tokio::select! {
            ended = server.block_until_done() => ended,
            _ = &mut stopped => server.shutdown_gracefully().await,
        };
        if let Err(error) = ended {
            tracing::warn!(%error, "the DNS server ended");
        }
    });
    Running { stop, task }
}
