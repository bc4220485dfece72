//! The decisions of a supervisor as a pure state machine: which children to start, stop, kill and
//! give up, and when.
//!
//! ```text
//! child:       Idle -> Starting -> Running
//!              Running -> Starting | Waiting | Idle   it exits: restarted now, later, or not
//!              Running -> Ended                       it exits during a boot or a group restart,
//!                                                     and the exit is handled afterwards
//!              Waiting -> Starting                    a retry is due, or the back-off is over
//!              Waiting, Starting -> Idle              its lease has expired
//!              Running, Starting -> Stopping          it is asked to stop
//!              Stopping -> Killed -> Stuck            each step follows a timeout
//! supervisor:  Booting -> Running <-> RestartingGroup one_for_all and rest_for_one only
//!              any of them -> Stopping -> Ended
//! ```
//!
//! Call a `handle_*` method with each event, then [`StateMachine::poll_command`] until it returns
//! `None`, then sleep until [`StateMachine::next_deadline`] at most.
//!
//! The *boot* is the first start of the declared children, one after another. A *group restart*
//! stops and restarts several children together. To *close* a child is to make its refs answer
//! `Gone`, instead of waiting for a restart.
//!
//! A `Key` is the number of a child. Keys grow in start order, and children stop in the reverse
//! order, one by one. The children of a dynamic supervisor stop all at once. Some children of a
//! root are *owned* by another actor, which stops them at its own end. So the root stops the other
//! children first, and then any owned children that remain.
//!
//! - [`model`]: the types that the driver shares with this module
//! - [`record`], [`table`]: one child, and all of them in start order
//! - [`restart`]: whether and when a single child is restarted after its exit
//! - [`group`]: restarts of several children together
//! - [`stop`]: stopping one child, and the supervisor
//! - [`admin`]: requests to add, terminate, start again or delete a child
//! - [`fast_path`]: shortcuts without commands, for children of a root that never restart
//!
//! Architecture invariant: the code in this folder uses no clock, random source, task or actor.

mod admin;
mod fast_path;
mod group;
mod model;
mod record;
mod restart;
mod stop;
mod table;
#[cfg(test)]
mod tests;

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use tokio::time::Instant;

use self::group::GroupRestart;
pub(crate) use self::model::{Cause, ChildState, Command, Ending, SupervisorKind};
use self::record::ChildRecord;
use self::table::ChildTable;
use super::Flags;
use super::intensity::RestartWindow;
use crate::header::exit::ExitReason;
use crate::header::policy::Restart;
pub(crate) use crate::id::Key;

/// Time between a kill and the report that the child is stuck.
pub(crate) const STUCK_AFTER: Duration = Duration::from_millis(500);

#[derive(Clone, Debug, PartialEq, Eq)]
enum Phase {
    /// The children are starting in order. `at` is the child whose start was begun last.
    Booting {
        at: Option<Key>,
    },
    Running,
    RestartingGroup(GroupRestart),
    Stopping(Ending),
    Ended,
}

/// The state machine of one supervisor incarnation.
///
/// It keeps an `E` with each child: the entry that the driver needs to carry out commands.
#[derive(Clone, Debug)]
pub(crate) struct StateMachine<E = ()> {
    flags: Flags,
    kind: SupervisorKind,
    phase: Phase,
    window: RestartWindow,
    children: ChildTable<ChildRecord<E>>,
    deadlines: BTreeSet<(Instant, Key)>,
    commands: VecDeque<Command<E>>,
    /// Children whose exit or restart waits until the boot or the group restart is over, in order.
    postponed: VecDeque<Key>,
    next_key: u64,
    /// While the supervisor stops, all children with this key or a higher one have stopped or are
    /// stuck, unless another actor owns them. The search for the next child to stop begins below
    /// this key, so that it does not scan the same children again.
    stopped_from: Key,
    /// State of the generator that draws the jitter of back-offs.
    seed: u64,
}

impl<E> StateMachine<E> {
    /// Creates the state of a supervisor that has not booted. `seed` seeds the jitter of back-offs.
    pub(crate) fn new(flags: Flags, kind: SupervisorKind, seed: u64) -> Self {
        Self {
            flags,
            kind,
            phase: Phase::Booting { at: None },
            window: RestartWindow::new(flags.intensity, flags.period),
            children: ChildTable::new(),
            deadlines: BTreeSet::new(),
            commands: VecDeque::new(),
            postponed: VecDeque::new(),
            next_key: 0,
            stopped_from: Key(u64::MAX),
            seed,
        }
    }

    /// Returns the next command for the driver.
    pub(crate) fn poll_command(&mut self) -> Option<Command<E>> {
        self.commands.pop_front()
    }

    /// Returns the instant at which `handle_deadline` is due.
    pub(crate) fn next_deadline(&self) -> Option<Instant> {
        self.deadlines.first().map(|(deadline, _)| *deadline)
    }

    /// Returns the state of a child, or `None` for an unknown key.
    pub(crate) fn child_state(&self, key: Key) -> Option<ChildState> {
        self.children.get(key).map(|child| child.state)
    }

    /// Returns the driver's entry of a child.
    #[inline]
    pub(crate) fn entry(&self, key: Key) -> Option<&E> {
        self.children.get(key).map(|child| &child.entry)
    }

    pub(crate) fn entry_mut(&mut self, key: Key) -> Option<&mut E> {
        self.children.get_mut(key).map(|child| &mut child.entry)
    }

    /// Iterates over the driver's entries in start order.
    pub(crate) fn entries(&self) -> impl DoubleEndedIterator<Item = (Key, &E)> {
        self.children.iter().map(|(key, child)| (key, &child.entry))
    }

    /// Drops all children. Call this only after the supervisor has ended.
    pub(crate) fn clear(&mut self) {
        self.children = ChildTable::new();
    }

    /// Starts the children in order.
    pub(crate) fn handle_boot(&mut self, now: Instant) {
        debug_assert_eq!(self.phase, Phase::Booting { at: None });
        self.boot_next(now, None);
    }

    pub(crate) fn handle_started(&mut self, now: Instant, key: Key) {
        if let Some(child) = self.children.get_mut(key) {
            child.is_new = false;
        }
        // A child that is being stopped may report its start late. Its stop is under way already.
        if let Some(ChildState::Starting(_)) = self.child_state(key) {
            self.set_state(key, ChildState::Running);
            self.start_next(now, key);
        }
    }

    /// Handles a child whose start answered "ignore": it has declined to run, which is not a
    /// failure.
    pub(crate) fn handle_ignored(&mut self, now: Instant, key: Key) {
        match self.child_state(key) {
            Some(ChildState::Starting(_)) if !self.is_ending() => {
                self.close_child(key);
                self.start_next(now, key);
            }
            _ => self.child_stopped(now, key),
        }
    }

    /// Handles a child whose start failed, or that ended before it had started.
    ///
    /// A child whose lease has expired is not restarted, because another node may run it. Its
    /// failure does not count against the restart limit either.
    pub(crate) fn handle_start_failed(&mut self, now: Instant, key: Key, reason: ExitReason) {
        match self.child_state(key) {
            Some(ChildState::Starting(cause))
                if reason == ExitReason::LeaseExpired && cause != Cause::Added =>
            {
                self.handle_ignored(now, key);
            }
            Some(ChildState::Starting(cause)) if !self.is_ending() => match cause {
                Cause::Boot => {
                    self.close_child(key);
                    self.stop_all(now, Ending::BootFailed { child: key, reason });
                }
                Cause::Added => self.discard(key),
                Cause::Requested => self.close_child(key),
                Cause::Restart => drop(self.retry_restart(now, key)),
                Cause::Group => {
                    if self.retry_restart(now, key).is_ok() {
                        self.resume(now);
                    }
                }
            },
            // A dormant child counts as running, so the failure of its start is handled as an exit.
            Some(ChildState::Running) => self.handle_exited(now, key, &reason),
            _ => self.child_stopped(now, key),
        }
    }

    /// Handles a child that has ended because of `stop_after_idle`. A permanent child becomes
    /// *dormant*: it starts again at its next message. This does not count as a restart, and does
    /// not affect other children.
    pub(crate) fn handle_exited_idle(&mut self, now: Instant, key: Key) {
        let comes_back = self.children.get(key).is_some_and(|child| {
            child.state == ChildState::Running && child.policy().restart == Restart::Permanent
        });
        if comes_back && !self.is_ending() {
            self.commands.push_back(Command::StartDormant(key));
        } else {
            self.handle_exited(now, key, &ExitReason::Shutdown);
        }
    }

    /// Handles a child that has stopped itself, and has left casts for its next incarnation. It
    /// becomes dormant, so that those casts start it, which does not count as a restart. That also
    /// holds for a child that was asked to stop, which keeps its deadline.
    pub(crate) fn handle_exited_with_casts(&mut self, now: Instant, key: Key, reason: &ExitReason) {
        match self.child_state(key) {
            Some(ChildState::Running) if self.is_ending() || !self.restarts_groups() => {
                self.commands.push_back(Command::StartDormant(key));
            }
            Some(ChildState::Stopping) => {
                (self.commands).extend([Command::StartDormant(key), Command::Stop(key)]);
            }
            _ => self.handle_exited(now, key, reason),
        }
    }

    pub(crate) fn handle_exited(&mut self, now: Instant, key: Key, reason: &ExitReason) {
        match self.child_state(key) {
            Some(ChildState::Running) => match &self.phase {
                Phase::Running => self.decide_restart(now, key, reason),
                Phase::RestartingGroup(group) if group.is_stopping(key) => {
                    self.child_stopped(now, key);
                }
                Phase::Booting { .. } | Phase::RestartingGroup(_) => self.postpone(key, reason),
                Phase::Stopping(_) | Phase::Ended => self.child_stopped(now, key),
            },
            Some(ChildState::Starting(_)) => self.handle_start_failed(now, key, reason.clone()),
            _ => self.child_stopped(now, key),
        }
    }

    /// Handles the expiry of a child's lease.
    ///
    /// A running child ends by itself, so only a child that waits for its restart is affected. If a
    /// group restart is waiting for this child, it begins at once. The child's own start then fails
    /// because of the expired lease, and the other members restart without it.
    pub(crate) fn handle_lease_expired(&mut self, now: Instant, key: Key) {
        if self.is_waiting(key) {
            if self.restarts_groups() {
                self.restart_waiting(now, key);
            } else {
                self.close_child(key);
            }
        }
    }

    /// Returns whether the child waits for its restart.
    pub(crate) fn is_waiting(&self, key: Key) -> bool {
        self.child_state(key) == Some(ChildState::Waiting)
    }

    /// Retries a failed restart. The driver calls this after a [`Command::Retry`], once it has
    /// handled all other pending events.
    pub(crate) fn handle_retry(&mut self, now: Instant, key: Key) {
        if self.is_waiting(key) {
            self.restart_waiting(now, key);
        }
    }

    /// Handles all deadlines up to `now`: the end of a back-off, of a shutdown timeout, or of the
    /// time after which a killed child counts as stuck.
    pub(crate) fn handle_deadline(&mut self, now: Instant) {
        while let Some((deadline, key)) = self.deadlines.first().copied()
            && deadline <= now
        {
            self.set_deadline(key, None);
            match self.child_state(key) {
                Some(ChildState::Waiting) => self.restart_waiting(now, key),
                Some(ChildState::Stopping) => self.kill(now, key),
                Some(ChildState::Killed) => self.report_stuck(now, key),
                Some(_) | None => {}
            }
        }
    }

    /// Starts the child after `key`, if the boot or the group restart was waiting for `key` to
    /// start.
    fn start_next(&mut self, now: Instant, key: Key) {
        match &self.phase {
            Phase::Booting { at } if *at == Some(key) => self.boot_next(now, Some(key)),
            Phase::RestartingGroup(group) if group.is_starting(key) => {
                self.group_start_next(now, Some(key));
            }
            _ => {}
        }
    }

    fn boot_next(&mut self, now: Instant, after: Option<Key>) {
        let first = after.map_or(Key(0), Key::next);
        let next = self.children.range(first..).next().map(|(key, _)| key);
        if let Some(key) = next {
            self.phase = Phase::Booting { at: Some(key) };
            self.start(key, Cause::Boot);
        } else {
            self.commands.push_back(Command::Booted);
            self.resume(now);
        }
    }

    fn postpone(&mut self, key: Key, reason: &ExitReason) {
        if let Some(child) = self.children.get_mut(key) {
            child.state = ChildState::Ended;
            child.ext().postponed_exit = Some(reason.clone());
            self.postponed.push_back(key);
        }
    }

    /// Returns to `Running` after a boot or a group restart, then handles the postponed exits and
    /// restarts in their order. One of them may begin the next group restart.
    fn resume(&mut self, now: Instant) {
        self.phase = Phase::Running;
        while self.phase == Phase::Running
            && let Some(key) = self.postponed.pop_front()
        {
            let exit = self
                .children
                .get_mut(key)
                .and_then(ChildRecord::take_postponed_exit);
            match exit {
                Some(reason) => self.decide_restart(now, key, &reason),
                None if self.is_waiting(key) => self.restart_waiting(now, key),
                // A group restart has started or stopped the child in the meantime.
                None => {}
            }
        }
    }

    fn start(&mut self, key: Key, cause: Cause) {
        debug_assert!(
            !self.is_ending(),
            "nothing is started while everything stops"
        );
        self.set_deadline(key, None);
        if let Some(child) = self.children.get_mut(key) {
            (child.is_new, child.is_terminated) = (cause == Cause::Added, false);
        }
        if let Some(ChildState::Stuck) = self.child_state(key) {
            // Two incarnations never overlap: the start waits until the stuck one has ended.
            self.set_state(key, ChildState::StuckThenStart(cause));
            return;
        }
        self.set_state(key, ChildState::Starting(cause));
        self.commands.push_back(Command::Start(key));
    }

    /// Closes a child that does not run and will not be restarted by itself.
    ///
    /// The spec is kept for a later start by request. The specs of temporary children and of all
    /// children of a dynamic supervisor or a root are discarded, as in OTP.
    fn close_child(&mut self, key: Key) {
        let Some(child) = self.children.get(key) else {
            return;
        };
        if self.kind != SupervisorKind::Declared || child.policy().restart == Restart::Temporary {
            return self.discard(key);
        }
        self.set_idle(key);
        self.commands.push_back(Command::Close(key));
    }

    /// Forgets a child that does not run, with its spec.
    fn discard(&mut self, key: Key) {
        self.set_idle(key);
        let removed = self.children.remove(key);
        self.commands
            .extend(removed.map(|child| Command::Remove(key, child.entry)));
    }

    /// Returns whether the supervisor is stopping or has ended.
    fn is_ending(&self) -> bool {
        matches!(self.phase, Phase::Stopping(_) | Phase::Ended)
    }

    /// Marks a child as not running. Its refs wait for the next incarnation until it is closed.
    fn set_idle(&mut self, key: Key) {
        self.set_deadline(key, None);
        if let Some(child) = self.children.get_mut(key) {
            child.state = ChildState::Idle;
            child.is_new = false;
            drop(child.take_postponed_exit());
            child.drop_empty_ext();
        }
    }

    fn set_state(&mut self, key: Key, state: ChildState) {
        if let Some(child) = self.children.get_mut(key) {
            child.state = state;
        }
    }

    fn set_deadline(&mut self, key: Key, deadline: Option<Instant>) {
        let Some(child) = self.children.get_mut(key) else {
            return;
        };
        if let Some(old) = child.take_deadline() {
            self.deadlines.remove(&(old, key));
        }
        if let Some(new) = deadline {
            child.ext().deadline = Some(new);
            self.deadlines.insert((new, key));
        } else {
            child.drop_empty_ext();
        }
    }
}
