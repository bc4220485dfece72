//! The bytes of markers and answers, which all releases must read alike.

use super::*;
use crate::config::StoreName::{Postgres, Regions};

#[test]
fn the_markers_of_formats_2_and_4_are_read() {
    let identity = postcard::from_bytes(&[9]).expect("an identity");
    let cases: [(_, _, &[u8]); 5] = [
        (Regions, MoveStage::Settled, &[2, 0, 9, 0, 0, 0]),
        (
            Regions,
            MoveStage::Importing,
            &[2, 0, 9, 1, 1, 1, b'k', 5, 1, 7, 1, 1, b'k', 6, 1, 7],
        ),
        (
            Postgres,
            MoveStage::Copying(Regions),
            &[2, 1, 9, 2, 0, 0, 0],
        ),
        (Regions, MoveStage::Cleaning(None), &[2, 0, 9, 3, 0, 0, 0]),
        (
            Regions,
            MoveStage::Cleaning(Some(Postgres)),
            &[2, 0, 9, 3, 1, 1, 0, 0],
        ),
    ];
    for (store, stage, bytes) in cases {
        let (marker, mut map) = (
            Marker {
                store,
                identity,
                stage,
                has_rows: false,
                source_identity: identity,
                confinement: Confinement::default(),
                memory: DatabaseMemory::default(),
            },
            SavedStates::default(),
        );
        if marker.stage == MoveStage::Importing {
            map.insert(
                "k",
                Record {
                    state: record(5).state,
                    ..record(6)
                },
            );
        }
        let mut saved = StoredState {
            shape: MARKER_SHAPE,
            bytes: bytes.to_vec(),
        };
        let (_, read) = Marker::decode(Some(saved.clone())).expect("it is read");
        assert_eq!(marker.encode(&read), marker.encode(&map));
        assert_eq!(Marker::peek(MARKER_SHAPE, bytes), Some(marker.clone()));
        let with_rows = Marker {
            has_rows: true,
            ..marker
        };
        let later = [&[4], &bytes[1..]].concat();
        assert_eq!(Marker::peek(MARKER_SHAPE, &later), Some(with_rows));
        while saved.bytes.pop().is_some() {
            assert!(Marker::decode(Some(saved.clone())).is_err());
        }
    }
}

#[test]
fn a_marker_with_named_databases_keeps_its_bytes() {
    let marker = Marker {
        store: "b".parse().expect("a name"),
        identity: StoreIdentity(2),
        stage: MoveStage::Copying("a".parse().expect("a name")),
        has_rows: true,
        source_identity: StoreIdentity(4),
        confinement: postcard::from_bytes(&[1, 1, b'e']).expect("a region"),
        memory: DatabaseMemory::default(),
    };
    let fields = [2, 1, b'b', 4, 2, 2, 1, b'a', 1, 8, 1, 1, b'e'];
    let memory = [1, 6, 10, 12, 14, 16];
    let remembering = Marker {
        memory: postcard::from_bytes(&memory).expect("a memory"),
        ..marker.clone()
    };
    let cases = [
        (marker, [&[6], &fields[..], &[0, 0]].concat()),
        (remembering, [&[7], &fields[..], &memory, &[0, 0]].concat()),
    ];
    for (marker, bytes) in cases {
        let saved = marker.encode(&SavedStates::default());
        let mut saved = saved.expect("it is encoded");
        assert_eq!(saved.bytes, bytes);
        assert_eq!(Marker::peek(MARKER_SHAPE, &bytes), Some(marker));
        while saved.bytes.pop().is_some() {
            assert!(Marker::decode(Some(saved.clone())).is_err());
        }
    }
}

#[test]
fn the_answer_of_a_holder_about_its_store_keeps_its_bytes() {
    let storage = ShardStorage {
        store: Some(Postgres),
        source: Some(Regions),
        is_moving: true,
        map: None,
        undeliverable: 3,
        problem: Some("x".to_owned()),
    };
    assert_eq!(
        postcard::to_stdvec(&storage),
        Ok(vec![1, 1, 1, 0, 1, 0, 3, 1, 1, b'x'])
    );
}
