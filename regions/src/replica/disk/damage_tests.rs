//! Damages the files of one replica at random, and checks that each read either returns data that
//! was committed or fails.
//!
//! The environment variable `DAMAGES` sets the number of trials, and `DAMAGE_SEED` their seed.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use bytes::Bytes;
use openraft::EntryPayload;

use crate::formation::{FormationState, FormedGroup};
use crate::id::{RaftGroupId, RaftId, mix};
use crate::records::{RowKey, RowTable as _};
use crate::replica::raft::{LogEntry, SnapshotMeta, Types, Vote, encoded};

use super::*;

const PAGE_BYTES: usize = 4_096;
const FILES: [&str; 3] = [FILE, LOG_FILE, RECORDS_FILE];
const KEYS: u32 = 600;
const ROUNDS: u32 = 4;
const ENTRIES_PER_ROUND: u64 = 300;

/// The vote of `quorate.redb`, and the entries of the log.
type LogContents = (Option<Vote>, Vec<LogEntry>);
/// The acceptor of `records.redb`, the rows of a scan, and the answers to a lookup of each key.
type RowContents = (Bytes, Vec<Row>, Vec<Option<Bytes>>);
/// The bytes of all files.
type Image = [Vec<u8>; 3];

/// The contents after each commit, and copies of the files at three moments.
#[derive(Default)]
struct History {
    logs: Vec<LogContents>,
    rows: Vec<RowContents>,
    /// The files before the last round of writes. Stale pages are taken from them.
    older: Image,
    crashed: Image,
    closed: Image,
}

#[tokio::test]
async fn each_read_of_randomly_damaged_files_is_right_or_refused() {
    let number = |name| std::env::var(name).ok().map(|it| it.parse().unwrap());
    let mut seed: u64 = number("DAMAGE_SEED").unwrap_or(1);
    let mut random = move |limit: usize| {
        seed = seed.wrapping_add(1);
        (mix(seed) % limit as u64) as usize
    };
    let home = tempfile::tempdir().unwrap();
    let (dir, mut counts) = (home.path(), BTreeMap::<_, u32>::new());
    let history = write_history(dir).await;
    for _ in 0..number("DAMAGES").unwrap_or(150) {
        let moment = ["closed", "crashed", "open"][random(3)];
        let image = match moment {
            "crashed" => &history.crashed,
            _ => &history.closed,
        };
        for (name, bytes) in FILES.iter().zip(image) {
            fs::write(dir.join(name), bytes).unwrap();
        }
        let open = (moment == "open").then(|| DataDir::open(dir, owner()).unwrap());
        let file = random(FILES.len());
        let what = damage(&dir.join(FILES[file]), &history.older[file], &mut random);
        let outcome = match open.map_or_else(|| DataDir::open(dir, owner()), Ok) {
            Err(OpenError::Damaged { .. }) => "refused",
            Err(error) => panic!("{what}: {error}"),
            Ok(opened) => {
                let found = contents(&opened).await;
                opened.close().await;
                judge(&history, found, &what)
            }
        };
        *counts.entry((outcome, moment)).or_default() += 1;
    }
    println!("{counts:?}");
    let count = |outcome, moment| counts.get(&(outcome, moment)).copied().unwrap_or(0);
    for moment in ["closed", "crashed", "open"] {
        assert!(count("refused", moment) > 0 && count("harmless", moment) > 0);
    }
    assert_eq!(count("earlier commit", "open"), 0);
}

fn judge(
    history: &History,
    found: io::Result<(LogContents, RowContents)>,
    what: &str,
) -> &'static str {
    match found {
        Err(error) if error.kind() == io::ErrorKind::InvalidData => "refused",
        Err(error) => panic!("{what}: {error}"),
        Ok((log, rows)) => {
            let is_known = history.logs.contains(&log) && history.rows.contains(&rows);
            assert!(is_known, "{what}: a wrong value was read");
            if (Some(&log), Some(&rows)) == (history.logs.last(), history.rows.last()) {
                "harmless"
            } else {
                "earlier commit"
            }
        }
    }
}

/// Damages a random page that has data, and returns a description.
fn damage(path: &Path, older: &[u8], random: &mut impl FnMut(usize) -> usize) -> String {
    let (bytes, file) = (
        fs::read(path).unwrap(),
        File::options().write(true).open(path).unwrap(),
    );
    let pages = (0..).step_by(PAGE_BYTES).zip(bytes.chunks(PAGE_BYTES));
    let used = |page: &[u8]| page.iter().rposition(|byte| *byte != 0);
    let pages = pages.filter_map(|(offset, page)| Some((offset, used(page)? + 1)));
    let pages: Vec<(usize, _)> = pages.collect();
    // The first page is damaged more often than the others, because its header decides which commit
    // counts.
    let (offset, length) = pages[random(pages.len()) * random(10).min(1)];
    let kind = ["bit", "bit", "bit", "zeros", "stale", "cut"][random(6)];
    let stale = older.get(offset..offset + PAGE_BYTES);
    let at = offset + random(length);
    match kind {
        "bit" => file.write_all_at(&[bytes[at] ^ 1 << random(8)], at as u64),
        "cut" => file.set_len([offset, at][random(2)] as u64),
        _ => {
            let page = stale.filter(|_| kind == "stale");
            file.write_all_at(page.unwrap_or(&[0; PAGE_BYTES]), offset as u64)
        }
    }
    .unwrap();
    format!("{kind} at byte {at} of {}", path.display())
}

async fn write_history(path: &Path) -> History {
    let image = || FILES.map(|it| fs::read(path.join(it)).unwrap_or_default());
    let (mut dir, mut history) = (DataDir::open(path, owner()).unwrap(), History::default());
    dir.save_formation(formation()).await.unwrap();
    dir.writer().formats().follow(FormatVersion::LOG_FILE);
    let mut entries = Vec::new();
    for round in 1..=ROUNDS {
        history.older = image();
        let (writer, term) = (dir.writer(), u64::from(round));
        let vote = Vote::new(term, RaftId(1));
        let put = writer.put(DiskKey::Vote, &encoded::Vote::from(vote));
        writer.write(vec![put.unwrap()]).await.unwrap();
        history.logs.push((Some(vote), entries.clone()));
        let mut writes = Vec::new();
        for _ in 0..ENTRIES_PER_ROUND {
            let log_id = openraft::testing::log_id::<Types>(term, RaftId(1), entries.len() as u64);
            let payload = EntryPayload::Blank;
            entries.push(LogEntry { log_id, payload });
            writes.push(writer.entry(&entries[entries.len() - 1]).unwrap());
        }
        writer.append(writes).await.unwrap();
        history.logs.push((Some(vote), entries.clone()));
        history
            .rows
            .push(write_rows(writer.records(), &history.rows, round));
    }
    history.crashed = image();
    dir.close().await;
    history.closed = image();
    history
}

/// Writes a checkpoint that changes some rows, and removes others.
fn write_rows(file: &RecordsFile, earlier: &[RowContents], round: u32) -> RowContents {
    let mut values = earlier
        .last()
        .map_or(vec![None; KEYS as usize], |it| it.2.clone());
    let edited = RowView::default().edit(|table| {
        for number in (0..KEYS / round).filter(|it| it % 7 != 0) {
            let value = format!("{number} in round {round}; ").repeat(number as usize % 20);
            values[number as usize] = (number % 5 != round).then(|| value.into());
            table.set(
                RowKey::of([&key(number)[..]]),
                values[number as usize].clone(),
            )?;
        }
        Ok(())
    });
    let (mut view, acceptor) = (RowView::default(), Bytes::from(round.to_string()));
    view.push(edited.unwrap().1);
    file.write(&view, &SnapshotMeta::default(), &acceptor)
        .unwrap();
    let rows = (0..)
        .zip(&values)
        .filter_map(|(number, it)| Some((key(number), it.clone()?)));
    (acceptor, rows.collect(), values)
}

async fn contents(dir: &DataDir) -> io::Result<(LogContents, RowContents)> {
    let entries = dir.writer().read(0..=u64::MAX).await?;
    let checkpoint = dir.stored.snapshot.clone().unwrap();
    let view = RowView::new(checkpoint.rows.clone());
    let mut values = vec![None; KEYS as usize];
    for (number, value) in (0..).zip(&mut values) {
        let key = RowKey::of([&key(number)[..]]);
        view.read(&key, &mut |it| *value = Some(Bytes::copy_from_slice(it)))?;
    }
    let rows = checkpoint.rows.unwrap().page(None, usize::MAX)?;
    Ok((
        (dir.stored.vote, entries),
        (checkpoint.acceptor, rows, values),
    ))
}

fn key(number: u32) -> Bytes {
    format!("customer-{number:04}").into()
}

/// Returns the formation of a node that belongs to a group.
pub(super) fn formation() -> FormationState {
    let formed = FormedGroup {
        group: RaftGroupId(1),
        id: RaftId(1),
        voters: BTreeMap::new(),
    };
    FormationState {
        promised: None,
        formed: Some(formed),
    }
}

pub(super) fn owner() -> DataDirOwner {
    DataDirOwner {
        cluster: "shop".into(),
        region: "east".parse().unwrap(),
        node: "a".parse().unwrap(),
    }
}
