//! The limits of a session between nodes: a sender beyond one gets an error that names it, and the
//! other users of the session do not notice.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::task::{Context, Waker};
use std::time::Duration;

use quorate::message::Message;
use quorate::prelude::*;
use quorate::remote::frame::{Frame, Kind, Outcome};
use quorate::remote::handshake::Hello;
use quorate::remote::incoming::Incoming;
use quorate::remote::outgoing::Outgoing;
use quorate::remote::session::{Action, Handles, Heartbeat, Pulse, Session};
use quorate::remote::{
    ARCHIVE_BYTES_MAX, ConnectOptions, HANDSHAKES_MAX, ListenOptions, Listener, MONITORS_MAX, Peer,
    code,
};
use quorate::testing::wait_for;
use rkyv::Place;
use rkyv::rancor::{Fallible, Source};
use rkyv::ser::{Writer, WriterExt};
use rkyv::util::AlignedVec;
use rkyv::vec::{ArchivedVec, VecResolver};
use tests::PATIENCE;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
const STORE: Name<Store> = Name::new("store");

static PIECE: [u8; 1 << 20] = [7; 1 << 20];

/// A value of 64 MiB that is archived piece by piece, and reports each piece before it is written.
#[derive(Clone)]
struct Pieces(Arc<dyn Fn(usize) + Send + Sync>);

impl Pieces {
    const COUNT: usize = 64;
}

impl rkyv::Archive for Pieces {
    type Archived = ArchivedVec<u8>;
    type Resolver = VecResolver;

    fn resolve(&self, resolver: VecResolver, out: Place<ArchivedVec<u8>>) {
        ArchivedVec::resolve_from_len(Self::COUNT * PIECE.len(), resolver, out);
    }
}

impl<S: Fallible<Error: Source> + Writer + ?Sized> rkyv::Serialize<S> for Pieces {
    fn serialize(&self, serializer: &mut S) -> Result<VecResolver, S::Error> {
        let start = serializer.align(1)?;
        for piece in 0..Self::COUNT {
            (self.0)(piece);
            serializer.write(&PIECE)?;
        }
        Ok(VecResolver::from_pos(start))
    }
}

impl<D: Fallible + ?Sized> rkyv::Deserialize<Pieces, D> for ArchivedVec<u8> {
    fn deserialize(&self, _: &mut D) -> Result<Pieces, D::Error> {
        Ok(Pieces(Arc::new(|_| ())))
    }
}

impl Message for Pieces {
    const SHAPE: u64 = 1;
}

/// A value whose archiving fails.
#[derive(Clone, Debug)]
struct Broken;

#[derive(Debug)]
struct NoDisk;

impl std::fmt::Display for NoDisk {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("there is no disk")
    }
}

impl std::error::Error for NoDisk {}

impl rkyv::Archive for Broken {
    type Archived = ();
    type Resolver = ();

    fn resolve(&self, (): (), _: Place<()>) {}
}

impl<S: Fallible<Error: Source> + ?Sized> rkyv::Serialize<S> for Broken {
    fn serialize(&self, _: &mut S) -> Result<(), S::Error> {
        Err(S::Error::new(NoDisk))
    }
}

impl<D: Fallible + ?Sized> rkyv::Deserialize<Broken, D> for () {
    fn deserialize(&self, _: &mut D) -> Result<Broken, D::Error> {
        Ok(Broken)
    }
}

impl Message for Broken {
    const SHAPE: u64 = 2;
}

#[actor]
#[derive(Default)]
struct Store {
    notes: u64,
}

#[actor]
impl Store {
    pub fn put(&mut self, bytes: Vec<u8>) -> u64 {
        bytes.len() as u64
    }

    pub fn get(&mut self, length: u64) -> Vec<u8> {
        vec![7; length as usize]
    }

    pub fn put_pieces(&mut self, pieces: Pieces) {
        drop(pieces);
    }

    pub fn put_broken(&mut self, broken: Broken) {
        let _ = broken;
    }

    pub fn get_broken(&mut self) -> Broken {
        Broken
    }

    pub fn note(&mut self) -> u64 {
        self.notes += 1;
        self.notes
    }
}

/// A node with a store, and a session of another node to it.
struct Nodes {
    listener: Listener,
    peer: Peer,
    store: ActorRef<Store>,
}

async fn nodes(options: ListenOptions) -> Nodes {
    let server = System::new("server");
    server
        .spawn(Store::spec().name(STORE))
        .await
        .expect("the name is free");
    let listener = Listener::bind_with(LOOPBACK, options)
        .await
        .expect("a loopback address");
    listener.serve("app", &server).expect("the label is free");
    let peer = connect(&listener).await;
    let store = peer.lookup(STORE).await.expect("the store has this name");
    Nodes {
        listener,
        peer,
        store,
    }
}

async fn connect(listener: &Listener) -> Peer {
    System::new("client")
        .connect(listener.local_addr(), ConnectOptions::new("shop", "app"))
        .await
        .expect("the nodes fit")
}

#[tokio::test]
async fn arguments_that_are_too_long_are_an_error_with_both_lengths() {
    let Nodes { store, .. } = nodes(ListenOptions::cluster("shop")).await;
    // The archive of a list has 8 bytes more than its content.
    let longest = ARCHIVE_BYTES_MAX - 8;
    assert_eq!(store.put(vec![1; longest]).await, Ok(longest as u64));

    let called = store.put(vec![1; longest + 1]).await;
    let Err(CallError::TooLong { length, length_max }) = called else {
        panic!("{called:?}")
    };
    assert_eq!(length_max, ARCHIVE_BYTES_MAX);
    assert!(length > length_max && length <= length_max + 16, "{length}");

    let Err(error) = store.put(vec![1; longest + 1]).cast() else {
        panic!("the cast was sent")
    };
    assert!(matches!(
        error,
        CastError::TooLong {
            length_max: ARCHIVE_BYTES_MAX,
            ..
        }
    ));
    assert!(error.to_string().contains("at most 8388544"), "{error}");
    assert!(matches!(error.into_message(), StoreMessage::Put { bytes } if bytes.len() > longest));
}

#[tokio::test]
async fn a_reply_that_is_too_long_is_an_error_with_both_lengths() {
    let Nodes { store, .. } = nodes(ListenOptions::cluster("shop")).await;
    let longest = ARCHIVE_BYTES_MAX as u64 - 8;
    assert_eq!(
        store.get(longest).await.map(|reply| reply.len() as u64),
        Ok(longest)
    );
    let called = store.get(longest + 1).await;
    let Err(CallError::ReplyTooLong { length, length_max }) = called else {
        panic!("{:?}", called.map(|reply| reply.len()))
    };
    assert_eq!(length_max, ARCHIVE_BYTES_MAX);
    assert!(length > length_max && length <= length_max + 16, "{length}");
}

#[tokio::test]
async fn a_value_that_fails_to_be_archived_is_an_error_with_its_text() {
    let Nodes { store, .. } = nodes(ListenOptions::cluster("shop")).await;
    let error = Err(CallError::Unencodable("there is no disk".into()));
    assert_eq!(store.put_broken(Broken).await, error);
    assert_eq!(store.get_broken().await.map(|_| ()), error);
}

#[tokio::test]
async fn archiving_stops_at_the_limit() {
    let Nodes { store, .. } = nodes(ListenOptions::cluster("shop")).await;
    let last = Arc::new(AtomicUsize::new(0));
    let pieces = Pieces({
        let last = Arc::clone(&last);
        Arc::new(move |piece| {
            last.fetch_max(piece, Ordering::Relaxed);
        })
    });
    let called = store.put_pieces(pieces).await;
    assert!(
        matches!(called, Err(CallError::TooLong { .. })),
        "{called:?}"
    );
    assert_eq!(
        last.load(Ordering::Relaxed),
        ARCHIVE_BYTES_MAX / PIECE.len(),
        "the piece that passes the limit is the last one"
    );
}

#[tokio::test]
async fn others_send_while_a_long_value_is_archived() {
    let Nodes { store, .. } = nodes(ListenOptions::cluster("shop")).await;
    let (ask, asked) = mpsc::channel();
    let (tell, told) = mpsc::channel();
    let other = std::thread::spawn({
        let store = store.clone();
        move || {
            asked.recv().expect("a long value is archived");
            let _ = tell.send(store.note().cast().is_ok());
        }
    });
    let sent = Arc::new(Mutex::new(None));
    let pieces = Pieces({
        let (sent, told) = (Arc::clone(&sent), Mutex::new(told));
        Arc::new(move |piece| {
            if piece == 3 {
                ask.send(()).expect("the other thread waits");
                let told = told.lock().expect("no panic");
                *sent.lock().expect("no panic") = told.recv_timeout(PATIENCE).ok();
            }
        })
    });
    let called = store.put_pieces(pieces).await;
    assert!(
        matches!(called, Err(CallError::TooLong { .. })),
        "{called:?}"
    );
    assert_eq!(*sent.lock().expect("no panic"), Some(true));
    other.join().expect("no panic");
    assert_eq!(store.note().await, Ok(2));
}

#[tokio::test]
async fn a_monitor_beyond_the_limit_says_that_monitors_are_full() {
    let Nodes { store, peer, .. } = nodes(ListenOptions::cluster("shop")).await;
    let mut monitors = Vec::with_capacity(MONITORS_MAX);
    for _ in 0..MONITORS_MAX {
        let mut monitor = Box::pin(ActorRef::exited(&store));
        let polled = monitor
            .as_mut()
            .poll(&mut Context::from_waker(Waker::noop()));
        assert!(polled.is_pending());
        monitors.push(monitor);
    }
    assert_eq!(
        wait_for(ActorRef::exited(&store)).await,
        ExitReason::MonitorsFull
    );
    assert!(peer.is_up());
    monitors.pop();
    let again = tokio::time::timeout(Duration::from_millis(20), ActorRef::exited(&store)).await;
    assert!(again.is_err(), "there is room for one more: {again:?}");
}

/// Numbers and names in place of callers and actors.
#[derive(Debug)]
struct Names;

impl Handles for Names {
    type Caller = u64;
    type Seeker = u64;
    type Watcher = u64;
    type Watch = u64;
}

#[test]
fn a_peer_beyond_its_monitors_is_told_so_and_keeps_its_session() {
    let mut session = Session::<Names>::new(std::time::Instant::now(), Heartbeat::default());
    for monitor in 1..=MONITORS_MAX as u64 {
        session.watching(monitor, monitor).expect("an open session");
    }
    let action = session.handle_frame(Frame::Monitor {
        monitor: 0,
        target: 1,
        is_permit: false,
    });
    let Action::Send(Frame::Down {
        monitor: 0,
        outcome,
    }) = action
    else {
        panic!("{action:?}")
    };
    assert_eq!(outcome.code, code::exit::MONITORS_FULL);
}

fn bytes_of(frame: &Frame) -> Vec<u8> {
    let mut outgoing = Outgoing::new();
    outgoing.frame(frame).expect("an empty batch has room");
    outgoing.take(AlignedVec::new()).to_vec()
}

fn hello() -> Vec<u8> {
    bytes_of(&Frame::Hello {
        kind: Kind::Hello,
        body: Hello::new("shop", "app", "raw", 1).to_bytes().into(),
    })
}

/// Reads the next frame; `None` at the end of the stream.
async fn next_frame(
    stream: &mut (impl AsyncReadExt + Unpin),
    incoming: &mut Incoming,
) -> Option<Frame> {
    loop {
        if let Some(frame) = incoming.poll().expect("a node sends frames") {
            return Some(frame);
        }
        match stream.read(incoming.space()).await {
            Ok(count) if count > 0 => incoming.advance(count),
            Ok(_) | Err(_) => return None,
        }
    }
}

#[tokio::test]
async fn silent_connections_keep_no_honest_node_out() {
    let options = ListenOptions::cluster("shop").hello_timeout(Duration::from_mins(10));
    let Nodes { listener, .. } = nodes(options).await;
    let mut silent = Vec::new();
    for _ in 0..HANDSHAKES_MAX * 3 {
        let stream = TcpStream::connect(listener.local_addr()).await;
        silent.push(stream.expect("the listener accepts"));
    }
    let peer = connect(&listener).await;
    peer.lookup(STORE).await.expect("the store has this name");

    let read = wait_for(silent[0].read(&mut [0])).await;
    assert!(
        matches!(read, Ok(0) | Err(_)),
        "the connection that was silent for longest is closed"
    );
    let newest = silent.last_mut().expect("there are some");
    newest.write_all(&hello()).await.expect("it is open");
    let answer = wait_for(next_frame(newest, &mut Incoming::new())).await;
    assert!(
        matches!(
            answer,
            Some(Frame::Hello {
                kind: Kind::HelloAck,
                ..
            })
        ),
        "{answer:?}"
    );
}

#[tokio::test]
async fn a_node_that_only_reads_says_now_and_then_that_it_lives() {
    let heartbeat = Heartbeat {
        ping_after: Duration::from_millis(50),
        dead_after: Duration::from_mins(10),
    };
    let options = ListenOptions::cluster("shop").heartbeat(heartbeat);
    let Nodes { listener, .. } = nodes(options).await;
    let mut stream = TcpStream::connect(listener.local_addr())
        .await
        .expect("the listener accepts");
    stream.write_all(&hello()).await.expect("it is open");
    let (mut reading, mut writing) = stream.into_split();
    // A backlog of frames that have no answer.
    let backlog = tokio::spawn(async move {
        let batch = bytes_of(&Frame::Demonitor { monitor: 1 }).repeat(1000);
        while writing.write_all(&batch).await.is_ok() {
            tokio::task::yield_now().await;
        }
    });
    let signs_of_life = async {
        let mut incoming = Incoming::new();
        let mut signs = 0;
        while signs < 5 {
            match next_frame(&mut reading, &mut incoming).await {
                Some(Frame::Pong { nonce: 0 }) => signs += 1,
                Some(Frame::Hello { .. } | Frame::Ping { .. }) => {}
                other => panic!("expected a sign of life, got {other:?}"),
            }
        }
    };
    wait_for(signs_of_life).await;
    backlog.abort();
}

#[test]
fn a_ping_and_its_answer_cause_no_further_frame() {
    let start = std::time::Instant::now();
    let heartbeat = Heartbeat::default();
    let late = start + heartbeat.dead_after;
    let mut asked = Session::<Names>::new(start, heartbeat);
    asked.handle_bytes(late);
    let action = asked.handle_frame(Frame::Ping { nonce: 7 });
    assert!(matches!(action, Action::Send(Frame::Pong { nonce: 7 })));
    assert_eq!(asked.sign_of_life(late), None, "the pong is a sign of life");

    let mut asking = Session::<Names>::new(start, heartbeat);
    let pulse = asking.handle_timeout(start + heartbeat.ping_after);
    assert!(matches!(pulse, Pulse::Ping(_)));
    asking.handle_bytes(late);
    assert_eq!(asking.sign_of_life(late), None, "the ping was one");
    assert!(asking.sign_of_life(late + heartbeat.ping_after).is_some());
}

#[test]
fn an_outcome_is_cut_to_its_limit() {
    let outcome = Outcome {
        code: code::goodbye::PROTOCOL,
        detail: "ä".repeat(1000),
    };
    let mut incoming = Incoming::new();
    let bytes = bytes_of(&Frame::Goodbye { outcome });
    tests::frames::feed(&mut incoming, &bytes);
    let Ok(Some(Frame::Goodbye { outcome })) = incoming.poll() else {
        panic!("the frame is not whole")
    };
    assert_eq!(outcome.detail, "ä".repeat(512));
}
