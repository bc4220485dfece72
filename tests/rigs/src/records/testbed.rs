//! The processes of one cluster, and the saves that their callers have seen confirmed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::process::Stdio;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use quorate_regions::config::ConfigBuilder;
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::ChildStdout;
use tokio::sync::mpsc;

use super::Outcome;
use super::protocol::{Contents, Order, Report};
use crate::testbed::cluster_file;
use crate::testbed::ports::Ports;
use crate::testbed::process::{Process, node_command};

/// The node with the callers.
pub(super) const CALLER: usize = 1;
/// Far longer than any order takes.
const PATIENCE: Duration = Duration::from_mins(30);

pub(super) struct Testbed {
    pub(super) keys: u64,
    /// The region of each node.
    pub(super) regions: &'static [&'static str],
    dir: PathBuf,
    pub(super) addresses: Vec<SocketAddr>,
    nodes: Vec<Option<Node>>,
    /// The number of nodes that the files list.
    pub(super) listed: usize,
    /// The group of the region west that the files call lost.
    pub(super) lost_group: Option<String>,
    seen: Arc<Mutex<Seen>>,
}

struct Node {
    process: Process,
    done: mpsc::Receiver<()>,
}

/// The reports of all nodes.
#[derive(Default)]
pub(super) struct Seen {
    /// The last confirmed count of each key.
    pub(super) counts: Vec<u64>,
    /// The first and the last time at which the actor of a key has acted under an epoch.
    acted: BTreeMap<(u64, u64), (u64, u64)>,
    /// The microseconds of each confirmed call since this list was last taken.
    pub(super) calls: Vec<u64>,
    /// The errors of calls since this list was last taken.
    pub(super) errors: Vec<String>,
    /// The number of answers to requests with a key.
    pub(super) answered: u64,
    /// The microseconds after which a node's last member has had a message to its group.
    pub(super) heard: Vec<u64>,
    pub(super) reminded: BTreeSet<u64>,
    pub(super) delivered: BTreeSet<u64>,
    /// The epoch and the contents of each inspected key.
    pub(super) inspected: BTreeMap<u64, (u64, Contents)>,
    pub(super) listed: u64,
    pub(super) read: u64,
    broken: Option<String>,
}

impl Testbed {
    pub(super) fn new(
        dir: PathBuf,
        regions: &'static [&'static str],
        keys: u64,
        ports: &mut Ports,
    ) -> Outcome<Self> {
        fs::create_dir(&dir)?;
        let seen = Seen {
            counts: vec![0; keys as usize],
            ..Seen::default()
        };
        Ok(Self {
            keys,
            regions,
            dir,
            addresses: regions
                .iter()
                .map(|_| ports.take())
                .collect::<Result<_, _>>()?,
            nodes: regions.iter().map(|_| None).collect(),
            listed: regions.len(),
            lost_group: None,
            seen: Arc::new(Mutex::new(seen)),
        })
    }

    /// Starts these nodes, and waits until they have joined.
    pub(super) async fn start(&mut self, nodes: &[usize]) -> Outcome {
        nodes.iter().try_for_each(|node| self.spawn(*node))?;
        for node in nodes {
            self.done(*node).await?;
        }
        Ok(())
    }

    pub(super) fn spawn(&mut self, node: usize) -> Outcome {
        self.spawn_with(node, &self.config(node).to_string(), &[])
    }

    /// Starts a node with this file, and these further arguments.
    pub(super) fn spawn_with(&mut self, node: usize, config: &str, arguments: &[&str]) -> Outcome {
        let mut command = node_command(&self.data(node), config)?;
        let mut process = Process::spawn(command.args(arguments).stdin(Stdio::piped()))?;
        let (sender, done) = mpsc::channel(1);
        let stdout = process.stdout.take().ok_or("a node has no stdout")?;
        tokio::spawn(listen(stdout, Arc::clone(&self.seen), sender));
        self.nodes[node] = Some(Node { process, done });
        Ok(())
    }

    /// Sends SIGKILL to all of these nodes, and waits for their ends.
    pub(super) async fn kill(&mut self, nodes: &[usize]) -> Outcome {
        let killed = nodes.iter().filter_map(|it| self.nodes[*it].take());
        let killed: Vec<_> = killed.collect();
        for node in &killed {
            node.process.kill();
        }
        for mut node in killed {
            node.process.gone().await?;
            while node.done.recv().await.is_some() {}
        }
        Ok(())
    }

    /// Lets a node carry out an order. Fails if any report so far has broken a promise.
    pub(super) async fn order(&mut self, node: usize, order: Order) -> Outcome {
        self.send(node, order).await?;
        self.done(node).await?;
        let broken = self.seen().broken.clone();
        broken.map_or(Ok(()), |why| Err(why.into()))
    }

    /// Gives a node an order, and does not wait for it.
    pub(super) async fn send(&mut self, node: usize, order: Order) -> Outcome {
        let running = self.nodes[node].as_mut().ok_or("the node is down")?;
        Ok(running.process.write(&order).await?)
    }

    /// Waits until a node has ended by itself.
    pub(super) async fn ended(&mut self, node: usize) -> Outcome {
        let mut ending = self.nodes[node].take().ok_or("the node is down")?;
        let ended = async { while ending.done.recv().await.is_some() {} };
        tokio::time::timeout(PATIENCE, ended).await?;
        Ok(ending.process.gone().await.map(drop)?)
    }

    /// Waits until a node has joined, or has carried out its order.
    pub(super) async fn done(&mut self, node: usize) -> Outcome {
        let log = self.log(node);
        let running = self.nodes[node].as_mut().ok_or("the node is down")?;
        match tokio::time::timeout(PATIENCE, running.done.recv()).await {
            Ok(Some(())) => Ok(()),
            _ => Err(format!("a node has ended, or is stuck: see {}", log.display()).into()),
        }
    }

    pub(super) fn seen(&self) -> MutexGuard<'_, Seen> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn data(&self, node: usize) -> PathBuf {
        self.dir.join(format!("n{node}"))
    }

    /// Waits until a line in the log of a node has this text, and returns the rest of that line.
    pub(super) async fn logged(&self, node: usize, text: &str) -> Outcome<String> {
        let search = async {
            loop {
                let log = fs::read_to_string(self.log(node))?;
                if let Some((_, rest)) = log.lines().find_map(|it| it.split_once(text)) {
                    return Ok(rest.to_owned());
                }
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
        };
        tokio::time::timeout(PATIENCE, search).await?
    }

    pub(super) fn log(&self, node: usize) -> PathBuf {
        self.data(node).with_extension("log")
    }

    /// Returns the most memory that any running node has ever had, in bytes.
    pub(super) fn peak_memory(&self) -> u64 {
        let running = self.nodes.iter().flatten();
        let peaks = running.filter_map(|it| it.process.memory("status", "VmHWM:"));
        peaks.max().unwrap_or(0)
    }

    /// Returns the most disk that this file takes at any node, in bytes.
    pub(super) fn disk(&self, file: &str) -> u64 {
        let files = (0..self.regions.len()).map(|node| self.data(node).join(file).metadata());
        files
            .flatten()
            .map(|it| it.blocks() * 512)
            .max()
            .unwrap_or(0)
    }

    /// Begins the file of a node, without any regions.
    pub(super) fn base_config(&self, cluster: &str, node: usize) -> ConfigBuilder {
        let (region, address) = (self.regions[node], self.addresses[node]);
        cluster_file::node(cluster, region, &format!("n{node}"), address, &self.dir)
            .set("formation.stable_margin", "200ms")
    }

    pub(super) fn config(&self, node: usize) -> ConfigBuilder {
        let mut file = self.base_config("records", node);
        for region in self.regions.iter().copied().collect::<BTreeSet<_>>() {
            let nodes = (0..self.listed).filter(|it| self.regions[*it] == region);
            let nodes: Vec<_> = nodes.map(|it| self.addresses[it]).collect();
            file = file.region(region, nodes.len() as u8, nodes);
        }
        if let Some(group) = &self.lost_group {
            file = file.set("regions.west.lost_group", group.as_str());
        }
        file
    }
}

async fn listen(stdout: ChildStdout, seen: Arc<Mutex<Seen>>, done: mpsc::Sender<()>) {
    let mut lines = BufReader::new(stdout).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        // The last line of a killed node may be cut off.
        match serde_json::from_str(&line) {
            Ok(Report::Done) => drop(done.send(()).await),
            Ok(report) => seen
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .note(report),
            Err(_) => {}
        }
    }
}

impl Seen {
    /// Checks that all effects under an epoch come before those under the next one.
    fn note_effect(&mut self, key: u64, epoch: u64, at: u64) {
        let (first, last) = self.acted.entry((key, epoch)).or_insert((at, at));
        (*first, *last) = (at.min(*first), at.max(*last));
        let mut earlier = self.acted.range((key, 0)..(key, epoch));
        let mut later = self.acted.range((key, epoch + 1)..(key + 1, 0));
        if earlier.any(|(_, (_, last))| *last > at) || later.any(|(_, (first, _))| *first < at) {
            let why = format!("two instances of the key {key} have acted, one under {epoch}");
            self.broken.get_or_insert(why);
        }
    }

    fn note(&mut self, report: Report) {
        let (key, found, least) = match report {
            Report::Saved(key, count, micros) => {
                self.calls.push(micros);
                let before = std::mem::replace(&mut self.counts[key as usize], count);
                (key, count, before + 1)
            }
            Report::Read(key, count) => {
                self.read += 1;
                (key, count, self.counts[key as usize])
            }
            Report::Answered(key, request, count) => {
                self.answered += 1;
                if request != count {
                    let why = format!("the request {request} of the key {key} has counted {count}");
                    self.broken.get_or_insert(why);
                }
                return;
            }
            Report::Acted(key, epoch, at) => return self.note_effect(key, epoch, at),
            Report::Failed(error) => return self.errors.push(error),
            Report::Heard(micros) => return self.heard.push(micros),
            Report::Listed(keys) => return self.listed = keys,
            Report::Reminded(key) => return self.reminded.extend([key]),
            Report::Delivered(key) => return self.delivered.extend([key]),
            Report::Inspected(key, epoch, it) => {
                return self.inspected.extend([(key, (epoch, it))]);
            }
            Report::Done => return,
        };
        if found < least {
            let why = format!("a confirmed save is lost: key {key} has {found}, not {least}");
            self.broken.get_or_insert(why);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_that_comes_twice_or_goes_back_breaks_the_run() {
        let is_broken = |last: Report| {
            let mut seen = Seen {
                counts: vec![0],
                ..Seen::default()
            };
            seen.note(Report::Saved(0, 2, 0));
            seen.note(last);
            seen.broken.is_some()
        };
        assert!(!is_broken(Report::Saved(0, 3, 0)) && !is_broken(Report::Read(0, 2)));
        assert!(is_broken(Report::Saved(0, 2, 0)) && is_broken(Report::Read(0, 1)));
    }

    #[test]
    fn an_effect_between_those_of_another_epoch_breaks_the_run() {
        let is_broken = |epoch, at| {
            let mut seen = Seen::default();
            for (epoch, at) in [(5, 10), (5, 20), (epoch, at)] {
                seen.note(Report::Acted(0, epoch, at));
            }
            seen.broken.is_some()
        };
        assert!(!is_broken(6, 21) && !is_broken(4, 9));
        assert!(is_broken(6, 19) && is_broken(4, 11));
    }
}
