//! Planned moves of actors that call each other, are slow, or never end.

mod blocked;
mod circles;
mod failing_target;

use std::sync::{Arc, Mutex, mpsc};

use quorate::CallError;
use quorate::lifecycle::Shutdown;
use quorate_regions::config::ConfigBuilder;
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use tests::PATIENCE;
use tests::three_regions::until;
use tokio::sync::watch;

static ACCOUNTS: Name<Account> = Name::new("accounts");
static JOBS: Name<ClusterSupervisor<Account, ()>> = Name::new("jobs");
static BANK: Name<Account> = Name::new("bank");

/// The events of a test, which its actors note and wait for.
#[derive(Clone, Default)]
struct Events {
    seen: watch::Sender<Vec<String>>,
    /// Blocks a thread until the test drops the sender.
    blocker: Arc<Mutex<Option<mpsc::Receiver<()>>>>,
}

impl Events {
    fn note(&self, event: impl Into<String>) {
        self.seen.send_modify(|seen| seen.push(event.into()));
    }

    async fn until(&self, event: &str) {
        let mut seen = self.seen.subscribe();
        within(event, seen.wait_for(|it| it.iter().any(|it| it == event)))
            .await
            .expect("a sender");
    }

    /// Lets the next [`Account::block`] block until the result is dropped.
    fn blocker(&self) -> mpsc::Sender<()> {
        let (release, blocker) = mpsc::channel();
        *self.blocker.lock().expect("no panic") = Some(blocker);
        release
    }
}

/// A keyed actor, a child or a singleton. It may take as long as a test to stop.
#[actor(shutdown = "2m", restart = transient, inline_calls = off)]
struct Account {
    key: String,
    node: String,
    events: Events,
    #[autosaved]
    cents: u64,
    /// The key that the `#[stopped]` hook calls.
    heir: Option<String>,
}

#[actor]
impl Account {
    #[init]
    fn open(key: String, node: String, events: Events, #[autosaved] cents: u64) -> Self {
        events.note(format!("{key} starts"));
        let heir = None;
        Self {
            key,
            node,
            events,
            cents,
            heir,
        }
    }

    /// Returns its node and its epoch.
    pub fn place(&self, cx: &mut Context<Self>) -> (String, Option<u64>) {
        (self.node.clone(), cx.epoch())
    }

    pub fn credit(&mut self) -> u64 {
        self.cents += 1;
        self.cents
    }

    /// Credits a keyed account.
    pub async fn pay(&self, to: String, cx: &mut Context<Self>) -> u64 {
        credit(&cx.keyed(ACCOUNTS).get(&to)).await
    }

    /// Waits for the event `go`, and then uses the keyed account `to` in every way.
    pub async fn pay_later(&self, to: String, cx: &mut Context<Self>) -> Option<u64> {
        self.wait().await;
        let accounts = cx.keyed(ACCOUNTS);
        credit(&accounts.get(&to)).await;
        let bank = cx.singleton(BANK);
        let paid = bank.pay(to.clone()).timeout(PATIENCE).await;
        paid.expect("the singleton pays");
        let mut keys = accounts.keys_with_prefix(&to);
        assert_eq!(keys.next().await, Ok(Some(to.clone())));
        let saved = accounts.saved::<u64>(&to).await.expect("it is read");
        accounts.forget(&to).await.expect("it is forgotten");
        saved
    }

    /// Waits for the event `go`, and then credits a child.
    pub async fn pay_child_later(&self, to: String, cx: &mut Context<Self>) -> u64 {
        self.wait().await;
        credit(&cx.supervisor(JOBS).get(&to)).await
    }

    /// Takes longer than a shard waits before it serves the actors that stop.
    pub async fn work(&self) {
        self.events.note(format!("{} works", self.key));
        tokio::time::sleep(Duration::from_millis(1_200)).await;
    }

    /// Calls [`work`](Self::work) of another account.
    pub async fn employ(&self, worker: ActorRef<Account>) -> Result<(), String> {
        let worked = worker.work().timeout(PATIENCE).await;
        worked.map_err(|error| error.to_string())
    }

    /// Waits for the event `go`.
    pub async fn wait(&self) {
        self.events.note(format!("{} waits", self.key));
        self.events.until("go").await;
    }

    /// Does not yield until the test drops its [`Events::blocker`].
    pub fn block(&mut self) {
        let blocker = self.events.blocker.lock().expect("no panic").take();
        self.events.note(format!("{} blocks", self.key));
        tokio::task::block_in_place(|| blocker.expect("a blocker").recv().ok());
    }

    /// Makes this account and `heir` call each other whenever they stop.
    pub fn bequeath(&mut self, heir: String) {
        self.heir = Some(heir);
    }

    #[stopped]
    async fn stopped(&self, cx: &mut Context<Self>) {
        self.events.note(format!("{} stops", self.key));
        if let Some(heir) = &self.heir {
            let heir = cx.keyed(ACCOUNTS).get(heir);
            let called = heir.bequeath(self.key.clone()).timeout(PATIENCE).await;
            self.events.note(match called {
                Ok(()) => "a hook was answered".to_owned(),
                Err(CallError::Exited(why)) if why.to_string().contains("a circle of calls") => {
                    "a hook was refused".to_owned()
                }
                Err(error) => error.to_string(),
            });
        }
    }
}

async fn credit(account: &ActorRef<Account>) -> u64 {
    let credited = account.credit().timeout(PATIENCE).await;
    credited.expect("the account answers")
}

async fn place(account: &ActorRef<Account>) -> (String, Option<u64>) {
    let place = account.place().timeout(PATIENCE).await;
    place.expect("the account answers")
}

async fn within<T>(what: &str, work: impl IntoFuture<Output = T>) -> T {
    let done = tokio::time::timeout(PATIENCE, work).await;
    done.unwrap_or_else(|_| panic!("not within {PATIENCE:?}: {what}"))
}

/// Returns keys that are all in one shard. The function that divides keys never changes.
fn neighbours<const N: usize>() -> [String; N] {
    let shard_of = |key: &str| {
        let add = |hash: u64, byte| (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        let hash = key.bytes().fold(0xcbf2_9ce4_8422_2325, add);
        let hash = (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
        let hash = (hash ^ (hash >> 33)).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
        (hash ^ (hash >> 33)) % 64
    };
    let keys = (0..10_000).map(|it| format!("k{it:04}"));
    let mut keys = keys.filter(|it| shard_of(it) == 0);
    std::array::from_fn(|_| keys.next().expect("enough keys"))
}

/// Gives leases a term that outlasts the pauses of a busy machine.
fn long_leases(config: ConfigBuilder) -> ConfigBuilder {
    config.set("timings.lease", "6s")
}

/// Returns a program with all three kinds of accounts. The first of the [`neighbours`] has the
/// policy `first`.
fn program(
    events: &Events,
    first: Shutdown,
) -> impl Fn(ClusterBuilder) -> ClusterBuilder + Clone + use<> {
    let (events, [first_key]) = (events.clone(), neighbours());
    move |node| {
        let (name, events) = (node.config().node.name.to_string(), events.clone());
        let first_key = first_key.clone();
        let spec = move |key: &str| {
            let spec = Account::spec(key.to_owned(), name.clone(), events.clone());
            if key.ends_with(&first_key) {
                spec.shutdown(first)
            } else {
                spec
            }
        };
        node.singleton(BANK, spec("bank"))
            .keyed(ACCOUNTS, spec.clone())
            .supervisor(JOBS, move |id, ()| spec(&format!("child {id}")))
    }
}

/// A region whose node `n0` runs all accounts, until [`Self::drain`] moves them to `n1`.
struct TwoNodes {
    cluster: TestCluster,
    events: Events,
    first: Shutdown,
}

impl TwoNodes {
    async fn start(first: Shutdown) -> Self {
        let events = Events::default();
        let host = program(&events, first);
        let program = move |node: ClusterBuilder| match node.config().node.name.as_str() {
            "n0" => host(node),
            _ => node,
        };
        let cluster = TestCluster::start_with(&[("east", 2)], long_leases, program).await;
        let cluster = cluster.expect("it starts");
        cluster.node("east", 1).leave().await.expect("it leaves");
        cluster.settle().await.expect("it settles");
        Self {
            cluster,
            events,
            first,
        }
    }

    fn account(&self, key: &str) -> ActorRef<Account> {
        self.cluster.node("east", 0).keyed(ACCOUNTS).get(key)
    }

    async fn child(&self, id: &str) -> ActorRef<Account> {
        let jobs = self.cluster.node("east", 0).supervisor(JOBS);
        jobs.start(id, ()).await.expect("it starts")
    }

    /// Lets `n1` join, which begins to spread the shards, and drains `n0`.
    async fn drain(&self) {
        let joined = self.cluster.node("east", 1);
        let joined = joined.restart_with(program(&self.events, self.first)).await;
        joined.expect("it joins");
        let host = self.cluster.node("east", 0).cluster();
        until("both nodes", async || {
            let members = host.members().await;
            (members.iter().filter(|it| it.address.is_some()).count() == 2).then_some(())
        })
        .await;
        within("the drain", host.drain()).await;
    }
}
