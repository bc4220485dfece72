//! A `#[saved]` field is loaded at each start, and reset by an `Err`. `tests/simulation/handlers`
//! has it with all ways of delivery.

use quorate::durable::{MemoryStore, StateStore as _, StoredState};
use quorate::host::Stateful;
use quorate::message::Message;
use quorate::prelude::*;
use quorate::sending::InlineCalls;
use quorate::testing::run;

type Refusal = Result<(), String>;

#[actor]
struct Wallet {
    #[saved(from = u8)]
    cents: u64,
    refusals: u32,
}

#[actor]
impl Wallet {
    pub fn add(&mut self, cents: u64) -> (u64, u32) {
        self.cents += cents;
        (self.cents, self.refusals)
    }

    pub fn refuse(&mut self) -> Refusal {
        (self.cents, self.refusals) = (self.cents + 100, self.refusals + 1);
        Err(String::new())
    }

    pub fn refuse_to_read(&self) -> Refusal {
        Err(String::new())
    }

    pub async fn save_and_refuse(&mut self, forgets: bool, cx: &mut Context<Self>) -> Refusal {
        let saving = if forgets {
            cx.forget()
        } else {
            cx.save_with_reply(&self.cents)
        };
        saving.await.unwrap();
        self.refuse()
    }
}

#[actor]
struct WithDefault(u8, #[saved] u64);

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
}

#[actor]
#[derive(Default)]
struct Keeper<T> {
    #[saved]
    value: T,
}

#[actor]
impl<T: Message + Default + Clone> Keeper<T> {
    pub fn value(&self) -> T {
        self.value.clone()
    }
}

#[actor]
struct Blind(#[saved] u64);

#[actor]
impl Blind {
    #[init]
    async fn open(cx: &mut Context<Self>) -> Result<Self, SaveError> {
        cx.save(&0).await.map(|()| Self(0))
    }
}

/// Saves at its end, also after a reminder has panicked halfway.
#[actor]
struct Hoarder(#[saved] u64);

#[actor]
impl Hoarder {
    pub async fn plan(&self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.remind("add", |me| me.add(), Duration::ZERO).await
    }

    pub async fn add(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.0 += u64::from(cx.attempt());
        assert_eq!(cx.attempt(), 3);
        cx.save(&self.0).done().await
    }

    #[stopped]
    async fn stopped(&mut self, cx: &mut Context<Self>) {
        cx.save(&self.0).await.unwrap();
    }
}

async fn store_with(state: impl Message) -> MemoryStore {
    let store = MemoryStore::default();
    store.save(Some(StoredState::of(&state))).await.unwrap();
    store
}

async fn start<A: Stateful<u64>>(spec: ChildSpec<A>, store: &MemoryStore) -> ActorRef<A> {
    System::new("bank")
        .spawn(spec.store(store.clone()))
        .await
        .unwrap()
}

#[test]
fn an_error_of_a_mutable_method_resets_only_the_saved_field() {
    for inline_calls in [InlineCalls::On, InlineCalls::Off] {
        run(async {
            let wallet = start(
                Wallet::spec().inline_calls(inline_calls),
                &store_with(7_u8).await,
            )
            .await;
            assert_eq!(wallet.add(1).await, Ok((8, 0)));
            wallet.refuse_to_read().await.unwrap().unwrap_err();
            assert_eq!(wallet.add(0).await, Ok((8, 0)));
            wallet.refuse().await.unwrap().unwrap_err();
            assert_eq!(wallet.add(0).await, Ok((7, 1)));
        });
    }
}

#[test]
fn an_error_undoes_neither_a_save_nor_a_deletion() {
    run(async {
        let store = MemoryStore::default();
        let wallet = start(Wallet::spec(), &store).await;
        wallet.add(5).await.unwrap();
        wallet.save_and_refuse(false).await.unwrap().unwrap_err();
        assert_eq!(store.load().await, Ok(Some(StoredState::of(&5_u64))));
        wallet.add(1).await.unwrap();
        wallet
            .save_and_refuse(false)
            .once("staged")
            .await
            .unwrap()
            .unwrap_err();
        assert_eq!(wallet.add(0).await, Ok((6, 2)));
        wallet.save_and_refuse(true).await.unwrap().unwrap_err();
        assert_eq!(wallet.add(0).await, Ok((0, 3)));
    });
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
            Ok((3, 0))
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
fn the_last_hook_does_not_save_the_changes_of_a_message_that_comes_again() {
    run(async {
        let store = MemoryStore::default();
        start(Hoarder::spec(), &store)
            .await
            .plan()
            .await
            .unwrap()
            .unwrap();
        tokio::time::sleep(Duration::from_mins(1)).await;
        assert_eq!(store.load().await, Ok(Some(StoredState::of(&3_u64))));
    });
}

/// Begins with credits, and gives more to a state that has none left.
#[actor]
struct Trial(#[saved] u64);

#[actor]
impl Trial {
    #[init]
    fn open(#[saved] credits: u64) -> Self {
        Self(if credits == 0 { 100 } else { credits })
    }

    pub async fn spend(&mut self, credits: u64, cx: &mut Context<Self>) -> Result<u64, String> {
        self.0 = self.0.checked_sub(credits).ok_or("too few")?;
        cx.save(&self.0).await.map_err(|it| it.to_string())?;
        Ok(self.0)
    }

    pub async fn close(&mut self, cx: &mut Context<Self>) -> Refusal {
        cx.forget().await.unwrap();
        Err(String::new())
    }
}

#[test]
fn an_error_keeps_the_work_of_init_until_the_first_save_or_deletion() {
    run(async {
        for store in [MemoryStore::default(), store_with(0_u64).await] {
            let trial = start(Trial::spec(), &store).await;
            for left in [99, 98] {
                trial.spend(1_000).await.unwrap().unwrap_err();
                assert_eq!(trial.spend(1).await, Ok(Ok(left)));
            }
        }
        let trial = start(Trial::spec(), &MemoryStore::default()).await;
        trial.close().await.unwrap().unwrap_err();
        assert_eq!(trial.spend(0).await, Ok(Ok(0)));
    });
}
