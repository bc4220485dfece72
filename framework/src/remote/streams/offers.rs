//! [`Offers`]: the streams that have left in a message, until a reader claims them (S5).

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::task::AbortHandle;

use crate::actor::request::node_link::Encode;
use crate::actor::stream::{Channel, NextItem, Producer};
use crate::message::codec::{Codec, Coded};
use crate::message::schema::OwnSchema;
use crate::message::{Encodable, encode};
use crate::runtime::erased::erased;
use crate::runtime::lock::Mutex;

/// The time after which a stream without a reader is cancelled. Its message may be lost.
const CLAIM_TIMEOUT: Duration = Duration::from_secs(30);

/// The most streams of one node that wait for their readers.
const OFFERS_MAX: usize = 1 << 18;

/// A stream, and the task that withdraws it.
type Offer = (Arc<dyn OfferedStream>, AbortHandle);

/// The offers of one node, by their random numbers.
#[derive(Default)]
pub(in crate::remote) struct Offers(Mutex<BTreeMap<u64, Offer>>);

/// A channel of any type that can travel.
pub(super) trait OfferedStream: Any + Send + Sync {
    fn claim(&self) -> bool;
    fn cancel(&self);
    fn producer(&self) -> &Producer;
    fn method(&self) -> &'static str;
    fn schema(&self) -> &'static OwnSchema;

    /// Gives the encoders of waiting items to `write` until that returns false, and counts them.
    fn poll_write(
        &self,
        task: &mut Context<'_>,
        write: &mut dyn FnMut(Encode<'_>) -> bool,
    ) -> Poll<NextItem<usize>>;
}

impl Offers {
    /// Offers a stream, unless it is offered already. Returns false if there is no room.
    pub(super) fn add(&self, number: u64, stream: Arc<dyn OfferedStream>) -> bool {
        let mut offers = self.0.lock();
        if offers.len() >= OFFERS_MAX {
            return offers.contains_key(&number);
        }
        offers.entry(number).or_insert_with(|| {
            let system = stream.producer().system.clone();
            let timer = stream.producer().system.runtime().spawn(erased(async move {
                tokio::time::sleep(CLAIM_TIMEOUT).await;
                system.nodes().offers.withdraw(number);
            }));
            (stream, timer.abort_handle())
        });
        true
    }

    pub(super) fn get(&self, number: u64) -> Option<Arc<dyn OfferedStream>> {
        self.0
            .lock()
            .get(&number)
            .map(|(stream, _)| Arc::clone(stream))
    }

    /// Returns the stream if it has no other reader.
    pub(super) fn claim(&self, number: u64) -> Option<Arc<dyn OfferedStream>> {
        let (stream, timer) = self.0.lock().remove(&number)?;
        timer.abort();
        stream.claim().then_some(stream)
    }

    /// Cancels a stream, unless it has a reader.
    pub(super) fn withdraw(&self, number: u64) {
        if let Some(stream) = self.claim(number) {
            stream.cancel();
        }
    }
}

impl<T: Encodable> OfferedStream for Channel<T> {
    fn claim(&self) -> bool {
        self.claim()
    }

    fn cancel(&self) {
        self.cancel();
    }

    fn producer(&self) -> &Producer {
        &self.producer
    }

    fn method(&self) -> &'static str {
        self.method
    }

    fn schema(&self) -> &'static OwnSchema {
        T::Codec::SCHEMA.own()
    }

    fn poll_write(
        &self,
        task: &mut Context<'_>,
        write: &mut dyn FnMut(Encode<'_>) -> bool,
    ) -> Poll<NextItem<usize>> {
        self.poll_many(task, |item| {
            write(&mut |buf| encode(&Coded::<T, T::Codec>::new(item), buf))
        })
    }
}
