//! The `#[init]` of an autosaved actor.

use quorate::durable::{StateStore, Table};
use quorate::prelude::*;
use tests::scripted_store::ScriptedStore;

static VISITS: Table<u64, u64> = Table::new("visits");

/// Gives itself an id at its first start.
#[actor]
struct Room {
    #[autosaved]
    id: Option<u64>,
    /// Derived from the id at the start.
    title: String,
}

#[actor]
impl Room {
    #[init]
    fn open(
        fresh: u64,
        cleans: bool,
        #[autosaved] id: Option<u64>,
        cx: &mut Context<Self>,
    ) -> Self {
        if cleans {
            cx.remind_every("clean", Duration::from_hours(1), |me| me.title())
                .stage();
        }
        let title = format!("{id:?}");
        Self {
            id: id.or(Some(fresh)),
            title,
        }
    }

    pub fn title(&self) -> (Option<u64>, String) {
        (self.id, self.title.clone())
    }

    pub fn visit(&self, cx: &mut Context<Self>) {
        cx.put(VISITS, &1, &1).stage();
    }

    pub fn refuse(&mut self) -> Result<(), String> {
        self.id = None;
        Err("on purpose".to_owned())
    }

    pub fn close(&mut self, cx: &mut Context<Self>) {
        cx.forget().stage();
    }
}

async fn open(store: &ScriptedStore, fresh: u64, cleans: bool) -> (System, ActorRef<Room>) {
    let system = System::new("rooms");
    let room = system.spawn(Room::spec(fresh, cleans).store(store.clone()));
    let room = room.await.unwrap();
    (system, room)
}

#[tokio::test(start_paused = true)]
pub(super) async fn the_result_of_init_is_saved_before_the_first_reply() {
    let store = ScriptedStore::default();
    let (system, room) = open(&store, 1, false).await;
    assert_eq!(store.saves(), 0);
    assert_eq!((room.title().await.unwrap().0, store.saves()), (Some(1), 1));
    room.refuse().await.unwrap().unwrap_err();
    assert_eq!((room.title().await.unwrap().0, store.saves()), (Some(1), 1));
    system.shutdown().await.unwrap();
    let (_system, room) = open(&store, 2, false).await;
    assert_eq!(room.title().await.unwrap().0, Some(1));
}

#[tokio::test(start_paused = true)]
async fn an_init_writes_with_the_field_only_if_it_stages_something_new() {
    let store = ScriptedStore::default();
    for fresh in [1, 2] {
        let (system, room) = open(&store, fresh, true).await;
        assert_eq!((room.title().await.unwrap().0, store.saves()), (Some(1), 1));
        system.shutdown().await.unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn an_init_that_takes_the_state_runs_again_after_forget() {
    let store = ScriptedStore::default();
    let (system, room) = open(&store, 1, false).await;
    room.visit().await.unwrap();
    system.shutdown().await.unwrap();
    let (_system, room) = open(&store, 2, false).await;
    room.close().await.unwrap();
    assert_eq!(store.memory.load().await, Ok(None));
    assert_eq!(room.title().await, Ok((Some(2), "None".to_owned())));
}

#[tokio::test(start_paused = true)]
async fn an_init_that_stages_a_reminder_does_not_bring_a_forgotten_record_back() {
    let store = ScriptedStore::default();
    let (_system, room) = open(&store, 1, true).await;
    room.close().await.unwrap();
    tokio::time::sleep(Duration::from_hours(2)).await;
    assert_eq!(store.memory.load().await, Ok(None));
    assert_eq!(room.title().await, Ok((Some(1), "None".to_owned())));
}

/// Begins with a credit, and does not take the loaded state.
#[actor]
struct Voucher(#[autosaved] u64);

#[actor]
impl Voucher {
    #[init]
    fn issue(cents: u64) -> Self {
        Self(cents)
    }

    pub fn spend(&mut self, cents: u64) -> Result<u64, String> {
        self.0 = self.0.checked_sub(cents).ok_or("too little")?;
        Ok(self.0)
    }

    pub fn close(&mut self, cx: &mut Context<Self>) {
        cx.forget().stage();
    }
}

#[tokio::test(start_paused = true)]
async fn the_value_of_an_init_counts_while_no_state_is_saved() {
    let (system, store) = (System::new("vouchers"), ScriptedStore::default());
    let issue = async || {
        system
            .spawn(Voucher::spec(100).store(store.clone()))
            .await
            .unwrap()
    };
    let first = issue().await;
    first.spend(101).await.unwrap().unwrap_err();
    assert_eq!((first.spend(0).await, store.saves()), (Ok(Ok(100)), 1));
    assert_eq!(first.spend(100).await, Ok(Ok(0)));
    system.terminate(&first).await;
    let second = issue().await;
    assert_eq!(second.spend(0).await, Ok(Ok(0)));
    second.close().await.unwrap();
    assert_eq!(second.spend(0).await, Ok(Ok(100)));
}
