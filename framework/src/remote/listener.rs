//! [`Listener`]: accepts sessions of other nodes for the systems of this one.
//!
//! One listener serves several systems. Each has a label, which a connecting node names in its
//! hello. The accepted socket then moves to the runtime of that system. So a control plane can
//! share the port and still have a runtime and sessions of its own.
//!
//! The listener limits the number of sessions, the number of connections that have not sent their
//! hello (the first frame), and the time to send it. When too many connections are silent, the
//! oldest of them is closed, so that they cannot keep honest nodes out. A connection whose hello is
//! not accepted gets a refusal if possible, and is closed. Other connections are not affected.
//!
//! With [certificates](ListenOptions::tls), each connection begins with the handshake of TLS, in
//! which both ends prove their identity. Without them, a listener binds to a loopback address only.

use std::collections::{HashMap, VecDeque};
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::AbortHandle;
use tokio::time::Instant;

#[cfg(feature = "tls")]
use super::Tls;
use super::driver::session_link::SessionLink;
use super::frame::Kind;
use super::handshake::{self, Hello, HelloError, LABEL_BYTES_MAX};
use super::session::Heartbeat;
use super::transport::peer_check::SessionTerms;
use super::transport::refusal_log::RefusalLog;
use super::transport::socket::{Connection, ListeningSocket, OptionalTls, Socket};
use super::transport::tcp::{self, HelloIoError};
use super::{PeerCheck, driver};
use crate::actor::system::System;
use crate::id::NodeId;
use crate::runtime::erased::erased;
use crate::runtime::lock::Mutex;
use crate::runtime::log_limiter::LogLimiter;

/// The most connections that may be in their handshake at one time. When one more arrives, the
/// oldest of them is closed.
pub const HANDSHAKES_MAX: usize = 64;
/// A connection has at least this long for its hello, however many newer ones wait in the kernel's
/// backlog.
const HELLO_TIME_MIN: Duration = Duration::from_millis(50);
/// Accepting pauses for this long after an error, for example when the process has no file
/// descriptor left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Options of a [`Listener`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ListenOptions {
    /// The cluster to which a connecting node must belong. Default: the empty name, as in
    /// [`ConnectOptions`](super::ConnectOptions).
    pub cluster: String,
    /// Sessions that may be open at one time. Default 1024.
    pub sessions_max: usize,
    /// Time that a connection may take for its hello. Default 5 s.
    pub hello_timeout: Duration,
    /// The heartbeat of the sessions.
    pub heartbeat: Heartbeat,
    /// Decides which nodes may open a session. Default: all.
    pub peer_check: PeerCheck,
    tls: OptionalTls,
}

impl Default for ListenOptions {
    fn default() -> Self {
        Self {
            cluster: String::new(),
            sessions_max: 1024,
            hello_timeout: Duration::from_secs(5),
            heartbeat: Heartbeat::default(),
            peer_check: PeerCheck::default(),
            tls: None,
        }
    }
}

impl ListenOptions {
    /// Returns the default options for this cluster.
    pub fn cluster(name: impl Into<String>) -> Self {
        Self {
            cluster: name.into(),
            ..Self::default()
        }
    }

    /// Sets [`ListenOptions::sessions_max`].
    #[must_use]
    pub fn sessions_max(mut self, sessions_max: usize) -> Self {
        self.sessions_max = sessions_max;
        self
    }

    /// Sets [`ListenOptions::hello_timeout`].
    #[must_use]
    pub fn hello_timeout(mut self, hello_timeout: Duration) -> Self {
        self.hello_timeout = hello_timeout;
        self
    }

    /// Sets [`ListenOptions::heartbeat`].
    #[must_use]
    pub fn heartbeat(mut self, heartbeat: Heartbeat) -> Self {
        self.heartbeat = heartbeat;
        self
    }

    /// Sets [`ListenOptions::peer_check`].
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

/// A listener was not bound.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BindError {
    /// The address can be reached from other machines, and the listener has no certificates.
    #[error(
        "{addr} can be reached from other machines, so the listener needs certificates; give it some \
         by `ListenOptions::tls`, or listen on a loopback address (127.0.0.1 or ::1)"
    )]
    NotLoopback {
        /// The address.
        addr: SocketAddr,
    },
    /// The operating system refused.
    #[error("cannot listen on {addr}: {source}")]
    Io {
        /// The address.
        addr: SocketAddr,
        /// The system's error.
        source: io::Error,
    },
}

/// A system is not served.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ServeError {
    /// Another system is served under this label.
    #[error("another system is served as `{label}` already; choose another label")]
    LabelTaken {
        /// The label.
        label: String,
    },
    /// The label is longer than 255 bytes.
    #[error("a system's label has at most {LABEL_BYTES_MAX} bytes")]
    LabelTooLong,
}

/// Accepts sessions for the systems that it serves. After a drop it accepts no more; open sessions
/// go on.
#[derive(Debug)]
pub struct Listener {
    addr: SocketAddr,
    shared: Arc<Shared>,
    accepting: AbortHandle,
}

struct Shared {
    options: ListenOptions,
    systems: Mutex<HashMap<String, System>>,
    sessions: Arc<Semaphore>,
    /// Limits the warnings about connections that were lost because too many arrived.
    overloads: LogLimiter,
    refusals: RefusalLog,
}

impl Listener {
    /// Listens on `addr` with the default options.
    ///
    /// # Errors
    /// [`BindError`].
    ///
    /// # Panics
    /// Outside of a tokio runtime. Connections are accepted on this runtime.
    pub async fn bind(addr: SocketAddr) -> Result<Self, BindError> {
        Self::bind_with(addr, ListenOptions::default()).await
    }

    /// Listens on `addr`. Connections are refused until a system is [served](Self::serve).
    ///
    /// # Errors
    /// [`BindError`].
    ///
    /// # Panics
    /// Outside of a tokio runtime. Connections are accepted on this runtime.
    pub async fn bind_with(addr: SocketAddr, options: ListenOptions) -> Result<Self, BindError> {
        if !addr.ip().is_loopback() && options.tls.is_none() {
            return Err(BindError::NotLoopback { addr });
        }
        let io = |source| BindError::Io { addr, source };
        let (listener, addr) = ListeningSocket::bind(addr).await.map_err(io)?;
        let shared = Arc::new(Shared {
            sessions: Arc::new(Semaphore::new(
                options.sessions_max.min(Semaphore::MAX_PERMITS),
            )),
            options,
            systems: Mutex::new(HashMap::new()),
            overloads: LogLimiter::new(),
            refusals: RefusalLog::default(),
        });
        let accepting = tokio::spawn(erased(accept(listener, Arc::clone(&shared)))).abort_handle();
        Ok(Self {
            addr,
            shared,
            accepting,
        })
    }

    /// Returns the address that it listens on. Port 0 is replaced by the port that was chosen.
    pub fn local_addr(&self) -> SocketAddr {
        self.addr
    }

    /// Lets other nodes connect to `system` under `label`, and look up its actors by their names.
    ///
    /// # Errors
    /// [`ServeError`]. Nothing has changed.
    pub fn serve(&self, label: &str, system: &System) -> Result<(), ServeError> {
        if label.len() > LABEL_BYTES_MAX {
            return Err(ServeError::LabelTooLong);
        }
        let mut systems = self.shared.systems.lock();
        if systems.contains_key(label) {
            return Err(ServeError::LabelTaken {
                label: label.to_owned(),
            });
        }
        systems.insert(label.to_owned(), system.clone());
        Ok(())
    }

    /// Accepts no more sessions for `label`. Open sessions go on.
    pub fn withdraw(&self, label: &str) {
        self.shared.systems.lock().remove(label);
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

impl fmt::Debug for Shared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shared")
            .field("options", &self.options)
            .finish_non_exhaustive()
    }
}

async fn accept(listener: ListeningSocket, shared: Arc<Shared>) {
    // The oldest first.
    let mut handshakes: VecDeque<(Instant, AbortHandle)> = VecDeque::new();
    loop {
        let (stream, from) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                if let Some(last_10s) = shared.overloads.count() {
                    tracing::warn!(target: "quorate::remote", last_10s, error = error.to_string(), "accepting a connection failed");
                }
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        make_room(&mut handshakes, &shared).await;
        let handshake = tokio::spawn(erased(serve(Arc::clone(&shared), stream, from)));
        handshakes.push_back((Instant::now(), handshake.abort_handle()));
    }
}

/// Makes sure that fewer than [`HANDSHAKES_MAX`] handshakes are running, if necessary by closing
/// the oldest.
async fn make_room(handshakes: &mut VecDeque<(Instant, AbortHandle)>, shared: &Shared) {
    handshakes.retain(|(_, handshake)| !handshake.is_finished());
    if handshakes.len() < HANDSHAKES_MAX {
        return;
    }
    if let Some((began, _)) = handshakes.front() {
        tokio::time::sleep_until(*began + HELLO_TIME_MIN).await;
    }
    handshakes.retain(|(_, handshake)| !handshake.is_finished());
    if handshakes.len() < HANDSHAKES_MAX {
        return;
    }
    if let Some((_, oldest)) = handshakes.pop_front() {
        oldest.abort();
        if let Some(last_10s) = shared.overloads.count() {
            tracing::warn!(
                target: "quorate::remote", last_10s,
                "a connection sent no hello and was closed: {HANDSHAKES_MAX} newer ones wait"
            );
        }
    }
}

/// Does the handshake of one connection, and logs its failure.
async fn serve(shared: Arc<Shared>, stream: Socket, from: SocketAddr) {
    let limit = shared.options.hello_timeout;
    let why = match tokio::time::timeout(limit, open_session(&shared, stream, from)).await {
        Ok(Ok(())) => return,
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("the other end sent no hello within {limit:?}"),
    };
    shared.refusals.log(from, None, &why);
}

/// Reads the hello, answers it, and opens the session on the system's runtime or logs the refusal.
async fn open_session(
    shared: &Shared,
    stream: Socket,
    from: SocketAddr,
) -> Result<(), HelloIoError> {
    let accepted = Connection::accept(stream, &shared.options.tls).await;
    let mut connection = accepted.map_err(HelloIoError::Io)?;
    let theirs = match tcp::read_hello(&mut connection).await? {
        (Kind::Hello, body) => Hello::from_bytes(&body),
        (kind, _) => return Err(HelloIoError::Unexpected(kind)),
    };
    let node = theirs.as_ref().ok().map(|theirs| theirs.node.clone());
    let (ours, admitted) = shared.admit(theirs, &connection, from);
    match admitted {
        Ok(admitted) => {
            let ack = handshake::ack(&ours, admitted.version);
            tcp::send_hello(&mut connection, Kind::HelloAck, ack)
                .await
                .map_err(HelloIoError::Io)?;
            connection.detach().map_err(HelloIoError::Io)?;
            let heartbeat = shared.options.heartbeat;
            let session = driver::open(
                &admitted.system,
                admitted.peer,
                heartbeat,
                std::future::ready(Ok((connection, admitted.terms))),
                Some(admitted.permit),
            );
            let session = SessionLink::new(session);
            let system = &admitted.system;
            system.nodes().add_accepted(system, session);
        }
        Err(error) => {
            let refusal = handshake::refusal(&ours, &error);
            tcp::send_hello(&mut connection, Kind::HelloRefused, refusal)
                .await
                .map_err(HelloIoError::Io)?;
            if matches!(error, HelloError::SameNode { .. }) {
                // This is expected: discovery also returns a node's own address, which the node can
                // recognise only by connecting to it.
                tracing::debug!(target: "quorate::remote", %from, why = error.to_string(), "a connection was refused");
            } else {
                shared
                    .refusals
                    .log(from, node.as_deref(), &error.to_string());
            }
        }
    }
    Ok(())
}

/// A node that may talk to one of the systems here.
struct Admitted {
    system: System,
    peer: NodeId,
    version: u16,
    terms: SessionTerms,
    permit: OwnedSemaphorePermit,
}

impl Shared {
    /// Decides about a hello. Also returns this end's hello for the answer.
    fn admit(
        &self,
        theirs: Result<Hello, HelloError>,
        connection: &Connection,
        from: SocketAddr,
    ) -> (Hello, Result<Admitted, HelloError>) {
        let label = theirs.as_ref().map_or("", |theirs| &theirs.system);
        let system = self
            .systems
            .lock()
            .get(label)
            .filter(|system| !system.root().header().is_gone())
            .cloned();
        let (name, incarnation) = system.as_ref().map_or(("", 0), |system| {
            (&*system.node().name, system.node().incarnation)
        });
        let ours = Hello::new(&self.options.cluster, label, name, incarnation);
        let admitted = theirs.and_then(|theirs| {
            let version = handshake::judge(&ours, &theirs)?;
            let peer = connection.peer_info(&theirs, from);
            let checked = self.options.peer_check.check(&peer);
            let terms = checked?;
            let system = system.ok_or(HelloError::NoSuchSystem {
                system: theirs.system,
            })?;
            let permit = Arc::clone(&self.sessions)
                .try_acquire_owned()
                .map_err(|_| HelloError::Full {
                    node: ours.node.clone(),
                })?;
            let peer = NodeId {
                name: theirs.node.into(),
                incarnation: theirs.incarnation,
            };
            Ok(Admitted {
                system,
                peer,
                version,
                terms,
                permit,
            })
        });
        (ours, admitted)
    }
}
