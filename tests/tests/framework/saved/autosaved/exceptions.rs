//! No part of a turn outlasts its undo, and all that a caller was told is saved.

use std::collections::{BTreeMap, BTreeSet};

use quorate::durable::{MemoryStore, StateStore as _, StoredState, Table};
use quorate::prelude::*;
use quorate::sending::Delayed;
use quorate::supervision::DynamicSupervisor;
use quorate::testing::Log;
use tokio::time::sleep;

use super::account::SECOND;

static DEBITS: Table<u64, u64> = Table::new("debits");

type Refusal = Result<(), String>;

#[message]
#[derive(Clone, Copy)]
enum Payment {
    Call,
    Once,
    AfterCheckpoint,
    CastAndRead,
}

#[actor]
struct Bank(#[autosaved] BTreeMap<u8, u64>);

#[actor]
impl Bank {
    pub(crate) fn add(&mut self, account: u8, cents: u64) {
        *self.0.entry(account).or_default() += cents;
    }

    pub(crate) fn total(&self) -> u64 {
        self.0.values().sum()
    }

    pub(crate) fn transfer(&mut self, from: u8, to: u8, cents: u64) -> Option<()> {
        *self.0.get_mut(&from)? -= cents;
        *self.0.get_mut(&to)? += cents;
        Some(())
    }

    /// Takes a fee, and then replies `None` on purpose, in one of three ways.
    pub(crate) async fn charge(&mut self, way: u8) -> Option<()> {
        *self.0.get_mut(&0)? -= 1;
        let unrelated = || self.0.get(&9)?.checked_add(1);
        if way == 0 {
            return None;
        }
        tokio::select! {
            () = sleep(SECOND), if way == 1 => return unrelated().map(drop),
            else => {}
        }
        unrelated().map(drop)
    }

    pub(crate) async fn transfer_later(&mut self, to: u8) -> Option<()> {
        *self.0.get_mut(&0)? -= 1;
        tracing::debug!(?to, "a transfer waits");
        tokio::select! {
            () = sleep(SECOND) => *self.0.get_mut(&to)? += 1,
        }
        Some(())
    }

    /// Pays another bank, and then fails.
    pub(crate) async fn pay(
        &mut self,
        to: ActorRef<Bank>,
        way: Payment,
        cx: &mut Context<Self>,
    ) -> Refusal {
        let paid = match way {
            Payment::Call => to.add(0, 1).await,
            Payment::Once => to.add(0, 1).once("payment").await,
            Payment::AfterCheckpoint => {
                cx.save(&self.0).await.unwrap();
                to.add(0, 1).await
            }
            Payment::CastAndRead => {
                to.add(0, 1).cast().unwrap();
                to.total().await.map(drop)
            }
        };
        Err(format!("{paid:?}"))
    }

    /// Casts to one bank, reads another, and then fails.
    pub(crate) async fn tell(&mut self, told: ActorRef<Bank>, asked: ActorRef<Bank>) -> Refusal {
        told.add(0, 1).cast().unwrap();
        told.add(0, 1).cast_when_room().await.unwrap();
        Err(format!("{:?}", asked.total().await))
    }

    pub(crate) async fn relay(&self, to: ActorRef<Bank>) -> u64 {
        to.add(0, 1).cast().unwrap();
        to.add(0, 1).await.unwrap();
        to.total().await.unwrap()
    }

    /// Stages an entry, pays another bank, and then fails.
    pub(crate) async fn book(&self, to: ActorRef<Bank>, cx: &mut Context<Self>) -> Refusal {
        cx.append(DEBITS, &1).stage();
        Err(format!("{:?}", to.add(0, 1).await))
    }

    /// Has another bank stage an entry, and then fails.
    pub(crate) async fn delegate(&mut self, to: ActorRef<Bank>) -> Refusal {
        Err(format!("{:?}", to.note_debit().await))
    }

    pub(crate) fn note_debit(&self, cx: &mut Context<Self>) {
        cx.append(DEBITS, &1).stage();
    }

    pub(crate) fn debits(&self, cx: &mut Context<Self>) -> u64 {
        cx.last_number(DEBITS)
    }

    pub(crate) fn clear(&mut self) {
        self.0.clear();
    }
}

async fn banks<const N: usize>(system: &System) -> [ActorRef<Bank>; N] {
    let spawn = |_| system.spawn(Bank::spec().store(MemoryStore::default()));
    let banks = futures_util::future::try_join_all((0..N).map(spawn)).await;
    banks.unwrap().try_into().unwrap()
}

#[tokio::test(start_paused = true)]
pub(super) async fn a_question_mark_on_an_option_undoes_the_changes_before_it() {
    let [bank] = banks(&System::new("test")).await;
    bank.add(0, 100).await.unwrap();
    let error = bank.transfer(0, 1, 30).await.unwrap_err();
    assert!(error.to_string().contains("`transfer`"), "{error}");
    bank.transfer_later(1).await.unwrap_err();
    assert_eq!(bank.transfer(1, 0, 30).await, Ok(None));
    assert_eq!(bank.total().await, Ok(100));
    for way in 0..3 {
        assert_eq!(bank.charge(way).await, Ok(None));
    }
    assert_eq!(bank.total().await, Ok(97));
}

#[tokio::test(start_paused = true)]
pub(super) async fn a_turn_that_may_be_undone_changes_no_saved_actor_by_a_plain_call() {
    use Payment::{AfterCheckpoint, Call, CastAndRead, Once};

    for (way, cents) in [(Call, 0), (CastAndRead, 0), (Once, 1), (AfterCheckpoint, 1)] {
        let [from, to] = banks(&System::new("test")).await;
        let paid = from.pay(to.clone(), way).await.unwrap().unwrap_err();
        assert_eq!(paid.contains("UnsavedTurn"), cents == 0, "{paid}");
        sleep(SECOND).await;
        assert_eq!(to.total().await, Ok(cents));
    }
}

#[tokio::test(start_paused = true)]
async fn a_method_that_has_staged_a_change_changes_no_saved_actor_by_a_plain_call() {
    let [from, to] = banks(&System::new("test")).await;
    let paid = from.book(to.clone()).await.unwrap().unwrap_err();
    assert!(paid.contains("UnsavedTurn"), "{paid}");
    assert_eq!(to.total().await, Ok(0));
}

#[tokio::test(start_paused = true)]
async fn a_called_method_that_stages_a_change_counts_as_changing_although_it_takes_a_shared_self() {
    let [from, to] = banks(&System::new("test")).await;
    let noted = from.delegate(to.clone()).await.unwrap().unwrap_err();
    assert!(noted.contains("UnsavedTurn"), "{noted}");
    assert_eq!(to.debits().await, Ok(0));
}

#[tokio::test(start_paused = true)]
pub(super) async fn a_call_leaves_the_casts_to_other_actors_in_the_gate() {
    let [from, told, asked] = banks(&System::new("test")).await;
    assert_eq!(
        from.tell(told.clone(), asked).await,
        Ok(Err("Ok(0)".to_owned()))
    );
    sleep(SECOND).await;
    assert_eq!(told.total().await, Ok(0));
}

#[tokio::test(start_paused = true)]
async fn a_method_that_cannot_change_its_field_calls_freely_and_in_order() {
    let [from, to] = banks(&System::new("test")).await;
    assert_eq!(from.relay(to).await, Ok(2));
}

#[tokio::test(start_paused = true)]
pub(super) async fn a_request_with_mut_saves_a_new_state_that_equals_the_default() {
    let (system, store) = (System::new("test"), MemoryStore::default());
    let bank = system
        .spawn(Bank::spec().store(store.clone()))
        .await
        .unwrap();
    bank.total().await.unwrap();
    assert_eq!(store.load().await, Ok(None));
    bank.clear().await.unwrap();
    let empty = StoredState::of(&BTreeMap::<u8, u64>::new());
    assert_eq!(store.load().await, Ok(Some(empty)));
}

#[actor]
struct Club {
    #[autosaved]
    members: Vec<u8>,
    known: BTreeSet<u8>,
    log: Log,
    timer: Delayed,
}

#[actor]
impl Club {
    #[init]
    fn open(log: Log, #[autosaved] members: Vec<u8>, cx: &mut Context<Self>) -> Self {
        let timer = cx.me().poll().after(10 * SECOND);
        let known = members.iter().copied().collect();
        Self {
            members,
            known,
            log,
            timer,
        }
    }

    pub(crate) fn poll(&self, cx: &mut Context<Self>) {
        self.log.add("polls");
        cx.me().poll().after(10 * SECOND);
    }

    pub(crate) fn join(&mut self, member: u8, has_paid: bool) -> Refusal {
        if self.known.insert(member) {
            self.members.push(member);
        }
        has_paid.then_some(()).ok_or_else(String::new)
    }

    pub(crate) fn postpone(&mut self, has_paid: bool, cx: &mut Context<Self>) -> Refusal {
        self.timer.cancel();
        self.timer = cx.me().poll().after(10 * SECOND);
        self.join(9, has_paid)
    }

    pub(crate) fn members(&self) -> Vec<u8> {
        self.members.clone()
    }
}

#[tokio::test(start_paused = true)]
pub(super) async fn an_undo_renews_derived_fields_and_doubles_no_delayed_cast() {
    let (system, log) = (System::new("test"), Log::default());
    let spec = Club::spec(log.clone()).store(MemoryStore::default());
    let club = system.spawn(spec).await.unwrap();
    // The first undo comes before the cast of the `#[init]`, and the second after it.
    for member in [1, 2] {
        club.join(member, false).await.unwrap().unwrap_err();
        club.join(member, true).await.unwrap().unwrap();
        sleep(17 * SECOND).await;
    }
    assert_eq!(club.members().await, Ok(vec![1, 2]));
    assert_eq!(log.take(), ["polls"; 3]);
}

#[tokio::test(start_paused = true)]
async fn an_undo_leaves_one_timer_if_a_method_has_replaced_that_of_the_init() {
    for is_saved in [true, false] {
        let (system, log) = (System::new("test"), Log::default());
        let spec = Club::spec(log.clone()).store(MemoryStore::default());
        let club = system.spawn(spec).await.unwrap();
        assert_eq!(club.postpone(is_saved).await.unwrap().is_ok(), is_saved);
        club.join(1, false).await.unwrap().unwrap_err();
        sleep(17 * SECOND).await;
        assert_eq!(log.take(), ["polls"], "{is_saved}");
    }
}

#[actor]
struct Hand(Log);

#[actor]
impl Hand {
    #[stopped]
    fn stopped(&self) {
        self.0.add("a hand stops");
    }
}

#[actor]
struct Boss(#[autosaved] u8, Log, ActorRef<DynamicSupervisor<Hand>>);

#[actor]
impl Boss {
    pub(crate) async fn hire(&mut self, keeps: bool, cx: &mut Context<Self>) -> Refusal {
        let log = self.1.clone();
        let spec = Hand::spec_with(move || Hand(log.clone()));
        cx.spawn_child(spec.clone()).await.unwrap();
        self.2.start(spec.clone()).await.unwrap();
        cx.system().spawn(spec).await.unwrap();
        keeps.then_some(()).ok_or_else(String::new)
    }

    #[down]
    fn down(&self) {
        self.1.add("the boss hears of it");
    }
}

#[tokio::test(start_paused = true)]
pub(super) async fn an_undo_stops_the_children_of_its_turn() {
    let (system, log) = (System::new("test"), Log::default());
    let hands = system.spawn(DynamicSupervisor::spec()).await.unwrap();
    let own = (log.clone(), hands.clone());
    let spec = Boss::spec_with(move || Boss(0, own.0.clone(), own.1.clone()));
    let boss = system
        .spawn(spec.store(MemoryStore::default()))
        .await
        .unwrap();
    boss.hire(true).await.unwrap().unwrap();
    boss.hire(false).await.unwrap().unwrap_err();
    sleep(SECOND).await;
    assert_eq!(log.take(), ["a hand stops"; 3]);
    assert_eq!(hands.which_children().await.len(), 1);
}
