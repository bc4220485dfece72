//! Reminders and starts that take their process down. Each node is a process, which is started
//! again when it dies, as a service manager does.

use std::time::Instant;

use quorate::prelude::*;
use quorate_regions::{Cluster, ClusterSupervisor, Config, guard};
use tests::PATIENCE;
use tests::ports::free_address;
use tests::test_process::{Signal, TestProcess, signal};
use tests::three_regions::until;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

const CONFIG_VAR: &str = "TEST_FATAL_CONFIG";
/// Names the work that is fatal.
const CASE_VAR: &str = "TEST_FATAL_CASE";
const REGIONS: [&str; 3] = ["east", "south", "west"];
/// The least time between two deaths with a pause between them. The first pause has 5 s, and that
/// of a reminder begins before the write that counts its attempt.
const PAUSE: Duration = Duration::from_secs(3);

static FOLDERS: Name<Folder> = Name::new("folders");
static JOBS: Name<ClusterSupervisor<Job, ()>> = Name::new("jobs");
static IMPORTER: Name<Importer> = Name::new("importer");

fn case() -> String {
    std::env::var(CASE_VAR).unwrap()
}

/// Ends the process as the kernel does when memory runs out.
fn die() -> ! {
    println!("dies");
    signal(std::process::id(), Signal::KILL);
    loop {
        std::thread::park();
    }
}

/// Has a reminder. That of the key "bad" is fatal, and that of any other key takes a while.
#[actor]
struct Folder(#[autosaved] bool);

#[actor]
impl Folder {
    #[init]
    fn open(#[autosaved] is_planned: bool, cx: &mut Context<Self>) -> Self {
        if is_planned && cx.key() == Some("bad") && case() == "init" {
            die();
        }
        Self(is_planned)
    }

    pub async fn plan(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.stop();
        let after = Duration::from_secs(1);
        self.0 = true;
        cx.remind("index", |me| me.index(), after).await
    }

    pub async fn index(&mut self, cx: &mut Context<Self>) {
        if cx.key() == Some("bad") {
            die();
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
        println!("indexed");
    }
}

/// A child. The start of the one with the id "bad" is fatal.
#[actor]
struct Job;

#[actor]
impl Job {
    #[init]
    fn new(cx: &mut Context<Self>) -> Self {
        if cx.key() == Some("bad") {
            die();
        }
        println!("job runs");
        Self
    }
}

/// A singleton whose first tick is fatal, once it has been spoiled.
#[actor]
struct Importer(#[autosaved] bool);

#[actor]
impl Importer {
    pub async fn spoil(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.stop();
        self.0 = true;
        cx.save(&self.0).await
    }

    #[tick(every = "10ms")]
    fn import(&mut self) {
        if self.0 {
            die();
        }
    }
}

/// Saves the work of this case, when all nodes have joined.
async fn plant(cluster: &Cluster, nodes: usize) {
    until("all members", async || {
        let members = cluster.status().await?.members;
        (members.iter().filter(|it| it.address.is_some()).count() == nodes).then_some(())
    })
    .await;
    let saved = |result| matches!(result, Ok(Ok(()))).then_some(());
    match &*case() {
        "reminder" | "init" => {
            for key in ["good", "bad"] {
                let folder = cluster.keyed(FOLDERS).get(key);
                until("a reminder", async || saved(folder.plan().await)).await;
            }
        }
        "child" => {
            for id in ["good", "bad"] {
                cluster.supervisor(JOBS).start(id, ()).await.unwrap();
            }
        }
        _ => {
            let importer = cluster.singleton(IMPORTER);
            until("a save", async || saved(importer.spoil().await)).await;
        }
    }
}

/// A node, when a test starts this program again. It prints its log and its problems.
#[test]
fn node_process() {
    let Ok(config) = std::env::var(CONFIG_VAR) else {
        return;
    };
    if case() == "guarded" {
        guard();
    }
    // Ends the line on which the test harness has named this test.
    println!();
    let log = tracing_subscriber::fmt().with_max_level(tracing::Level::WARN);
    log.with_ansi(false).init();
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let config = Config::parse(&config, "test.toml").unwrap();
        let plants = config.node.region.as_str() == REGIONS[0] && !config.node.data_dir.exists();
        let (nodes, builder) = (config.regions.len(), Cluster::builder(config));
        let builder = match &*case() {
            "reminder" | "init" => builder.keyed(FOLDERS, |_| Folder::spec()),
            "child" => builder.supervisor(JOBS, |_, ()| Job::spec()),
            _ => builder.singleton(IMPORTER, Importer::spec()),
        };
        let cluster = builder.join().await.unwrap();
        if plants {
            plant(&cluster, nodes).await;
        }
        loop {
            let problems = cluster.status().await.unwrap().problems();
            for problem in &problems {
                println!("problem: {problem}");
            }
            if case() == "leaves" && problems.iter().any(|it| it.contains("was starting")) {
                cluster.leave().await.unwrap();
                println!("has left");
                return std::future::pending().await;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    });
}

/// The nodes of a cluster, and their output.
struct Nodes {
    lines: mpsc::Receiver<(Instant, String)>,
    seen: Vec<(Instant, String)>,
    _managers: JoinSet<()>,
    _dir: tempfile::TempDir,
}

impl Nodes {
    fn start(regions: usize, case: &'static str) -> Self {
        let (dir, mut managers) = (tempfile::tempdir().unwrap(), JoinSet::new());
        let (sender, lines) = mpsc::channel(1_024);
        let nodes: Vec<_> = REGIONS[..regions]
            .iter()
            .map(|it| (it, free_address()))
            .collect();
        let sections = nodes.iter().map(|(region, at)| {
            format!("regions.{region} = {{ voters = 1, discovery = {{ method = 'fixed', nodes = ['{at}'] }} }}")
        });
        let sections = sections.collect::<Vec<_>>().join("\n");
        for (region, at) in nodes {
            let config = format!(
                "cluster.name = 'fatal'\n\
                 node = {{ name = 'n', region = '{region}', listen = '{at}', data_dir = '{}' }}\n\
                 formation.stable_margin = '200ms'\n\
                 timings.lease = '6s'\n{sections}",
                dir.path().join(region).display()
            );
            managers.spawn(manage(config, case, sender.clone()));
        }
        Self {
            lines,
            seen: Vec::new(),
            _managers: managers,
            _dir: dir,
        }
    }

    /// Waits until so many lines have all these parts. Returns the time of the last of those lines.
    async fn nth(&mut self, count: usize, parts: &[&str]) -> Instant {
        let deadline = tokio::time::Instant::now() + PATIENCE;
        loop {
            let seen = self.seen.iter();
            let mut found = seen.filter(|(_, line)| parts.iter().all(|it| line.contains(it)));
            if let Some((at, _)) = found.nth(count - 1) {
                return *at;
            }
            match tokio::time::timeout_at(deadline, self.lines.recv()).await {
                Ok(Some(line)) => self.seen.push(line),
                _ => panic!("no line number {count} with {parts:?} in {:#?}", self.seen),
            }
        }
    }

    /// Returns the time from one death to the next.
    async fn time_after_death(&mut self, count: usize) -> Duration {
        self.nth(count + 1, &["dies"]).await - self.nth(count, &["dies"]).await
    }
}

/// Runs a node and passes its output on. Starts the node again when it dies, unless it has a guard.
async fn manage(config: String, case: &str, lines: mpsc::Sender<(Instant, String)>) {
    let start = || TestProcess::start(node_process, &[(CONFIG_VAR, &config), (CASE_VAR, case)]);
    let mut node = start();
    loop {
        let line = node.next_line().await;
        let dies = line == "dies";
        drop(lines.send((Instant::now(), line)).await);
        if dies {
            node.ended().await;
            if case == "guarded" {
                return;
            }
            node = start();
        }
    }
}

#[tokio::test]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn a_fatal_reminder_pauses_on_all_nodes_and_its_neighbour_is_delivered() {
    let mut nodes = Nodes::start(3, "reminder");
    assert!(nodes.time_after_death(2).await > PAUSE);
    nodes.nth(1, &["never ended", "key=\"bad\"", "index"]).await;
    let problem = ["problem:", "\"bad\"", "may have taken a process down"];
    nodes.nth(1, &problem).await;
    nodes.nth(1, &["indexed"]).await;
}

#[tokio::test]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn a_key_whose_init_is_fatal_is_not_woken_before_its_pause() {
    let mut nodes = Nodes::start(1, "init");
    assert!(nodes.time_after_death(2).await > PAUSE);
    nodes.nth(1, &["never ended", "key=\"bad\""]).await;
}

#[tokio::test]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn a_child_with_a_fatal_start_pauses_and_is_named_while_its_neighbour_runs() {
    let mut nodes = Nodes::start(1, "child");
    assert!(nodes.time_after_death(1).await > PAUSE);
    let named = ["jobs (child \"bad\")", "deaths in a row: 2"];
    nodes.nth(1, &["WARN", named[0], named[1]]).await;
    nodes.nth(1, &["problem:", named[0], named[1]]).await;
    nodes.nth(3, &["job runs"]).await;
    assert!(!nodes.seen.iter().any(|it| it.1.contains("\"good\"")));
}

#[tokio::test]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn a_singleton_whose_first_tick_is_fatal_pauses_and_is_named() {
    let mut nodes = Nodes::start(1, "singleton");
    assert!(nodes.time_after_death(1).await > PAUSE);
    let problem = ["problem:", "importer was starting", "deaths in a row: 2"];
    nodes.nth(1, &problem).await;
}

#[tokio::test]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn a_node_can_leave_during_the_pause_of_its_singleton() {
    let mut nodes = Nodes::start(1, "leaves");
    nodes.nth(1, &["has left"]).await;
    assert_eq!(nodes.seen.iter().filter(|it| it.1 == "dies").count(), 1);
}

#[tokio::test]
#[cfg_attr(not(quorate_portable), ignore = "slow: .ci/run scenarios")]
async fn a_guard_does_not_pass_a_fatal_start_on_at_once() {
    let mut nodes = Nodes::start(3, "guarded");
    assert!(nodes.time_after_death(1).await > Duration::from_secs(1));
}
