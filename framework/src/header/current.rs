//! Tracks the actor on whose behalf this thread runs. A thread-local *frame* names that actor while
//! its code is polled.
//!
//! With this knowledge, the framework checks the actor's lease before each of its outputs, refuses
//! a call of an actor to itself, and lets a dropped reply port report why the actor ended. A task
//! of [`Context::spawn`](crate::Context::spawn) runs on behalf of its actor, too. Any other task
//! runs on behalf of no actor, even if an actor has spawned it. A reply port that is moved to such
//! a task is still bound to the actor's lease.
//!
//! The tasks, threads and children of an incarnation are its *dependents*. Their requests to their
//! own actor are [pinned](pin_for) to that incarnation, so that no successor gets them.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::ptr::NonNull;

use crate::header::deadlock::{Callee, WaitEdge};
use crate::header::exit::ExitReason;
use crate::header::open_work::{OpenWork, WorkKind};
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
    /// Whether `actor::outputs` watches the messages that this code sends, and the tasks and
    /// actors that it starts. That module either counts them or forbids them.
    is_counted: bool,
}

/// The kind of code that runs on behalf of an actor.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Turn,
    /// A turn of an actor with a store. Its replies and messages may have to wait in a queue, the
    /// actor's *gate*, until the turn's write is confirmed.
    Gated,
    /// Code that runs concurrently with the actor's turns. Unlike a turn, it may call the actor.
    Beside,
    /// As `Beside`, for a task or a thread that ends with the incarnation.
    Task,
}

impl ActorFrame {
    fn is_turn(&self) -> bool {
        matches!(self.role, Role::Turn | Role::Gated)
    }

    fn actor(&self) -> &dyn ActingActor {
        // SAFETY: frames are reached only through `with`, which runs while the function that made
        // the frame still borrows the actor.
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
    // `try_with` fails while the thread is ending.
    let frame = CURRENT.try_with(Cell::get).ok()?;
    // SAFETY: the pointer is null, or points to a local variable of an `enter_frame` on this
    // thread. `enter_frame` restores the pointer when it returns, so that call is still running,
    // and it cannot return before `f` does.
    let frame = unsafe { frame.as_ref() }?;
    // SAFETY: the caller of that `enter_frame` borrows the actor, and with it the header, until
    // `enter_frame` returns. That happens only after `f` has returned.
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

    pub(crate) fn open_work(&self, kind: WorkKind) -> OpenWork {
        OpenWork::new(self.header.clone(), kind)
    }

    /// Returns the reason why the incarnation ends; `None` until it begins to end.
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

    /// False when the lease is not valid any more, or this system has heard from a later holder of
    /// the lease.
    pub(crate) fn is_valid(&self) -> bool {
        self.header.may_act()
    }
}

/// An actor that is driven by its own future instead of the message loop of a cell, such as a
/// supervisor.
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

/// True within [`gated`], but not in another actor that runs inline there.
#[inline]
pub(crate) fn is_gated() -> bool {
    with(|_, frame| frame.role == Role::Gated).unwrap_or(false)
}

/// Runs `f` as a part of the present turn, in which [`is_gated`] is true.
pub(crate) fn gated<R>(f: impl FnOnce() -> R) -> R {
    let role = Role::Gated;
    // The copied frame stays valid: the code that made the outer frame borrows the actor until
    // after this function has returned.
    match with(|_, frame| frame).filter(ActorFrame::is_turn) {
        Some(outer) => enter_frame(ActorFrame { role, ..outer }, f),
        None => f(),
    }
}

/// True within [`counted`], but not in another actor that runs inline there.
#[inline]
pub(crate) fn is_counted() -> bool {
    with(|_, frame| frame.is_counted).unwrap_or(false)
}

/// Runs `f` as a part of the present turn, in which [`is_counted`] is true.
pub(crate) fn counted<R>(f: impl FnOnce() -> R) -> R {
    let is_counted = true;
    // The copied frame stays valid: the code that made the outer frame borrows the actor until
    // after this function has returned.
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

/// True if a request of the caller to `target` may need a [pin](pin_for).
#[inline]
pub(crate) fn may_need_pin(target: &Header) -> bool {
    with(|header, frame| {
        frame.role == Role::Task
            || header.is_owned()
            || (header.id == target.id && header.lease().is_some())
    })
    .unwrap_or(false)
}

/// Returns the [pin](super::pins) for a request of the caller to `target`. `pinned` is the pin that
/// the ref already has, or 0.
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
        None if header.id == target.id && header.lease().is_some() => pins::OWN,
        None => 0,
    });
    pin.unwrap_or(0)
}

/// True if `actor` owns the calling actor, and has stopped answering because it only waits for its
/// children to end.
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

/// The error that the running actor's lease is not valid any more, so that the actor may have no
/// outputs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LeaseExpired;

/// Checks that the running actor may have an output, and returns the fencing token to send with it.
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

/// Puts the *end mark* into the running actor's mailbox: messages behind that mark are for the next
/// incarnation. Call this before a reply port tells a caller of the end, so that the caller's next
/// call reaches the next incarnation.
pub(crate) fn mark_end() {
    with(|_, frame| frame.actor().mark_end());
}

/// Returns the reason why the running incarnation ends; `None` until it begins to end.
pub(crate) fn ending() -> Option<ExitReason> {
    with(|header, frame| header.ending(frame.incarnation)).flatten()
}
