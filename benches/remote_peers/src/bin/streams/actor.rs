//! The stream as the reply of an actor in another system, with all settings at their defaults.

use std::net::{Ipv4Addr, SocketAddr};

use benches::runtime;
use quorate::streams::ReplyStream;
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, Listener};
use tokio::runtime::Runtime;

use crate::{Item, source, time_stream};

static FEED: Name<Feed> = Name::new("feed");

#[actor]
#[derive(Default)]
struct Feed;

#[actor]
impl Feed {
    pub fn items(&mut self, count: u64, text: String, cx: &mut Context<Self>) -> ReplyStream<Item> {
        cx.stream(source(count, text))
    }
}

pub(crate) struct Ends {
    feed: ActorRef<Feed>,
    _systems: [System; 2],
    _listener: Listener,
    near: Runtime,
    _far: Runtime,
}

impl Ends {
    pub(crate) fn open() -> Self {
        let (near, far) = (runtime(1), runtime(1));
        let (far_system, listener) = far.block_on(async {
            let system = System::new("far");
            let feed = system.spawn(Feed::spec().name(FEED)).await;
            feed.expect("the feed starts");
            let listener = Listener::bind(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).await;
            let listener = listener.expect("a port is free");
            listener.serve("far", &system).expect("the label is free");
            (system, listener)
        });
        let (near_system, feed) = near.block_on(async {
            let (system, options) = (System::new("near"), ConnectOptions::new("", "far"));
            let peer = system.connect(listener.local_addr(), options).await;
            let feed = peer.expect("far listens").lookup(FEED).await;
            (system, feed.expect("the feed is there"))
        });
        Self {
            feed,
            _systems: [near_system, far_system],
            _listener: listener,
            near,
            _far: far,
        }
    }

    pub(crate) fn run(&self, count: u64, bytes: usize) -> Duration {
        let feed = self.feed.clone();
        time_stream(&self.near, count, bytes, async move {
            let items = feed.items(count, "x".repeat(bytes)).await;
            items.expect("the feed answers")
        })
    }
}
