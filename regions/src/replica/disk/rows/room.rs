//! How full a replica's disk is.
//!
//! A replica whose disk is full stops, and its region may lose all leases. So records stop growing
//! early enough to leave a *reserve* for the log, for checkpoints and for deletes.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use serde::{Deserialize, Serialize};

use super::file::{FILE, RowSizes};
use crate::os::disk::volume;
use crate::replica::disk;

/// The largest reserve. A small volume reserves a quarter of its size.
const RESERVE_BYTES_MAX: u64 = 1 << 30;
/// The percentage of its room that a replica must have used before it warns.
const WARN_PERCENT: u64 = 80;
/// The most space that rows are assumed to need in the file, as a multiple of their size. The rest
/// of the file counts as free pages.
const FILE_FACTOR_MAX: u64 = 3;

/// The disk of one replica, in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct DiskRoom {
    /// The space that the replica's files take.
    pub used: u64,
    /// The space that the file system has left.
    pub free: u64,
    /// The part of `used` that is free for new records, such as after deletes. A low estimate.
    pub reusable: u64,
    /// Records must not grow once less than this room is left. It is 0 if the file system does not
    /// report its size.
    pub reserve: u64,
}

/// How full a disk is, by the writes that are still allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(in crate::replica) enum Fullness {
    /// There is room.
    Ample,
    /// Records should not grow.
    Low,
    /// No record is saved. Leases and deletes go on.
    Full,
}

impl DiskRoom {
    pub(super) fn measure(dir: &Path, rows: RowSizes) -> Self {
        if quorate::host::is_simulated() {
            // Use the size of the rows, because the blocks of the real files would differ between
            // two runs with the same seed.
            return Self::new(volume(dir), 0, rows.bytes, rows);
        }
        // Count blocks: the files are sparse, so their lengths overstate the space they take.
        let taken = |file| dir.join(file).metadata().map_or(0, |it| it.blocks() * 512);
        Self::new(
            volume(dir),
            taken(disk::FILE) + taken(disk::LOG_FILE),
            taken(FILE),
            rows,
        )
    }

    /// Returns whether a second copy of the files in `dir` fits without using the reserve.
    pub(in super::super) fn fits_second_copy(dir: &Path) -> bool {
        let room = Self::measure(dir, RowSizes::default());
        room.has_free(room.used)
    }

    fn new((total, free): (u64, u64), log: u64, records: u64, rows: RowSizes) -> Self {
        // Estimate the free pages, because redb can count them only by reading the whole file.
        let deleted = rows.peak.min(records).saturating_sub(rows.bytes);
        let surplus = records.saturating_sub(FILE_FACTOR_MAX * rows.bytes);
        Self {
            used: log + records,
            free,
            reusable: deleted.max(surplus),
            reserve: RESERVE_BYTES_MAX.min(total / 4),
        }
    }

    /// Returns the room for new records, the reserve included.
    pub fn available(&self) -> u64 {
        self.free.saturating_add(self.reusable)
    }

    /// Returns the share of its room that the replica has used, in percent. At 100, records must
    /// not grow.
    pub fn percent(&self) -> u64 {
        let taken = u128::from(self.used.saturating_sub(self.reusable));
        let left = u128::from(self.available().saturating_sub(self.reserve));
        match left {
            _ if self.reserve == 0 => 0,
            0 => 100,
            _ => (100 * taken / (taken + left)) as u64,
        }
    }

    /// Returns a warning for an operator, starting well before the disk is full. The text contains
    /// no number, because each change of a node's problems costs a log entry.
    pub(crate) fn warning(&self) -> Option<&'static str> {
        if self.is_low() {
            Some(
                "the disk of its data directory is full, and records cannot grow in its region; enlarge the volume, or delete keys",
            )
        } else if self.percent() >= WARN_PERCENT || self.available() < 2 * self.reserve {
            Some(
                "the disk of its data directory will soon be full; enlarge the volume, or delete keys",
            )
        } else {
            None
        }
    }

    /// Returns whether records should not grow any more.
    pub fn is_low(&self) -> bool {
        self.fullness() >= Fullness::Low
    }

    /// Returns whether any growth of a file would use the reserve.
    pub(in crate::replica) fn is_tight(&self) -> bool {
        self.free < self.reserve
    }

    /// Returns whether a new file of this size fits without using the reserve.
    pub(super) fn has_free(&self, bytes: u64) -> bool {
        self.reserve == 0 || self.free >= self.reserve.saturating_add(bytes)
    }

    /// Returns whether so little is free that only the log may still grow. Room inside of
    /// `records.redb` does not count, because the log cannot use it.
    pub(super) fn is_exhausted(&self) -> bool {
        self.free < self.reserve / 4
    }

    pub(in crate::replica) fn fullness(&self) -> Fullness {
        if self.available() < self.reserve / 2 || self.is_exhausted() {
            Fullness::Full
        } else if self.available() < self.reserve {
            Fullness::Low
        } else {
            Fullness::Ample
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Judges a disk whose file of 600 MiB once had 400 MiB of rows. All sizes are in MiB.
    fn fullness(total: u64, free: u64, rows: u64) -> Fullness {
        let (bytes, peak) = (rows << 20, 400 << 20);
        let volume = (total << 20, free << 20);
        DiskRoom::new(volume, 0, 600 << 20, RowSizes { bytes, peak }).fullness()
    }

    #[test]
    fn the_reserve_fits_the_volume() {
        assert_eq!(fullness(1_024, 300, 400), Fullness::Ample);
        assert_eq!(fullness(1_024, 200, 400), Fullness::Low);
        assert_eq!(fullness(1_024, 100, 400), Fullness::Full);
        assert_eq!(fullness(1_000_000, 1_100, 400), Fullness::Ample);
        assert_eq!(fullness(1_000_000, 900, 400), Fullness::Low);
        assert_eq!(fullness(0, 0, 400), Fullness::Ample, "the size is unknown");
    }

    #[test]
    fn the_warning_comes_long_before_the_disk_is_full() {
        let warning = |total: u64, used: u64, free: u64| {
            let [total, bytes, free] = [total, used, free].map(|it| it << 30);
            let room = DiskRoom::new((total, free), 0, bytes, RowSizes { bytes, peak: bytes });
            (room.percent(), room.warning().map(|it| it.contains("soon")))
        };
        assert_eq!(warning(101, 79, 22), (79, None));
        assert_eq!(warning(101, 80, 21), (80, Some(true)));
        assert_eq!(warning(101, 101, 0), (100, Some(false)));
        assert_eq!(
            warning(101, 1, 1),
            (100, Some(true)),
            "others fill the disk"
        );
        assert_eq!(warning(0, 1, 0), (0, None), "the size is unknown");
    }

    #[test]
    fn deletes_make_room_for_records_but_not_for_the_log() {
        assert_eq!(fullness(1_024, 100, 350), Fullness::Low);
        assert_eq!(fullness(1_024, 100, 200), Fullness::Ample);
        assert_eq!(fullness(1_024, 50, 0), Fullness::Full);
    }
}
