//! Forwarding a call: another actor answers a reply port that this one holds.
//!
//! The forwarding actor does not wait, so the call is sent like a cast. It leaves at once, unless
//! earlier casts are still held back by the actor's gate or by a redirected ref, in which case it
//! queues behind them. A separate task waits for the reply.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};

use tokio::runtime::Handle;
use tokio::task::coop::unconstrained;
use tokio::time::Instant;

use super::delayed::lane::LanePlace;
use super::queued::Queued;
use super::{CallError, Failure, Method, Request, call};
use crate::actor::Actor;
use crate::actor::outputs::{self, Permission};
use crate::actor::refs::raw_ref::{RawRef, To};
use crate::actor::request::reply::{Port, ReplyPort};
use crate::header::{current, panics};
use crate::runtime::erased::{BoxFuture, erased};
use crate::runtime::log_limiter::log_limited;

impl<M: Method> Request<'_, M> {
    /// Makes this call for the caller that waits at `reply`, and sends the reply there.
    ///
    /// The call has the deadline of that caller. If it fails, the caller gets
    /// [`CallError::NoReply`](crate::CallError::NoReply), and the error is an event (target
    /// `quorate::forward`). If its change can never be saved, the caller gets
    /// [`SaveError::Incomplete`](crate::durable::SaveError::Incomplete) instead, because the turn
    /// that has forwarded it stays. For the port of a cast, the message is cast.
    ///
    /// The actor that forwards does not wait, and the call keeps its order among that actor's other
    /// messages. The call enters the mailbox at once, even in a full mailbox, unless 16,384
    /// messages wait for room there.
    ///
    /// # Panics
    /// Outside of a tokio runtime.
    ///
    /// # Examples
    /// ```
    /// use quorate::prelude::*;
    ///
    /// #[actor]
    /// #[derive(Default)]
    /// pub struct Worker;
    ///
    /// #[actor]
    /// impl Worker {
    ///     pub fn square(&mut self, n: u64) -> u64 {
    ///         n * n
    ///     }
    /// }
    ///
    /// #[actor]
    /// pub struct Front {
    ///     worker: ActorRef<Worker>,
    /// }
    ///
    /// #[actor]
    /// impl Front {
    ///     #[init]
    ///     fn new(worker: ActorRef<Worker>) -> Self {
    ///         Self { worker }
    ///     }
    ///
    ///     pub fn square(&mut self, n: u64, reply: ReplyPort<u64>) {
    ///         self.worker.square(n).forward(reply);
    ///     }
    /// }
    /// ```
    pub fn forward(self, reply: ReplyPort<M::Reply>) {
        let Some(deadline) = Port::deadline(&reply) else {
            if let Err(error) = self.cast() {
                failed(<M::Actor as Actor>::NAME, M::NAME, &error);
            }
            return;
        };
        if reply.is_of_earlier_turn() {
            outputs::note_lasting_part();
        }
        let to = self.to;
        let prepare = |permission| self.into_forwarded(reply, deadline, permission);
        outputs::forward::<M, _>(to, prepare, Sending::send);
    }

    fn into_forwarded(
        self,
        mut reply: ReplyPort<M::Reply>,
        deadline: Instant,
        permission: Permission,
    ) -> Sending {
        let to = self
            .to
            .pinned_for_caller()
            .unwrap_or_else(|| self.to.clone());
        let method = self.method;
        let progress = Arc::new(Progress::default());
        let shared = Arc::clone(&progress);
        let call = async move {
            if let Err(error) = permission.wait().await {
                return reply.answer_failure(Failure::Lost(error));
            }
            let timeout = deadline.saturating_duration_since(Instant::now());
            let mut call = Queued::forwarded(&to, method, timeout);
            let result = poll_fn(|task| {
                if shared.has_no_room.load(Ordering::Relaxed) {
                    return Poll::Ready(Err(CallError::Overloaded));
                }
                let polled = call.poll(task);
                shared.is_sent.store(call.is_sent(), Ordering::Relaxed);
                polled
            });
            match result.await {
                Ok(answer) => reply.send(answer),
                Err(error) => {
                    call::note_failure(<M::Actor as Actor>::NAME, M::NAME, &error);
                    failed(<M::Actor as Actor>::NAME, M::NAME, &error);
                    if let CallError::NotSaved(error) = error
                        && error.is_final()
                    {
                        let error = CallError::NotSaved(error.after_lasting_part());
                        reply.answer_failure(Failure::Lost(error));
                    }
                }
            }
        };
        Sending::new(erased(call), progress)
    }
}

/// The flags of one call, whose future is polled by one task at a time. They guard no other memory.
#[derive(Default)]
struct Progress {
    is_sent: AtomicBool,
    /// Set if there is no room to queue the call behind earlier messages. The call must then fail,
    /// because sending it would break the order.
    has_no_room: AtomicBool,
}

/// A future that polls a call until the call is sent. Dropping it spawns a task that waits for the
/// reply and answers the original caller.
struct Sending {
    call: Option<BoxFuture<'static, ()>>,
    progress: Arc<Progress>,
    runtime: Handle,
}

impl Sending {
    fn new(call: BoxFuture<'static, ()>, progress: Arc<Progress>) -> Self {
        let call = match current::get() {
            Some(sender) => erased(async move { sender.scope_beside(call).await }),
            None => call,
        };
        Self {
            call: Some(call),
            progress,
            runtime: Handle::current(),
        }
    }

    fn send<A: Actor>(mut self, to: &RawRef<A>) {
        let To::Redirected(target) = &to.to else {
            let _ = poll_now(&mut self);
            return;
        };
        let Some(casts) = target.held_casts.get() else {
            return self.send_in_lane(LanePlace::join(to, Instant::now()));
        };
        if casts.is_empty() && poll_now(&mut self).is_ready() {
            return;
        }
        let progress = Arc::clone(&self.progress);
        let mut call = Some(erased(self));
        casts.hold_call(target, &mut call);
        if call.is_some() {
            progress.has_no_room.store(true, Ordering::Relaxed);
        }
    }

    /// Sends the call through a redirected ref that has no queue of held casts. A lane keeps it
    /// behind the sender's earlier calls that still wait for the actor's location.
    fn send_in_lane(self, mut place: LanePlace) {
        let runtime = self.runtime.clone();
        let mut sending = erased(async move {
            if place.until_first().await {
                self.await;
            } else {
                self.progress.has_no_room.store(true, Ordering::Relaxed);
            }
        });
        if poll_now(&mut sending).is_pending() {
            runtime.spawn(sending);
        }
    }
}

impl Future for Sending {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<()> {
        let Some(call) = &mut self.call else {
            return Poll::Ready(());
        };
        // A panic of a hand-written encoder loses its own call, and must not stop a queue of casts.
        if panics::poll_caught(pin!(unconstrained(call)), task).is_ready() {
            self.call = None;
        } else if !self.progress.is_sent.load(Ordering::Relaxed) {
            return Poll::Pending;
        }
        Poll::Ready(())
    }
}

impl Drop for Sending {
    fn drop(&mut self) {
        if let Some(call) = self.call.take() {
            self.runtime.spawn(call);
        }
    }
}

/// Polls with a waker that does nothing. The task that takes the future over polls it again with
/// its own waker.
fn poll_now(future: &mut (dyn Future<Output = ()> + Unpin)) -> Poll<()> {
    Pin::new(future).poll(&mut Context::from_waker(Waker::noop()))
}

fn failed(actor: &str, method: &str, error: &dyn std::error::Error) {
    log_limited!(target: "quorate::forward", WARN, "a forwarded message failed", actor, method, error = error.to_string());
}
