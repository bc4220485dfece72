//! Casts that another node refuses cost few bytes, and never their session (W52).

use quorate::prelude::*;
use quorate::remote::frame::Frame;
use quorate::remote::outgoing::Outgoing;
use quorate::remote::{ANSWER_BYTES_MAX, OUTGOING_BYTES_MAX};
use tests::frames::cast_head;
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tracing::Level;

use crate::remote::flow::nodes::{Link, Server};

const CASTS: u32 = 20_000;

/// Another version of the server's desk.
#[actor]
struct OtherDesk;

#[actor(name = "tests::FlowDesk")]
impl OtherDesk {
    pub fn note(&mut self, _number: f32) {}

    pub fn unknown(&mut self) {}
}

#[tokio::test]
async fn a_flood_of_refused_casts_gets_few_answers_that_count_them_all() {
    if run_alone(a_flood_of_refused_casts_gets_few_answers_that_count_them_all) {
        return;
    }
    let (log, _guard) = LogCapture::install(Level::WARN);
    let server = Server::start().await;
    let (link, client) = Link::open(&server).await;
    let other = Name::<OtherDesk>::new("neighbour");
    let other = client.peer.lookup(other).await.unwrap();
    assert!(server.system.terminate(&server.desk).await);
    let floods: [&dyn Fn() -> bool; 3] = [
        &|| client.desk.note(0).cast().is_ok(),
        &|| other.note(0.0).cast().is_ok(),
        &|| other.unknown().cast().is_ok(),
    ];
    assert!((0..10).all(|_| floods[0]()));
    client.round_trip().await;
    let lines = log.take();
    assert!(lines[0].contains("casts=10"), "{lines:?}");

    for cast in floods {
        assert!((0..CASTS).all(|_| cast()));
        client.round_trip().await;
    }
    let (casts, answers) = (link.forth.bytes(), link.back.bytes());
    assert!(answers < casts / 20, "{answers} bytes for {casts}");
}

#[test]
fn a_long_last_message_leaves_the_room_for_answers_whole() {
    let mut outgoing = Outgoing::new();
    for length in [6 << 20; 3] {
        let archive = |bytes: &mut rkyv::util::AlignedVec<16>| {
            bytes.extend_from_slice(&vec![0; length]);
            Ok::<(), ()>(())
        };
        outgoing.request(&cast_head(1), archive).unwrap();
    }
    let before = outgoing.waiting_bytes();
    assert!(before > OUTGOING_BYTES_MAX);
    let (head, archive) = (cast_head(1), vec![0; 1 << 16].into());
    let answer = Frame::Request { head, archive };
    while outgoing.frame(&answer).is_ok() {}
    assert!(outgoing.waiting_bytes() >= before + ANSWER_BYTES_MAX);
}
