//! A stream within a process, beside a tokio channel of the same capacity.
//!
//! One task sends numbers as fast as it can, and another one reads and checks them.

use std::time::Instant;

use futures_util::stream;
use quorate::prelude::*;
use quorate::streams::ReplyStream;
use tokio::runtime::Runtime;
use tokio::sync::mpsc;

use crate::WORKERS;
use crate::host::Host;
use crate::turns::Way;

/// The name of each measurement, and its number of threads.
pub const GROUPS: [(&str, usize); 2] = [("stream", WORKERS), ("stream_1_thread", 1)];

/// The capacity of the channels, which is that of `cx.stream`.
const CAPACITY: usize = 64;

#[actor]
#[derive(Default)]
struct Numbers;

#[actor]
impl Numbers {
    pub fn by_source(&mut self, count: u64, cx: &mut Context<Self>) -> ReplyStream<u64> {
        cx.stream(stream::iter(0..count))
    }

    pub fn by_sender(&mut self, count: u64, cx: &mut Context<Self>) -> ReplyStream<u64> {
        let (sender, numbers) = cx.channel(CAPACITY);
        let spawned = cx.spawn(async move {
            for number in 0..count {
                sender.send(number).await.expect("the reader stays");
            }
            sender.finish();
        });
        spawned.expect("the actor has few tasks");
        numbers
    }
}

/// Opens all ways to send the numbers for the time of `measure`.
pub fn with_ways(threads: usize, measure: impl FnOnce(&mut [Way<'_>])) {
    let runtime = Runtime::open(threads);
    let system = runtime.block_on(async { System::new("streams") });
    let actor = runtime.block_on(async { system.spawn(Numbers::spec()).await });
    let actor = actor.expect("the actor starts");
    let source = |count| {
        let actor = actor.clone();
        let reader = async move { read(actor.by_source(count).await).await };
        timed(&runtime, count, reader)
    };
    let sender = |count| {
        let actor = actor.clone();
        let reader = async move { read(actor.by_sender(count).await).await };
        timed(&runtime, count, reader)
    };
    let channel = |count| timed(&runtime, count, read_channel(count));
    measure(&mut [
        ("quorate", Box::new(source)),
        ("quorate_channel", Box::new(sender)),
        ("tokio_mpsc", Box::new(channel)),
    ]);
    runtime
        .block_on(system.shutdown())
        .expect("the actor stops");
}

/// Runs a reader, which returns the number of its items, as an ordinary task.
fn timed(
    runtime: &Runtime,
    count: u64,
    reader: impl Future<Output = u64> + Send + 'static,
) -> Duration {
    let task = runtime.spawn(async move {
        let start = Instant::now();
        assert_eq!(reader.await, count, "every item arrives");
        start.elapsed()
    });
    runtime.block_on(task).expect("the reader does not panic")
}

async fn read(reply: Result<ReplyStream<u64>, CallError>) -> u64 {
    let (mut numbers, mut read) = (reply.expect("the actor answers"), 0);
    while let Some(number) = numbers.next().await {
        assert_eq!(number.expect("the stream is not cut off"), read);
        read += 1;
    }
    read
}

async fn read_channel(count: u64) -> u64 {
    let (sender, mut numbers) = mpsc::channel(CAPACITY);
    tokio::spawn(async move {
        for number in 0..count {
            sender.send(number).await.expect("the reader stays");
        }
    });
    let mut read = 0;
    while let Some(number) = numbers.recv().await {
        assert_eq!(number, read);
        read += 1;
    }
    read
}
