//! One stream between two ends over loopback TCP, with Quorate and with tonic's server streaming.
//!
//! Both send the same type from the same source, and the same code reads and checks the items. Each
//! end has its own runtime with one thread. The time includes the call that opens the stream.

mod actor;
mod grpc;

use std::fmt::Debug;
use std::time::{Duration, Instant};

use benches::turns;
use futures_util::{Stream, StreamExt as _, stream};
use tokio::runtime::Runtime;

/// The name of each measurement, and the bytes of an item's text.
const GROUPS: [(&str, usize); 3] = [
    ("remote_stream_numbers", 0),
    ("remote_stream_16_bytes", 16),
    ("remote_stream_1_kib", 1024),
];

#[quorate::message]
#[derive(Clone, prost::Message)]
struct Item {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(uint64, tag = "2")]
    account: u64,
    #[prost(uint64, tag = "3")]
    amount: u64,
    #[prost(string, tag = "4")]
    text: String,
}

/// Returns a source that always has its next item ready.
fn source(count: u64, text: String) -> impl Stream<Item = Item> {
    stream::iter((0..count).map(move |id| Item {
        id,
        account: id % 1_000,
        amount: id,
        text: text.clone(),
    }))
}

/// Opens a stream in an ordinary task, and returns the time until it has ended.
fn time_stream<S, E: Debug>(
    runtime: &Runtime,
    count: u64,
    bytes: usize,
    open: impl Future<Output = S> + Send + 'static,
) -> Duration
where
    S: Stream<Item = Result<Item, E>> + Send + Unpin,
{
    let reader = runtime.spawn(async move {
        let start = Instant::now();
        let (mut items, mut read) = (open.await, 0);
        while let Some(item) = items.next().await {
            let item = item.expect("the stream is not cut off");
            assert_eq!((item.id, item.text.len()), (read, bytes));
            read += 1;
        }
        assert_eq!(read, count, "every item arrives");
        start.elapsed()
    });
    runtime.block_on(reader).expect("the reader does not panic")
}

fn main() {
    let (quorate, tonic) = (actor::Ends::open(), grpc::Ends::open());
    for (name, bytes) in GROUPS.into_iter().filter(|it| turns::is_chosen(it.0)) {
        turns::compare(
            name,
            &mut [
                ("quorate", Box::new(|count| quorate.run(count, bytes))),
                ("tonic", Box::new(|count| tonic.run(count, bytes))),
            ],
        );
    }
}
