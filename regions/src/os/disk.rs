//! The system calls that read files and make them durable. A simulation replaces these calls, so
//! that it can inject disk faults.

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
/// The size and the alignment of the largest folios, the units of the kernel's page cache. When
/// Linux is asked to drop a range from the cache, it keeps each folio that crosses an end of the
/// range. So ranges must be aligned to this size.
const FOLIO_BYTES_MAX: u64 = 2 << 20;

/// A database with checksums, so that a read either returns what was written or fails.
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
        Self::on(builder, Arc::new(FileBackend::new(file)))
    }

    /// Works like [`open`](Self::open), but on any storage backend.
    pub(crate) fn on(
        builder: Builder,
        storage: Arc<dyn StorageBackend>,
    ) -> Result<Self, DatabaseError> {
        // Skipping repeated writes has two conditions, and both are met: a replica stops writing
        // after a failed sync, and `open` drops the kernel's cache of the file.
        let file = CheckedFile::without_repeated_writes();
        let database = file.open(builder, storage)?;
        Ok(Self { database, file })
    }

    /// Returns the checksums for a *scrub*, which reads the whole file to find damage. They do not
    /// keep the database open.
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

/// Opens a file that is no database, so that its reads come from the disk.
pub(crate) fn open_storage(path: &Path) -> io::Result<Box<dyn StorageBackend>> {
    let file = File::options().read(true).write(true).open(path)?;
    forget_cached(&file, path);
    storage(file)
}

/// Returns a file as a storage whose writes a simulation can tear, damage or lose.
#[cfg_attr(
    not(feature = "test-util"),
    expect(clippy::unnecessary_wraps, reason = "a simulated disk can fail")
)]
pub(crate) fn storage(file: File) -> io::Result<Box<dyn StorageBackend>> {
    #[cfg(feature = "test-util")]
    if let Some(disk) = SimulatedDisk::current() {
        return Ok(Box::new(disk.open(file)?));
    }
    Ok(Box::new(FileBackend::new(file)))
}

/// Drops a file from the kernel's cache after a sequential read. The kernel caches such a read in
/// large folios, and handles a whole folio at each later write of one page.
pub(crate) fn drop_all_cached(path: &Path) {
    drop_cached(path, 0..path.metadata().map_or(0, |it| it.len()));
}

/// Drops a file from the kernel's cache, so that the check of the database reads what is really on
/// the disk. After a failed sync, the cache still has the bytes that could not be written, and
/// treats them as written. The file is synced first, because the kernel does not drop dirty pages.
fn forget_cached(file: &File, path: &Path) {
    let length = file.metadata().map_or(0, |it| it.len());
    if length > 0 && !is_simulated() {
        // An error can be ignored, because the check finds out what has reached the disk.
        drop(file.sync_data());
        drop_cached(path, 0..length);
    }
}

/// Reads a file from start to end, to load it into the kernel's cache. The check of the database
/// follows redb's trees in random order, and would otherwise wait for the disk at each page. A read
/// error is ignored here, because that check reports it.
fn read_into_cache(file: &File) {
    let length = file.metadata().map_or(0, |it| it.len());
    let mut file = BufReader::with_capacity(SEQUENTIAL_READ_BYTES, file.take(length));
    while let Ok(bytes @ 1..) = file.fill_buf().map(<[u8]>::len) {
        file.consume(bytes);
    }
}

/// Drops a part of a file from the kernel's cache, so that a sequential scan reads from the disk.
/// `bytes` is the range that the scan reads next. Drops each aligned window of [`FOLIO_BYTES_MAX`]
/// bytes that begins within that range.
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

/// Syncs a directory, so that created, renamed and deleted files stay so after a loss of power.
pub(crate) fn sync_dir(dir: &Path) -> io::Result<()> {
    sync_open_dir(&File::open(dir)?)
}

/// Works like [`sync_dir`], for a directory that is already open. Succeeds without a sync on file
/// systems that cannot sync a directory, such as some network file systems.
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

/// Replaces the contents of a small file. If the file is new, only this user can read it.
pub(crate) fn write_private(path: &Path, text: &str) -> io::Result<()> {
    io::Write::write_all(
        &mut private_file().truncate(true).open(path)?,
        text.as_bytes(),
    )
}

/// Returns whether any file in `dir` can be read by every user of this machine who can reach `dir`.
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
        counted("read_bytes: ", work)
    }

    /// Returns by how much `work` raises one of this thread's counters of input and output.
    fn counted(counter: &str, work: impl FnOnce()) -> u64 {
        let total = || {
            let counters = std::fs::read_to_string("/proc/thread-self/io").ok()?;
            let mut lines = counters.lines();
            let bytes = lines.find_map(|it| it.strip_prefix(counter))?;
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
    fn a_transaction_that_outgrows_the_cache_writes_its_pages_once() {
        use redb::{ReadableDatabase as _, ReadableTable as _};

        const PAGES: u64 = 4_000;
        let table = redb::TableDefinition::<u64, &[u8]>::new("rows");
        let file = tempfile::NamedTempFile::new().unwrap();
        let open = || {
            let mut builder = Database::builder();
            builder.set_cache_size(4 << 20);
            CheckedDatabase::open(builder, file.path()).unwrap()
        };
        let written = counted("wchar: ", || {
            let database = open();
            let transaction = database.begin_write().unwrap();
            let mut rows = transaction.open_table(table).unwrap();
            for key in 0..PAGES {
                rows.insert(key, &[key as u8; 4_000][..]).unwrap();
            }
            drop(rows);
            transaction.commit().unwrap();
        });
        assert!(written < PAGES * 4_096 * 3 / 2, "{written}");

        let database = open();
        let rows = database.begin_read().unwrap().open_table(table).unwrap();
        let rows = rows
            .iter()
            .unwrap()
            .map(|it| it.unwrap().1.value().to_vec());
        assert!(rows.eq((0..PAGES).map(|key| vec![key as u8; 4_000])));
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
