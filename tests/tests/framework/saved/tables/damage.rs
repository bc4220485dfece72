//! A fuzzer: after any damage to a file of a `FileStore`, each read is right or is refused.
//!
//! `FUZZ_SECONDS` makes the run a long one, and `FUZZ_SEED` sets the seed of its first case.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate::durable::{FileStore, MemoryStore, StateStore as _, StoredState};
use quorate::host::{RowRange, RowSpace, RowStore, SpaceId};

use super::{Shelf, fill, record};
use tests::dice::Dice;

const SPACE: SpaceId = SpaceId(1);
const PAGE: usize = 4096;
const KEYS: usize = 600;

type Rows = BTreeMap<Bytes, Bytes>;

/// Returns a plain state, one that has rows, and one that is just longer than a page.
async fn states() -> [StoredState; 3] {
    let memory = MemoryStore::default();
    fill(&memory).await;
    let long = StoredState {
        shape: 1,
        bytes: vec![7; PAGE - 25],
    };
    [StoredState::of(&1_000_u64), record(&memory).await, long]
}

#[tokio::test]
async fn a_state_file_with_any_changed_bit_cut_or_zeroed_part_is_refused() {
    for state in states().await {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("shelf");
        let store = FileStore::new(&path);
        store.save(Some(state.clone())).await.unwrap();
        assert_eq!(store.load().await, Ok(Some(state)));
        let (sound, file) = (fs::read(&path).unwrap(), open_for_writing(&path));
        let length = sound.len();
        for at in (0..length).filter(|at| *at < 200 || length - at < 200) {
            let mut damages = vec![sound[..at].to_vec(), sound.clone(), sound.clone()];
            damages[1][at..].fill(0);
            damages[2][..(at + 1).next_multiple_of(512).min(length)].fill(0);
            for bit in 0..8 {
                damages.push(sound.clone());
                damages[3 + bit][at] ^= 1 << bit;
            }
            for (kind, damaged) in damages.iter().enumerate() {
                overwrite(&file, damaged);
                let loaded = store.load().await;
                let is_refused = matches!(&loaded, Err(it) if it.to_string().contains("damaged"));
                assert!(is_refused, "damage {kind} at {at}: {loaded:?}");
            }
        }
    }
}

#[tokio::test]
async fn a_state_file_of_an_earlier_release_opens_and_its_next_save_protects_it() {
    let home = tempfile::tempdir().unwrap();
    let (path, state) = (home.path().join("shelf"), StoredState::of(&1_000_u64));
    let released = [&state.shape.to_le_bytes()[..], &state.bytes].concat();
    fs::write(&path, &released).unwrap();
    let store = FileStore::new(&path);
    assert_eq!(store.load().await, Ok(Some(state.clone())));
    store.save(Some(state)).await.unwrap();

    // The manual tells how to remove these bytes, in order to go back to an earlier release.
    let mut saved = fs::read(&path).unwrap();
    let end = saved.len() - 12;
    assert_eq!(saved[9..end], released);
    saved[end - 8] ^= 1;
    fs::write(&path, &saved).unwrap();
    let system = quorate::System::new("library");
    let error = system.spawn(Shelf::spec().store(store)).await.unwrap_err();
    assert!(error.to_string().contains("shelf is damaged"), "{error}");
    assert_eq!(fs::read(&path).unwrap(), saved);
}

#[tokio::test]
async fn the_marks_and_the_checksum_of_a_state_file_never_change() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("shelf");
    let state = StoredState {
        shape: u64::from_le_bytes(*b"12345678"),
        bytes: b"9".to_vec(),
    };
    FileStore::new(&path).save(Some(state)).await.unwrap();
    let file = fs::read(path).unwrap();
    assert_eq!(file[..8], StoredState::PACKED_SHAPE.to_le_bytes());
    assert_eq!(
        file[8..],
        *b"\xff123456789\x26\x39\xf4\xcb\xffQsum\x9c\xe1\x01"
    );
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Moment {
    AfterStop,
    AfterCrash,
    WhileOpen,
    /// The store has checked the file and closed it, as it does with all but 64.
    BetweenUses,
}

#[tokio::test]
async fn damaged_rows_are_never_served() {
    let number = |name| {
        std::env::var(name)
            .ok()
            .map(|it| it.parse::<u64>().expect(name))
    };
    let time = number("FUZZ_SECONDS").map(Duration::from_secs);
    let (first, start) = (number("FUZZ_SEED").unwrap_or(0), Instant::now());
    let goes_on = |seed: &u64| time.map_or(seed - first < 60, |it| start.elapsed() < it);
    let (rows, [crashed, stopped]) = written_files().await;
    let mut counts = BTreeMap::<_, [u64; 2]>::new();
    for seed in (first..u64::MAX).take_while(goes_on) {
        let (moment, sound) = match seed % 4 {
            0 => (Moment::AfterStop, &stopped),
            1 => (Moment::AfterCrash, &crashed),
            2 => (Moment::WhileOpen, &stopped),
            _ => (Moment::BetweenUses, &stopped),
        };
        let home = tempfile::tempdir().unwrap();
        let (store, path) = row_store(home.path());
        fs::write(&path, sound).unwrap();
        let (dice, mut rows) = (&mut Dice(seed), rows.clone());
        if moment >= Moment::WhileOpen {
            assert!(change(&*store, &mut rows, dice).await);
        }
        if moment == Moment::BetweenUses {
            // A load closes the files. This state names no rows, so the load deletes none.
            fs::write(home.path().join("shelf"), [1; 8]).unwrap();
            let same = FileStore::new(home.path().join("shelf"));
            same.load().await.unwrap();
        }
        let mut bytes = fs::read(&path).unwrap();
        let what = damage(&mut bytes, sound, dice);
        overwrite(&open_for_writing(&path), &bytes);

        let case = format!("FUZZ_SEED={seed}: {what} {moment:?}");
        // A write must not give damaged rows a new checksum.
        let is_changed = dice.below(2) == 0 || change(&*store, &mut rows, dice).await;
        let is_harmless = is_changed && is_all_read(&*store, &rows, &case).await;
        counts.entry(moment).or_default()[usize::from(is_harmless)] += 1;
    }
    println!("[refused, harmless]: {counts:?}");
    assert!(counts.values().flatten().all(|it| *it > 0));
}

/// Returns the rows of a store in this folder, and the path of their file.
fn row_store(home: &Path) -> (Arc<dyn RowStore>, PathBuf) {
    fs::create_dir(home.join("shelf.rows")).unwrap();
    let store = FileStore::new(home.join("shelf")).rows().unwrap();
    (store, home.join(format!("shelf.rows/{SPACE}.redb")))
}

/// Returns more rows than the cache of a file holds, and that file while it is open and afterwards.
async fn written_files() -> (Rows, [Vec<u8>; 2]) {
    let home = tempfile::tempdir().unwrap();
    let ((store, path), mut rows) = (row_store(home.path()), Rows::new());
    let space = RowSpace {
        id: SPACE,
        end: None,
    };
    store.create(space).await.unwrap();
    let dice = &mut Dice(0);
    for _ in 0..20 {
        assert!(change(&*store, &mut rows, dice).await);
    }
    let crashed = fs::read(&path).unwrap();
    drop(store);
    (rows, [crashed, fs::read(path).unwrap()])
}

fn key(number: usize) -> Bytes {
    format!("{number:0100}").into()
}

/// Saves and deletes some rows. Returns false if the store refuses.
async fn change(store: &dyn RowStore, rows: &mut Rows, dice: &mut Dice) -> bool {
    let mut changes = BTreeMap::new();
    for _ in 0..20 {
        let size = dice.pick(&[0, 10, 300, 300, 1_000, 3_000, 20_000]);
        let value = Bytes::from(vec![1 + dice.below(255) as u8; size]);
        changes.insert(key(dice.below(KEYS)), (size > 0).then_some(value));
    }
    for (key, value) in changes.clone() {
        match value {
            Some(value) => rows.insert(key, value),
            None => rows.remove(&key),
        };
    }
    let changes = changes.into_iter().map(|(key, it)| ((SPACE, key), it));
    store.write(changes.collect()).await.is_ok()
}

/// Damages a page that is not empty, and says how. `earlier` is the file before its last writes.
fn damage(file: &mut Vec<u8>, earlier: &[u8], dice: &mut Dice) -> String {
    let pages = file.chunks(PAGE).enumerate();
    let used = pages.filter(|(_, page)| page.iter().any(|it| *it != 0));
    let used: Vec<_> = used.map(|(number, _)| number * PAGE).collect();
    let page = dice.pick(&used);
    let at = match dice.below(8) {
        0 => dice.below(320),
        1..4 => page + dice.below(200),
        _ => page + dice.below(PAGE),
    };
    match dice.below(8) {
        0 => {
            let length = dice.pick(&[0, page, page, at, at]);
            file.truncate(length);
            format!("a cut at {length}")
        }
        1 => {
            file[page..][..PAGE].fill(0);
            format!("zeros at {page}")
        }
        // An earlier header would be a return to an earlier commit, which no checksum can tell.
        2 if page > 0 => {
            let from = dice
                .pick(&[page, page - PAGE])
                .clamp(PAGE, earlier.len() - PAGE);
            file[page..][..PAGE].copy_from_slice(&earlier[from..][..PAGE]);
            format!("a stale page at {page}")
        }
        _ => {
            // So would a change of the bit that says which of the last two commits counts.
            let bit = dice.below(8).max(usize::from(at == 9));
            file[at] ^= 1 << bit;
            format!("bit {bit} at {at}")
        }
    }
}

/// Checks each answer, also about absent keys. Returns whether no read was refused.
async fn is_all_read(store: &dyn RowStore, rows: &Rows, case: &str) -> bool {
    let mut is_whole = true;
    for first in (0..KEYS).step_by(KEYS / 2) {
        let keys = || (first..first + KEYS / 2).map(key);
        let found = store.get(keys().map(|it| (SPACE, it)).collect()).await;
        let expected: Vec<_> = keys().map(|it| rows.get(&it).cloned()).collect();
        is_whole &= found.is_ok();
        assert!(found.is_err() || found == Ok(expected), "{case}");

        let range = RowRange {
            from: key(first),
            to: key(first + KEYS / 2),
            is_reversed: false,
            limit: 1_024,
        };
        let expected = rows.range(range.from.clone()..range.to.clone());
        let expected: Vec<_> = expected.map(|(a, b)| (a.clone(), b.clone())).collect();
        let found = store.range(SPACE, range).await.map(|page| page.rows);
        is_whole &= found.is_ok();
        assert!(found.is_err() || found == Ok(expected), "{case}");
    }
    is_whole
}

fn open_for_writing(path: &Path) -> fs::File {
    fs::OpenOptions::new().write(true).open(path).unwrap()
}

fn overwrite(file: &fs::File, bytes: &[u8]) {
    file.write_all_at(bytes, 0).unwrap();
    file.set_len(bytes.len() as u64).unwrap();
}
