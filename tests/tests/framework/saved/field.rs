//! An `#[autosaved]` field is loaded at each start, however the actor is made.

use quorate::durable::{MemoryStore, StateStore as _, StoredState};
use quorate::host::Stateful;
use quorate::message::Message;
use quorate::prelude::*;
use quorate::testing::run;

#[actor]
struct WithDefault(u8, #[autosaved] u64);

impl Default for WithDefault {
    fn default() -> Self {
        Self(3, 99)
    }
}

#[actor]
impl WithDefault {
    pub fn both(&self) -> (u8, u64) {
        (self.0, self.1)
    }

    pub async fn save_copy(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.save(&(self.1 + 1)).await
    }
}

#[actor]
#[derive(Default)]
struct Keeper<T> {
    #[autosaved]
    value: T,
}

#[actor]
impl<T: Message + Default + Clone> Keeper<T> {
    pub fn value(&self) -> T {
        self.value.clone()
    }
}

#[actor]
struct Blind(#[autosaved] u64);

#[actor]
impl Blind {
    #[init]
    async fn open(cx: &mut Context<Self>) -> Result<Self, SaveError> {
        cx.save(&0).await.map(|()| Self(0))
    }
}

/// A state without a default.
#[message]
#[derive(Clone, Debug, PartialEq)]
struct Owner(String);

#[actor]
struct Locker(#[autosaved] Option<Owner>);

#[actor]
impl Locker {
    pub(crate) fn replace(&mut self, owner: Option<Owner>) -> Option<Owner> {
        std::mem::replace(&mut self.0, owner)
    }
}

async fn store_with(state: impl Message) -> MemoryStore {
    let store = MemoryStore::default();
    store.save(Some(StoredState::of(&state))).await.unwrap();
    store
}

async fn start<A: Stateful<S>, S: Message>(spec: ChildSpec<A>, store: &MemoryStore) -> ActorRef<A> {
    let system = System::new("bank");
    system.spawn(spec.store(store.clone())).await.unwrap()
}

#[test]
fn each_way_to_start_loads_the_field() {
    run(async {
        let (store, empty) = (store_with(7_u64).await, MemoryStore::default());
        assert_eq!(
            start(WithDefault::spec(), &store).await.both().await,
            Ok((3, 7))
        );
        assert_eq!(
            start(WithDefault::spec(), &empty).await.both().await,
            Ok((3, 99))
        );
        let by_closure = WithDefault::spec_with(|| WithDefault(1, 1));
        assert_eq!(start(by_closure, &store).await.both().await, Ok((1, 7)));
        assert_eq!(
            start(Keeper::<u64>::spec(), &store).await.value().await,
            Ok(7)
        );
    });
}

#[test]
fn an_init_that_has_not_seen_the_state_cannot_replace_it() {
    run(async {
        let store = store_with(7_u64).await;
        let started = System::new("bank")
            .spawn(Blind::spec().store(store.clone()))
            .await;
        assert!(started.unwrap_err().to_string().contains("has not seen"));
        assert_eq!(store.load().await, Ok(Some(StoredState::of(&7_u64))));
    });
}

#[test]
fn a_checkpoint_of_a_copy_is_refused() {
    run(async {
        let store = store_with(7_u64).await;
        let refused = start(WithDefault::spec(), &store).await.save_copy().await;
        assert!(
            refused
                .unwrap()
                .unwrap_err()
                .to_string()
                .contains("field itself")
        );
        assert_eq!(store.load().await, Ok(Some(StoredState::of(&7_u64))));
    });
}

#[test]
fn an_option_reads_a_plain_state_and_keeps_its_form() {
    run(async {
        let [ann, bob] = ["ann", "bob"].map(|it| Owner(it.to_owned()));
        let store = store_with(ann.clone()).await;
        let locker = start(Locker::spec(), &store).await;
        assert_eq!(locker.replace(Some(bob.clone())).await, Ok(Some(ann)));
        assert_eq!(store.load().await, Ok(Some(StoredState::of(&bob))));
        assert_eq!(locker.replace(None).await, Ok(Some(bob)));
        let again = start(Locker::spec(), &store).await;
        assert_eq!(again.replace(None).await, Ok(None));
    });
}
