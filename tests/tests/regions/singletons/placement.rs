//! Tests of a whole cluster in one process, with real sockets, disks and Raft groups.

use std::net::{SocketAddr, TcpListener};
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

use quorate::prelude::*;
use quorate::remote::LookupError;
use quorate_regions::{
    Client, ClientError, Cluster, Config, FindError, HandOffTarget, MemberStatus,
};
use rigs::dns::{DnsServer, Record};
use tests::PATIENCE;
use tests::test_process::run_alone;
use tokio::sync::Notify;

static COUNTER: Name<Counter> = Name::new("counter");

/// Counts its calls.
#[actor]
#[derive(Default)]
pub struct Counter {
    total: u64,
}

#[actor]
impl Counter {
    /// Adds one, and returns the total and the epoch of this instance.
    pub fn add(&mut self, cx: &mut Context<Self>) -> (u64, u64) {
        self.total += 1;
        (self.total, cx.epoch().unwrap_or(0))
    }

    /// Stops this instance.
    pub fn end(&mut self, cx: &mut Context<Self>) {
        cx.stop();
    }
}

const REGIONS: [&str; 3] = ["east", "west", "south"];

fn addresses() -> Vec<SocketAddr> {
    let held: Vec<_> = REGIONS
        .iter()
        .map(|_| TcpListener::bind("127.0.0.1:0").expect("a free port"))
        .collect();
    held.iter()
        .map(|listener| listener.local_addr().expect("a bound address"))
        .collect()
}

fn config(region: usize, addresses: &[SocketAddr], dir: &Path) -> Config {
    config_with(region, addresses, dir, "home = [\"east\", \"west\"]")
}

/// Returns a configuration with these lines in the section of the counter.
fn config_with(region: usize, addresses: &[SocketAddr], dir: &Path, counter: &str) -> Config {
    let own = REGIONS[region];
    let regions: Vec<_> = REGIONS
        .iter()
        .zip(addresses)
        .map(|(name, addr)| {
            format!(
                "[regions.{name}]\nvoters = 1\ndiscovery = {{ method = \"fixed\", nodes = [\"{addr}\"] }}\n"
            )
        })
        .collect();
    let text = format!(
        "[cluster]\nname = \"test\"\n[node]\nname = \"{own}-1\"\nregion = \"{own}\"\nlisten = \"{}\"\ndata_dir = \"{}\"\n\
         [formation]\nstable_margin = \"200ms\"\n[singletons.counter]\n{counter}\n{}",
        addresses[region],
        dir.join(own).display(),
        regions.concat(),
    );
    Config::parse(&text, "test.toml").expect("the configuration is good")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_singleton_starts_at_home_is_handed_off_and_survives_its_node() {
    let dir = tempfile::tempdir().expect("a directory");
    let addresses = addresses();
    let join = |region| {
        Cluster::builder(config(region, &addresses, dir.path()))
            .singleton(COUNTER, Counter::spec())
            .join()
    };
    let joined = tokio::try_join!(join(0), join(1), join(2));
    let (east, west, south) = joined.expect("all join");

    let counter = south.singleton(COUNTER);
    let (total, first) = counter
        .add()
        .timeout(PATIENCE)
        .await
        .expect("a node runs the singleton");
    assert_eq!(total, 1);
    assert_eq!(
        east.singleton(COUNTER)
            .add()
            .await
            .map(|(total, epoch)| (total, epoch == first)),
        Ok((2, true))
    );

    let moved = south
        .hand_off(
            "counter",
            HandOffTarget::Region("west".parse().expect("a name")),
        )
        .await
        .expect("west takes over");
    assert_eq!(moved.region.as_str(), "west");
    let (total, second) = counter.add().await.expect("it runs in west");
    assert_eq!((total, second), (1, moved.epoch.0));
    assert!(second > first);

    drop(west);
    let (total, third) = counter
        .add()
        .timeout(PATIENCE)
        .await
        .expect("east takes over");
    assert_eq!(total, 1);
    assert!(third > second);
    east.leave().await.expect("nothing is stuck");
    south.leave().await.expect("nothing is stuck");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_status_tells_a_singleton_that_starts_from_one_that_runs() {
    let dir = tempfile::tempdir().expect("a directory");
    let addresses = addresses();
    let (starting, may_start) = (Arc::new(Notify::new()), Arc::new(Notify::new()));
    let start = (Arc::clone(&starting), Arc::clone(&may_start));
    let slow = ChildSpec::new_async(move || {
        let (starting, may_start) = start.clone();
        async move {
            starting.notify_one();
            may_start.notified().await;
            Counter::default()
        }
    });
    let builder = |region| Cluster::builder(config(region, &addresses, dir.path()));
    let joined = tokio::try_join!(
        builder(0).singleton(COUNTER, slow).join(),
        builder(1).follow(COUNTER).join(),
        builder(2).follow(COUNTER).join()
    );
    let (east, _west, _south) = joined.expect("all join");
    let holder = || async {
        let status = east.status().await.expect("east lives");
        status.singletons[0].holder.clone()
    };

    starting.notified().await;
    let starts = holder().await.expect("east holds the lease");
    assert!(!starts.is_running, "{starts:?}");
    may_start.notify_one();
    let (_, epoch) = east.singleton(COUNTER).add().await.expect("it has started");
    // The actor may answer before the node has noted its start.
    let noted = async {
        loop {
            if let Some(holder) = holder().await.filter(|holder| holder.is_running) {
                return holder.epoch.0;
            }
            tokio::task::yield_now().await;
        }
    };
    let noted = tokio::time::timeout(PATIENCE, noted).await;
    assert_eq!(noted, Ok(epoch));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_name_with_two_scopes_runs_under_one_and_the_other_node_reports_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let addresses = addresses();
    let join = |region, counter: &'static str| {
        Cluster::builder(config_with(region, &addresses, dir.path(), counter))
            .singleton(COUNTER, Counter::spec())
            .join()
    };
    let everywhere = "home = [\"west\"]";
    let joined = tokio::try_join!(
        join(0, "scope = \"region\""),
        join(1, everywhere),
        join(2, everywhere)
    );
    let (east, west, _south) = joined.expect("all join");

    let since = Instant::now();
    loop {
        let statuses = [
            east.status().await.expect("east lives"),
            west.status().await.expect("west lives"),
        ];
        let [east, west] = statuses.map(|status| status.singletons[0].clone());
        let is_held = [&east, &west].map(|singleton| singleton.holder.is_some());
        let differs = [&east, &west].map(|singleton| !singleton.scope_conflicts.is_empty());
        assert!(is_held != [true; 2], "{east:?} {west:?}");
        if is_held.contains(&true) && is_held == [differs[1], differs[0]] {
            return;
        }
        assert!(since.elapsed() < PATIENCE, "{east:?} {west:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_regional_singleton_serves_its_own_region_and_runs_only_in_home_regions() {
    let dir = tempfile::tempdir().expect("a directory");
    let addresses = addresses();
    let builder = |region| {
        let counter = "scope = \"region\"\nhome = [\"east\", \"west\"]";
        Cluster::builder(config_with(region, &addresses, dir.path(), counter))
    };
    // East is a home region, but its node cannot run the singleton. South's node can, but south is
    // not a home region.
    let joined = tokio::try_join!(
        builder(0).follow(COUNTER).join(),
        builder(1)
            .singleton(COUNTER, Counter::spec().restart(Restart::Temporary))
            .join(),
        builder(2).singleton(COUNTER, Counter::spec()).join()
    );
    let (east, west, south) = joined.expect("all join");
    let counter = west.singleton(COUNTER);
    let call = || async { counter.add().timeout(PATIENCE).await };
    let (_, first) = call().await.expect("west has its own");
    let since = Instant::now();
    while west.status().await.expect("west lives").members.len() < REGIONS.len() {
        assert!(since.elapsed() < PATIENCE, "west does not see everyone");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }

    // West now knows all members. A node that starts a singleton reports its address to the members
    // that may call it, which must not include those of other regions here.
    counter.end().await.expect("it ends");
    let mut answer = call().await;
    while let Err(CallError::Exited(_)) = answer {
        // The call was in the mailbox when the instance stopped.
        answer = call().await;
    }
    let (_, second) = answer.expect("west starts a new instance");
    assert!(second > first);
    for elsewhere in [&east, &south] {
        let timeout = Duration::from_secs(2);
        let answer = elsewhere.singleton(COUNTER).add().timeout(timeout).await;
        assert_eq!(answer, Err(CallError::Timeout), "of {:?}", elsewhere.node());
    }
    assert_eq!(
        call().await,
        Ok((2, second)),
        "the calls from elsewhere did not reach it"
    );
}

/// Returns the members as soon as this node knows all three. It hears of the others soon after its
/// start.
async fn known_members(node: &Cluster) -> Vec<MemberStatus> {
    let members = async {
        loop {
            let members = node.members().await;
            let reachable = members.iter().filter(|member| member.address.is_some());
            if reachable.count() == 3 {
                return members;
            }
            tokio::task::yield_now().await;
        }
    };
    let members = tokio::time::timeout(PATIENCE, members).await;
    members.expect("three nodes are members")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_named_actor_of_any_node_is_found() {
    let dir = tempfile::tempdir().expect("a directory");
    let addresses = addresses();
    let join = |region| {
        Cluster::builder(config(region, &addresses, dir.path()))
            .follow(COUNTER)
            .join()
    };
    let joined = tokio::try_join!(join(0), join(1), join(2));
    let (east, west, _south) = joined.expect("all join");
    assert!(east.is_ready() && west.is_ready());
    let counter = west.system().spawn(Counter::spec().name(COUNTER)).await;
    counter
        .expect("the name is free")
        .add()
        .await
        .expect("it runs");

    let members = known_members(&east).await;
    assert_eq!(known_members(&west).await, members);
    let names: Vec<_> = members
        .iter()
        .map(|member| member.node.to_string())
        .collect();
    assert_eq!(names, ["east-1", "south-1", "west-1"]);

    for from in [&east, &west] {
        let counter = from.lookup(("west", "west-1"), COUNTER).await;
        let total = counter.expect("west has the actor").add().await;
        assert!(total.expect("it runs").0 > 1);
        let missing = from.lookup(("east", "east-1"), COUNTER).await;
        assert!(
            matches!(
                missing,
                Err(FindError::Lookup(LookupError::NotFound { .. }))
            ),
            "{missing:?}"
        );
    }
    let stranger = east.lookup(("west", "west-9"), COUNTER).await;
    assert!(matches!(stranger, Err(FindError::NoMember(node)) if node == "west/west-9"));
}

/// Keeps refs for others.
#[actor]
#[derive(Default)]
pub struct Board {
    counters: Vec<ActorRef<Counter>>,
}

#[actor]
impl Board {
    /// Adds a ref.
    pub fn pin(&mut self, counter: ActorRef<Counter>) {
        self.counters.push(counter);
    }

    /// Returns all refs.
    pub fn counters(&mut self) -> Vec<ActorRef<Counter>> {
        self.counters.clone()
    }
}

static BOARD: Name<Board> = Name::new("board");

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_ref_in_a_message_works_at_a_third_node_and_outside_of_the_cluster() {
    let dir = tempfile::tempdir().expect("a directory");
    let addresses = addresses();
    let join = |region| Cluster::builder(config(region, &addresses, dir.path())).join();
    let (east, west, south) = tokio::try_join!(join(0), join(1), join(2)).expect("all join");
    for node in [&east, &west, &south] {
        known_members(node).await;
    }

    let board = west.system().spawn(Board::spec().name(BOARD)).await;
    let counter = east.system().spawn(Counter::spec()).await;
    let (board, counter) = (board.expect("it starts"), counter.expect("it starts"));
    let from_east = east.lookup(("west", "west-1"), BOARD).await;
    let pinned = from_east.expect("it is there").pin(counter.clone()).await;
    pinned.expect("the ref is read");

    let from_south = south.lookup(("west", "west-1"), BOARD).await;
    let counters = from_south.expect("it is there").counters().await;
    let client = Client::connect(config(0, &addresses, dir.path())).await;
    let client = client.expect("three nodes answer");
    let from_client = client.lookup(("west", "west-1"), BOARD).await;
    let seen_outside = from_client.expect("it is there").counters().await;
    for (total, counters) in [
        (1, counters),
        (2, seen_outside),
        (3, board.counters().await),
        (4, Ok(vec![counter])),
    ] {
        let counters = counters.expect("the refs are read");
        assert_eq!(counters[0].add().await, Ok((total, 0)));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_program_outside_follows_a_singleton_and_finds_named_actors() {
    let dir = tempfile::tempdir().expect("a directory");
    let addresses = addresses();
    let join = |region| {
        let builder = Cluster::builder(config(region, &addresses, dir.path()));
        builder.singleton(COUNTER, Counter::spec()).join()
    };
    let joined = tokio::try_join!(join(0), join(1), join(2));
    let (east, west, south) = joined.expect("all join");

    let client = Client::connect(config(0, &addresses, dir.path())).await;
    let client = client.expect("three nodes answer");
    let counter = client.singleton(COUNTER);
    let (total, first) = counter.add().timeout(PATIENCE).await.expect("it runs");
    assert_eq!(total, 1);
    let moved = east.hand_off(
        "counter",
        HandOffTarget::Region("west".parse().expect("a name")),
    );
    moved.await.expect("west takes over");
    let (total, second) = counter
        .add()
        .timeout(PATIENCE)
        .await
        .expect("it runs again");
    assert!(
        total == 1 && second > first,
        "a new instance: {total}, {second}"
    );
    assert_eq!(client.members().await.len(), 3);
    let found = client.lookup(("west", "west-1"), COUNTER).await;
    assert_eq!(
        found
            .expect("it runs there")
            .add()
            .await
            .map(|(total, _)| total),
        Ok(2)
    );

    for node in [west, south, east] {
        node.leave().await.expect("the node leaves");
    }
    let nobody = Client::connect(config(0, &addresses, dir.path())).await;
    assert!(matches!(nobody, Err(ClientError::NoNode(_))), "{nobody:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_runs_until_a_signal_arrives_and_then_leaves() {
    if run_alone(a_node_runs_until_a_signal_arrives_and_then_leaves) {
        return;
    }
    let dir = tempfile::tempdir().expect("a directory");
    let text = format!(
        "cluster.name = 'alone'\n\
         node = {{ name = 'a', region = 'east', listen = '{addr}', data_dir = '{}' }}\n\
         formation.stable_margin = '200ms'\n\
         regions.east = {{ voters = 1, discovery = {{ method = 'fixed', nodes = ['{addr}'] }} }}",
        dir.path().display(),
        addr = addresses()[0]
    );
    let config = Config::parse(&text, "test.toml").expect("a valid configuration");
    let join = || Cluster::builder(config.clone()).join();
    let cluster = join().await.expect("it joins");

    // The first poll of `run` installs the handlers of the signals.
    let own_process = std::process::id().to_string();
    let terminate = async {
        let kill = std::process::Command::new("kill")
            .args(["-TERM", &own_process])
            .status();
        assert!(kill.expect("`kill` exists").success());
    };
    let (left, ()) = tokio::join!(cluster.run(), terminate);
    left.expect("nothing is stuck");

    // Its address and its data directory are free again.
    let again = join().await.expect("it joins again");
    again.leave().await.expect("nothing is stuck");
}

/// The first address of the node's name leads nowhere, and the node does not advertise that name.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_name_has_an_old_address_too_joins() {
    let dir = tempfile::tempdir().expect("a directory");
    let port = TcpListener::bind("127.0.0.2:0").and_then(|held| held.local_addr());
    let port = port.expect("a free port").port();
    let dns = DnsServer::start().await.expect("a free port");
    let records = [
        Record::srv("_shop._tcp.east.test", 1, "a.east.test", port),
        Record::a("a.east.test", 1, [127, 0, 0, 1]),
        Record::a("a.east.test", 1, [127, 0, 0, 2]),
    ];
    dns.set_zone("east.test", records).await;
    let text = format!(
        "cluster.name = 'alone'\n\
         node = {{ name = 'a', region = 'east', listen = '127.0.0.2:{port}', data_dir = '{}' }}\n\
         formation.stable_margin = '200ms'\n\
         regions.east = {{ voters = 1, discovery = \
         {{ method = 'dns-srv', name = '_shop._tcp.east.test', resolvers = ['{}'] }} }}",
        dir.path().display(),
        dns.addr()
    );
    let config = Config::parse(&text, "test.toml").expect("a valid configuration");
    let joined = tokio::time::timeout(PATIENCE, Cluster::builder(config).join());
    let cluster = joined.await.expect("not in time").expect("it joins");
    cluster.leave().await.expect("nothing is stuck");
}
