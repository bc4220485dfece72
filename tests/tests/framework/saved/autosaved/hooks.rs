//! Reminders and hooks are turns too.

use quorate::prelude::*;
use tokio::time::sleep;

use super::account::Step::*;
use super::account::{Bank, SECOND, notes};

#[tokio::test(start_paused = true)]
async fn a_reminder_ends_with_the_write_of_its_turn() {
    let bank = Bank::open().await;
    bank.account
        .play_later(vec![Add(1), Cast(1)])
        .await
        .unwrap();
    sleep(1_000 * SECOND).await;
    assert_eq!((bank.store.saves(), bank.seen.take()), (2, vec![1]));
    assert_eq!(bank.saved().await, (1, vec![]));
}

#[tokio::test(start_paused = true)]
async fn a_reminder_counts_once_whether_or_not_a_write_in_doubt_has_happened() {
    for steps in [vec![Add(1)], vec![Add(1), Checkpoint]] {
        for is_applied in [false, true] {
            let bank = Bank::open().await;
            bank.account.play_later(steps.clone()).await.unwrap();
            bank.store.doubt_next(is_applied);
            sleep(1_000 * SECOND).await;
            assert_eq!(bank.saved().await.0, 1, "{steps:?}, {is_applied}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_reminder_that_is_undone_comes_again_even_after_a_checkpoint() {
    for end in [Error, Fail, Panic, DropSaving] {
        let bank = Bank::open().await;
        bank.account
            .play_later(vec![Add(1), Put(1), Call(1), end])
            .await
            .unwrap();
        sleep(100 * SECOND).await;
        assert!(bank.seen.take().len() > 1, "{end:?}");
        assert_eq!(bank.account.cents().await, Ok(0), "{end:?}");

        let bank = Bank::open().await;
        bank.account
            .play_later(vec![Add(1), Checkpoint, end])
            .await
            .unwrap();
        sleep(100 * SECOND).await;
        assert_eq!(bank.saved().await, (0, vec![]), "{end:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_hook_is_saved_or_undone() {
    let bank = Bank::open().await;
    bank.account
        .prepare(vec![Add(1), Put(1), Cast(1)], true)
        .await
        .unwrap();
    bank.account
        .prepare(vec![Add(1), Cast(2), DropSaving], true)
        .await
        .unwrap();
    sleep(SECOND).await;
    assert_eq!(
        (bank.account.cents().await, bank.seen.take()),
        (Ok(1), vec![1])
    );
    assert_eq!(bank.saved().await, (1, notes(&[(1, 1)])));
}

#[tokio::test(start_paused = true)]
pub(super) async fn stopped_saves_only_after_an_orderly_end() {
    for (end, cents) in [(Stop, 11), (Fail, 0), (Panic, 0)] {
        let bank = Bank::open().await;
        bank.account
            .prepare(vec![Add(10), Put(1)], false)
            .await
            .unwrap();
        drop(bank.play(&[Add(1), end]).await);
        sleep(SECOND).await;
        let saved = bank.saved().await;
        assert_eq!(
            (saved.0, saved.1.is_empty()),
            (cents, cents == 0),
            "{end:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn stopped_does_not_bring_a_forgotten_state_back() {
    let bank = Bank::open().await;
    bank.play(&[Add(1)]).await.unwrap().unwrap();
    bank.account.prepare(vec![Add(10)], false).await.unwrap();
    bank.play(&[Forget]).await.unwrap().unwrap();
    assert_eq!(bank.saved().await, (0, vec![]));
}

#[tokio::test(start_paused = true)]
async fn the_casts_of_stopped_wait_for_its_write() {
    let bank = Bank::open().await;
    bank.account
        .prepare(vec![Add(1), Cast(1)], false)
        .await
        .unwrap();
    bank.store.hold();
    ActorRef::stop(&bank.account);
    sleep(SECOND).await;
    assert_eq!(bank.seen.all(), [0; 0]);
    bank.store.end_oldest(Ok(())).await;
    sleep(SECOND).await;
    assert_eq!(
        (bank.seen.all(), bank.account.cents().await),
        (vec![1], Ok(1))
    );
}

#[tokio::test(start_paused = true)]
pub(super) async fn a_reminder_may_end_with_a_checkpoint_but_changes_nothing_after_it() {
    let cases = [
        (vec![Add(1), Checkpoint, Cast(7)], 1, vec![7]),
        (vec![Put(1), Forget, Add(1), Checkpoint], 1, vec![]),
        (vec![Add(1), Checkpoint, Add(1)], 0, vec![]),
        (vec![Add(1), Checkpoint, Put(1)], 0, vec![]),
        (vec![Add(1), Put(1), Checkpoint, Forget], 0, vec![]),
    ];
    for (steps, cents, seen) in cases {
        let bank = Bank::open().await;
        bank.account.play_later(steps.clone()).await.unwrap();
        sleep(100 * SECOND).await;
        assert_eq!(bank.seen.take(), seen, "{steps:?}");
        assert_eq!(bank.saved().await, (cents, vec![]), "{steps:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_reminder_that_fails_after_a_checkpoint_has_removed_no_entry() {
    let bank = Bank::open().await;
    bank.play(&[Add(1), Put(1)]).await.unwrap().unwrap();
    let steps = vec![Add(1), Checkpoint, RemoveAll, Error];
    bank.account.play_later(steps).await.unwrap();
    sleep(100 * SECOND).await;
    assert_eq!(bank.saved().await, (1, notes(&[(1, 1)])));
}
