//! `Header`: the untyped half of an actor cell, with its id, life cycle, signals and observers.
//!
//! ```text
//! life, signals        the actor's phase, in one atomic word; requests that the actor should end
//! exit, panics         the reasons why an actor ends; turning a panic into such a reason
//! monitor, link        how other actors learn of an end
//! policy, parent       how the actor is restarted and stopped; its supervisor or owner
//! current, deadlock    the actor on whose behalf this thread runs; the calls that it waits for
//! label, header_ref    the actor's name in reports; references to a header
//! busy, open_work      whether a handler is waiting; background work that a stop waits for
//! senders, own_casts   the casts to the actor, and of the actor, that its end waits for
//! init_casts           the delayed casts of an `#[init]`, which may run again
//! eviction, pins       ending an idle actor early; which incarnation may handle a message
//! address, ref_name    the number and the name by which other nodes know the actor
//! confined, loom_tests the names whose keys must not be logged; tests of races between threads
//! ```
//!
//! Supervisors, supervised tasks and the root of a system have a header too, although they have no
//! cell or no message loop.
//!
//! Senders on all cores read an actor's header, so it is small, and no part changes per message.

mod address;
mod busy;
pub(crate) mod confined;
pub(crate) mod current;
pub(crate) mod deadlock;
pub(crate) mod eviction;
pub(crate) mod exit;
mod header_ref;
pub(crate) mod init_casts;
pub(crate) mod label;
pub(crate) mod life;
pub(crate) mod link;
#[cfg(all(test, quorate_loom))]
mod loom_tests;
pub(crate) mod monitor;
pub(crate) mod open_work;
pub(crate) mod own_casts;
pub(crate) mod panics;
mod parent;
mod pins;
pub(crate) mod policy;
pub(crate) mod ref_name;
pub(crate) mod senders;
pub(crate) mod signals;

use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use tokio::sync::Notify;

pub(crate) use self::header_ref::{HasHeader, HeaderRef, WeakHeaderRef};
pub(crate) use self::parent::{Owner, Parent};
use crate::admission::ActorAdmission;
use crate::header::deadlock::WaitEdges;
use crate::header::exit::ExitReason;
use crate::header::label::Label;
use crate::header::life::{Life, LifeWord};
use crate::header::link::Links;
use crate::header::monitor::Watcher;
use crate::header::ref_name::Named;
use crate::header::signals::{ControlSignals, Signal};
use crate::id::{ActorId, ActorType};
use crate::lease::fencing::{FencingTable, FencingToken};
use crate::lease::{Lease, Running};
use crate::runtime::sync::Mutex;

/// The index of the current method while no message is being handled.
const NO_METHOD: u32 = u32::MAX;

pub(crate) struct Header {
    pub(crate) id: ActorId,
    actor_type: &'static ActorType,
    /// The actor's name in reports, when it is not its type's name.
    label: Option<Box<Label>>,
    lease: Option<Box<HeldLease>>,
    pub(crate) life: Life,
    pub(crate) signals: ControlSignals,
    /// Whether this handler has [waited](Self::waits). Only the time slice's holder uses it.
    has_waited: AtomicBool,
    /// Whether the actor, or a supervisor above it, has an [`Owner`]. Set before the first start.
    is_owned: AtomicBool,
    /// The index of the method that is being handled.
    handling: AtomicU32,
    /// The supervisor's number for this child.
    key: AtomicU64,
    record: Mutex<Record>,
    rare: OnceLock<Box<Rare>>,
}

/// The state that changes at starts and ends only.
#[derive(Default)]
struct Record {
    /// The supervisor, once it has accepted the actor as a child.
    parent: Option<Arc<Parent>>,
    /// How often the supervisor has asked the actor to end.
    shutdown_requests: u32,
    /// Why the present incarnation ends; `None` until it begins to end.
    ending: Option<ExitReason>,
    /// Why the last incarnation has ended.
    last_exit: Option<ExitReason>,
}

/// The state that most actors never need.
#[derive(Default)]
struct Rare {
    watchers: Mutex<Vec<Watcher>>,
    links: Links,
    /// Notified at each change of `eviction`. Once the actor is [observed](Life::observe), it is
    /// also notified when an incarnation ends or the actor is closed.
    life_changed: Notify,
    /// The calls that the current handler waits for.
    waits: WaitEdges,
    /// See [`Endpoint::number`](crate::actor::request::node_link::Endpoint::number).
    number: OnceLock<u64>,
    named: OnceLock<Named>,
    work: open_work::WorkCounts,
    senders: senders::Senders,
    own_casts: OnceLock<own_casts::OwnCasts>,
    init: Mutex<init_casts::InitState>,
    /// An [`Eviction`](eviction::Eviction).
    eviction: AtomicU8,
}

/// An actor's lease, and its system's table of the highest known epoch of each singleton.
struct HeldLease {
    lease: Lease,
    highest: Arc<FencingTable>,
    /// See [`Header::note_busy`].
    is_busy: AtomicBool,
    admission: Option<Arc<ActorAdmission>>,
}

impl HeldLease {
    fn new(lease: Lease, highest: Arc<FencingTable>) -> Self {
        Self {
            admission: lease.admission.clone().map(ActorAdmission::new),
            lease,
            highest,
            is_busy: AtomicBool::new(false),
        }
    }
}

/// Proof that [`Header::begin`] has begun an incarnation. Its holder runs that incarnation.
#[must_use = "the actor stays alive for ever, and nobody runs it"]
pub(crate) struct Begun(());

/// Why no incarnation was begun.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NotBegun {
    /// The last incarnation has not ended.
    Occupied,
    /// The supervisor has asked the actor to end meanwhile.
    ShutDown,
}

impl Header {
    #[inline(always)]
    pub(crate) fn new(
        actor_type: &'static ActorType,
        label: Option<Label>,
        lease: Option<(Lease, Arc<FencingTable>)>,
    ) -> Self {
        crate::metrics::register(actor_type);
        let (id, label) = (ActorId::next(), label.map(Box::new));
        let lease = lease.map(|(lease, highest)| Box::new(HeldLease::new(lease, highest)));
        Self {
            id,
            actor_type,
            label,
            lease,
            life: Life::default(),
            signals: ControlSignals::default(),
            has_waited: AtomicBool::new(false),
            is_owned: AtomicBool::new(false),
            handling: AtomicU32::new(NO_METHOD),
            key: AtomicU64::new(0),
            record: Mutex::default(),
            rare: OnceLock::new(),
        }
    }

    /// Begins an incarnation. The caller is the supervisor, or a start that had to wait for the
    /// last incarnation to end. All earlier signals are cleared, except for the lease's expiry.
    ///
    /// `shutdown_requests` is the [number of requests](Self::shutdown_requests) when the start was
    /// decided.
    ///
    /// # Errors
    /// Nothing has begun, see [`NotBegun`].
    #[inline]
    pub(crate) fn begin(&self, shutdown_requests: u32) -> Result<Begun, NotBegun> {
        let mut record = self.record.lock();
        if !self.is_vacant() {
            return Err(NotBegun::Occupied);
        }
        if record.shutdown_requests != shutdown_requests {
            return Err(NotBegun::ShutDown);
        }
        // Reset before the actor is alive, or a signal to the new incarnation could be lost.
        self.signals.reset();
        if let Some(rare) = self.rare.get() {
            rare.senders.reopen();
        }
        self.handling.store(NO_METHOD, Ordering::Relaxed);
        record.ending = None;
        if self.life.load().is_normal() {
            record.last_exit = Some(ExitReason::Normal);
        }
        self.life.begin();
        Ok(Begun(()))
    }

    /// Ends the incarnation after its state was dropped. Lets the next incarnation begin, and then
    /// tells the linked actors and the monitors.
    #[inline]
    pub(crate) fn end(&self, reason: &ExitReason) {
        if !self.life.load().is_normal() {
            self.set_last_exit(reason);
        }
        if self.life.exit().is_observed() {
            self.end_observed(reason);
        }
    }

    fn end_observed(&self, reason: &ExitReason) {
        // Collected before the next incarnation can begin, whose observers must not be told.
        let observers = self.take_observers();
        self.notify_if_observed(self.life.vacate());
        observers.notify(self.id, reason);
    }

    /// Gives up an actor that runs on and cannot be stopped: closes the cell, and tells the actors
    /// that are linked and the monitors without waiting for the end.
    pub(crate) fn give_up(&self, reason: &ExitReason) {
        self.set_last_exit(reason);
        self.close();
        if self.life.load().is_observed() {
            self.take_observers().notify(self.id, reason);
        }
    }

    /// Notes that no successor is coming for now.
    #[inline]
    pub(crate) fn close(&self) {
        self.notify_if_observed(self.life.close());
    }

    /// True while an incarnation lives: it can be monitored and linked.
    #[inline]
    pub(crate) fn is_alive(&self) -> bool {
        self.life.load().is_alive()
    }

    /// True when the next incarnation may begin.
    #[inline]
    pub(crate) fn is_vacant(&self) -> bool {
        self.life.load().is_vacant()
    }

    /// True when no successor is coming for now.
    #[inline]
    pub(crate) fn is_gone(&self) -> bool {
        self.life.load().is_gone()
    }

    /// Returns the number of the present or last incarnation, from 1.
    #[inline]
    pub(crate) fn incarnation(&self) -> u64 {
        self.life.load().incarnation()
    }

    /// True while the incarnation of this number lives.
    #[inline]
    pub(crate) fn is_incarnation_alive(&self, incarnation: u64) -> bool {
        let life = self.life.load();
        life.incarnation() == incarnation && life.is_alive()
    }

    /// Waits until the actor has ended and no successor is coming.
    pub(crate) async fn gone(&self) {
        self.until(|life| life.is_gone() && life.is_vacant()).await;
    }

    /// Waits until the next incarnation may begin.
    pub(crate) async fn vacant(&self) {
        self.until(LifeWord::is_vacant).await;
    }

    async fn until(&self, is_reached: impl Fn(LifeWord) -> bool) {
        if is_reached(self.life.load()) {
            return;
        }
        let changed = &self.observed().life_changed;
        loop {
            // Created before the `load`, so that it is notified of any change that `load` misses.
            let notified = changed.notified();
            if is_reached(self.life.load()) {
                return;
            }
            notified.await;
        }
    }

    #[inline]
    fn notify_if_observed(&self, before: LifeWord) {
        if before.is_observed() {
            self.rare().life_changed.notify_waiters();
        }
    }

    /// Returns the actor's links, to add one. After locking them, the caller must check that the
    /// actor [is alive](Self::is_alive).
    pub(crate) fn links(&self) -> &Links {
        &self.observed().links
    }

    /// The actor's links, if it ever had one.
    pub(crate) fn known_links(&self) -> Option<&Links> {
        self.rare.get().map(|rare| &rare.links)
    }

    /// Returns the rare state, and marks the actor as observed so that its changes are announced.
    fn observed(&self) -> &Rare {
        let rare = self.rare();
        self.life.observe();
        rare
    }

    fn rare(&self) -> &Rare {
        self.rare.get_or_init(Box::default)
    }

    /// Signals the present incarnation. The supervisor, too, hears of an expired lease.
    #[inline]
    pub(crate) fn signal(&self, signal: Signal) {
        self.signals.send(signal);
        if signal == Signal::LeaseExpired {
            self.notify_parent();
        }
    }

    /// Asks the actor to end, on behalf of its supervisor. This reaches the present incarnation,
    /// and cancels a start that waits for that incarnation to end.
    pub(crate) fn signal_from_parent(&self, signal: Signal) {
        self.record.lock().shutdown_requests += 1;
        self.signals.send_from_parent(signal);
    }

    /// Returns how often the supervisor has asked the actor to end.
    pub(crate) fn shutdown_requests(&self) -> u32 {
        self.record.lock().shutdown_requests
    }

    /// Returns the exit reason of the last incarnation.
    #[inline]
    pub(crate) fn last_exit(&self) -> Option<ExitReason> {
        let life = self.life.load();
        if life.is_normal() && !life.is_alive() {
            return Some(ExitReason::Normal);
        }
        self.record.lock().last_exit.clone()
    }

    fn set_last_exit(&self, reason: &ExitReason) {
        self.record.lock().last_exit = Some(reason.clone());
    }

    /// Notes why the present incarnation ends. A reply port that is dropped on its behalf from now
    /// on answers `Exited(reason)`.
    pub(crate) fn set_ending(&self, reason: &ExitReason) {
        self.record.lock().ending = Some(reason.clone());
    }

    /// Returns why this incarnation ends; `None` until it begins to end.
    pub(crate) fn ending(&self, incarnation: u64) -> Option<ExitReason> {
        let record = self.record.lock();
        // Read under the lock, so that the next incarnation cannot begin meanwhile.
        match self.life.load() {
            life if life.incarnation() != incarnation => None,
            life if life.is_normal() => Some(ExitReason::Normal),
            _ => record.ending.clone(),
        }
    }

    #[inline]
    pub(crate) fn actor_type(&self) -> &'static ActorType {
        self.actor_type
    }

    /// Returns the wire name of the actor's type.
    #[inline]
    pub(crate) fn type_name(&self) -> &'static str {
        self.actor_type.name
    }

    /// Returns the actor's name in reports: its registered name, its id under its supervisor, or
    /// the name of its type.
    #[inline]
    pub(crate) fn name(&self) -> &str {
        self.label
            .as_ref()
            .map_or(self.actor_type.name, |label| label.as_str())
    }

    pub(crate) fn shared_name(&self) -> Arc<str> {
        self.label
            .as_ref()
            .map_or_else(|| self.actor_type.name.into(), |label| label.to_shared())
    }

    /// Returns the name that the actor is registered under, if it is.
    #[inline]
    pub(crate) fn registered_name(&self) -> Option<&'static str> {
        self.label.as_ref()?.name()
    }

    /// Returns the number under which the actor's own supervisor knows it. To any other supervisor
    /// the number may mean another child.
    #[inline]
    pub(crate) fn key(&self) -> u64 {
        self.key.load(Ordering::Relaxed)
    }

    /// True when the actor may not start again: its lease has expired.
    #[inline]
    pub(crate) fn has_lease_expired(&self) -> bool {
        self.signals.has_lease_expired() || !self.has_valid_lease()
    }

    /// The lease that the actor's outputs are bound to.
    #[inline]
    pub(crate) fn lease(&self) -> Option<&Lease> {
        self.lease.as_ref().map(|held| &held.lease)
    }

    /// Notes that this thread runs code of the actor, if a lease bounds it.
    #[inline]
    pub(crate) fn begin_leased_code(&self) -> Option<Running<'_>> {
        self.lease().and_then(Lease::begin_code)
    }

    /// True if the actor's lease is valid, or if it has none.
    #[inline]
    pub(crate) fn has_valid_lease(&self) -> bool {
        self.lease().is_none_or(Lease::is_valid)
    }

    /// False when the lease is not valid any more, or this system has heard from a later holder.
    #[inline]
    pub(crate) fn may_act(&self) -> bool {
        self.lease.as_ref().is_none_or(|held| {
            held.lease.is_valid() && !held.highest.is_superseded(held.lease.token)
        })
    }

    /// Returns the fencing token of all that the actor sends.
    #[inline]
    pub(crate) fn token(&self) -> FencingToken {
        self.lease().map_or(FencingToken::NONE, |lease| lease.token)
    }

    /// Notes that a handler is over. The actor then waits for nothing, even if it keeps unfinished
    /// calls for a later handler.
    #[inline]
    pub(crate) fn end_handler(&self) {
        if self.has_waited.load(Ordering::Relaxed) {
            self.has_waited.store(false, Ordering::Relaxed);
            self.clear_waits();
        }
    }

    #[cold]
    fn clear_waits(&self) {
        if let Some(waits) = self.waits() {
            waits.clear();
        }
    }

    #[inline]
    pub(crate) fn set_handling(&self, method: usize) {
        // Truncation is harmless: no actor has so many methods.
        let method = method as u32;
        // Written only when it changes: senders on other cores read the same cache line.
        if self.handling.load(Ordering::Relaxed) != method {
            self.handling.store(method, Ordering::Relaxed);
        }
    }

    /// Returns the method that is being handled, for reports and metrics.
    pub(crate) fn handling(&self) -> &'static str {
        let methods = self.actor_type.methods;
        methods
            .get(self.handling.load(Ordering::Relaxed) as usize)
            .copied()
            .unwrap_or("a handler")
    }
}
