//! [`MarkHolder`]: answers couriers for the keys of one name, whether their actors run or not.

use super::BatchFault;
use crate::actor::Actor;
use crate::actor::actor_ref::ActorRef;
use crate::actor::once::{DurableAttempt, DurableReceiver};
use crate::actor::recipient::BoxFuture;

/// The way to the nodes that hold the receivers of one name. It must not keep its system alive.
pub trait MarkHolder: Send + Sync {
    /// Returns the number up to which a receiver that has ended has handled a life (D8).
    fn mark<'a>(&'a self, key: &'a str, query: MarkQuery) -> BoxFuture<'a, Option<u64>>;

    /// Has a release carried out without starting its receiver (D6).
    fn release<'a>(&'a self, key: &'a str, release: DurableAttempt) -> BoxFuture<'a, Released>;
}

/// The question of a courier to the holder of a receiver that has refused a batch (D8).
#[quorate::message]
#[derive(Clone, Copy, Debug)]
pub struct MarkQuery {
    pub(crate) life: u128,
    /// The number up to which the life repeats no message, if the batch is a release.
    pub(crate) released: Option<u64>,
}

/// The answer of a holder to a release.
#[quorate::message]
#[derive(Clone, Copy, Debug)]
pub enum Released {
    /// The mark is released, or there is none.
    Done,
    /// The receiver or its store does not take the release.
    Refused,
    /// The receiver is busy, ends, or is out of reach.
    Later,
    /// The courier must send the release to the receiver itself.
    AskReceiver,
}

impl DurableAttempt {
    /// Returns the question that stands for this release.
    pub fn query(&self) -> MarkQuery {
        MarkQuery {
            life: self.life,
            released: Some(self.number),
        }
    }

    /// Sends this release to an instance.
    pub fn release_at<A: Actor>(self, receiver: &ActorRef<A>) -> BoxFuture<'_, Released> {
        self.release_at_any(ActorRef::raw(receiver))
    }

    fn release_at_any(self, receiver: &dyn DurableReceiver) -> BoxFuture<'_, Released> {
        Box::pin(async move {
            match receiver.deliver(&[self], None).await.1.map(|it| it.fault) {
                None => Released::Done,
                Some(BatchFault::Refusal) => Released::Refused,
                Some(_) => Released::Later,
            }
        })
    }
}
