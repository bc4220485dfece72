//! A cluster of notes, each with a text that the test knows, and the files of its nodes.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use quorate_regions::prelude::*;
use quorate_regions::testing::{TestCluster, TestClusterError, TestNode};
use tokio::time::{sleep, timeout};

use crate::Outcome;
use crate::sweeps::{REGIONS, run_command};

pub(super) static NOTES: Name<Note> = Name::new("notes");
pub(super) const IDENTITY: &str = "quorate.redb";
pub(super) const LOG: &str = "raft.log";
pub(super) const RECORDS: &str = "records.redb";
/// Longer than the pause of the scrub and its pass over small files.
pub(super) const SCRUB_TIME: Duration = Duration::from_secs(75);
/// Longer than the pause before an erasure.
pub(super) const ERASURE_PAUSE: Duration = Duration::from_mins(6);
/// Longer than any repair.
const PATIENCE: Duration = Duration::from_mins(3);

#[actor]
pub(super) struct Note(#[autosaved] String);

#[actor]
impl Note {
    pub fn append(&mut self, more: String) {
        self.0 += &more;
    }
}

pub(super) struct Notes {
    pub(super) cluster: TestCluster,
    texts: RefCell<BTreeMap<String, String>>,
    appends: Cell<u64>,
}

impl Notes {
    /// Starts regions with so many nodes. Only `records.redb` has the note `cold`, and only the log
    /// has the note `warm`. Each begins with the text that [`text_of`] returns.
    pub(super) async fn start(sizes: &[usize]) -> Result<Self, quorate::testing::SimulationError> {
        let regions: Vec<_> = REGIONS.into_iter().zip(sizes.iter().copied()).collect();
        let program = |node: ClusterBuilder| node.keyed(NOTES, |_| Note::spec());
        let notes = Self {
            cluster: TestCluster::start(&regions, program).await?,
            texts: RefCell::default(),
            appends: Cell::default(),
        };
        let (cluster, first) = (&notes.cluster, notes.east(0));
        cluster.settle().await?;
        // Each long text has a page of its own, which few other reads bring into the cache.
        let cold = text_of("cold") + &".".repeat(20_000);
        for key in ["cold", "colder", "coldest", "icy", "frozen", "frosty"] {
            notes.append(first, key, &cold).await?;
        }
        // An erasure moves the records from the log to their own file.
        first.keyed(NOTES).forget("nobody").await?;
        let has_cold = |node| !places(node, LOG, "cold").is_empty();
        for round in (0..).take_while(|_| cluster.nodes().any(has_cold)) {
            assert!(round < 10, "an erasure has left old entries in the log");
            cluster.pass(ERASURE_PAUSE).await;
            sleep(Duration::from_secs(2)).await;
        }
        notes.append(first, "warm", &text_of("warm")).await?;
        sleep(Duration::from_secs(1)).await;
        Ok(notes)
    }

    pub(super) fn east(&self, index: usize) -> &TestNode {
        self.cluster.node("east", index)
    }

    /// Appends to a note by one call with `once`, which must succeed.
    pub(super) async fn append(&self, node: &TestNode, key: &str, more: &str) -> Outcome {
        self.appends.update(|it| it + 1);
        let call = node.keyed(NOTES).get(key);
        let call = call.append(more.into()).timeout(Duration::from_secs(30));
        call.once(self.appends.get().to_string()).await?;
        *self.texts.borrow_mut().entry(key.into()).or_default() += more;
        Ok(())
    }

    /// Appends to notes through `node`, until `events` are over.
    pub(super) async fn during(
        &self,
        node: &TestNode,
        events: impl Future<Output = Outcome>,
    ) -> Outcome {
        let is_over = Cell::new(false);
        let calls = async {
            while !is_over.get() {
                let number = self.appends.get();
                let key = format!("busy-{}", number % 16);
                self.append(node, &key, &format!("{number} ")).await?;
                sleep(Duration::from_millis(900)).await;
            }
            Ok(())
        };
        let events = async { events.await.map(|()| is_over.set(true)) };
        tokio::try_join!(calls, events).map(drop)
    }

    /// Reads all notes from the store through `node`.
    pub(super) async fn check(&self, node: &TestNode) -> Outcome {
        let texts = self.texts.borrow().clone();
        for (key, text) in texts {
            let mut found = None;
            let read = async || {
                found = node.keyed(NOTES).saved::<String>(&key).await.ok();
                found.is_some()
            };
            self.cluster.until(read).await?;
            assert_eq!(found, Some(Some(text)), "a wrong value is served for {key}");
        }
        Ok(())
    }

    /// Waits until `quorate status` prints this text. Returns its whole output.
    pub(super) async fn status_with(&self, text: &str) -> String {
        let mut output = String::new();
        let asking = async {
            while !output.contains(text) {
                sleep(Duration::from_secs(2)).await;
                output = run_command(self.east(0), "status").await.1;
            }
        };
        let is_found = timeout(PATIENCE, asking).await.is_ok();
        assert!(is_found, "the status does not say {text:?}:\n{output}");
        output
    }

    /// Waits until a repair has ended, and all voters answer again.
    pub(super) async fn until_repaired(&self, node: &TestNode) {
        let repairing = async {
            while last_repair(node).is_none() || has_set_aside(node) {
                sleep(Duration::from_millis(200)).await;
            }
        };
        let is_repaired = timeout(PATIENCE, repairing).await.is_ok();
        assert!(is_repaired, "{} is not repaired", node.name());
        self.status_with("All is well").await;
    }

    /// Follows the advice that the status gives for the only voter of east.
    pub(super) async fn confirm_loss(&self, status: &str) -> Outcome {
        let (_, advice) = status.split_once("`lost_group = ").ok_or("no advice")?;
        let (node, group) = (self.east(0), advice.split('`').next().unwrap_or_default());
        let file = fs::read_to_string(node.config_file())?;
        let kept = file.lines().filter(|it| !it.contains("lost_group"));
        let kept = kept.collect::<Vec<_>>().join("\n");
        let file = format!("{kept}\nregions.east.lost_group = {group}\n");
        fs::write(node.config_file(), file)?;
        node.restart().await?;
        self.status_with("All is well").await;
        Ok(())
    }
}

/// Starts a node that must not join. Returns the result of `meanwhile`.
pub(super) async fn while_it_waits<T>(node: &TestNode, meanwhile: impl Future<Output = T>) -> T {
    let starts = async {
        loop {
            let started = node.restart().await;
            assert!(
                matches!(started, Err(TestClusterError::TimedOut(_))),
                "a damaged node has started: {started:?}"
            );
        }
    };
    tokio::select! {
        never = starts => never,
        result = meanwhile => result,
    }
}

pub(super) fn text_of(key: &str) -> String {
    format!("the {key} balance is 1000")
}

/// Turns the balance of a note into 9000 in one file of a node, by one bit in each of its copies.
pub(super) fn change_balance(node: &TestNode, file: &str, key: &str) {
    let (text, places) = (text_of(key), places(node, file, key));
    assert!(!places.is_empty(), "{file} lacks {text:?}");
    for place in places {
        overwrite(node, file, place + text.len() - 4, b"9");
    }
}

pub(super) fn overwrite(node: &TestNode, file: &str, offset: usize, bytes: &[u8]) {
    let file = fs::File::options().write(true).open(path(node, file));
    let written = file.and_then(|it| it.write_all_at(bytes, offset as u64));
    written.expect("the file can be written");
}

/// Returns the offsets of the text of a note in a file.
fn places(node: &TestNode, file: &str, key: &str) -> Vec<usize> {
    let (bytes, text) = (fs::read(path(node, file)).unwrap_or_default(), text_of(key));
    let text = text.as_bytes();
    let is_here = |at: &usize| bytes[*at] == text[0] && bytes[*at..].starts_with(text);
    (0..bytes.len()).filter(is_here).collect()
}

/// Returns a value that changes with each repair of the node.
pub(super) fn last_repair(node: &TestNode) -> Option<Vec<u8>> {
    fs::read(path(node, "repaired")).ok()
}

pub(super) fn has_set_aside(node: &TestNode) -> bool {
    path(node, "quorate.redb.damaged").exists()
}

pub(super) fn path(node: &TestNode, file: &str) -> PathBuf {
    node.config_file().with_extension("").join(file)
}
