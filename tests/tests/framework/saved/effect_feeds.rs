//! Effects in order and in batches make a feed that misses nothing.

use std::time::Duration;

use quorate::durable::{Effect, EffectAttempt, EffectError, MemoryStore};
use quorate::host::{ActorMutation, plant};
use quorate::prelude::*;
use quorate::testing::Log;
use tokio::time::sleep;

const SECOND: Duration = Duration::from_secs(1);

/// The number of a meter, and one of its readings.
type Reading = (u32, u32);

static FEED: Effect<Reading> = Effect::new("feed").in_order().concurrency(1);

#[actor]
#[derive(Default)]
struct Meter {
    #[autosaved]
    count: u32,
}

#[actor]
impl Meter {
    pub fn read(&mut self, meter: u32, cx: &mut Context<Self>) {
        self.count += 1;
        cx.run(FEED.with((meter, self.count))).stage();
    }

    pub fn save(&mut self) {}
}

async fn meter(system: &System) -> ActorRef<Meter> {
    let spec = Meter::spec().store(MemoryStore::default());
    system.spawn(spec).await.unwrap()
}

/// Lets four meters save 100 readings each. Returns the batches that the feed has taken.
async fn feed(refusal: fn(&[Reading]) -> Result<(), EffectError>) -> Vec<Vec<Reading>> {
    let (system, batches) = (System::new("grid"), Log::default());
    let taken = batches.clone();
    system.effect_batches(FEED, 50, async move |batch| {
        let readings: Vec<_> = batch.into_iter().map(|(_, reading)| reading).collect();
        sleep(SECOND).await;
        refusal(&readings).map(|()| taken.add(readings))
    });
    for number in 0..4 {
        let meter = meter(&system).await;
        for _ in 0..100 {
            assert_eq!(meter.read(number).await, Ok(()));
        }
    }
    sleep(600 * SECOND).await;
    batches.all()
}

fn readings_of(meter: u32, batches: &[Vec<Reading>]) -> Vec<u32> {
    let own = batches.iter().flatten().filter(|it| it.0 == meter);
    own.map(|it| it.1).collect()
}

#[tokio::test(start_paused = true)]
async fn batches_have_the_effects_of_several_actors_in_the_order_of_each() {
    let batches = feed(|_| Ok(())).await;
    for meter in 0..4 {
        assert_eq!(readings_of(meter, &batches), (1..=100).collect::<Vec<_>>());
    }
    assert!(batches.len() < 20 && batches.iter().all(|it| it.len() <= 50));
    assert!(batches.iter().any(|it| it[0].0 != it[it.len() - 1].0));
}

#[tokio::test(start_paused = true)]
async fn a_bad_item_holds_up_only_the_later_items_of_its_actor() {
    let batches = feed(|it| {
        if it.contains(&(1, 30)) {
            Err("the item is not valid".into())
        } else {
            Ok(())
        }
    });
    let batches = batches.await;
    for (meter, last) in [(0, 100), (1, 29), (2, 100), (3, 100)] {
        assert_eq!(readings_of(meter, &batches), (1..=last).collect::<Vec<_>>());
    }
}

#[tokio::test(start_paused = true)]
async fn a_permanent_error_of_a_batch_gives_up_only_its_bad_item() {
    let refusal = |it: &[Reading]| {
        if it.contains(&(1, 30)) {
            Err(EffectError::permanent("the item is not valid"))
        } else {
            Ok(())
        }
    };
    let (batches, others) = (feed(refusal).await, (1..30).chain(31..=100));
    assert_eq!(batches.concat().len(), 399);
    assert_eq!(readings_of(1, &batches), others.collect::<Vec<_>>());

    let _fault = plant(Some(ActorMutation::RepeatsWholeBatch));
    assert!(readings_of(1, &feed(refusal).await).len() < 30);
}

#[tokio::test(start_paused = true)]
async fn numbers_rise_although_the_outbox_empties_and_no_time_passes() {
    let (system, numbers) = (System::new("grid"), Log::<u64>::default());
    let seen = numbers.clone();
    system.effect(FEED, async move |attempt: EffectAttempt, _| {
        seen.add(attempt.number());
        Ok(())
    });
    let meter = meter(&system).await;
    for count in 1..=5 {
        assert_eq!(meter.read(0).await, Ok(()));
        while numbers.all().len() < count {
            tokio::task::yield_now().await;
        }
        for _ in 0..10 {
            tokio::task::yield_now().await;
            assert_eq!(meter.save().await, Ok(()));
        }
    }
    let numbers = numbers.all();
    assert!(
        numbers.is_sorted_by(|a, b| a < b) && numbers[4] < 1 << 53,
        "{numbers:?}"
    );
}
