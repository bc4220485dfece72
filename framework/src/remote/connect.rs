//! [`System::connect`]: opens a session to another node.
//!
//! A node may have several addresses. All of them are tried, each a little later than the one
//! before it, and the first that answers is used.

use std::io;
use std::net::SocketAddr;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;

#[cfg(feature = "tls")]
use super::Tls;
use super::driver::session_link::SessionLink;
use super::frame::{FrameError, Kind};
use super::handshake::{self, Hello, HelloError};
use super::peer::Peer;
use super::session::Heartbeat;
use super::transport::peer_check::SessionTerms;
use super::transport::socket::{Connection, OptionalTls, Socket, untrusted_reason};
use super::transport::tcp::{self, HelloIoError};
use super::{PeerCheck, driver};
use crate::actor::system::System;
use crate::id::NodeId;
use crate::runtime::erased::erased;

/// The delay between the connection attempts to two consecutive addresses of a node.
const NEXT_ADDR_DELAY: Duration = Duration::from_millis(250);

/// The common origin to which all sessions that this process opens align their pings.
static PINGS_FROM: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Options of [`System::connect`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ConnectOptions {
    /// The cluster that both ends must belong to. Default: the empty name.
    pub cluster: String,
    /// The label under which the other node serves the wanted system. Default: the empty label.
    pub system: String,
    /// Time for connecting and the handshake together. Default 5 s.
    pub timeout: Duration,
    /// The heartbeat of the session.
    pub heartbeat: Heartbeat,
    /// Decides whether the node at the other end is the right one. Default: any node is.
    pub peer_check: PeerCheck,
    tls: OptionalTls,
}

impl Default for ConnectOptions {
    fn default() -> Self {
        Self {
            cluster: String::new(),
            system: String::new(),
            timeout: Duration::from_secs(5),
            heartbeat: Heartbeat::default(),
            peer_check: PeerCheck::default(),
            tls: None,
        }
    }
}

impl ConnectOptions {
    /// Returns the default options for the system with this label in this cluster.
    pub fn new(cluster: impl Into<String>, system: impl Into<String>) -> Self {
        Self {
            cluster: cluster.into(),
            system: system.into(),
            ..Self::default()
        }
    }

    /// Sets [`ConnectOptions::timeout`].
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Sets [`ConnectOptions::heartbeat`].
    #[must_use]
    pub fn heartbeat(mut self, heartbeat: Heartbeat) -> Self {
        self.heartbeat = heartbeat;
        self
    }

    /// Sets [`ConnectOptions::peer_check`].
    #[must_use]
    pub fn peer_check(mut self, check: PeerCheck) -> Self {
        self.peer_check = check;
        self
    }

    /// Proves this end's identity with these certificates, and demands the same of the other end.
    /// Default: no certificates, and no encryption.
    #[cfg(feature = "tls")]
    #[must_use]
    pub fn tls(mut self, tls: Tls) -> Self {
        self.tls = Some(tls);
        self
    }
}

/// No session was opened. Connecting again may succeed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConnectError {
    /// The connection could not be made, or failed during the handshake.
    #[error("cannot connect to {addr}: {source}")]
    Io {
        /// The address.
        addr: SocketAddr,
        /// The system's error.
        source: io::Error,
    },
    /// One of the two ends does not accept the other's certificate.
    #[error("{addr}: {reason}")]
    Untrusted {
        /// The address.
        addr: SocketAddr,
        /// The reason, in words.
        reason: String,
        /// Whether one end does not know the authority that has issued the other's certificate.
        is_unknown_issuer: bool,
    },
    /// Connecting and the handshake took longer than [`ConnectOptions::timeout`].
    #[error("{addr} did not answer in time")]
    Timeout {
        /// The address.
        addr: SocketAddr,
    },
    /// The other end closed the connection without an answer. Its listener is closing, or too many
    /// silent connections came at the same time.
    #[error("{addr} closed the connection without an answer")]
    Closed {
        /// The address.
        addr: SocketAddr,
    },
    /// The answer does not follow this protocol.
    #[error("{addr}: {source}")]
    Garbage {
        /// The address.
        addr: SocketAddr,
        /// The error in its bytes.
        source: FrameError,
    },
    /// One of the two ends refused the other.
    #[error("{addr}: {source}")]
    Refused {
        /// The address.
        addr: SocketAddr,
        /// The reason.
        source: HelloError,
    },
    /// The node has no address.
    #[error("the node has no address")]
    NoAddress,
    /// This end's system has shut down.
    #[error("the system has shut down")]
    Shutdown,
}

impl ConnectError {
    fn from_io(addr: SocketAddr, source: io::Error) -> Self {
        match untrusted_reason(&source) {
            Some((reason, is_unknown_issuer)) => Self::Untrusted {
                addr,
                reason,
                is_unknown_issuer,
            },
            None => Self::Io { addr, source },
        }
    }
}

impl System {
    /// Opens a session to the node that listens on `addr`.
    ///
    /// # Errors
    /// [`ConnectError`].
    ///
    /// # Cancel safety
    /// When the future is dropped early, no session stays open.
    pub async fn connect(
        &self,
        addr: SocketAddr,
        options: ConnectOptions,
    ) -> Result<Peer, ConnectError> {
        self.connect_any(vec![addr], options).await
    }

    /// Opens a session to a node that has several addresses. They are tried in their order, each
    /// 250 ms after the one before it, and the first that answers is used.
    ///
    /// # Errors
    /// [`ConnectError`]. If all addresses fail, a refusal by a node is preferred to other errors.
    ///
    /// # Cancel safety
    /// When the future is dropped early, no session stays open.
    pub async fn connect_any(
        &self,
        addrs: Vec<SocketAddr>,
        options: ConnectOptions,
    ) -> Result<Peer, ConnectError> {
        let system = self.clone();
        let connecting = self.runtime().spawn(erased(async move {
            let Connected {
                addr,
                node,
                connection,
                terms,
            } = connect_first(&system, addrs, &options).await?;
            let ready = std::future::ready(Ok((connection, terms)));
            let session = driver::open(&system, node, options.heartbeat, ready, ());
            session.session().align_pings(*PINGS_FROM);
            let session = SessionLink::new(session);
            system.nodes().add_session(&system, &session);
            Ok(Peer::new(addr, session))
        }));
        connecting.await.unwrap_or(Err(ConnectError::Shutdown))
    }
}

/// A connection after its handshake.
pub(super) struct Connected {
    addr: SocketAddr,
    pub(super) node: NodeId,
    pub(super) connection: Connection,
    pub(super) terms: SessionTerms,
}

/// Connects to the first of a node's addresses that answers.
pub(super) async fn connect_first(
    system: &System,
    addrs: Vec<SocketAddr>,
    options: &ConnectOptions,
) -> Result<Connected, ConnectError> {
    let mut attempts = JoinSet::new();
    for (addr, position) in addrs.into_iter().zip(0..) {
        let (system, options) = (system.clone(), options.clone());
        attempts.spawn(async move {
            tokio::time::sleep(NEXT_ADDR_DELAY * position).await;
            connect(&system, addr, &options).await
        });
    }
    let mut failure = ConnectError::NoAddress;
    while let Some(Ok(connected)) = attempts.join_next().await {
        match connected {
            Ok(connected) => return Ok(connected),
            Err(
                error @ ConnectError::Refused {
                    source: HelloError::SameNode { .. },
                    ..
                },
            ) => return Err(error),
            // A refusal by a node is more informative than an address where nothing listens.
            Err(error @ (ConnectError::Refused { .. } | ConnectError::Untrusted { .. })) => {
                failure = error;
            }
            Err(error) => {
                if matches!(failure, ConnectError::NoAddress) {
                    failure = error;
                }
            }
        }
    }
    Err(failure)
}

async fn connect(
    system: &System,
    addr: SocketAddr,
    options: &ConnectOptions,
) -> Result<Connected, ConnectError> {
    if system.root().header().is_gone() {
        return Err(ConnectError::Shutdown);
    }
    let node = system.node();
    let ours = Hello::new(
        &options.cluster,
        &options.system,
        &node.name,
        node.incarnation,
    );
    let exchanged = exchange_hellos(addr, &ours, &options.tls);
    let exchanged = tokio::time::timeout(options.timeout, exchanged).await;
    let (connection, theirs) = exchanged.map_err(|_| ConnectError::Timeout { addr })??;
    let info = connection.peer_info(&theirs, addr);
    let checked = options.peer_check.check(&info);
    let terms = checked.map_err(|source| ConnectError::Refused { addr, source })?;
    let node = NodeId {
        name: theirs.node.into(),
        incarnation: theirs.incarnation,
    };
    Ok(Connected {
        addr,
        node,
        connection,
        terms,
    })
}

/// Connects and does the handshake.
async fn exchange_hellos(
    addr: SocketAddr,
    ours: &Hello,
    tls: &OptionalTls,
) -> Result<(Connection, Hello), ConnectError> {
    let io = |source| ConnectError::from_io(addr, source);
    let refused = |source| ConnectError::Refused { addr, source };
    let stream = Socket::connect(addr).await.map_err(io)?;
    let mut connection = Connection::connect(stream, tls).await.map_err(io)?;
    // A peer that rejects this end's certificate says so only after the TLS handshake. The write
    // may then fail, but the next read returns the reason, so the write's error is put aside.
    let sent = tcp::send_hello(&mut connection, Kind::Hello, ours.to_bytes()).await;
    let answer = match (tcp::read_hello(&mut connection).await, sent) {
        (Err(HelloIoError::Closed), Err(source)) => return Err(io(source)),
        (answer, _) => answer,
    };
    match answer {
        Ok((Kind::HelloAck, body)) => {
            let (theirs, _version) = handshake::judge_ack(ours, &body).map_err(refused)?;
            connection.detach().map_err(io)?;
            Ok((connection, theirs))
        }
        Ok((Kind::HelloRefused, body)) => Err(refused(handshake::read_refusal(ours, &body))),
        Ok(_) | Err(HelloIoError::Unexpected(_)) => Err(refused(HelloError::Malformed)),
        Err(HelloIoError::Io(source)) => Err(io(source)),
        Err(HelloIoError::Closed) => Err(ConnectError::Closed { addr }),
        Err(HelloIoError::Garbage(source)) => Err(ConnectError::Garbage { addr, source }),
    }
}
