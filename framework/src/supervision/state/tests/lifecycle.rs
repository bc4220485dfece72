//! Boots, exits, restarts and stops of single children, with the exact commands after each event.

use std::time::Duration;

use tokio::time::Instant;

use super::harness::{A, B, C, Harness, WORKER, crash, with};
use crate::header::exit::ExitReason;
use crate::header::policy::{Backoff, ChildPolicy, Restart, Shutdown};
use crate::supervision::intensity::RestartWindow;
use crate::supervision::state::{Cause, ChildState, Command, Ending, STUCK_AFTER, SupervisorKind};

use Command::{Booted, Close, End, Kill, Remove, ReportStuck, Retry, Start, Stop};

type Step<'a> = &'a dyn Fn(&mut Harness);
type Expire<'a> = &'a dyn Fn(&mut Harness) -> Vec<Command>;

#[test]
fn r6_children_start_one_by_one_in_order() {
    let mut supervisor = Harness::new(SupervisorKind::Declared, &[WORKER; 3]);
    supervisor.state.handle_boot(supervisor.start);
    assert_eq!(supervisor.commands(), [Start(A)]);
    assert_eq!(supervisor.state_of(B), ChildState::Idle);
    assert_eq!(supervisor.started(A), [Start(B)]);
    assert_eq!(supervisor.started(B), [Start(C)]);
    assert_eq!(supervisor.started(C), [Booted]);
    assert_eq!(supervisor.state_of(C), ChildState::Running);
}

#[test]
fn r7_a_failed_boot_stops_the_started_children_in_reverse() {
    let mut supervisor = Harness::new(SupervisorKind::Declared, &[WORKER; 3]);
    supervisor.state.handle_boot(supervisor.start);
    supervisor.started(A);
    supervisor.started(B);
    assert_eq!(supervisor.start_failed(1.0, C), [Close(C), Stop(B)]);
    assert_eq!(
        supervisor.exited(1.0, B, &ExitReason::Shutdown),
        [Close(B), Stop(A)]
    );
    let failed = Ending::BootFailed {
        child: C,
        reason: crash(),
    };
    assert_eq!(
        supervisor.exited(1.0, A, &ExitReason::Shutdown),
        [Close(A), End(failed)]
    );
}

#[test]
fn r7_an_exit_during_the_start_is_a_failed_start() {
    let mut supervisor = Harness::new(SupervisorKind::Declared, &[WORKER; 2]);
    supervisor.state.handle_boot(supervisor.start);
    supervisor.commands();
    let (child, reason) = (A, crash());
    let failed = End(Ending::BootFailed { child, reason });
    assert_eq!(supervisor.exited(0.1, A, &crash()), [Close(A), failed]);
    let mut supervisor = Harness::running(SupervisorKind::Declared, &[WORKER]);
    assert_eq!(supervisor.exited(0.1, A, &crash()), [Start(A)]);
    assert_eq!(supervisor.exited(0.2, A, &crash()), [Retry(A)]);
}

#[test]
fn a_child_whose_lease_expired_is_neither_restarted_nor_counted() {
    let (min, max) = (Duration::from_secs(1), Duration::from_secs(1));
    let backing_off = ChildPolicy {
        backoff: Some(Backoff::new(min, max)),
        ..WORKER
    };
    let wait = |supervisor: &mut Harness| drop(supervisor.exited(0.1, A, &crash()));
    let start_again = |supervisor: &mut Harness| {
        supervisor.exited(0.1, A, &crash());
        assert_eq!(supervisor.deadline(1.1), [Start(A)]);
    };
    let retry = |supervisor: &mut Harness| {
        supervisor.exited(0.1, A, &crash());
        assert_eq!(supervisor.start_failed(0.1, A), [Retry(A)]);
    };
    let reported: Expire<'_> = &|supervisor| supervisor.lease_expired(A);
    let at_start: Expire<'_> =
        &|supervisor| supervisor.start_failed_of(1.1, A, ExitReason::LeaseExpired);
    let at_exit: Expire<'_> = &|supervisor| supervisor.exited(1.1, A, &ExitReason::LeaseExpired);
    let table: [(&str, ChildPolicy, Step<'_>, Expire<'_>); 5] = [
        ("during the back-off", backing_off, &wait, reported),
        ("before a retry", WORKER, &retry, reported),
        (
            "at the start after the back-off",
            backing_off,
            &start_again,
            at_start,
        ),
        ("in that start", backing_off, &start_again, at_exit),
        ("while it runs", WORKER, &|_| (), at_exit),
    ];
    for (when, policy, before, expire_lease) in table {
        for kind in [SupervisorKind::Declared, SupervisorKind::Root] {
            let mut supervisor = Harness::running(kind, &[policy, WORKER]);
            before(&mut supervisor);
            let closed = if kind == SupervisorKind::Root {
                Remove(A, ())
            } else {
                Close(A)
            };
            assert_eq!(expire_lease(&mut supervisor), [closed], "{when}, {kind:?}");
            assert_eq!(supervisor.state.next_deadline(), None, "{when}, {kind:?}");
            supervisor.state.handle_retry(supervisor.start, A);
            assert_eq!(supervisor.commands(), [], "{when}, {kind:?}");
            assert_eq!(supervisor.state_of(B), ChildState::Running);
        }
    }
}

#[test]
fn an_expired_lease_changes_nothing_for_running_and_idle_children() {
    let mut supervisor = Harness::running(
        SupervisorKind::Declared,
        &[WORKER, with(Restart::Temporary)],
    );
    supervisor.exited(0.1, B, &crash());
    for key in [A, B, C] {
        assert_eq!(supervisor.lease_expired(key), []);
    }
    assert_eq!(supervisor.state_of(A), ChildState::Running);
}

#[test]
fn a_child_whose_lease_expired_at_boot_is_skipped() {
    let mut supervisor = Harness::new(SupervisorKind::Declared, &[WORKER; 2]);
    supervisor.state.handle_boot(supervisor.start);
    supervisor.commands();
    let failed = supervisor.start_failed_of(0.1, A, ExitReason::LeaseExpired);
    assert_eq!(failed, [Close(A), Start(B)]);
    assert_eq!(supervisor.started(B), [Booted]);
}

#[test]
fn r9_a_child_that_ignores_at_boot_is_kept_and_the_next_starts() {
    let mut supervisor = Harness::new(SupervisorKind::Declared, &[WORKER; 2]);
    supervisor.state.handle_boot(supervisor.start);
    supervisor.commands();
    supervisor.state.handle_ignored(supervisor.start, A);
    assert_eq!(supervisor.commands(), [Close(A), Start(B)]);
    assert_eq!(supervisor.state_of(A), ChildState::Idle);
}

#[test]
fn r6_an_exit_during_the_boot_is_handled_after_it() {
    let mut supervisor = Harness::new(SupervisorKind::Declared, &[WORKER; 3]);
    supervisor.state.handle_boot(supervisor.start);
    supervisor.commands();
    supervisor.started(A);
    supervisor.state.handle_ignored(supervisor.start, B);
    assert_eq!(supervisor.commands(), [Close(B), Start(C)]);
    assert_eq!(supervisor.exited(0.1, A, &crash()), []);
    assert_eq!(supervisor.state_of(A), ChildState::Ended);
    assert_eq!(supervisor.started(C), [Booted, Start(A)]);
    assert_eq!(supervisor.started(A), []);
    assert_eq!(
        supervisor.state_of(B),
        ChildState::Idle,
        "its start answered ignore"
    );
}

#[test]
fn r11_restart_types() {
    let panic = ExitReason::Panic {
        message: "m".into(),
        location: "l".into(),
    };
    let table = [
        (Restart::Permanent, ExitReason::Normal, true),
        (Restart::Permanent, ExitReason::Shutdown, true),
        (Restart::Permanent, panic.clone(), true),
        (Restart::Permanent, ExitReason::Killed, true),
        (Restart::Transient, ExitReason::Normal, false),
        (Restart::Transient, ExitReason::Shutdown, false),
        (Restart::Transient, panic.clone(), true),
        (Restart::Transient, ExitReason::Killed, true),
        (Restart::Temporary, ExitReason::Normal, false),
        (Restart::Temporary, ExitReason::Shutdown, false),
        (Restart::Temporary, panic, false),
        // Another node may hold the lease now.
        (Restart::Permanent, ExitReason::LeaseExpired, false),
    ];
    for (restart, reason, restarted) in table {
        let mut supervisor = Harness::running(SupervisorKind::Declared, &[with(restart), WORKER]);
        let (commands, state) = match restart {
            _ if restarted => (vec![Start(A)], Some(ChildState::Starting(Cause::Restart))),
            // R12: the spec of a temporary child is not kept.
            Restart::Temporary => (vec![Remove(A, ())], None),
            Restart::Permanent | Restart::Transient => (vec![Close(A)], Some(ChildState::Idle)),
        };
        assert_eq!(
            supervisor.exited(1.0, A, &reason),
            commands,
            "{restart:?} after {reason:?}"
        );
        assert_eq!(
            supervisor.state.child_state(A),
            state,
            "{restart:?} after {reason:?}"
        );
        assert_eq!(supervisor.state_of(B), ChildState::Running);
    }
}

#[test]
fn r13_the_window_includes_a_restart_exactly_one_period_ago() {
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs_f64(seconds);
    let mut window = RestartWindow::new(3, Duration::from_secs(5));
    assert_eq!(
        [0.0, 1.0, 2.0].map(|t| window.add(at(t))),
        [Some(1), Some(2), Some(3)]
    );
    // t >= now - period: the restart at 0 still counts at 5.
    assert_eq!(window.clone().add(at(5.0)), None);
    assert_eq!(window.add(at(5.001)), Some(3));
}

#[test]
fn r13_an_intensity_of_zero_allows_no_restart() {
    assert_eq!(
        RestartWindow::new(0, Duration::from_secs(5)).add(Instant::now()),
        None
    );
}

#[test]
fn r13_r14_the_fourth_restart_in_five_seconds_stops_all_in_reverse_and_escalates() {
    let mut supervisor = Harness::running(SupervisorKind::Declared, &[WORKER; 3]);
    for t in [0.1, 0.2, 0.3] {
        assert_eq!(supervisor.exited(t, B, &crash()), [Start(B)]);
        assert_eq!(supervisor.started(B), []);
    }
    assert_eq!(supervisor.exited(0.4, B, &crash()), [Close(B), Stop(C)]);
    assert_eq!(
        supervisor.exited(0.4, C, &ExitReason::Shutdown),
        [Close(C), Stop(A)]
    );
    assert_eq!(
        supervisor.exited(0.4, A, &ExitReason::Shutdown),
        [Close(A), End(Ending::Escalated)]
    );
}

#[test]
fn multiple_restarts_spaced_beyond_the_window_survive() {
    let mut supervisor = Harness::running(SupervisorKind::Declared, &[WORKER]);
    for t in 0..20 {
        assert_eq!(
            supervisor.exited(f64::from(t) * 2.0, A, &crash()),
            [Start(A)]
        );
        supervisor.started(A);
    }
}

#[test]
fn r15_a_failed_restart_counts_and_is_tried_again() {
    let mut supervisor = Harness::running(SupervisorKind::Declared, &[WORKER]);
    assert_eq!(supervisor.exited(0.0, A, &crash()), [Start(A)]);
    for t in [0.1, 0.2] {
        assert_eq!(supervisor.start_failed(t, A), [Retry(A)]);
        assert_eq!(supervisor.state_of(A), ChildState::Waiting);
        supervisor.state.handle_retry(supervisor.start, A);
        assert_eq!(supervisor.commands(), [Start(A)]);
    }
    assert_eq!(
        supervisor.start_failed(0.3, A),
        [Close(A), End(Ending::Escalated)]
    );
}

#[test]
fn r15_a_supervisor_can_be_stopped_in_the_middle_of_a_restart_loop() {
    let mut supervisor = Harness::running(SupervisorKind::Declared, &[WORKER; 2]);
    supervisor.exited(0.0, B, &crash());
    assert_eq!(supervisor.start_failed(0.0, B), [Retry(B)]);
    assert_eq!(supervisor.shutdown(0.1), [Close(B), Stop(A)]);
    // The retry that the driver still had queued comes too late.
    supervisor.state.handle_retry(supervisor.start, B);
    assert_eq!(supervisor.commands(), []);
    assert_eq!(
        supervisor.exited(0.2, A, &ExitReason::Shutdown),
        [Close(A), End(Ending::Shutdown)]
    );
}

#[test]
fn a_back_off_doubles_within_the_window_up_to_its_maximum() {
    let backoff = Backoff::new(Duration::from_millis(100), Duration::from_millis(300));
    let mut supervisor = Harness::running(
        SupervisorKind::Declared,
        &[ChildPolicy {
            backoff: Some(backoff),
            ..WORKER
        }],
    );
    for (t, wait) in [(1.0, 0.1), (1.5, 0.2), (2.0, 0.3)] {
        assert_eq!(supervisor.exited(t, A, &crash()), []);
        assert_eq!(supervisor.state_of(A), ChildState::Waiting);
        assert_eq!(
            supervisor.state.next_deadline(),
            Some(supervisor.at(t + wait))
        );
        assert_eq!(supervisor.deadline(t + wait), [Start(A)]);
        assert_eq!(supervisor.state.next_deadline(), None);
        supervisor.started(A);
    }
}

#[test]
fn r18_r19_children_stop_in_reverse_and_are_killed_after_their_own_timeout() {
    let slow = ChildPolicy {
        shutdown: Shutdown::After(Duration::from_secs(2)),
        ..WORKER
    };
    let brutal = ChildPolicy {
        shutdown: Shutdown::Kill,
        ..WORKER
    };
    let patient = ChildPolicy {
        shutdown: Shutdown::Infinity,
        ..WORKER
    };
    let mut supervisor = Harness::running(SupervisorKind::Declared, &[patient, brutal, slow]);
    assert_eq!(supervisor.shutdown(0.0), [Stop(C)]);
    assert_eq!(supervisor.state.next_deadline(), Some(supervisor.at(2.0)));
    assert_eq!(supervisor.deadline(1.9), []);
    assert_eq!(supervisor.deadline(2.0), [Kill(C)]);
    assert_eq!(
        supervisor.exited(2.1, C, &ExitReason::Killed),
        [Close(C), Kill(B)]
    );
    assert_eq!(
        supervisor.exited(2.1, B, &ExitReason::Killed),
        [Close(B), Stop(A)]
    );
    assert_eq!(supervisor.state.next_deadline(), None);
    assert_eq!(
        supervisor.exited(99.0, A, &ExitReason::Shutdown),
        [Close(A), End(Ending::Shutdown)]
    );
}

#[test]
fn a_child_that_survives_a_kill_is_reported_stuck_and_skipped() {
    let mut supervisor = Harness::running(SupervisorKind::Declared, &[WORKER; 2]);
    supervisor.shutdown(0.0);
    assert_eq!(supervisor.deadline(5.0), [Kill(B)]);
    let stuck = 5.0 + STUCK_AFTER.as_secs_f64();
    assert_eq!(supervisor.state.next_deadline(), Some(supervisor.at(stuck)));
    assert_eq!(
        supervisor.deadline(stuck),
        [ReportStuck(B), Close(B), Stop(A)]
    );
    assert!(!supervisor.state.terminate(supervisor.at(stuck), B));
    assert_eq!(
        supervisor.exited(6.0, A, &ExitReason::Shutdown),
        [Close(A), End(Ending::Shutdown)]
    );
}

#[test]
fn a_kill_of_the_supervisor_kills_all_children_at_once() {
    let mut supervisor = Harness::running(SupervisorKind::Declared, &[WORKER; 2]);
    supervisor.state.handle_kill(supervisor.start);
    assert_eq!(supervisor.commands(), [Kill(B), Kill(A)]);
    assert_eq!(supervisor.exited(0.1, A, &ExitReason::Killed), [Close(A)]);
    assert_eq!(
        supervisor.exited(0.1, B, &ExitReason::Killed),
        [Close(B), End(Ending::Killed)]
    );
}

#[test]
fn sup_stop_race_a_child_that_ends_while_a_sibling_is_stopped_is_not_restarted() {
    let mut supervisor = Harness::running(SupervisorKind::Declared, &[WORKER; 2]);
    assert_eq!(supervisor.shutdown(0.0), [Stop(B)]);
    assert_eq!(supervisor.exited(0.1, A, &crash()), [Close(A)]);
    assert_eq!(
        supervisor.exited(0.2, B, &ExitReason::Shutdown),
        [Close(B), End(Ending::Shutdown)]
    );
}

#[test]
fn a_shutdown_waits_for_a_child_that_is_starting() {
    let mut supervisor = Harness::new(SupervisorKind::Declared, &[WORKER; 2]);
    supervisor.state.handle_boot(supervisor.start);
    supervisor.commands();
    assert_eq!(supervisor.shutdown(0.0), [Stop(A)]);
    assert_eq!(supervisor.started(A), []);
    assert_eq!(
        supervisor.exited(0.1, A, &ExitReason::Shutdown),
        [Close(A), End(Ending::Shutdown)]
    );
}

#[test]
fn under_a_root_too_many_restarts_end_only_that_child() {
    let mut supervisor = Harness::new(SupervisorKind::Root, &[]);
    supervisor.state.handle_boot(supervisor.start);
    assert_eq!(supervisor.commands(), [Booted]);
    assert_eq!(
        [
            supervisor.state.add(WORKER, ()),
            supervisor.state.add(WORKER, ())
        ],
        [Ok(A), Ok(B)]
    );
    assert_eq!(supervisor.commands(), [Start(A), Start(B)]);
    supervisor.started(A);
    supervisor.started(B);
    for t in [0.1, 0.2, 0.3] {
        assert_eq!(supervisor.exited(t, A, &crash()), [Start(A)]);
        assert_eq!(supervisor.exited(t, B, &crash()), [Start(B)]);
        supervisor.started(A);
        supervisor.started(B);
    }
    assert_eq!(
        supervisor.exited(0.4, A, &crash()),
        [Command::GiveUp(A, ())]
    );
    assert_eq!(supervisor.state.child_state(A), None);
    assert_eq!(supervisor.state_of(B), ChildState::Running);
}

#[test]
fn r12_a_root_forgets_the_spec_of_a_child_that_is_not_restarted() {
    let mut supervisor = Harness::running(SupervisorKind::Root, &[with(Restart::Temporary)]);
    assert_eq!(supervisor.exited(1.0, A, &crash()), [Remove(A, ())]);
}
