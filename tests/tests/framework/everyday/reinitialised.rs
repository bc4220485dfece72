//! A failed save ends the attachments, children and threads of the state that is given up.

use futures_util::stream;
use quorate::background::OnThread;
use quorate::prelude::*;
use quorate::testing::Log;
use tests::scripted_store::ScriptedStore;
use tokio::time::{Instant, sleep};

use super::puppet::{Puppet, SECOND, on_stop, script};
use super::threads::Device;

#[actor]
struct Saver {
    #[autosaved]
    count: u64,
    log: Log,
    _device: OnThread<Device>,
}

#[actor]
impl Saver {
    #[init]
    async fn new(log: Log, #[autosaved] count: u64, cx: &mut Context<Self>) -> Self {
        let device = Device::open(log.clone(), cx).await;
        Self {
            count,
            log,
            _device: device,
        }
    }

    pub async fn begin(&mut self, cx: &mut Context<Self>) {
        let child = cx.spawn_child(Puppet::spec("child", self.log.clone()));
        let (child, me) = (child.await.unwrap(), cx.me());
        let (caster, caller) = (me.clone(), me.clone());
        on_stop!(child, |child| {
            let late = me.item().once("late").await;
            child.log.add(format!("{late:?}"));
        });
        let talk = script(move |child, _| {
            Box::pin(async move {
                caster.item().cast().unwrap();
                child.log.add(format!("{:?}", caller.item().await));
            })
        });
        child.play(talk).cast().unwrap();
        cx.attach(stream::iter(0..), |me, _| me.item()).unwrap();
        cx.every(SECOND / 10, |me| me.item()).unwrap();
        cx.save(&self.count).await.unwrap();
        sleep(SECOND).await;
        self.count += 1;
        cx.save(&self.count).await.unwrap_err();
    }

    pub fn item(&mut self) {
        self.log.add("an item");
    }

    pub fn ping(&self) {}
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
    let (saver, began) = (saver.unwrap(), Instant::now());
    let after_checkpoint = async {
        sleep(SECOND / 2).await;
        store.fail_next(SaveError::InDoubt);
    };
    tokio::join!(saver.begin(), after_checkpoint).0.unwrap_err();
    saver.ping().timeout(60 * SECOND).await.unwrap();
    assert_eq!(
        began.elapsed().as_secs(),
        1,
        "the child has not waited for its parent"
    );
    sleep(10 * SECOND).await;
    let child = [
        "child starts",
        "Err(Exited(Shutdown))",
        "Err(Gone)",
        "child has stopped",
    ];
    assert_eq!(
        log.take(),
        [&["opened"], &child[..], &["closed", "opened"]].concat()
    );
}
