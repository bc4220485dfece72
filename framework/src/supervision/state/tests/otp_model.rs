//! Random cases against a model: OTP's `supervisor.erl` rewritten in Rust, where each stop blocks
//! and each start answers at once.
//!
//! The model and the state machine get the same events, and the starts of their children have the
//! same results. After each event the state machine runs until it is idle. Then both must have
//! started and stopped the same children in the same order, and must list the same children.
//! [`invariants`](super::invariants) tests the intermediate states.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;
use proptest::strategy::Strategy as Generator;
use tokio::time::Instant;

use super::arbitrary::{all_flags, kinds, policies, reasons};
use super::harness::WORKER;
use crate::header::exit::ExitReason;
use crate::header::policy::{ChildPolicy, Restart};
use crate::supervision::state::{ChildState, Command, Ending, Key, StateMachine, SupervisorKind};
use crate::supervision::{AutoShutdown, Flags, Strategy};

/// The result of a child's start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Answer {
    Ok,
    Ignore,
    Error,
}

/// The results of the next starts. When they are used up, all further starts succeed.
#[derive(Clone, Debug)]
struct Script(std::vec::IntoIter<Answer>);

impl Script {
    fn next(&mut self) -> Answer {
        self.0.next().unwrap_or(Answer::Ok)
    }
}

/// An action of the supervisor on one of its children.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Start(Key),
    Stop(Key),
}

/// The cause of a supervisor's end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum EndCause {
    Shutdown,
    BootFailed(Key),
    Escalated,
    AutoShutdown,
}

/// The `pid` field of a child in OTP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Pid {
    Undefined,
    Live,
    Restarting,
}

/// The state of OTP's supervisor. Its methods have the names of the functions in `supervisor.erl`.
struct Otp {
    flags: Flags,
    kind: SupervisorKind,
    children: Vec<(Key, ChildPolicy, Pid)>,
    restarts: BTreeMap<Option<Key>, Vec<Instant>>,
    next: u64,
    now: Instant,
    script: Script,
    actions: Vec<Action>,
    ended: Option<EndCause>,
}

impl Otp {
    fn init(&mut self) {
        let all = self.children.clone();
        if let Err(failed) = self.start_children(all) {
            self.del_child(failed);
            self.terminate(EndCause::BootFailed(failed));
        }
    }

    /// Starts the children in order up to the first failure, and returns the child that failed.
    fn start_children(&mut self, which: Vec<(Key, ChildPolicy, Pid)>) -> Result<(), Key> {
        for (key, ..) in which {
            match self.do_start(key) {
                Answer::Ok => self.set(key, Pid::Live),
                Answer::Ignore => self.del_child(key),
                Answer::Error => return Err(key),
            }
        }
        Ok(())
    }

    fn do_start(&mut self, key: Key) -> Answer {
        assert_ne!(self.pid(key), Some(Pid::Live));
        self.actions.push(Action::Start(key));
        self.script.next()
    }

    fn set(&mut self, key: Key, pid: Pid) {
        for child in &mut self.children {
            if child.0 == key {
                child.2 = pid;
            }
        }
    }

    fn pid(&self, key: Key) -> Option<Pid> {
        self.children
            .iter()
            .find(|child| child.0 == key)
            .map(|child| child.2)
    }

    fn exit(&mut self, key: Key, reason: &ExitReason) {
        let policy = self.policy(key);
        let is_restarted = match policy.restart {
            Restart::Permanent => true,
            Restart::Transient => !matches!(reason, ExitReason::Normal | ExitReason::Shutdown),
            Restart::Temporary => false,
        };
        if is_restarted {
            return self.restart(key);
        }
        self.del_child(key);
        let others_live = self
            .children
            .iter()
            .any(|child| child.1.is_significant && child.2 != Pid::Undefined);
        let fires = match self.flags.auto_shutdown {
            AutoShutdown::Never => false,
            AutoShutdown::AnySignificant => true,
            AutoShutdown::AllSignificant => !others_live,
        };
        if policy.is_significant && fires {
            self.terminate(EndCause::AutoShutdown);
        }
    }

    /// Retries a failed restart in a loop. OTP sends `try_again_restart` to itself instead, which
    /// is equivalent here, because the model has no other messages that could come in between.
    fn restart(&mut self, key: Key) {
        let mut key = key;
        while self.add_restart(key) {
            let Err(failed) = self.restart_by_strategy(key) else {
                return;
            };
            self.set(failed, Pid::Restarting);
            key = failed;
        }
        self.del_child(key);
        if self.kind != SupervisorKind::Root {
            self.terminate(EndCause::Escalated);
        }
    }

    fn add_restart(&mut self, key: Key) -> bool {
        let own = (self.kind == SupervisorKind::Root).then_some(key);
        let (now, period) = (self.now, self.flags.period);
        let restarts = self.restarts.entry(own).or_default();
        restarts.push(now);
        restarts.retain(|at| now.duration_since(*at) <= period);
        restarts.len() <= self.flags.intensity as usize
    }

    fn restart_by_strategy(&mut self, key: Key) -> Result<(), Key> {
        let strategy = if self.kind == SupervisorKind::Declared {
            self.flags.strategy
        } else {
            Strategy::OneForOne
        };
        let from = match strategy {
            Strategy::OneForOne => {
                let child = (key, self.policy(key), Pid::Undefined);
                self.set(key, Pid::Undefined);
                return self.start_children(vec![child]);
            }
            Strategy::OneForAll => Key(0),
            Strategy::RestForOne => key,
        };
        self.set(key, Pid::Undefined);
        self.terminate_children(from);
        let members = self.children.iter().filter(|child| child.0 >= from);
        let members = members.copied().collect();
        self.start_children(members)
    }

    /// Stops the children in reverse order, and forgets the temporary ones.
    fn terminate_children(&mut self, from: Key) {
        for (key, policy, pid) in self.children.clone().into_iter().rev() {
            if key < from {
                continue;
            }
            if pid == Pid::Live {
                self.actions.push(Action::Stop(key));
            }
            self.set(key, Pid::Undefined);
            if policy.restart == Restart::Temporary {
                self.children.retain(|child| child.0 != key);
            }
        }
    }

    fn terminate(&mut self, how: EndCause) {
        self.terminate_children(Key(0));
        self.ended = Some(how);
    }

    fn del_child(&mut self, key: Key) {
        let is_kept =
            self.kind == SupervisorKind::Declared && self.policy(key).restart != Restart::Temporary;
        if is_kept {
            self.set(key, Pid::Undefined);
        } else {
            self.children.retain(|child| child.0 != key);
        }
    }

    fn terminate_child(&mut self, key: Key) {
        if self.pid(key) == Some(Pid::Live) {
            self.actions.push(Action::Stop(key));
        }
        self.del_child(key);
    }

    fn start_child(&mut self, policy: ChildPolicy) {
        let key = Key(self.next);
        self.next += 1;
        self.children.push((key, policy, Pid::Undefined));
        match self.do_start(key) {
            Answer::Ok => self.set(key, Pid::Live),
            Answer::Ignore => self.del_child(key),
            Answer::Error => self.children.retain(|child| child.0 != key),
        }
    }

    fn restart_child(&mut self, key: Key) {
        match self.do_start(key) {
            Answer::Ok => self.set(key, Pid::Live),
            Answer::Ignore => self.del_child(key),
            Answer::Error => {}
        }
    }

    fn policy(&self, key: Key) -> ChildPolicy {
        self.children
            .iter()
            .find(|child| child.0 == key)
            .expect("the child is known")
            .1
    }
}

/// The state machine with a driver whose children answer at once.
struct Driven {
    state: StateMachine,
    script: Script,
    actions: Vec<Action>,
    ended: Option<EndCause>,
}

impl Driven {
    /// Carries out all commands, retries last.
    fn run_until_idle(&mut self, now: Instant) {
        let mut retries = Vec::new();
        for _ in 0..10_000 {
            let Some(command) = self.state.poll_command() else {
                if retries.is_empty() {
                    return;
                }
                self.state.handle_retry(now, retries.remove(0));
                continue;
            };
            assert_eq!(self.ended, None, "{command:?} after the end");
            match command {
                Command::Start(key) => {
                    self.actions.push(Action::Start(key));
                    match self.script.next() {
                        Answer::Ok => self.state.handle_started(now, key),
                        Answer::Ignore => self.state.handle_ignored(now, key),
                        Answer::Error => {
                            self.state
                                .handle_start_failed(now, key, ExitReason::error("x"));
                        }
                    }
                }
                Command::Stop(key) => {
                    self.actions.push(Action::Stop(key));
                    self.state.handle_exited(now, key, &ExitReason::Shutdown);
                }
                Command::Retry(key) => retries.push(key),
                Command::End(outcome) => {
                    self.ended = Some(match outcome {
                        Ending::Shutdown => EndCause::Shutdown,
                        Ending::BootFailed { child, .. } => EndCause::BootFailed(child),
                        Ending::Escalated => EndCause::Escalated,
                        Ending::AutoShutdown => EndCause::AutoShutdown,
                        Ending::Killed => panic!("the test kills no supervisor"),
                    });
                }
                Command::Close(_) | Command::Remove(..) | Command::GiveUp(..) | Command::Booted => {
                }
                Command::StartDormant(_) | Command::ReportPause(..) => {
                    panic!("OTP has no such step")
                }
                Command::Kill(_) | Command::ReportStuck(_) => {
                    panic!("{command:?}, although every child stops when asked")
                }
            }
        }
        panic!("the state machine does not become idle");
    }

    fn children(&self) -> Vec<(Key, Pid)> {
        let pid = |state| match state {
            ChildState::Idle => Pid::Undefined,
            ChildState::Running => Pid::Live,
            other => panic!("{other:?} while idle"),
        };
        let children = self.state.children.iter();
        children
            .map(|(key, child)| (key, pid(child.state)))
            .collect()
    }
}

/// An event. A `usize` selects one of the children to which the event can happen.
#[derive(Clone, Debug)]
enum Step {
    Exit(usize, ExitReason),
    Terminate(usize),
    RestartChild(usize),
    Delete(usize),
    StartChild(ChildPolicy),
    Wait(u64),
    Shutdown,
}

#[derive(Clone, Debug)]
struct Case {
    flags: Flags,
    kind: SupervisorKind,
    children: Vec<ChildPolicy>,
    answers: Vec<Answer>,
    steps: Vec<Step>,
}

fn cases() -> impl Generator<Value = Case> {
    let answer = prop_oneof![
        6 => Just(Answer::Ok),
        1 => Just(Answer::Ignore),
        2 => Just(Answer::Error)
    ];
    (all_flags(), kinds(), prop::collection::vec(answer, 0..30)).prop_flat_map(
        |(flags, kind, answers)| {
            let step = prop_oneof![
                8 => (0..8_usize, reasons()).prop_map(|(which, reason)| Step::Exit(which, reason)),
                1 => (0..8_usize).prop_map(Step::Terminate),
                2 => (0..8_usize).prop_map(Step::RestartChild),
                1 => (0..8_usize).prop_map(Step::Delete),
                1 => policies(kind).prop_map(Step::StartChild),
                2 => (1..4000_u64).prop_map(Step::Wait),
            ];
            let is_declared = kind == SupervisorKind::Declared;
            let first = if is_declared { 6 } else { 1 };
            (
                prop::collection::vec(policies(kind), 0..first),
                prop::collection::vec(step, 0..25),
            )
                .prop_map(move |(children, mut steps)| {
                    if kind != SupervisorKind::Declared {
                        let more = vec![Step::StartChild(WORKER); 3];
                        steps.splice(0..0, more);
                    }
                    steps.push(Step::Shutdown);
                    Case {
                        flags,
                        kind,
                        children,
                        answers: answers.clone(),
                        steps,
                    }
                })
        },
    )
}

fn compare(case: &Case) {
    let script = Script(case.answers.clone().into_iter());
    let mut state = StateMachine::new(case.flags, case.kind, 1);
    let mut children = Vec::new();
    for policy in &case.children {
        let key = state.add(*policy, ()).expect("there is room");
        children.push((key, *policy, Pid::Undefined));
    }
    let mut otp = Otp {
        flags: case.flags,
        kind: case.kind,
        next: children.len() as u64,
        children,
        restarts: BTreeMap::new(),
        now: Instant::now(),
        script: script.clone(),
        actions: Vec::new(),
        ended: None,
    };
    let (actions, ended) = (Vec::new(), None);
    let mut core = Driven {
        state,
        script,
        actions,
        ended,
    };
    otp.init();
    core.state.handle_boot(otp.now);
    core.run_until_idle(otp.now);
    for step in &case.steps {
        if otp.ended.is_some() {
            break;
        }
        apply(step, &mut otp, &mut core);
        core.run_until_idle(otp.now);
        assert_eq!(core.actions, otp.actions, "after {step:?}");
        assert_eq!(core.ended, otp.ended, "after {step:?}");
        if otp.ended.is_none() {
            let model: Vec<_> = otp
                .children
                .iter()
                .map(|child| (child.0, child.2))
                .collect();
            assert_eq!(core.children(), model, "after {step:?}");
            assert!(!core.state.is_busy());
        }
    }
    assert_eq!(core.actions, otp.actions);
    assert_eq!(core.ended, otp.ended);
}

fn apply(step: &Step, otp: &mut Otp, core: &mut Driven) {
    let now = otp.now;
    let pick = |which: usize, pids: &[Pid]| {
        let children: Vec<Key> = otp
            .children
            .iter()
            .filter(|child| pids.contains(&child.2))
            .map(|child| child.0)
            .collect();
        (!children.is_empty()).then(|| children[which % children.len()])
    };
    match step {
        Step::Exit(which, reason) => {
            if let Some(key) = pick(*which, &[Pid::Live]) {
                otp.exit(key, reason);
                core.state.handle_exited(now, key, reason);
            }
        }
        Step::Terminate(which) => {
            if let Some(key) = pick(*which, &[Pid::Live, Pid::Undefined, Pid::Restarting]) {
                otp.terminate_child(key);
                assert!(core.state.terminate(now, key));
            }
        }
        Step::RestartChild(which) => {
            if let Some(key) = pick(*which, &[Pid::Undefined]) {
                otp.restart_child(key);
                assert_eq!(core.state.start_again(key), Ok(()));
            }
        }
        Step::Delete(which) => {
            if let Some(key) = pick(*which, &[Pid::Undefined]) {
                otp.children.retain(|child| child.0 != key);
                assert_eq!(core.state.delete(key), Ok(()));
            }
        }
        Step::StartChild(policy) => {
            otp.start_child(*policy);
            core.state.add(*policy, ()).expect("there is room");
        }
        Step::Wait(milliseconds) => otp.now += Duration::from_millis(*milliseconds),
        Step::Shutdown => {
            otp.terminate(EndCause::Shutdown);
            core.state.handle_shutdown(now);
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 3000, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn starts_and_stops_the_same_children_as_otp(case in cases()) {
        compare(&case);
    }
}
