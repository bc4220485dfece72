//! The network between the nodes of a test: a TCP proxy in front of each node.
//!
//! The proxy keeps the node's address the same across restarts. It learns which node is connecting
//! from the hello, the first frame of a session. A *cut* (a network partition) withholds the bytes
//! and closes no connection, as lost packets would. Bytes between regions take half of the round
//! trip that is set for those regions.
//!
//! A simulation has no proxies. It gets the same cuts and delays as links between its machines.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU16, AtomicU64, Ordering};
use std::time::Duration;

use quorate::host::erased;
use quorate::host::world::{LinkQuality, SimulatedHost};
use quorate::host::{FrameHeader, HEADER_BYTES, Hello};
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::os::random;
use crate::os::thread::Thread;

use super::delay;

/// The proxies of all nodes, on a thread of their own.
pub struct Network {
    topology: watch::Sender<Topology>,
    thread: Thread,
}

#[derive(Default)]
struct Topology {
    /// The nodes by their names, `region/node`.
    hosts: BTreeMap<String, Host>,
    /// The round trips from each region to the others.
    round_trips: BTreeMap<String, BTreeMap<String, Duration>>,
    jitter: Duration,
    distant_bytes: AtomicU64,
}

/// A node as the proxies know it.
#[derive(Clone, Default)]
pub struct Host {
    /// The address of the node's own listener, while the node runs.
    pub listens_at: Option<SocketAddr>,
    /// The name of the partition into which the node is cut off, if any. Nodes can talk only if
    /// they have the same value.
    pub partition: Option<String>,
    /// A text that only this node sends. It identifies the node's connections if its program sends
    /// no hello frame.
    pub signature: Option<String>,
    /// The machine of the node in a simulation.
    pub(super) machine: Option<SimulatedHost>,
    /// The nodes that hear nothing from this one, in a simulation.
    pub(super) unreached: BTreeSet<String>,
}

impl Network {
    /// Starts a network without nodes.
    pub fn start() -> io::Result<Self> {
        Ok(Self {
            topology: watch::Sender::default(),
            thread: Thread::start("quorate-network")?,
        })
    }

    /// Starts the proxy of a node, and returns its address.
    pub fn add(&self, node: String) -> io::Result<SocketAddr> {
        if quorate::host::is_simulated() {
            static NEXT_PORT: AtomicU16 = AtomicU16::new(7_000);
            return Ok((
                Ipv4Addr::LOCALHOST,
                NEXT_PORT.fetch_add(1, Ordering::Relaxed),
            )
                .into());
        }
        let listener = std::net::TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
        listener.set_nonblocking(true)?;
        let _entered = self.thread.handle().enter();
        let listener = TcpListener::from_std(listener)?;
        let (address, topology) = (listener.local_addr()?, self.topology.subscribe());
        tokio::spawn(erased(async move {
            loop {
                match listener.accept().await {
                    Ok((stream, _)) => {
                        drop(tokio::spawn(erased(serve(
                            stream,
                            node.clone(),
                            topology.clone(),
                        ))));
                    }
                    Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => {}
                    Err(error) => {
                        return tracing::error!(%node, error = error.to_string(), "the node is unreachable from now on; check `ulimit -n`");
                    }
                }
            }
        }));
        Ok(address)
    }

    /// Changes how the network treats a node. The change also applies to the node's open
    /// connections.
    pub fn change(&self, node: &str, change: impl FnOnce(&mut Host)) {
        self.modify(|it| change(it.hosts.entry(node.to_owned()).or_default()));
    }

    /// Sets the round trip between two regions.
    pub fn set_round_trip(&self, a: &str, b: &str, time: Duration) {
        self.modify(|it| {
            for (from, to) in [(a, b), (b, a)] {
                let times = it.round_trips.entry(from.to_owned()).or_default();
                times.insert(to.to_owned(), time);
            }
        });
    }

    /// Adds a random delay of up to `most` to each chunk that travels between regions for which a
    /// round trip is set.
    pub fn set_jitter(&self, most: Duration) {
        self.modify(|it| it.jitter = most);
    }

    /// Returns the number of bytes that the proxies have carried between regions for which a round
    /// trip is set.
    pub fn distant_bytes(&self) -> u64 {
        self.topology.borrow().distant_bytes.load(Ordering::Relaxed)
    }

    pub(super) fn is_cut(&self, node: &str) -> bool {
        self.topology.borrow().partition(node).is_some()
    }

    fn modify(&self, change: impl FnOnce(&mut Topology)) {
        self.topology.send_modify(change);
        self.topology.borrow().set_simulated_links();
    }
}

impl Topology {
    fn partition(&self, node: &str) -> Option<&str> {
        self.hosts.get(node)?.partition.as_deref()
    }

    fn round_trip(&self, from: &str, to: &str) -> Option<Duration> {
        let (from, to) = (from.split_once('/')?.0, to.split_once('/')?.0);
        self.round_trips.get(from)?.get(to).copied()
    }

    /// Sets the links between the simulated machines, including that of the test and its clients.
    fn set_simulated_links(&self) {
        let test = Host {
            machine: Some(SimulatedHost::default()),
            ..Host::default()
        };
        let hosts = self
            .hosts
            .iter()
            .map(|(name, it)| (name.as_str(), it))
            .chain([("", &test)]);
        let machines = hosts.filter_map(|(name, it)| Some((name, it, it.machine?)));
        for (from, sender, source) in machines.clone() {
            for (to, receiver, target) in machines.clone().filter(|it| it.0 != from) {
                let link = LinkQuality {
                    delay: self.round_trip(from, to).unwrap_or_default() / 2,
                    jitter: self.jitter,
                    is_cut: sender.partition != receiver.partition || sender.unreached.contains(to),
                };
                source.set_link(target, link);
            }
        }
    }

    /// Returns the time that a chunk takes between two nodes, including random jitter; `None` if no
    /// round trip is set for their regions.
    fn delay(&self, from: &str, to: &str) -> Option<Duration> {
        let round_trip = self.round_trip(from, to)?;
        let share = f64::from(random::u128() as u32) / f64::from(u32::MAX);
        Some(round_trip / 2 + self.jitter.mul_f64(share))
    }
}

/// Passes one connection on to the node `to`.
async fn serve(
    mut caller: TcpStream,
    to: String,
    topology: watch::Receiver<Topology>,
) -> io::Result<()> {
    let (first_bytes, from) = read_hello(&mut caller).await?;
    let from = from.map(OnceLock::from).unwrap_or_default();
    let link = &Link { from, to, topology };
    // TCP's handshake takes a round trip, also when the connection is refused.
    delay::sleep_until(Instant::now() + link.delay() + link.delay()).await;
    let mut node = TcpStream::connect(link.open().await?).await?;
    caller.set_nodelay(true)?;
    node.set_nodelay(true)?;
    let (caller, node) = (caller.split(), node.split());
    let admit = |chunk: &[u8]| {
        link.count(chunk);
        async move { link.open().await.map(drop) }
    };
    let identify = |chunk: &[u8]| {
        link.identify(chunk);
        admit(chunk)
    };
    let requests = first_bytes.as_slice().chain(caller.0);
    let there = delay::copy(requests, node.1, identify, || link.delay());
    let back = delay::copy(node.0, caller.1, admit, || link.delay());
    tokio::try_join!(there, back).map(drop)
}

/// Returns the first bytes of a connection, and the name in its hello. With TLS there is no name.
async fn read_hello(stream: &mut TcpStream) -> io::Result<(Vec<u8>, Option<String>)> {
    let mut header = [0; HEADER_BYTES];
    stream.read_exact(&mut header).await?;
    let mut bytes = header.to_vec();
    let Ok(header) = FrameHeader::parse(&header) else {
        return Ok((bytes, None));
    };
    bytes.resize(header.frame_bytes(), 0);
    stream.read_exact(&mut bytes[HEADER_BYTES..]).await?;
    let hello = Hello::from_bytes(&bytes[HEADER_BYTES..][..header.length]);
    Ok((bytes, hello.map(|hello| hello.node).ok()))
}

/// The two ends of a connection. `from` may be a client, which is never cut off.
struct Link {
    from: OnceLock<String>,
    to: String,
    topology: watch::Receiver<Topology>,
}

impl Link {
    fn caller(&self) -> &str {
        self.from.get().map_or("", String::as_str)
    }

    /// Identifies the caller by searching a chunk that it has sent for a node's `signature`. Does
    /// nothing if the caller is already known.
    fn identify(&self, chunk: &[u8]) {
        if self.from.get().is_some() {
            return;
        }
        let is_in_chunk = |text: &str| String::from_utf8_lossy(chunk).contains(text);
        for (name, host) in &self.topology.borrow().hosts {
            if host.signature.as_deref().is_some_and(is_in_chunk) {
                self.from.get_or_init(|| name.clone());
            }
        }
    }

    fn count(&self, chunk: &[u8]) {
        let (topology, bytes) = (self.topology.borrow(), chunk.len() as u64);
        if topology.round_trip(self.caller(), &self.to).is_some() {
            topology.distant_bytes.fetch_add(bytes, Ordering::Relaxed);
        }
    }

    fn delay(&self) -> Duration {
        let delay = self.topology.borrow().delay(self.caller(), &self.to);
        delay.unwrap_or_default()
    }

    /// Waits until the two ends are not cut off from each other, and returns the address of `to`.
    /// Fails when either end has been killed, so that a killed node sends nothing while its actors
    /// are being dropped.
    async fn open(&self) -> io::Result<SocketAddr> {
        let (from, to, mut topology) = (self.caller(), &self.to, self.topology.clone());
        let whole = topology.wait_for(|it| it.partition(from) == it.partition(to));
        let hosts = &whole.await.map_err(io::Error::other)?.hosts;
        let is_alive = hosts.get(from).is_none_or(|it| it.listens_at.is_some());
        let address = hosts.get(to).and_then(|host| host.listens_at);
        let address = address.filter(|_| is_alive);
        address.ok_or_else(|| io::ErrorKind::ConnectionReset.into())
    }
}
