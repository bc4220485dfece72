//! *Held casts*: casts that wait in a redirected ref while the ref looks for its actor. Looking for
//! a keyed actor also starts it.
//!
//! A cast gets no answer, so unlike a call it cannot be sent again to the next location. It is
//! therefore sent only while the ref is [admitted](crate::header::senders) by its actor, which on
//! another node takes a [permit](super::cast_permit). Any other cast is held, and later casts and
//! calls wait behind it.
//!
//! A held cast is given up when its actor is not found in time, but not because the mailbox is
//! full.
//!
//! The sender of a forwarded call does not wait either, so such a call is held among the casts.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep, timeout_at};
use tracing::Span;

use super::cast_permit::{CastPermit, Grant, PERMIT_REQUESTS_MAX};
use super::raw_ref::{RawRef, To};
use super::redirect::RedirectTarget;
use super::unsent_casts::HeldCastGuard;
use crate::actor::Actor;
use crate::actor::cell::envelope::Item;
use crate::actor::cell::refuse;
use crate::actor::request::cast::CastResult;
use crate::actor::request::{CastError, Refusal};
use crate::actor::system::System;
use crate::header::Header;
use crate::header::own_casts::{self, OwnCastGuard};
use crate::header::senders::Admitted;
use crate::lease::fencing::FencingToken;
use crate::runtime::erased::{BoxFuture, erased};
use crate::runtime::lock::Mutex;
use crate::runtime::panics;

/// The most casts that one ref holds.
const CASTS_MAX: usize = 16_384;
/// The most casts that all refs with the same [`CastLimits`] hold.
const SHARED_CASTS_MAX: usize = 65_536;
/// The size of a reserve beyond the shared limit, which only refs with short queues may use. Stuck
/// actors can occupy the shared room for ever, and a cast must still be able to start any other
/// actor.
const RESERVED_CASTS_MAX: usize = 16_384;
/// The most casts in a short queue.
const SHORT_QUEUE_MAX: u64 = 64;
/// The longest time for which a cast waits for a location. It is longer than a fail-over takes.
const HOLD_TIMEOUT: Duration = Duration::from_secs(30);
/// A location counts as congested if it has no room for a cast that has already waited this long.
const CONGESTED_AFTER: Duration = Duration::from_secs(1);
/// The pause after a location has not accepted a cast.
pub(crate) const RETRY_PAUSE: Duration = Duration::from_millis(5);

/// A function that casts a message to a location. It is specific to the message's method, and so
/// knows how to encode the message.
type SendCast<A> = fn(&RawRef<A>, <A as Actor>::Message, FencingToken) -> CastResult<A>;

/// The bounds that many refs share for their held casts.
#[derive(Debug)]
pub struct CastLimits {
    system: System,
    casts: Arc<Semaphore>,
    reserve: Arc<Semaphore>,
    permit_requests: Arc<Semaphore>,
    needs_location: bool,
}

impl CastLimits {
    /// Creates the bounds for refs that hold casts until this system shuts down.
    pub fn new(system: System) -> Self {
        Self {
            system,
            casts: Arc::new(Semaphore::new(SHARED_CASTS_MAX)),
            reserve: Arc::new(Semaphore::new(RESERVED_CASTS_MAX)),
            permit_requests: Arc::new(Semaphore::new(PERMIT_REQUESTS_MAX)),
            needs_location: false,
        }
    }

    /// Makes a cast fail at once if its ref knows no location that can be reached, and holds no
    /// earlier cast.
    #[must_use]
    pub fn needing_location(mut self) -> Self {
        self.needs_location = true;
        self
    }

    /// Reserves room for a cast that has `ahead` other casts before it in its queue.
    fn room(&self, ahead: u64) -> Option<OwnedSemaphorePermit> {
        let take = |from: &Arc<Semaphore>| Arc::clone(from).try_acquire_owned().ok();
        take(&self.casts).or_else(|| (ahead < SHORT_QUEUE_MAX).then(|| take(&self.reserve))?)
    }
}

/// The held casts of all equal refs. One task sends them, while there are any.
pub(crate) struct HeldCasts<A: Actor> {
    limits: Arc<CastLimits>,
    /// Whether a cast was ever held. Until then a call needs no lock.
    has_held: AtomicBool,
    queue: Mutex<Queue<A>>,
    progress: Notify,
    /// A function pointer, so that the sending task is compiled only for actor types whose refs
    /// hold casts.
    send_or_hold: SendOrHold<A>,
    /// A pointer for the same reason.
    hold_call: HoldCall<A>,
    /// A pointer to [`flushed`](Self::flushed) in a box, for the same reason.
    pub(crate) boxed_flush: fn(&Self) -> BoxFuture<'_, ()>,
}

type HoldCall<A> = fn(&Arc<HeldCasts<A>>, &Arc<RedirectTarget<A>>, &mut Option<Sending>);

/// Sends a forwarded call, and does not wait for its reply.
type Sending = BoxFuture<'static, ()>;

type SendOrHold<A> = fn(
    &Arc<HeldCasts<A>>,
    &Arc<RedirectTarget<A>>,
    <A as Actor>::Message,
    SendCast<A>,
    FencingToken,
) -> CastResult<A>;

struct Queue<A: Actor> {
    /// The casts that wait behind the cast which the task is sending.
    waiting: VecDeque<Held<A>>,
    /// The number of casts that were ever held.
    held: u64,
    /// The number of held casts that were sent or given up.
    released: u64,
    /// The value of `held` at the last call of `hurry`. A full mailbox normally extends the
    /// deadline of a cast, but not for the casts up to this number.
    hurried: u64,
    /// The last time at which the location was congested; cleared when the queue becomes empty.
    /// While this is set, new casts are refused, because a steady sender would keep the queue at
    /// its bound for ever.
    congested_at: Option<Instant>,
    permit: Option<CastPermit>,
}

enum Held<A: Actor> {
    Cast(HeldCast<A>),
    Call(Sending, OwnedSemaphorePermit),
}

struct HeldCast<A: Actor> {
    message: A::Message,
    send: SendCast<A>,
    token: FencingToken,
    span: Span,
    held_at: Instant,
    _room: OwnedSemaphorePermit,
    _unsent: HeldCastGuard,
    _own: Option<OwnCastGuard>,
}

/// A guard that delays the orderly end of an actor while one cast is being sent.
#[expect(dead_code, reason = "the fields are kept for their drops")]
enum Admission<'a> {
    Local(Admitted<&'a Header>),
    Remote(Arc<Grant>),
}

/// The result of the task's last lookup.
enum Found<A: Actor> {
    /// The task has not looked yet, and may try the location that the ref knows.
    Unasked,
    Nothing,
    At(RawRef<A>),
    /// The actor did not start. The number counts the casts that were waiting for that start, and
    /// must still be refused.
    Failure(usize),
}

impl<A: Actor> HeldCasts<A> {
    pub(crate) fn new(limits: Arc<CastLimits>) -> Self {
        Self {
            limits,
            has_held: AtomicBool::new(false),
            queue: Mutex::new(Queue {
                waiting: VecDeque::new(),
                held: 0,
                released: 0,
                hurried: 0,
                congested_at: None,
                permit: None,
            }),
            progress: Notify::new(),
            send_or_hold: Self::send_or_hold,
            hold_call: Self::hold_call_if_room,
            boxed_flush: |casts| Box::pin(casts.flushed()),
        }
    }

    /// Sends a cast now, or holds it.
    pub(crate) fn cast(
        self: &Arc<Self>,
        target: &Arc<RedirectTarget<A>>,
        message: A::Message,
        send: SendCast<A>,
        token: FencingToken,
    ) -> CastResult<A> {
        (self.send_or_hold)(self, target, message, send, token)
    }

    fn send_or_hold(
        self: &Arc<Self>,
        target: &Arc<RedirectTarget<A>>,
        mut message: A::Message,
        send: SendCast<A>,
        token: FencingToken,
    ) -> CastResult<A> {
        if let Some(at) = target.settled_location()
            && let Some(_admission) = self.admission_if_first(&at)
        {
            match send(&at, message, token) {
                Err(CastError::Gone(back) | CastError::NodeDown(back)) => message = back,
                sent => return sent,
            }
        }
        let is_shutting_down = self.limits.system.is_shutting_down();
        if self.limits.needs_location && self.is_empty() {
            match target.present_location() {
                None => return Err(CastError::Gone(message)),
                // An unreachable location refuses the cast. A system that shuts down has no time
                // left to ask for a permit.
                Some(at) if !at.is_reachable() || is_shutting_down => {
                    return send(&at, message, token);
                }
                Some(_) => {}
            }
        }
        if is_shutting_down {
            return Err(CastError::Gone(message));
        }
        let queue = self.queue.lock();
        let ahead = queue.held - queue.released;
        let Some(room) = self.limits.room(ahead) else {
            return Err(CastError::Overloaded(message));
        };
        if ahead >= CASTS_MAX as u64 || queue.congested_at.is_some() {
            return Err(CastError::Full(message));
        }
        let cast = HeldCast {
            message,
            send,
            token,
            span: Span::current(),
            held_at: Instant::now(),
            _room: room,
            _unsent: self.limits.system.unsent_casts().add(),
            _own: own_casts::note_held(),
        };
        self.hold(target, queue, Held::Cast(cast));
        Ok(())
    }

    /// Takes a forwarded call out of `call`, and queues it behind the held casts. Leaves it in
    /// `call` if there is no room.
    pub(crate) fn hold_call(
        self: &Arc<Self>,
        target: &Arc<RedirectTarget<A>>,
        call: &mut Option<Sending>,
    ) {
        (self.hold_call)(self, target, call);
    }

    fn hold_call_if_room(
        self: &Arc<Self>,
        target: &Arc<RedirectTarget<A>>,
        call: &mut Option<Sending>,
    ) {
        let queue = self.queue.lock();
        let ahead = queue.held - queue.released;
        if ahead < CASTS_MAX as u64
            && let Some(room) = self.limits.room(ahead)
            && let Some(call) = call.take()
        {
            self.hold(target, queue, Held::Call(call, room));
        }
    }

    fn hold(
        self: &Arc<Self>,
        target: &Arc<RedirectTarget<A>>,
        mut queue: MutexGuard<'_, Queue<A>>,
        held: Held<A>,
    ) {
        let is_first = queue.held == queue.released;
        queue.held += 1;
        // `Relaxed` is enough: the flag only matters to a call that happens after this cast, and
        // such a call sees the store anyway.
        self.has_held.store(true, Ordering::Relaxed);
        if is_first {
            drop(queue);
            let task = Arc::clone(self).send_all(Arc::clone(target), held);
            self.limits.system.runtime().spawn(erased(task));
        } else {
            queue.waiting.push_back(held);
        }
    }

    /// Returns whether all casts that were held are sent or given up.
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        !self.has_held.load(Ordering::Relaxed) || {
            let queue = self.queue.lock();
            queue.held == queue.released
        }
    }

    /// Waits until the casts that are held at the first poll are sent or given up.
    pub(crate) async fn flushed(&self) {
        let held = self.queue.lock().held;
        loop {
            let progress = self.progress.notified();
            if self.queue.lock().released >= held {
                return;
            }
            progress.await;
        }
    }

    /// Makes each cast that is held now expire [`HOLD_TIMEOUT`] after it was held, even if it only
    /// waits for a full mailbox.
    pub(crate) fn hurry(&self) {
        let mut queue = self.queue.lock();
        queue.hurried = queue.held;
    }

    fn admission<'a>(&self, at: &'a RawRef<A>) -> Option<Admission<'a>> {
        self.queue.lock().admission(at)
    }

    fn admission_if_first<'a>(&self, at: &'a RawRef<A>) -> Option<Admission<'a>> {
        let queue = self.queue.lock();
        (queue.held == queue.released).then(|| queue.admission(at))?
    }

    async fn send_all(self: Arc<Self>, target: Arc<RedirectTarget<A>>, first: Held<A>) {
        let (mut next, mut found) = (Some(first), Found::Unasked);
        while let Some(held) = next {
            let sent = match held {
                Held::Cast(cast) => self.send_one(&target, cast, &mut found).await,
                Held::Call(sending, _room) => {
                    if let Found::Failure(casts) = &mut found {
                        *casts = casts.saturating_sub(1);
                    }
                    sending.await;
                    Ok(())
                }
            };
            if let Err((message, refusal)) = sent {
                let envelope = A::from_message(message);
                refuse::<A>(
                    Item::Message {
                        envelope,
                        ext: None,
                    },
                    &refusal,
                );
            }
            let returned;
            (next, returned) = self.queue.lock().release();
            drop(returned);
            self.progress.notify_waiters();
            tokio::task::coop::consume_budget().await;
        }
    }

    /// Sends a cast by its deadline, or returns its message.
    async fn send_one(
        &self,
        target: &Arc<RedirectTarget<A>>,
        cast: HeldCast<A>,
        found: &mut Found<A>,
    ) -> Result<(), (A::Message, Refusal)> {
        let mut message = cast.message;
        loop {
            let deadline = self.queue.lock().deadline(cast.held_at);
            if Instant::now() >= deadline {
                return Err((message, Refusal::Expired));
            }
            if self.limits.system.highest().is_superseded(cast.token) {
                return Err((message, Refusal::Superseded));
            }
            let at = match found {
                Found::At(at) => &*at,
                Found::Unasked | Found::Nothing | Found::Failure(0) => {
                    let is_first = matches!(found, Found::Unasked);
                    let looked = timeout_at(deadline, self.find(target, is_first)).await;
                    *found = looked.unwrap_or(Found::Nothing);
                    continue;
                }
                Found::Failure(casts) => {
                    *casts -= 1;
                    return Err((message, Refusal::Gone));
                }
            };
            let sent = match self.admission(at) {
                None => Err(CastError::Gone(message)),
                // A panic of a hand-written encoder loses its message, and must not stop the queue.
                Some(_admission) => {
                    let send = || cast.span.in_scope(|| (cast.send)(at, message, cast.token));
                    panics::caught(send).unwrap_or(Ok(()))
                }
            };
            message = match sent {
                Ok(()) => return Ok(()),
                Err(CastError::Full(back) | CastError::Overloaded(back)) => {
                    if cast.held_at.elapsed() >= CONGESTED_AFTER {
                        self.queue.lock().congested_at = Some(Instant::now());
                    }
                    back
                }
                Err(CastError::Gone(back) | CastError::NodeDown(back)) => {
                    *found = Found::Nothing;
                    back
                }
                Err(error) => return Err((error.into_message(), Refusal::Malformed)),
            };
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Looks for the actor, and asks it for a permit if it is on another node.
    async fn find(&self, target: &Arc<RedirectTarget<A>>, is_first: bool) -> Found<A> {
        let may_run = |at: &RawRef<A>| at.is_reachable() && !self.queue.lock().is_recalled(at);
        let known = target
            .settled_location()
            .filter(|at| is_first && may_run(at));
        let found = match known {
            None => target.look_again().await.raw,
            known => known,
        };
        let Some(at) = found else {
            return Found::Failure(1 + self.queue.lock().waiting.len());
        };
        let grant = self.queue.lock().permit_of(&at).and_then(CastPermit::grant);
        if let (To::Remote(remote), None) = (&at.to, grant) {
            let requests = &self.limits.permit_requests;
            let asked = CastPermit::ask_until(remote, requests, Box::pin(target.moved_on()));
            let Some(permit) = asked.await else {
                return Found::Nothing;
            };
            let _outdated = self.queue.lock().permit.replace(permit);
        }
        Found::At(at)
    }
}

impl<A: Actor> Queue<A> {
    /// Notes that the task is done with its cast, and returns the next one. After the last cast,
    /// returns a permit that the ref may not keep.
    fn release(&mut self) -> (Option<Held<A>>, Option<CastPermit>) {
        self.released += 1;
        if let Some(next) = self.waiting.pop_front() {
            return (Some(next), None);
        }
        self.waiting.shrink_to_fit();
        self.congested_at = None;
        (None, self.permit.take_if(|it| !it.is_lasting()))
    }

    /// Returns the deadline of the cast that the task is sending.
    fn deadline(&self, held_at: Instant) -> Instant {
        let congested_at = self.congested_at.filter(|_| self.released >= self.hurried);
        congested_at.unwrap_or(held_at) + HOLD_TIMEOUT
    }

    fn permit_of(&self, at: &RawRef<A>) -> Option<&CastPermit> {
        let is_for = |it: &&CastPermit| matches!(&at.to, To::Remote(at) if it.is_for(at));
        self.permit.as_ref().filter(is_for)
    }

    fn is_recalled(&self, at: &RawRef<A>) -> bool {
        self.permit_of(at).is_some_and(CastPermit::is_recalled)
    }

    fn admission<'a>(&self, at: &'a RawRef<A>) -> Option<Admission<'a>> {
        match &at.to {
            To::Local(cell) => Admitted::new(&cell.header).map(Admission::Local),
            _ => self.permit_of(at)?.grant().map(Admission::Remote),
        }
    }
}
