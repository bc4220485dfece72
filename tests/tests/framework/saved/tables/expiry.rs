//! Entries expire, and a range is removed whole although its method is cut short.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use quorate::durable::{MemoryStore, StateStore, StoredState, Storing, Table};
use quorate::host::{ActorMutation, SavedEntries, plant};
use quorate::prelude::*;
use tokio::time::sleep;

const HOUR: Duration = Duration::from_hours(1);

static FOR_EVER: Table<u32, Vec<u8>> = Table::new("readings");
static READINGS: Table<u32, Vec<u8>> = FOR_EVER.keep_for(Duration::from_hours(8));

#[actor]
#[derive(Default)]
struct Meter(#[autosaved] u32);

#[actor]
impl Meter {
    pub async fn put(
        &mut self,
        from: u32,
        to: u32,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        (from..to)
            .fold(cx.save(&self.0), |all, it| all.put(READINGS, &it, &vec![7]))
            .await
    }

    pub async fn keep(
        &mut self,
        key: u32,
        value: Vec<u8>,
        cx: &mut Context<Self>,
    ) -> Result<(), SaveError> {
        cx.put(FOR_EVER, &key, &value).await
    }

    /// Returns the number of its runs that have saved.
    pub async fn prune(
        &mut self,
        from: u32,
        to: u32,
        cx: &mut Context<Self>,
    ) -> Result<u32, SaveError> {
        cx.remove_range(READINGS, from..to).await?;
        self.0 += 1;
        Ok(self.0)
    }

    pub async fn purge(&self, from: u32, to: u32, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.save(&self.0).await?;
        cx.remove_range(READINGS, from..to).await
    }

    pub async fn get(&self, key: u32, cx: &mut Context<Self>) -> Option<Vec<u8>> {
        cx.get(READINGS, &key).await.unwrap()
    }

    pub async fn keys(&self, limit: u32, cx: &mut Context<Self>) -> Vec<u32> {
        let entries = cx.range(READINGS, ..).limit(limit as usize).collect().await;
        entries.unwrap().into_iter().map(|it| it.0).collect()
    }
}

async fn start(system: &System, store: impl StateStore) -> ActorRef<Meter> {
    system.spawn(Meter::spec().store(store)).await.unwrap()
}

/// Returns the number of stored entries, up to 1,000, and whether the record has a reminder.
async fn stored(store: &MemoryStore) -> (usize, bool) {
    let record = store.load().await.unwrap().unwrap();
    let entries = SavedEntries::of(&record, store.rows()).unwrap();
    let page = entries.page("readings", None, 1_000).await.unwrap();
    (page.len(), record.next_reminder().is_some())
}

#[tokio::test(start_paused = true)]
async fn an_entry_is_gone_so_long_after_its_last_put_and_an_older_one_stays() {
    let (system, store) = (System::new("grid"), MemoryStore::default());
    let meter = start(&system, store.clone()).await;
    let lookalike = b"\xffQexpire\0\0\0\0\0\0\0\0".to_vec();
    meter.keep(9, lookalike.clone()).await.unwrap().unwrap();
    meter.put(0, 3).await.unwrap().unwrap();
    sleep(HOUR).await;
    meter.put(1, 2).await.unwrap().unwrap();
    system.terminate(&meter).await;

    let meter = start(&system, store.clone()).await;
    sleep(Duration::from_secs(7 * 3_600 - 1)).await;
    assert_eq!(meter.keys(9).await.unwrap(), [0, 1, 2, 9]);
    sleep(Duration::from_secs(2)).await;
    assert_eq!(meter.keys(9).await.unwrap(), [1, 9]);
    assert_eq!(meter.get(1).await, Ok(Some(vec![7])));
    // No removal has come for this one yet.
    sleep(HOUR).await;
    assert_eq!(stored(&store).await, (2, true));
    assert_eq!(meter.get(1).await, Ok(None));
    assert_eq!(meter.keys(1).await.unwrap(), [9]);
    sleep(2 * HOUR).await;
    assert_eq!(stored(&store).await, (1, false));
    assert_eq!(meter.get(9).await, Ok(Some(lookalike)));
}

/// A store whose saves take a second, and of which one fails.
#[derive(Clone, Default)]
struct SlowStore {
    inner: MemoryStore,
    /// The number of saves until one fails, which is counted too.
    fails_at: Arc<AtomicUsize>,
}

impl StateStore for SlowStore {
    fn load(&self) -> Storing<Option<StoredState>> {
        self.inner.load()
    }

    fn save(&self, state: Option<StoredState>) -> Storing<()> {
        let store = self.clone();
        Box::pin(async move {
            sleep(Duration::from_secs(1)).await;
            if store.fails_at.fetch_sub(1, Ordering::Relaxed) == 1 {
                return Err(SaveError::InDoubt);
            }
            store.inner.save(state).await
        })
    }

    fn clock(&self) -> Arc<dyn quorate::host::WallClock> {
        self.inner.clock()
    }

    fn rows(&self) -> Option<Arc<dyn quorate::host::RowStore>> {
        self.inner.rows()
    }
}

/// Returns the number of stored entries a day after a put has fallen into a pass over the table.
async fn rest_after_a_put_behind_a_pass() -> usize {
    let (system, store) = (System::new("grid"), SlowStore::default());
    let meter = start(&system, store.clone()).await;
    meter.put(100, 3_000).await.unwrap().unwrap();
    store.fails_at.store(2, Ordering::Relaxed);
    sleep(8 * HOUR + Duration::from_secs(6)).await;
    meter.put(0, 100).await.unwrap().unwrap();
    sleep(24 * HOUR).await;
    assert!(!stored(&store.inner).await.1);
    stored(&store.inner).await.0
}

#[tokio::test(start_paused = true)]
async fn all_expired_entries_are_removed_despite_a_failed_write_and_a_put_meanwhile() {
    assert_eq!(rest_after_a_put_behind_a_pass().await, 0);
    let _fault = plant(Some(ActorMutation::SweepMissesPuts));
    assert_eq!(rest_after_a_put_behind_a_pass().await, 100);
}

#[tokio::test(start_paused = true)]
async fn a_pass_keeps_up_with_callers_that_put_more_than_a_page_in_each_call() {
    let (system, store) = (System::new("grid"), SlowStore::default());
    let meter = start(&system, store.clone()).await;
    meter.put(0, 600).await.unwrap().unwrap();
    sleep((8 * HOUR).saturating_sub(Duration::from_secs(2))).await;
    // The mailbox is never empty, and the pass must end although the table grows at its end.
    let puts = (1..=8).map(|it| {
        meter
            .put(600 * it, 600 * it + 600)
            .timeout(HOUR)
            .into_future()
    });
    let mut puts = futures_util::future::join_all(puts).await.into_iter();
    assert!(puts.all(|it| it == Ok(Ok(()))));
    let record = store.load().await.unwrap().unwrap();
    let pause = record
        .next_reminder()
        .unwrap()
        .duration_since(store.clock().now_at_once());
    assert!(pause.is_ok_and(|it| it > HOUR), "the pass has not ended");
}

#[tokio::test(start_paused = true)]
async fn a_range_is_removed_with_its_turn_or_else_after_a_checkpoint() {
    let (system, store) = (System::new("grid"), SlowStore::default());
    let meter = start(&system, store.clone()).await;
    for from in (0..30_000).step_by(1_000) {
        meter
            .put(from, from + 1_000)
            .timeout(HOUR)
            .await
            .unwrap()
            .unwrap();
    }
    store.fails_at.store(1, Ordering::Relaxed);
    assert!(meter.prune(1, 1_001).timeout(HOUR).await.is_err());
    assert_eq!(meter.keys(3).timeout(HOUR).await, Ok(vec![0, 1, 2]));
    let refused = meter.prune(1, 29_999).timeout(HOUR).await;
    assert_eq!(refused, Ok(Err(SaveError::TooLarge(256 << 10))));
    meter.purge(1, 29_999).timeout(HOUR).await.unwrap().unwrap();
    assert_eq!(meter.keys(3).timeout(HOUR).await, Ok(vec![0, 29_999]));
}
