//! Attached streams and intervals.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;

use futures_util::stream::{self, StreamExt as _};
use quorate::background::{TASKS_MAX, TooManyTasks};
use quorate::prelude::*;
use tests::log_capture::LogCapture;
use tests::test_process::run_alone;
use tokio::time::{Instant, sleep};
use tracing::Level;

use super::puppet::{Guard, SECOND, on_stop, stage, stage_with, texts, within};

const MILLI: Duration = Duration::from_millis(1);

#[tokio::test(start_paused = true)]
async fn items_arrive_in_order_with_one_end_however_slow_the_actor_is() {
    let (_system, puppet, log) = stage_with(|spec| spec.mailbox(4)).await;
    within!(puppet, |_, cx| {
        let time = |item| if item == Some(10) { 60 * SECOND } else { MILLI };
        drop(cx.attach(stream::iter(0..500), move |me, it| me.slowly(it, time(it))));
    });
    sleep(100 * SECOND).await;
    assert_eq!(log.take(), [texts(0..500), vec!["end".to_owned()]].concat());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_item_is_lost_between_threads() {
    let (_system, puppet, log) = stage().await;
    within!(puppet, |_, cx| cx
        .attach(stream::iter(0..20_000), |me, it| me.item(it))
        .unwrap());
    tests::until("the end", async || (log.all().len() > 20_000).then_some(())).await;
    assert_eq!(log.take()[..20_000], texts(0..20_000));
}

#[tokio::test(start_paused = true)]
async fn many_fast_streams_leave_room_for_other_senders() {
    for (bound, room) in [(2, 1), (16, 14), (1_024, 992)] {
        let (_system, puppet, _) = stage_with(|spec| spec.mailbox(bound)).await;
        within!(puppet, |_, cx| for _ in 0..100 {
            let time = |item| if item < Some(10) { MILLI } else { 60 * SECOND };
            cx.attach(stream::iter(0..), move |me, it| me.slowly(it, time(it)))
                .unwrap();
        });
        sleep(SECOND * 21 / 2).await;
        let accepted = (0..bound).filter(|_| puppet.item(None).cast().is_ok());
        assert_eq!(accepted.count(), room, "of {bound}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_waits_behind_few_items_of_a_slow_method() {
    let (_system, puppet, _) = stage().await;
    within!(puppet, |_, cx| {
        let time = |item| if item < Some(1_000) { MILLI } else { SECOND };
        drop(cx.attach(stream::iter(0..), move |me, it| me.slowly(it, time(it))));
    });
    sleep(100 * SECOND).await;
    assert_eq!(puppet.item(None).await, Ok(()), "after fast items");

    let (_system, puppet, _) = stage().await;
    within!(puppet, |_, cx| {
        drop(cx.attach(stream::iter(0..), |me, it| me.slowly(it, SECOND)));
    });
    for round in 0..10 {
        sleep(MILLI).await;
        assert_eq!(puppet.item(None).await, Ok(()), "round {round}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_interval_keeps_its_period_beside_many_busy_streams() {
    let (_system, puppet, log) = stage().await;
    within!(puppet, |_, cx| {
        for _ in 0..1_000 {
            drop(cx.attach(stream::iter(0..), |me, it| me.slowly(it, 10 * MILLI)));
        }
        cx.every(SECOND, |me| me.item(None)).unwrap();
    });
    sleep(SECOND * 21 / 2).await;
    assert_eq!(log.take().iter().filter(|it| *it == "end").count(), 10);
}

#[tokio::test(start_paused = true)]
async fn an_item_waits_for_room_that_other_senders_have_taken() {
    let (_system, puppet, log) = stage_with(|spec| spec.mailbox(2)).await;
    within!(puppet, |_, cx| {
        cx.attach(stream::iter([2]), |me, it| me.item(it)).unwrap();
        (0..2).for_each(|it| cx.me().item(Some(it)).cast().unwrap());
        sleep(60 * SECOND).await;
    });
    sleep(SECOND).await;
    assert_eq!(log.take(), ["0", "1", "2", "end"]);
}

#[test]
fn nothing_is_handled_or_reported_after_a_cancel() {
    if run_alone(nothing_is_handled_or_reported_after_a_cancel) {
        return;
    }
    quorate::testing::run(async {
        let (lines, _guard) = LogCapture::install(Level::WARN);
        let (_system, puppet, log) = stage().await;
        within!(puppet, |me, cx| {
            let guard = Guard(me.log.clone(), "the stream is dropped");
            let items = stream::iter(0..).inspect(move |_| _ = &guard);
            let stream = cx.attach(items, |me, it| me.item(it)).unwrap();
            let interval = cx.every(MILLI, |me| me.item(None)).unwrap();
            sleep(SECOND).await;
            stream.cancel();
            interval.cancel();
            cx.attach(stream::iter([7]), |me, it| me.item(it)).unwrap();
        });
        sleep(SECOND).await;
        let mut seen = log.take();
        seen.sort();
        assert_eq!(seen, ["7", "end", "the stream is dropped"]);
        assert_eq!(lines.take(), [""; 0]);
    });
}

#[test]
fn a_successor_gets_no_item_and_the_lost_ones_are_logged() {
    if run_alone(a_successor_gets_no_item_and_the_lost_ones_are_logged) {
        return;
    }
    quorate::testing::run(async {
        let (lines, _guard) = LogCapture::install(Level::WARN);
        let (_system, puppet, log) = stage().await;
        on_stop!(puppet, |_| sleep(SECOND).await);
        let taken = Arc::new(AtomicU64::new(0));
        let counted = Arc::clone(&taken);
        within!(puppet, |_, cx| {
            cx.fail("protocol error");
            let items = stream::repeat_with(move || counted.fetch_add(1, SeqCst));
            cx.attach(items, |me, it| me.item(it)).unwrap();
            sleep(SECOND).await;
        });
        sleep(10 * SECOND).await;
        assert_eq!(log.take(), ["puppet has stopped", "puppet starts"]);
        assert_eq!(taken.load(SeqCst), 2, "an actor that ends reads no further");
        assert!(lines.take().iter().any(|it| it.contains("not delivered")));
    });
}

#[tokio::test(start_paused = true)]
async fn attachments_delay_no_shutdown() {
    let (system, puppet, _) = stage().await;
    within!(puppet, |_, cx| {
        cx.attach(stream::pending(), |me, it| me.item(it)).unwrap();
        cx.every(SECOND, |me| me.item(None)).unwrap();
    });
    let began = Instant::now();
    system.shutdown().await.unwrap();
    assert_eq!(began.elapsed(), Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn an_open_stream_and_frequent_ticks_prevent_an_idle_stop() {
    let idle = |spec: ChildSpec<_>| spec.restart(Restart::Transient).stop_after_idle(2 * SECOND);
    let (_system, puppet, log) = stage_with(idle).await;
    let began = Instant::now();
    let ticks = within!(puppet, |_, cx| {
        let late = stream::once(sleep(9 * SECOND)).map(|()| 1);
        cx.attach(late, |me, it| me.item(it)).unwrap();
        cx.every(100 * SECOND, |me| me.item(None)).unwrap()
    });
    ActorRef::gone(&puppet).await;
    assert_eq!(began.elapsed().as_secs(), 11);
    assert_eq!(log.take(), ["1", "end", "puppet has stopped"]);
    ticks.cancel();

    let (_system, puppet, _) = stage_with(idle).await;
    within!(puppet, |_, cx| cx
        .every(SECOND, |me| me.item(None))
        .unwrap());
    sleep(10 * SECOND).await;
    assert!(ActorRef::is_alive(&puppet));
}

#[tokio::test(start_paused = true)]
async fn an_interval_first_fires_after_one_period_and_skips_missed_ones() {
    let (_system, puppet, log) = stage().await;
    let began = Instant::now();
    within!(puppet, |_, cx| {
        let now = move || Some(began.elapsed().as_secs());
        cx.every(10 * SECOND, move |me| me.item(now())).unwrap();
    });
    sleep(25 * SECOND).await;
    puppet.slowly(None, 50 * SECOND).cast().unwrap();
    sleep(70 * SECOND).await;
    assert_eq!(log.take(), ["10", "20", "end", "30", "80", "90"]);
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_panics_ends_its_actor_after_the_earlier_items() {
    let (_system, puppet, log) = stage_with(|spec| spec.restart(Restart::Temporary)).await;
    within!(puppet, |_, cx| {
        let items = stream::iter(0..).inspect(|it| assert!(*it < 2, "a bad frame"));
        cx.attach(items, |me, it| me.item(it)).unwrap();
    });
    let reason = ActorRef::gone(&puppet).await;
    assert!(reason.to_string().contains("a bad frame"), "{reason}");
    assert_eq!(log.take(), ["0", "1", "puppet has stopped"]);
}

#[tokio::test(start_paused = true)]
async fn attachments_count_as_tasks() {
    let (_system, puppet, _) = stage().await;
    let refused = within!(puppet, |_, cx| {
        let mut attach = || cx.attach(stream::pending(), |me, it| me.item(it));
        (0..=TASKS_MAX)
            .filter_map(|_| attach().err())
            .collect::<Vec<_>>()
    });
    assert_eq!(refused, [TooManyTasks]);
}
