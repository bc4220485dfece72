//! An end that Quorate or the operator has planned changes no result.

use quorate::durable::{StateStore as _, StoredState};
use quorate::prelude::*;
use tests::scripted_store::ScriptedStore;
use tokio::time::{Instant, sleep};

use super::account::SECOND;

#[actor(restart = transient, stop_after_idle = "10s")]
struct Counter(#[autosaved] u64);

#[actor]
impl Counter {
    #[init]
    fn open(has_trial: bool, cx: &mut Context<Self>) -> Self {
        if has_trial {
            cx.remind("trial", |me| me.add(), 100 * SECOND).stage();
        }
        Self(0)
    }

    pub(crate) async fn add(&mut self) {
        sleep(SECOND / 100).await;
        self.0 += 1;
    }

    pub(crate) fn add_later(&self, cx: &mut Context<Self>) {
        cx.me().add().after(60 * SECOND);
    }

    pub(crate) async fn add_for_ever(&mut self, cx: &mut Context<Self>) {
        self.add().await;
        cx.me().add_for_ever().cast().unwrap();
    }
}

async fn start(store: &ScriptedStore, spec: ChildSpec<Counter>) -> (System, ActorRef<Counter>) {
    let system = System::new("test");
    let counter = system.spawn(spec.store(store.clone())).await.unwrap();
    (system, counter)
}

async fn saved(store: &ScriptedStore) -> Option<u64> {
    let stored = store.load().await.unwrap();
    stored
        .as_ref()
        .and_then(StoredState::read)
        .map(Result::unwrap)
}

#[tokio::test(start_paused = true)]
pub(super) async fn a_shutdown_first_handles_the_accepted_casts() {
    let store = ScriptedStore::default();
    let (system, counter) = start(&store, Counter::spec(false)).await;
    (0..100).for_each(|_| counter.add().cast().unwrap());
    system.shutdown().await.unwrap();
    assert_eq!(saved(&store).await, Some(100));
}

#[tokio::test(start_paused = true)]
async fn later_casts_do_not_prolong_a_shutdown() {
    let (system, counter) = start(&ScriptedStore::default(), Counter::spec(false)).await;
    (0..10).for_each(|_| counter.add_for_ever().cast().unwrap());
    sleep(SECOND).await;
    let began = Instant::now();
    system.shutdown().await.unwrap();
    assert!(began.elapsed() < SECOND, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
pub(super) async fn a_delayed_cast_postpones_the_idle_end() {
    let store = ScriptedStore::default();
    let (_system, counter) = start(&store, Counter::spec(false)).await;
    counter.add_later().await.unwrap();
    sleep(80 * SECOND).await;
    assert_eq!(saved(&store).await, Some(1));
    assert!(ActorRef::is_gone(&counter));
}

#[tokio::test(start_paused = true)]
async fn a_delayed_cast_keeps_no_state_beyond_its_lifetime() {
    let spec = Counter::spec(false).forget_after(25 * SECOND);
    let (_system, counter) = start(&ScriptedStore::default(), spec).await;
    counter.add_later().await.unwrap();
    sleep(35 * SECOND).await;
    assert!(ActorRef::is_gone(&counter));
}

#[tokio::test(start_paused = true)]
pub(super) async fn a_start_does_not_postpone_the_reminder_of_its_init() {
    let store = ScriptedStore::default();
    for _ in 0..2 {
        let (system, _counter) = start(&store, Counter::spec(true)).await;
        sleep(60 * SECOND).await;
        system.shutdown().await.unwrap();
    }
    assert_eq!(saved(&store).await, Some(1));
}
