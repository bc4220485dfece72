//! [`NodeTable`]: the actors of a system that other nodes may address, and its sessions by node.
//!
//! Both tables are needed to use refs that arrive in messages. A ref travels as the name of its
//! node and the actor's number there, see [`refs`](super::refs).

use std::collections::HashMap;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use tokio::sync::watch;

use super::by_key::KeyOpener;
use super::connect::{ConnectOptions, Connected, connect_first};
use super::driver::Handshaken;
use super::driver::ended_sessions::EndedSessions;
use super::driver::open_session::OpenSession;
use super::driver::session_link::SessionLink;
use super::protocol::NumberMap;
use super::refs::Resolvers;
use super::session::Heartbeat;
use super::streams::Offers;
use super::tick::SharedTick;
use super::{BUSY_POLL, CLOSE_TIMEOUT, FLUSH_TIMEOUT, driver};
use crate::actor::request::node_link::{DeadEnd, Endpoint, NodeLink};
use crate::actor::system::System;
use crate::header::exit::ExitReason;
use crate::id::NodeId;
use crate::runtime::erased::erased;
use crate::runtime::lock::{Mutex, RwLock};
use crate::runtime::log_limiter::LogLimiter;

/// The most sessions that one system keeps for refs that arrive in messages. Using a ref to yet
/// another node fails with `NodeDown`.
pub const SESSIONS_MAX: usize = 4_096;
/// A session that was opened for refs in messages is checked at this interval, and is closed if no
/// ref uses it.
const IDLE_CLOSE_AFTER: Duration = Duration::from_mins(1);
const IDLE_PAUSE_MAX: Duration = Duration::from_hours(24);
const BUSY_POLL_MAX: Duration = Duration::from_millis(10);
/// The exports of actors that are gone are removed whenever the table has doubled since the last
/// removal, but only once it has at least this many entries.
const EXPORTS_PRUNE_MIN: usize = 64;

type Sessions = HashMap<NodeId, Vec<Weak<SessionLink>>>;
type Found = Pin<Box<dyn Future<Output = Option<(Vec<SocketAddr>, ConnectOptions)>> + Send>>;

/// Finds the addresses of nodes by their names, for refs that come in messages. See
/// [`System::find_nodes_by`].
#[derive(Clone)]
pub struct NodeFinder(Arc<dyn Fn(Arc<str>) -> Found + Send + Sync>);

impl NodeFinder {
    /// Creates a finder. `find` takes the name of a node, and returns its addresses and how to
    /// connect to it. `None` says that there is no such node.
    pub fn new<F>(find: impl Fn(Arc<str>) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = Option<(Vec<SocketAddr>, ConnectOptions)>> + Send + 'static,
    {
        Self(Arc::new(move |name| Box::pin(find(name))))
    }
}

impl fmt::Debug for NodeFinder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("NodeFinder")
    }
}

/// The actors of a [`System`] that other nodes may address, and its sessions with these nodes.
#[derive(Default)]
pub(crate) struct NodeTable {
    exports: RwLock<Exports>,
    /// The sessions of this system, whichever end has opened them. Refs in messages use the first
    /// open session of their node.
    sessions: Mutex<Sessions>,
    /// Counts the running drivers of sessions: each of them holds a receiver of this channel.
    drivers: watch::Sender<()>,
    finder: OnceLock<NodeFinder>,
    /// The arguments of [`System::relax_pings`].
    idle_pings: OnceLock<(usize, Duration)>,
    /// The argument of [`System::set_busy_poll`].
    busy_poll: OnceLock<Duration>,
    /// The argument of [`System::share_tick`].
    pub(super) tick: OnceLock<SharedTick>,
    pub(super) resolvers: Resolvers,
    pub(super) offers: Offers,
    pub(super) key_opener: OnceLock<KeyOpener>,
    pub(super) ended_sessions: EndedSessions,
    /// Limits the warnings about refs whose node cannot be reached.
    unreachable: LogLimiter,
}

/// The actors whose refs were sent to other nodes, or that other nodes have looked up.
#[derive(Default)]
struct Exports {
    endpoints: NumberMap<Weak<dyn Endpoint>>,
    prune_at: usize,
}

impl NodeTable {
    /// Lets other nodes address the actor, and returns its number.
    pub(crate) fn export(&self, endpoint: &Arc<dyn Endpoint>) -> u64 {
        let number = endpoint.number();
        if self.exported(number).is_some() {
            return number;
        }
        let mut exports = self.exports.write();
        if exports.endpoints.len() >= exports.prune_at {
            exports
                .endpoints
                .retain(|_, endpoint| endpoint.strong_count() > 0);
            exports.prune_at = (2 * exports.endpoints.len()).max(EXPORTS_PRUNE_MIN);
        }
        exports.endpoints.insert(number, Arc::downgrade(endpoint));
        number
    }

    /// Returns the actor with this number, if it was [exported](Self::export) and still exists.
    pub(crate) fn exported(&self, number: u64) -> Option<Arc<dyn Endpoint>> {
        let exports = self.exports.read();
        exports.endpoints.get(&number)?.upgrade()
    }

    /// Returns a value that the driver of a session keeps until its connection is closed.
    pub(super) fn count_driver(&self) -> watch::Receiver<()> {
        self.drivers.subscribe()
    }

    /// Returns the time by which an idle session delays its ping, or `None` if pings are not
    /// delayed.
    pub(super) fn idle_pause(&self) -> Option<Duration> {
        let (sessions, pause) = *self.idle_pings.get()?;
        (self.drivers.receiver_count() > sessions).then_some(pause)
    }

    /// Returns how long a session may poll for its next frame.
    pub(super) fn busy_poll(&self) -> Duration {
        // Virtual time would stand still during the poll.
        if crate::runtime::machine::is_simulated() {
            return Duration::ZERO;
        }
        self.busy_poll.get().copied().unwrap_or(BUSY_POLL)
    }

    /// Notes a session, which refs to its node may use while it is open.
    pub(super) fn add_session(&self, system: &System, session: &Arc<SessionLink>) {
        system.set_has_peers();
        let mut sessions = self.sessions.lock();
        if sessions.contains_key(session.node()) || has_room(&mut sessions) {
            insert(&mut sessions, session);
        }
    }

    /// Returns the further open sessions with the peer of `session`.
    pub(super) fn sessions_beside(&self, session: &Arc<OpenSession>) -> Vec<Arc<SessionLink>> {
        let sessions = self.sessions.lock();
        let others = open_sessions(&sessions, session.peer());
        others
            .filter(|it| !Arc::ptr_eq(it.session(), session))
            .collect()
    }

    /// Notes a session that the other end has opened. That end also closes it.
    pub(super) fn add_accepted(&self, system: &System, session: Arc<SessionLink>) {
        self.add_session(system, &session);
        let runtime = system.runtime();
        runtime.spawn(erased(
            async move { session.session().until_closed().await },
        ));
    }

    /// Returns a link to a node, using an open session or else opening a new one. Messages wait in
    /// a new session's buffer until it is connected.
    pub(super) fn link(&self, system: &System, node: NodeId) -> Arc<dyn NodeLink> {
        let reason = ExitReason::NodeDown;
        match self.session_with(system, &node) {
            Some(session) => session,
            None => Arc::new(DeadEnd { node, reason }),
        }
    }

    /// As [`link`](Self::link). `None` if there is no way to the node.
    pub(super) fn session_with(&self, system: &System, node: &NodeId) -> Option<Arc<SessionLink>> {
        let mut sessions = self.sessions.lock();
        if let Some(session) = open_sessions(&sessions, node).next() {
            return Some(session);
        }
        let finder = self.finder.get().filter(|_| has_room(&mut sessions));
        let Some(finder) = finder else {
            drop(sessions);
            self.log_unreachable(
                node,
                "this node has no session with it, and cannot open one",
            );
            return None;
        };
        system.set_has_peers();
        let connection = connect(system.clone(), finder.clone(), node.clone());
        let session = driver::open(system, node.clone(), Heartbeat::default(), connection, ());
        let session = SessionLink::new(session);
        insert(&mut sessions, &session);
        drop(sessions);
        system
            .runtime()
            .spawn(erased(close_when_idle(Arc::clone(&session))));
        Some(session)
    }

    fn log_unreachable(&self, node: &NodeId, why: &str) {
        if let Some(last_10s) = self.unreachable.count() {
            tracing::warn!(
                target: "quorate::remote", last_10s, %node, why,
                "a ref in a message leads to a node that cannot be reached; messages to it are lost"
            );
        }
    }
}

/// Removes sessions that have ended, when there are too many. Returns whether there is room for one
/// more.
fn has_room(sessions: &mut Sessions) -> bool {
    if sessions.len() >= SESSIONS_MAX {
        sessions.retain(|_, of_node| of_node.iter().any(|it| open(it).is_some()));
    }
    sessions.len() < SESSIONS_MAX
}

fn insert(sessions: &mut Sessions, session: &Arc<SessionLink>) {
    let of_node = sessions.entry(session.node().clone()).or_default();
    of_node.retain(|it| open(it).is_some());
    of_node.push(Arc::downgrade(session));
}

fn open_sessions<'a>(
    sessions: &'a Sessions,
    node: &NodeId,
) -> impl Iterator<Item = Arc<SessionLink>> + use<'a> {
    sessions.get(node).into_iter().flatten().filter_map(open)
}

fn open(session: &Weak<SessionLink>) -> Option<Arc<SessionLink>> {
    session.upgrade().filter(|it| it.is_up())
}

/// Connects to a node that a ref in a message leads to.
async fn connect(system: System, finder: NodeFinder, node: NodeId) -> io::Result<Handshaken> {
    let failed = |why: &str| {
        system.nodes().log_unreachable(&node, why);
        Err(io::ErrorKind::NotConnected.into())
    };
    let Some((addrs, options)) = (finder.0)(Arc::clone(&node.name)).await else {
        return failed("no node has this name now");
    };
    match connect_first(&system, addrs, &options).await {
        Ok(Connected {
            node: reached,
            connection,
            terms,
            ..
        }) if reached == node => Ok((connection, terms)),
        Ok(_) => failed("it was restarted, and its former actors are gone"),
        Err(error) => failed(&error.to_string()),
    }
}

async fn close_when_idle(session: Arc<SessionLink>) {
    let idle = async {
        loop {
            tokio::time::sleep(IDLE_CLOSE_AFTER).await;
            if Arc::strong_count(&session) == 1 {
                return;
            }
        }
    };
    tokio::select! {
        () = session.session().until_closed() => {}
        () = idle => {}
    }
}

impl System {
    pub(crate) fn nodes(&self) -> &NodeTable {
        self.node_table()
            .downcast_ref()
            .expect("`SystemBuilder::start` has made the table")
    }

    /// Waits until the sessions of a system that has ended have delivered their last frames.
    pub(crate) async fn flush_sessions(&self) {
        let drivers = self.nodes().drivers.clone();
        if drivers.is_closed() {
            return;
        }
        // Each session has its own flush timeout, but a session may still be connecting, so the
        // whole wait has a timeout too. It runs in a task, because the caller's runtime may have no
        // timers.
        let flushed = self.runtime().spawn(erased(async move {
            tokio::time::timeout(CLOSE_TIMEOUT + FLUSH_TIMEOUT, drivers.closed()).await
        }));
        let _ = flushed.await;
    }

    /// Says how to reach the nodes of a cluster by their names. Then a ref to an actor on a third
    /// node can be used when it comes in a message: its first use opens a session to that node.
    ///
    /// Without a finder such a ref works only while this system has a session with that node,
    /// whichever end has opened it. Only the first finder counts. Refs lead to at most
    /// [`SESSIONS_MAX`] nodes at a time.
    pub fn find_nodes_by(&self, finder: NodeFinder) {
        let _ = self.nodes().finder.set(finder);
    }

    /// Lets idle sessions delay each ping by `pause`, while this system has more than `sessions`
    /// sessions. Otherwise, pinging many nodes would be most of the work of an idle node.
    ///
    /// A session is idle while this end sends nothing, and no call, lookup or monitor waits in it.
    /// [`Peer::closed`](super::Peer::closed) may then take longer to notice a silent node. From the
    /// next message on, the session's [`Heartbeat`] applies again.
    ///
    /// The longest pause is a day. Only the first call counts.
    pub fn relax_pings(&self, sessions: usize, pause: Duration) {
        let _ = self
            .nodes()
            .idle_pings
            .set((sessions, pause.min(IDLE_PAUSE_MAX)));
    }

    /// Makes the sessions that open from now on carry this logical clock. Only the first call
    /// counts.
    #[doc(hidden)]
    pub fn share_tick(&self, tick: SharedTick) {
        let _ = self.nodes().tick.set(tick);
    }

    /// Sets how long a session may poll for its next message before its thread sleeps. The default
    /// is [`BUSY_POLL`], and zero turns polls off.
    ///
    /// A session polls only while calls or replies follow each other within this time, as they do
    /// between nearby nodes under load. Polling saves them the time to wake a thread, but keeps a
    /// worker thread busy. The other tasks of that worker run as usual.
    ///
    /// The longest time is 10 ms. Only the first call counts.
    pub fn set_busy_poll(&self, limit: Duration) {
        let _ = self.nodes().busy_poll.set(limit.min(BUSY_POLL_MAX));
    }
}
