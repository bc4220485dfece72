//! An actor that keeps work open in each way: with pipes, reply ports, sources and channels.

use futures_util::{StreamExt as _, stream};
use quorate::__private::Policy;
use quorate::lifecycle::Shutdown;
use quorate::streams::{ReplyStream, StreamError, StreamSender};
use quorate_regions::prelude::*;
use tokio::time::sleep;

pub(super) static ASSISTANT: Name<Assistant> = Name::new("assistant");
pub(super) static ASSISTANTS: Name<Assistant> = Name::new("assistants");
/// The idle time of a key, which runs out while a move waits for the key's open work.
const IDLE_TIME: Duration = Duration::from_millis(600);

#[actor]
pub(super) struct Assistant {
    node: String,
    #[autosaved]
    payments: u64,
    parked: Vec<ReplyPort<String>>,
    watchers: Vec<StreamSender<u32>>,
}

#[actor]
impl Assistant {
    #[init]
    fn open(node: String, #[autosaved] payments: u64) -> Self {
        Self {
            node,
            payments,
            parked: Vec::new(),
            watchers: Vec::new(),
        }
    }

    pub fn node(&self) -> String {
        self.node.clone()
    }

    pub fn payments(&self) -> u64 {
        self.payments
    }

    /// Saves a payment after this time, and then answers with the name of the node.
    pub fn pay(&mut self, time: Duration, reply: ReplyPort<String>, cx: &mut Context<Self>) {
        cx.pipe_reply(sleep(time), reply, |me, ()| me.paid())
            .expect("the actor has few tasks");
    }

    pub fn paid(&mut self) -> String {
        self.payments += 1;
        self.node.clone()
    }

    /// Asks another actor for its node after this time, in a pipe.
    pub fn consult(
        &mut self,
        other: ActorRef<Assistant>,
        time: Duration,
        reply: ReplyPort<Option<String>>,
        cx: &mut Context<Self>,
    ) {
        let asking = async move {
            sleep(time).await;
            other.node().await.ok()
        };
        cx.pipe_reply(asking, reply, |me, node| me.consulted(node))
            .expect("the actor has few tasks");
    }

    pub fn consulted(&mut self, node: Option<String>) -> Option<String> {
        node
    }

    /// Answers at the next `release`, with the name of the node.
    pub fn park(&mut self, reply: ReplyPort<String>) {
        self.parked.push(reply);
    }

    pub fn release_after(&mut self, time: Duration, cx: &mut Context<Self>) {
        cx.me().release().after(time);
    }

    pub fn release(&mut self) {
        for reply in self.parked.drain(..) {
            reply.send(self.node.clone());
        }
    }

    /// Streams the numbers below `count`, each after a pause.
    pub fn answer(
        &mut self,
        count: u32,
        pause: Duration,
        cx: &mut Context<Self>,
    ) -> ReplyStream<u32> {
        cx.stream(stream::iter(0..count).then(move |it| async move {
            sleep(pause).await;
            it
        }))
    }

    pub fn watch(&mut self, cx: &mut Context<Self>) -> ReplyStream<u32> {
        let (sender, numbers) = cx.channel(256);
        self.watchers.push(sender);
        numbers
    }

    pub fn announce(&mut self, number: u32) {
        self.watchers.retain(|it| it.try_send(number).is_ok());
    }
}

pub(super) fn singleton(node: ClusterBuilder) -> ClusterBuilder {
    let name = super::name_of(&node);
    node.singleton(ASSISTANT, Assistant::spec(name))
}

pub(super) fn keyed(node: ClusterBuilder) -> ClusterBuilder {
    keyed_with(node, Policy::DEFAULT.shutdown)
}

pub(super) fn keyed_with(node: ClusterBuilder, shutdown: Shutdown) -> ClusterBuilder {
    let name = super::name_of(&node);
    node.keyed(ASSISTANTS, move |_| {
        Assistant::spec(name.clone())
            .stop_after_idle(IDLE_TIME)
            .shutdown(shutdown)
    })
}

/// Reads the numbers from 0 on. Returns how many have come, and the error if there was one.
pub(super) async fn count(mut numbers: ReplyStream<u32>) -> (u32, Option<StreamError>) {
    let mut count = 0;
    loop {
        match numbers.next().await.transpose() {
            Ok(Some(number)) => assert_eq!(number, count, "a stream has a gap or a double"),
            end => return (count, end.err()),
        }
        count += 1;
    }
}
