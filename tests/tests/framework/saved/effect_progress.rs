//! A cancellation leaves other effects alone, and an attempt goes on after the items that are
//! really saved (F12 to F14).

use std::future::pending;
use std::sync::Arc;
use std::time::Duration;

use quorate::durable::{Effect, EffectError, Lease, StateStore as _, StreamingEffect, Validity};
use quorate::host::{MovingEffects, reset_streaming_effects};
use quorate::lifecycle::Shutdown;
use quorate::prelude::*;
use quorate::testing::Log;
use tests::scripted_store::ScriptedStore;
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

static FEED: Effect<u32> = Effect::new("feed").in_order();
static COUNT: StreamingEffect<(), u32> = Effect::new("count").timeout(SECOND).streaming();

#[actor]
struct Clerk(#[autosaved] Vec<u32>);

#[actor]
impl Clerk {
    pub fn feed(&mut self, numbers: Vec<u32>, cx: &mut Context<Self>) {
        for number in numbers {
            cx.run(FEED.with(number).named(number.to_string())).stage();
        }
    }

    pub fn cancel(&mut self, number: u32, cx: &mut Context<Self>) {
        cx.cancel_effect(&number.to_string()).stage();
    }

    pub fn count(&mut self, cx: &mut Context<Self>) {
        cx.run(COUNT.with(()).items(Self::counted)).stage();
    }

    pub fn counted(&mut self, numbers: Vec<u32>) {
        self.0.extend(numbers);
    }

    pub fn count_often(&mut self, times: u32, cx: &mut Context<Self>) {
        (0..times).for_each(|_| self.count(cx));
    }

    pub fn numbers(&self) -> Vec<u32> {
        self.0.clone()
    }
}

async fn clerk(system: &System) -> (ActorRef<Clerk>, ScriptedStore) {
    let mut store = ScriptedStore::default();
    store.has_rows = true;
    let clerk = system.spawn(Clerk::spec().store(store.clone())).await;
    (clerk.unwrap(), store)
}

#[tokio::test(start_paused = true)]
async fn a_cancellation_repeats_no_other_effect_of_the_same_batch() {
    let (system, batches) = (System::new("office"), Log::<Vec<u32>>::default());
    let begun = batches.clone();
    system.effect_batches(FEED, 50, async move |batch| {
        begun.add(batch.into_iter().map(|it| it.1).collect::<Vec<_>>());
        sleep(2 * SECOND).await;
        Ok(())
    });
    let (clerk, _) = clerk(&system).await;
    clerk.feed(vec![1, 2]).await.unwrap();
    sleep(SECOND).await;
    clerk.cancel(1).await.unwrap();
    sleep(60 * SECOND).await;
    assert_eq!(batches.all(), [[1, 2]]);
}

#[tokio::test(start_paused = true)]
async fn the_effect_behind_a_cancelled_one_begins_without_its_pause() {
    let (system, done) = (System::new("office"), Log::<u32>::default());
    let taken = done.clone();
    system.effect(FEED, async move |_, number| {
        if number == 1 {
            return Err(EffectError::transient("not now"));
        }
        taken.add(number);
        Ok(())
    });
    let (clerk, _) = clerk(&system).await;
    clerk.feed(vec![1, 2]).await.unwrap();
    sleep(600 * SECOND).await;
    assert_eq!(done.all(), [0; 0]);
    clerk.cancel(1).await.unwrap();
    sleep(SECOND / 10).await;
    assert_eq!(done.all(), [2]);
}

#[tokio::test(start_paused = true)]
async fn the_effect_behind_a_cancelled_one_waits_for_the_write_of_the_cancellation() {
    let (system, begun) = (System::new("office"), Log::<u32>::default());
    let seen = begun.clone();
    system.effect(FEED, async move |_, number| {
        seen.add(number);
        sleep(10 * SECOND).await;
        Ok(())
    });
    let (clerk, store) = clerk(&system).await;
    clerk.feed(vec![1, 2]).await.unwrap();
    sleep(SECOND).await;
    store.hold();
    clerk.cancel(1).cast().unwrap();
    sleep(3 * SECOND).await;
    assert_eq!(begun.all(), [1]);
    store.end_oldest(Ok(())).await;
    sleep(SECOND).await;
    assert_eq!(begun.all(), [1, 2]);
}

#[tokio::test(start_paused = true)]
async fn a_cancellation_that_one_write_cannot_take_is_refused() {
    let system = System::new("office");
    system.effect(FEED, async |_, _| pending().await);
    let (clerk, _) = clerk(&system).await;
    for _ in 0..5 {
        clerk.feed(vec![1; 900]).await.unwrap();
    }
    // Without this effect, the write would drop the whole outbox at once.
    clerk.feed(vec![2]).await.unwrap();
    let refusal = clerk.cancel(1).await.unwrap_err().to_string();
    assert!(refusal.contains("fewer effects"), "{refusal}");
}

#[tokio::test(start_paused = true)]
async fn an_attempt_learns_of_no_item_whose_write_may_still_fail() {
    let (system, attempts) = (System::new("office"), Log::<Vec<u32>>::default());
    let seen = attempts.clone();
    system.streaming_effect(COUNT, async move |_, (), progress| {
        seen.add(progress.saved().to_vec());
        sleep(SECOND / 2).await;
        if progress.saved().is_empty() {
            progress.send(7).await?;
        }
        pending().await
    });
    let (clerk, store) = clerk(&system).await;
    clerk.count().await.unwrap();
    store.hold();
    sleep(3 * SECOND).await;
    let early = attempts.all();
    assert!(early.len() > 1 && early.concat().is_empty(), "{early:?}");
    store.end_oldest(Ok(())).await;
    sleep(10 * SECOND).await;
    assert_eq!(attempts.all().last(), Some(&vec![7]));
}

#[tokio::test(start_paused = true)]
async fn a_function_that_ignores_the_saved_items_sends_none() {
    let (system, attempts) = (System::new("office"), Log::<()>::default());
    let begun = attempts.clone();
    system.streaming_effect(COUNT, async move |_, (), progress| {
        begun.add(());
        progress.send(7).await?;
        Err(EffectError::transient("the connection broke"))
    });
    let (clerk, _) = clerk(&system).await;
    clerk.count().await.unwrap();
    sleep(10 * SECOND).await;
    assert!(attempts.all().len() > 1);
    assert_eq!(clerk.numbers().await, Ok(Vec::new()));
}

struct Valid;

impl Validity for Valid {
    fn is_valid(&self) -> bool {
        true
    }
}

#[tokio::test(start_paused = true)]
async fn a_move_saves_no_result_that_a_restore_has_taken_back() {
    // A node keeps the last 4,096 results of a kind.
    for (is_restored, later_results) in [(false, 0), (true, 0), (true, 4_200)] {
        let (system, mut store) = (System::new("office"), ScriptedStore::default());
        store.has_rows = true;
        system.streaming_effect(COUNT, async |_, (), _| {
            sleep(SECOND / 2).await;
            Ok(())
        });
        let lease = Lease::new("clerk", 1, Arc::new(Valid));
        let spec = Clerk::spec().store(store.clone()).lease(lease.clone());
        let moved = system.spawn(spec).await.unwrap();
        moved.count().await.unwrap();
        sleep(SECOND / 10).await;
        store.hold();
        let mut moving = MovingEffects::begin(system.clone(), lease);
        moving.attempts_ended(&|_| Shutdown::default()).await;

        for _ in 0..later_results / 100 {
            let (other, _) = clerk(&system).await;
            other.count_often(100).await.unwrap();
            sleep(60 * SECOND).await;
        }
        if is_restored {
            reset_streaming_effects(&system, &store.load().await.unwrap().unwrap());
        }
        let results = moving.finish().remove("").unwrap();
        results.save(Arc::new(store.memory.clone())).await.unwrap();
        let runs_again = store
            .load()
            .await
            .unwrap()
            .is_some_and(|it| it.has_outbox());
        assert_eq!(runs_again, is_restored, "after {later_results} results");
    }
}
