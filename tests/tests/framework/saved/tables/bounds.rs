//! The bounds of names and tails. Nothing is written beyond them.

use quorate::durable::{MemoryStore, StateStore as _, Table};
use quorate::prelude::*;
use tests::scripted_store::ScriptedStore;
use tokio::time::Instant;

use super::{books, fill, open, record};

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
        assert_eq!(shelf.add(100_000).await, Ok(key));
    }
    assert_eq!(
        shelf.add(100_000).await,
        Err(CallError::NotSaved(SaveError::Full))
    );
    assert_eq!(
        shelf.add(100_000).once("a").await,
        Err(CallError::NotSaved(SaveError::Full))
    );
    assert_eq!(shelf.all().await, Ok(Ok(books(5, 100_000))));
    assert_eq!(shelf.remove(1).once("b").await, Ok(Ok(())));
    assert_eq!(shelf.add(100_000).once("a").await, Ok(6));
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
        assert_eq!(sound.add(100_000).await, Ok(key));
        assert_eq!(stuck.add(100_000).await, Ok(key));
    }
    let began = Instant::now();
    assert_eq!(sound.add(100_000).await, Ok(26));
    assert_eq!(
        stuck.add(100_000).timeout(tests::PATIENCE).await,
        Err(CallError::NotSaved(SaveError::Full))
    );
    assert_eq!(began.elapsed().as_secs(), 10);
    assert_eq!(stuck.count_up().await, Ok(26));
}
