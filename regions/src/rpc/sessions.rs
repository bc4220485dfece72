//! Sessions from one of this node's systems to other nodes.
//!
//! Each session is opened on first use, and then shared until it closes. A node is known by the
//! address that it [advertises](crate::config::NodeConfig::advertise) or that discovery has found.
//! If that host name has several socket addresses, all are tried, beginning with the one that
//! answered last.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use quorate::System;
use quorate::host::{Mutex, erased};
use quorate::remote::{ConnectError, ConnectOptions, HelloError, LookupError, Peer};
use tokio::sync::Mutex as AsyncMutex;

use crate::id::{HostPort, MemberName};

use super::region_book::KnownRegions;

/// The number of sessions at which the closed ones are removed.
const SESSIONS_MAX: usize = 1_024;
/// How long to remember that an address leads to this node itself. The time is limited, because
/// another node may get that address later.
const OWN_NODE_MEMORY: Duration = Duration::from_mins(1);
/// The pause before a client tries a node again that has refused it.
const REFUSED_PAUSE: Duration = Duration::from_secs(1);

/// Reasons why another node, or an actor there, cannot be reached. It received no message.
#[derive(Debug)]
pub(crate) enum ReachError {
    /// The session could not be opened.
    Connect(ConnectError),
    /// The node at this address is this one.
    OwnNode,
    /// The node belongs to another region than expected.
    OtherRegion(MemberName),
    /// The program at this address is no node of the cluster.
    NotAMember,
    /// No node with this name is known. It is being searched for.
    Unknown(MemberName),
    /// The session is open, but there is no such actor.
    Lookup(LookupError),
    /// The time limit passed before the actor was found.
    TimedOut,
}

impl ReachError {
    /// Returns whether the program that answered is not a node of the expected region.
    pub(crate) fn is_stranger(&self) -> bool {
        matches!(
            self,
            Self::OtherRegion(_)
                | Self::NotAMember
                | Self::Connect(
                    ConnectError::Untrusted { .. }
                        | ConnectError::Refused {
                            source: HelloError::Cluster { .. }
                                | HelloError::Denied { .. }
                                | HelloError::Unauthorized { .. },
                            ..
                        }
                )
        )
    }
}

impl fmt::Display for ReachError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Connect(error) => error.fmt(f),
            Self::OwnNode => f.write_str("it is this node itself"),
            Self::OtherRegion(node) => {
                write!(f, "it is {node}, a node of another region")
            }
            Self::Unknown(node) => write!(f, "the address of {node} is not known yet"),
            Self::NotAMember => f.write_str("it is no node of the cluster"),
            Self::Lookup(error) => error.fmt(f),
            Self::TimedOut => f.write_str("the node did not answer in time"),
        }
    }
}

/// The socket addresses of nodes: those that discovery has found, or else those that the system's
/// resolver knows.
#[derive(Clone)]
pub(crate) struct AddressBook(pub(crate) KnownRegions);

impl AddressBook {
    async fn resolve(&self, node: &HostPort) -> Vec<SocketAddr> {
        if let Some(addr) = node.socket_addr() {
            return vec![addr];
        }
        for (_, region) in self.0.borrow().all() {
            let contacts = region.contacts.borrow();
            let found = contacts.all.iter().find(|known| known.target == *node);
            if let Some(contact) = found.filter(|found| !found.addrs.is_empty()) {
                return contact.addrs.iter().copied().collect();
            }
        }
        let found = tokio::net::lookup_host((node.host.as_str(), node.port)).await;
        found.map_or_else(|_| Vec::new(), Iterator::collect)
    }
}

/// Sessions by the address of the other node. Each can keep a `T` that was looked up through it.
pub(crate) struct Sessions<T = ()> {
    system: System,
    options: ConnectOptions,
    addresses: AddressBook,
    entries: Mutex<BTreeMap<HostPort, Arc<AsyncMutex<Entry<T>>>>>,
}

/// A session to one node.
pub(super) struct Session<T> {
    pub(super) peer: Arc<Peer>,
    /// The cached result of a lookup. It belongs to the session, because the next session may lead
    /// to another process.
    pub(super) found: OnceLock<T>,
}

/// The state of the connection to one address. It is locked while a session is being opened, so
/// that all waiting callers share that session.
struct Entry<T> {
    session: Option<Arc<Session<T>>>,
    /// The socket address that answered last.
    last_addr: Option<SocketAddr>,
    /// The time at which the address was found to lead to this node itself.
    own_at: Option<Instant>,
    /// Whether this process is a client, and its last attempt failed because one side did not
    /// accept the other's credential.
    is_refused: bool,
}

impl<T> Default for Entry<T> {
    fn default() -> Self {
        Self {
            session: None,
            last_addr: None,
            own_at: None,
            is_refused: false,
        }
    }
}

impl<T> Entry<T> {
    fn open_session(&self) -> Option<Arc<Session<T>>> {
        self.session.clone().filter(|session| session.peer.is_up())
    }

    /// Returns the open session, or the error that the address is this node's own. Returns `None`
    /// if a new connection is needed.
    fn known(&self) -> Option<Result<Arc<Session<T>>, ReachError>> {
        let is_own = self.own_at.is_some_and(|at| at.elapsed() < OWN_NODE_MEMORY);
        if is_own {
            return Some(Err(ReachError::OwnNode));
        }
        self.open_session().map(Ok)
    }
}

impl<T: Send + Sync + 'static> Sessions<T> {
    pub(crate) fn new(system: System, options: ConnectOptions, addresses: AddressBook) -> Self {
        Self {
            system,
            options,
            addresses,
            entries: Mutex::new(BTreeMap::new()),
        }
    }

    /// Returns the session to `node`, and opens it if needed. Opening goes on after a timeout, so
    /// that a later call finds the session open.
    pub(crate) async fn get(
        self: &Arc<Self>,
        node: &HostPort,
        timeout: Duration,
    ) -> Result<Arc<Peer>, ReachError> {
        Ok(Arc::clone(&self.session(node, timeout).await?.peer))
    }

    /// As [`get`](Self::get), but returns the whole session, with its cached lookup.
    pub(super) async fn session(
        self: &Arc<Self>,
        node: &HostPort,
        timeout: Duration,
    ) -> Result<Arc<Session<T>>, ReachError> {
        let entry = self.entry(node);
        if let Ok(entry) = entry.try_lock()
            && let Some(known) = entry.known()
        {
            return known;
        }
        let opening = async {
            // Only the caller with the lock starts a task. Otherwise each caller that timed out
            // would leave a task behind, and those tasks would try the same silent node one after
            // another.
            let mut entry = entry.lock_owned().await;
            if let Some(known) = entry.known() {
                return Ok(known);
            }
            let (sessions, to) = (Arc::clone(self), node.clone());
            tokio::spawn(erased(async move { sessions.open(&to, &mut entry).await })).await
        };
        let opened = match tokio::time::timeout(timeout, opening).await {
            Ok(Ok(opened)) => opened,
            Ok(Err(_)) | Err(_) => Err(ReachError::TimedOut),
        };
        opened.inspect_err(
            |error| tracing::debug!(%node, error = error.to_string(), "cannot reach another node"),
        )
    }

    async fn open(
        &self,
        node: &HostPort,
        entry: &mut Entry<T>,
    ) -> Result<Arc<Session<T>>, ReachError> {
        entry.session = None;
        if entry.is_refused {
            tokio::time::sleep(REFUSED_PAUSE).await;
        }
        let mut addrs = self.addresses.resolve(node).await;
        addrs.sort_by_key(|addr| Some(*addr) != entry.last_addr);
        match self.system.connect_any(addrs, self.options.clone()).await {
            Ok(peer) => {
                (entry.last_addr, entry.is_refused) = (Some(peer.addr()), false);
                let session = Arc::new(Session {
                    peer: Arc::new(peer),
                    found: OnceLock::new(),
                });
                entry.session = Some(Arc::clone(&session));
                Ok(session)
            }
            Err(ConnectError::Refused {
                source: HelloError::SameNode { .. },
                ..
            }) => {
                entry.own_at = Some(Instant::now());
                Err(ReachError::OwnNode)
            }
            Err(error) => {
                let error = ReachError::Connect(error);
                // Only a client logs a refusal. A node shows it in its status instead.
                let is_client = self.system.node().name.parse::<MemberName>().is_err();
                let is_refused = is_client && error.is_stranger();
                if !std::mem::replace(&mut entry.is_refused, is_refused) && is_refused {
                    tracing::warn!(%node, error = error.to_string(), "this client and a node do not accept each other");
                }
                Err(error)
            }
        }
    }

    /// Returns how to connect to `node`.
    pub(crate) async fn route(&self, node: &HostPort) -> (Vec<SocketAddr>, ConnectOptions) {
        (self.addresses.resolve(node).await, self.options.clone())
    }

    fn entry(&self, node: &HostPort) -> Arc<AsyncMutex<Entry<T>>> {
        let mut entries = self.entries.lock();
        if entries.len() >= SESSIONS_MAX {
            // Keep locked entries, because their sessions are being opened.
            entries.retain(|_, entry| {
                entry
                    .try_lock()
                    .map_or(true, |entry| entry.open_session().is_some())
            });
        }
        Arc::clone(entries.entry(node.clone()).or_default())
    }
}
