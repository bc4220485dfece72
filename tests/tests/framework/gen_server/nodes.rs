//! Cases that involve another node, between two systems over a socket.

use std::net::{Ipv4Addr, SocketAddr};

use quorate::lifecycle::ExitError;
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener, LookupError, Peer};
use quorate::testing::wait_for;

/// Actor on the other node.
#[actor(restart = temporary)]
#[derive(Default)]
struct Far;

#[actor]
impl Far {
    pub fn started_p(&mut self) -> bool {
        true
    }

    pub fn crash(&mut self) -> bool {
        panic!("boom")
    }
}

/// Tries to link to an actor on the other node.
#[actor]
#[derive(Default)]
struct Near;

#[actor(local)]
impl Near {
    pub fn link(&mut self, far: ActorRef<Far>, cx: &mut Context<Self>) -> Result<(), LinkError> {
        cx.link(&far)
    }
}

static HUBBA: Name<Far> = Name::new("hubba");
const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

/// Node with a server named `hubba`, and a second node that is connected to it.
struct Nodes {
    there: System,
    here: System,
    peer: Peer,
    /// Keeps the node `there` open for connections.
    listener: Listener,
}

async fn nodes() -> (Nodes, ActorRef<Far>) {
    let there = System::new("there");
    there.spawn(Far::spec().name(HUBBA)).await.unwrap();
    let listener = Listener::bind_with(LOOPBACK, ListenOptions::cluster("shop"))
        .await
        .unwrap();
    listener.serve("app", &there).unwrap();
    let here = System::new("here");
    let options = ConnectOptions::new("shop", "app");
    let peer = here.connect(listener.local_addr(), options).await.unwrap();
    let hubba = peer.lookup(HUBBA).await.unwrap();
    let nodes = Nodes {
        there,
        here,
        peer,
        listener,
    };
    (nodes, hubba)
}

/// Shuts the node `there` down. Returns the other one.
async fn node_down(nodes: Nodes) -> System {
    drop(nodes.listener);
    nodes.there.shutdown().await.unwrap();
    wait_for(nodes.peer.closed()).await;
    nodes.here
}

/// A server is stopped by its own node only. Its refs then return `Gone`, and `NodeDown` after the
/// node has stopped.
#[tokio::test]
async fn stop8() {
    let (nodes, far) = nodes().await;
    ActorRef::stop(&far);
    assert_eq!(
        ActorRef::exit(&far, ExitReason::Shutdown),
        Err(ExitError::Remote)
    );
    assert_eq!(
        wait_for(far.started_p()).await,
        Ok(true),
        "an actor of another node cannot be stopped from here"
    );
    let own = nodes.there.whereis(HUBBA).unwrap();
    ActorRef::stop(&own);
    ActorRef::gone(&own).await;
    assert_eq!(
        wait_for(far.started_p()).await,
        Err(CallError::Gone),
        "no process"
    );
    let _here = node_down(nodes).await;
    assert_eq!(wait_for(far.started_p()).await, Err(CallError::NodeDown));
}

/// A stopped server can no longer be looked up from another node.
#[tokio::test]
async fn stop9() {
    let (nodes, _) = nodes().await;
    let own = nodes.there.whereis(HUBBA).unwrap();
    ActorRef::stop(&own);
    ActorRef::gone(&own).await;
    assert_eq!(nodes.there.whereis(HUBBA), None);
    assert!(matches!(
        wait_for(nodes.peer.lookup(HUBBA)).await,
        Err(LookupError::NotFound { .. })
    ));
}

/// A cast to a node that is down returns at once.
#[tokio::test]
async fn cast_fast() {
    let (nodes, far) = nodes().await;
    let _here = node_down(nodes).await;
    // `cast` is not async, so it cannot block.
    let cast = far.started_p().cast();
    assert!(matches!(
        cast,
        Err(CastError::NodeDown(FarMessage::StartedP))
    ));
}

/// A call to an ended server of a running node returns `Gone`.
#[tokio::test]
async fn call_remote1() {
    let (nodes, far) = nodes().await;
    assert_eq!(wait_for(far.started_p()).await, Ok(true));
    let own = nodes.there.whereis(HUBBA).unwrap();
    ActorRef::exit(&own, ExitReason::error("boom")).unwrap();
    ActorRef::gone(&own).await;
    assert_eq!(wait_for(far.started_p()).await, Err(CallError::Gone));
}

/// A panic on another node reaches the caller.
#[tokio::test]
async fn call_remote2() {
    let (_nodes, far) = nodes().await;
    let crashed = wait_for(far.crash()).await;
    assert!(
        matches!(crashed, Err(CallError::Exited(ExitReason::Panic { message, .. })) if &*message == "boom")
    );
}

/// A call to a node that is down returns `NodeDown`.
#[tokio::test]
async fn call_remote3() {
    let (nodes, far) = nodes().await;
    let _here = node_down(nodes).await;
    assert_eq!(wait_for(far.started_p()).await, Err(CallError::NodeDown));
}

#[tokio::test]
async fn monitors_on_other_nodes_receive_the_exit_reason() {
    let (nodes, far) = nodes().await;
    let own = nodes.there.whereis(HUBBA).unwrap();
    let exited = {
        let far = far.clone();
        tokio::spawn(async move { ActorRef::exited(&far).await })
    };
    tokio::task::yield_now().await;
    assert_eq!(
        wait_for(far.started_p()).await,
        Ok(true),
        "the monitor was set before"
    );
    ActorRef::exit(&own, ExitReason::shutdown_with("enough")).unwrap();
    assert_eq!(
        wait_for(exited).await.unwrap(),
        ExitReason::shutdown_with("enough")
    );
}

#[tokio::test]
async fn an_actor_of_another_node_cannot_be_linked() {
    let (nodes, far) = nodes().await;
    let near = nodes.here.spawn(Near::spec()).await.unwrap();
    assert_eq!(near.link(far).await, Ok(Err(LinkError::Remote)));
}
