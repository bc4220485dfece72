//! Group restarts, automatic shutdown, dynamic supervisors and requests, with the exact commands
//! after each event.

use std::time::Duration;

use super::harness::{A, B, C, Harness, WORKER, crash, with};
use crate::header::exit::ExitReason;
use crate::header::policy::{Backoff, ChildPolicy, Restart, Shutdown};
use crate::supervision::ChildError;
use crate::supervision::state::admin::TooManyChildren;
use crate::supervision::state::{
    Cause, ChildState, Command, Ending, Key, STUCK_AFTER, SupervisorKind,
};
use crate::supervision::{AutoShutdown, Flags, Strategy};

use Command::{Booted, Close, End, Kill, Remove, ReportStuck, Retry, Start, Stop};

const SHUTDOWN: ExitReason = ExitReason::Shutdown;
const D: Key = Key(3);

fn dynamic(children_max: usize) -> Harness {
    Harness::running(SupervisorKind::Dynamic { children_max }, &[])
}

/// Boots a supervisor with two significant children and one that is not.
fn significant(auto_shutdown: AutoShutdown, restart: Restart) -> Harness {
    let flags = Flags {
        auto_shutdown,
        ..Flags::DEFAULT
    };
    let significant = ChildPolicy {
        is_significant: true,
        ..with(restart)
    };
    Harness::with(
        flags,
        SupervisorKind::Declared,
        &[significant, significant, WORKER],
    )
    .boot()
}

#[test]
fn r16_rest_for_one_restarts_the_failed_child_and_those_behind_it() {
    let mut supervisor = Harness::declared(Strategy::RestForOne, &[WORKER; 4]);
    assert_eq!(supervisor.exited(0.1, B, &crash()), [Stop(D)]);
    assert_eq!(supervisor.exited(0.2, D, &SHUTDOWN), [Stop(C)]);
    assert_eq!(supervisor.exited(0.3, C, &SHUTDOWN), [Start(B)]);
    assert_eq!(supervisor.state_of(A), ChildState::Running);
    assert_eq!(supervisor.started(B), [Start(C)]);
    assert_eq!(supervisor.started(C), [Start(D)]);
    assert!(supervisor.state.is_busy());
    assert_eq!(supervisor.started(D), []);
    assert!(!supervisor.state.is_busy());
}

#[test]
fn r17_one_for_all_restarts_all_children() {
    let mut supervisor = Harness::declared(Strategy::OneForAll, &[WORKER; 3]);
    assert_eq!(supervisor.exited(0.1, B, &crash()), [Stop(C)]);
    assert_eq!(supervisor.exited(0.2, C, &SHUTDOWN), [Stop(A)]);
    assert_eq!(supervisor.exited(0.3, A, &SHUTDOWN), [Start(A)]);
    assert_eq!(supervisor.started(A), [Start(B)]);
    assert_eq!(supervisor.started(B), [Start(C)]);
    assert_eq!(supervisor.started(C), []);
}

#[test]
fn r17_when_a_sibling_does_not_start_the_whole_set_is_tried_again() {
    let mut supervisor = Harness::declared(Strategy::OneForAll, &[WORKER; 3]);
    supervisor.exited(0.1, A, &crash());
    supervisor.exited(0.1, C, &SHUTDOWN);
    assert_eq!(supervisor.exited(0.1, B, &SHUTDOWN), [Start(A)]);
    assert_eq!(supervisor.started(A), [Start(B)]);
    assert_eq!(supervisor.start_failed(0.2, B), [Retry(B)]);
    assert!(
        !supervisor.state.is_busy(),
        "requests are served until the retry"
    );
    supervisor.state.handle_retry(supervisor.at(0.3), B);
    assert_eq!(supervisor.commands(), [Stop(A)]);
    assert_eq!(supervisor.exited(0.4, A, &SHUTDOWN), [Start(A)]);
    assert_eq!(supervisor.started(A), [Start(B)]);
    assert_eq!(supervisor.started(B), [Start(C)]);
}

#[test]
fn rest_for_one_other_child_fails_restart() {
    let mut supervisor = Harness::declared(Strategy::RestForOne, &[WORKER; 3]);
    supervisor.exited(0.1, A, &crash());
    supervisor.exited(0.1, C, &SHUTDOWN);
    supervisor.exited(0.1, B, &SHUTDOWN);
    supervisor.started(A);
    assert_eq!(supervisor.start_failed(0.2, B), [Retry(B)]);
    supervisor.state.handle_retry(supervisor.at(0.3), B);
    assert_eq!(
        supervisor.commands(),
        [Start(B)],
        "the child before it keeps running"
    );
    assert_eq!(supervisor.state_of(A), ChildState::Running);
    assert_eq!(supervisor.started(B), [Start(C)]);
}

#[test]
fn one_for_all_escalation_counts_failed_restarts() {
    let mut supervisor = Harness::declared(Strategy::OneForAll, &[WORKER; 2]);
    assert_eq!(supervisor.exited(0.1, A, &crash()), [Stop(B)]);
    assert_eq!(supervisor.exited(0.1, B, &SHUTDOWN), [Start(A)]);
    for t in [0.2, 0.3] {
        assert_eq!(supervisor.start_failed(t, A), [Retry(A)]);
        supervisor.state.handle_retry(supervisor.at(t), A);
        assert_eq!(supervisor.commands(), [Start(A)]);
    }
    assert_eq!(
        supervisor.start_failed(0.4, A),
        [Close(A), End(Ending::Escalated)]
    );
}

#[test]
fn r11_temporary_bystander_neither_comes_back_with_a_group_nor_restarts_one() {
    let children = [WORKER, with(Restart::Temporary), WORKER];
    let mut supervisor = Harness::declared(Strategy::OneForAll, &children);
    assert_eq!(supervisor.exited(0.1, A, &crash()), [Stop(C)]);
    assert_eq!(supervisor.exited(0.1, C, &SHUTDOWN), [Stop(B)]);
    assert_eq!(
        supervisor.exited(0.1, B, &SHUTDOWN),
        [Remove(B, ()), Start(A)]
    );
    assert_eq!(supervisor.started(A), [Start(C)]);

    let mut supervisor = Harness::declared(Strategy::OneForAll, &children);
    assert_eq!(supervisor.exited(0.1, B, &crash()), [Remove(B, ())]);
}

#[test]
fn a_transient_member_that_had_ended_normally_starts_again_with_its_group() {
    let mut supervisor =
        Harness::declared(Strategy::OneForAll, &[WORKER, with(Restart::Transient)]);
    assert_eq!(supervisor.exited(0.1, B, &ExitReason::Normal), [Close(B)]);
    assert_eq!(supervisor.exited(0.2, A, &crash()), [Start(A)]);
    assert_eq!(supervisor.started(A), [Start(B)]);
}

#[test]
fn a_member_that_fails_while_its_group_stops_is_not_counted() {
    let mut supervisor = Harness::declared(Strategy::OneForAll, &[WORKER; 3]);
    assert_eq!(supervisor.exited(0.1, A, &crash()), [Stop(C)]);
    assert_eq!(supervisor.exited(0.1, B, &crash()), []);
    assert_eq!(supervisor.exited(0.2, C, &SHUTDOWN), [Start(A)]);
}

#[test]
fn an_exit_while_a_group_starts_is_handled_and_counted_afterwards() {
    let mut supervisor = Harness::declared(Strategy::OneForAll, &[WORKER; 2]);
    supervisor.exited(0.1, B, &crash());
    assert_eq!(supervisor.exited(0.1, A, &SHUTDOWN), [Start(A)]);
    assert_eq!(supervisor.started(A), [Start(B)]);
    assert_eq!(supervisor.exited(0.2, A, &crash()), []);
    assert_eq!(supervisor.state_of(A), ChildState::Ended);
    assert_eq!(supervisor.started(B), [Stop(B)], "the next group begins");
    assert_eq!(supervisor.exited(0.2, B, &SHUTDOWN), [Start(A)]);
}

#[test]
fn rest_for_one_a_child_before_the_group_that_exits_restarts_its_own_group_afterwards() {
    let mut supervisor = Harness::declared(Strategy::RestForOne, &[WORKER; 3]);
    assert_eq!(supervisor.exited(0.1, B, &crash()), [Stop(C)]);
    assert_eq!(supervisor.exited(0.1, A, &crash()), []);
    assert_eq!(supervisor.exited(0.2, C, &SHUTDOWN), [Start(B)]);
    supervisor.started(B);
    assert_eq!(supervisor.started(C), [Stop(C)]);
    assert_eq!(supervisor.exited(0.3, C, &SHUTDOWN), [Stop(B)]);
    assert_eq!(supervisor.exited(0.3, B, &SHUTDOWN), [Start(A)]);
}

#[test]
fn a_supervisor_can_be_stopped_while_a_group_stops_and_while_it_starts() {
    let mut supervisor = Harness::declared(Strategy::OneForAll, &[WORKER; 2]);
    assert_eq!(supervisor.exited(0.1, A, &crash()), [Stop(B)]);
    assert_eq!(supervisor.shutdown(0.1), []);
    assert_eq!(
        supervisor.exited(0.2, B, &SHUTDOWN),
        [Close(B), End(Ending::Shutdown)]
    );

    let mut supervisor = Harness::declared(Strategy::OneForAll, &[WORKER; 2]);
    supervisor.exited(0.1, A, &crash());
    assert_eq!(supervisor.exited(0.1, B, &SHUTDOWN), [Start(A)]);
    assert_eq!(supervisor.shutdown(0.1), [Stop(A)]);
    assert_eq!(
        supervisor.exited(0.2, A, &SHUTDOWN),
        [Close(A), End(Ending::Shutdown)]
    );
}

#[test]
fn a_group_backs_off_between_its_last_stop_and_its_first_start() {
    let backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(8));
    let slow = ChildPolicy {
        backoff: Some(backoff),
        ..WORKER
    };
    let mut supervisor = Harness::declared(Strategy::OneForAll, &[slow, WORKER]);
    assert_eq!(supervisor.exited(1.0, A, &crash()), [Stop(B)]);
    assert_eq!(supervisor.exited(2.0, B, &SHUTDOWN), []);
    assert_eq!(supervisor.state_of(A), ChildState::Waiting);
    assert!(!supervisor.state.is_busy());
    assert_eq!(supervisor.state.next_deadline(), Some(supervisor.at(3.0)));
    assert_eq!(supervisor.deadline(3.0), [Start(A)]);
    assert_eq!(supervisor.started(A), [Start(B)]);
    assert_eq!(supervisor.started(B), []);
}

#[test]
fn two_members_that_wait_for_a_restart_share_one_group_restart() {
    let mut supervisor = Harness::declared(Strategy::OneForAll, &[WORKER; 2]);
    supervisor.exited(0.1, A, &crash());
    assert_eq!(supervisor.exited(0.1, B, &SHUTDOWN), [Start(A)]);
    assert_eq!(supervisor.started(A), [Start(B)]);
    assert_eq!(supervisor.exited(0.1, A, &crash()), []);
    // B does not start. Before its retry comes, the postponed exit of A begins a group restart.
    assert_eq!(supervisor.start_failed(0.2, B), [Retry(B), Start(A)]);
    supervisor.state.handle_retry(supervisor.at(0.3), B);
    assert_eq!(supervisor.commands(), [], "the group restart starts it");
    assert_eq!(supervisor.started(A), [Start(B)]);
    assert_eq!(supervisor.started(B), []);
    assert!(!supervisor.state.is_busy());
}

#[test]
fn a_group_waits_for_a_stuck_member_to_end_and_then_starts_it() {
    let mut supervisor = Harness::declared(Strategy::OneForAll, &[WORKER; 2]);
    assert_eq!(supervisor.exited(0.0, A, &crash()), [Stop(B)]);
    assert_eq!(supervisor.deadline(5.0), [Kill(B)]);
    let stuck = 5.0 + STUCK_AFTER.as_secs_f64();
    assert_eq!(
        supervisor.deadline(stuck),
        [ReportStuck(B), Close(B), Start(A)]
    );
    assert_eq!(supervisor.started(A), []);
    assert_eq!(
        supervisor.state_of(B),
        ChildState::StuckThenStart(Cause::Group)
    );
    assert_eq!(supervisor.exited(60.0, B, &ExitReason::Killed), [Start(B)]);
    assert_eq!(supervisor.started(B), []);
    assert!(!supervisor.state.is_busy());
}

#[test]
fn r24_any_significant_ends_after_any_temporary_exit_and_a_normal_transient_exit() {
    let ends = |restart, reason: &ExitReason| {
        let mut supervisor = significant(AutoShutdown::AnySignificant, restart);
        let asks = supervisor.exited(0.1, A, reason);
        if !asks.contains(&Stop(C)) {
            return false;
        }
        assert_eq!(supervisor.exited(0.1, C, &SHUTDOWN), [Close(C), Stop(B)]);
        let last = supervisor.exited(0.1, B, &SHUTDOWN);
        assert_eq!(last.last(), Some(&End(Ending::AutoShutdown)));
        true
    };
    assert!(ends(Restart::Temporary, &crash()));
    assert!(ends(Restart::Temporary, &ExitReason::Normal));
    assert!(ends(Restart::Transient, &ExitReason::Normal));
    assert!(!ends(Restart::Transient, &crash()), "it is restarted");
}

#[test]
fn r24_all_significant_ends_after_the_last_of_them() {
    let mut supervisor = significant(AutoShutdown::AllSignificant, Restart::Transient);
    assert_eq!(supervisor.exited(0.1, A, &ExitReason::Normal), [Close(A)]);
    assert_eq!(
        supervisor.exited(0.1, B, &ExitReason::Normal),
        [Close(B), Stop(C)]
    );
}

#[test]
fn r24_without_auto_shutdown_a_significant_exit_changes_nothing() {
    let mut supervisor = significant(AutoShutdown::Never, Restart::Transient);
    assert_eq!(supervisor.exited(0.1, A, &ExitReason::Normal), [Close(A)]);
    assert_eq!(supervisor.exited(0.1, B, &ExitReason::Normal), [Close(B)]);
}

#[test]
fn r22_terminate_never_triggers_auto_shutdown() {
    let mut supervisor = significant(AutoShutdown::AnySignificant, Restart::Transient);
    assert!(supervisor.state.terminate(supervisor.start, A));
    assert_eq!(supervisor.commands(), [Stop(A)]);
    assert_eq!(supervisor.exited(0.1, A, &SHUTDOWN), [Close(A)]);
}

#[test]
fn r25_significant_bystander_stopped_with_its_group_does_not_trigger_auto_shutdown() {
    let flags = Flags {
        strategy: Strategy::OneForAll,
        auto_shutdown: AutoShutdown::AnySignificant,
        ..Flags::DEFAULT
    };
    let bystander = ChildPolicy {
        is_significant: true,
        ..with(Restart::Temporary)
    };
    let mut supervisor =
        Harness::with(flags, SupervisorKind::Declared, &[WORKER, bystander]).boot();
    assert_eq!(supervisor.exited(0.1, A, &crash()), [Stop(B)]);
    assert_eq!(
        supervisor.exited(0.1, B, &SHUTDOWN),
        [Remove(B, ()), Start(A)]
    );
}

#[test]
fn r18_a_dynamic_supervisor_stops_all_at_once_each_with_its_own_timeout() {
    let mut supervisor = dynamic(9);
    let slow = ChildPolicy {
        shutdown: Shutdown::After(Duration::from_secs(2)),
        ..WORKER
    };
    let brutal = ChildPolicy {
        shutdown: Shutdown::Kill,
        ..WORKER
    };
    for (key, policy) in [(A, WORKER), (B, slow), (C, brutal)] {
        assert_eq!(supervisor.state.add(policy, ()), Ok(key));
        assert_eq!(supervisor.commands(), [Start(key)]);
        supervisor.started(key);
    }
    assert_eq!(supervisor.shutdown(0.0), [Kill(C), Stop(B), Stop(A)]);
    assert_eq!(supervisor.exited(0.1, A, &SHUTDOWN), [Remove(A, ())]);
    assert_eq!(
        supervisor.exited(0.1, C, &ExitReason::Killed),
        [Remove(C, ())]
    );
    assert_eq!(supervisor.deadline(2.0), [Kill(B)]);
    let ended = supervisor.exited(2.1, B, &ExitReason::Killed);
    assert_eq!(ended, [Remove(B, ()), End(Ending::Shutdown)]);
}

#[test]
fn r26_max_children_counts_children_that_are_being_restarted() {
    let mut supervisor = dynamic(1);
    assert_eq!(supervisor.state.add(WORKER, ()), Ok(A));
    supervisor.commands();
    supervisor.started(A);
    assert_eq!(supervisor.state.add(WORKER, ()), Err(TooManyChildren));
    assert_eq!(supervisor.exited(0.1, A, &crash()), [Start(A)]);
    assert_eq!(supervisor.start_failed(0.2, A), [Retry(A)]);
    assert_eq!(supervisor.state.add(WORKER, ()), Err(TooManyChildren));
    assert!(supervisor.state.terminate(supervisor.start, A));
    assert_eq!(supervisor.commands(), [Remove(A, ())]);
    assert_eq!(
        supervisor.state.add(WORKER, ()),
        Ok(B),
        "keys are not used again"
    );
}

#[test]
fn r28_a_dynamic_child_that_ignores_its_restart_is_removed_and_one_that_fails_is_tried_again() {
    let mut supervisor = dynamic(9);
    for key in [A, B] {
        assert_eq!(supervisor.state.add(WORKER, ()), Ok(key));
        supervisor.started(key);
    }
    supervisor.commands();
    supervisor.exited(0.1, A, &crash());
    supervisor.state.handle_ignored(supervisor.start, A);
    assert_eq!(supervisor.commands(), [Remove(A, ())]);
    supervisor.exited(0.1, B, &crash());
    assert_eq!(supervisor.start_failed(0.1, B), [Retry(B)]);
}

#[test]
fn r10_an_added_child_that_does_not_start_is_discarded() {
    for kind in [
        SupervisorKind::Declared,
        SupervisorKind::Dynamic { children_max: 9 },
        SupervisorKind::Root,
    ] {
        let mut supervisor = Harness::running(kind, &[]);
        assert_eq!(supervisor.state.add(WORKER, ()), Ok(A));
        assert_eq!(supervisor.commands(), [Start(A)]);
        assert_eq!(supervisor.start_failed(0.1, A), [Remove(A, ())], "{kind:?}");
    }
}

#[test]
fn r9_an_added_child_that_ignores_is_kept_unless_temporary_or_dynamic() {
    let table = [
        (SupervisorKind::Declared, WORKER, vec![Close(A)]),
        (
            SupervisorKind::Declared,
            with(Restart::Temporary),
            vec![Remove(A, ())],
        ),
        (
            SupervisorKind::Dynamic { children_max: 9 },
            WORKER,
            vec![Remove(A, ())],
        ),
    ];
    for (kind, policy, commands) in table {
        let mut supervisor = Harness::running(kind, &[]);
        assert_eq!(supervisor.state.add(policy, ()), Ok(A));
        supervisor.commands();
        supervisor.state.handle_ignored(supervisor.start, A);
        assert_eq!(supervisor.commands(), commands, "{kind:?} {policy:?}");
    }
}

#[test]
fn r21_restart_and_delete_need_an_idle_child() {
    let mut supervisor = Harness::running(SupervisorKind::Declared, &[WORKER; 2]);
    assert_eq!(supervisor.state.start_again(A), Err(ChildError::Running));
    assert_eq!(supervisor.state.delete(A), Err(ChildError::Running));
    supervisor.exited(0.1, A, &crash());
    assert_eq!(supervisor.start_failed(0.1, A), [Retry(A)]);
    assert_eq!(supervisor.state.start_again(A), Err(ChildError::Restarting));
    assert_eq!(supervisor.state.delete(A), Err(ChildError::Restarting));

    // R22: a child can be terminated in the middle of its restart loop.
    assert!(supervisor.state.terminate(supervisor.start, A));
    assert_eq!(supervisor.commands(), [Close(A)]);
    assert_eq!(supervisor.state.start_again(A), Ok(()));
    assert_eq!(supervisor.commands(), [Start(A)]);
    assert_eq!(
        supervisor.start_failed(0.2, A),
        [Close(A)],
        "it is neither counted nor tried again"
    );
    assert_eq!(supervisor.state.start_again(A), Ok(()));
    supervisor.commands();
    supervisor.started(A);
    assert!(supervisor.state.terminate(supervisor.start, A));
    assert_eq!(supervisor.exited(0.3, A, &SHUTDOWN).last(), Some(&Close(A)));
    assert_eq!(supervisor.state.delete(A), Ok(()));
    assert_eq!(supervisor.commands(), [Remove(A, ())]);
    assert_eq!(supervisor.state_of(B), ChildState::Running);
}

#[test]
fn r12_a_transient_child_that_ended_normally_can_be_started_again() {
    let mut supervisor = Harness::running(SupervisorKind::Declared, &[with(Restart::Transient)]);
    assert_eq!(supervisor.exited(0.1, A, &ExitReason::Normal), [Close(A)]);
    assert_eq!(supervisor.state.start_again(A), Ok(()));
    assert_eq!(supervisor.commands(), [Start(A)]);
}

#[test]
fn an_added_child_stops_first_and_restarts_with_its_group() {
    let mut supervisor = Harness::declared(Strategy::RestForOne, &[WORKER]);
    assert_eq!(supervisor.state.add(WORKER, ()), Ok(B));
    supervisor.commands();
    assert_eq!(supervisor.started(B), []);
    assert_eq!(supervisor.exited(0.1, A, &crash()), [Stop(B)]);
    assert_eq!(supervisor.exited(0.1, B, &SHUTDOWN), [Start(A)]);
    assert_eq!(supervisor.started(A), [Start(B)]);
    supervisor.started(B);
    assert_eq!(supervisor.shutdown(0.2), [Stop(B)]);
}

#[test]
fn jitter_shortens_a_back_off_by_at_most_its_percentage() {
    let (second, half) = (Duration::from_secs(1), Duration::from_millis(500));
    let backoff = Backoff::new(second, second).jitter(50);
    assert_eq!(backoff.delay(1, 0), second);
    let shortest = backoff.delay(1, u64::MAX);
    assert!(
        shortest >= half && shortest < half + Duration::from_millis(1),
        "{shortest:?}"
    );
    assert_eq!(
        Backoff::new(second, second).delay(1, u64::MAX),
        second,
        "none by default"
    );
}

#[test]
fn a_supervisor_without_children_boots_at_once() {
    let mut supervisor = Harness::new(SupervisorKind::Declared, &[]);
    supervisor.state.handle_boot(supervisor.start);
    assert_eq!(supervisor.commands(), [Booted]);
}
