//! Durable sends among keyed actors, children and singletons (D1 to D9).

mod account;
mod commands;
mod ended_children;
mod flow;
mod receivers;
mod senders;

use quorate_regions::cli::{self, Exit};
use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestNode};
use tests::PATIENCE;
use tests::scripted_store::ScriptedStore;
use tests::three_regions::{ONE_NODE_EACH, REGIONS, until};

use self::account::{Account, Ending, Probe};

static ACCOUNTS: Name<Account> = Name::new("accounts");
static BANK: Name<Account> = Name::new("bank");
static JOBS: Name<ClusterSupervisor<Account, ()>> = Name::new("jobs");

const HOUR: Duration = Duration::from_hours(1);

/// A cluster of accounts.
struct World {
    cluster: TestCluster,
    probe: Probe,
}

/// Registers the accounts. Some keys have a spec of their own.
fn program(probe: &Probe) -> impl Fn(ClusterBuilder) -> ClusterBuilder + use<> {
    let memory = quorate::durable::MemoryStore::default();
    let (probe, store) = (probe.clone(), ScriptedStore::with_rows(memory));
    let spec = move |key: &str| {
        let spec = Account::spec(probe.clone());
        match key {
            "idle" => spec.stop_after_idle(Duration::from_millis(500)),
            "brief" => spec.forget_after(HOUR),
            "narrow" => spec.mailbox(1),
            "own" => spec.store(store.clone()),
            "temporary" => spec.restart(Restart::Temporary),
            _ => spec.restart(Restart::Transient),
        }
    };
    move |node| {
        let child = spec.clone();
        node.keyed(ACCOUNTS, spec.clone())
            .singleton(BANK, spec(""))
            .supervisor(JOBS, move |id, ()| child(id))
    }
}

impl World {
    /// Starts three regions, with round trips of 60, 90 and 150 ms.
    async fn apart() -> Self {
        let ([a, b, c], millis) = (REGIONS, Duration::from_millis);
        Self::start(
            &ONE_NODE_EACH,
            &[(a, b, millis(60)), (a, c, millis(90)), (b, c, millis(150))],
        )
        .await
    }

    /// Starts one node, whose minutes are cheaper to simulate.
    async fn alone() -> Self {
        Self::start(&[("east", 1)], &[]).await
    }

    async fn start(regions: &[(&str, usize)], round_trips: &[(&str, &str, Duration)]) -> Self {
        let probe = Probe::default();
        let cluster = TestCluster::start_apart(regions, round_trips, |it| it, program(&probe))
            .await
            .unwrap();
        cluster.settle().await.unwrap();
        Self { cluster, probe }
    }

    fn node(&self) -> &TestNode {
        self.cluster.node("east", 0)
    }

    fn get(&self, key: &str) -> ActorRef<Account> {
        self.node().keyed(ACCOUNTS).get(key)
    }

    async fn child(&self, id: &str) -> ActorRef<Account> {
        self.node()
            .supervisor(JOBS)
            .start_or_get(id, ())
            .await
            .unwrap()
    }

    async fn saved(&self, key: &str) -> Option<Vec<u32>> {
        self.node().keyed(ACCOUNTS).saved(key).await.unwrap()
    }

    /// Kills all nodes, lets some time pass, and starts them again.
    async fn outage(&self, time: Duration) {
        for node in self.cluster.nodes() {
            node.kill().await;
        }
        self.cluster.pass(time).await;
        futures_util::future::try_join_all(self.cluster.nodes().map(TestNode::restart))
            .await
            .unwrap();
        self.cluster.settle().await.unwrap();
    }

    /// Runs the command `quorate`. Returns its output, as an error unless all is well.
    async fn run(&self, command: &str) -> Result<String, String> {
        let file = self.node().config_file().to_str().unwrap();
        let words = ["quorate", "--config", file]
            .into_iter()
            .chain(command.split(' '));
        let mut output = Vec::new();
        let exit = cli::run(words.map(std::ffi::OsString::from), &mut output, false).await;
        let output = String::from_utf8(output).unwrap();
        if exit == Exit::Well {
            Ok(output)
        } else {
            Err(output)
        }
    }

    async fn until_no_keys(&self, name: &str) {
        eventually("no keys", async || {
            self.run(&format!("keys {name}"))
                .await
                .ok()
                .filter(String::is_empty)
        })
        .await;
    }

    /// Returns the problem of an undelivered message that has these words.
    async fn problem(&self, words: &str) -> Option<String> {
        let problems = self.node().cluster().status().await.unwrap().problems();
        problems
            .into_iter()
            .find(|it| it.contains("`quorate messages` shows it") && it.contains(words))
    }

    async fn until_problem(&self, words: &'static str) -> String {
        eventually(words, async || self.problem(words).await).await
    }

    async fn until_no_problem(&self) {
        eventually("no problem", async || {
            self.problem("").await.is_none().then_some(())
        })
        .await;
    }
}

/// As `until`, with fewer attempts.
async fn eventually<T>(what: &'static str, mut attempt: impl AsyncFnMut() -> Option<T>) -> T {
    until(what, async || {
        tokio::time::sleep(Duration::from_millis(250)).await;
        attempt().await
    })
    .await
}

async fn pay(from: &ActorRef<Account>, to: &ActorRef<Account>, number: u32, ending: Ending) {
    assert_eq!(
        from.pay(to.clone(), number, ending).timeout(PATIENCE).await,
        Ok(Ok(()))
    );
}

/// Waits until an account has at least so many numbers, and returns them.
async fn received(account: &ActorRef<Account>, count: usize) -> Vec<u32> {
    eventually("the messages", async || {
        account.numbers().await.ok().filter(|it| it.len() >= count)
    })
    .await
}

fn sorted(mut numbers: Vec<u32>) -> Vec<u32> {
    numbers.sort_unstable();
    numbers
}
