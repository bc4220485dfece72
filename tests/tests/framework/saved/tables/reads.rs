//! A read follows the order of the keys, and fails if the rows are missing.

use std::collections::BTreeSet;
use std::fmt::Debug;
use std::ops::{Bound, RangeBounds as _};

use proptest::collection::{btree_set, vec};
use proptest::prelude::{ProptestConfig, Strategy, any, proptest};
use proptest::sample::select;
use quorate::HandlerError;
use quorate::durable::{MemoryStore, ReadError, StateStore as _, Table, TableKey};
use tests::scripted_store::ScriptedStore;

use super::{block_on, fill, in_actor, open, record};

#[tokio::test]
async fn a_record_without_its_rows_starts_and_its_table_never_seems_empty() {
    let (without_rows, copy) = (ScriptedStore::default(), MemoryStore::default());
    fill(&without_rows.memory).await;
    copy.save(Some(record(&without_rows).await)).await.unwrap();
    for shelf in [open(&without_rows).await, open(&copy).await] {
        assert_eq!(shelf.count().await, Ok(20));
        assert!(matches!(
            shelf.get(1).await,
            Ok(Err(ReadError::Unavailable(_)))
        ));
        assert!(matches!(
            shelf.all().await,
            Ok(Err(ReadError::Unavailable(_)))
        ));
    }
}

#[test]
fn a_read_error_is_passed_on_with_its_text() {
    for (error, status) in [
        (ReadError::Unavailable("why".to_owned()), 503),
        (ReadError::Unreadable("why".to_owned()), 500),
    ] {
        let text = error.to_string();
        assert_eq!(quorate::Error::from(error.clone()).to_string(), text);
        assert_eq!(HandlerError::from(error), HandlerError::new(status, text));
    }
}

/// Compares the ranges between some of these keys with those of the set.
fn assert_ordered<K: TableKey + Clone + Debug + Ord + Sync>(keys: BTreeSet<K>) {
    let table = Table::<K, u8>::new("keys");
    block_on(in_actor(&MemoryStore::default(), move |cx| {
        Box::pin(async move {
            for key in &keys {
                cx.put(table, key, &0).await.unwrap();
            }
            let mut bounds = vec![Bound::Unbounded];
            for key in keys.iter().skip(1).step_by(7) {
                bounds.extend([Bound::Included(key), Bound::Excluded(key)]);
            }
            for start in &bounds {
                for end in &bounds {
                    let range = (start.cloned(), end.cloned());
                    let found = cx.range(table, range.clone()).collect().await.unwrap();
                    let expected = keys.iter().filter(|it| range.contains(*it));
                    assert!(
                        found.iter().map(|it| &it.0).eq(expected),
                        "{range:?}: {found:?}"
                    );
                }
            }
        })
    }));
}

fn integers() -> impl Strategy<Value = i128> {
    (any::<i128>(), 0..128).prop_map(|(number, shift)| number >> shift)
}

fn bytes() -> impl Strategy<Value = Vec<u8>> {
    vec(select(&[0, 1, 0xff][..]), 0..3)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn keys_have_the_order_of_their_type(
        mut numbers in btree_set(integers(), 0..16),
        texts in btree_set("[\0aé]{0,3}", 0..16),
        tuples in btree_set((bytes(), -1..2_i8, "[\0a]{0,2}", any::<[u8; 2]>()), 0..16),
    ) {
        numbers.extend([i128::MIN, -256, -255, -1, 0, i128::MAX]);
        assert_ordered(numbers.iter().map(|it| it.cast_unsigned()).collect());
        assert_ordered(numbers);
        assert_ordered(texts);
        assert_ordered(tuples);
    }
}
