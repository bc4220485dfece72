//! The end of a session delivers the casts and replies that it had accepted, or reports them (W37).

use std::io::Write;

use quorate::prelude::*;
use quorate::remote::CloseReason;
use quorate::remote::frame::{Frame, RequestHead};
use quorate::testing::wait_for;
use tests::PATIENCE;
use tests::frames::{cast_head, encode};
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tokio::sync::oneshot;
use tracing::Level;

use crate::remote::flow::nodes::{Client, Desk, Link, Server, Work};
use crate::wire::hostile::raw_peer::RawPeer;

/// Runs a program on a runtime that ends with it, as that of a process does.
fn run_program(main: impl Future<Output = ()> + Send + 'static) -> tokio::task::JoinHandle<()> {
    tokio::task::spawn_blocking(|| {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.enable_all().build().unwrap().block_on(main);
    })
}

#[tokio::test]
async fn the_last_casts_of_a_program_arrive_also_at_a_full_mailbox() {
    for end in ["shutdown", "close", "drop"] {
        let server = Server::start().await;
        let address = server.listener.local_addr();
        let job = run_program(async move {
            let client = Client::connect(address).await;
            for number in 0..100 {
                let text = "x".repeat(50_000);
                client.desk.file(number, text).cast().unwrap();
            }
            let system = client.system.clone();
            match end {
                "close" => client.peer.close(),
                "drop" => drop(client),
                _ => {}
            }
            system.shutdown().await.unwrap();
        });
        job.await.unwrap();
        server.work.allow(100);
        server.work.expect(100).await;
    }
}

#[tokio::test]
async fn the_last_reply_of_a_program_and_its_goodbye_arrive() {
    let (tell, address) = oneshot::channel();
    let service = run_program(async move {
        let server = Server::start().await;
        tell.send(server.listener.local_addr()).unwrap();
        server.work.allow(1);
        server.work.expect(1).await;
        server.system.shutdown().await.unwrap();
    });
    let client = Client::connect(address.await.unwrap()).await;
    let call = client.desk.repeat(6_000_000).timeout(PATIENCE);
    let quit = async { client.desk.note(0).cast().unwrap() };
    let (reply, ()) = tokio::join!(biased; call.into_future(), quit);
    assert_eq!(reply.map(|text| text.len()), Ok(6_000_000));
    let reason = wait_for(client.peer.closed()).await;
    assert!(matches!(reason, CloseReason::Goodbye(_)), "{reason}");
    service.await.unwrap();
}

#[tokio::test]
async fn casts_that_have_arrived_are_handled_although_an_answer_cannot_be_written() {
    let server = Server::start().await;
    let work = Work::new();
    let spec = work.spec().name(Name::new("wide")).mailbox(1_000);
    server.system.spawn(spec).await.unwrap();
    let mut peer = RawPeer::greeted(server.listener.local_addr()).await;
    let target = peer.lookup("wide", Desk::NAME).await;
    let mut methods = Desk::WIRE.unwrap().methods.iter();
    let note = methods.find(|method| method.name == "note").unwrap();
    let head = RequestHead {
        id: note.id,
        shape: note.shape,
        ..cast_head(target)
    };
    let casts = (0..500_u32).map(|number| Frame::Request {
        head,
        archive: number.to_le_bytes().to_vec().into(),
    });
    let frames: Vec<_> = [Frame::Ping { nonce: 1 }]
        .into_iter()
        .chain(casts)
        .collect();
    // The server runs on this thread, so it reads nothing before the connection is reset.
    peer.stream.set_zero_linger().unwrap();
    let mut stream = peer.stream.into_std().unwrap();
    stream.set_nodelay(true).unwrap();
    stream.write_all(&encode(&frames)).unwrap();
    drop(stream);
    work.allow(500);
    work.expect(500).await;
}

#[tokio::test]
async fn a_shutdown_reports_the_messages_that_a_peer_does_not_take() {
    if run_alone(a_shutdown_reports_the_messages_that_a_peer_does_not_take) {
        return;
    }
    let (log, _guard) = LogCapture::install(Level::WARN);
    let server = Server::start().await;
    let (link, client) = Link::open(&server).await;
    link.forth.hold(true);
    client.desk.note(0).cast().unwrap();
    wait_for(client.system.shutdown()).await.unwrap();
    let lines = log.take();
    assert!(
        matches!(&lines[..], [line] if line.contains("may be lost") && line.contains("server")),
        "{lines:?}"
    );
}

#[tokio::test]
async fn a_lost_connection_reports_the_casts_that_waited_for_room() {
    if run_alone(a_lost_connection_reports_the_casts_that_waited_for_room) {
        return;
    }
    let (log, _guard) = LogCapture::install(Level::WARN);
    let server = Server::start().await;
    let address = server.listener.local_addr();
    let crash = run_program(async move {
        let client = Client::connect(address).await;
        (0..100).for_each(|number| client.desk.note(number).cast().unwrap());
        client.round_trip().await;
        std::mem::forget(client);
    });
    crash.await.unwrap();
    let reported = async {
        while !log
            .take()
            .iter()
            .any(|line| line.contains("cannot be told"))
        {
            tokio::task::yield_now().await;
        }
    };
    wait_for(reported).await;
}
