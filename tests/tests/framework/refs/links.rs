//! Links and exit signals (R42): which actors end together, which receive a signal, and in which
//! order.
//!
//! OTP's `child_unlink` has no counterpart: supervisors have no links to their children.

mod refs;
mod side;
mod signals;

use std::time::Duration;

use quorate::prelude::*;
use quorate::testing::{self, Log, settle, wait_for};

use side::{Side, linked, side};

#[test]
fn r42_a_link_runs_both_ways() {
    testing::run(async {
        let system = System::new("test");
        for first_ends in [true, false] {
            let (one, other) = linked(&system, false).await;
            let (dies, follows) = if first_ends {
                (one, other)
            } else {
                (other, one)
            };
            let watched = follows.0.clone();
            let exited = tokio::spawn(async move { ActorRef::exited(&watched).await });
            settle().await;
            dies.0.end(ExitReason::error("it broke")).await.unwrap();
            assert_eq!(exited.await.unwrap(), ExitReason::error("it broke"));
            assert_eq!(follows.1.all(), ["stopped: failed: it broke"]);
        }
    });
}

#[test]
fn r42_a_normal_end_does_not_end_the_linked_actor_but_is_sent_to_one_that_traps_exits() {
    testing::run(async {
        let system = System::new("test");
        let ((one, _), (other, log)) = linked(&system, false).await;
        ActorRef::stop(&one);
        ActorRef::exited(&one).await;
        settle().await;
        assert!(ActorRef::is_alive(&other));
        assert_eq!(log.all(), Vec::<String>::new());

        let ((one, _), (other, log)) = linked(&system, true).await;
        ActorRef::stop(&one);
        ActorRef::exited(&one).await;
        assert_eq!(other.note(1).await, Ok(()), "it still runs");
        assert_eq!(
            log.all(),
            [format!("{} stopped", ActorRef::id(&one)), "note 1".into()]
        );
    });
}

#[test]
fn r42_any_other_end_ends_the_linked_actor_for_the_same_reason() {
    testing::run(async {
        let system = System::new("test");
        let reasons = [
            ExitReason::Shutdown,
            ExitReason::shutdown_with("enough"),
            ExitReason::error("no"),
            ExitReason::Killed,
        ];
        for reason in reasons {
            let ((one, _), (other, log)) = linked(&system, false).await;
            one.end(reason.clone()).await.unwrap();
            ActorRef::gone(&other).await;
            assert_eq!(log.all(), [format!("stopped: {reason}")]);
        }
    });
}

#[test]
fn r42_a_kill_cannot_be_trapped_but_the_signal_that_it_causes_can() {
    testing::run(async {
        let system = System::new("test");
        let ((one, one_log), (other, log)) = linked(&system, true).await;
        one.trap(true).await.unwrap();
        ActorRef::kill(&one);
        assert_eq!(ActorRef::exited(&one).await, ExitReason::Killed);
        assert_eq!(other.note(1).await, Ok(()));
        assert_eq!(one_log.all(), Vec::<String>::new());
        let signal = format!("{} was killed", ActorRef::id(&one));
        assert_eq!(log.all(), [signal, "note 1".into()]);

        let ((one, _), (other, log)) = linked(&system, false).await;
        ActorRef::kill(&one);
        ActorRef::gone(&other).await;
        assert_eq!(
            log.all(),
            ["stopped: was killed"],
            "the reason is not a kill of its own"
        );
    });
}

#[test]
fn r42_a_link_to_an_ended_actor_sends_the_signal_at_once() {
    testing::run(async {
        let system = System::new("test");
        let (dead, _) = side(&system, false).await;
        ActorRef::stop(&dead);
        ActorRef::gone(&dead).await;

        let (trapping, log) = side(&system, true).await;
        assert_eq!(trapping.link(dead.clone()).await, Ok(Ok(())));
        assert_eq!(trapping.note(1).await, Ok(()));
        assert_eq!(
            log.all(),
            [
                format!("{} was not there", ActorRef::id(&dead)),
                "note 1".into()
            ]
        );

        let (other, log) = side(&system, false).await;
        assert_eq!(other.link(dead).await, Ok(Ok(())));
        ActorRef::gone(&other).await;
        assert_eq!(log.all(), ["stopped: was not there"]);
    });
}

#[test]
fn an_exit_signal_arrives_after_all_messages_of_the_ended_actor() {
    testing::run(async {
        let system = System::new("test");
        let ((one, _), (other, log)) = linked(&system, false).await;
        one.send_and_end(other.clone()).await.unwrap();
        ActorRef::gone(&other).await;
        assert_eq!(
            log.all(),
            ["note 0", "note 1", "note 2", "stopped: failed: sent all"]
        );
    });
}

#[test]
fn an_exit_signal_waits_for_room_in_a_full_mailbox() {
    testing::run(async {
        let system = System::new("test");
        let ((one, _), (other, log)) = linked(&system, true).await;
        other.sleep(Duration::from_secs(1)).cast().unwrap();
        settle().await;
        while other.note(9).cast().is_ok() {}
        ActorRef::kill(&one);
        ActorRef::exited(&one).await;
        testing::advance(Duration::from_secs(2)).await;
        let signal = format!("{} was killed", ActorRef::id(&one));
        assert_eq!(log.all(), ["note 9", "note 9", "note 9", "note 9", &signal]);
    });
}

#[test]
fn either_side_can_remove_a_link() {
    testing::run(async {
        let system = System::new("test");
        for by_the_first in [true, false] {
            let ((one, _), (other, log)) = linked(&system, true).await;
            let (remover, other_side) = if by_the_first {
                (&one, &other)
            } else {
                (&other, &one)
            };
            remover
                .unlink(other_side.clone(), Duration::ZERO)
                .await
                .unwrap();
            ActorRef::kill(&one);
            ActorRef::exited(&one).await;
            assert_eq!(other.note(1).await, Ok(()));
            assert_eq!(log.all(), ["note 1"]);
        }
    });
}

#[test]
fn unlink_discards_a_signal_that_is_already_in_the_mailbox() {
    testing::run(async {
        let system = System::new("test");
        let ((one, _), (other, log)) = linked(&system, false).await;
        other
            .unlink(one.clone(), Duration::from_secs(1))
            .cast()
            .unwrap();
        settle().await;
        ActorRef::kill(&one);
        ActorRef::exited(&one).await;
        testing::advance(Duration::from_secs(2)).await;
        assert_eq!(other.note(1).await, Ok(()));
        assert_eq!(log.all(), ["note 1"]);
    });
}

#[test]
fn a_second_link_changes_nothing_and_an_actor_is_never_linked_to_itself() {
    testing::run(async {
        let system = System::new("test");
        let ((one, _), (other, log)) = linked(&system, true).await;
        assert_eq!(one.link(other.clone()).await, Ok(Ok(())));
        assert_eq!(other.link(one.clone()).await, Ok(Ok(())));
        assert_eq!(other.link(other.clone()).await, Ok(Ok(())));
        ActorRef::kill(&one);
        ActorRef::exited(&one).await;
        assert_eq!(other.note(1).await, Ok(()));
        assert_eq!(
            log.all(),
            [
                format!("{} was killed", ActorRef::id(&one)),
                "note 1".into()
            ]
        );
    });
}

#[test]
fn all_actors_in_a_ring_of_links_end_together() {
    testing::run(async {
        let system = System::new("test");
        let mut ring = Vec::new();
        for _ in 0..5 {
            ring.push(side(&system, false).await.0);
        }
        for (index, one) in ring.iter().enumerate() {
            assert_eq!(one.link(ring[(index + 1) % 5].clone()).await, Ok(Ok(())));
        }
        ActorRef::kill(&ring[3]);
        for one in &ring {
            ActorRef::gone(one).await;
        }
    });
}

#[test]
fn a_link_ends_with_the_incarnation_of_either_side() {
    testing::run(async {
        let system = System::new("test");
        let log = Log::default();
        let lasting = Side::spec(log.clone(), false).restart(Restart::Permanent);
        let lasting = system.spawn(lasting).await.unwrap();
        let (one, one_log) = side(&system, true).await;
        one.link(lasting.clone()).await.unwrap().unwrap();
        lasting.end(ExitReason::error("once")).await.unwrap();
        assert_eq!(lasting.note(1).await, Ok(()), "it has been restarted");
        settle().await;
        assert_eq!(
            one_log.all(),
            [format!("{} failed: once", ActorRef::id(&lasting))]
        );

        ActorRef::kill(&one);
        ActorRef::gone(&one).await;
        assert_eq!(lasting.note(2).await, Ok(()), "the successor is not linked");
        assert_eq!(log.all(), ["stopped: failed: once", "note 1", "note 2"]);
    });
}

#[test]
fn a_link_to_the_next_incarnation_is_independent_of_the_pending_signal_of_the_last() {
    testing::run(async {
        let system = System::new("test");
        let lasting = Side::spec(Log::default(), false).restart(Restart::Permanent);
        let lasting = system.spawn(lasting).await.unwrap();
        let (one, log) = side(&system, true).await;
        one.link(lasting.clone()).await.unwrap().unwrap();
        one.sleep(Duration::from_secs(1)).cast().unwrap();
        one.link(lasting.clone()).cast().unwrap();
        settle().await;
        lasting.end(ExitReason::error("first")).await.unwrap();
        assert_eq!(lasting.note(1).await, Ok(()));
        testing::advance(Duration::from_secs(2)).await;
        lasting.end(ExitReason::error("second")).await.unwrap();
        settle().await;
        let id = ActorRef::id(&lasting);
        assert_eq!(
            log.all(),
            [
                format!("{id} failed: first"),
                format!("{id} failed: second")
            ]
        );
    });
}

#[test]
fn an_actor_linked_to_a_holder_whose_lease_expires_fails_and_is_restarted() {
    testing::run(async {
        let system = System::new("test");
        let log = Log::default();
        let lasting = Side::spec(log.clone(), false).restart(Restart::Permanent);
        let lasting = system.spawn(lasting).await.unwrap();
        let (holder, _) = side(&system, false).await;
        holder.link(lasting.clone()).await.unwrap().unwrap();
        ActorRef::expire_lease(&holder);
        ActorRef::gone(&holder).await;
        settle().await;
        assert_eq!(lasting.note(1).await, Ok(()));
        let stopped = format!(
            "stopped: failed: a linked actor {}",
            ExitReason::LeaseExpired
        );
        assert_eq!(log.all(), [stopped, "note 1".into()]);
    });
}

const ROUNDS: u32 = 200;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_actors_that_link_each_other_at_the_same_time_end_together() {
    let system = System::new("test");
    for round in 0..ROUNDS {
        let ((one, one_log), (other, other_log)) =
            (side(&system, false).await, side(&system, false).await);
        let (dying, following) = if round % 2 == 0 {
            (&one, &other)
        } else {
            (&other, &one)
        };
        let (first, second) = tokio::join!(one.link(other.clone()), other.link(one.clone()));
        assert_eq!((first, second), (Ok(Ok(())), Ok(Ok(()))));
        dying.end(ExitReason::error("now")).await.unwrap();
        wait_for(ActorRef::gone(following)).await;
        for log in [one_log, other_log] {
            assert_eq!(log.all(), ["stopped: failed: now"]);
        }
    }
    system.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_link_to_an_actor_that_is_being_killed_always_yields_a_signal() {
    let system = System::new("test");
    for round in 0..ROUNDS {
        let ((one, _), (other, log)) = (side(&system, false).await, side(&system, true).await);
        let killer = tokio::spawn({
            let one = one.clone();
            async move {
                for _ in 0..round % 4 {
                    tokio::task::yield_now().await;
                }
                ActorRef::kill(&one);
            }
        });
        assert_eq!(other.link(one.clone()).await, Ok(Ok(())));
        killer.await.unwrap();
        ActorRef::gone(&one).await;
        // The signal is sent before `gone` returns.
        assert_eq!(other.note(1).await, Ok(()));
        let log = log.all();
        let signals =
            ["was killed", "was not there"].map(|why| format!("{} {why}", ActorRef::id(&one)));
        assert!(log.len() == 2 && signals.contains(&log[0]), "{log:?}");
    }
    system.shutdown().await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_link_and_unlink_of_both_sides_do_not_deadlock() {
    let system = System::new("test");
    let ((one, one_log), (other, other_log)) =
        (side(&system, true).await, side(&system, true).await);
    for _ in 0..ROUNDS {
        let calls = async {
            tokio::join!(
                one.link(other.clone()),
                other.link(one.clone()),
                one.unlink(other.clone(), Duration::ZERO),
                other.unlink(one.clone(), Duration::ZERO),
            )
        };
        let (first, second, third, fourth) = wait_for(calls).await;
        assert_eq!((first, second), (Ok(Ok(())), Ok(Ok(()))));
        assert_eq!((third, fourth), (Ok(()), Ok(())));
    }
    one.unlink(other.clone(), Duration::ZERO).await.unwrap();
    ActorRef::kill(&one);
    ActorRef::gone(&one).await;
    assert_eq!(other.note(1).await, Ok(()));
    assert_eq!(
        (one_log.all(), other_log.all()),
        (vec![], vec!["note 1".to_owned()])
    );
}
