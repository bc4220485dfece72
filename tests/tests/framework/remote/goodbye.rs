//! Calls that are under way when the other node shuts down (W45).

use std::net::{Ipv4Addr, SocketAddr};

use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener};
use quorate::testing::wait_for;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{mpsc, oneshot};

const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
const DESK: Name<Desk> = Name::new("desk");

/// Passes the reply ports of its calls to the test, where they outlive it.
#[actor]
struct Desk(mpsc::Sender<(u64, ReplyPort<u64>)>);

#[actor]
impl Desk {
    pub async fn ask(&mut self, number: u64, reply: ReplyPort<u64>) {
        self.0.send((number, reply)).await.expect("the test reads");
    }
}

async fn desk(system: &System) -> (ActorRef<Desk>, mpsc::Receiver<(u64, ReplyPort<u64>)>) {
    let (sender, calls) = mpsc::channel(2);
    let spec = ChildSpec::new(move || Desk(sender.clone())).name(DESK);
    (system.spawn(spec).await.expect("the name is free"), calls)
}

/// Forwards one connection. After `hold` has completed, only the server's bytes pass.
async fn proxy(server: SocketAddr, hold: oneshot::Receiver<()>) -> SocketAddr {
    let listener = TcpListener::bind(LOOPBACK).await.expect("loopback");
    let address = listener.local_addr().expect("it is bound");
    tokio::spawn(async move {
        let (mut client, _) = listener.accept().await.expect("the client connects");
        let mut server = TcpStream::connect(server).await.expect("it listens");
        tokio::select! {
            biased;
            _ = hold => {}
            _ = tokio::io::copy_bidirectional(&mut client, &mut server) => {}
        }
        let _ = tokio::io::copy(&mut server, &mut client).await;
        // Unread bytes would make a close reset the connection.
        std::future::pending::<()>().await;
    });
    address
}

#[tokio::test]
async fn a_call_that_crosses_the_goodbye_follows_its_actor_and_one_that_was_read_does_not() {
    let (server, client) = (System::new("server"), System::new("client"));
    let (_, mut old_calls) = desk(&server).await;
    let (new, mut new_calls) = desk(&client).await;
    let listener = Listener::bind_with(LOOPBACK, ListenOptions::cluster("shop")).await;
    let listener = listener.expect("loopback");
    listener.serve("app", &server).expect("the label is free");
    let (hold, held) = oneshot::channel();
    let address = proxy(listener.local_addr(), held).await;
    let peer = client.connect(address, ConnectOptions::new("shop", "app"));
    let peer = peer.await.expect("they are compatible");
    let (redirector, desk) = ActorRef::<Desk>::redirected();
    redirector.set(&peer.lookup(DESK).await.expect("it is there"), 1);

    let read = tokio::spawn({
        let desk = desk.clone();
        async move { desk.ask(1).await }
    });
    let _unanswered = wait_for(old_calls.recv()).await;
    hold.send(()).expect("the proxy runs");
    let moves = async {
        server.shutdown().await.expect("it ends");
        redirector.set(&new, 2);
        let (number, reply) = new_calls.recv().await.expect("the desk runs");
        reply.send(number);
    };
    let crossing = async { desk.ask(2).await };
    let (crossed, ()) = wait_for(async { tokio::join!(biased; crossing, moves) }).await;

    assert_eq!(crossed, Ok(2));
    let read = wait_for(read).await.expect("no panic");
    assert_eq!(read, Err(CallError::NodeDown));
    assert!(new_calls.is_empty(), "a call was handled twice");
}
