//! A stream of numbers that is attached to an actor, in Quorate and in kameo.
//!
//! The next number is always ready. The actor checks each one, and reports the count at the end.

use std::time::Instant;

use futures_util::stream;
use quorate::prelude::*;
use tokio::runtime::Runtime;
use tokio::sync::oneshot;

use crate::WORKERS;
use crate::host::Host;
use crate::turns::Way;

/// The name of each measurement, and its number of threads.
pub const GROUPS: [(&str, usize); 2] = [("attach", WORKERS), ("attach_1_thread", 1)];

/// The state of the actor in both frameworks.
struct Count {
    next: u64,
    done: Option<oneshot::Sender<u64>>,
}

impl Count {
    fn add(&mut self, number: Option<u64>) {
        if let Some(number) = number {
            assert_eq!(number, self.next);
            self.next += 1;
        } else {
            let done = self.done.take().expect("a stream has one end");
            done.send(self.next).expect("the benchmark waits");
        }
    }
}

#[actor]
struct Reader(Count);

#[actor]
impl Reader {
    pub fn number(&mut self, number: Option<u64>) {
        self.0.add(number);
    }
}

/// Opens all ways to attach the numbers for the time of `measure`.
pub fn with_ways(threads: usize, measure: impl FnOnce(&mut [Way<'_>])) {
    let runtime = Runtime::open(threads);
    let system = runtime.block_on(async { System::new("attached") });
    let quorate = |count| {
        timed(&runtime, count, async |state| {
            let spec = ChildSpec::from_fn(move |cx| {
                let attached = cx.attach(stream::iter(0..count), |me: &ActorRef<Reader>, it| {
                    me.number(it)
                });
                attached.map(|_| Reader(state))
            });
            system.spawn(spec).await.expect("the actor starts")
        })
    };
    measure(&mut [
        ("quorate", Box::new(quorate)),
        #[cfg(feature = "peers")]
        (
            "kameo",
            Box::new(|count| {
                timed(&runtime, count, async |state| {
                    in_kameo::attach(state, count)
                })
            }),
        ),
    ]);
    let stopped = runtime.block_on(system.shutdown());
    stopped.expect("the actors stop");
}

/// Returns the time from the start of an actor to the end of its stream.
fn timed<R>(runtime: &Runtime, count: u64, start: impl AsyncFnOnce(Count) -> R) -> Duration {
    runtime.block_on(async {
        let ((done, counted), began) = (oneshot::channel(), Instant::now());
        let done = Some(done);
        let _actor = start(Count { next: 0, done }).await;
        assert_eq!(counted.await, Ok(count), "every item arrives");
        began.elapsed()
    })
}

#[cfg(feature = "peers")]
mod in_kameo {
    use kameo::actor::{ActorRef, Spawn};
    use kameo::message::{Context, Message, StreamMessage};

    use super::{Count, stream};

    #[derive(kameo::Actor)]
    pub(super) struct Reader(Count);

    impl Message<StreamMessage<u64, (), ()>> for Reader {
        type Reply = ();

        async fn handle(&mut self, item: StreamMessage<u64, (), ()>, _: &mut Context<Self, ()>) {
            match item {
                StreamMessage::Started(()) => {}
                StreamMessage::Next(number) => self.0.add(Some(number)),
                StreamMessage::Finished(()) => self.0.add(None),
            }
        }
    }

    pub(super) fn attach(state: Count, count: u64) -> ActorRef<Reader> {
        let mailbox = kameo::mailbox::bounded(crate::QUEUE_MAX);
        let reader = Reader::spawn_with_mailbox(Reader(state), mailbox);
        reader.attach_stream(stream::iter(0..count), (), ());
        reader
    }
}
