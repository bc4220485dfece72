//! Connects the [state machine](super::state) of a supervisor to its children.
//!
//! The driver translates requests, and the reports in which children announce their start or end,
//! into events for the state machine. It then carries out the resulting commands. It decides
//! nothing and never waits. Its owner calls a `handle_*` method, then [`Driver::step`]. The owner
//! is the [task](super::server) of a supervisor, or the [root](super::root) of a system.
//!
//! - [`requests`]: requests to add, stop, start again, forget and list children
//! - [`commands`]: the commands of the state machine, and the log lines about them
//! - [`entry`]: the driver's data of one child
//! - [`deferred`]: actions that are postponed until after a step, because they may run user code

mod commands;
mod deferred;
mod entry;
mod requests;

use std::collections::{HashMap, HashSet, VecDeque};
use std::sync::Arc;

use tokio::sync::oneshot;
use tokio::time::Instant;

use self::deferred::{Deferred, DeferredActions};
use self::entry::ChildEntry;
use super::Flags;
use super::state::{Command, Ending, Key, StateMachine, SupervisorKind};
use super::unclean_exits::UncleanExits;
use crate::actor::start::child::{Child, Event, Happened, ReportTo, StuckActor};
use crate::actor::start::start_error::StartError;
use crate::header::exit::ExitReason;
use crate::header::signals::Signal;
use crate::header::{Begun, Header, Parent};

pub(crate) struct Driver {
    state: StateMachine<ChildEntry>,
    ids: HashMap<Arc<str>, Key>,
    /// The destination to which children send their reports for this driver.
    report_to: ReportTo,
    /// The supervisor as its children see it.
    parent: Arc<Parent>,
    /// Failed restarts to try again, after all other events.
    retries: VecDeque<Key>,
    /// Actors below this supervisor that were found stuck. Some may have ended since.
    stuck: Vec<StuckActor>,
    /// Receives a message when all children have started.
    booted: Option<oneshot::Sender<()>>,
    outcome: Option<Ending>,
    deferred: DeferredActions,
    unclean_exits: Arc<UncleanExits>,
}

/// The end of a supervisor's incarnation.
#[derive(Debug)]
pub(crate) struct Ended {
    pub(crate) outcome: Ending,
    /// Actors below the supervisor that are stuck and still run.
    pub(crate) stuck: Vec<StuckActor>,
}

impl Driver {
    /// Creates the driver of a new incarnation of a supervisor. The first [`step`](Self::step)
    /// begins to start `children` in order.
    pub(crate) fn new<'a>(
        parent: Arc<Parent>,
        unclean_exits: Arc<UncleanExits>,
        flags: Flags,
        kind: SupervisorKind,
        children: impl IntoIterator<Item = &'a (Arc<str>, Arc<dyn Child>)>,
        booted: Option<oneshot::Sender<()>>,
        report_to: ReportTo,
    ) -> Self {
        let mut driver = Self {
            state: StateMachine::new(flags, kind, crate::id::random()),
            ids: HashMap::new(),
            report_to,
            parent,
            retries: VecDeque::new(),
            stuck: Vec::new(),
            booted,
            outcome: None,
            deferred: DeferredActions::default(),
            unclean_exits,
        };
        for (id, child) in children {
            driver.add(Some(Arc::clone(id)), Arc::clone(child), true, None);
        }
        driver.state.handle_boot(Instant::now());
        driver
    }

    /// Carries out all commands. Returns the actions that may run user code, which the caller must
    /// run while it holds no lock.
    pub(super) fn step(&mut self) -> DeferredActions {
        while let Some(command) = self.state.poll_command() {
            self.carry_out(command);
        }
        std::mem::take(&mut self.deferred)
    }

    /// Returns how the supervisor ended, once all children have ended. The owner then calls
    /// [`end`](Self::end).
    pub(super) fn outcome(&self) -> Option<&Ending> {
        self.outcome.as_ref()
    }

    pub(super) fn next_deadline(&self) -> Option<Instant> {
        self.state.next_deadline()
    }

    /// Returns whether requests must wait, because the supervisor is still starting its declared
    /// children or is restarting a group of them.
    pub(super) fn is_busy(&self) -> bool {
        self.state.is_busy()
    }

    pub(super) fn handle_signal(&mut self, signal: Signal) {
        if signal == Signal::Kill {
            self.state.handle_kill(Instant::now());
        } else {
            self.state.handle_shutdown(Instant::now());
        }
    }

    pub(super) fn handle_deadline(&mut self) {
        let now = Instant::now();
        self.state
            .postpone_kills(now, |entry| entry.child.header().take_grace());
        self.state.handle_deadline(now);
    }

    pub(super) fn has_retries(&self) -> bool {
        !self.retries.is_empty()
    }

    /// Tries the next failed restart again. Call this after all other events.
    pub(super) fn handle_retry(&mut self) {
        if let Some(key) = self.retries.pop_front() {
            self.state.handle_retry(Instant::now(), key);
        }
    }

    /// Waits until the lease of a child expires.
    pub(super) async fn lease_expired(&self) {
        self.parent.lease_expired.notified().await;
    }

    /// Handles the report of a child.
    pub(super) fn handle_event(&mut self, event: Event) {
        let Event {
            key,
            happened,
            left,
        } = event;
        let now = Instant::now();
        self.add_stuck(left);
        let Some(entry) = self.state.entry_mut(key) else {
            return;
        };
        let header = entry.child.header();
        // A child whose lease has expired must not restart, whatever its exit reason was.
        let expired = header
            .has_lease_expired()
            .then_some(ExitReason::LeaseExpired);
        let reply = entry.take_start_reply();
        let (report, answer) = match happened {
            Happened::Started => {
                self.state.handle_started(now, key);
                ("started", Ok(()))
            }
            Happened::Ignored => {
                self.state.handle_ignored(now, key);
                ("ignored", Err(StartError::Ignored))
            }
            Happened::StartFailed(reason) => {
                let error = StartError::Failed(reason.clone());
                self.state
                    .handle_start_failed(now, key, expired.unwrap_or(reason));
                ("failed to start", Err(error))
            }
            Happened::ExitedIdle => {
                match &expired {
                    Some(expired) => self.state.handle_exited(now, key, expired),
                    None => self.state.handle_exited_idle(now, key),
                }
                ("exited", Err(StartError::Failed(ExitReason::Shutdown)))
            }
            Happened::ExitedExcused(reason) if expired.is_none() => {
                self.state.handle_exited_excused(now, key, &reason);
                ("exited", Err(StartError::Failed(reason)))
            }
            Happened::ExitedWithCasts(reason) if expired.is_none() => {
                self.state.handle_exited_with_casts(now, key, &reason);
                ("exited", Err(StartError::Failed(reason)))
            }
            Happened::Exited(reason)
            | Happened::ExitedExcused(reason)
            | Happened::ExitedWithCasts(reason) => {
                self.state
                    .handle_exited(now, key, expired.as_ref().unwrap_or(&reason));
                ("exited", Err(StartError::Failed(reason)))
            }
        };
        trace_report(key, report);
        if let Some(reply) = reply {
            self.deferred.push(Deferred::ReplyToStart(reply, answer));
        }
    }

    /// Cancels the restarts of children whose lease has expired. It scans all children, because the
    /// notification does not say which lease has expired. Such notifications are rare.
    pub(super) fn handle_lease_expired(&mut self) {
        let now = Instant::now();
        let has_expired = |(key, entry): &(Key, &ChildEntry)| {
            self.state.is_waiting(*key) && entry.child.header().has_lease_expired()
        };
        let expired = self.state.entries().filter(has_expired);
        let keys: Vec<Key> = expired.map(|(key, _)| key).collect();
        for key in keys {
            self.state.handle_lease_expired(now, key);
        }
    }

    /// Adds a child to the root without going through commands (the fast path), and begins its
    /// incarnation. The caller then runs the child's start itself. Returns `None` when the root
    /// starts no more children.
    #[inline]
    pub(super) fn add_begun(&mut self, child: Arc<dyn Child>) -> Option<(Key, Begun)> {
        let (key, entry) = self
            .state
            .add_starting(child.policy(), ChildEntry::new(child))?;
        Some((key, entry.child.header().begin_below(&self.parent, key.0)))
    }

    /// Records that a child which [`add_begun`](Self::add_begun) has added has started.
    #[inline]
    pub(super) fn mark_started(&mut self, key: Key) {
        self.state.mark_started(key);
        trace_report(key, "started");
    }

    /// Forgets an exited child of the root without going through commands (the fast path). The
    /// caller then closes the child's cell and frees its name.
    ///
    /// Returns false, and changes nothing, when the exit needs
    /// [`handle_event`](Self::handle_event).
    #[inline(always)]
    pub(super) fn remove_exited(&mut self, key: Key, header: &Header, reason: &ExitReason) -> bool {
        let is_plain = |entry: &ChildEntry| entry.is_plain() && !header.has_lease_expired();
        let is_removed = self.state.remove_exited(key, reason, is_plain);
        if is_removed {
            trace_report(key, "exited");
        }
        is_removed
    }

    /// Ends this incarnation of the supervisor, once [`outcome`](Self::outcome) is known. Children
    /// that were added at run time are closed and forgotten, as in OTP.
    pub(super) fn end(mut self) -> Ended {
        let outcome = self.outcome.take().unwrap_or(Ending::Shutdown);
        for (_, entry) in self.state.entries() {
            if !entry.is_declared() {
                // `remove` comes first, so that the name is free when `ActorRef::gone` returns.
                entry.child.remove();
                entry.child.close();
            }
        }
        self.step().run();
        self.state.clear();
        self.prune_stuck();
        let stuck = std::mem::take(&mut self.stuck);
        Ended { outcome, stuck }
    }

    /// Adds stuck actors to the list. The list is pruned only when its capacity is used up. Pruning
    /// each time would take quadratic time when many children miss the same deadline.
    fn add_stuck(&mut self, found: Vec<StuckActor>) {
        if self.stuck.len() + found.len() > self.stuck.capacity() {
            self.prune_stuck();
            self.stuck.reserve(self.stuck.len());
        }
        self.stuck.extend(found);
    }

    /// Keeps only the last entry of each stuck actor that still runs.
    fn prune_stuck(&mut self) {
        let mut seen = HashSet::new();
        self.stuck.reverse();
        self.stuck
            .retain(|stuck| stuck.header.is_alive() && seen.insert(stuck.header.id));
        self.stuck.reverse();
    }
}

#[inline]
fn trace_report(key: Key, report: &'static str) {
    tracing::trace!(target: "quorate::supervision", child = key.0, report, "a child reported");
}

impl Drop for Driver {
    /// Kills the children of a supervisor whose task is dropped early, because its runtime ends or
    /// it panics. Nothing else would end the children or answer their callers.
    fn drop(&mut self) {
        let end = |entry: &ChildEntry| {
            entry.child.signal(Signal::Kill);
            entry.child.close();
            // Refs may outlive the system. They must not keep the specs of its actors alive.
            if !entry.is_declared() {
                entry.child.remove();
            }
        };
        // After a panic, removed children may still be in the command queue.
        while let Some(command) = self.state.poll_command() {
            if let Command::Remove(_, entry) | Command::GiveUp(_, entry) = command {
                end(&entry);
            }
        }
        self.state.entries().for_each(|(_, entry)| end(entry));
    }
}
