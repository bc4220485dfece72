//! The bounds of keys, values, saves and tails. Nothing is written beyond them.

use quorate::prelude::*;
use quorate::{MemoryStore, StateStore as _, Table};
use tests::scripted_store::ScriptedStore;
use tokio::time::Instant;

use super::{BOOKS, book, books, fill, in_actor, open, record};

#[tokio::test]
async fn a_key_a_value_and_a_save_have_bounds() {
    const NAMED: Table<Vec<u8>, u8> = Table::new("named");
    let store = MemoryStore::default();
    in_actor(&store, |cx| {
        Box::pin(async {
            assert_eq!(
                cx.put(BOOKS, &1, &book(1, 128 << 10)).await,
                Err(SaveError::TooLarge(128 << 10))
            );
            let large = book(1, 100_000);
            let saving = cx
                .put(BOOKS, &1, &large)
                .put(BOOKS, &2, &large)
                .put(BOOKS, &3, &large);
            assert_eq!(saving.await, Err(SaveError::TooLarge(256 << 10)));
            let refused = cx.put(NAMED, &vec![1; 600], &1).await.unwrap_err();
            assert!(refused.to_string().contains("longer than 256 bytes"));
            // T1: nothing is saved after a failure.
            assert_eq!(cx.put(NAMED, &vec![], &1).await, Err(SaveError::InDoubt));
        })
    })
    .await;
    assert_eq!(store.load().await, Ok(None));
    in_actor(&store, |cx| {
        Box::pin(async {
            let (longest, too_long) = (vec![0; 256], vec![0; 9_000]);
            cx.put(BOOKS, &1, &book(1, (128 << 10) - 8))
                .put(NAMED, &longest, &1)
                .remove(NAMED, &too_long)
                .await
                .unwrap();
            assert_eq!(cx.get(NAMED, &too_long).await, Ok(None));
            assert_eq!(
                cx.range(NAMED, ..too_long).collect().await,
                Ok(vec![(longest, 1)])
            );
        })
    })
    .await;
}

#[test]
fn the_name_of_a_table_has_bounds() {
    let is_valid = |name| std::panic::catch_unwind(|| Table::<u8, u8>::new(name)).is_ok();
    let long: &str = "n".repeat(65).leak();
    assert_eq!(
        ["", "a\0", long, &long[1..]].map(is_valid),
        [false, false, false, true]
    );
}

#[tokio::test(start_paused = true)]
async fn t10_a_store_without_rows_becomes_full_and_can_be_emptied() {
    let shelf = open(&ScriptedStore::default()).await;
    for key in 1..=5 {
        assert_eq!(shelf.add(100_000).await, Ok(Ok(key)));
    }
    assert_eq!(shelf.add(100_000).await, Ok(Err(SaveError::Full)));
    assert_eq!(
        shelf.add(100_000).once("a").await,
        Err(CallError::NotSaved(SaveError::Full))
    );
    assert_eq!(shelf.all().await, Ok(Ok(books(5, 100_000))));
    assert_eq!(shelf.remove(1).once("b").await, Ok(Ok(())));
    assert_eq!(shelf.add(100_000).once("a").await, Ok(Ok(6)));
}

#[tokio::test(start_paused = true)]
async fn t10_a_save_waits_for_the_write_back_for_ten_seconds() {
    let (store, without_space) = (MemoryStore::default(), MemoryStore::default());
    fill(&store).await;
    without_space
        .save(Some(record(&store).await))
        .await
        .unwrap();
    let (sound, stuck) = (open(&store).await, open(&without_space).await);
    for key in 21..=25 {
        assert_eq!(sound.add(100_000).await, Ok(Ok(key)));
        assert_eq!(stuck.add(100_000).await, Ok(Ok(key)));
    }
    let began = Instant::now();
    assert_eq!(sound.add(100_000).await, Ok(Ok(26)));
    assert_eq!(
        stuck.add(100_000).timeout(tests::PATIENCE).await,
        Ok(Err(SaveError::Full))
    );
    assert_eq!(began.elapsed().as_secs(), 10);
    assert_eq!(stuck.count_up().await, Ok(Ok(26)));
}
