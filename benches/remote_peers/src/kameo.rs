//! kameo: a swarm of libp2p at each end, over TCP with Noise and Yamux, so it encrypts.
//!
//! Each message is a stream of its own, and more than 100 at a time fail. So 64 tasks share the
//! casts, and each waits for an acknowledgement.

use std::net::SocketAddr;
use std::time::Duration;

use benches::remote::Transfer;
use futures_util::StreamExt as _;
use kameo::actor::{RemoteActorRef, Spawn as _};
use kameo::message::{Context, Message};
use kameo::remote::{Behaviour, messaging};
use kameo::{Actor, RemoteActor, remote_message};
use libp2p::multiaddr::Protocol;
use libp2p::swarm::SwarmEvent;
use libp2p::{Multiaddr, Swarm, SwarmBuilder, noise, tcp, yamux};
use serde::{Deserialize, Serialize};

use crate::{RETRY_PAUSE, RemoteAccounts, Totals};

const NAME: &str = "accounts";
/// Longer than the other frameworks take for their turns.
const IDLE_TIMEOUT: Duration = Duration::from_hours(1);

#[derive(Clone)]
pub struct Kameo(RemoteActorRef<Accounts>);

#[derive(Actor, RemoteActor, Default)]
struct Accounts(Totals);

#[derive(Serialize, Deserialize)]
struct Post(u64, u64, u64, [u8; 16]);

#[derive(Serialize, Deserialize)]
struct File(#[serde(with = "serde_bytes")] Vec<u8>);

#[derive(Serialize, Deserialize)]
struct Count;

#[remote_message("post")]
impl Message<Post> for Accounts {
    type Reply = u64;

    async fn handle(&mut self, post: Post, _: &mut Context<Self, u64>) -> u64 {
        self.0.post(post.2)
    }
}

#[remote_message("file")]
impl Message<File> for Accounts {
    type Reply = ();

    async fn handle(&mut self, file: File, _: &mut Context<Self, ()>) {
        self.0.file(&file.0);
    }
}

#[remote_message("count")]
impl Message<Count> for Accounts {
    type Reply = u64;

    async fn handle(&mut self, _: Count, _: &mut Context<Self, u64>) -> u64 {
        self.0.count
    }
}

fn swarm() -> Swarm<Behaviour> {
    let tcp = tcp::Config::default();
    let swarm = SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp, noise::Config::new, yamux::Config::default)
        .expect("Noise has its keys")
        .with_behaviour(|key| Behaviour::new(key.public().into(), messaging::Config::default()))
        .expect("the behaviour cannot fail")
        .with_swarm_config(|it| it.with_idle_connection_timeout(IDLE_TIMEOUT))
        .build();
    swarm.behaviour().init_global();
    swarm
}

fn multiaddr(addr: SocketAddr) -> Multiaddr {
    Multiaddr::from(addr.ip()).with(Protocol::Tcp(addr.port()))
}

fn post(id: u64) -> Post {
    let it = Transfer::new(id);
    Post(it.id, it.account, it.amount, it.memo)
}

impl RemoteAccounts for Kameo {
    const NAME: &'static str = "kameo";
    const CASTERS: u64 = 64;

    async fn serve(addr: SocketAddr) {
        let mut swarm = swarm();
        swarm.listen_on(multiaddr(addr)).expect("the port is free");
        tokio::spawn(swarm.for_each(async |_| ()));
        let accounts = Accounts::spawn(Accounts::default());
        accounts.register(NAME).await.expect("the name is free");
    }

    async fn connect(addr: SocketAddr) -> Self {
        while std::net::TcpStream::connect(addr).is_err() {
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        let mut swarm = swarm();
        swarm.dial(multiaddr(addr)).expect("an address of TCP");
        tokio::spawn(async move {
            while let Some(event) = swarm.next().await {
                // The registry asks only peers whose addresses it was told.
                if let SwarmEvent::ConnectionEstablished { peer_id, .. } = event {
                    swarm.add_peer_address(peer_id, multiaddr(addr));
                }
            }
        });
        loop {
            if let Ok(Some(accounts)) = RemoteActorRef::lookup(NAME).await {
                return Self(accounts);
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    async fn cast(&self, id: u64) {
        let post = post(id);
        self.0.tell(&post).send_ack().await.expect("it arrives");
    }

    async fn cast_long(&self, document: Vec<u8>) {
        let file = File(document);
        self.0.tell(&file).send_ack().await.expect("it arrives");
    }

    async fn call(&self, id: u64) {
        self.0.ask(&post(id)).await.expect("the accounts answer");
    }

    async fn count(&self) -> u64 {
        self.0.ask(&Count).await.expect("the accounts answer")
    }
}
