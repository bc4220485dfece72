//! A state machine with a clock, for tests that name each event. Times are seconds since the start.

use std::time::Duration;

use tokio::time::Instant;

use crate::header::exit::ExitReason;
use crate::header::policy::{ChildPolicy, Restart, Shutdown};
use crate::supervision::state::{ChildState, Command, Key, StateMachine, SupervisorKind};
use crate::supervision::{Flags, Strategy};

pub(super) const A: Key = Key(0);
pub(super) const B: Key = Key(1);
pub(super) const C: Key = Key(2);

pub(super) const WORKER: ChildPolicy = ChildPolicy {
    restart: Restart::Permanent,
    shutdown: Shutdown::After(Duration::from_secs(5)),
    backoff: None,
    is_significant: false,
    pauses: false,
};

/// A supervisor's state machine and the instant at which the test began.
pub(super) struct Harness {
    pub(super) state: StateMachine,
    pub(super) start: Instant,
}

impl Harness {
    pub(super) fn new(kind: SupervisorKind, children: &[ChildPolicy]) -> Self {
        Self::with(Flags::DEFAULT, kind, children)
    }

    pub(super) fn with(flags: Flags, kind: SupervisorKind, children: &[ChildPolicy]) -> Self {
        let mut state = StateMachine::new(flags, kind, 1);
        for policy in children {
            state.add(*policy, ()).expect("there is room");
        }
        Self {
            state,
            start: Instant::now(),
        }
    }

    /// Creates and boots a supervisor, with all children running.
    pub(super) fn running(kind: SupervisorKind, children: &[ChildPolicy]) -> Self {
        Self::new(kind, children).boot()
    }

    pub(super) fn declared(strategy: Strategy, children: &[ChildPolicy]) -> Self {
        let flags = Flags {
            strategy,
            ..Flags::DEFAULT
        };
        Self::with(flags, SupervisorKind::Declared, children).boot()
    }

    pub(super) fn boot(mut self) -> Self {
        self.state.handle_boot(self.start);
        while let Some(Command::Start(key)) = self.commands().last() {
            self.state.handle_started(self.start, *key);
        }
        assert!(!self.state.is_busy(), "it has booted");
        self
    }

    pub(super) fn at(&self, seconds: f64) -> Instant {
        self.start + Duration::from_secs_f64(seconds)
    }

    pub(super) fn exited(&mut self, seconds: f64, key: Key, reason: &ExitReason) -> Vec<Command> {
        self.state.handle_exited(self.at(seconds), key, reason);
        self.commands()
    }

    pub(super) fn start_failed(&mut self, seconds: f64, key: Key) -> Vec<Command> {
        self.start_failed_of(seconds, key, crash())
    }

    pub(super) fn start_failed_of(
        &mut self,
        seconds: f64,
        key: Key,
        reason: ExitReason,
    ) -> Vec<Command> {
        self.state
            .handle_start_failed(self.at(seconds), key, reason);
        self.commands()
    }

    pub(super) fn lease_expired(&mut self, key: Key) -> Vec<Command> {
        self.state.handle_lease_expired(self.start, key);
        self.commands()
    }

    pub(super) fn started(&mut self, key: Key) -> Vec<Command> {
        self.state.handle_started(self.start, key);
        self.commands()
    }

    pub(super) fn deadline(&mut self, seconds: f64) -> Vec<Command> {
        self.state.handle_deadline(self.at(seconds));
        self.commands()
    }

    pub(super) fn shutdown(&mut self, seconds: f64) -> Vec<Command> {
        self.state.handle_shutdown(self.at(seconds));
        self.commands()
    }

    pub(super) fn commands(&mut self) -> Vec<Command> {
        std::iter::from_fn(|| self.state.poll_command()).collect()
    }

    pub(super) fn state_of(&self, key: Key) -> ChildState {
        self.state.child_state(key).expect("the child is known")
    }
}

pub(super) fn crash() -> ExitReason {
    ExitReason::error("crash")
}

pub(super) fn with(restart: Restart) -> ChildPolicy {
    ChildPolicy { restart, ..WORKER }
}
