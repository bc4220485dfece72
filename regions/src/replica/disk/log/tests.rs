//! The promises of the log's file. `fault_tests` has its crashes.
//!
//! The environment variable `DAMAGES` sets the number of fuzzed logs, and `DAMAGE_SEED` their seed.

use std::fs;
use std::os::unix::fs::FileExt as _;

use tempfile::NamedTempFile;

use super::layout::SLOT_BYTES;
use super::*;
use crate::id::mix;
use crate::os::disk::storage;

const DISK: DiskId = DiskId(7);

/// A log, with the values that its caller stores.
struct TestLog {
    file: NamedTempFile,
    log: LogFile,
    stored: (LogLayout, u64),
    commits: u64,
}

impl TestLog {
    fn new() -> Self {
        let file = NamedTempFile::new().unwrap();
        let log = LogFile::new(storage(file.reopen().unwrap()).unwrap(), DISK);
        Self {
            file,
            log,
            stored: Default::default(),
            commits: 0,
        }
    }

    fn append(&mut self, index: u64, entry: &[u8]) {
        let writes = [LogWrite::Entry(index, entry.to_vec())];
        if self.log.reserve(&writes).unwrap() {
            self.store();
        }
        self.commits += 1;
        self.log.append(self.commits, &writes).unwrap();
    }

    fn purge(&mut self, last: u64) {
        self.log.forget_up_to(last);
        self.log.free_blocks();
        self.store();
        self.log.trim().unwrap();
    }

    fn store(&mut self) {
        self.commits += 1;
        self.stored = (self.log.layout().clone(), self.commits);
    }

    /// Returns the entries that a start finds after a crash.
    fn reopened(&self, disk: DiskId) -> io::Result<Vec<(u64, Vec<u8>)>> {
        let (layout, commits) = self.stored.clone();
        let (log, _) = LogFile::open(storage(self.file.reopen()?)?, disk, layout, commits)?;
        log.entries(0..=u64::MAX).collect()
    }

    fn overwrite(&self, offset: usize, bytes: &[u8]) {
        self.file
            .as_file()
            .write_all_at(bytes, offset as u64)
            .unwrap();
    }

    fn bytes(&self) -> Vec<u8> {
        fs::read(&self.file).unwrap()
    }
}

#[test]
fn entries_of_each_size_around_the_ends_of_sectors_and_blocks_are_read_back() {
    let mut log = TestLog::new();
    let sizes = [0..2, 474..481, 4_002..4_009, 8_028..8_035]
        .into_iter()
        .flatten();
    let entries: Vec<_> = (0..)
        .zip(sizes.map(|size| (0..size).map(|it| mix(it) as u8).collect::<Vec<_>>()))
        .collect();
    for (index, entry) in &entries {
        log.append(*index, entry);
    }
    assert_eq!(log.reopened(DISK).unwrap(), entries);
}

#[test]
fn a_wrong_bit_in_the_last_batch_is_damage_and_a_stale_sector_is_a_tear() {
    let mut log = TestLog::new();
    log.append(1, b"first");
    log.append(2, &[9; 900]);
    let (bytes, last_batch) = (log.bytes(), BLOCK_BYTES..BLOCK_BYTES + 2 * 512);
    for offset in last_batch.clone() {
        log.overwrite(offset, &[bytes[offset] ^ 1 << (offset % 8)]);
        let error = log.reopened(DISK).expect_err("damage was taken for a tear");
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
        log.overwrite(offset, &bytes[offset..=offset]);
    }
    for offset in last_batch.step_by(512) {
        for stale in [&[0; 512], &bytes[..512]] {
            log.overwrite(offset, stale);
            assert_eq!(log.reopened(DISK).unwrap(), [(1, b"first".to_vec())]);
        }
        log.overwrite(offset, &bytes[offset..][..512]);
    }
}

#[test]
fn a_lost_batch_before_a_later_one_and_the_log_of_another_disk_are_refused() {
    let mut log = TestLog::new();
    for index in 0..3 {
        log.append(index, b"entry");
    }
    log.overwrite(BLOCK_BYTES, &[0; BLOCK_BYTES]);
    assert!(log.reopened(DISK).is_err());

    let mut log = TestLog::new();
    log.append(0, b"entry");
    log.purge(0);
    assert!(log.reopened(DISK).is_ok() && log.reopened(DiskId(8)).is_err());
}

#[test]
fn a_log_of_a_steady_size_reuses_its_file_and_a_long_one_gives_the_room_back() {
    let (mut log, entry) = (TestLog::new(), vec![1; 50_000]);
    for index in 0..100 {
        log.append(index, &entry);
        log.purge(index.saturating_sub(4));
    }
    assert!(log.log.layout.file_bytes() <= 4 * SLOT_BYTES);
    assert_eq!(log.reopened(DISK).unwrap().len(), 4);

    let mut layout = LogLayout::default();
    layout.grow(1 << 20);
    for end in [(1 << 20) - 1, (1 << 20) + 10] {
        layout.blocks.end = end;
        layout.begin_at(end - 1);
    }
    assert!(layout.file_bytes() < 70 << 20);
}

#[test]
fn an_erasure_leaves_only_the_blocks_in_use() {
    let mut log = TestLog::new();
    for index in 0..30 {
        log.append(index, &b"secret".repeat(2_000));
    }
    log.append(30, b"public");
    log.purge(29);
    let has_secret = |log: &TestLog| log.bytes().windows(6).any(|it| it == b"secret");
    assert!(has_secret(&log));
    let slots = (0..).take_while(|slot| log.log.erase(*slot).unwrap() != Upkeep::Ended);
    assert!(slots.count() > 1 && !has_secret(&log));
    assert_eq!(log.reopened(DISK).unwrap(), [(30, b"public".to_vec())]);
}

#[test]
fn blocks_with_valid_checksums_and_random_contents_cause_no_panic() {
    let number = |name| std::env::var(name).ok().map(|it| it.parse().unwrap());
    let mut seed: u64 = number("DAMAGE_SEED").unwrap_or(1);
    let mut random = move |limit: usize| {
        seed = seed.wrapping_add(1);
        (mix(seed) % limit as u64) as usize
    };
    let mut log = TestLog::new();
    for (index, size) in (0..).zip([10, 5_000, 0, 30]) {
        log.append(index, &vec![3; size]);
    }
    let (original, mut results) = (log.bytes(), [0, 0]);
    for _ in 0..number("DAMAGES").unwrap_or(300) {
        log.overwrite(0, &original[..6 * BLOCK_BYTES]);
        let number = random(5) as u64;
        let Block::Intact {
            mut position,
            mut payload,
        } = log.log.block(number).unwrap()
        else {
            panic!("the block {number} is in use");
        };
        match random(4) {
            0 => position = random(3) as u32,
            1 => payload.resize(random(PAYLOAD_BYTES + 1), random(4) as u8),
            _ => {
                let offset = random(payload.len().min(30));
                payload[offset] = random(256) as u8;
            }
        }
        let mut page = Vec::new();
        log.log
            .block_id(number)
            .encode(position, &payload, &mut page);
        log.overwrite(number as usize * BLOCK_BYTES, &page);
        results[usize::from(log.reopened(DISK).is_ok())] += 1;
    }
    assert!(results.iter().all(|it| *it > 0), "{results:?}");
}
