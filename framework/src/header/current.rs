//! The actor on whose behalf this thread runs, set while the actor is polled.
//!
//! So a lease bounds every output of its actor, a call of an actor to itself is an error, and a
//! reply port that is dropped says why. A task of [`Context::spawn`](crate::Context::spawn) runs on
//! behalf of its actor, too. Any other task runs on behalf of no actor, even if an actor has
//! spawned it; but a reply port that was moved there is still bound to the actor's lease.
//!
//! The tasks, threads and children of an incarnation are its *dependents*. Their requests to their
//! own actor are [pinned](pin_for) to that incarnation, so that no successor gets them.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::ptr::NonNull;

use crate::header::deadlock::{Callee, WaitEdge};
use crate::header::exit::ExitReason;
use crate::header::ref_name::RefName;
use crate::header::{Header, HeaderRef, pins};
use crate::id::ActorId;
use crate::lease::Lease;
use crate::lease::fencing::FencingToken;
use crate::mutations::ActorMutation;
use crate::runtime::sync::set;

thread_local! {
    /// The innermost frame of this thread: a local variable of an [`enter_frame`] that has not
    /// returned, or null.
    static CURRENT: Cell<*const ActorFrame> = const { Cell::new(std::ptr::null()) };
}

/// The actor that runs, for as long as its code is on the stack.
#[derive(Clone, Copy)]
struct ActorFrame {
    actor: NonNull<dyn ActingActor>,
    /// The header of `actor`.
    header: NonNull<Header>,
    incarnation: u64,
    role: Role,
    /// Whether the requests of this code are counted for a call with a key.
    is_counted: bool,
}

/// The kind of code that runs on behalf of an actor.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Turn,
    /// A turn whose outputs wait in the actor's gate.
    Pipelined,
    /// Code beside the actor's own turns, which may call the actor.
    Beside,
    /// As `Beside`, for a task or a thread that ends with the incarnation.
    Task,
}

impl ActorFrame {
    fn is_turn(&self) -> bool {
        matches!(self.role, Role::Turn | Role::Pipelined)
    }

    fn actor(&self) -> &dyn ActingActor {
        // SAFETY: frames are reached through `with` only, which runs while the function that made
        // the frame borrows the actor.
        unsafe { self.actor.as_ref() }
    }

    fn header_ref(&self) -> HeaderRef {
        self.actor().header_ref()
    }
}

/// An actor on whose behalf code runs.
pub(crate) trait ActingActor: Send + Sync + 'static {
    fn header(&self) -> &Header;

    fn header_ref(&self) -> HeaderRef;

    /// Marks the end of the incarnation in its mailbox: see `ActorCell::mark_end`. Does nothing
    /// outside of the actor's own turns.
    fn mark_end(&self);
}

/// Runs `f` on behalf of the present incarnation of an actor, in its own turn.
#[inline(always)]
pub(crate) fn enter<W: ActingActor, R>(actor: &W, f: impl FnOnce() -> R) -> R {
    let header = actor.header();
    let actor: &dyn ActingActor = actor;
    let frame = ActorFrame {
        actor: NonNull::from(actor),
        header: NonNull::from(header),
        incarnation: header.incarnation(),
        role: Role::Turn,
        is_counted: false,
    };
    enter_frame(frame, f)
}

/// Runs `f` within a frame, whose actor the caller borrows until this returns.
#[inline(always)]
fn enter_frame<R>(frame: ActorFrame, f: impl FnOnce() -> R) -> R {
    /// Restores the outer frame, after a panic too.
    struct Restore(*const ActorFrame);

    impl Drop for Restore {
        #[inline]
        fn drop(&mut self) {
            set(&CURRENT, self.0);
        }
    }

    let _restore = Restore(CURRENT.replace(&raw const frame));
    f()
}

/// Calls `f` with the innermost frame of this thread, if there is one.
#[inline]
fn with<R>(f: impl FnOnce(&Header, ActorFrame) -> R) -> Option<R> {
    // An error while the thread itself ends.
    let frame = CURRENT.try_with(Cell::get).ok()?;
    // SAFETY: the pointer is null or that of a local variable of an `enter_frame` on this thread.
    // As it is restored when that returns, that has not returned, and it does not before `f` does.
    let frame = unsafe { frame.as_ref() }?;
    // SAFETY: the caller of that `enter_frame` borrows the actor, and with it the header, until it
    // returns, which is after `f` has.
    let header = unsafe { frame.header.as_ref() };
    Some(f(header, *frame))
}

/// One incarnation of an actor, for code that may outlive it.
#[derive(Clone)]
pub(crate) struct Current {
    header: HeaderRef,
    incarnation: u64,
}

impl Current {
    /// Returns the present incarnation of an actor.
    pub(crate) fn of(header: &HeaderRef) -> Self {
        Self {
            header: header.clone(),
            incarnation: header.incarnation(),
        }
    }

    /// Runs a future on behalf of this incarnation, as its own turn.
    pub(crate) async fn scope<F: Future>(&self, future: F) -> F::Output {
        self.scope_as(Role::Turn, future).await
    }

    /// Runs a future on behalf of this incarnation, beside its turns.
    pub(crate) async fn scope_beside<F: Future>(&self, future: F) -> F::Output {
        self.scope_as(Role::Beside, future).await
    }

    /// Runs a future as a task that ends with this incarnation.
    pub(crate) async fn scope_task<F: Future>(&self, future: F) -> F::Output {
        self.scope_as(Role::Task, future).await
    }

    /// As [`scope_task`](Self::scope_task), for code that does not wait.
    pub(crate) fn run_as_task<R>(&self, code: impl FnOnce() -> R) -> R {
        enter_frame(self.frame(Role::Task), code)
    }

    async fn scope_as<F: Future>(&self, role: Role, future: F) -> F::Output {
        /// Drops the future on behalf of the actor, too.
        struct Scoped<'a, F> {
            current: &'a Current,
            role: Role,
            future: Pin<&'a mut Option<F>>,
        }

        impl<F> Drop for Scoped<'_, F> {
            fn drop(&mut self) {
                enter_frame(self.current.frame(self.role), || self.future.set(None));
            }
        }

        let mut scoped = Scoped {
            current: self,
            role,
            future: pin!(Some(future)),
        };
        poll_fn(|cx| {
            enter_frame(scoped.current.frame(scoped.role), || {
                let future = scoped.future.as_mut().as_pin_mut();
                future
                    .expect("the future is there until this is dropped")
                    .poll(cx)
            })
        })
        .await
    }

    fn frame(&self, role: Role) -> ActorFrame {
        let actor: &dyn ActingActor = &self.header;
        ActorFrame {
            actor: NonNull::from(actor),
            header: NonNull::from(&*self.header),
            incarnation: self.incarnation,
            role,
            is_counted: false,
        }
    }

    pub(crate) fn header(&self) -> &Header {
        &self.header
    }

    /// Returns why the incarnation ends, once it does.
    pub(crate) fn ending(&self) -> Option<ExitReason> {
        self.header.ending(self.incarnation)
    }

    /// The lease that the incarnation's outputs are bound to.
    pub(crate) fn lease(&self) -> Option<&Lease> {
        self.header.lease()
    }

    /// False when the lease is not valid any more, or the incarnation has ended.
    #[inline]
    pub(crate) fn may_act(&self) -> bool {
        self.is_valid() && self.header.is_incarnation_alive(self.incarnation)
    }

    /// False when the lease is not valid any more, or a later holder was heard of here.
    pub(crate) fn is_valid(&self) -> bool {
        self.header.may_act()
    }
}

/// An actor that runs by a future of its own, not by the loop of a cell.
impl ActingActor for HeaderRef {
    fn header(&self) -> &Header {
        self
    }

    fn header_ref(&self) -> HeaderRef {
        self.clone()
    }

    fn mark_end(&self) {}
}

/// Returns the incarnation on whose behalf the caller runs.
pub(crate) fn get() -> Option<Current> {
    with(|_, frame| Current {
        header: frame.header_ref(),
        incarnation: frame.incarnation,
    })
}

/// True while the caller runs on behalf of an actor.
pub(crate) fn is_set() -> bool {
    with(|_, _| ()).is_some()
}

/// True while the caller runs on behalf of an actor with a lease.
pub(crate) fn has_lease() -> bool {
    with(|header, _| header.lease().is_some()).unwrap_or(false)
}

/// True while the caller runs on behalf of an actor that was told to end.
pub(crate) fn is_stopping() -> bool {
    with(|header, _| header.signals.signal().is_some()).unwrap_or(false)
}

/// True in a pipelined method, but not in other actors that run within it.
#[inline]
pub(crate) fn is_pipelined() -> bool {
    with(|_, frame| frame.role == Role::Pipelined).unwrap_or(false)
}

/// Runs `f` as a part of the present turn, in which [`is_pipelined`] has this value.
pub(crate) fn with_pipelined<R>(is_pipelined: bool, f: impl FnOnce() -> R) -> R {
    let role = if is_pipelined {
        Role::Pipelined
    } else {
        Role::Turn
    };
    // The maker of the outer frame borrows the actor until after this has returned.
    match with(|_, frame| frame).filter(ActorFrame::is_turn) {
        Some(outer) => enter_frame(ActorFrame { role, ..outer }, f),
        None => f(),
    }
}

/// True within [`counted`], but not in other actors that run within it.
#[inline]
pub(crate) fn is_counted() -> bool {
    with(|_, frame| frame.is_counted).unwrap_or(false)
}

/// Runs `f` as a part of the present turn, in which [`is_counted`] is true.
pub(crate) fn counted<R>(f: impl FnOnce() -> R) -> R {
    let is_counted = true;
    // The maker of the outer frame borrows the actor until after this has returned.
    match with(|_, frame| frame) {
        Some(outer) => enter_frame(
            ActorFrame {
                is_counted,
                ..outer
            },
            f,
        ),
        None => f(),
    }
}

/// True in a task, a thread or an owned child, whose requests may need a [pin](pin_for).
#[inline]
pub(crate) fn is_dependent() -> bool {
    with(|header, frame| frame.role == Role::Task || header.is_owned()).unwrap_or(false)
}

/// Returns the [pin](super::pins) for a request of the caller to `target`. `pinned` is that of the
/// ref.
#[cold]
pub(crate) fn pin_for(target: &Header, pinned: u64) -> u64 {
    if pinned != 0 || ActorMutation::PinsNoDependent.is_planted() {
        return pinned;
    }
    let pin = with(|header, frame| match header.owner(target.id) {
        Some(owner) => pins::of_child(&owner, target),
        None if header.id == target.id && frame.role == Role::Task => {
            pins::of_task(frame.incarnation, target)
        }
        None => 0,
    });
    pin.unwrap_or(0)
}

/// True if `actor` owns the caller, and only waits for the end of its children.
pub(crate) fn has_lost_owner(actor: ActorId) -> bool {
    with(|header, _| header.owner(actor).is_some_and(|it| it.has_ended())).unwrap_or(false)
}

/// Returns the type of the running actor, and its method.
pub(crate) fn handling() -> Option<(&'static str, &'static str)> {
    with(|header, _| (header.type_name(), header.handling()))
}

/// True in a turn of this actor.
pub(crate) fn is(actor: ActorId) -> bool {
    with(|header, frame| frame.is_turn() && header.id == actor).unwrap_or(false)
}

/// True while the caller runs on behalf of the actor with this name.
pub(super) fn has_name(name: &RefName) -> bool {
    with(|header, _| header.named().is_some_and(|it| it.name == *name)).unwrap_or(false)
}

/// Returns the id of the actor on whose behalf the caller runs.
pub(crate) fn id() -> Option<ActorId> {
    with(|header, _| header.id)
}

/// Returns the actor whose turn this is, then its supervisors and owners below the root. None of
/// them can stop while the turn waits. Empty outside of a turn.
pub(crate) fn lineage() -> Vec<HeaderRef> {
    let actor = with(|_, frame| frame.is_turn().then(|| frame.header_ref()));
    std::iter::successors(actor.flatten(), |child| child.supervisor()).collect()
}

/// Notes that the current turn waits for a call to `target`. `None` outside of a turn.
pub(crate) fn wait_for(target: impl FnOnce() -> Callee, method: &'static str) -> Option<WaitEdge> {
    with(|_, frame| {
        frame
            .is_turn()
            .then(|| WaitEdge::new(frame.header_ref(), target(), method))
            .flatten()
    })
    .flatten()
}

/// False when the running actor's lease is not valid any more.
#[inline]
pub(crate) fn may_act() -> bool {
    with(|header, _| header.may_act()).unwrap_or(true)
}

/// The running actor's lease is not valid any more: it may have no output.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LeaseExpired;

/// Permits one output, and returns the fencing token for it.
#[inline]
pub(crate) fn token_for_output() -> Result<FencingToken, LeaseExpired> {
    with(|header, _| {
        if header.may_act() {
            Ok(header.token())
        } else {
            Err(LeaseExpired)
        }
    })
    .unwrap_or(Ok(FencingToken::NONE))
}

/// Marks the end of the running actor, before a reply port tells a caller of it: a caller that
/// hears of the end and calls again reaches the successor.
pub(crate) fn mark_end() {
    with(|_, frame| frame.actor().mark_end());
}

/// Returns why the running incarnation ends, once it does.
pub(crate) fn ending() -> Option<ExitReason> {
    with(|header, frame| header.ending(frame.incarnation)).flatten()
}
