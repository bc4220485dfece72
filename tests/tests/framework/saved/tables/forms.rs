//! The bytes of entries are stored for ever, and damaged ones never panic.

use proptest::prelude::{any, proptest};
use quorate::durable::{MemoryStore, StateStore as _, StoredState, Table};
use quorate::host::SavedEntries;
use quorate::prelude::*;
use tests::frames::hex;

use super::{Shelf, block_on, in_actor, open, record};

fn counted(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_le_bytes(), bytes].concat()
}

fn put(key: &[u8], value: &[&[u8]]) -> Vec<u8> {
    [counted(key), vec![1], counted(&value.concat())].concat()
}

/// Returns a record with one space of each kind, written by hand.
fn golden() -> StoredState {
    let (one, for_ever) = (1_u64.to_le_bytes(), [0xff; 8]);
    let mark = [&[2][..], &[9; 16]].concat();
    let names = ["shelves", "a", "add"]
        .map(|it| counted(it.as_bytes()))
        .concat();
    let all = [
        (
            vec![],
            [
                put(b"\0books\0\x01\0\0\0\0\0\0\0", &[b"u8"]),
                put(b"\x01books\0\x21\x01", &[&one, &one, &[7]]),
            ]
            .concat(),
        ),
        (
            [for_ever; 2].concat(),
            put(b"\x01key", &[&for_ever, &one, &counted(b"")]),
        ),
        (
            one.to_vec(),
            [put(&mark, &[&one]), counted(b"removed"), vec![0]].concat(),
        ),
        (
            [&[9; 16][..], &one].concat(),
            put(&1_u64.to_be_bytes(), &[&names, &one, &counted(&[5])]),
        ),
    ];
    let (mut spaces, mut tail) = (Vec::new(), Vec::new());
    for (kind, (rest, changes)) in (1..).zip(all) {
        spaces.extend([&[kind][..], &[kind; 16], &[1], &rest].concat());
        tail.extend([&[kind; 16][..], &[0], &counted(&changes)].concat());
    }
    let bytes = [&[0, 2, 5][..], &counted(&spaces), &[6], &counted(&tail)].concat();
    StoredState {
        shape: StoredState::PACKED_SHAPE,
        bytes,
    }
}

async fn start_from(record: StoredState) -> Option<ActorRef<Shelf>> {
    let store = MemoryStore::default();
    store.save(Some(record)).await.unwrap();
    let started = System::new("library")
        .spawn(Shelf::spec().store(store))
        .await;
    started
        .inspect_err(|it| assert!(!it.to_string().contains("panic"), "{it}"))
        .ok()
}

#[tokio::test]
async fn each_kind_of_space_keeps_its_stored_form() {
    let entries = SavedEntries::of(&golden(), None).unwrap();
    assert_eq!(entries.tables().await.unwrap(), ["books"]);
    let unsent = entries.unsent().await.unwrap().remove(0);
    assert_eq!(
        (unsent.number, &*unsent.receiver.0, &*unsent.method),
        (1, "shelves", "add")
    );
    assert_eq!(golden().row_spaces().len(), 4);
    let shelf = start_from(golden()).await.unwrap();
    assert_eq!(shelf.count().once("key").await, Err(CallError::KeyReused));
}

#[tokio::test]
async fn a_table_keeps_its_stored_form() {
    let store = MemoryStore::default();
    in_actor(&store, |cx| {
        Box::pin(async {
            let table = Table::<(u16, i8, String, [u8; 1]), u8>::new("t");
            cx.put(table, &(256, -1, "a".to_owned(), [0]), &7)
                .await
                .unwrap();
        })
    })
    .await;
    let stored = record(&store).await.bytes;
    let head = "0002051200000001SPACE000654000000SPACE003f000000";
    let schema = "0b000000007400454b923e191a3c4d01020000007538";
    let key = "0f0000000174002201001ffe0261000100ff00";
    let value = "0111000000a46e7871bef7d0ea454b923e191a3c4d07";
    assert_eq!(
        hex(&stored).replace(&hex(&stored[8..24]), "SPACE"),
        [head, schema, key, value].concat()
    );
}

#[tokio::test]
async fn a_record_that_is_cut_anywhere_starts_no_actor() {
    let store = MemoryStore::default();
    open(&store).await.add(1).await.unwrap();
    for mut cut in [golden(), record(&store).await] {
        while cut.bytes.pop().is_some() {
            assert!(
                start_from(cut.clone()).await.is_none(),
                "{}",
                hex(&cut.bytes)
            );
        }
    }
}

proptest! {
    #[test]
    fn damaged_entries_never_panic(
        changes in proptest::collection::vec(any::<(usize, u8, bool)>(), 1..4),
    ) {
        let mut record = golden();
        let length = record.bytes.len();
        for (at, byte, is_small) in changes {
            record.bytes[at % length] = if is_small { byte % 5 } else { byte };
        }
        block_on(use_in_every_way(record));
    }
}

async fn use_in_every_way(record: StoredState) {
    drop((
        record.row_spaces(),
        record.size_without_removals(),
        record.keys_end(),
        record.next_reminder(),
    ));
    drop((record.clone().forgotten(), record.clone().only_outbox()));
    if let Some(entries) = SavedEntries::of(&record, None) {
        drop((
            entries.tables().await,
            entries.unsent().await,
            entries.page("books", None, 9).await,
        ));
    }
    if let Some(shelf) = start_from(record).await {
        assert!(shelf.all().await.is_ok());
        assert!(!matches!(
            shelf.add(1).once("key").await,
            Err(CallError::Exited(_))
        ));
        assert!(shelf.add(1).await.is_ok() && shelf.clear().await.is_ok());
    }
}
