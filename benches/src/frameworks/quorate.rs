//! Quorate: actors as in its README, under the root supervisor, with replies and deadlines.

use quorate::prelude::*;
use quorate::sending::InlinePolicy;
use tokio::runtime::Runtime;

use crate::QUEUE_MAX;
use crate::framework::{self, Framework};
use crate::host::Host;
use crate::tally::{Progress, Tally};

/// A system on a tokio runtime.
#[derive(Clone)]
pub struct Quorate(System);

impl Quorate {
    /// Starts a system that does not measure its handlers, so that the number of instructions does
    /// not depend on the speed of the machine.
    pub fn open_unmeasured(host: &Runtime) -> Self {
        let _entered = host.enter();
        Self(
            System::builder("bench")
                .inline_calls(InlinePolicy::Always)
                .start(),
        )
    }
}

/// Counts messages.
#[actor(restart = temporary)]
pub struct Counter {
    tally: Tally,
}

#[actor]
impl Counter {
    #[init]
    fn start(progress: Progress) -> Self {
        Self {
            tally: Tally::new(progress),
        }
    }

    /// Adds `n` and returns the total.
    pub fn add(&mut self, n: u64) -> u64 {
        self.tally.add(n)
    }

    /// As `add`, in an async handler that never waits.
    pub async fn add_async(&mut self, n: u64) -> u64 {
        self.tally.add(std::future::ready(n).await)
    }

    /// Announces this many messages, and returns the count so far.
    pub fn expect(&mut self, messages: u64) -> u64 {
        self.tally.expect(messages)
    }

    /// Returns the number of messages so far.
    pub fn count(&mut self) -> u64 {
        self.tally.count()
    }
}

/// Passes tokens on.
#[actor]
pub struct Node {
    tally: Tally,
    next: Option<ActorRef<Node>>,
}

#[actor(local)]
impl Node {
    #[init]
    fn start(progress: Progress) -> Self {
        Self {
            tally: Tally::new(progress),
            next: None,
        }
    }

    /// Sets the next actor of the ring.
    pub fn link(&mut self, next: ActorRef<Node>) {
        self.next = Some(next);
    }

    /// Passes a token on, unless no hops are left.
    pub fn pass(&mut self, hops: u64) {
        self.tally.add(hops);
        match &self.next {
            Some(next) if hops > 0 => next
                .pass(hops - 1)
                .cast()
                .expect("there are fewer tokens than room"),
            _ => self.tally.progress().finish(),
        }
    }

    /// Returns how often the actor has had a token.
    pub fn count(&mut self) -> u64 {
        self.tally.count()
    }
}

impl Framework for Quorate {
    const NAME: &'static str = "quorate";

    type Host = Runtime;
    type Counter = ActorRef<Counter>;
    type Node = ActorRef<Node>;

    fn open(host: &Runtime) -> Self {
        let _entered = host.enter();
        Self(System::new("bench"))
    }

    async fn counter(&self, _seat: usize, progress: Progress) -> ActorRef<Counter> {
        let spec = Counter::spec(progress).mailbox(QUEUE_MAX);
        self.0.spawn(spec).await.expect("a counter starts")
    }

    async fn node(&self, _seat: usize, progress: Progress) -> ActorRef<Node> {
        let spec = Node::spec(progress).mailbox(QUEUE_MAX);
        self.0.spawn(spec).await.expect("a node starts")
    }

    async fn start_and_stop(&self, progress: Progress) {
        let counter = self.counter(0, progress).await;
        ActorRef::stop(&counter);
        ActorRef::gone(&counter).await;
    }

    fn close(self, host: &Runtime) {
        Host::block_on(host, self.0.shutdown()).expect("all actors stop");
    }
}

impl framework::Counter for ActorRef<Counter> {
    async fn cast(&self, n: u64) {
        let sent = self.add(n).cast_when_room().await;
        sent.expect("the counter lives and makes room");
    }

    async fn call(&self, n: u64) -> u64 {
        self.add(n).await.expect("the counter answers")
    }

    async fn call_async(&self, n: u64) -> u64 {
        self.add_async(n).await.expect("the counter answers")
    }

    async fn announce(&self, messages: u64) -> u64 {
        self.expect(messages).await.expect("the counter answers")
    }

    async fn counted(&self) -> u64 {
        self.count().await.expect("the counter answers")
    }
}

impl framework::Node for ActorRef<Node> {
    async fn link_to(&self, next: Self) {
        self.link(next).await.expect("the node answers");
    }

    async fn pass_on(&self, hops: u64) {
        self.pass(hops)
            .cast()
            .expect("there are fewer tokens than room");
    }

    async fn counted(&self) -> u64 {
        self.count().await.expect("the node answers")
    }
}
