//! Delayed casts. Each is a tokio task that sleeps, waits for the earlier casts of its sender to
//! the same actor, and then waits for room. The module `lane` keeps that order.
//!
//! The sender cannot react to an error, so a cast is given up only when waiting cannot help.
//!
//! ```text
//!              the task tries to send           the cast is accepted
//!   Planned ---------------------------> Sending ------------------> Sent
//!      |    <---------------------------
//!      |       no room yet, or an error
//!      +--> Cancelled
//! ```

pub(super) mod lane;

use std::fmt;
use std::future::poll_fn;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::Poll;
use std::time::Duration;

use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep, timeout};

use self::lane::LanePlace;
use super::{CastError, LONGEST, Method, Request};
use crate::actor::Actor;
use crate::actor::outputs;
use crate::actor::refs::raw_ref::{RawRef, To, method_of};
use crate::header::Header;
use crate::header::current::{self, Current};
use crate::header::init_casts::EarlierCast;
use crate::header::open_work::WorkKind;
use crate::metrics;
use crate::mutations::ActorMutation;
use crate::runtime::erased::erased;
use crate::runtime::log_limiter::{LogLimiter, log_limited};

/// The interval at which a waiting cast checks whether its sender has ended.
const SENDER_CHECK: Duration = Duration::from_secs(1);
/// The pause before a refused cast is tried again, where nothing signals the end of the cause, as
/// with a full session.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(10);
/// The longest time that a due cast waits for a redirected ref to find its actor. It is longer than
/// a fail-over takes.
const LOCATION_WAIT_MAX: Duration = Duration::from_secs(30);

/// A cast that is sent after a delay, from [`Request::after`](crate::Request::after). Dropping this
/// does not cancel the cast.
#[derive(Clone, Debug)]
pub struct Delayed {
    /// `None` if an earlier run of the `#[init]` or a method has planned the cast instead.
    task: Option<AbortHandle>,
    progress: Arc<Progress>,
}

impl Delayed {
    /// Cancels the cast, also while it waits for room.
    ///
    /// Returns true if the cast was not sent, and never will be. Returns false if it is too late:
    /// the cast has been sent, or is being sent at this moment.
    #[allow(clippy::must_use_candidate)]
    pub fn cancel(&self) -> bool {
        let is_cancelled = self.progress.cancel();
        if let Some(task) = self.task.as_ref().filter(|_| is_cancelled) {
            task.abort();
        }
        is_cancelled
    }

    /// Returns the handle that stands for a cast which an `#[init]` plans again, or `None` if the
    /// cast must really be planned.
    fn of_earlier(earlier: EarlierCast) -> Option<Self> {
        let delayed = earlier.delayed.and_then(|it| it.downcast::<Self>().ok());
        let Some(delayed) = delayed else {
            let progress = Arc::new(Progress(AtomicU8::new(Progress::TOO_LATE)));
            return earlier.follows_undo.then_some(Self {
                task: None,
                progress,
            });
        };
        let is_kept = match delayed.progress.0.load(Ordering::Relaxed) {
            Progress::PLANNED => true,
            Progress::TOO_LATE => earlier.follows_undo,
            _ => false,
        };
        is_kept.then_some(*delayed)
    }

    /// If a method has cancelled a cast of the `#[init]` and now plans it anew, this one stands for
    /// it at the next run of the `#[init]`.
    fn replace_cancelled(&self, header: &Header, hash: u64) {
        let replaced = header.replace_init_cast(hash, |earlier| {
            let progress = &earlier.downcast_ref::<Self>()?.progress;
            let is_cancelled = progress.0.load(Ordering::Relaxed) == Progress::CANCELLED;
            is_cancelled.then(|| Box::new(self.clone()) as _)
        });
        if replaced.is_some() {
            let delayed = self.clone();
            outputs::on_undo(|| move |_| _ = delayed.cancel());
        }
    }
}

/// The state of one cast; see the [module](self). It guards no other memory, so all steps are
/// relaxed.
///
/// A lock would not do: a poll may run the receiver inline, whose handler may cancel the cast.
#[derive(Debug)]
struct Progress(AtomicU8);

impl Progress {
    const PLANNED: u8 = 0;
    /// `Sending` or `Sent`.
    const TOO_LATE: u8 = 1;
    const CANCELLED: u8 = 2;

    fn cancel(&self) -> bool {
        self.leave_planned(Self::CANCELLED) != Self::TOO_LATE
    }

    /// Polls a cast, unless it is cancelled. The task of a cancelled cast is about to be aborted.
    fn poll<E>(&self, cast: impl FnOnce() -> Poll<Result<(), E>>) -> Poll<Result<(), E>> {
        if self.leave_planned(Self::TOO_LATE) == Self::CANCELLED {
            return Poll::Pending;
        }
        let polled = cast();
        if !matches!(polled, Poll::Ready(Ok(()))) {
            self.0.store(Self::PLANNED, Ordering::Relaxed);
        }
        polled
    }

    /// Enters `next` if the cast is planned. Returns the state as it was.
    fn leave_planned(&self, next: u8) -> u8 {
        let relaxed = Ordering::Relaxed;
        let (Ok(before) | Err(before)) =
            (self.0).compare_exchange(Self::PLANNED, next, relaxed, relaxed);
        before
    }
}

/// The reason why a delayed cast is not sent.
enum Loss {
    SenderEnded,
    SenderEvicted,
    LaneFull,
    NotSaved,
    Refused(CastError<()>),
}

/// Casts after a delay. Casts nothing when the actor that asks for it has ended by then, or its
/// lease has expired.
pub(super) fn cast_after<M: Method>(to: &RawRef<M::Actor>, method: M, delay: Duration) -> Delayed {
    let sender = current::get();
    let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one((to, M::INDEX));
    let header = sender.as_ref().map(Current::header);
    let Some(header) = header.filter(|it| current::is(it.id)) else {
        return plan(to, method, delay);
    };
    let Some(earlier) = header.take_init_cast(hash) else {
        let delayed = plan(to, method, delay);
        delayed.replace_cancelled(header, hash);
        return delayed;
    };
    let kept =
        Delayed::of_earlier(earlier).filter(|_| !ActorMutation::InitDoublesCasts.is_planted());
    let delayed = kept.unwrap_or_else(|| plan(to, method, delay));
    header.add_init_cast(hash, Box::new(delayed.clone()));
    delayed
}

fn plan<M: Method>(to: &RawRef<M::Actor>, method: M, delay: Duration) -> Delayed {
    let (delay, sender) = (sleep(delay), current::get());
    let work = sender
        .as_ref()
        .map(|it| it.open_work(WorkKind::DelayedCast));
    let due = delay.deadline();
    let mut place = LanePlace::join(to, due);
    let progress = Arc::new(Progress(AtomicU8::new(Progress::PLANNED)));
    // A cast of an actor to itself is pinned to its incarnation. Otherwise a cast that waits for
    // room could enter the mailbox when the incarnation ends and its messages are refused. An actor
    // that uses such casts as a timer would then have two timers after its restart: the old one and
    // its own.
    let is_own = matches!(&to.to, To::Local(cell) if Some(cell.header.id) == current::id());
    let cast = DueCast {
        to: if is_own { to.pin() } else { to.clone() },
        creations: sender
            .as_ref()
            .filter(|_| is_own)
            .map(|it| it.header().creations()),
        sender,
        due,
        progress: Arc::clone(&progress),
    };
    let permission = outputs::delayed_cast::<M>(to);
    let deliver = async move {
        let _work = work;
        if permission.wait().await.is_err() {
            return report::<M>(&Loss::NotSaved);
        }
        delay.await;
        if !place.until_first().await {
            return report::<M>(&Loss::LaneFull);
        }
        // Boxed, so that a task is small while it sleeps.
        if let Err(loss) = Box::pin(cast.send_as_sender(method)).await {
            report::<M>(&loss);
        }
    };
    let task = Some(tokio::spawn(erased(deliver)).abort_handle());
    Delayed { task, progress }
}

/// A delayed cast without its message.
struct DueCast<A: Actor> {
    to: RawRef<A>,
    /// For a cast of an actor to itself, the number of its creations when it planned the cast.
    creations: Option<u32>,
    sender: Option<Current>,
    due: Instant,
    progress: Arc<Progress>,
}

impl<A: Actor> DueCast<A> {
    /// Sends the cast on behalf of its sender, for as long as the sender may act.
    async fn send_as_sender<M: Method<Actor = A>>(&self, method: M) -> Result<(), Loss> {
        let Some(sender) = &self.sender else {
            return self.send(method).await.map_err(Loss::Refused);
        };
        if self
            .creations
            .is_some_and(|it| it != sender.header().creations())
        {
            return Err(Loss::SenderEnded);
        }
        let sending = async {
            match self.send(method).await {
                Err(_) if current::ending().is_some() => Err(Loss::SenderEnded),
                sent => sent.map_err(Loss::Refused),
            }
        };
        let mut sending = pin!(sender.scope_beside(sending));
        loop {
            let while_alive = poll_fn(|cx| {
                if sender.may_act() {
                    sending.as_mut().poll(cx)
                } else {
                    Poll::Ready(Err(Loss::SenderEnded))
                }
            });
            match timeout(SENDER_CHECK, while_alive).await {
                Ok(Err(Loss::SenderEnded)) if sender.header().is_evicted() => {
                    return Err(Loss::SenderEvicted);
                }
                Ok(sent) => return sent,
                Err(_) => {}
            }
        }
    }

    async fn send<M: Method<Actor = A>>(&self, mut method: M) -> Result<(), CastError<()>> {
        loop {
            let request = Request::new(&self.to, method).timeout(LONGEST);
            let mut cast = pin!(request.cast_when_room());
            method = match poll_fn(|cx| self.progress.poll(|| cast.as_mut().poll(cx))).await {
                Err(error) if may_pass(&self.to, self.due, &error) => {
                    method_of(error.into_message())
                }
                sent => return sent.map_err(|error| error.map(drop)),
            };
            sleep(RETRY_PAUSE).await;
        }
    }
}

/// Returns whether a cast that has failed with this error may succeed at a later attempt. `due` is
/// the time at which the cast was due.
pub(crate) fn may_pass<A: Actor>(
    to: &RawRef<A>,
    due: Instant,
    error: &CastError<A::Message>,
) -> bool {
    match error {
        CastError::Full(_) | CastError::Overloaded(_) => true,
        CastError::Gone(_) | CastError::NodeDown(_) => {
            matches!(to.to, To::Redirected(_)) && due.elapsed() < LOCATION_WAIT_MAX
        }
        _ => false,
    }
}

fn report<M: Method>(loss: &Loss) {
    static LIMITER: LogLimiter = LogLimiter::new();
    let (actor, method) = (<M::Actor as Actor>::NAME, M::NAME);
    let error: &dyn fmt::Display = match loss {
        Loss::SenderEnded => {
            metrics::lost(actor, "sender_ended");
            return tracing::debug!(
                target: "quorate::dead_letter", actor, method,
                "a delayed cast is lost: the actor that planned it has ended, or has lost its lease"
            );
        }
        Loss::SenderEvicted => {
            metrics::lost(actor, "sender_ended");
            return log_limited!(
                target: "quorate::dead_letter", WARN,
                "a delayed cast is lost, because the actor that planned it was evicted; use a reminder for a message that must come",
                actor, method
            );
        }
        Loss::LaneFull => &"too many delayed casts wait for this actor; check why it is so slow",
        Loss::NotSaved => &"the turn that planned it was not saved",
        Loss::Refused(error) => error,
    };
    metrics::lost(actor, "delayed");
    if let Some(last_10s) = LIMITER.count() {
        tracing::warn!(target: "quorate::dead_letter", last_10s, actor, method, error = error.to_string(), "a delayed cast was not sent");
    }
}
