//! Casts that share a frame (rule W46), with bytes that the tests write and read themselves.

use std::net::{Ipv4Addr, SocketAddr};

use bytes::Bytes;
use quorate::prelude::*;
use quorate::remote::frame::{Frame, FrameError, FrameHeader, HEADER_BYTES, Kind, RequestHead};
use quorate::remote::handshake::{self, Hello};
use quorate::remote::incoming::Incoming;
use quorate::remote::{ConnectOptions, ListenOptions, Listener, code};
use tests::frames::{cast_head, feed, outcome};
use tokio::io::AsyncReadExt;
use tokio::net::TcpListener;

use crate::wire::hostile::raw_peer::RawPeer;

const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
const NAMES: [Name<Diary>; 2] = [Name::new("first"), Name::new("second")];

/// Keeps the numbers and lengths of its messages.
#[actor]
#[derive(Default)]
struct Diary(Vec<(u32, u32)>);

#[actor]
impl Diary {
    pub fn note(&mut self, number: u32, text: String) {
        self.0.push((number, text.len() as u32));
    }

    pub fn mark(&mut self) {
        self.0.push((0, 0));
    }

    pub fn read(&mut self) -> Vec<(u32, u32)> {
        self.0.clone()
    }
}

/// Returns the bytes of one cast in a series.
fn cast(archive: &[u8]) -> Vec<u8> {
    let mut bytes = [&(archive.len() as u128).to_le_bytes(), archive].concat();
    bytes.resize(bytes.len().next_multiple_of(16), 0);
    bytes
}

/// Returns the archives of a series with these casts, and the error that ends it.
fn read_series(head: RequestHead, casts: &[u8]) -> (Vec<Bytes>, Option<FrameError>) {
    let mut body = [&head.to_bytes()[..56], &2_u64.to_le_bytes(), casts].concat();
    let length = body.len();
    body.resize(length.next_multiple_of(16), 0);
    let header = FrameHeader::build(Kind::Request, length, &body);
    let (mut incoming, mut archives) = (Incoming::new(), Vec::new());
    feed(&mut incoming, &[&header[..], &body].concat());
    loop {
        match incoming.poll() {
            Ok(Some(Frame::Request { head: own, archive })) if own == head => {
                archives.push(archive);
            }
            Ok(Some(other)) => panic!("{other:?}"),
            end => return (archives, end.err()),
        }
    }
}

#[test]
fn w46_each_cast_of_a_series_arrives_with_the_common_head() {
    let archives: [&[u8]; 4] = [b"one", b"", &[7; 16], &[9; 17]];
    let (read, error) = read_series(cast_head(5), &archives.map(cast).concat());
    assert_eq!((read, error), (archives.map(Bytes::from).into(), None));
}

#[test]
fn w46_a_damaged_series_is_an_error_after_its_whole_casts() {
    let (first, second) = (cast(b"one"), cast(&[7; 20]));
    let too_long = [&u32::MAX.to_le_bytes()[..], &second[4..]].concat();
    let cut = (1..second.len()).map(|length| &second[..length]);
    for rest in cut.chain([&too_long[..]]) {
        let read = read_series(cast_head(5), &[&first, rest].concat());
        assert_eq!(read, (vec!["one".into()], Some(FrameError::Series)));
    }
    let call = RequestHead {
        request: 1,
        ..cast_head(5)
    };
    for (head, casts) in [(cast_head(5), &[][..]), (call, &first)] {
        assert_eq!(read_series(head, casts), (vec![], Some(FrameError::Series)));
    }
}

#[tokio::test]
async fn w46_casts_of_one_method_share_a_frame() {
    let listener = TcpListener::bind(LOOPBACK).await.expect("loopback");
    let address = listener.local_addr().expect("it is bound");
    let casts = async {
        let system = System::new("near");
        let peer = system.connect(address, ConnectOptions::new("shop", "app"));
        let diary = peer.await?.lookup(NAMES[0]).await?;
        (0..100).for_each(|_| diary.mark().cast().expect("there is room"));
        system.shutdown().await?;
        Ok::<_, quorate::Error>(())
    };
    let receives = async {
        let mut peer = RawPeer::new(listener.accept().await.expect("near connects").0);
        peer.receive().await.expect("a hello");
        let hello = Hello::new("shop", "app", "far", 1);
        let ack = handshake::ack(&hello, handshake::VERSION_MAX);
        let (kind, body) = (Kind::HelloAck, ack.into());
        peer.send(&Frame::Hello { kind, body }).await;
        let lookup = loop {
            if let Frame::Lookup { lookup, .. } = peer.receive().await.expect("a lookup") {
                break lookup;
            }
        };
        let answer = Frame::LookupAnswer {
            lookup,
            target: 5,
            outcome: outcome(code::lookup::FOUND, ""),
        };
        peer.send(&answer).await;
        let mut bytes = Vec::new();
        let read = peer.stream.read_to_end(&mut bytes).await;
        read.map(|_| bytes).expect("near closes the stream")
    };
    let (sent, bytes) = tokio::join!(casts, receives);
    sent.expect("the casts are sent");
    let (mut rest, mut frames) = (&bytes[..], 0);
    while let Some(header) = rest.first_chunk::<HEADER_BYTES>() {
        let header = FrameHeader::parse(header).expect("a header");
        frames += usize::from(header.kind == Kind::Request);
        rest = &rest[header.frame_bytes()..];
    }
    // The schemas, the first cast, and the series of the other 99.
    assert_eq!(frames, 3);
}

#[tokio::test]
async fn casts_of_any_length_keep_their_order_among_other_messages() -> Result<(), quorate::Error> {
    let (near, far) = (System::new("near"), System::new("far"));
    let listener = Listener::bind_with(LOOPBACK, ListenOptions::cluster("shop")).await?;
    listener.serve("app", &far)?;
    let options = ConnectOptions::new("shop", "app");
    let peer = near.connect(listener.local_addr(), options).await?;
    let mut diaries = Vec::new();
    for name in NAMES {
        far.spawn(Diary::spec().name(name)).await?;
        diaries.push((peer.lookup(name).await?, Vec::new()));
    }
    for number in 1..2_000 {
        let (diary, expected) = &mut diaries[(number / 211 % 2) as usize];
        // The last length is refused, and must leave nothing in its series.
        let length = match number % 401 {
            50 => 5_000,
            100 => 300_000,
            150 => 9 << 20,
            rest => rest % 40,
        };
        let sent = diary.note(number, "x".repeat(length as usize)).cast();
        assert_eq!(sent.is_ok(), length < 8 << 20);
        expected.extend(sent.ok().map(|()| (number, length)));
        if number % 97 == 0 {
            diary.mark().cast()?;
            expected.push((0, 0));
        }
    }
    for (diary, expected) in diaries {
        assert_eq!(diary.read().timeout(tests::PATIENCE).await?, expected);
    }
    Ok(())
}
