//! An actor that has a store but no state enters the gate when it stages a change.

use futures_util::FutureExt as _;
use quorate::durable::Table;
use quorate::prelude::*;
use quorate::sending::InlineCalls;
use quorate::testing::Log;
use tests::scripted_store::ScriptedStore;
use tokio::time::sleep;

use super::account::SECOND;

static NOTES: Table<u8, u8> = Table::new("notes");

#[actor]
struct Pad(Log<u8>);

#[actor]
impl Pad {
    /// Tells itself of the key after the entry is staged.
    pub(crate) fn put(&self, key: u8, succeeds: bool, cx: &mut Context<Self>) -> Result<(), u8> {
        cx.put(NOTES, &key, &0).stage();
        cx.me().see(key).cast().unwrap();
        succeeds.then_some(()).ok_or(key)
    }

    pub(crate) fn see(&self, key: u8) {
        self.0.add(key);
    }

    pub(crate) async fn count(&self, cx: &mut Context<Self>) -> u64 {
        cx.range(NOTES, ..).collect().await.unwrap().len() as u64
    }

    /// Waits for its own task, which a turn in the gate could not do.
    pub(crate) async fn delegate(&self, cx: &mut Context<Self>) -> bool {
        let (done, result) = tokio::sync::oneshot::channel();
        cx.spawn(async { done.send(true).unwrap() }).unwrap();
        result.await.unwrap()
    }

    pub(crate) fn has_key(&self, cx: &mut Context<Self>) -> bool {
        cx.key().is_some()
    }
}

async fn start(inline_calls: InlineCalls) -> (ActorRef<Pad>, ScriptedStore, Log<u8>) {
    let (store, log) = (ScriptedStore::default(), Log::default());
    let own = log.clone();
    let spec = Pad::spec_with(move || Pad(own.clone())).inline_calls(inline_calls);
    let system = System::new("test");
    let pad = system.spawn(spec.reminder_store(store.clone())).await;
    (pad.unwrap(), store, log)
}

#[tokio::test(start_paused = true)]
async fn a_turn_that_stages_is_a_transaction() {
    for inline_calls in [InlineCalls::On, InlineCalls::Off] {
        let (pad, store, log) = start(inline_calls).await;
        assert_eq!(pad.put(1, false).await, Ok(Err(1)));
        store.fail_next(SaveError::Full);
        assert_eq!(
            pad.put(2, true).await,
            Err(CallError::NotSaved(SaveError::Full))
        );
        assert_eq!(pad.put(3, true).await, Ok(Ok(())));
        sleep(SECOND).await;
        assert_eq!((pad.count().await, log.take()), (Ok(1), vec![3]));
    }
}

#[tokio::test(start_paused = true)]
async fn a_turn_that_stages_nothing_is_not_held_back_and_runs_inline() {
    let (pad, store, _) = start(InlineCalls::On).await;
    assert_eq!(pad.delegate().await, Ok(true));
    sleep(SECOND).await;
    assert_eq!(pad.see(1).into_future().now_or_never(), Some(Ok(())));
    assert_eq!(pad.has_key().into_future().now_or_never(), Some(Ok(false)));
    assert_eq!(store.saves(), 0);
}
