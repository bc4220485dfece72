//! The promises of every store. A case names each documented difference between the stores.

use std::sync::atomic::Ordering::SeqCst;

use quorate::durable::Table;
use quorate::prelude::*;
use tests::{PATIENCE, until};
use tokio::time::Instant;

use super::room::{HOUR, visit};
use super::site::{Site, Store};

const BOOKS: Table<u64, Vec<u8>> = Table::new("books");
const MINUTE: Duration = Duration::from_mins(1);

pub(crate) async fn a_state_outlives_its_actor_until_it_is_forgotten(site: &Site) {
    let enter = async || site.room().await.enter().timeout(PATIENCE).await;
    assert_eq!((enter().await, enter().await), (Ok(1), Ok(2)));
    assert!(site.room().await.panic().await.is_err());
    assert_eq!(enter().await, Ok(3));
    site.crash(Duration::ZERO).await;
    assert_eq!(enter().await, Ok(4));

    site.run(|cx| Box::pin(async { cx.forget().await.unwrap() }))
        .await;
    assert!(site.room().await.panic().await.is_err());
    assert_eq!(site.room().await.visits().await, Ok(0));
    site.crash(Duration::ZERO).await;
    assert_eq!(site.room().await.visits().await, Ok(0));
}

pub(crate) async fn entries_outlive_their_actor_until_it_forgets_them(site: &Site) {
    const OTHER: Table<String, u8> = Table::new("book");
    let book = |key| (key, vec![key as u8; 100]);
    let books = move || (1..=1_500).map(book).collect::<Vec<_>>();
    site.run(move |cx| {
        Box::pin(async move {
            assert_eq!(cx.get(BOOKS, &1).await, Ok(None));
            for part in books().chunks(100) {
                let mut saving = cx.put(OTHER, "a", &1);
                for (key, book) in part {
                    saving = saving.put(BOOKS, key, book);
                }
                saving.await.unwrap();
            }
        })
    })
    .await;
    site.crash(Duration::ZERO).await;
    site.run(move |cx| {
        Box::pin(async move {
            assert_eq!(cx.range(BOOKS, ..).collect().await, Ok(books()));
            let others = cx.range(OTHER, ..).collect().await;
            assert_eq!(others, Ok(vec![("a".to_owned(), 1)]));
            cx.remove(BOOKS, &9).put(BOOKS, &8, &vec![]).await.unwrap();
            let last = cx.range(BOOKS, ..10).rev().limit(2).collect().await;
            assert_eq!(last, Ok(vec![(8, vec![]), (7, vec![7; 100])]));
            assert_eq!(cx.range(BOOKS, ..).limit(0).next().await, Ok(None));
            assert_eq!(cx.get(BOOKS, &9).await, Ok(None));
            cx.forget().put(OTHER, "b", &2).await.unwrap();
            assert_eq!(cx.range(BOOKS, ..).next().await, Ok(None));
            assert_eq!(cx.get(OTHER, "b").await, Ok(Some(2)));
            cx.forget().await.unwrap();
        })
    })
    .await;
    site.until_empty().await;
}

pub(crate) async fn a_key_a_value_and_a_save_have_bounds(site: &Site) {
    const NAMED: Table<Vec<u8>, u8> = Table::new("named");
    for (count, bytes, limit) in [(1, 128 << 10, 128 << 10), (3, 100_000, 256 << 10)] {
        let refused = site.try_run(move |cx| {
            Box::pin(async move {
                for key in 0..count {
                    cx.put(BOOKS, &key, &vec![1; bytes]).stage();
                }
            })
        });
        let too_large = CallError::NotSaved(SaveError::TooLarge(limit));
        assert_eq!(refused.await, Err(too_large));
    }
    let refused = site.try_run(|cx| {
        Box::pin(async {
            cx.put(NAMED, &vec![1; 600], &1).stage();
            // T1: nothing is saved after a failure.
            cx.put(NAMED, &vec![], &1).await.unwrap_err();
        })
    });
    let refused = refused.await.unwrap_err().to_string();
    assert!(refused.contains("longer than 256 bytes"), "{refused}");
    site.until_empty().await;
    site.run(|cx| {
        Box::pin(async {
            assert_eq!(cx.range(BOOKS, ..).next().await, Ok(None));
            let (longest, too_long) = (vec![0; 256], vec![0; 9_000]);
            let saving = cx.put(BOOKS, &1, &vec![1; (128 << 10) - 8]);
            let saving = saving.put(NAMED, &longest, &1).remove(NAMED, &too_long);
            saving.await.unwrap();
            assert_eq!(cx.get(NAMED, &too_long).await, Ok(None));
            let all = cx.range(NAMED, ..too_long).collect().await;
            assert_eq!(all, Ok(vec![(longest, 1)]));
        })
    })
    .await;
}

pub(crate) async fn a_record_has_a_bound_only_in_the_stores_of_the_cluster(site: &Site) {
    let fits = site.is_store_in_spec();
    let saved = site.room().await.overflow().timeout(PATIENCE).await;
    // A child's record also has its arguments, which leave it a few bytes less.
    match saved {
        Err(CallError::NotSaved(SaveError::TooLarge(1_048_500..=1_048_576))) => assert!(!fits),
        saved => assert_eq!((saved, fits), (Ok(()), true)),
    }
    site.crash(Duration::ZERO).await;
    let visits = site.room().await.visits().await;
    assert_eq!(visits, Ok(if fits { 7 } else { 0 }));
}

pub(crate) async fn a_repetition_gets_the_first_reply_also_from_a_later_instance(site: &Site) {
    let room = site.room().await;
    let twice = tokio::join!(room.enter().once("a"), room.enter().once("a"));
    assert_eq!(twice, (Ok(1), Ok(1)));
    assert_eq!(room.visits().once("look").await, Ok(1));
    assert_eq!(room.enter().await, Ok(2));

    site.crash(Duration::ZERO).await;
    let room = site.room().await;
    assert_eq!(room.enter().once("a").await, Ok(1));
    assert_eq!(room.visits().once("look").await, Ok(1));
    assert_eq!(room.visits().await, Ok(2));
}

pub(crate) async fn many_idempotency_keys_outlive_a_crash_and_go_when_they_have_expired(
    site: &Site,
) {
    let has_rows = site.store != Store::WithoutRows;
    let is_large = has_rows && cfg!(feature = "slow");
    let count = if is_large { 3_000 } else { 500 };
    assert_eq!(visit(&site.room().await, 0..count).await, count);
    site.crash(Duration::ZERO).await;
    let room = site.room().await;
    assert_eq!(visit(&room, 0..250).await, 250);
    assert_eq!(visit(&room, count - 250..count + 1).await, count + 1);
    // Only the clock of the regions can skip a day within the time limit of a simulation.
    if !site.is_store_in_spec() {
        site.cluster.pass(37 * HOUR).await;
        site.until_empty().await;
        assert_eq!(visit(&room, 0..1).await, count + 2);
    }
}

pub(crate) async fn reminders_outlive_a_crash_and_are_never_early(site: &Site) {
    // The test watches the probe, because a call would start an actor that nothing has woken.
    let heard = &site.probe.heard;
    let next = async || until("a reminder", async || heard.all().pop()).await;
    let began = Instant::now();
    site.probe.hangs.store(true, SeqCst);
    site.run(|cx| {
        Box::pin(async {
            let saving = cx.remind("cancelled", |me| me.hear(9), 5 * MINUTE);
            let saving = saving.remind("later", |me| me.hear(2), 15 * MINUTE);
            saving.await.unwrap();
            let saving = cx.remind("soon", |me| me.hear(1), Duration::from_secs(1));
            saving.cancel_reminder("cancelled").await.unwrap();
        })
    })
    .await;
    next().await;
    assert!(began.elapsed() >= Duration::from_secs(1));
    assert_eq!(heard.take(), [1]);

    // The crash cuts the first handler off, so its reminder comes again.
    for (digit, visits) in [(1, 1), (2, 12)] {
        site.crash(10 * MINUTE).await;
        next().await;
        assert_eq!(site.room().await.visits().await, Ok(visits));
        assert_eq!(heard.take(), [digit]);
    }
}

pub(crate) async fn durable_messages_outlive_a_crash_and_count_once_in_their_order(site: &Site) {
    site.probe.hangs.store(true, SeqCst);
    site.run(|cx| {
        Box::pin(async {
            let me = cx.me();
            cx.send(me.hear(1)).send(me.hear(2)).await.unwrap();
            cx.send(me.hear(3)).await.unwrap();
        })
    })
    .await;
    site.crash(Duration::ZERO).await;
    until("the last message", async || {
        site.probe.heard.all().contains(&3).then_some(())
    })
    .await;
    assert_eq!(site.room().await.visits().await, Ok(123));

    // The new message comes behind any message that is repeated after this crash.
    site.crash(Duration::ZERO).await;
    let room = site.room().await;
    let me = room.clone();
    site.run(|cx| Box::pin(async move { cx.send(me.hear(4)).await.unwrap() }))
        .await;
    let has_more = async || room.visits().await.ok().filter(|it| *it != 123);
    assert_eq!(until("a further message", has_more).await, 1_234);
}
