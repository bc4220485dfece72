//! Upgrades clusters of version 0.1 node by node, while all nodes call. Each node is a process.
//!
//! `.ci/upgrade` builds the node with that version and with the present crates, and runs the tests.

#[allow(dead_code, reason = "these tests need only the time limit")]
mod common;
#[path = "common/leader.rs"]
mod leader;

use std::fmt::Write as _;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use quorate_regions::cli::{self, Exit};
use rustix::process::{Pid, Signal, kill_process};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::{Child, Command};
use tokio::sync::watch;

use crate::common::PATIENCE;
use crate::leader::{ELECTIONS_MAX, leader};

#[tokio::test]
#[ignore = "needs a node of 0.1.0: .ci/run upgrade"]
async fn stored_regions_are_upgraded_one_after_another() {
    for folder in ["three_regions_left", "three_regions_killed"] {
        upgrade(Some(folder), &[0, 1, 2]).await;
    }
}

#[tokio::test]
#[ignore = "needs a node of 0.1.0: .ci/run upgrade"]
async fn the_voters_of_one_region_are_upgraded_one_after_another() {
    upgrade(None, &[0, 0, 0]).await;
}

/// Upgrades nodes in these regions. Without a folder, the old nodes store the actors first.
async fn upgrade(folder: Option<&str>, regions: &[usize]) {
    let lock = File::create(std::env::temp_dir().join("quorate-released-data.lock"));
    let lock = lock.expect("a file can be created");
    lock.lock().expect("the file can be locked");
    let old = std::env::var("RELEASED_NODE").expect("RELEASED_NODE names the old program");
    let new = std::env::var("PRESENT_NODE").expect("PRESENT_NODE names the new program");
    let dir = tempfile::tempdir().expect("a directory");
    let files: Vec<_> = (0..regions.len())
        .map(|node| prepare(dir.path(), folder, regions, node))
        .collect();

    let start =
        |(node, file): (_, &PathBuf)| Node::start(&old, file, folder.is_none() && node == 0, 0);
    let mut nodes: Vec<_> = files.iter().enumerate().map(start).collect();
    all_go_on(&mut nodes).await;
    for (index, file) in files.iter().enumerate() {
        let items = nodes[index].terminate().await;
        nodes[index] = Node::start(&new, file, false, items);
        all_go_on(&mut nodes).await;
        if folder.is_none() && index < 2 {
            work_under_leader(&mut nodes, &files, [0, 2][index]).await;
        }
    }
    // The command ends when no shard has a map any more.
    for name in ["carts", "importers"] {
        let moving = async { while !has_records(&files[0], name).await {} };
        tokio::time::timeout(PATIENCE, moving)
            .await
            .expect("the maps are imported");
    }
    all_go_on(&mut nodes).await;
    let mut items = Vec::new();
    for node in &mut nodes {
        items.push(node.kill().await);
    }
    let refusal = Command::new(&old)
        .arg(&files[0])
        .output()
        .await
        .expect("it runs");
    let refusal = String::from_utf8_lossy(&refusal.stderr);
    assert!(refusal.contains("format version 4"), "{refusal}");
    let restarted = files.iter().zip(items);
    let restarted = restarted.map(|(file, items)| Node::start(&new, file, false, items));
    let mut nodes: Vec<_> = restarted.collect();
    all_go_on(&mut nodes).await;
    // The next cluster has the same addresses, so these processes must have ended.
    for node in &mut nodes {
        node.kill().await;
    }
}

async fn all_go_on(nodes: &mut [Node]) {
    for node in nodes {
        node.goes_on().await;
    }
}

/// Lets all voters work while `odd` leads, which is the only one of its version. Each commit then
/// needs both versions.
async fn work_under_leader(nodes: &mut [Node], files: &[PathBuf], odd: usize) {
    for _ in 0..ELECTIONS_MAX {
        let first = leader(&files[odd], None).await;
        if first != odd {
            let follower = nodes.len() - odd - first;
            nodes[follower].kill().await;
            nodes[odd].goes_on().await;
            nodes[first].kill().await;
            nodes[follower].start_again(&files[follower]);
            leader(&files[odd], Some(first)).await;
            nodes[first].start_again(&files[first]);
        }
        all_go_on(nodes).await;
        if first == odd && leader(&files[odd], None).await == odd {
            return;
        }
    }
    panic!("n{odd} does not lead nodes of the other version");
}

async fn has_records(file: &Path, name: &str) -> bool {
    let file = file.to_str().expect("a name in Unicode");
    let command = [
        "quorate",
        "--config",
        file,
        "move-records",
        name,
        "--to",
        "regions",
    ];
    cli::run(command.map(Into::into), &mut std::io::sink(), false).await == Exit::Well
}

/// Writes the file of a node as `data/program.rs` has it, and copies its data.
fn prepare(dir: &Path, folder: Option<&str>, regions: &[usize], node: usize) -> PathBuf {
    let data = dir.join(format!("n{node}"));
    fs::create_dir(&data).expect("a directory");
    if let Some(folder) = folder {
        let stored = format!(
            "{}/data/{folder}/n{node}/quorate.redb",
            env!("CARGO_MANIFEST_DIR")
        );
        fs::copy(stored, data.join("quorate.redb")).expect("the data are copied");
    }
    let address = |node: usize| format!("127.77.0.{}:7400", node + 1);
    let mut text = format!(
        "cluster.name = 'stored'\ntimings.lease_max = '4s'\n\
         node = {{ name = 'n{node}', region = 'r{}', listen = '{}', data_dir = '{}' }}\n",
        regions[node],
        address(node),
        data.display(),
    );
    for region in 0..=regions[regions.len() - 1] {
        let own = (0..regions.len()).filter(|it| regions[*it] == region);
        let (names, addresses): (Vec<_>, Vec<_>) =
            own.map(|it| (format!("n{it}"), address(it))).unzip();
        let _ = writeln!(
            text,
            "[regions.r{region}]\nvoters = {}\ninitial_voters = {names:?}\n\
             discovery = {{ method = 'fixed', nodes = {addresses:?} }}",
            names.len()
        );
    }
    let file = data.with_extension("toml");
    fs::write(&file, text).expect("a file");
    file
}

struct Node {
    program: String,
    child: Child,
    /// The last confirmed number of items in the node's own cart.
    items: watch::Receiver<u64>,
}

impl Node {
    /// Starts a node whose cart has at least so many items.
    fn start(program: &str, file: &Path, stores: bool, least: u64) -> Self {
        let mut command = Command::new(program);
        command.arg(file).args(stores.then_some("store"));
        let child = command.stdout(Stdio::piped()).kill_on_drop(true).spawn();
        let mut child = child.expect("the node starts");
        let mut lines = BufReader::new(child.stdout.take().expect("a pipe")).lines();
        let (sender, items) = watch::channel(least);
        tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                let items = line.parse().expect("a number");
                assert!(items > *sender.borrow(), "a confirmed item is lost");
                sender.send_replace(items);
            }
        });
        let program = program.to_owned();
        Self {
            program,
            child,
            items,
        }
    }

    fn start_again(&mut self, file: &Path) {
        let items = *self.items.borrow();
        *self = Self::start(&self.program, file, false, items);
    }

    /// Waits until the node has checked all actors twice more.
    async fn goes_on(&mut self) {
        self.items.mark_unchanged();
        for _ in 0..2 {
            let next = tokio::time::timeout(PATIENCE, self.items.changed()).await;
            next.expect("a round ends in time")
                .expect("the node finds all that was saved");
        }
    }

    async fn terminate(&mut self) -> u64 {
        let pid = self
            .child
            .id()
            .and_then(|it| Pid::from_raw(it.cast_signed()));
        kill_process(pid.expect("the node runs"), Signal::TERM).expect("a signal");
        assert!(self.child.wait().await.expect("it ends").success());
        *self.items.borrow()
    }

    async fn kill(&mut self) -> u64 {
        self.child.kill().await.expect("it ends");
        *self.items.borrow()
    }
}
