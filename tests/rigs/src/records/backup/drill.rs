//! The manual's drill for a lost cluster: three regions become one with another name.
//!
//! The run fails unless each actor has its state, its entries, its reminder, its idempotency key
//! and its unsent message again, and an epoch that the old cluster's fences admit.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use quorate_regions::config::ConfigBuilder;
use quorate_regions::fencing::{Epoch, Fence};
use serde_json::{Map, Value};

use super::command::Quorate;
use super::{THREE_REGIONS, destroy, start};
use crate::Outcome;
use crate::records::node::{NEW_REGION, lines};
use crate::records::protocol::{Contents, Order};
use crate::records::testbed::Testbed;
use crate::testbed::ports::Ports;

/// A singleton, a child, and keyed actors.
const ACTORS: u64 = 12;
const ALL_KINDS: &[&str] = &["all-kinds"];
/// The lost cluster has had higher epochs than a new one has by itself.
const OLD_EPOCHS_AFTER: i64 = 1 << 44;
/// Far longer than any wait takes.
const PATIENCE: Duration = Duration::from_mins(3);

/// The remains of the lost cluster, beside the file `lost.jsonl`.
struct LostCluster {
    backup: String,
    /// The last epoch of each actor.
    epochs: Vec<Epoch>,
}

/// Runs the drill twice: into the regions, and into the empty database at `url`.
pub async fn drill(dir: &Path, url: &str) -> Outcome {
    let (mut ports, begun) = (Ports::new(), Instant::now());
    let mut testbed = |name, regions| Testbed::new(dir.join(name), regions, ACTORS, &mut ports);
    let passed = |step| println!("{:5.1?}  {step}", begun.elapsed());

    let lost = LostCluster::new(dir, testbed("lost", THREE_REGIONS)?).await?;
    passed("three regions are backed up, and their disks are deleted");

    let mut new = testbed("regions", &[NEW_REGION])?;
    lost.restore(dir, &mut new, "lost.jsonl", |it| it).await?;
    start(&mut new, ALL_KINDS, |it| it).await?;
    lost.check(&mut new).await?;
    destroy(&mut new).await?;
    passed("the file is restored into one region");

    let (mut new, url_file) = (testbed("postgres", &[NEW_REGION])?, dir.join("url"));
    fs::write(&url_file, url)?;
    let database = |it: ConfigBuilder| {
        it.set("postgres.url_file", url_file.as_path())
            .set("singletons.imports.store", "postgres")
    };
    // Only a name without this setting can move. The regions remember its store.
    let with_store = |it| database(it).set("singletons.carts.store", "postgres");
    lost.restore(dir, &mut new, "-", with_store).await?;
    start(&mut new, ALL_KINDS, database).await?;
    lost.check(&mut new).await?;
    passed("a pipe is restored into PostgreSQL");

    let quorate = Quorate::new(dir, &new);
    back_up_during_move(&quorate).await?;
    save_all(&mut new).await?;
    let names = "--name carts --name imports --name till";
    let line = format!("restore moving-0.jsonl {names} --replace --undo undo.jsonl --unsent drop");
    quorate.run(&line).await?;
    inspect(&mut new, 2).await?;
    passed("a backup during move-records is restored into the running cluster");
    destroy(&mut new).await
}

impl LostCluster {
    /// Takes a backup in which each actor has counted to 2, and then loses the cluster.
    async fn new(dir: &Path, mut testbed: Testbed) -> Outcome<Self> {
        let configure = |it: ConfigBuilder| it.set("cluster.epochs_after", OLD_EPOCHS_AFTER);
        start(&mut testbed, ALL_KINDS, configure).await?;
        for order in [Order::StartChild, Order::Stock(ACTORS)] {
            testbed.order(0, order).await?;
        }
        inspect(&mut testbed, 1).await?;
        save_all(&mut testbed).await?;
        let backup = Quorate::new(dir, &testbed).run("backup -").await?.stdout;
        fs::write(dir.join("lost.jsonl"), &backup)?;
        save_all(&mut testbed).await?;
        let epochs = inspect(&mut testbed, 3).await?;
        destroy(&mut testbed).await?;
        Ok(Self { backup, epochs })
    }

    /// Forms a paused cluster, restores everything from `file`, and stops the cluster.
    async fn restore(
        &self,
        dir: &Path,
        testbed: &mut Testbed,
        file: &str,
        configure: impl Fn(ConfigBuilder) -> ConfigBuilder,
    ) -> Outcome {
        let quorate = Quorate::new(dir, testbed);
        let epochs_after = quorate.verify("lost.jsonl").await?;
        let paused = |it| {
            configure(it)
                .set("cluster.epochs_after", epochs_after)
                .set("node.paused", ["*"])
        };
        start(testbed, ALL_KINDS, paused).await?;
        let input = if file == "-" { &self.backup } else { "" };
        let line = format!("restore {file} --all --overdue run");
        quorate.pipe(input, &line).await?;
        quorate.run("backup paused.jsonl").await?;
        compare(&quorate, "paused.jsonl", true).await?;
        fs::remove_file(dir.join("paused.jsonl"))?;
        testbed.order(0, Order::Leave).await?;
        testbed.until_ended(&[0]).await?;
        let seen = &testbed.seen;
        if !seen.reminded.is_empty() || !seen.delivered.is_empty() {
            return Err("a paused node has run an actor".into());
        }
        Ok(())
    }

    async fn check(&self, testbed: &mut Testbed) -> Outcome {
        // These come first, because they must not depend on a call that starts their actors.
        let all = (0..ACTORS).collect();
        let have_come = |it: &Testbed| it.seen.reminded == all && it.seen.delivered == all;
        if !testbed.holds_within(PATIENCE, have_come).await? {
            let (reminded, delivered) = (&testbed.seen.reminded, &testbed.seen.delivered);
            let why = format!("reminders of {reminded:?} and messages of {delivered:?}");
            return Err(format!("only the {why} have come").into());
        }
        for (old, new) in self.epochs.iter().zip(inspect(testbed, 2).await?) {
            let mut fence = Fence::default();
            fence.admit(*old)?;
            fence.admit(new)?;
            if fence.admit(*old).is_ok() {
                return Err(format!("a fence still admits the old epoch {old}").into());
            }
        }
        Ok(())
    }
}

/// Takes one backup after another while the carts move from the database to the regions.
async fn back_up_during_move(quorate: &Quorate) -> Outcome {
    let (has_moved, mut files) = (Cell::new(false), Vec::new());
    let moving = async {
        quorate.run("move-records carts --to regions").await?;
        has_moved.set(true);
        Outcome::Ok(())
    };
    let backups = async {
        while files.is_empty() || !has_moved.get() {
            let file = format!("moving-{}.jsonl", files.len());
            quorate.run(&format!("backup {file}")).await?;
            files.push(file);
        }
        Ok(())
    };
    tokio::try_join!(moving, backups)?;
    for file in files {
        compare(quorate, &file, false).await?;
    }
    Ok(())
}

/// Compares the export of a file with that of the lost cluster's backup. Reminders and unsent
/// messages count only for a cluster that `is_paused`.
async fn compare(quorate: &Quorate, file: &str, is_paused: bool) -> Outcome {
    let export = async |file: &str| {
        let mut lines = BTreeSet::new();
        for line in quorate.run(&format!("export {file}")).await?.stdout.lines() {
            let mut fields: Map<_, _> = serde_json::from_str(line)?;
            fields.retain(|name, _| name != "saved_at" && (is_paused || name != "reminders"));
            if is_paused || !fields.contains_key("unsent") {
                lines.insert(Value::Object(fields).to_string());
            }
        }
        Outcome::Ok(lines)
    };
    let (old, new) = (export("lost.jsonl").await?, export(file).await?);
    match old.symmetric_difference(&new).next() {
        Some(line) => Err(format!("only one of lost.jsonl and {file} has {line}").into()),
        None if old.is_empty() => Err("the exports are empty".into()),
        None => Ok(()),
    }
}

/// Raises the count of each actor by one.
async fn save_all(testbed: &mut Testbed) -> Outcome {
    testbed.order(0, Order::Count(ACTORS)).await.map(drop)
}

/// Checks that each actor has this count, its entries and its first reply. Returns the epochs.
async fn inspect(testbed: &mut Testbed, count: u32) -> Outcome<Vec<Epoch>> {
    testbed.order(0, Order::Inspect(ACTORS)).await?;
    let mut inspected = std::mem::take(&mut testbed.seen.inspected);
    let check = |key| {
        let (reply, lines) = (1, lines(key));
        let expected = Contents {
            reply,
            count,
            lines,
        };
        match inspected.remove(&key) {
            Some((epoch, found)) if found == expected => Ok(Epoch(epoch)),
            found => Err(format!("the key {key} has {found:?}, and not {expected:?}").into()),
        }
    };
    (0..ACTORS).map(check).collect()
}
