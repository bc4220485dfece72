//! The actor of these tests.

use std::sync::atomic::{AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

use futures_util::{StreamExt as _, stream};
use quorate::durable::Table;
use quorate::prelude::*;
use quorate::streams::{Events, Position, ReplyStream, StreamSender};
use tests::scripted_store::ScriptedStore;
use tokio::sync::watch;
use tokio::time::sleep;

static LINES: Table<u64, u64> = Table::new("lines");

/// The things that the room and its test share.
#[derive(Default)]
pub(super) struct Outside {
    pub(super) store: ScriptedStore,
    /// Each source of blocks has a receiver.
    pub(super) sources: watch::Sender<()>,
    pub(super) blocks: AtomicU64,
    pub(super) pages: AtomicU64,
    pub(super) paid: AtomicU64,
    pub(super) hook_time: Mutex<Duration>,
}

#[message]
#[derive(Debug, PartialEq)]
pub(super) enum Mood {
    Bored,
    Glad { why: Option<String> },
}

#[actor(stop_after_idle = "60s")]
pub(super) struct Room {
    #[autosaved]
    count: u64,
    outside: Arc<Outside>,
    watchers: Vec<StreamSender<u64>>,
    parked: Option<ReplyPort<u64>>,
}

#[actor(name = "chat::Room")]
impl Room {
    #[init]
    pub(super) fn open(#[autosaved] count: u64, outside: Arc<Outside>) -> Self {
        Self {
            count,
            outside,
            watchers: Vec::new(),
            parked: None,
        }
    }

    /// Yields each number after so many seconds, and panics at 13.
    pub(super) fn slowly(&mut self, numbers: Vec<u64>, cx: &mut Context<Self>) -> ReplyStream<u64> {
        cx.stream(stream::iter(numbers).then(wait))
    }

    /// Yields blocks of these sizes, filled with their index, and is silent then.
    pub(super) fn blocks(
        &mut self,
        sizes: Vec<u32>,
        cx: &mut Context<Self>,
    ) -> ReplyStream<Vec<u8>> {
        let (outside, alive) = (self.outside.clone(), self.outside.sources.subscribe());
        cx.stream(
            stream::iter(sizes)
                .chain(stream::pending())
                .map(move |size| {
                    let _ = &alive;
                    vec![outside.blocks.fetch_add(1, SeqCst) as u8; size as usize]
                }),
        )
    }

    pub(super) fn moods(&mut self, cx: &mut Context<Self>) -> ReplyStream<Mood> {
        cx.stream(stream::iter([Mood::Glad { why: None }, Mood::Bored]))
    }

    /// Returns a source that ends when the room drops its watchers.
    pub(super) fn relay(&mut self, cx: &mut Context<Self>) -> ReplyStream<u64> {
        let watched = self.watch(cx);
        cx.stream(watched.filter_map(async |it| it.ok()))
    }

    pub(super) fn pass(&mut self, stream: ReplyStream<u64>) -> ReplyStream<u64> {
        stream
    }

    pub(super) fn watch(&mut self, cx: &mut Context<Self>) -> ReplyStream<u64> {
        let (sender, stream) = cx.channel(2);
        self.watchers.push(sender);
        stream
    }

    /// Saves a line, and tells the watchers.
    pub(super) fn say(&mut self, line: u64, cx: &mut Context<Self>) {
        self.count += 1;
        self.watchers.retain(|it| it.try_send(line).is_ok());
        cx.put(LINES, &self.count, &line).stage();
    }

    pub(super) async fn say_all(
        &mut self,
        lines: Vec<u64>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        let keys = self.count + 1..;
        self.count += lines.len() as u64;
        let save = cx.save(&self.count);
        keys.zip(lines)
            .fold(save, |save, (key, line)| save.put(LINES, &key, &line))
            .await
    }

    /// Sends more items than fit to the last watcher, and finishes its stream.
    pub(super) async fn recite(&mut self, cx: &mut Context<Self>) {
        cx.save(&self.count).await.unwrap();
        let watcher = self.watchers.pop().unwrap();
        for number in 0..5 {
            watcher.send(number).await.unwrap();
        }
        watcher.finish();
    }

    pub(super) async fn lines(
        &mut self,
        user: String,
        after: Position,
        cx: &mut Context<Self>,
    ) -> Events<u64> {
        self.outside.pages.fetch_add(1, SeqCst);
        match &*user {
            "eve" => return Events::refused("no member"),
            "panics" => panic!("a bad argument"),
            "fails" => cx.fail("a bad argument"),
            _ => {}
        }
        cx.events(LINES, after, self.count).await
    }

    /// Saves a line whose value the same write corrects.
    pub(super) async fn correct(&mut self, cx: &mut Context<Self>) {
        self.count += 1;
        let saving = cx.put(LINES, &self.count, &0);
        saving.put(LINES, &self.count, &self.count).await.unwrap();
    }

    /// Removes one line, or forgets everything.
    pub(super) async fn erase(&mut self, line: Option<u64>, cx: &mut Context<Self>) {
        if let Some(line) = line {
            return cx.remove(LINES, &line).await.unwrap();
        }
        self.count = 0;
        cx.forget().await.unwrap();
    }

    pub(super) fn pay(&mut self, seconds: u64, reply: ReplyPort<u64>, cx: &mut Context<Self>) {
        cx.pipe_reply(wait(seconds), reply, |me, amount| me.paid(amount))
            .unwrap();
    }

    pub(super) fn paid(&mut self, amount: u64) -> u64 {
        if let Some(parked) = self.parked.take() {
            parked.send(amount);
        }
        self.outside.paid.fetch_add(amount, SeqCst) + amount
    }

    /// Answers at the next payment.
    pub(super) fn park(&mut self, reply: ReplyPort<u64>) {
        self.parked = Some(reply);
    }

    pub(super) async fn stall(&mut self, seconds: u64) {
        wait(seconds).await;
    }

    #[stopped]
    async fn stopped(&mut self) {
        self.watchers.clear();
        let time = *self.outside.hook_time.lock().unwrap();
        sleep(time).await;
    }
}

async fn wait(seconds: u64) -> u64 {
    assert_ne!(seconds, 13, "an unlucky number");
    if seconds > 0 {
        sleep(Duration::from_secs(seconds)).await;
    }
    seconds
}
