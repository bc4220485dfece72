//! Delayed casts: each is a tokio task that sleeps and then casts.

use std::time::Duration;

use tokio::task::AbortHandle;

use crate::actor::Actor;
use crate::actor::raw_ref::RawRef;
use crate::actor::request::Method;
use crate::header::current;
use crate::metrics;
use crate::runtime::log_limiter::LogLimiter;

/// A cast that is sent after a delay, from [`Request::after`](crate::Request::after). Dropping this
/// does not cancel the cast.
#[derive(Clone, Debug)]
pub struct Delayed {
    task: AbortHandle,
}

impl Delayed {
    /// Cancels the cast. False when it had been sent before.
    #[allow(clippy::must_use_candidate)]
    pub fn cancel(&self) -> bool {
        let sent = self.task.is_finished();
        self.task.abort();
        !sent
    }
}

/// Casts after a delay. Casts nothing when the actor that asks for it has ended by then, or its
/// lease has expired.
pub(super) fn cast_after<M: Method>(to: RawRef<M::Actor>, method: M, delay: Duration) -> Delayed {
    static LIMITER: LogLimiter = LogLimiter::new();
    let sender = current::get();
    let deliver = async move {
        tokio::time::sleep(delay).await;
        let cast = async { to.cast(method) };
        let sent = match sender {
            Some(sender) if !sender.may_act() => return report_sender_ended::<M>(),
            Some(sender) => sender.scope(cast).await,
            None => cast.await,
        };
        if let Err(error) = sent {
            let (actor, method) = (<M::Actor as Actor>::NAME, M::NAME);
            metrics::lost(actor, "delayed");
            if let Some(last_10s) = LIMITER.count() {
                tracing::warn!(target: "quorate::dead_letter", last_10s, actor, method, %error, "a delayed cast was not sent");
            }
        }
    };
    Delayed {
        task: tokio::spawn(deliver).abort_handle(),
    }
}

fn report_sender_ended<M: Method>() {
    let (actor, method) = (<M::Actor as Actor>::NAME, M::NAME);
    metrics::lost(actor, "sender_ended");
    tracing::debug!(
        target: "quorate::dead_letter", actor, method,
        "a delayed cast is lost: the actor that planned it has ended, or has lost its lease"
    );
}
