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

/// Reads a file from start to end, for the kernel's cache. The check follows redb's trees, and
/// would otherwise wait for the disk at each page. An error is left to that check.
fn read_into_cache(file: &File) {
    let length = file.metadata().map_or(0, |it| it.len());
    let mut file = BufReader::with_capacity(SEQUENTIAL_READ_BYTES, file.take(length));
    while let Ok(bytes @ 1..) = file.fill_buf().map(<[u8]>::len) {
        file.consume(bytes);
    }
}

/// Lets the next read of these bytes reach the disk, instead of the kernel's cache.
pub(crate) fn drop_cached(path: &Path, bytes: Range<u64>) {
    if !is_simulated() {
        platform::drop_cached(path, bytes);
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
