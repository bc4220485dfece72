//! [`Receivers`]: the ways of a courier to a receiver, and to the holder of one that may not run.

use std::sync::Arc;

use super::{FirstAttempts, Mark, Retries, SendBatch};
use crate::header::WeakHeaderRef;
use crate::header::ref_name::RefName;
use crate::lease::Lease;
use crate::runtime::erased::BoxFuture;
use crate::storage::{BatchFailure, BatchResult, DurableAttempt, StoredState};

/// The surroundings of all couriers of one system.
pub(crate) trait Receivers: Send + Sync {
    /// Returns the system's own ref of a name.
    fn named(&self, name: &RefName) -> Option<Box<dyn DurableReceiver>>;

    fn holder(&self, name: &RefName) -> Option<Arc<dyn MarkHolder>>;

    fn pauses(&self) -> &CourierPauses;

    /// Makes an attempt of the first effects in a batch, or waits for one that has begun (F5).
    fn run_effects(&self, job: EffectJob) -> BoxFuture<'static, EffectOutcome>;

    /// Ends the attempt of an effect that is cancelled, unless other effects share it (F13).
    fn drop_attempt(&self, effect: Mark);

    /// Returns whether an attempt runs for the outbox with this life.
    fn has_attempt(&self, life: u128) -> bool;
}

/// The oldest effects of one lane.
pub(crate) struct EffectJob {
    pub(crate) batch: Arc<SendBatch>,
    pub(crate) lease: Option<Lease>,
    /// `None` if the actor does not run.
    pub(crate) sender: Option<WeakHeaderRef>,
    /// The way to that actor, if it has no name.
    pub(crate) unnamed_sender: Option<Arc<dyn DurableReceiver>>,
    /// The time by the clock of the store, in milliseconds since 1970.
    pub(crate) now: u64,
}

/// The number of the last effect that has ended, with the answer of all; or else the failure.
pub(crate) type EffectOutcome = Result<(u64, StoredState), BatchFailure>;

/// The knowledge about pauses that outlives each courier of a system.
#[derive(Default)]
pub(crate) struct CourierPauses {
    pub(super) first_attempts: FirstAttempts,
    pub(crate) retries: Retries,
}

/// A ref of any type.
pub(crate) trait DurableReceiver: Send + Sync {
    /// Sends all attempts in their order, and waits until the first of them fails.
    fn deliver<'a>(
        &'a self,
        attempts: &'a [DurableAttempt],
        lease: Option<&'a Lease>,
    ) -> BoxFuture<'a, BatchResult>;
}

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
