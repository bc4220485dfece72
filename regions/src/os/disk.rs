//! The calls that read files and make them durable. A simulation replaces them, for its faults.

use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _};
use std::ops::{Deref, Range};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate::host::{CheckedFile, is_simulated, private_file};
use redb::backends::FileBackend;
use redb::{Builder, Database, DatabaseError, StorageBackend};
use rustix::io::Errno;

use super::platform::{self, MEMORY_DIRECTORY};
#[cfg(feature = "test-util")]
use super::simulated_disk::SimulatedDisk;

/// The size of one read of a whole file.
const SEQUENTIAL_READ_BYTES: usize = 256 << 10;
/// The size of the kernel's largest folios, which are aligned to it. Linux keeps each folio in its
/// cache that crosses an end of the range that it should drop.
const FOLIO_BYTES_MAX: u64 = 2 << 20;

/// A database whose reads return what was written, or fail.
pub(crate) struct CheckedDatabase {
    database: Database,
    file: CheckedFile,
}

impl CheckedDatabase {
    /// Opens and checks the database at `path`. Creates one if the file is missing or empty.
    pub(crate) fn open(builder: Builder, path: &Path) -> Result<Self, DatabaseError> {
        let file = private_file().read(true).open(path)?;
        #[cfg(feature = "test-util")]
        if let Some(disk) = SimulatedDisk::current() {
            let storage = disk.open(file)?;
            if crate::mutations::Mutation::TrustsPages.is_planted() {
                let (database, file) = (
                    builder.create_with_backend(storage)?,
                    CheckedFile::default(),
                );
                return Ok(Self { database, file });
            }
            return Self::on(builder, Arc::new(storage));
        }
        forget_cached(&file, path);
        read_into_cache(&file);
        Self::on(builder, Arc::new(FileBackend::new(file)?))
    }

    /// As [`open`](Self::open), for any storage.
    pub(crate) fn on(
        builder: Builder,
        storage: Arc<dyn StorageBackend>,
    ) -> Result<Self, DatabaseError> {
        let file = CheckedFile::default();
        let database = file.open(builder, storage)?;
        Ok(Self { database, file })
    }

    /// Returns the checksums, for a scrub. They do not keep the database open.
    pub(crate) fn checksums(&self) -> CheckedFile {
        self.file.clone()
    }
}

impl Deref for CheckedDatabase {
    type Target = Database;

    fn deref(&self) -> &Database {
        &self.database
    }
}

/// Lets the check see what the disk has. After a failed sync, the kernel keeps the bytes that it
/// could not write, and takes them for written. It drops no dirty page, so the sync comes first.
fn forget_cached(file: &File, path: &Path) {
    let length = file.metadata().map_or(0, |it| it.len());
    if length > 0 && !is_simulated() {
        // After an error, the check finds out what has reached the disk.
        drop(file.sync_data());
        drop_cached(path, 0..length);
    }
}

/// Reads a file from start to end, for the kernel's cache. The check follows redb's trees, and
/// would otherwise wait for the disk at each page. An error is left to that check.
fn read_into_cache(file: &File) {
    let length = file.metadata().map_or(0, |it| it.len());
    let mut file = BufReader::with_capacity(SEQUENTIAL_READ_BYTES, file.take(length));
    while let Ok(bytes @ 1..) = file.fill_buf().map(<[u8]>::len) {
        file.consume(bytes);
    }
}

/// Lets a pass through a file reach the disk, instead of the kernel's cache. `bytes` are the next
/// step of the pass. Drops each window of [`FOLIO_BYTES_MAX`] that begins in them.
pub(crate) fn drop_cached(path: &Path, bytes: Range<u64>) {
    let [start, end] = [bytes.start, bytes.end].map(|it| it.next_multiple_of(FOLIO_BYTES_MAX));
    if start < end && !is_simulated() {
        platform::drop_cached(path, start..end);
    }
}

/// Returns the size of the volume of `dir` and its free space, in bytes; 0 if they are not known.
pub(crate) fn volume(dir: &Path) -> (u64, u64) {
    #[cfg(feature = "test-util")]
    if let Some(disk) = SimulatedDisk::current() {
        return disk.volume();
    }
    rustix::fs::statvfs(dir).map_or((0, 0), |it| {
        let bytes = |blocks: u64| blocks.saturating_mul(it.f_frsize);
        (bytes(it.f_blocks), bytes(it.f_bavail))
    })
}

/// Makes the names in a directory durable.
pub(crate) fn sync_dir(dir: &Path) -> io::Result<()> {
    sync_open_dir(&File::open(dir)?)
}

/// As [`sync_dir`], for a directory that is open. Some network file systems have no such call.
pub(crate) fn sync_open_dir(dir: &File) -> io::Result<()> {
    #[cfg(feature = "test-util")]
    if let Some(disk) = SimulatedDisk::current() {
        return disk.sync_names();
    }
    dir.sync_all().or_else(|error| match error.kind() {
        io::ErrorKind::Unsupported | io::ErrorKind::InvalidInput => Ok(()),
        _ => Err(error),
    })
}

/// Returns whether a file was not opened because the process or the machine has too many open.
pub(crate) fn lacks_descriptor(error: &io::Error) -> bool {
    matches!(
        Errno::from_io_error(error),
        Some(Errno::MFILE | Errno::NFILE)
    )
}

/// Returns a directory whose files are gone after a restart of the machine, if there is one.
pub(crate) fn memory_directory() -> Option<PathBuf> {
    let real = MEMORY_DIRECTORY?;
    #[cfg(feature = "test-util")]
    if let Some(disk) = SimulatedDisk::current() {
        return Some(disk.memory_directory());
    }
    Some(real.into())
}

/// Replaces the contents of a small file, which only this user can read if it is new.
pub(crate) fn write_private(path: &Path, text: &str) -> io::Result<()> {
    io::Write::write_all(
        &mut private_file().truncate(true).open(path)?,
        text.as_bytes(),
    )
}

/// Returns whether each user of this machine who reaches a folder can read one of its files.
pub(crate) fn is_readable_by_all(dir: &Path) -> bool {
    let has =
        |path: &Path, bit| (path.metadata()).is_ok_and(|it| it.permissions().mode() & bit != 0);
    let mut files = dir
        .read_dir()
        .into_iter()
        .flatten()
        .flatten()
        .map(|it| it.path());
    has(dir, 0o001) && files.any(|it| it.is_file() && has(&it, 0o004))
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE_BYTES: u64 = 16 << 20;

    /// Returns the bytes that this thread reads from a disk during `work`.
    fn read_from_disk(work: impl FnOnce()) -> u64 {
        let total = || {
            let counters = std::fs::read_to_string("/proc/thread-self/io").ok()?;
            let mut lines = counters.lines();
            let bytes = lines.find_map(|it| it.strip_prefix("read_bytes: "))?;
            bytes.parse().ok()
        };
        let before = total().unwrap_or(0);
        work();
        total().unwrap_or(0) - before
    }

    /// Reads a file into the cache as a cold start does. Returns false if the file system has no
    /// disk, or does not count its reads.
    fn start_cold(path: &Path) -> bool {
        let file = File::open(path).unwrap();
        file.sync_all().unwrap();
        let length = file.metadata().unwrap().len();
        platform::drop_cached(path, 0..length);
        read_from_disk(|| read_into_cache(&file)) > 0
    }

    #[test]
    fn the_small_steps_of_a_scrub_read_a_cached_file_from_the_disk() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, vec![7; FILE_BYTES as usize]).unwrap();
        if !start_cold(file.path()) {
            return;
        }
        let mut step = vec![0; 256 << 10];
        let read = read_from_disk(|| {
            for start in (0..FILE_BYTES).step_by(step.len()) {
                drop_cached(file.path(), start..start + step.len() as u64);
                file.as_file().read_exact(&mut step).unwrap();
            }
        });
        assert!(read >= FILE_BYTES * 3 / 4, "{read}");
    }

    #[test]
    fn the_check_of_a_cached_database_reads_the_disk() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let open = || drop(CheckedDatabase::open(Database::builder(), file.path()).unwrap());
        open();
        if start_cold(file.path()) {
            assert!(read_from_disk(open) > 0);
        }
    }
}
