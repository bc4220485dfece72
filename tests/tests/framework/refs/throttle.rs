//! The calls that the throttle of a flooded ref refuses, and those that it spares (A9).

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use futures_util::future::join_all;
use quorate::durable::{Effect, MemoryStore, Table};
use quorate::host::Throttle;
use quorate::prelude::*;
use quorate::streams::{Events, Position};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

const MS: Duration = Duration::from_millis(1);

static LINES: Table<u64, String> = Table::new("lines");
static VISIT: Effect<()> = Effect::new("visit");

#[actor]
struct Room(#[autosaved] ());

#[actor]
impl Room {
    pub fn visit(&mut self, cx: &mut Context<Self>) {
        cx.run(VISIT.with(())).stage();
    }

    pub async fn lines(&self, after: Position, cx: &mut Context<Self>) -> Events<String> {
        cx.events(LINES, after, cx.last_number(LINES)).await
    }
}

/// A ref that has just had a flood, and whose node refuses each call.
struct Flooded {
    room: ActorRef<Room>,
    sent: Arc<AtomicU32>,
}

impl Flooded {
    async fn new() -> Self {
        let sent = Arc::new(AtomicU32::new(0));
        let counted = Arc::clone(&sent);
        let (_, room) = ActorRef::<Room>::located_by(move |redirector| {
            counted.fetch_add(1, Ordering::Relaxed);
            redirector.refuse_new_calls();
        });
        Arc::<Throttle>::default().apply_to(&room);
        for _ in 0..60 {
            call_100_times(room.clone()).await;
            sleep(5 * MS).await;
        }
        sent.store(0, Ordering::Relaxed);
        Self { room, sent }
    }

    fn take_sent(&self) -> u32 {
        self.sent.swap(0, Ordering::Relaxed)
    }
}

async fn call_100_times(room: ActorRef<Room>) {
    for _ in 0..100 {
        assert_eq!(room.visit().await, Err(CallError::Busy));
    }
}

#[tokio::test(start_paused = true)]
async fn new_calls_are_not_sent_until_a_second_has_passed_without_a_refusal() {
    let flooded = Flooded::new().await;
    call_100_times(flooded.room.clone()).await;
    for key in 0..100 {
        let call = flooded.room.visit().timeout(400 * MS).once(key.to_string());
        assert_eq!(call.await, Err(CallError::Busy));
    }
    assert!(flooded.take_sent() <= 2);

    sleep(1_000 * MS).await;
    call_100_times(flooded.room.clone()).await;
    assert_eq!(flooded.take_sent(), 100);
}

#[tokio::test(start_paused = true)]
async fn a_throttled_call_with_a_key_is_sent_after_a_pause_until_the_retries_are_spent() {
    let flooded = Flooded::new().await;
    let began = Instant::now();
    let calls = (0..300).map(|key| {
        let call = flooded.room.visit().timeout(900 * MS).once(key.to_string());
        async move { (call.await, began.elapsed()) }
    });
    let ends = join_all(calls).await;
    assert!(ends.iter().all(|it| it.0 == Err(CallError::Busy)));
    assert_eq!(ends.iter().filter(|it| it.1 >= 500 * MS).count(), 100);
    assert!(flooded.take_sent() >= 1);
}

#[tokio::test(start_paused = true)]
async fn the_calls_of_effects_and_subscriptions_are_sent() {
    let (flooded, system) = (Flooded::new().await, System::new("chat"));
    let (room, (done, mut has_ended)) = (flooded.room.clone(), mpsc::channel(1));
    system.effect(VISIT, async move |_, ()| {
        call_100_times(room).await;
        done.send(()).await.expect("the test waits");
        Ok(())
    });
    let sender = system.spawn(Room::spec().store(MemoryStore::default()));
    sender.await.unwrap().visit().await.unwrap();
    has_ended.recv().await;
    assert_eq!(flooded.take_sent(), 100);

    let subscribing = system.subscribe(&flooded.room, Position::NOW, |it, after| it.lines(after));
    assert!(timeout(MS, subscribing).await.is_err());
    assert_eq!(flooded.take_sent(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_caller_that_tries_again_at_once_lets_other_tasks_run() {
    let flooded = Flooded::new().await;
    for has_key in [false, true] {
        let other = tokio::spawn(async {});
        for _ in 0..200 {
            let call = flooded.room.visit().timeout(400 * MS);
            let result = if has_key {
                call.once("key").await
            } else {
                call.await
            };
            assert_eq!(result, Err(CallError::Busy));
        }
        assert!(other.is_finished());
    }
}
