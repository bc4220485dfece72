//! Upgrades clusters of the second release node by node, while all nodes call and cast. Each node
//! is a process of `released_bank`, which checks the answers that it gets.
//!
//! `.ci/upgrade` builds that program with the second release, and runs these tests.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use quorate_regions::Config;
use quorate_regions::config::ConfigBuilder;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::common::{PATIENCE, becomes};
use crate::{lock, quorate};

const NEW: &str = env!("CARGO_BIN_EXE_released_bank");
const NODES: usize = 3;
/// The rounds of each node after each step. The last one sees the reminders of the step come.
const ROUNDS: usize = 3;

#[tokio::test]
#[ignore = "needs a node of the second release: run .ci/upgrade"]
async fn regions_are_upgraded_one_after_another() {
    upgrade(["r0", "r1", "r2"]).await;
}

#[tokio::test]
#[ignore = "needs a node of the second release: run .ci/upgrade"]
async fn the_voters_of_one_region_are_upgraded_one_after_another() {
    upgrade(["r0"; NODES]).await;
}

/// Upgrades nodes in these regions, so that actors move in each direction between the releases.
async fn upgrade(regions: [&str; NODES]) {
    let _lock = lock("bank");
    let old = std::env::var("RELEASED_BANK").expect("RELEASED_BANK names the old program");
    let dir = tempfile::tempdir().expect("a directory");
    let mut nodes = [0, 1, 2].map(|number| Node::new(dir.path(), regions, number, &old));
    go_on(&mut nodes).await;

    // The first node leaves twice: the second time, a new node hands its actors to old ones. The
    // last old node crashes.
    let (leave, crash) = (Signal::TERM, Signal::KILL);
    for (number, end) in [(0, leave), (0, leave), (1, leave), (2, crash)] {
        nodes[number].end(end).await;
        if end == crash {
            // Waits for the fail-over, which a quick start would spare the other nodes.
            nodes[0].work(NODES - 1).await;
        }
        nodes[number].start(NEW);
        go_on(&mut nodes).await;
    }

    // Everything is on the disks, too.
    for node in &mut nodes {
        node.end(crash).await;
    }
    for node in &mut nodes {
        node.start(NEW);
    }
    go_on(&mut nodes).await;
    // The next cluster has the same addresses, so these processes must have ended.
    for node in &mut nodes {
        node.end(crash).await;
    }
}

/// Waits until each node has worked with all nodes, and the present command `quorate` finds them.
async fn go_on(nodes: &mut [Node; NODES]) {
    let [n0, n1, n2] = nodes;
    tokio::join!(n0.work(NODES), n1.work(NODES), n2.work(NODES));
    becomes(NODES, async || {
        let (_, status) = quorate(&n0.config, "status --json").await;
        let status: Value = serde_json::from_str(&status).ok()?;
        Some(status["members"].as_array()?.len())
    })
    .await;
}

/// A node, across its processes.
struct Node {
    number: usize,
    config: ConfigBuilder,
    file: PathBuf,
    process: Process,
}

impl Node {
    fn new(dir: &Path, regions: [&str; NODES], number: usize, program: &str) -> Self {
        let address = |node: usize| format!("127.77.4.{}:7400", node + 1);
        let mut config = Config::builder("bank")
            .node(regions[number], &format!("n{number}"))
            .set("node.listen", address(number))
            .set("node.data_dir", dir.join(format!("n{number}")))
            .set("timings.lease_max", "4s");
        for region in regions {
            let own = (0..NODES).filter(|it| regions[*it] == region);
            let (names, addresses): (Vec<_>, Vec<_>) =
                own.map(|it| (format!("n{it}"), address(it))).unzip();
            let voters = u8::try_from(names.len()).expect("few voters");
            config = config.region(region, voters, addresses);
            config = config.set(&format!("regions.{region}.initial_voters"), names);
        }
        let file = dir.join(format!("n{number}.toml"));
        std::fs::write(&file, config.to_string()).expect("a file");
        let process = Process::start(program, &file, number, 0);
        Self {
            number,
            config,
            file,
            process,
        }
    }

    /// Starts the next process, which goes on after the last round of the one before.
    fn start(&mut self, program: &str) {
        let last = self.process.rounds.borrow().number;
        self.process = Process::start(program, &self.file, self.number, last);
    }

    /// Waits for further rounds in which so many nodes have answered.
    async fn work(&mut self, answers: usize) {
        let rounds = &mut self.process.rounds;
        rounds.mark_unchanged();
        let worked = async {
            let mut left = ROUNDS;
            while left > 0 {
                let changed = rounds.changed().await;
                changed.expect("the node has found nothing wrong");
                left -= usize::from(rounds.borrow().answers == answers);
            }
        };
        let worked = timeout(PATIENCE, worked).await;
        worked.unwrap_or_else(|_| panic!("n{} is stuck at {:?}", self.number, *rounds.borrow()));
    }

    async fn end(&mut self, signal: Signal) {
        let child = &mut self.process.child;
        let ended = child.try_wait().expect("it can be waited for");
        assert_eq!(ended, None, "the node has found something wrong");
        let pid = child.id().and_then(|it| Pid::from_raw(it.cast_signed()));
        kill_process(pid.expect("the node runs"), signal).expect("a signal");
        let status = timeout(PATIENCE, child.wait()).await;
        let status = status.expect("it ends in time").expect("it is waited for");
        assert!(signal == Signal::KILL || status.success(), "{status}");
    }
}

/// One process of a node.
struct Process {
    child: Child,
    rounds: watch::Receiver<Round>,
}

/// The last round that a node has finished.
#[derive(Debug)]
struct Round {
    number: u64,
    /// The number of nodes that have got the casts and calls of the round.
    answers: usize,
}

impl Process {
    fn start(program: &str, file: &Path, node: usize, last_round: u64) -> Self {
        let mut command = Command::new(program);
        command.arg(file).arg(node.to_string());
        command.arg((last_round + 1).to_string());
        let child = command.stdout(Stdio::piped()).kill_on_drop(true).spawn();
        let mut child = child.expect("the node starts");
        let mut lines = BufReader::new(child.stdout.take().expect("a pipe")).lines();
        let (number, answers) = (last_round, 0);
        let (sender, rounds) = watch::channel(Round { number, answers });
        tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                let mut words = line.split_whitespace();
                let number = words.next().and_then(|it| it.parse().ok());
                let (number, answers) = (number.expect("a round"), words.count());
                sender.send_replace(Round { number, answers });
            }
        });
        Self { child, rounds }
    }
}
