//! The text of a deleted key leaves the files of all nodes, and nothing else does.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;

use quorate::durable::Table;
use quorate::prelude::*;
use quorate_regions::ClusterBuilder;
use quorate_regions::testing::{TestCluster, TestNode};
use tests::simulate;
use tests::three_regions::until;

static NOTES: Name<Note> = Name::new("notes");
static DRAFTS: Table<u32, String> = Table::new("drafts").keep_for(HOUR);
const HOUR: Duration = Duration::from_hours(1);
/// A part of all keys and states that are deleted.
const SECRET: &str = "secret";
/// The time from a delete to its erasure, with few records.
const PAUSE: Duration = Duration::from_mins(6);

#[actor]
struct Note(#[autosaved] String);

#[actor]
impl Note {
    pub async fn write(&mut self, text: String, cx: &mut Context<Self>) -> Result<(), SaveError> {
        self.0 = text;
        cx.save(&self.0).await
    }

    pub async fn draft(&mut self, count: u32, cx: &mut Context<Self>) -> Result<(), SaveError> {
        let text = SECRET.repeat(100);
        self.0.clear();
        let saving = cx.save(&self.0);
        (0..count)
            .fold(saving, |all, it| all.put(DRAFTS, &it, &text))
            .await
    }

    pub async fn clear(&mut self, cx: &mut Context<Self>) -> Result<(), SaveError> {
        cx.forget().await
    }
}

async fn start(nodes: usize) -> TestCluster {
    // The nodes that only call can stop without a fail-over.
    let program = |node: ClusterBuilder| match node.config().node.name.as_str() {
        "n0" => node.keyed(NOTES, |_| Note::spec()),
        _ => node.follow_keyed(NOTES),
    };
    let site = TestCluster::start(&[("solo", nodes)], program).await;
    site.expect("it starts")
}

async fn write(node: &TestNode, key: &str, text: &str) {
    let note = node.keyed(NOTES).get(key);
    until("a save", async || note.write(text.into()).await.ok()?.ok()).await;
}

async fn forget(node: &TestNode, key: &str) {
    until("a delete", async || {
        node.keyed(NOTES).forget(key).await.ok()
    })
    .await;
}

fn data_dir(node: &TestNode) -> PathBuf {
    node.config_file().with_extension("")
}

fn has_secret(node: &TestNode) -> bool {
    let files = fs::read_dir(data_dir(node)).expect("the directory is there");
    // A file that is renamed meanwhile is read at the next look.
    let mut contents = files.map(|file| fs::read(file?.path()));
    contents.any(|it| it.map_or(true, |it| String::from_utf8_lossy(&it).contains(SECRET)))
}

async fn until_erased(site: &TestCluster, node: &TestNode) {
    until("the files have no deleted text", async || {
        site.pass(PAUSE).await;
        tokio::time::sleep(Duration::from_millis(200)).await;
        (!has_secret(node)).then_some(())
    })
    .await;
}

#[test]
fn a_deleted_key_leaves_the_files_of_voters_learners_and_a_node_that_was_away() {
    simulate(async || {
        let site = start(4).await;
        let [first, second, away, learner] = [0, 1, 2, 3].map(|it| site.node("solo", it));
        let large = SECRET.repeat(2_000);
        for (key, text) in [("secret-1", SECRET), ("secret-2", &large), ("ann", "tea")] {
            write(first, key, text).await;
        }
        // The erasure of another key brings the secrets into `records.redb`.
        forget(first, "nobody").await;
        until("all nodes have a checkpoint", async || {
            site.pass(PAUSE).await;
            let has_file = |node| data_dir(node).join("records.redb").exists();
            site.nodes().all(has_file).then_some(())
        })
        .await;
        write(first, "secret-1", "an overwritten state is deleted too").await;
        assert!(site.nodes().all(has_secret));

        away.leave().await.expect("it leaves");
        forget(first, "secret-1").await;
        forget(first, "secret-2").await;
        for node in [first, second, learner] {
            until_erased(&site, node).await;
        }
        away.restart().await.expect("it joins");
        until_erased(&site, away).await;

        write(first, "bob", "milk").await;
        site.kill("solo").await;
        site.restart("solo").await.expect("they join");
        for (key, text) in [
            ("ann", Some("tea")),
            ("bob", Some("milk")),
            ("secret-1", None),
        ] {
            let read = async || first.keyed(NOTES).saved::<String>(key).await.ok();
            assert_eq!(until("a read", read).await.as_deref(), text);
        }
    });
}

#[test]
fn only_a_delete_causes_an_erasure_also_that_of_a_state_alone() {
    simulate(async || {
        let site = start(1).await;
        let node = site.node("solo", 0);
        let log = data_dir(node).join("quorate.redb");
        let opened = fs::File::open(&log).expect("the file is there");
        for _ in 0..20 {
            write(node, "ann", SECRET).await;
            site.pass(PAUSE).await;
        }
        let files = [opened.metadata(), log.metadata()].map(|it| it.expect("it is there").ino());
        assert_eq!(files[0], files[1], "the file was replaced");

        // The idempotency key keeps the record.
        let note = node.keyed(NOTES).get("ann");
        until("a delete", async || note.clear().once("k").await.ok()?.ok()).await;
        node.kill().await;
        // A crash during an erasure leaves such a copy.
        fs::write(data_dir(node).join("quorate.redb.new"), SECRET).expect("it is written");
        node.restart().await.expect("it joins");
        until_erased(&site, node).await;
    });
}

#[test]
fn expired_entries_cause_no_erasure_and_leave_with_the_weekly_one_despite_restarts() {
    simulate(async || {
        let site = start(1).await;
        let node = site.node("solo", 0);
        let log = data_dir(node).join("quorate.redb");
        let opened = fs::File::open(&log).expect("the file is there");
        // The entries of a small table lie in its record.
        for (key, count) in [("small", 1), ("large", 100)] {
            let note = node.keyed(NOTES).get(key);
            until("a save", async || note.draft(count).await.ok()?.ok()).await;
        }
        let rows = async || site.row_counts("notes").await["solo"];
        until("rows", async || (rows().await > 100).then_some(())).await;
        for _ in 0..3 {
            site.pass(2 * HOUR).await;
            until("the removal", async || (rows().await < 5).then_some(())).await;
            tokio::time::sleep(Duration::from_secs(5)).await;
        }
        let files = [opened.metadata(), log.metadata()].map(|it| it.expect("it is there").ino());
        assert_eq!(files[0], files[1], "the file was replaced");

        for day in 0..7 {
            assert!(has_secret(node), "it was erased on the day {day}");
            node.restart().await.expect("it joins");
            site.pass(24 * HOUR).await;
        }
        until_erased(&site, node).await;
    });
}
