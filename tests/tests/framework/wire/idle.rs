//! Sessions that put their pings off while nothing waits in them (W47).

use std::net::{Ipv4Addr, SocketAddr};

use quorate::prelude::*;
use quorate::remote::{ConnectOptions, Heartbeat, ListenOptions, Listener, Peer};
use quorate::testing::wait_for;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;

const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
const ECHO: Name<Echo> = Name::new("echo");
const HEARTBEAT: Heartbeat = Heartbeat {
    ping_after: Duration::from_millis(100),
    dead_after: Duration::from_secs(3),
};
/// Longer than any test runs.
const NEVER: Duration = Duration::from_hours(1);

#[actor]
#[derive(Default)]
struct Echo;

#[actor]
impl Echo {
    pub fn echo(&mut self, number: u64) -> u64 {
        std::hint::black_box(self);
        number
    }
}

/// A node behind a network that can lose all bytes.
struct Server {
    listener: Listener,
    is_cut: watch::Sender<bool>,
}

impl Server {
    async fn start() -> Self {
        let system = System::new("server");
        system.spawn(Echo::spec().name(ECHO)).await.unwrap();
        let listener = Listener::bind_with(LOOPBACK, ListenOptions::cluster("shop")).await;
        let listener = listener.unwrap();
        listener.serve("app", &system).unwrap();
        let is_cut = watch::Sender::default();
        Self { listener, is_cut }
    }

    /// Connects a new system, which gets the arguments of `relax_pings`.
    async fn client(&self, sessions: usize, pause: Duration) -> (Peer, ActorRef<Echo>) {
        let proxy = TcpListener::bind(LOOPBACK).await.unwrap();
        let (address, server) = (proxy.local_addr().unwrap(), self.listener.local_addr());
        let mut is_cut = self.is_cut.subscribe();
        tokio::spawn(async move {
            let (mut client, _) = proxy.accept().await.unwrap();
            let mut server = TcpStream::connect(server).await.unwrap();
            tokio::select! {
                biased;
                _ = is_cut.changed() => {}
                _ = tokio::io::copy_bidirectional(&mut client, &mut server) => {}
            }
            std::future::pending::<()>().await;
        });
        let system = System::new("client");
        system.relax_pings(sessions, pause);
        let options = ConnectOptions::new("shop", "app").heartbeat(HEARTBEAT);
        let peer = system.connect(address, options).await.unwrap();
        let echo = peer.lookup(ECHO).await.unwrap();
        assert_eq!(echo.echo(7).await, Ok(7));
        (peer, echo)
    }
}

#[tokio::test]
async fn an_idle_session_notices_a_silent_peer_from_its_next_message_on() {
    let server = Server::start().await;
    let (calling, called) = server.client(0, NEVER).await;
    let (casting, cast_to) = server.client(0, NEVER).await;
    let (among_few, _) = server.client(1, NEVER).await;
    server.is_cut.send_replace(true);
    wait_for(among_few.closed()).await;
    assert!(calling.is_up() && casting.is_up(), "they have not pinged");

    cast_to.echo(1).cast().unwrap();
    let answer = wait_for(async { called.echo(2).timeout(NEVER).await }).await;
    assert_eq!(answer, Err(CallError::NodeDown));
    wait_for(casting.closed()).await;
}

#[tokio::test]
async fn a_monitor_and_the_end_of_the_pause_notice_a_silent_peer_without_a_message() {
    let server = Server::start().await;
    let (pauses_shortly, _) = server.client(0, Duration::from_secs(1)).await;
    let (_, watched) = server.client(0, NEVER).await;
    // The reply follows the monitor, so nothing is unanswered at the cut.
    let cuts = async {
        assert_eq!(watched.echo(1).await, Ok(1));
        server.is_cut.send_replace(true);
    };
    let both = async { tokio::join!(biased; ActorRef::exited(&watched), cuts) };
    assert_eq!(wait_for(both).await, (ExitReason::NodeDown, ()));
    wait_for(pauses_shortly.closed()).await;
}
