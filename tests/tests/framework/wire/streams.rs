//! A peer that writes the messages of a stream itself (W59 to W61).

use futures_util::StreamExt as _;
use proptest::prelude::RngExt as _;
use proptest::test_runner::{RngAlgorithm, TestRng};
use quorate::__private::shape;
use quorate::prelude::*;
use quorate::remote::frame::{Frame, RequestHead};
use quorate::remote::{ListenOptions, Listener};
use quorate::streams::{ReplyStream, StreamError};
use tests::frames::{cast_head, reply};
use tokio::sync::mpsc;

use super::hostile::raw_peer::RawPeer;

#[actor]
struct Sink(mpsc::Sender<ReplyStream<String>>);

#[actor(name = "Sink")]
impl Sink {
    pub(crate) fn take(&mut self, stream: ReplyStream<String>) {
        self.0.try_send(stream).unwrap();
    }
}

const TEXT: &str = "twenty-four bytes of it.";
const BATCH: u64 = 2;
const COPY: u64 = 8;

fn message(kind: u64, stream: u64, bytes: &[u8]) -> Frame {
    let head = RequestHead {
        id: shape::message_id("quorate", "stream"),
        shape: kind,
        ..cast_head(stream)
    };
    Frame::Request {
        head,
        archive: bytes.to_vec().into(),
    }
}

#[tokio::test]
async fn damaged_batches_end_their_stream_and_batches_without_credit_the_session() {
    let text = TEXT.to_owned();
    let item = [&32_u128.to_le_bytes(), Archive::of(&text).as_bytes()].concat();
    damage_and_flood(BATCH, &[], &item.repeat(2)).await;
}

#[tokio::test]
async fn damaged_copies_end_their_stream_and_too_many_the_session() {
    let run = Archive::of(&vec![TEXT.to_owned(); 2]);
    let length = run.as_bytes().len() as u128;
    let schema = u128::from(shape::start("string")).to_le_bytes();
    damage_and_flood(
        COPY,
        &schema,
        &[&length.to_le_bytes(), run.as_bytes()].concat(),
    )
    .await;
}

/// Sends messages of this kind, which begin with `prefix`. The bytes of `valid` have two items.
async fn damage_and_flood(kind: u64, prefix: &[u8], valid: &[u8]) {
    let batch = |stream, bytes: &[u8]| message(kind, stream, &[prefix, bytes].concat());
    let (system, (sender, mut streams)) = (System::new("sink"), mpsc::channel(1));
    let spec = Sink::spec_with(move || Sink(sender.clone()));
    system.spawn(spec.name(Name::new("sink"))).await.unwrap();
    let listener = Listener::bind_with(([127, 0, 0, 1], 0).into(), ListenOptions::cluster("shop"))
        .await
        .unwrap();
    listener.serve("app", &system).unwrap();
    let mut peer = RawPeer::greeted(listener.local_addr()).await;
    peer.stream.set_nodelay(true).unwrap();
    let arguments = shape::number(shape::start("arguments"), ReplyStream::<String>::SHAPE);
    let (id, shape) = (
        shape::message_id("Sink", "take"),
        shape::message_shape(arguments, <()>::SHAPE),
    );
    let head = RequestHead {
        id,
        shape,
        ..cast_head(peer.lookup("sink", "Sink").await)
    };

    // Offers a stream, and returns it with the number of its claim.
    let mut open = async |peer: &mut RawPeer, number: u64| {
        let archive = Archive::of(&("peer".to_owned(), 1_u64, number))
            .as_bytes()
            .to_vec()
            .into();
        peer.send(&Frame::Request { head, archive }).await;
        let mut stream = streams.recv().await.unwrap();
        loop {
            tokio::select! {
                early = stream.next() => panic!("{early:?}"),
                frame = peer.receive() => if let Frame::Request { head, archive } = frame.unwrap() && head.target == number {
                    assert_eq!((head.shape, &archive[..]), (1, &b"string"[..]));
                    return (stream, head.request);
                }
            }
        }
    };

    let text = TEXT.to_owned();
    let (mut dice, mut refused) = (TestRng::deterministic_rng(RngAlgorithm::ChaCha), 0);
    for number in 1..300 {
        let (stream, claim) = open(&mut peer, number).await;
        let mut damaged = valid.to_vec();
        damaged[dice.random_range(0..valid.len())] = dice.random();
        damaged.truncate(dice.random_range(0..3 * valid.len()));
        for frame in [
            batch(number, valid),
            batch(number, &damaged),
            reply(claim, ""),
        ] {
            peer.send(&frame).await;
        }
        let items: Vec<_> = stream.collect().await;
        assert_eq!(items[..2], [Ok(text.clone()), Ok(text.clone())]);
        if let Some(Err(error)) = items.last() {
            assert_eq!(*error, StreamError::Failed(CallError::Malformed));
            refused += 1;
        }
    }
    assert!(refused > 100, "{refused}");

    let _unread = open(&mut peer, 300).await;
    for bytes in [valid.repeat(800), valid.to_vec()] {
        peer.send(&batch(300, &bytes)).await;
    }
    assert!(peer.goodbye().await.contains("without credit"));
}
