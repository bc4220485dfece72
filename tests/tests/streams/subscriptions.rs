//! A subscription has each saved event once, or says why it cannot.

use std::sync::atomic::Ordering::SeqCst;

use futures_util::future::join_all;
use quorate::prelude::*;
use quorate::streams::{Position, Subscription, SubscriptionError};
use tokio::time::{Instant, sleep};

use super::{SECOND, World, near_and_far, waits};

impl World {
    async fn subscribe_as(
        &self,
        user: String,
        after: Position,
    ) -> Result<Subscription<u64>, SubscriptionError> {
        self.caller
            .subscribe(&self.room, after, move |room, after| {
                room.lines(user.clone(), after)
            })
            .await
    }

    async fn subscribe(&self, after: Position) -> Result<Subscription<u64>, SubscriptionError> {
        self.subscribe_as(String::new(), after).await
    }

    async fn say(&self, lines: impl IntoIterator<Item = u64>) {
        self.room
            .say_all(lines.into_iter().collect())
            .await
            .unwrap()
            .unwrap();
    }
}

/// Reads lines that equal their numbers, and finds no further one.
async fn expect(subscription: &mut Subscription<u64>, lines: impl IntoIterator<Item = u64>) {
    for expected in lines {
        let (position, line) = subscription.next().await.unwrap().unwrap();
        assert_eq!((position.number(), line), (expected, expected));
    }
    assert!(waits(subscription.next()).await);
}

#[test]
fn a_subscription_begins_after_its_position_and_outlasts_a_restart() {
    near_and_far(async |world| {
        let mut first = world.subscribe(Position::NOW).await.unwrap();
        world.say(1..=3).await;
        expect(&mut first, 1..=3).await;
        world.say(4..=5).await;
        let kept = serde_json::from_value(serde_json::json!(first.position())).unwrap();
        let mut all = vec![(first, 4)];
        for (after, next) in [
            (Position::START, 1),
            (Position::NOW, 6),
            ("last-1".parse().unwrap(), 5),
            (kept, 4),
        ] {
            all.push((world.subscribe(after).await.unwrap(), next));
        }
        world.room.stall(13).await.unwrap_err();
        world.say([6]).await;
        for (mut subscription, next) in all {
            expect(&mut subscription, next..=6).await;
        }
    });
    for text in [
        "",
        "-",
        "7",
        "x-1",
        "1--1",
        "last-",
        "1-18446744073709551616",
    ] {
        assert!(text.parse::<Position>().is_err(), "{text}");
    }
}

#[test]
fn an_event_leaves_after_its_save_or_never() {
    near_and_far(async |world| {
        let (mut lines, room) = (world.subscribe(Position::NOW).await.unwrap(), &world.room);
        world.outside.store.hold();
        for way in 1..=4 {
            for (line, saved) in [(99, Err(SaveError::Full)), (way, Ok(()))] {
                let key = format!("{way} {line}");
                let say = async {
                    match way {
                        1 => room.say(line).await.map(Ok),
                        2 => room.say_all(vec![line]).await,
                        3 => room.say(line).once(key).await.map(Ok),
                        _ => room.say_all(vec![line]).once(key).await,
                    }
                };
                assert!(waits(say).await && waits(lines.next()).await);
                world.outside.store.end_oldest(saved.clone()).await;
                expect(&mut lines, saved.is_ok().then_some(line)).await;
            }
        }
    });
}

#[test]
fn a_gap_or_another_history_is_an_error() {
    near_and_far(async |world| {
        world.say(1..=4).await;
        for line in [1, 3] {
            world.room.erase(Some(line)).await.unwrap();
        }
        let mut lines = world.subscribe(Position::START).await.unwrap();
        assert_eq!(lines.next().await.unwrap().unwrap().1, 2);
        let Some(Err(SubscriptionError::Pruned { resume })) = lines.next().await else {
            panic!("no gap")
        };
        assert_eq!(lines.next().await, None);
        let mut lines = world.subscribe(resume).await.unwrap();
        expect(&mut lines, [4]).await;

        world.room.erase(Some(4)).await.unwrap();
        let pruned = SubscriptionError::Pruned {
            resume: lines.position(),
        };
        assert_eq!(world.subscribe(resume).await.unwrap_err(), pruned);

        world.room.erase(None).await.unwrap();
        world.say(1..=9).await;
        assert_eq!(lines.next().await, Some(Err(SubscriptionError::Replaced)));
    });
}

#[test]
fn only_equal_subscriptions_share_their_calls() {
    near_and_far(async |world| {
        let equal = join_all((0..20).map(|_| world.subscribe(Position::NOW)));
        let (mut equal, other) =
            tokio::join!(equal, world.subscribe_as("eve".into(), Position::NOW));
        assert_eq!(
            other.unwrap_err(),
            SubscriptionError::Refused("no member".into())
        );
        world.room.stall(13).await.unwrap_err();
        for line in 1..=3 {
            world.say([line]).await;
            join_all(
                equal
                    .iter_mut()
                    .map(|it| expect(it.as_mut().unwrap(), [line])),
            )
            .await;
        }
        assert_eq!(world.outside.pages.load(SeqCst), 3);

        drop(equal);
        assert_eq!(ActorRef::exited(&world.local).await, ExitReason::Shutdown);
    });
}

#[test]
fn different_subscriptions_return_at_different_times() {
    near_and_far(async |world| {
        let all =
            join_all((0..50).map(|user| world.subscribe_as(user.to_string(), Position::NOW))).await;
        world.room.stall(13).await.unwrap_err();
        world.say([1]).await;
        let since = Instant::now();
        let times = join_all(all.into_iter().map(async |it| {
            it.unwrap().next().await.unwrap().unwrap();
            since.elapsed()
        }))
        .await;
        let early = times.iter().filter(|it| **it < SECOND / 4).count();
        assert!((10..40).contains(&early), "{times:?}");
    });
}

#[test]
fn the_node_keeps_no_backlog_for_a_stalled_subscriber_which_catches_up_by_pages() {
    near_and_far(async |world| {
        let mut stalled = world.subscribe(Position::NOW).await.unwrap();
        let mut lively = world.subscribe(Position::NOW).await.unwrap();
        for lines in [1..=4_200, 4_201..=8_400] {
            world.say(lines.clone()).await;
            expect(&mut lively, lines).await;
        }
        assert_eq!(world.outside.pages.swap(0, SeqCst), 2);
        sleep(10 * SECOND).await;
        expect(&mut stalled, 1..=8_400).await;
        assert_eq!(world.outside.pages.load(SeqCst), 2);
    });
}

#[test]
fn a_subscription_ends_when_its_actor_is_gone_for_good() {
    near_and_far(async |world| {
        let mut lines = world.subscribe(Position::NOW).await.unwrap();
        world.home.terminate(&world.local).await;
        assert_eq!(
            lines.next().await,
            Some(Err(SubscriptionError::Failed(CallError::Gone)))
        );
    });
}

#[test]
fn a_subscription_ends_at_a_failure_of_its_own_method_only() {
    near_and_far(async |world| {
        for user in ["panics", "fails"] {
            let error = world
                .subscribe_as(user.to_owned(), Position::NOW)
                .await
                .unwrap_err();
            assert!(error.to_string().contains("a bad argument"), "{error}");
            assert_eq!(world.outside.pages.swap(0, SeqCst), 1);
        }
        // This call waits behind the panic of another message.
        world.room.stall(1).cast().unwrap();
        world.room.stall(13).cast().unwrap();
        drop(world.subscribe(Position::NOW).await.unwrap());
    });
}

#[test]
fn a_subscriber_gets_the_stored_value_of_an_event_that_is_put_twice() {
    near_and_far(async |world| {
        let mut live = world.subscribe(Position::NOW).await.unwrap();
        world.room.correct().await.unwrap();
        expect(&mut live, [1]).await;
    });
}
