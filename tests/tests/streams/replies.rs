//! A stream is a prefix of its items and then one end, wherever its reader is.

use std::pin::pin;
use std::sync::atomic::Ordering::SeqCst;

use quorate::background::TASKS_MAX;
use quorate::prelude::*;
use quorate::streams::StreamError::{Abandoned, Interrupted, TooMany};
use tokio::time::sleep;

use super::{SECOND, World, near_and_far, rest, waits};

#[test]
fn a_stream_outlasts_the_deadline_of_its_call_and_the_idle_time_of_its_actor() {
    near_and_far(async |World { room, local, .. }| {
        assert_eq!(rest(room.slowly(vec![]).await.unwrap()).await, []);
        assert_eq!(
            rest(room.slowly(vec![0, 70, 1]).await.unwrap()).await,
            [0, 70, 1].map(Ok)
        );
        drop(room.watch().await.unwrap());
        assert_eq!(ActorRef::exited(&local).await, ExitReason::Shutdown);
    });
}

#[test]
fn a_stream_that_is_cut_off_has_its_items_and_then_the_reason() {
    near_and_far(
        async |World {
                   room, local, lease, ..
               }| {
            let of_source = rest(room.slowly(vec![1, 13]).await.unwrap()).await;
            assert!(
                matches!(
                    of_source[..],
                    [Ok(1), Err(Interrupted(ExitReason::Panic { .. }))]
                ),
                "{of_source:?}"
            );

            let overrun = room.watch().await.unwrap();
            for line in 1..=3 {
                room.say(line).await.unwrap();
            }
            assert_eq!(rest(overrun).await, [Ok(1), Ok(2), Err(Abandoned)]);

            let (watched, slow) = (
                room.watch().await.unwrap(),
                room.slowly(vec![50]).await.unwrap(),
            );
            room.say(4).await.unwrap();
            let Err(CallError::Exited(panic)) = room.stall(13).await else {
                panic!("the room lives")
            };
            assert_eq!(
                rest(watched).await,
                [Ok(4), Err(Interrupted(panic.clone()))]
            );
            assert_eq!(rest(slow).await, [Err(Interrupted(panic))]);

            let watched = room.watch().await.unwrap();
            ActorRef::kill(&local);
            assert_eq!(rest(watched).await, [Err(Interrupted(ExitReason::Killed))]);

            let slow = room.slowly(vec![1]).await.unwrap();
            lease.expire();
            assert_eq!(
                rest(slow).await,
                [Err(Interrupted(ExitReason::LeaseExpired))]
            );
        },
    );
}

#[test]
fn a_reader_that_stops_holds_up_only_its_own_source() {
    near_and_far(async |World { room, outside, .. }| {
        let mut blocks = room.blocks(vec![32 << 10; 600]).await.unwrap();
        for index in 0..600_u64 {
            let block = blocks.next().await.unwrap().unwrap();
            assert_eq!((block[0], block.len()), (index as u8, 32 << 10));
            if index % 300 == 0 {
                assert_eq!(rest(room.slowly(vec![10]).await.unwrap()).await, [Ok(10)]);
                let ahead = outside.blocks.load(SeqCst) - index;
                assert!((64..=64 + 128 + 4).contains(&ahead), "{ahead}");
            }
        }
    });
}

#[test]
fn a_drop_cancels_a_silent_source_before_and_after_the_first_poll() {
    near_and_far(async |World { room, outside, .. }| {
        for is_polled in [false, true] {
            let mut blocks = room.blocks(vec![]).await.unwrap();
            assert!(!is_polled || waits(blocks.next()).await);
            assert!(waits(outside.sources.closed()).await);
            drop(blocks);
            assert!(!waits(outside.sources.closed()).await);
        }
    });
}

#[test]
fn items_of_a_turn_leave_after_their_save_or_never() {
    near_and_far(async |World { room, outside, .. }| {
        let mut watched = room.watch().await.unwrap();
        outside.store.hold();
        for (saved, expected) in [(Ok(()), Ok(7)), (Err(SaveError::Full), Err(Abandoned))] {
            room.say(7).cast().unwrap();
            assert!(waits(watched.next()).await);
            outside.store.end_oldest(saved).await;
            assert_eq!(watched.next().await, Some(expected));
        }

        let watched = room.watch().await.unwrap();
        room.recite().cast().unwrap();
        let mut recited = pin!(rest(watched));
        assert!(waits(&mut recited).await);
        outside.store.end_oldest(Ok(())).await;
        assert_eq!(recited.await, [0, 1, 2, 3, 4].map(Ok));
    });
}

#[test]
fn a_stream_beyond_the_bound_of_tasks_says_so() {
    near_and_far(async |World { room, local, .. }| {
        let mut open = Vec::new();
        for _ in 0..TASKS_MAX {
            open.push(local.blocks(vec![]).await.unwrap());
        }
        assert_eq!(
            rest(room.slowly(vec![0]).await.unwrap()).await,
            [Err(TooMany)]
        );
        open.clear();
        sleep(SECOND).await;
        assert_eq!(rest(room.slowly(vec![0]).await.unwrap()).await, [Ok(0)]);
    });
}
