//! `add-region`, `remove-region` and `set-scope`, with nodes in this process.

use std::fmt::Write as _;
use std::net::SocketAddr;
use std::path::PathBuf;

use quorate::prelude::*;
use quorate_regions::cli::Exit;
use quorate_regions::config::sections::DiscoveryConfig;
use quorate_regions::joining::JoinError;
use quorate_regions::{Cluster, Config};
use tempfile::TempDir;
use tests::ports::free_address;
use tests::test_process::TestProcess;
use tests::three_regions::until;
use tokio::task::JoinHandle;

use super::quorate;

static TILL: Name<Till> = Name::new("till");
static TILLS: Name<Till> = Name::new("tills");
const NAMES: [&str; 4] = ["mid", "east", "west", "north"];
const FILE_VAR: &str = "TEST_LOST_FILE";

/// Counts, and saves.
#[actor]
struct Till(#[autosaved] u64);

#[actor]
impl Till {
    pub fn add(&mut self, more: u64) -> u64 {
        self.0 += more;
        self.0
    }
}

/// Four regions of one node each.
struct Site {
    addresses: Vec<SocketAddr>,
    dir: TempDir,
    /// Further lines of each file.
    settings: &'static str,
}

impl Site {
    fn new(settings: &'static str) -> Self {
        Self {
            addresses: NAMES.map(|_| free_address()).into(),
            dir: tempfile::tempdir().expect("a directory"),
            settings,
        }
    }

    /// Writes the file of a node that knows these regions. Only the first regions may form.
    fn file(&self, own: &str, regions: &[&str], may_form: bool) -> PathBuf {
        let address = |name| self.addresses[NAMES.iter().position(|it| *it == name).unwrap()];
        let data = self.dir.path().join(own);
        let mut text = format!(
            "cluster = {{ name = 'test', form = {may_form} }}\n\
             node = {{ name = 'n0', region = '{own}', listen = '{}', data_dir = '{}' }}\n{}\n\
             [timings]\nlease = '2s'\nlease_max = '2s'\nstop_budget = '200ms'\n\
             heartbeat = '100ms'\nelection_min = '300ms'\nelection_max = '575ms'\n",
            address(own),
            data.display(),
            self.settings,
        );
        for region in regions {
            let _ = writeln!(
                text,
                "[regions.{region}]\nvoters = 1\ninitial_voters = ['n0']\n\
                 discovery = {{ method = 'fixed', nodes = ['{}'] }}",
                address(region)
            );
        }
        let file = data.with_extension(format!("{}.toml", regions.len()));
        std::fs::write(&file, text).expect("a file");
        file
    }

    fn start(
        &self,
        own: &str,
        regions: &[&str],
        may_form: bool,
    ) -> JoinHandle<Result<Cluster, JoinError>> {
        start(Config::load(self.file(own, regions, may_form)).expect("a good file"))
    }

    /// Starts a cluster of these regions.
    async fn cluster<const N: usize>(&self, regions: [&str; N]) -> [Cluster; N] {
        let mut nodes = Vec::new();
        for starting in regions.map(|it| self.start(it, &regions, true)) {
            nodes.push(joined(starting).await);
        }
        nodes.try_into().expect("one for each region")
    }

    /// Runs the command with a file that has all regions.
    async fn ask(&self, command: &str) -> (Exit, String) {
        let arguments: Vec<_> = command.split(' ').collect();
        quorate(&self.file("mid", &NAMES[..3], false), &arguments).await
    }

    /// Checks that the command is refused with these words.
    async fn is_refused(&self, command: &str, words: &str) {
        let (exit, text) = self.ask(command).await;
        assert!(exit == Exit::Problem && text.contains(words), "{text}");
    }

    async fn succeeds(&self, command: &str) -> String {
        let (exit, text) = self.ask(command).await;
        assert_eq!(exit, Exit::Well, "{text}");
        text
    }
}

/// Starts a node. Its last run may still hold its port and its directory for a moment.
fn start(config: Config) -> JoinHandle<Result<Cluster, JoinError>> {
    tokio::spawn(async move {
        loop {
            let builder = Cluster::builder(config.clone()).singleton(TILL, Till::spec());
            match builder.keyed(TILLS, |_| Till::spec()).join().await {
                Err(JoinError::DataDir(_) | JoinError::Listen(_)) => tokio::task::yield_now().await,
                joined => return joined,
            }
        }
    })
}

async fn joined(starting: JoinHandle<Result<Cluster, JoinError>>) -> Cluster {
    let joined = tokio::time::timeout(tests::PATIENCE, starting).await;
    joined
        .expect("in time")
        .expect("no panic")
        .expect("it joins")
}

/// Returns the counts of the singleton and of a key, after adding `more` exactly once.
async fn add(node: &Cluster, more: u64) -> [u64; 2] {
    let (mut counts, key) = ([0; 2], format!("{:?}", std::time::Instant::now()));
    for (count, till) in counts
        .iter_mut()
        .zip([node.singleton(TILL), node.keyed(TILLS).get("a")])
    {
        let adds = async || {
            let reply = till.add(more).once(key.clone()).await;
            reply.inspect_err(|it| println!("{it}")).ok()
        };
        *count = until("a saved count", adds).await;
    }
    counts
}

async fn homes(node: &Cluster) -> Vec<String> {
    let status = node.status().await.expect("it runs");
    let mut singletons = status.singletons.into_iter();
    let till = singletons.find(|it| it.resource.name.as_str() == "till");
    till.iter()
        .flat_map(|it| &it.home)
        .map(ToString::to_string)
        .collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn one_region_grows_to_three_and_then_is_not_needed_any_more() {
    let site = Site::new("");
    let [first] = site.cluster(["mid"]).await;
    assert_eq!(add(&first, 1).await, [1, 1]);
    let new = ["west", "east"].map(|it| site.start(it, &NAMES[..3], false));
    site.is_refused("add-region west", "or accept this with --two")
        .await;
    site.is_refused("add-region north", "the file has no [regions.north]")
        .await;

    let settles = until("a status with the progress", async || {
        let (_, status) = site.ask("status").await;
        (status.contains("settles: ") && status.contains(" s left")).then_some(())
    });
    let (text, ()) = tokio::join!(site.succeeds("add-region west east"), settles);
    let lines: Vec<_> = text.lines().collect();
    assert!(
        lines[0].starts_with("west votes (version 2). With two regions"),
        "{text}"
    );
    assert!(
        lines[1].starts_with("east votes (version 3). The cluster survives"),
        "{text}"
    );
    let [west, east] = new;
    let (west, east) = (joined(west).await, joined(east).await);
    for node in [&first, &east] {
        let is_last = async || (homes(node).await == ["mid", "west", "east"]).then_some(());
        until("the added regions last in the default home", is_last).await;
    }

    // The first node comes back with its old file, and still finds the others.
    drop(first);
    assert_eq!(add(&west, 1).await, [2, 2]);
    let first = joined(site.start("mid", &["mid"], true)).await;
    assert_eq!(add(&first, 1).await, [3, 3]);

    site.is_refused("remove-region mid", "--two").await;
    site.is_refused("remove-region mid east west", "no region left")
        .await;
    site.is_refused("remove-region mid esat", "esat is not in the file")
        .await;
    let ends = [first, east].map(|it| tokio::spawn(it.run()));
    let text = site.succeeds("remove-region mid east").await;
    assert!(text.contains("east votes no more (version 5)"), "{text}");
    for end in ends {
        let left = tokio::time::timeout(tests::PATIENCE, end).await;
        left.expect("it ends")
            .expect("no panic")
            .expect("it leaves");
    }
    assert_eq!(add(&west, 1).await, [4, 4]);
    // Nobody is left to tell it.
    drop(west);
    let again = site.start("east", &NAMES[..3], false).await;
    assert!(
        matches!(again, Ok(Err(JoinError::Removed(..)))),
        "{again:?}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn a_region_that_was_away_during_a_renaming_learns_of_it_and_votes_again() {
    let site = Site::new("singletons.till.home = ['mid', 'east']");
    let [mid, east, west] = site.cluster(["mid", "east", "west"]).await;
    assert_eq!(add(&mid, 1).await, [1, 1]);
    drop(west);
    let north = site.start("north", &NAMES, false);
    let file = site.file("mid", &NAMES, false);
    let (exit, text) = quorate(&file, &["add-region", "north"]).await;
    assert_eq!(exit, Exit::Well, "{text}");
    let advice = "till still runs in mid, east only; add north to its `home`";
    assert!(text.contains(advice), "{text}");
    let north = joined(north).await;

    // Its file lacks the new region.
    let west = joined(site.start("west", &NAMES[..3], false)).await;
    let ends = tokio::spawn(mid.run());
    site.succeeds("remove-region mid").await;
    drop((ends.await, north));
    assert_eq!(add(&west, 1).await, [2, 2]);
    drop(east);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn regional_singletons_end_with_their_region_only_if_the_operator_says_so() {
    let site = Site::new("singletons.till.scope = 'region'");
    let [mid, east, _west] = site.cluster(["mid", "east", "west"]).await;
    assert_eq!(add(&east, 1).await, [1, 1]);
    let refusal = "would be lost: till. Give a global singleton another `home`";
    site.is_refused("remove-region east --two", refusal).await;
    assert_eq!(add(&east, 1).await, [2, 2]);
    site.succeeds("remove-region east --two --end-regional")
        .await;
    assert!(!east.is_ready());
    assert_eq!(add(&mid, 1).await, [1, 3]);
}

/// Runs `remove-region --lost` in a process whose input the test chooses.
#[test]
fn types_that_east_is_lost() {
    let Ok(file) = std::env::var(FILE_VAR) else {
        return;
    };
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let (_, text) = runtime.block_on(quorate(file.as_ref(), &["remove-region", "east", "--lost"]));
    println!("\nanswer: {}", text.replace('\n', " "));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn one_of_two_regions_goes_on_alone_when_the_operator_confirms_the_loss_of_the_other() {
    let site = Site::new("");
    let [mid] = site.cluster(["mid"]).await;
    let east = site.start("east", &NAMES[..2], false);
    site.succeeds("add-region east --two").await;
    let east = joined(east).await;
    assert_eq!(add(&east, 1).await, [1, 1]);
    let file = site.file("mid", &NAMES[..2], false).display().to_string();
    let types = async |name: &str| {
        let launcher = ["sh", "-c", &format!("echo {name} | \"$0\" \"$@\"")];
        let variables = [(FILE_VAR, &*file)];
        let mut command = TestProcess::start_by(&launcher, types_that_east_is_lost, &variables);
        let answer = async || Some(command.next_line().await).filter(|it| it.starts_with("answer"));
        until("the command's answer", answer).await
    };
    assert!(
        types("east")
            .await
            .contains("east answers, so it is not lost")
    );
    drop(east);
    assert!(types("mid").await.contains("was not confirmed"));
    let text = types("east").await;
    assert!(text.contains("east votes no more (version 3)"), "{text}");
    assert_eq!(add(&mid, 1).await, [2, 2]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
#[cfg_attr(
    quorate_portable,
    ignore = "a region refuses set-scope while it recovers"
)]
async fn a_name_gets_another_scope_when_it_has_no_holder() {
    let mut site = Site::new("");
    let [node] = site.cluster(["mid"]).await;
    assert_eq!(add(&node, 1).await, [1, 1]);
    site.is_refused("set-scope till region", "till has a holder")
        .await;
    site.is_refused("set-scope tilll region", "no region knows the name")
        .await;
    node.leave().await.expect("it leaves");

    site.settings = "singletons = { till.scope = 'region', tills.scope = 'region' }";
    let [node] = site.cluster(["mid"]).await;
    let has_address = async || node.members().await.pop()?.address;
    until("an address at which the command can ask", has_address).await;
    for name in ["till", "tills"] {
        let text = site.succeeds(&format!("set-scope {name} region")).await;
        assert!(text.starts_with(&format!("{name} is regional.")), "{text}");
    }
    assert_eq!(add(&node, 5).await, [5, 5]);
    assert_eq!(
        site.succeeds("set-scope till region").await,
        "till is regional already\n"
    );
}

/// The first two steps of growing a cluster, in `docs/operate/regions.md`.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn one_node_moves_to_another_address_gets_two_more_voters_and_then_is_not_needed() {
    let site = Site::new("");
    let [first] = site.cluster(["mid"]).await;
    assert_eq!(add(&first, 1).await, [1, 1]);
    first.leave().await.expect("it leaves");

    let (alone, addresses) = (site.file("mid", &["mid"], true), &site.addresses[1..]);
    let starting = [0, 1, 2].map(|node| {
        let mut config = Config::load(&alone).expect("a good file");
        let own = config.regions.get_mut("mid").expect("it is there");
        let nodes = addresses.iter().map(|it| (*it).into()).collect();
        (own.voters, own.initial_voters) = (3, None);
        own.discovery = vec![DiscoveryConfig::Fixed { nodes }];
        (config.node.listen, config.node.advertise) = (addresses[node], addresses[node].into());
        if node > 0 {
            config.node.name = format!("n{node}").parse().expect("a name");
            config.node.data_dir = site.dir.path().join(node.to_string());
        }
        start(config)
    });
    let [first, second, third] = starting;
    let (first, second, _third) = (
        joined(first).await,
        joined(second).await,
        joined(third).await,
    );
    let has_spare =
        async || (second.status().await?.regions[0].losses_survived() == 1).then_some(());
    until("three voters", has_spare).await;
    drop(first);
    assert_eq!(add(&second, 1).await, [2, 2]);
}
