//! A failed save ends the attachments, children and threads of the state that is given up.

use futures_util::stream;
use quorate::OnThread;
use quorate::prelude::*;
use quorate::testing::Log;
use tests::scripted_store::ScriptedStore;
use tokio::time::sleep;

use super::puppet::{Puppet, SECOND};
use super::threads::Device;

#[actor]
struct Saver {
    #[saved]
    count: u64,
    log: Log,
    _device: OnThread<Device>,
}

#[actor(local)]
impl Saver {
    #[init]
    async fn new(log: Log, #[saved] count: u64, cx: &mut Context<Self>) -> Self {
        let _device = Device::open(log.clone(), cx).await;
        Self {
            count,
            log,
            _device,
        }
    }

    pub async fn begin(&mut self, cx: &mut Context<Self>) {
        cx.spawn_child(Puppet::spec("child", self.log.clone()))
            .await
            .unwrap();
        cx.attach(stream::iter(0..), |me, _| me.item()).unwrap();
        cx.every(SECOND / 10, |me| me.item()).unwrap();
        sleep(SECOND).await;
        cx.save(&self.count).await.unwrap_err();
    }

    pub fn item(&mut self) {
        self.log.add("an item");
    }
}

#[tokio::test(start_paused = true)]
async fn the_new_state_finds_nothing_of_the_old_one() {
    let (system, log, store) = (
        System::new("saver"),
        Log::default(),
        ScriptedStore::default(),
    );
    let saver = system
        .spawn(Saver::spec(log.clone()).store(store.clone()))
        .await;
    store.fail_next(SaveError::InDoubt);
    saver.unwrap().begin().await.unwrap();
    sleep(10 * SECOND).await;
    assert_eq!(
        log.take(),
        [
            "opened",
            "child starts",
            "child has stopped",
            "closed",
            "opened"
        ]
    );
}
