//! The types of a table may change as that of a state may.

use quorate::durable::{MemoryStore, ReadError, Table};
use quorate::prelude::*;
use quorate::testing::SchemaCheck;

use super::{Scripted, fill, in_actor};

#[message]
#[derive(Debug, PartialEq)]
struct Old {
    pages: u32,
}

#[message]
#[derive(Debug, PartialEq)]
struct New {
    title: Option<String>,
    pages: u32,
}

impl From<Old> for String {
    fn from(old: Old) -> Self {
        old.pages.to_string()
    }
}

const OLD: Table<u8, Old> = Table::new("my books");
const NEW: Table<i64, New> = Table::new("my books");
const TEXTS: Table<u8, String> = Table::new("my books");

#[tokio::test]
async fn an_entry_of_another_version_is_converted_or_named_in_an_error() {
    let store = MemoryStore::default();
    in_actor(&store, |cx| {
        Box::pin(async {
            cx.put(OLD, &1, &Old { pages: 7 })
                .put(TEXTS, &2, &"two".to_owned())
                .await
                .unwrap();
        })
    })
    .await;
    // The entries and their schemas become rows.
    fill(&store).await;
    in_actor(&store, |cx| {
        Box::pin(async {
            assert_eq!(
                cx.get(NEW, &1).await,
                Ok(Some(New {
                    title: None,
                    pages: 7
                }))
            );
            let texts = cx.range(TEXTS.from::<Old>(), ..).collect().await;
            assert_eq!(texts, Ok(vec![(1, "7".to_owned()), (2, "two".to_owned())]));

            let mut cursor = cx.range(TEXTS, ..);
            let error = cursor.next().await.unwrap_err().to_string();
            assert!(
                error.starts_with("the entry 1 of the table \"my books\""),
                "{error}"
            );
            assert_eq!(cursor.next().await, Ok(Some((2, "two".to_owned()))));
            let by_title = Table::<String, Old>::new("my books");
            assert_eq!(cx.get(OLD, &3).await, Ok(None));
            assert!(matches!(
                cx.get(by_title, "1").await,
                Err(ReadError::Unreadable(_))
            ));
            let bounded = cx.range(by_title, .."z".to_owned()).collect().await;
            assert!(matches!(bounded, Err(ReadError::Unreadable(_))));
            let mut other_keys = cx.range(by_title, ..);
            assert!(matches!(
                other_keys.next().await,
                Err(ReadError::Unreadable(_))
            ));
        })
    })
    .await;
}

#[test]
fn the_schema_check_names_a_table_whose_values_cannot_be_read() {
    let file = SchemaCheck::new()
        .table::<Scripted>(OLD)
        .compare("")
        .updated;
    let errors = |check: SchemaCheck| check.compare(&file).errors.concat();
    assert_eq!(errors(SchemaCheck::new().table::<Scripted>(NEW)), "");
    assert_eq!(
        errors(SchemaCheck::new().table::<Scripted>(TEXTS.from::<Old>())),
        ""
    );
    let error = errors(SchemaCheck::new().table::<Scripted>(TEXTS));
    assert!(
        error.contains("Scripted.my%20books") && error.contains("Table::from"),
        "{error}"
    );
}

#[test]
fn the_schema_check_refuses_a_renamed_table() {
    let check = |name| SchemaCheck::new().table::<Scripted>(Table::<u64, String>::new(name));
    let file = check("lines").compare("").updated;
    let error = check("texts").compare(&file).errors.concat();
    assert!(
        error.contains("Scripted.lines") && error.contains("Table::new"),
        "{error}"
    );
}

#[message]
struct Euros(u32);

#[message]
struct Cents(u32);

impl From<Euros> for Cents {
    fn from(euros: Euros) -> Self {
        Self(100 * euros.0)
    }
}

#[tokio::test]
async fn a_table_with_a_from_that_never_runs_is_neither_read_nor_written() {
    static PRICES: Table<u8, Cents> = Table::new("prices").from::<Euros>();
    let spec = Scripted::spec().reminder_store(MemoryStore::default());
    let actor = System::new("shop").spawn(spec).await.unwrap();
    let turn = actor.run(Box::new(|cx| {
        Box::pin(async move {
            let read = cx.get(PRICES, &1).await.map(drop);
            assert!(matches!(read, Err(ReadError::Unreadable(_))), "{read:?}");
            cx.put(PRICES, &1, &Cents(5)).stage();
        })
    }));
    let refusal = turn.await.unwrap_err();
    assert!(matches!(refusal, CallError::NotSaved(_)), "{refusal}");
    assert!(refusal.to_string().contains("never runs"), "{refusal}");
}
