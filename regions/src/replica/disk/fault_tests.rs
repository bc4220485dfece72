//! Gives the simulated disk a fault at each write of a short run, which begins with the log in its
//! table and moves it to its file. No confirmed change is lost in silence, and no damage is read.
//!
//! Without the environment variable `ALL_STEPS`, the tests take only some of the writes.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs;

use openraft::EntryPayload;
use quorate::host::world::SimulatedHost;
use quorate::testing::{Simulation, SimulationError};

use crate::id::{ConfigVersion, RaftId, ResourceId};
use crate::lease::Binding;
use crate::os::disk_faults::{DiskDamage, DiskFailure};
use crate::os::simulated_disk::SimulatedDisk;
use crate::records::{RecordOp, RecordRequest, ShardRead};
use crate::replica::raft::{Batch, LogEntry, LogId, SnapshotMeta, Types, Vote, encoded};

use super::*;

quorate::testing::simulation_hooks!();

/// The sizes of the entries make batches of one block, of several, and of more than a slot.
const SCRIPT: &[Step] = &[
    Step::Vote(1),
    Step::Append(0, 100),
    Step::Append(1, 9_000),
    Step::Append(2, 100),
    Step::Purge(0),
    Step::ChangeFormat,
    Step::Append(3, 100),
    Step::Append(4, 3_000),
    Step::Append(5, 20_000),
    Step::Vote(2),
    Step::Truncate(5),
    Step::Append(5, 270_000),
    Step::Append(6, 100),
    Step::Purge(5),
    Step::Append(7, 260_000),
    Step::Erase,
    Step::Append(8, 9_000),
    Step::Append(9, 100),
];

#[derive(Clone, Copy, Debug)]
enum Step {
    Vote(u64),
    /// Adds the entry with this index, and with about so many bytes.
    Append(u64, usize),
    Truncate(u64),
    Purge(u64),
    Erase,
    ChangeFormat,
}

#[derive(Clone, Default, PartialEq)]
struct Contents {
    vote: Option<Vote>,
    entries: BTreeMap<u64, LogEntry>,
}

/// The result of a start after a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Found {
    /// The files have all confirmed changes.
    Whole,
    /// The same, but the disk is doubted.
    WholeAndDoubted,
    /// The files have an earlier state, and the disk is doubted.
    Older,
    Refused,
}

thread_local! {
    static COPY: RefCell<Vec<(PathBuf, Vec<u8>)>> = RefCell::default();
}

#[test]
fn a_kill_at_any_write_loses_nothing_and_raises_no_doubt() {
    at_each_write(SimulatedDisk::begin_process, |_| {}, &[Found::Whole]);
}

#[test]
fn a_loss_of_power_at_any_write_loses_nothing() {
    let lose_power = |disk: &SimulatedDisk| disk.lose_unsynced().unwrap();
    at_each_write(
        SimulatedDisk::begin_process,
        lose_power,
        &[Found::WholeAndDoubted],
    );
}

#[test]
fn a_disk_that_fills_or_fails_at_any_write_loses_nothing() {
    let (mend, whole) = (
        |disk: &SimulatedDisk| disk.set_failure(None),
        &[Found::Whole],
    );
    at_each_write(|it| it.set_failure(Some(DiskFailure::Full)), mend, whole);
    at_each_write(|it| it.set_failure(Some(DiskFailure::Syncs)), mend, whole);
}

#[test]
fn damage_at_any_write_is_harmless_or_noticed() {
    let damage = |disk: &SimulatedDisk| {
        let kinds = DiskDamage::ALL;
        let kind = kinds[quorate::testing::random_below(kinds.len() as u64) as usize];
        println!("{kind:?} hits {}", disk.damage(kind).unwrap());
    };
    let allowed = [
        Found::Whole,
        Found::WholeAndDoubted,
        Found::Older,
        Found::Refused,
    ];
    at_each_write(damage, |_| {}, &allowed);
}

#[tokio::test]
async fn damage_to_a_rewritten_database_never_gives_a_new_directory_after_a_crash() {
    let home = tempfile::tempdir().unwrap();
    let dir = formed(home.path()).await.unwrap();
    dir.writer().erase().await.unwrap();
    let crashed = fs::read(home.path().join(FILE)).unwrap();
    dir.close().await;
    for page in (4_096..crashed.len()).step_by(4_096) {
        let mut damaged = crashed.clone();
        damaged[page..][..4_096].fill(0);
        fs::write(home.path().join(FILE), damaged).unwrap();
        match open(home.path()) {
            Ok(dir) => {
                assert!(dir.formation_state().formed.is_some(), "the page at {page}");
                dir.close().await;
            }
            Err(error) => assert!(matches!(error, OpenError::Damaged { .. }), "{error}"),
        }
    }
}

#[test]
fn a_copy_from_any_write_is_noticed_as_older() {
    let copy = |disk: &SimulatedDisk| COPY.set(disk.files().unwrap());
    let restore = |disk: &SimulatedDisk| disk.replace_files(&COPY.take()).unwrap();
    at_each_write(
        copy,
        restore,
        &[Found::Whole, Found::WholeAndDoubted, Found::Older],
    );
}

/// Runs the script once for each of its writes, with `fault` at that write and `before_start`
/// before the next start.
fn at_each_write(fault: fn(&SimulatedDisk), before_start: fn(&SimulatedDisk), allowed: &[Found]) {
    let stride = if std::env::var_os("ALL_STEPS").is_some() {
        1
    } else {
        29
    };
    let trials = async || -> Result<(), SimulationError> {
        let mut counts = BTreeMap::<Found, u32>::new();
        for operation in (quorate::testing::random_below(stride)..).step_by(stride as usize) {
            let home = tempfile::tempdir()?;
            let path = home.path().join("data");
            let disk = SimulatedDisk::attach(SimulatedHost::default(), path.clone())?;
            let dir = formed(&path).await?;
            disk.plan_fault(operation, fault);
            let (history, confirmed) = run(dir.writer()).await;
            let has_missed = disk.cancel_fault();
            // The process ends without closing its files.
            disk.begin_process();
            dir.close().await;
            if has_missed {
                break;
            }
            before_start(&disk);
            let found = start(&path, &history, confirmed).await?;
            assert!(
                allowed.contains(&found),
                "{found:?} after a fault at the write {operation}"
            );
            *counts.entry(found).or_default() += 1;
        }
        println!("{counts:?}");
        assert!(counts.values().sum::<u32>() > 10);
        Ok(())
    };
    Simulation::new().seeds(1).replays(0).run(trials);
}

async fn formed(path: &Path) -> Result<DataDir, SimulationError> {
    let mut dir = open(path)?;
    dir.save_formation(damage_tests::formation()).await?;
    Ok(dir)
}

fn open(path: &Path) -> Result<DataDir, OpenError> {
    DataDir::open_as(ProcessId(1), path, damage_tests::owner())
}

/// Runs the script until a step fails. Returns the contents before the first step and after each
/// step that has begun, and the number of confirmed steps.
async fn run(writer: &Writer) -> (Vec<Contents>, usize) {
    let (mut history, mut contents) = (vec![Contents::default()], Contents::default());
    for (confirmed, step) in SCRIPT.iter().enumerate() {
        let result = take_step(writer, *step, &mut contents).await;
        history.push(contents.clone());
        if result.is_err() {
            return (history, confirmed);
        }
    }
    (history, SCRIPT.len())
}

async fn take_step(writer: &Writer, step: Step, contents: &mut Contents) -> io::Result<()> {
    match step {
        Step::Vote(term) => {
            let vote = encoded::Vote::from(*contents.vote.insert(Vote::new(term, RaftId(1))));
            writer.write(vec![writer.put(DiskKey::Vote, &vote)?]).await
        }
        Step::Append(index, bytes) => {
            let entry = contents.entries.entry(index).or_insert(entry(index, bytes));
            writer.append(vec![writer.entry(entry)?]).await
        }
        Step::Truncate(first) => {
            contents.entries.retain(|index, _| *index < first);
            writer.append(vec![LogWrite::TruncateFrom(first)]).await
        }
        Step::Purge(last) => {
            contents.entries.retain(|index, _| *index > last);
            let meta = SnapshotMeta {
                last_log_id: Some(log_id(last)),
                ..SnapshotMeta::default()
            };
            let snapshot = (encoded::SnapshotMeta::from(&meta), Vec::<u8>::new());
            let purge = Write::Purge(last, writer.encode(&encoded::LogId::from(log_id(last)))?);
            writer
                .write(vec![writer.put(DiskKey::Snapshot, &snapshot)?, purge])
                .await
        }
        Step::Erase => writer.erase().await,
        Step::ChangeFormat => {
            writer.formats().follow(FormatVersion::LOG_FILE);
            Ok(())
        }
    }
}

/// Opens the directory, compares it with the history, and checks that the log can go on.
async fn start(
    path: &Path,
    history: &[Contents],
    confirmed: usize,
) -> Result<Found, SimulationError> {
    let dir = match open(path) {
        Err(OpenError::Damaged { .. }) => return Ok(Found::Refused),
        opened => opened?,
    };
    let mut contents = read(&dir).await?;
    let steps = history.iter().rposition(|it| *it == contents);
    let found = match (
        steps.expect("the files have contents that they once had") >= confirmed,
        dir.doubted_start(),
    ) {
        (true, None) => Found::Whole,
        (true, Some(_)) => Found::WholeAndDoubted,
        (false, Some(_)) => Found::Older,
        (false, None) => panic!(
            "only {steps:?} of {confirmed} confirmed steps are left, and the group is {:?}",
            dir.formation.formed
        ),
    };
    let next = contents.entries.keys().last().map_or(0, |it| it + 1);
    for step in [Step::ChangeFormat, Step::Append(next, 5_000)] {
        take_step(dir.writer(), step, &mut contents).await?;
    }
    dir.close().await;
    let dir = open(path)?;
    assert!(read(&dir).await? == contents && dir.writer().has_log_file().await?);
    dir.close().await;
    Ok(found)
}

async fn read(dir: &DataDir) -> io::Result<Contents> {
    let entries = dir.writer().read(0..=u64::MAX).await?.into_iter();
    let entries = entries.map(|it| (it.log_id.index, it)).collect();
    Ok(Contents {
        vote: dir.stored.vote,
        entries,
    })
}

fn entry(index: u64, bytes: usize) -> LogEntry {
    let shard = ResourceId::regional(damage_tests::owner().region, "notes".parse().unwrap());
    let text = format!("{index}:{bytes:07} ").repeat(bytes / 10);
    let request = RecordRequest {
        binding: Binding {
            config: ConfigVersion::LOCAL,
            group: RaftGroupId(1),
        },
        ops: vec![RecordOp::Read(shard, None, ShardRead::Load(text))],
    };
    let payload = EntryPayload::Normal(Batch::Records([request].into()));
    LogEntry {
        log_id: log_id(index),
        payload,
    }
}

fn log_id(index: u64) -> LogId {
    openraft::testing::log_id::<Types>(1, RaftId(1), index)
}
