//! Redirected refs: the ref of a singleton follows it from node to node.
//!
//! A call waits, within its deadline, until the location is known. Sometimes it is certain that a
//! location did not handle the message: the actor was gone, the session was closed before sending,
//! or the message was still in the mailbox when the actor ended as expected. Then the call waits
//! for the next location, or for the restart of an actor that has stopped itself. A message that
//! may have been handled is never sent again. A cast goes to the present location, or fails if
//! there is none, unless the ref [holds casts](super::held_casts).
//!
//! Casts and monitors cannot wait for a location. A ref that arrives in a message names the
//! instance that its sender knew, and casts and monitors use that instance if it is newer than the
//! known location. Calls do not use it, because that instance may still fail to start.

mod early;
mod shared_epoch;
mod throttled;
mod waiting;

use std::fmt;
use std::sync::{Arc, OnceLock};

use tokio::sync::watch;
use tokio::time::Instant;

use self::early::Awake;
pub use self::early::EarlyRedirector;
pub(crate) use self::early::EarlyTarget;
use self::shared_epoch::SharedEpoch;
pub(crate) use self::throttled::Passed;
use self::throttled::RefThrottle;
pub(crate) use self::waiting::{Locating, Waiter};
use super::actor_ref::ActorRef;
use super::held_casts::{CastLimits, HeldCasts};
use super::raw_ref::{RawRef, To};
use crate::actor::Actor;
use crate::actor::request::Refusal;
use crate::admission::RetryBudget;
use crate::header::exit::ExitReason;
use crate::header::ref_name::{Named, Rank, RefName};
use crate::id::ActorId;

/// The target of a redirected ref. All clones of the ref share it.
pub(crate) struct RedirectTarget<A: Actor> {
    pub(crate) id: ActorId,
    location: watch::Sender<Located<A>>,
    /// Looks for the next location, when a call waits for it.
    locate: Option<Locate<A>>,
    pub(crate) name: OnceLock<RefName>,
    /// Set for a ref that was read from a message or a saved state.
    pub(crate) is_received: bool,
    /// For a received ref, the instance that its sender knew. The ref takes that instance's id.
    pub(crate) sent_as: Option<RawRef<A>>,
    /// The epoch of the ref that was passed to [`Redirector::move_with`]. A location with a lower
    /// epoch is outdated.
    moves_with: OnceLock<Arc<SharedEpoch>>,
    /// See [`Redirector::hold_casts`].
    pub(crate) held_casts: OnceLock<Arc<HeldCasts<A>>>,
    /// See [`Redirector::choose_among_many`].
    has_many_actors: OnceLock<()>,
    /// See [`Redirector::share_retries`].
    retries: OnceLock<Arc<RetryBudget>>,
    pub(crate) throttle: RefThrottle,
    /// Creates the future that waits for a location. It is a function pointer so that this code is
    /// compiled only in programs that create a redirected ref.
    locating: fn(Arc<Self>, u64, Instant, bool) -> Locating<A>,
}

type Locate<A> = Arc<dyn Fn(Redirector<A>) + Send + Sync>;

/// The known location of a redirected ref, with a version that orders it among earlier locations.
pub(crate) struct Located<A: Actor> {
    /// `None` while the location is not known.
    pub(crate) raw: Option<RawRef<A>>,
    /// The reason why there is no location. It fails only the calls that are waiting when it is
    /// set.
    pub(crate) failure: Option<Refusal>,
    /// Whether the last lookup has found that there is no such actor.
    is_absent: bool,
    /// Counts how often the actor's overloaded node has refused to start it. A waiting call that
    /// admission may refuse fails when this changes.
    refusals: u32,
    /// Grows with each new location. A call that was refused waits for a higher one.
    pub(crate) version: u64,
    pub(crate) epoch: u64,
    /// A copy of `epoch` for the refs that move with this one, which read it without a lock.
    shared_epoch: Option<Arc<SharedEpoch>>,
    /// An instance that came with a ref in a message. It is kept while it is a better guess than
    /// `raw`.
    heard: Option<(RawRef<A>, Rank)>,
    /// The location that calls use while the actor's node is still being asked to find or start the
    /// actor, with its epoch.
    early: Option<(RawRef<A>, u64)>,
    awake: Option<Arc<Awake>>,
}

impl<A: Actor> Located<A> {
    fn is_next(&self, after: u64, least_epoch: u64) -> bool {
        self.version > after && self.epoch >= least_epoch
    }

    fn newest(&self) -> Option<(RawRef<A>, Rank)> {
        let own = |at: &RawRef<A>| (at.clone(), Rank::of(at, self.epoch));
        self.heard.clone().or_else(|| self.raw.as_ref().map(own))
    }
}

impl<A: Actor> Clone for Located<A> {
    fn clone(&self) -> Self {
        Self {
            raw: self.raw.clone(),
            failure: self.failure.clone(),
            is_absent: self.is_absent,
            refusals: self.refusals,
            version: self.version,
            epoch: self.epoch,
            shared_epoch: self.shared_epoch.clone(),
            heard: self.heard.clone(),
            early: self.early.clone(),
            awake: self.awake.clone(),
        }
    }
}

impl<A: Actor> RedirectTarget<A> {
    pub(crate) fn new(locate: Option<Locate<A>>) -> Arc<Self> {
        let (location, _) = watch::channel(Located {
            raw: None,
            failure: None,
            is_absent: false,
            refusals: 0,
            version: 0,
            epoch: 0,
            shared_epoch: None,
            heard: None,
            early: None,
            awake: None,
        });
        Arc::new(Self {
            id: ActorId::next(),
            location,
            locate,
            name: OnceLock::new(),
            is_received: false,
            sent_as: None,
            moves_with: OnceLock::new(),
            held_casts: OnceLock::new(),
            has_many_actors: OnceLock::new(),
            retries: OnceLock::new(),
            throttle: RefThrottle::default(),
            locating: Self::boxed_wait,
        })
    }

    /// Returns the target for a copy of this ref that was read from a message or a saved state.
    pub(crate) fn received(&self, sent_as: Option<RawRef<A>>) -> Arc<Self> {
        Arc::new(Self {
            id: sent_as.as_ref().map_or(self.id, RawRef::id),
            location: self.location.clone(),
            locate: self.locate.clone(),
            name: self.name.clone(),
            is_received: true,
            sent_as,
            moves_with: self.moves_with.clone(),
            held_casts: self.held_casts.clone(),
            has_many_actors: self.has_many_actors.clone(),
            retries: self.retries.clone(),
            throttle: self.throttle.clone(),
            locating: self.locating,
        })
    }

    /// Notes an instance that came with a ref in a message. All refs to this actor learn of the
    /// instance, because they compare equal: a set that already has one of them would discard the
    /// new ref, and with it the news.
    pub(crate) fn hear_of(&self, at: &RawRef<A>, rank: Rank) {
        self.location.send_if_modified(|located| {
            let is_better = match located.newest() {
                Some((known, known_rank)) if known.is_reachable() => rank.is_after(known_rank),
                Some((_, known_rank)) => !known_rank.is_after(rank),
                None => rank.epoch >= located.epoch,
            };
            if is_better {
                located.heard = Some((at.clone(), rank));
            }
            false
        });
    }

    /// Returns the newest instance that this node knows.
    pub(crate) fn newest(&self) -> Option<(RawRef<A>, Rank)> {
        self.location.borrow().newest()
    }

    /// Returns the last known location. Its actor may have ended.
    pub(crate) fn location(&self) -> Option<RawRef<A>> {
        self.newest()
            .map(|(at, _)| at)
            .or_else(|| self.sent_as.clone())
    }

    /// Returns the location, unless the lease is known to have moved to another node. The old node
    /// would drop a cast without an error.
    pub(crate) fn present_location(&self) -> Option<RawRef<A>> {
        let (at, rank) = self.newest()?;
        (rank.epoch >= self.least_epoch()).then_some(at)
    }

    pub(crate) fn has_many_actors(&self) -> bool {
        self.has_many_actors.get().is_some()
    }

    fn least_epoch(&self) -> u64 {
        self.moves_with.get().map_or(0, |it| it.get())
    }

    /// Returns the location for a call and its version, if the call need not
    /// [wait](Self::next_for_call).
    #[inline]
    pub(crate) fn ready_for_call(&self, after: u64) -> Option<(RawRef<A>, u64)> {
        if self.held_casts.get().is_some_and(|it| !it.is_empty()) {
            return None;
        }
        let least = self.least_epoch();
        let located = self.location.borrow();
        let at = located.for_call(after, least)?;
        Some((at.clone(), located.version))
    }

    /// Returns the reason why the last search has found no location.
    pub(crate) fn failure(&self) -> Option<Refusal> {
        self.location.borrow().failure.clone()
    }

    pub(super) fn is_absent(&self) -> bool {
        self.location.borrow().is_absent
    }
}

/// Sets the location of a redirected ref. [`ActorRef::redirected`] creates the ref and its
/// redirector together.
///
/// Calls through the ref wait, within their deadlines, while no location is set. A clone sets the
/// location of the same ref.
///
/// # Examples
///
/// ```
/// # use quorate::prelude::*;
/// # #[actor] #[derive(Default)] pub struct Counter { total: u64 }
/// # #[actor] impl Counter { pub fn add(&mut self, n: u64) -> u64 { self.total += n; self.total } }
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), quorate::Error> {
/// let system = System::new("demo");
/// let (redirector, counter) = ActorRef::<Counter>::redirected();
/// assert!(counter.add(1).cast().is_err(), "there is no location yet");
///
/// redirector.set(&system.spawn(Counter::spec()).await?, 1);
/// assert_eq!(counter.add(2).await?, 2);
///
/// // The singleton has moved, and the same ref follows it.
/// redirector.set(&system.spawn(Counter::spec()).await?, 2);
/// assert_eq!(counter.add(3).await?, 3);
/// # Ok(())
/// # }
/// ```
pub struct Redirector<A: Actor>(Arc<RedirectTarget<A>>, Option<Instant>);

impl<A: Actor> Redirector<A> {
    pub(crate) fn new(cell: Arc<RedirectTarget<A>>) -> Self {
        Self(cell, None)
    }

    /// Sends calls and casts to `to` from now on.
    ///
    /// `epoch` is the epoch of the singleton's lease at `to`. A location with a lower epoch than
    /// the last one is outdated, and is ignored. Setting the present location again also does
    /// nothing, unless the ref [looks for its location](ActorRef::located_by).
    pub fn set(&self, to: &ActorRef<A>, epoch: u64) {
        let may_repeat = self.0.locate.is_some();
        self.0.location.send_if_modified(|located| {
            let raw = ActorRef::raw(to);
            if epoch < located.epoch
                || (!may_repeat && located.raw.as_ref() == Some(raw) && located.epoch == epoch)
            {
                return false;
            }
            let (heard, own) = (located.heard.take(), Rank::of(raw, epoch));
            if let Some(shared) = &located.shared_epoch {
                shared.set(epoch);
            }
            *located = Located {
                shared_epoch: located.shared_epoch.take(),
                heard: heard.filter(|(at, rank)| rank.is_after(own) && at.is_reachable()),
                raw: Some(raw.clone()),
                early: None,
                awake: None,
                failure: None,
                is_absent: false,
                refusals: located.refusals,
                version: located.version + 1,
                epoch,
            };
            true
        });
    }

    /// Notes that the actor runs under the same lease as the redirected ref `other`. Once `other`
    /// has a higher epoch, calls look for the new location, and casts fail until it is known.
    #[doc(hidden)]
    pub fn move_with<B: Actor>(&self, other: &ActorRef<B>) {
        if let To::Redirected(target) = &ActorRef::raw(other).to {
            target.location.send_if_modified(|other| {
                let share = || SharedEpoch::new(other.epoch);
                let shared = other.shared_epoch.get_or_insert_with(share);
                self.0.moves_with.get_or_init(|| Arc::clone(shared));
                false
            });
        }
    }

    /// Notes that the locations are different actors, rather than instances of one actor. A call
    /// with an idempotency key is then refused, because its repetition could reach another actor.
    #[doc(hidden)]
    pub fn choose_among_many(&self) {
        self.0.has_many_actors.get_or_init(|| ());
    }

    /// Lets casts [look for the actor](ActorRef::located_by) as calls do, and wait meanwhile. They
    /// also wait for the next instance of an actor that ends in order.
    #[doc(hidden)]
    pub fn hold_casts(&self, limits: &Arc<CastLimits>) {
        let make = || Arc::new(HeldCasts::new(Arc::clone(limits)));
        self.0.held_casts.get_or_init(make);
    }

    /// Waits until the casts that are held now are sent or given up. That takes at most 30 s, also
    /// when the actor is stuck.
    #[doc(hidden)]
    pub async fn flush_casts(&self) {
        if let Some(casts) = self.0.held_casts.get() {
            casts.hurry();
            casts.flushed().await;
        }
    }

    /// Ends the calls that wait with [`CallError::Exited`](crate::CallError::Exited) and this
    /// reason.
    pub fn fail(&self, reason: ExitReason) {
        self.end_calls(Refusal::Exited(reason), false);
    }

    /// Ends the waiting calls as [`fail`](Self::fail) does, and notes that the actor does not
    /// exist. A subscription then ends, whereas after `fail` it waits for the actor to start.
    #[doc(hidden)]
    pub fn fail_as_absent(&self, reason: ExitReason) {
        self.end_calls(Refusal::Exited(reason), true);
    }

    /// As [`fail_as_absent`](Self::fail_as_absent), but the calls end with
    /// [`CallError::Denied`](crate::CallError::Denied).
    #[doc(hidden)]
    pub fn deny(&self, why: Arc<str>) {
        self.end_calls(Refusal::Denied(why), true);
    }

    /// As [`fail_as_absent`](Self::fail_as_absent), but the calls end with
    /// [`CallError::KeyTooLong`](crate::CallError::KeyTooLong).
    #[doc(hidden)]
    pub fn refuse_long_key(&self) {
        self.end_calls(Refusal::KeyTooLong, true);
    }

    fn end_calls(&self, failure: Refusal, is_absent: bool) {
        self.0.location.send_modify(|located| {
            located.is_absent = is_absent;
            located.raw = None;
            located.heard = None;
            located.early = None;
            located.failure = Some(failure);
            located.version += 1;
        });
    }

    /// Returns whether a call waits for a location, or has just got one.
    pub fn is_awaited(&self) -> bool {
        self.0.location.receiver_count() > 0
    }

    /// Returns the ref whose location this sets.
    pub fn actor(&self) -> ActorRef<A> {
        ActorRef::from_raw(RawRef::redirected(Arc::clone(&self.0)))
    }

    /// Returns whether the ref, or another redirector of it, still exists.
    pub fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1 || self.0.location.sender_count() > 1
    }

    /// Returns whether there is a location whose actor and session are not known to have ended.
    pub fn is_located(&self) -> bool {
        self.0
            .present_location()
            .is_some_and(|at| at.is_reachable())
    }

    /// Removes the location: calls wait for the next one, and casts fail.
    ///
    /// The last epoch stays in force for [`set`](Self::set).
    pub fn clear(&self) {
        self.0.location.send_if_modified(|located| {
            located
                .heard
                .take_if(|(_, rank)| rank.epoch <= located.epoch);
            located.raw.take().is_some()
        });
    }
}

impl<A: Actor> Clone for Redirector<A> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0), self.1)
    }
}

impl<A: Actor> fmt::Debug for Redirector<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Redirector")
            .field(&self.0.location())
            .finish()
    }
}

impl RefName {
    /// Names a [redirected](ActorRef::redirected) ref. Does nothing for any other ref, or for one
    /// that has a name.
    pub fn give_to<A: Actor>(self, actor: &ActorRef<A>) {
        if let To::Redirected(target) = &ActorRef::raw(actor).to {
            let _ = target.name.set(self);
        }
    }
}

impl Rank {
    /// Returns the rank of the instance `at`, whose lease has this epoch. Ranks order the instances
    /// of one actor by their starts.
    pub(crate) fn of<A: Actor>(at: &RawRef<A>, epoch: u64) -> Self {
        let serial = Named::of_instance(at).map_or(0, |named| named.rank.serial);
        Self { epoch, serial }
    }
}

impl Named {
    /// Returns the name and rank of a ref's actor, and a ref to the instance that has this rank.
    /// Returns `None` for a ref that is pinned to one incarnation, because such a ref must not
    /// follow its actor.
    pub(crate) fn of<A: Actor>(actor: &RawRef<A>) -> Option<(Self, RawRef<A>)> {
        let To::Redirected(target) = &actor.to else {
            let named = Self::of_instance(actor).filter(|_| actor.incarnation == 0)?;
            return Some((named.clone(), actor.clone()));
        };
        let name = target.name.get()?.clone();
        let (at, rank) = target
            .newest()
            .unwrap_or_else(|| (actor.clone(), Rank::default()));
        Some((Self { name, rank }, at))
    }

    fn of_instance<A: Actor>(at: &RawRef<A>) -> Option<&Self> {
        match &at.to {
            To::Local(cell) => cell.header.named(),
            To::Remote(remote) => remote.named.as_ref(),
            To::Redirected(_) => None,
        }
    }
}
