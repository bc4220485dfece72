//! Two nodes with desks that work at the pace of the test, and a link that the test controls.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use quorate::prelude::*;
use quorate::remote::{ConnectOptions, Heartbeat, ListenOptions, Listener, Peer};
use quorate::testing::wait_for;
use tests::PATIENCE;
use tests::frames::encode;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinHandle;

use crate::wire::hostile::raw_peer::RawPeer;

const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
/// A heartbeat that lets a session outlast a link that the test holds.
const PATIENT: Heartbeat = Heartbeat {
    ping_after: PATIENCE,
    dead_after: PATIENCE,
};
pub(crate) const DESK: Name<Desk> = Name::new("desk");
pub(crate) const NEIGHBOUR: Name<Desk> = Name::new("neighbour");

/// The state of a desk, which it shares with the test.
#[derive(Clone)]
pub(crate) struct Work {
    permits: Arc<Semaphore>,
    notes: watch::Sender<Vec<u32>>,
}

impl Work {
    pub(crate) fn new() -> Self {
        Self {
            permits: Arc::new(Semaphore::new(0)),
            notes: watch::Sender::default(),
        }
    }

    pub(crate) fn spec(&self) -> ChildSpec<Desk> {
        let work = self.clone();
        ChildSpec::new(move || Desk(work.clone()))
    }

    /// Lets the desk take so many notes.
    pub(crate) fn allow(&self, notes: u32) {
        self.permits.add_permits(notes as usize);
    }

    /// Takes a note as soon as that is allowed.
    pub(crate) async fn take(&self, number: u32) {
        self.permits.acquire().await.expect("open").forget();
        self.notes.send_modify(|notes| notes.push(number));
    }

    /// Waits until the desk has taken the notes from 0 to below `count`, in their order.
    pub(crate) async fn expect(&self, count: u32) {
        let notes = self.first_notes(count).await;
        assert!(notes.iter().copied().eq(0..count), "{} notes", notes.len());
    }

    /// Returns the notes once there are at least `count`.
    pub(crate) async fn first_notes(&self, count: u32) -> Vec<u32> {
        let mut notes = self.notes.subscribe();
        let notes = wait_for(notes.wait_for(|it| it.len() >= count as usize)).await;
        notes.expect("the test has a sender").clone()
    }

    pub(crate) fn notes(&self) -> Vec<u32> {
        self.notes.borrow().clone()
    }
}

/// Takes a note only when the test allows it.
#[actor(mailbox = 4, restart = transient)]
pub(crate) struct Desk(Work);

#[actor(name = "tests::FlowDesk")]
impl Desk {
    pub async fn note(&mut self, number: u32) {
        self.0.take(number).await;
    }

    pub async fn file(&mut self, number: u32, text: &str) {
        let _ = text;
        self.note(number).await;
    }

    pub fn ping(&self) {}

    pub fn repeat(&self, times: u32) -> String {
        "r".repeat(times as usize)
    }
}

/// A node with a desk that is stuck at first, and a neighbour.
pub(crate) struct Server {
    pub(crate) system: System,
    pub(crate) listener: Listener,
    pub(crate) work: Work,
    pub(crate) desk: ActorRef<Desk>,
}

impl Server {
    pub(crate) async fn start() -> Self {
        let (system, work) = (System::new("server"), Work::new());
        let desk = system.spawn(work.spec().name(DESK)).await.expect("starts");
        let neighbour = system.spawn(Work::new().spec().name(NEIGHBOUR)).await;
        neighbour.expect("starts");
        let options = ListenOptions::cluster("shop").heartbeat(PATIENT);
        let listener = Listener::bind_with(LOOPBACK, options).await;
        let listener = listener.expect("loopback");
        listener.serve("app", &system).expect("the label is free");
        Self {
            system,
            listener,
            work,
            desk,
        }
    }

    pub(crate) async fn client(&self) -> Client {
        Client::connect(self.listener.local_addr()).await
    }
}

/// A node with a session to a [`Server`].
pub(crate) struct Client {
    pub(crate) system: System,
    pub(crate) peer: Peer,
    pub(crate) desk: ActorRef<Desk>,
    pub(crate) neighbour: ActorRef<Desk>,
}

impl Client {
    pub(crate) async fn connect(address: SocketAddr) -> Self {
        let system = System::new("client");
        let peer = open_session(&system, address).await;
        Self {
            desk: peer.lookup(DESK).await.expect("it runs"),
            neighbour: peer.lookup(NEIGHBOUR).await.expect("it runs"),
            system,
            peer,
        }
    }

    /// Calls the neighbour. The server has then read all that was sent before.
    pub(crate) async fn round_trip(&self) {
        wait_for(self.peer.ready()).await;
        assert_eq!(self.neighbour.ping().timeout(PATIENCE).await, Ok(()));
    }

    /// Casts notes to a desk that is stuck, until one is `Full`. Returns the accepted ones' number.
    pub(crate) async fn fill(&self, desk: &ActorRef<Desk>) -> u32 {
        for number in 0..20_000 {
            match desk.note(number).cast() {
                Ok(()) if number % 100 == 0 => self.round_trip().await,
                Ok(()) => {}
                Err(CastError::Full(_)) => return number,
                Err(error) => panic!("{error}"),
            }
        }
        panic!("no cast was refused as `Full`")
    }
}

pub(crate) async fn open_session(system: &System, address: SocketAddr) -> Peer {
    let options = ConnectOptions::new("shop", "app").heartbeat(PATIENT);
    system.connect(address, options).await.expect("they fit")
}

/// One direction of a [`Link`].
#[derive(Default)]
pub(crate) struct Direction {
    bytes: AtomicUsize,
    is_held: watch::Sender<bool>,
}

impl Direction {
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.load(Ordering::Relaxed)
    }

    pub(crate) fn hold(&self, is_held: bool) {
        self.is_held.send_replace(is_held);
    }

    async fn forward(&self, mut from: OwnedReadHalf, mut to: OwnedWriteHalf) {
        let (mut buffer, mut is_held) = (vec![0; 64 << 10], self.is_held.subscribe());
        while let Ok(count @ 1..) = from.read(&mut buffer).await {
            let _ = is_held.wait_for(|is_held| !is_held).await;
            self.bytes.fetch_add(count, Ordering::Relaxed);
            if to.write_all(&buffer[..count]).await.is_err() {
                return;
            }
        }
    }
}

/// Forwards one connection.
#[derive(Default)]
pub(crate) struct Link {
    pub(crate) forth: Direction,
    pub(crate) back: Direction,
}

impl Link {
    /// Connects a client through a link.
    pub(crate) async fn open(server: &Server) -> (Arc<Self>, Client) {
        let (link, address, _) = Self::to(server).await;
        (link, Client::connect(address).await)
    }

    /// Returns a link with its address, and with the task whose end cuts it.
    pub(crate) async fn to(server: &Server) -> (Arc<Self>, SocketAddr, JoinHandle<()>) {
        let listener = TcpListener::bind(LOOPBACK).await.expect("loopback");
        let address = listener.local_addr().expect("it is bound");
        let mut far = RawPeer::connect(server.listener.local_addr()).await;
        let link = Arc::new(Self::default());
        let shared = Arc::clone(&link);
        let task = tokio::spawn(async move {
            let mut near = RawPeer::new(listener.accept().await.expect("a client").0);
            pass_hello(&mut near, &mut far).await;
            pass_hello(&mut far, &mut near).await;
            let [near, far] = [near, far].map(|it| {
                it.stream.set_nodelay(true).expect("it is open");
                it.stream.into_split()
            });
            tokio::join!(
                shared.forth.forward(near.0, far.1),
                shared.back.forward(far.0, near.1)
            );
        });
        (link, address, task)
    }
}

/// Passes a hello on, so that the link counts and holds only the bytes behind it.
async fn pass_hello(from: &mut RawPeer, to: &mut RawPeer) {
    let hello = from.receive().await.expect("a session begins with a hello");
    to.write(&encode(&[hello])).await;
}
