//! Slow work beside an actor, and the stop that waits for it.

use std::sync::atomic::Ordering::SeqCst;

use quorate::host::Freeze;
use quorate::prelude::*;
use quorate::streams::StreamError::Interrupted;
use tokio::join;
use tokio::time::{Instant, sleep};

use super::{SECOND, World, near_and_far, rest};

const SHUT_DOWN: CallError = CallError::Exited(ExitReason::Shutdown);

/// Stops the room after half a second. Returns the whole seconds that this takes, and the reason.
async fn stop_soon(world: &World) -> (u64, ExitReason) {
    sleep(SECOND / 2).await;
    let since = Instant::now();
    world.home.terminate(&world.local).await;
    (
        since.elapsed().as_secs(),
        ActorRef::gone(&world.local).await,
    )
}

#[test]
fn other_calls_pass_a_pipe_whose_method_runs_even_after_the_deadline_and_the_idle_time() {
    near_and_far(async |World { room, outside, .. }| {
        assert_eq!(join!(biased; room.pay(3), room.paid(10)), (Ok(13), Ok(10)));
        assert_eq!(room.pay(70).await, Err(CallError::Timeout));
        sleep(70 * SECOND).await;
        assert_eq!(outside.paid.load(SeqCst), 83);
    });
}

#[test]
fn a_pipe_ends_with_its_incarnation_and_its_call_is_not_sent_again() {
    near_and_far(
        async |World {
                   room,
                   local,
                   outside,
                   ..
               }| {
            let (redirector, following) = ActorRef::redirected();
            redirector.set(&room, 1);
            // One result waits in the mailbox at the stop, and the other pipe still runs.
            let (queued, running, ..) = join!(biased; following.pay(1), following.pay(4), room.stall(2), async {
                sleep(SECOND * 3 / 2).await;
                ActorRef::stop(&local);
            });
            assert_eq!(
                vec![queued, running],
                vec![Err(CallError::Exited(ExitReason::Normal)); 2]
            );
            sleep(10 * SECOND).await;
            assert_eq!(outside.paid.load(SeqCst), 0);
        },
    );
}

#[test]
fn a_stop_waits_for_pipes_and_answers_and_refuses_new_calls() {
    near_and_far(async |world| {
        let room = &world.room;
        let (answer, watched) = (
            room.slowly(vec![1, 2]).await.unwrap(),
            room.watch().await.unwrap(),
        );
        let _unread = room.blocks(vec![1; 100]).await.unwrap();
        let new_call = async {
            sleep(SECOND).await;
            room.paid(1).await
        };
        let ends = join!(room.pay(2), new_call, stop_soon(&world));
        assert_eq!(ends, (Ok(2), Err(SHUT_DOWN), (2, ExitReason::Shutdown)));
        assert_eq!(rest(answer).await, [Ok(1), Ok(2)]);
        assert_eq!(
            rest(watched).await,
            [Err(Interrupted(ExitReason::Shutdown))]
        );
    });
}

#[test]
fn a_stop_waits_beyond_the_idle_time_for_a_port_that_a_cast_answers() {
    near_and_far(async |world| {
        let _cast = world.room.paid(9).after(62 * SECOND);
        let stop = async {
            sleep(58 * SECOND).await;
            stop_soon(&world).await
        };
        let ends = join!(world.room.park().timeout(90 * SECOND), stop);
        assert_eq!(ends, (Ok(9), (3, ExitReason::Shutdown)));
    });
}

#[test]
fn the_pause_of_an_exact_backup_holds_the_open_work_of_a_stopping_actor() {
    near_and_far(async |world| {
        let pause = async {
            sleep(SECOND).await;
            world.room_lease.set_freeze(Some(Freeze::AllWork));
            sleep(2 * SECOND).await;
            assert_eq!(world.outside.paid.load(SeqCst), 0);
            world.room_lease.set_freeze(None);
        };
        assert_eq!(join!(world.room.pay(2), stop_soon(&world), pause).0, Ok(2));
    });
}

#[test]
fn the_wait_ends_in_time_and_leaves_the_hook_its_whole_time() {
    tests::simulate(async || {
        for (hook, expected) in [
            (0, (4, ExitReason::Shutdown)),
            (4, (8, ExitReason::Shutdown)),
            (20, (9, ExitReason::Killed)),
        ] {
            let world = World::start(false).await;
            *world.outside.hook_time.lock().unwrap() = hook * SECOND;
            let (parked, (seconds, _)) =
                join!(world.room.park().timeout(30 * SECOND), stop_soon(&world));
            assert_eq!(
                (seconds, parked),
                (expected.0, Err(CallError::Exited(expected.1)))
            );
        }
    });
}

#[test]
fn an_answer_is_complete_although_its_whole_system_shuts_down() {
    near_and_far(async |World { room, home, .. }| {
        // The burst at the end fills the stream for a moment.
        let numbers = [vec![2], vec![0; 500]].concat();
        let answer = room.slowly(numbers.clone()).await.unwrap();
        let expected = numbers.into_iter().map(Ok).collect();
        assert_eq!(join!(rest(answer), home.shutdown()), (expected, Ok(())));
    });
}

#[test]
fn a_source_that_ends_with_the_state_of_its_actor_is_not_complete() {
    near_and_far(
        async |World {
                   room,
                   local,
                   outside,
                   ..
               }| {
            *outside.hook_time.lock().unwrap() = SECOND;
            let relayed = room.relay().await.unwrap();
            ActorRef::stop(&local);
            assert_eq!(rest(relayed).await, [Err(Interrupted(ExitReason::Normal))]);
        },
    );
}
