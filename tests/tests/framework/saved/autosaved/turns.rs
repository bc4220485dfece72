//! A turn ends with one write, and reveals nothing before it. A failure undoes the turn.

use std::collections::HashMap;

use quorate::HandlerError;
use quorate::prelude::*;
use quorate::testing::settle;
use tests::scripted_store::ScriptedStore;
use tokio::time::sleep;

use super::account::Step::{self, *};
use super::account::{Bank, SECOND, notes};

type Begun = tokio::task::JoinHandle<Result<Result<u64, HandlerError>, CallError>>;

async fn begin(bank: &Bank, steps: &[Step]) -> Begun {
    let (account, steps) = (bank.account.clone(), steps.to_vec());
    let call = tokio::spawn(async move { account.play(steps).await });
    settle().await;
    call
}

#[tokio::test(start_paused = true)]
async fn a_turn_is_one_write_and_its_reply_casts_and_tasks_wait_for_it() {
    let bank = Bank::open().await;
    bank.store.hold();
    let call = begin(&bank, &[Cast(1), Add(5), Put(1), AwaitPut(2), Spawn(2)]).await;
    assert_eq!((bank.store.saves(), call.is_finished()), (1, false));
    assert_eq!(bank.seen.all(), [0; 0]);
    bank.store.end_oldest(Ok(())).await;
    assert_eq!(call.await.unwrap(), Ok(Ok(5)));
    settle().await;
    assert_eq!((bank.store.saves(), bank.seen.take()), (1, vec![1, 2]));
    assert_eq!(bank.saved().await, (5, notes(&[(1, 5), (2, 5)])));
}

#[tokio::test(start_paused = true)]
async fn turns_share_writes() {
    let mut store = ScriptedStore::default();
    store.delay = SECOND;
    let bank = Bank::with(store.clone(), store).await;
    (0..100).for_each(|_| bank.account.play(vec![Add(1)]).cast().unwrap());
    assert_eq!(bank.account.cents().await, Ok(100));
    assert!(bank.store.saves() <= 2, "{}", bank.store.saves());
}

#[tokio::test(start_paused = true)]
async fn a_failed_write_fails_its_callers_and_reinitialises_the_actor() {
    let bank = Bank::open().await;
    bank.play(&[Add(1)]).await.unwrap().unwrap();
    bank.store.fail_next(SaveError::Full);
    let failed = bank.play(&[Add(1), Cast(1)]).await;
    assert_eq!(failed, Err(CallError::NotSaved(SaveError::Full)));
    assert_eq!(
        (bank.account.cents().await, bank.seen.take()),
        (Ok(1), vec![])
    );
}

#[actor]
struct Tags(#[autosaved] HashMap<u32, u32>);

#[actor]
impl Tags {
    pub fn set(&mut self, keys: u32) {
        self.0.extend((0..keys).map(|it| (it, it)));
    }

    pub fn refuse(&mut self) -> Result<(), String> {
        self.0.clear();
        Err("on purpose".to_owned())
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_that_changes_nothing_writes_nothing_also_after_a_load_or_an_undo() {
    let (system, store) = (System::new("tags"), ScriptedStore::default());
    let tags = system
        .spawn(Tags::spec().store(store.clone()))
        .await
        .unwrap();
    tags.set(100).await.unwrap();
    system.terminate(&tags).await;
    let tags = system
        .spawn(Tags::spec().store(store.clone()))
        .await
        .unwrap();
    tags.set(0).await.unwrap();
    tags.refuse().await.unwrap().unwrap_err();
    tags.set(0).await.unwrap();
    assert_eq!(store.saves(), 1);
}

#[tokio::test(start_paused = true)]
async fn an_actor_without_a_store_does_not_start() {
    let error = System::new("tags").spawn(Tags::spec()).await.unwrap_err();
    assert!(error.to_string().contains("`store`"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_call_releases_the_earlier_casts_to_its_actor_and_no_reply_or_task() {
    let bank = Bank::open().await;
    let account = bank.account.clone();
    let waiting = tokio::spawn(async move { account.wait().await });
    settle().await;
    let steps = [
        Add(1),
        Answer,
        Spawn(9),
        Cast(1),
        Call(2),
        Sleep,
        Cast(3),
        Error,
    ];
    assert!(bank.play(&steps).await.unwrap().is_err());
    assert!(matches!(
        waiting.await.unwrap(),
        Err(CallError::NotSaved(_))
    ));
    sleep(SECOND).await;
    assert_eq!(bank.seen.take(), [1, 2]);
    assert_eq!(bank.saved().await, (0, vec![]));
}

#[tokio::test(start_paused = true)]
async fn an_undo_spares_the_answer_of_an_earlier_task() {
    let bank = Bank::open().await;
    let (answer, undone) = tokio::join!(bank.account.answer_later(), bank.play(&[Sleep, Error]));
    assert_eq!(answer, Ok(7));
    assert!(undone.unwrap().is_err());
}

#[tokio::test(start_paused = true)]
async fn an_error_at_the_port_undoes_the_turn_and_is_sent() {
    let bank = Bank::open().await;
    let refused = bank.account.refuse_at_port().await;
    assert_eq!(refused, Ok(Err("on purpose".to_owned())));
    assert_eq!(bank.account.cents().await, Ok(0));
}

#[tokio::test(start_paused = true)]
async fn a_checkpoint_waits_for_its_confirmation() {
    let bank = Bank::open().await;
    bank.store.hold();
    let call = begin(&bank, &[Add(1), Cast(1), Checkpoint, Read, Add(1), Error]).await;
    assert_eq!((bank.reads.all().len(), bank.seen.all()), (0, vec![]));
    bank.store.end_oldest(Ok(())).await;
    assert!(call.await.unwrap().unwrap().is_err());
    assert_eq!(
        (bank.account.cents().await, bank.seen.all()),
        (Ok(1), vec![1])
    );
}

#[tokio::test(start_paused = true)]
async fn nothing_is_saved_after_a_checkpoint_that_has_failed() {
    let bank = Bank::open().await;
    bank.store.fail_next(SaveError::Full);
    let failed = bank
        .play(&[Put(1), Checkpoint, Add(1), Checkpoint, Add(1)])
        .await;
    assert_eq!(failed, Err(CallError::NotSaved(SaveError::Full)));
    assert_eq!(bank.saved().await, (0, vec![]));
}

#[tokio::test(start_paused = true)]
async fn a_range_has_the_staged_entries_on_each_of_its_pages() {
    let store = ScriptedStore::default();
    let bank = Bank::with(store.clone(), store.memory).await;
    for _ in 0..3 {
        let even: Vec<_> = (0..=254).step_by(2).map(Put).collect();
        bank.play(&[&[Add(1 << 60)], &even[..]].concat())
            .await
            .unwrap()
            .unwrap();
        sleep(10 * SECOND).await;
    }
    let odd: Vec<_> = (1..=255).step_by(2).map(Put).collect();
    let removals: Vec<_> = (0..=255).step_by(3).map(Remove).collect();
    bank.play(&[odd, removals, vec![Read]].concat())
        .await
        .unwrap()
        .unwrap();
    let keys = bank.reads.take()[0]
        .iter()
        .map(|it| it.0)
        .collect::<Vec<_>>();
    assert_eq!(
        keys,
        (0..=255).filter(|it| it % 3 != 0).collect::<Vec<u8>>()
    );
}

#[tokio::test(start_paused = true)]
async fn an_idle_actor_has_no_task_for_its_writes() {
    let tasks = || {
        tokio::runtime::Handle::current()
            .metrics()
            .num_alive_tasks()
    };
    let bank = Bank::open().await;
    bank.store.hold();
    let call = begin(&bank, &[Add(1)]).await;
    let while_writing = tasks();
    bank.store.end_oldest(Ok(())).await;
    assert_eq!(call.await.unwrap(), Ok(Ok(1)));
    settle().await;
    // The other task was the caller.
    assert_eq!(tasks(), while_writing - 2);
}
