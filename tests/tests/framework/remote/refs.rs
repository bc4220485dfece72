//! Refs in messages between nodes: as arguments, in fields and as replies, also to a third node.

use std::net::{Ipv4Addr, SocketAddr};

use quorate::host::{ActorAddress, NodeFinder};
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener, Peer, SESSIONS_MAX};
use quorate::testing::wait_for;

const LOOPBACK: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);
const HUB: Name<Hub> = Name::new("hub");

/// Keeps the texts that it gets.
#[actor]
#[derive(Default)]
struct Inbox {
    texts: Vec<String>,
}

#[actor]
impl Inbox {
    pub fn put(&mut self, text: String) {
        self.texts.push(text);
    }

    pub fn texts(&mut self) -> Vec<String> {
        self.texts.clone()
    }

    pub fn fail(&mut self) {
        panic!("as the test wants");
    }
}

/// A subscription, as a value that travels.
#[message]
struct Subscription {
    topic: String,
    to: Option<ActorRef<Inbox>>,
}

/// Passes refs on.
#[actor]
#[derive(Default)]
struct Hub {
    subscriptions: Vec<Subscription>,
}

#[actor]
impl Hub {
    pub fn subscribe(&mut self, subscription: Subscription) {
        self.subscriptions.push(subscription);
    }

    /// Sends the text to all subscribers of the topic at once, without waiting for anything.
    pub fn publish(&mut self, topic: &str, text: &str) -> Result<u64, String> {
        let of_topic = self.subscriptions.iter().filter(|one| one.topic == topic);
        let mut count = 0;
        for inbox in of_topic.filter_map(|one| one.to.as_ref()) {
            let sent = inbox.put(text.to_owned()).cast();
            sent.map_err(|error| error.to_string())?;
            count += 1;
        }
        Ok(count)
    }

    pub fn subscribers(&mut self) -> Vec<ActorRef<Inbox>> {
        let all = self.subscriptions.iter();
        all.filter_map(|one| one.to.clone()).collect()
    }
}

struct Node {
    system: System,
    listener: Listener,
}

impl Node {
    async fn start(name: &str) -> Self {
        let system = System::new(name);
        let hub = system.spawn(Hub::spec().name(HUB)).await;
        hub.expect("the name is free");
        let listener = Listener::bind_with(LOOPBACK, ListenOptions::cluster("shop")).await;
        let listener = listener.expect("loopback");
        listener.serve("app", &system).expect("the label is free");
        Self { system, listener }
    }

    fn addr(&self) -> SocketAddr {
        self.listener.local_addr()
    }

    async fn inbox(&self) -> ActorRef<Inbox> {
        let inbox = self.system.spawn(Inbox::spec()).await;
        inbox.expect("it starts")
    }
}

fn options() -> ConnectOptions {
    ConnectOptions::new("shop", "app")
}

async fn hub_of(system: &System, node: &Node) -> (Peer, ActorRef<Hub>) {
    let peer = system.connect(node.addr(), options()).await;
    let peer = peer.expect("they are compatible");
    let hub = peer.lookup(HUB).await.expect("it is there");
    (peer, hub)
}

fn subscription(topic: &str, to: &ActorRef<Inbox>) -> Subscription {
    Subscription {
        topic: topic.to_owned(),
        to: Some(to.clone()),
    }
}

/// Waits until the inbox has so many texts.
async fn texts(inbox: &ActorRef<Inbox>, count: usize) -> Vec<String> {
    wait_for(async {
        loop {
            let texts = inbox.texts().await.expect("it runs");
            if texts.len() >= count {
                return texts;
            }
            tokio::task::yield_now().await;
        }
    })
    .await
}

#[tokio::test]
async fn a_node_answers_through_a_ref_to_a_program_that_listens_nowhere() {
    let server = Node::start("server").await;
    let client = System::new("client");
    let (_peer, hub) = hub_of(&client, &server).await;
    let inbox = client.spawn(Inbox::spec()).await.expect("it starts");
    let subscribed = hub.subscribe(subscription("news", &inbox)).await;
    subscribed.expect("the ref is read");
    assert_eq!(hub.publish("news", "hello").await, Ok(Ok(1)));
    assert_eq!(texts(&inbox, 1).await, ["hello"]);
}

#[tokio::test]
async fn a_ref_that_comes_back_is_that_of_the_local_actor() {
    let server = Node::start("server").await;
    let client = System::new("client");
    let (_peer, hub) = hub_of(&client, &server).await;
    let inbox = client.spawn(Inbox::spec()).await.expect("it starts");
    let subscribed = hub.subscribe(subscription("news", &inbox)).await;
    subscribed.expect("the ref is read");
    let subscribers = hub.subscribers().await.expect("the refs are read");
    assert!(subscribers == [inbox], "{subscribers:?}");
    ActorRef::kill(&subscribers[0]);
    assert_eq!(ActorRef::exited(&subscribers[0]).await, ExitReason::Killed);
}

#[tokio::test]
async fn a_ref_stays_good_when_its_actor_restarts_and_is_gone_when_it_ends() {
    let server = Node::start("server").await;
    let other = Node::start("other").await;
    let (_peer, hub) = hub_of(&other.system, &server).await;
    let inbox = other.inbox().await;
    let subscribed = hub.subscribe(subscription("news", &inbox)).await;
    subscribed.expect("the ref is read");
    assert!(inbox.fail().await.is_err());
    assert_eq!(hub.publish("news", "after the restart").await, Ok(Ok(1)));
    assert_eq!(texts(&inbox, 1).await, ["after the restart"]);

    assert!(other.system.terminate(&inbox).await);
    drop(inbox);
    let subscribers = hub.subscribers().await.expect("the refs are read");
    assert_eq!(subscribers[0].texts().await, Err(CallError::Gone));
    assert_eq!(ActorRef::exited(&subscribers[0]).await, ExitReason::Gone);
}

#[tokio::test]
async fn a_ref_works_at_a_third_node_with_its_first_cast() {
    let owner = Node::start("owner").await;
    let (broker, user) = (Node::start("broker").await, Node::start("user").await);
    let addr = owner.addr();
    let find = move |name: std::sync::Arc<str>| async move {
        (&*name == "owner").then(|| (vec![addr], options()))
    };
    user.system.find_nodes_by(NodeFinder::new(find));

    let inbox = owner.inbox().await;
    let (_session, hub) = hub_of(&owner.system, &broker).await;
    let subscribed = hub.subscribe(subscription("news", &inbox)).await;
    subscribed.expect("the ref is read");

    let (_session, hub) = hub_of(&user.system, &broker).await;
    let subscribers = hub.subscribers().await.expect("the refs are read");
    for number in 0..100 {
        let sent = subscribers[0].put(number.to_string()).cast();
        sent.expect("it waits for the session");
    }
    drop(subscribers);
    let expected: Vec<String> = (0..100).map(|number: u32| number.to_string()).collect();
    assert_eq!(texts(&inbox, 100).await, expected);
}

#[tokio::test]
#[ignore = "slow: .ci/run amounts"]
async fn refs_to_ever_more_nodes_open_no_more_sessions_than_allowed() {
    let broker = Node::start("broker").await;
    broker
        .system
        .find_nodes_by(NodeFinder::new(|_| std::future::pending()));
    let client = System::new("client");
    let (_session, hub) = hub_of(&client, &broker).await;
    // Each system counts as a node, and the client has a session already.
    for topic in std::iter::repeat_n("news", SESSIONS_MAX - 1).chain(["last"]) {
        let inbox = System::new("stranger").spawn(Inbox::spec()).await;
        let subscribed = hub.subscribe(subscription(topic, &inbox.expect("it starts")));
        subscribed.await.expect("the ref is read");
    }
    let published = hub.publish("news", "hello").await;
    assert_eq!(published, Ok(Ok(SESSIONS_MAX as u64 - 1)));
    let published = hub.publish("last", "hello").await.expect("the hub runs");
    assert!(published.is_err(), "there is no room for its session");
}

/// A node may leave between its answer with an address and the first call to that address.
#[tokio::test]
async fn a_call_follows_its_actor_when_the_former_node_is_never_reached() {
    let (former, user) = (System::new("former"), System::new("user"));
    user.find_nodes_by(NodeFinder::new(|_| async { None }));
    let address = ActorAddress::of(&former.spawn(Inbox::spec()).await.unwrap());
    let successor = user.spawn(Inbox::spec()).await.unwrap();
    let (redirector, inbox) = ActorRef::<Inbox>::redirected();
    // The session tries to connect only when this task waits, so both calls are in its buffer.
    let direct: ActorRef<Inbox> = address.unwrap().into_ref(&user).unwrap();
    redirector.set(&direct, 1);
    let moving = async {
        assert_eq!(direct.texts().await, Err(CallError::NodeDown));
        redirector.set(&successor, 2);
    };
    let (followed, ()) = tokio::join!(inbox.texts(), moving);
    assert_eq!(followed, Ok(Vec::new()));
}

#[tokio::test]
async fn a_ref_to_a_node_that_cannot_be_reached_fails_and_says_why() {
    let (owner, broker) = (Node::start("owner").await, Node::start("broker").await);
    let inbox = owner.inbox().await;
    let (session, hub) = hub_of(&owner.system, &broker).await;
    let subscribed = hub.subscribe(subscription("news", &inbox)).await;
    subscribed.expect("the ref is read");

    // Without a finder there is no way.
    let user = System::new("user");
    let (_session, hub) = hub_of(&user, &broker).await;
    let subscribers = hub.subscribers().await.expect("the refs are read");
    assert_eq!(subscribers[0].texts().await, Err(CallError::NodeDown));
    assert_eq!(
        ActorRef::exited(&subscribers[0]).await,
        ExitReason::NodeDown
    );

    // With one, the node may have ended.
    let addr = owner.addr();
    user.find_nodes_by(NodeFinder::new(move |_| async move {
        Some((vec![addr], options()))
    }));
    drop(owner.listener);
    session.close();
    let subscribers = hub.subscribers().await.expect("the refs are read");
    assert_eq!(subscribers[0].texts().await, Err(CallError::NodeDown));
}
