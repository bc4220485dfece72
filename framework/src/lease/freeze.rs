//! A *freeze* stops all actors under one lease from beginning work, until none of them is in the
//! middle of a handler. A backup uses this to see them all at one moment.
//!
//! An actor checks for a freeze in each time slice (one run of the actor by the scheduler), and
//! after each handler that has waited. At the end of a time slice it records whether it is *busy*,
//! which means that its code waits at an `.await`. So while there is no freeze, the check costs one
//! atomic load for each time slice.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::Waker;

use super::Lease;
use crate::id::ActorId;
use crate::runtime::lock::Mutex;
use tokio::time::Instant;

/// The kinds of work that a freeze puts off. An actor can always end during a freeze. But if its
/// stop waits for unfinished work, such as a pipe, that work stays frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Freeze {
    /// Timers, and messages from senders without a lease. Messages from senders with a lease
    /// overtake the frozen messages, because a running handler may be waiting for them.
    NewWork,
    /// As `NewWork`, and also casts from senders with a lease, unless a call from such a sender
    /// waits behind them. This brings actors to rest that keep each other busy with casts.
    NewWorkAndCasts,
    /// All handlers and starts.
    AllWork,
}

/// Returns whether an autosaved actor has no pending save or output. Its outputs wait in a queue,
/// the *gate*, until its saves are confirmed, so this checks that the gate is empty.
type GateCheck = Box<dyn Fn() -> bool + Send + Sync>;

/// The freeze of one lease, and the work that is still under way.
#[derive(Default)]
pub(crate) struct FreezeState {
    /// Whether there is a freeze, readable without the lock. The fences of
    /// [`Lease::is_running_code`] and `Lease::begin_code` order it: if `is_running_code` has missed
    /// a time slice, that time slice sees the freeze.
    is_frozen: AtomicBool,
    /// The number of actors whose handler, start or stop waits.
    busy: AtomicUsize,
    /// Whether a planned move to another node has begun. The move must wait for the running
    /// attempts of effects. Each kind of effect has a lock, which orders the accesses to this flag.
    /// So an attempt that began without seeing the flag is in the list of attempts that the move
    /// reads afterwards.
    is_moving: AtomicBool,
    actors: Mutex<WaitingActors>,
}

#[derive(Default)]
struct WaitingActors {
    freeze: Option<Freeze>,
    wakers: BTreeMap<ActorId, Waker>,
    gates: BTreeMap<ActorId, GateCheck>,
    /// The last time at which a stopping actor has waited for a reply port in vain.
    gave_up_on_ports: Option<Instant>,
}

#[doc(hidden)]
impl Lease {
    /// Begins, changes or ends the freeze of all actors with this lease.
    pub fn set_freeze(&self, freeze: Option<Freeze>) {
        let Some(state) = &self.freeze else { return };
        let mut actors = state.actors.lock();
        actors.freeze = freeze;
        state.is_frozen.store(freeze.is_some(), Ordering::Relaxed);
        let wakers = std::mem::take(&mut actors.wakers);
        drop(actors);
        wakers.into_values().for_each(Waker::wake);
    }

    /// Returns whether no actor is in a handler or a hook, and all gates are empty. Once this is
    /// true under [`Freeze::AllWork`], only the stop of an actor can make it false again.
    pub fn is_at_rest(&self) -> bool {
        let Some(state) = &self.freeze else {
            return true;
        };
        // The order of the checks matters: work passes from running code to a waiting handler, and
        // then to a gate, so checking in that order cannot miss it.
        !self.is_running_code()
            && state.busy.load(Ordering::Acquire) == 0
            && state
                .actors
                .lock()
                .gates
                .values()
                .all(|is_empty| is_empty())
    }

    /// Returns this lease for an actor that must go on working during a freeze.
    #[must_use]
    pub fn never_frozen(self) -> Self {
        Self {
            freeze: None,
            ..self
        }
    }
}

impl Lease {
    pub(crate) fn set_moving(&self, is_moving: bool) {
        if let Some(state) = &self.freeze {
            state.is_moving.store(is_moving, Ordering::Relaxed);
        }
    }

    pub(crate) fn is_moving(&self) -> bool {
        (self.freeze.as_ref()).is_some_and(|it| it.is_moving.load(Ordering::Relaxed))
    }
}

impl FreezeState {
    /// Returns the freeze. If there is one, its next change wakes the actor.
    #[inline]
    pub(crate) fn poll(&self, actor: ActorId, waker: &Waker) -> Option<Freeze> {
        self.is_frozen
            .load(Ordering::Relaxed)
            .then(|| self.register(actor, waker))?
    }

    #[cold]
    fn register(&self, actor: ActorId, waker: &Waker) -> Option<Freeze> {
        let mut actors = self.actors.lock();
        let freeze = actors.freeze?;
        actors.wakers.entry(actor).or_insert_with(|| waker.clone());
        Some(freeze)
    }

    /// Adds an actor to the count of busy actors, or removes it. The `Release` pairs with the load
    /// in [`Lease::is_at_rest`], which must not miss the saves that a finished handler has left in
    /// its gate.
    pub(crate) fn count_busy(&self, is_busy: bool) {
        if is_busy {
            self.busy.fetch_add(1, Ordering::Release);
        } else {
            self.busy.fetch_sub(1, Ordering::Release);
        }
    }

    /// Sets or removes the function that checks whether an actor's gate is empty.
    pub(crate) fn set_gate(&self, actor: ActorId, is_empty: Option<GateCheck>) {
        let mut actors = self.actors.lock();
        let last = actors.gates.remove(&actor);
        actors.gates.extend(Some(actor).zip(is_empty));
        drop((actors, last));
    }

    pub(crate) fn note_port_given_up(&self) {
        self.actors.lock().gave_up_on_ports = Some(Instant::now());
    }

    pub(crate) fn last_port_given_up(&self) -> Option<Instant> {
        self.actors.lock().gave_up_on_ports
    }
}
