//! Streams on their way between nodes, and between versions of a program.

use futures_util::FutureExt as _;
use quorate::prelude::*;
use quorate::streams::ReplyStream;
use quorate::streams::StreamError::{Failed, Interrupted};
use quorate::testing::SchemaCheck;
use tests::simulate;

use super::{Room, World, rest, waits};

#[message]
#[derive(Debug, PartialEq)]
enum OldMood {
    Glad,
}

/// The room in another version. Only its refs are used.
#[actor]
struct OldRoom;

#[actor(name = "chat::Room")]
impl OldRoom {
    pub(crate) fn moods(&mut self, _reply: ReplyPort<ReplyStream<OldMood>>) {}

    pub(crate) fn watch(&mut self, _reply: ReplyPort<ReplyStream<String>>) {}
}

#[test]
fn items_are_converted_up_to_the_first_one_that_the_reader_has_no_room_for() {
    simulate(async || {
        let world = World::start(false).await;
        let (_, old) = world.connect::<OldRoom>().await;
        let moods = rest(old.moods().await.unwrap()).await;
        assert!(
            matches!(&moods[..], [Ok(OldMood::Glad), Err(Failed(CallError::Unencodable(why)))] if why.contains("Bored")),
            "{moods:?}"
        );
        assert!(matches!(
            old.watch().await,
            Err(CallError::SchemaMismatch { .. })
        ));
    });
}

#[test]
fn the_schema_check_looks_into_streams() {
    let file = SchemaCheck::new().actor::<OldRoom>().compare("").updated;
    let report = SchemaCheck::new().actor::<Room>().compare(&file);
    assert!(
        matches!(&report.errors[..], [only] if only.contains("watch")),
        "{report}"
    );
    assert!(
        report.notes.iter().any(|it| it.contains("Bored")),
        "{report}"
    );
}

#[test]
fn a_stream_can_be_passed_on_until_its_first_poll() {
    simulate(async || {
        let World { room, .. } = &World::start(true).await;
        let mut stream = room
            .pass(room.slowly(vec![1, 2]).await.unwrap())
            .await
            .unwrap();
        assert_eq!(stream.next().await, Some(Ok(1)));
        assert!(matches!(
            room.pass(stream).await,
            Err(CallError::Unencodable(_))
        ));

        let saved = room.slowly(vec![1]).once("key").await.unwrap();
        assert_eq!(rest(saved).await, [Err(Interrupted(ExitReason::Gone))]);
    });
}

#[test]
fn a_stream_whose_first_items_were_copied_is_whole_for_a_reader_in_another_session_or_at_home() {
    simulate(async || {
        let world = World::start(true).await;
        let (_, other) = world.connect::<Room>().await;
        let numbers: Vec<_> = (0..200).map(|_| 0).chain([1]).collect();
        for next in [&other, &world.local] {
            let stream = world.room.slowly(numbers.clone()).await.unwrap();
            assert!(waits(std::future::pending::<()>()).await);
            let items = rest(next.pass(stream).await.unwrap()).await;
            assert!(items.into_iter().eq(numbers.iter().copied().map(Ok)));
        }
    });
}

#[test]
fn copies_end_at_their_bounds_and_each_item_arrives_once() {
    simulate(async || {
        let World { room, .. } = &World::start(true).await;
        let (sizes, mut streams) = (vec![10, 30_000, 30_000, 30_000, 70_000, 10], Vec::new());
        // Together, the copies of these streams would be more than their session takes.
        for _ in 0..100 {
            streams.push(room.blocks(sizes.clone()).await.unwrap());
        }
        for mut stream in streams {
            for size in &sizes {
                assert_eq!(stream.next().await.unwrap().unwrap().len() as u32, *size);
            }
            assert!(stream.next().now_or_never().is_none());
        }
    });
}

#[test]
fn a_source_is_dropped_when_its_reader_does_not_come_or_loses_its_node() {
    simulate(async || {
        let World {
            room,
            outside,
            caller,
            ..
        } = &World::start(true).await;
        let late = room.blocks(vec![1]).await.unwrap();
        outside.sources.closed().await;
        // Meanwhile the reader's node hears that its copies have ended.
        assert!(waits(std::future::pending::<()>()).await);
        assert_eq!(rest(late).await, [Err(Interrupted(ExitReason::Gone))]);

        let mut silent = room.blocks(vec![]).await.unwrap();
        assert!(waits(silent.next()).await);
        caller.shutdown().await.unwrap();
        assert!(!waits(outside.sources.closed()).await);
        assert_eq!(rest(silent).await, [Err(Interrupted(ExitReason::NodeDown))]);
    });
}

#[test]
fn the_longest_item_arrives_and_a_longer_one_ends_its_stream() {
    simulate(async || {
        let World { room, .. } = &World::start(true).await;
        let longest = (8 << 20) - (64 << 10) - 8;
        let blocks = rest(
            room.blocks(vec![61_400, longest, longest + 1])
                .await
                .unwrap(),
        )
        .await;
        let sizes: Vec<_> = blocks
            .into_iter()
            .map(|it| it.map(|block| block.len() as u32))
            .collect();
        assert!(
            matches!(sizes[..], [Ok(61_400), Ok(size), Err(Failed(CallError::ReplyTooLong { .. }))] if size == longest),
            "{sizes:?}"
        );
    });
}
