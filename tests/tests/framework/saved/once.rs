//! Calls with a key: each has its effect once, and a repetition gets the first reply.

use std::time::SystemTime;

use quorate::durable::{MemoryStore, StateStore as _};
use quorate::prelude::*;
use quorate::remote::{ConnectOptions, ListenOptions, Listener};
use quorate::testing::Log;
use tests::scripted_store::ScriptedStore;
use tests::until;
use tokio::time::{Instant, advance};

const ACCOUNT: Name<Account> = Name::new("account");
const HOUR: Duration = Duration::from_hours(1);

#[actor]
struct Account(#[autosaved] u64);

#[actor(name = "once::Account")]
impl Account {
    pub fn pay(&mut self, cents: u64) -> Result<u64, SaveError> {
        self.0 += cents;
        assert_ne!(cents, 13, "an unlucky payment");
        Ok(self.0)
    }

    /// Makes a checkpoint, which saves the key before the reply.
    pub async fn pay_early(&mut self, cents: u64, cx: &mut Context<Self>) -> u64 {
        self.0 += cents;
        drop(cx.save(&self.0).await);
        self.0
    }

    pub async fn pay_later(&mut self, cents: u64, reply: ReplyPort<u64>, cx: &mut Context<Self>) {
        self.0 += cents;
        cx.save(&self.0).await.unwrap();
        tokio::spawn(async move {
            tokio::time::sleep(Duration::from_secs(1)).await;
            reply.send(cents);
        });
    }

    /// Leaves the payment and its reply to a later turn.
    pub fn pay_by_pipe(&self, cents: u64, reply: ReplyPort<u64>, cx: &mut Context<Self>) {
        cx.pipe_reply(async {}, reply, move |me, ()| me.pay_early(cents))
            .unwrap();
    }

    pub async fn close(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.0 = 0;
        cx.forget().await
    }

    /// Writes twice, and ends.
    pub async fn pay_last(&mut self, cents: u64, cx: &mut Context<Self>) -> Result<u64, SaveError> {
        self.0 += cents;
        cx.stop();
        cx.save(&self.0).await?;
        cx.cancel_reminder("none").stage();
        Ok(self.0)
    }

    #[stopped]
    async fn stopped(&mut self, cx: &mut Context<Self>) {
        drop(cx.save(&self.0).await);
    }

    pub fn balance(&mut self) -> u64 {
        self.0
    }

    pub fn statement(&mut self, bytes: u64) -> Vec<u8> {
        vec![0; bytes as usize]
    }
}

#[actor]
#[derive(Default)]
struct Bare;

#[actor]
impl Bare {
    pub fn ping(&mut self) {}
}

/// Returns a store whose saves take time, so that other calls arrive meanwhile.
fn slow_store() -> ScriptedStore {
    let mut store = ScriptedStore::default();
    store.delay = Duration::from_millis(1);
    store
}

async fn open(store: &ScriptedStore) -> ActorRef<Account> {
    let spec = Account::spec().store(store.clone());
    System::new("bank").spawn(spec).await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn a_key_serves_one_method_with_one_set_of_arguments() {
    let account = open(&slow_store()).await;
    account.pay(5).once("a").await.unwrap().unwrap();
    assert_eq!(account.pay(6).once("a").await, Err(CallError::KeyReused));
    assert_eq!(
        account.pay_early(5).once("a").await,
        Err(CallError::KeyReused)
    );
    assert_eq!(
        account.pay(1).once("k".repeat(257)).await,
        Err(CallError::KeyTooLong)
    );
    assert_eq!(account.pay(1).once("k".repeat(256)).await, Ok(Ok(6)));
    assert!(!CallError::KeyReused.may_have_been_handled());
}

#[tokio::test(start_paused = true)]
async fn a_reply_that_was_not_saved_is_given_once() {
    let account = open(&slow_store()).await;
    let handled = CallError::AlreadyHandled;
    assert_eq!(account.pay_later(2).once("later").await, Ok(2));
    assert_eq!(
        account.pay_later(2).once("later").await,
        Err(handled.clone())
    );
    for (key, is_kept) in [("first", true), ("second", false)] {
        let statement = || account.statement(200_000).once(key);
        assert_eq!(statement().await.unwrap().len(), 200_000);
        assert_eq!(statement().await.err(), (!is_kept).then(|| handled.clone()));
    }
    assert_eq!(account.balance().await, Ok(2));
}

#[tokio::test(start_paused = true)]
async fn a_key_is_not_saved_for_a_change_that_is_left_to_a_pipe() {
    let account = open(&slow_store()).await;
    for _ in 0..2 {
        let refusal = account.pay_by_pipe(2).once("a").await.unwrap_err();
        assert!(refusal.to_string().contains("pipe"), "{refusal}");
    }
    tokio::time::sleep(HOUR).await;
    assert_eq!(account.pay_by_pipe(3).await, Ok(3));
}

#[tokio::test(start_paused = true)]
async fn a_save_in_doubt_is_repeated_and_counts_once_whether_it_was_written_or_not() {
    for was_written in [false, true] {
        let store = slow_store();
        let account = open(&store).await;
        store.doubt_next(false);
        store.doubt_next(was_written);
        assert_eq!(account.pay(5).once("a").await, Ok(Ok(5)));
        store.doubt_next(false);
        store.doubt_next(was_written);
        let early = account.pay_early(2).once("b").await;
        assert_eq!(
            early.err(),
            was_written.then_some(CallError::AlreadyHandled)
        );
        assert_eq!(open(&store).await.balance().await, Ok(7));
    }
}

#[tokio::test(start_paused = true)]
async fn no_reply_leaves_before_its_write_and_a_panic_writes_nothing() {
    let store = slow_store();
    let account = open(&store).await;
    store.fail_next(SaveError::Full);
    assert_eq!(
        account.pay(5).once("a").await,
        Err(CallError::NotSaved(SaveError::Full))
    );
    let panicked = account.pay(13).once("b").await;
    assert!(
        matches!(panicked, Err(CallError::Exited(ExitReason::Panic { .. }))),
        "{panicked:?}"
    );
    assert_eq!(account.pay(5).once("a").await, Ok(Ok(5)));
    assert_eq!(account.pay(1).once("b").await, Ok(Ok(6)));

    store.fail_all(Some(SaveError::InDoubt));
    let error = account.pay(1).once("c").await.unwrap_err();
    assert!(error.may_have_been_handled(), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_hook_does_not_save_the_effect_of_a_request_without_its_key() {
    let store = slow_store();
    let account = open(&store).await;
    store.doubt_next(false);
    assert_eq!(account.pay_last(5).once("a").await, Ok(Ok(5)));
    assert_eq!(account.pay_last(5).once("a").await, Ok(Ok(5)));
}

#[tokio::test(start_paused = true)]
async fn a_key_holds_for_a_day_and_an_older_request_never_runs() {
    let account = open(&slow_store()).await;
    let pay = |age| {
        account
            .pay(5)
            .once("a")
            .first_attempt(SystemTime::now() - age)
    };
    assert_eq!(pay(Duration::ZERO).await, Ok(Ok(5)));
    account.close().await.unwrap().unwrap();
    advance(Duration::from_secs(24 * 3_600 - 1)).await;
    assert_eq!(pay(24 * HOUR).await, Ok(Ok(5)));
    advance(HOUR).await;
    assert_eq!(pay(25 * HOUR).await, Err(CallError::TooOld));
    assert_eq!(account.balance().await, Ok(0));
}

#[tokio::test(start_paused = true)]
async fn an_actor_refuses_new_keys_rather_than_drop_old_ones() {
    let account = open(&slow_store()).await;
    for key in 1..=1_000 {
        assert_eq!(account.pay(1).once(key.to_string()).await, Ok(Ok(key)));
    }
    assert_eq!(
        account.pay(1).once("more").await,
        Err(CallError::TooManyKeys)
    );
    assert_eq!(account.pay(1).once("1").await, Ok(Ok(1)));
    advance(25 * HOUR).await;
    assert_eq!(account.pay(1).once("more").await, Ok(Ok(1_001)));
}

#[tokio::test]
async fn an_actor_without_a_store_or_that_is_gone_handles_no_key() {
    let system = System::new("bare");
    let bare = system.spawn(Bare::spec()).await.unwrap();
    assert_eq!(bare.ping().once("a").await, Err(CallError::NoStore));
    system.terminate(&bare).await;
    assert_eq!(bare.ping().once("a").await, Err(CallError::Gone));
}

/// Stands for an actor whose method takes its process down: it never answers.
#[actor]
struct Fatal(Log<()>);

#[actor]
impl Fatal {
    #[init]
    fn new(attempts: Log<()>) -> Self {
        Self(attempts)
    }

    pub async fn run(&mut self) {
        self.0.add(());
        std::future::pending::<()>().await;
    }
}

#[tokio::test]
async fn a_call_that_loses_one_node_after_another_pauses() {
    const FATAL: Name<Fatal> = Name::new("fatal");
    let (near, attempts) = (System::new("near"), Log::default());
    let (redirector, fatal) = ActorRef::redirected();
    let mut second_loss = None;
    let nodes = async {
        for epoch in 1..=3 {
            let far = System::new("far");
            let spec = Fatal::spec(attempts.clone()).reminder_store(MemoryStore::default());
            far.spawn(spec.name(FATAL)).await.unwrap();
            let options = ListenOptions::cluster("c");
            let listener = Listener::bind_with(([127, 0, 0, 1], 0).into(), options);
            let listener = listener.await.unwrap();
            listener.serve("far", &far).unwrap();
            let peer = near.connect(listener.local_addr(), ConnectOptions::new("c", "far"));
            let peer = peer.await.unwrap();
            redirector.set(&peer.lookup(FATAL).await.unwrap(), epoch);
            until("an attempt", async || attempts.take().pop()).await;
            if epoch == 2 {
                second_loss = Some(Instant::now());
            }
            peer.close();
        }
    };
    tokio::select! {
        () = nodes => {}
        ended = fatal.run().once("a").timeout(tests::PATIENCE) => panic!("{ended:?}"),
    }
    assert!(second_loss.unwrap().elapsed() >= Duration::from_secs(2));
}

#[tokio::test]
async fn a_call_whose_node_is_lost_goes_on_at_the_next_location() {
    let (near, far, store) = (System::new("near"), System::new("far"), slow_store());
    let spec = Account::spec().store(store.clone()).name(ACCOUNT);
    far.spawn(spec).await.unwrap();
    let listener = Listener::bind_with(([127, 0, 0, 1], 0).into(), ListenOptions::cluster("c"));
    let listener = listener.await.unwrap();
    listener.serve("far", &far).unwrap();
    let peer = near.connect(listener.local_addr(), ConnectOptions::new("c", "far"));
    let peer = peer.await.unwrap();
    let (redirector, account) = ActorRef::redirected();
    redirector.set(&peer.lookup(ACCOUNT).await.unwrap(), 1);
    assert_eq!(
        account.pay(5).once("a").timeout(tests::PATIENCE).await,
        Ok(Ok(5))
    );

    let losing = async {
        while open(&store).await.balance().await != Ok(7) {
            tokio::task::yield_now().await;
        }
        peer.close();
        redirector.set(&open(&store).await, 2);
    };
    // The reply waits for a second, and so is lost.
    let paying = account.pay_later(2).once("b").timeout(tests::PATIENCE);
    let (paid, ()) = tokio::join!(paying, losing);
    assert!(
        matches!(paid, Err(CallError::AlreadyHandled) | Ok(2)),
        "{paid:?}"
    );
    assert_eq!(account.pay(5).once("a").await, Ok(Ok(5)));
    assert_eq!(account.balance().await, Ok(7));
}

#[tokio::test(start_paused = true)]
async fn a_ref_that_chooses_among_many_actors_takes_no_key() {
    let (account, (redirector, any)) = (open(&slow_store()).await, ActorRef::redirected());
    redirector.choose_among_many();
    redirector.set(&account, 0);
    let refusal = any.pay(5).once("a").await.unwrap_err();
    assert!(refusal.to_string().contains("keyed actors"), "{refusal}");
    assert!(!refusal.may_have_been_handled());
    assert_eq!(any.balance().await, Ok(0));
}

/// These bytes are stored for ever.
#[tokio::test]
async fn a_key_keeps_its_stored_form() {
    let store = slow_store();
    open(&store).await.pay(5).once("a").await.unwrap().unwrap();
    let mut stored = store.load().await.unwrap().unwrap().bytes;
    // The end of the key's day, in the request and in its signature.
    stored[43..51].fill(0xff);
    stored[105..113].fill(0xff);
    let state = "012a896d2e9734fcc518000000ff5173630300000075363400000000000500000000000000";
    let request = "010239000000ffffffffffffffffa7945793987a12ce0100000061926f6bb1d48f4ada18000000\
        000000000000000005000000000000000000000000000000";
    let signature = "04ac000000ffffffffffffffff926f6bb1d48f4ada0300000070617991000000";
    let text =
        b"arguments{cents:u64} result<u64,enum{InDoubt{},TooLarge{0:u64},Full{},Failed{0:string},\
        Refused{0:string},Incomplete{0:string},Blocked{0:string}}>";
    let expected = [state, request, signature, &tests::frames::hex(text)].concat();
    assert_eq!(tests::frames::hex(&stored), expected);
}
