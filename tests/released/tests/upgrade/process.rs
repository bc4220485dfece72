//! Runs a node as a process of a program in `src/bin`, and follows its rounds.
//!
//! All such clusters have the same addresses, so a test must hold the lock `bank`.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use quorate_regions::Config;
use quorate_regions::cli;
use quorate_regions::config::ConfigBuilder;
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::common::PATIENCE;
use crate::leader::{ELECTIONS_MAX, leader};

pub(crate) const NODES: usize = 3;
/// The rounds of each node after each step. The last one sees the delayed effects of the step.
const ROUNDS: usize = 3;

/// Three regions of one node each.
pub(crate) const THREE_REGIONS: [&str; NODES] = ["r0", "r1", "r2"];
/// One region of three voters.
pub(crate) const ONE_REGION: [&str; NODES] = ["r0"; NODES];

/// Returns the paths of a program's builds with its release and with the present crates.
pub(crate) fn builds(program: &str) -> [String; 2] {
    let path = |folder| format!("{}/{program}", std::env::var(folder).expect(folder));
    ["RELEASED_PROGRAMS", "PRESENT_PROGRAMS"].map(path)
}

/// A node, across its processes.
pub(crate) struct Node {
    number: usize,
    file: PathBuf,
    process: Process,
}

impl Node {
    /// Starts the node with this number. `regions` has the region of each node.
    pub(crate) fn new(dir: &Path, regions: &[&str], number: usize, program: &str) -> Self {
        Self::with_config(dir, regions, number, program, |config| config)
    }

    /// As `new`, with further keys in the node's file.
    pub(crate) fn with_config(
        dir: &Path,
        regions: &[&str],
        number: usize,
        program: &str,
        configure: impl FnOnce(ConfigBuilder) -> ConfigBuilder,
    ) -> Self {
        let address = |node: usize| format!("127.77.4.{}:7400", node + 1);
        let mut config = Config::builder("bank")
            .node(regions[number], &format!("n{number}"))
            .set("node.listen", address(number))
            .set("node.data_dir", dir.join(format!("n{number}")))
            .set("timings.lease_max", "4s");
        for region in regions {
            let own = (0..regions.len()).filter(|it| regions[*it] == *region);
            let (names, addresses): (Vec<_>, Vec<_>) =
                own.map(|it| (format!("n{it}"), address(it))).unzip();
            let voters = u8::try_from(names.len()).expect("few voters");
            config = config.region(region, voters, addresses);
            config = config.set(&format!("regions.{region}.initial_voters"), names);
        }
        let (config, file) = (configure(config), dir.join(format!("n{number}.toml")));
        std::fs::write(&file, config.to_string()).expect("a file");
        let process = Process::start(program, &file, number, 0);
        Self {
            number,
            file,
            process,
        }
    }

    /// Starts the next process, which goes on after the last round of the one before.
    pub(crate) fn start(&mut self, program: &str) {
        let last = self.process.rounds.borrow().number;
        self.process = Process::start(program, &self.file, self.number, last);
    }

    /// Replaces the process by one of this program.
    pub(crate) async fn replace(&mut self, end: Signal, program: &str) {
        self.end(end).await;
        self.start(program);
    }

    /// Returns the output of `quorate status`.
    pub(crate) async fn status(&self) -> String {
        self.command("status").await
    }

    /// Returns the output of a command of the present release.
    pub(crate) async fn command(&self, command: &str) -> String {
        let start = ["quorate".into(), "--config".into(), (&self.file).into()];
        let line = start.into_iter().chain(command.split(' ').map(Into::into));
        let mut output = Vec::new();
        cli::run(line, &mut output, false).await;
        String::from_utf8_lossy(&output).into_owned()
    }

    /// Waits until `quorate nodes` shows this format for each node.
    pub(crate) async fn until_all_write(&self, format: u16) {
        let format = format.to_string();
        let is_written = async || {
            let table = self.command("nodes").await;
            let rows = table.lines().filter(|it| it.starts_with('r'));
            let formats = rows.filter_map(|it| it.split_whitespace().nth(3));
            formats.filter(|it| *it == format).count() == NODES
        };
        let changed = timeout(PATIENCE, async { while !is_written().await {} }).await;
        assert!(changed.is_ok(), "{}", self.command("nodes").await);
    }

    /// Returns whether the process has finished a round.
    pub(crate) fn has_worked(&self) -> bool {
        self.process.rounds.borrow().answers > 0
    }

    /// Waits until the log of the process has a line with this text.
    pub(crate) async fn logs(&mut self, text: &str) {
        let logged = self.process.log.wait_for(|it| it.contains(text));
        let is_logged = matches!(timeout(PATIENCE, logged).await, Ok(Ok(_)));
        assert!(is_logged, "n{} has not logged {text:?}", self.number);
    }

    /// Waits for further rounds in which so many nodes have taken part.
    pub(crate) async fn work(&mut self, answers: usize) {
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

    pub(crate) async fn end(&mut self, signal: Signal) {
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

/// Waits until each node has finished further rounds, in which all nodes have taken part.
pub(crate) async fn all_work([n0, n1, n2]: &mut [Node; NODES]) {
    tokio::join!(n0.work(NODES), n1.work(NODES), n2.work(NODES));
}

/// If one of the three voters of a region has another program than the two others, lets all work
/// while that one leads. Each commit then needs both programs.
pub(crate) async fn work_under_odd_leader(nodes: &mut [Node; NODES]) {
    let programs = nodes.each_ref().map(|it| it.process.program.clone());
    let is_odd = |program| programs.iter().filter(|it| *it == program).count() == 1;
    let Some(odd) = programs.iter().position(is_odd) else {
        return;
    };
    let file = nodes[odd].file.clone();
    for _ in 0..ELECTIONS_MAX {
        let first = leader(&file, None).await;
        if first != odd {
            let follower = NODES - odd - first;
            nodes[follower].end(Signal::KILL).await;
            nodes[odd].work(NODES - 1).await;
            nodes[first].end(Signal::KILL).await;
            nodes[follower].start(&programs[follower]);
            leader(&file, Some(first)).await;
            nodes[first].start(&programs[first]);
        }
        all_work(nodes).await;
        if first == odd && leader(&file, None).await == odd {
            return;
        }
    }
    panic!("n{odd} does not lead nodes of the other version");
}

/// One process of a node.
struct Process {
    program: String,
    child: Child,
    rounds: watch::Receiver<Round>,
    /// The standard error so far.
    log: watch::Receiver<String>,
}

/// The last round that a node has finished.
#[derive(Debug)]
struct Round {
    number: u64,
    /// The number of nodes that have taken part in the round.
    answers: usize,
}

impl Process {
    fn start(program: &str, file: &Path, node: usize, last_round: u64) -> Self {
        let mut command = Command::new(program);
        command.arg(file).arg(node.to_string());
        command.arg((last_round + 1).to_string());
        let child = command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = child.kill_on_drop(true).spawn().expect("the node starts");
        let mut errors = BufReader::new(child.stderr.take().expect("a pipe")).lines();
        let (sender, log) = watch::channel(String::new());
        tokio::spawn(async move {
            while let Ok(Some(line)) = errors.next_line().await {
                eprintln!("n{node}: {line}");
                sender.send_modify(|log| log.extend([&line, "\n"]));
            }
        });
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
        let program = program.to_owned();
        Self {
            program,
            child,
            rounds,
            log,
        }
    }
}
