//! The start and the end of an actor that only a `#[create]` method brings into being.

use std::sync::{Arc, Mutex};

use quorate::durable::{MemoryStore, StateStore as _, Table};
use quorate::prelude::*;
use quorate::streams::{Events, Position, SubscriptionError};
use tokio::time::sleep;

use super::account::SECOND;

static NEWS: Table<u64, u8> = Table::new("news");

type Diary = Arc<Mutex<Vec<&'static str>>>;

#[actor]
struct Club {
    #[autosaved]
    beats: u32,
    diary: Diary,
}

#[actor]
impl Club {
    #[init]
    async fn load(
        diary: Diary,
        saves: bool,
        #[autosaved] beats: u32,
        cx: &mut Context<Self>,
    ) -> Self {
        if saves {
            drop(cx.save(&beats).await);
        }
        cx.go_on();
        cx.me().beat().after(10 * SECOND);
        Self { beats, diary }
    }

    #[continued]
    fn prepare(&mut self) {
        self.diary.lock().unwrap().push("prepare");
    }

    #[stopped]
    fn tidy(&mut self) {
        self.diary.lock().unwrap().push("tidy");
    }

    #[create]
    pub(crate) fn found(&mut self, may: bool, cx: &mut Context<Self>) -> Result<(), ()> {
        self.diary.lock().unwrap().push("found");
        cx.append(NEWS, &1).stage();
        may.then_some(()).ok_or(())
    }

    pub(crate) fn beat(&mut self, cx: &mut Context<Self>) -> u32 {
        cx.me().beat().after(10 * SECOND);
        self.beats += 1;
        self.beats
    }

    pub(crate) fn dissolve(&mut self, cx: &mut Context<Self>) {
        cx.forget().stage();
    }

    pub(crate) async fn news(&self, after: Position, cx: &mut Context<Self>) -> Events<u8> {
        cx.events(NEWS, after, cx.last_number(NEWS)).await
    }
}

async fn club(saves: bool) -> (System, ActorRef<Club>, MemoryStore, Diary) {
    let (system, store, diary) = (
        System::new("clubs"),
        MemoryStore::default(),
        Diary::default(),
    );
    let spec = Club::spec(diary.clone(), saves).store(store.clone());
    let club = system.spawn(spec).await.unwrap();
    (system, club, store, diary)
}

#[tokio::test(start_paused = true)]
async fn a_start_ends_before_the_creating_method_and_only_a_created_actor_stops() {
    for (may, written) in [
        (true, &["prepare", "found", "tidy"][..]),
        (false, &["prepare", "found"]),
    ] {
        let (system, club, store, diary) = club(false).await;
        assert_eq!(club.found(may).await.unwrap().is_ok(), may);
        system.shutdown().await.unwrap();
        assert_eq!(*diary.lock().unwrap(), written);
        assert_eq!(store.load().await.unwrap().is_some(), may);
    }
}

#[tokio::test(start_paused = true)]
async fn a_checkpoint_in_the_init_cannot_create_the_actor() {
    let (_system, club, store, _) = club(true).await;
    assert_eq!(club.found(false).await, Ok(Err(())));
    let error = club.found(true).await.unwrap_err();
    assert!(!error.may_have_been_handled());
    let error = error.to_string();
    assert!(
        error.contains("remove `cx.save` from the `#[init]`"),
        "{error}"
    );
    assert_eq!(store.load().await.unwrap(), None);
}

#[tokio::test(start_paused = true)]
async fn the_timer_of_a_forgotten_actor_does_not_run_beside_that_of_its_successor() {
    let (_system, club, ..) = club(false).await;
    club.found(true).await.unwrap().unwrap();
    sleep(15 * SECOND).await;
    club.dissolve().await.unwrap();
    club.found(true).await.unwrap().unwrap();
    sleep(31 * SECOND).await;
    assert_eq!(club.beat().await, Ok(4));
}

#[tokio::test(start_paused = true)]
async fn a_subscriber_learns_whether_the_actor_never_existed_or_was_forgotten() {
    let (system, club, ..) = club(false).await;
    let subscribe = || system.subscribe(&club, Position::START, |club, after| club.news(after));
    let missing = SubscriptionError::Failed(CallError::NotFound);
    assert_eq!(subscribe().await.err(), Some(missing));
    club.found(true).await.unwrap().unwrap();
    let mut news = subscribe().await.unwrap();
    news.next().await.unwrap().unwrap();
    club.dissolve().await.unwrap();
    assert_eq!(
        news.next().await.unwrap().err(),
        Some(SubscriptionError::Replaced)
    );
}

#[actor]
struct Meter<const STEP: u32>(#[autosaved] u32);

#[actor]
impl<const STEP: u32> Meter<STEP> {
    #[cfg(any())]
    #[create]
    pub(crate) fn install(&mut self) {}

    pub(crate) fn count(&mut self) -> u32 {
        self.0 += STEP;
        self.0
    }
}

#[tokio::test(start_paused = true)]
async fn a_create_method_that_is_not_compiled_does_not_count() {
    let (system, spec) = (System::new("meters"), Meter::<2>::spec_with(|| Meter(0)));
    let meter = system
        .spawn(spec.store(MemoryStore::default()))
        .await
        .unwrap();
    assert_eq!(meter.count().await, Ok(2));
}
