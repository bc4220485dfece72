//! [`Receivers`]: the interface through which a courier (the task that delivers an outbox) reaches
//! receivers and runs effects.
//!
//! A *mark* is the highest message number that a receiver has handled from one *life*, which is the
//! random id of an outbox. A *release* lets the mark expire. If a receiver is not running, the
//! courier asks its *holder* instead: the node that has the receiver's lease.

use std::sync::Arc;

use super::{FirstAttempts, Mark, Retries, SendBatch};
use crate::header::WeakHeaderRef;
use crate::header::ref_name::RefName;
use crate::lease::Lease;
use crate::runtime::erased::BoxFuture;
use crate::storage::{BatchFailure, BatchResult, DurableAttempt, StoredState};

/// The services that a system provides to all its couriers.
pub(crate) trait Receivers: Send + Sync {
    /// Returns the ref that this system has registered for the name.
    fn named(&self, name: &RefName) -> Option<Box<dyn DurableReceiver>>;

    fn holder(&self, name: &RefName) -> Option<Arc<dyn MarkHolder>>;

    fn pauses(&self) -> &CourierPauses;

    /// Starts an attempt of the first effects in a batch, or joins their running attempt (F5).
    fn run_effects(&self, job: EffectJob) -> BoxFuture<'static, EffectOutcome>;

    /// Ends the attempt of an effect that is cancelled, unless other effects share it (F13).
    fn drop_attempt(&self, effect: Mark);

    /// Returns whether all attempts of an effect have run under this lease, and have surely changed
    /// nothing. If so, no attempt that is queued begins any more (F16).
    fn take_harmless(&self, effect: Mark, lease: Option<&Lease>) -> bool;

    /// Returns whether an attempt runs for the outbox with this life.
    fn has_attempt(&self, life: u128) -> bool;
}

/// A request to run the oldest effects of one lane (a queue within an outbox).
pub(crate) struct EffectJob {
    pub(crate) batch: Arc<SendBatch>,
    pub(crate) lease: Option<Lease>,
    /// `None` if the actor does not run.
    pub(crate) sender: Option<WeakHeaderRef>,
    /// Delivers items to the sender, if the sender has no name.
    pub(crate) unnamed_sender: Option<Arc<dyn DurableReceiver>>,
    /// The time by the clock of the store, in milliseconds since 1970.
    pub(crate) now: u64,
}

/// The number of the last effect that has ended, with the one answer that all ended effects share;
/// or the failure.
pub(crate) type EffectOutcome = Result<(u64, StoredState), BatchFailure>;

/// The data about pauses that all couriers of a system share, and that outlives each courier.
#[derive(Default)]
pub(crate) struct CourierPauses {
    pub(super) first_attempts: FirstAttempts,
    pub(crate) retries: Retries,
}

/// A ref to an actor of any type, which can deliver durable messages.
pub(crate) trait DurableReceiver: Send + Sync {
    /// Sends all attempts in order. Waits until all are confirmed, or until the first failure.
    fn deliver<'a>(
        &'a self,
        attempts: &'a [DurableAttempt],
        lease: Option<&'a Lease>,
    ) -> BoxFuture<'a, BatchResult>;
}

/// Reaches the nodes that hold the receivers of one name. It must not keep its system alive.
pub trait MarkHolder: Send + Sync {
    /// Returns the number up to which a receiver that has ended had handled the messages of the
    /// queried outbox (D8).
    fn mark<'a>(&'a self, key: &'a str, query: MarkQuery) -> BoxFuture<'a, Option<u64>>;

    /// Asks the holder to carry out a release without starting the receiver (D6).
    fn release<'a>(&'a self, key: &'a str, release: DurableAttempt) -> BoxFuture<'a, Released>;
}

/// The question of a courier to the holder of a receiver that has refused a batch (D8).
#[quorate::message]
#[derive(Clone, Copy, Debug)]
pub struct MarkQuery {
    pub(crate) life: u128,
    /// Set if the batch is a release: the sender will repeat no message up to this number.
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
