//! In a store with rows, an actor keeps any number of idempotency keys (T9).

use std::time::SystemTime;

use quorate::durable::{FileStore, MemoryStore, StateStore};
use quorate::prelude::*;
use tests::scripted_store::ScriptedStore;
use tokio::time::advance;

use super::{Shelf, close, open, record};

/// Counts from 1 to `last` in a new actor, with one key for each number.
async fn count_to(last: u64, store: &(impl StateStore + Clone)) {
    let shelf = open(store).await;
    for count in 1..=last {
        assert_eq!(
            shelf
                .count_up()
                .once(count.to_string())
                .timeout(tests::PATIENCE)
                .await,
            Ok(count)
        );
    }
    assert_eq!(shelf.count().await, Ok(last));
    close(shelf).await;
}

#[tokio::test]
#[ignore = "slow: .ci/run amounts"]
async fn thousands_of_keys_keep_their_replies_beside_a_small_record() {
    let store = MemoryStore::default();
    count_to(5_000, &store).await;
    assert!(record(&store).await.bytes.len() < 16 << 10);
    count_to(5_000, &store).await;
    let shelf = open(&store).await;
    shelf.clear().await.unwrap().unwrap();
    assert_eq!(shelf.count_up().once("7").await, Ok(7));
    assert_eq!(shelf.count().once("7").await, Err(CallError::KeyReused));
}

#[tokio::test]
async fn a_few_keys_stay_in_the_record_and_more_become_entries() {
    let home = tempfile::tempdir().unwrap();
    let store = || FileStore::new(home.path().join("shelf"));
    count_to(65, &store()).await;
    assert!(!record(&store()).await.has_entries());
    count_to(120, &store()).await;
    assert!(record(&store()).await.has_entries());
    count_to(150, &store()).await;
    count_to(150, &store()).await;
}

#[tokio::test]
async fn all_keys_of_an_earlier_release_move_with_the_next_save() {
    let store = ScriptedStore::default();
    count_to(200, &store).await;
    assert!(!record(&store).await.has_entries());
    count_to(201, &store.memory).await;
    assert!(record(&store).await.has_entries());
    count_to(201, &store.memory).await;
}

#[tokio::test(start_paused = true)]
async fn a_key_lasts_as_long_as_its_spec_says_and_leaves_nothing_behind() {
    for (asked, minutes) in [(0, 1), (10, 10), (10_000, 10_000)] {
        let (store, lifetime) = (MemoryStore::default(), Duration::from_mins(minutes));
        let spec = Shelf::spec().keep_idempotency_keys(Duration::from_mins(asked));
        let shelf = System::new("library")
            .spawn(spec.store(store.clone()))
            .await
            .unwrap();
        let call = |count: u64| shelf.count_up().once(format!("{count:200}"));
        for count in 1..=200 {
            assert_eq!(call(count).await, Ok(count));
            if count > 50 {
                assert_eq!(call(count - 49).await, Ok(count - 49));
                let late = call(count - 50).first_attempt(SystemTime::now() - lifetime);
                assert_eq!(late.await, Err(CallError::TooOld));
                assert!(matches!(record(&store).await.row_spaces().len(), 1..=3));
            }
            advance(lifetime / 50).await;
        }
        advance(lifetime).await;
        shelf.clear().await.unwrap().unwrap();
        assert_eq!(store.load().await, Ok(None));
        assert_eq!(call(200).await, Ok(1));
    }
}

#[tokio::test]
async fn a_key_may_be_kept_for_ever() {
    let spec = Shelf::spec()
        .store(MemoryStore::default())
        .keep_idempotency_keys(Duration::MAX);
    let shelf = System::new("library").spawn(spec).await.unwrap();
    for count in (1..=100).chain(1..=100) {
        assert_eq!(shelf.count_up().once(count.to_string()).await, Ok(count));
    }
}
