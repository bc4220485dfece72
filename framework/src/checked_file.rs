//! [`CheckedFile`]: wraps a file of the embedded database redb, so that reading a page returns
//! either the bytes that were written or an error.
//!
//! redb keeps a checksum of each page, but verifies it only when it checks a whole file. So the
//! whole file is checked when it is opened. From then on, this module keeps its own checksum of
//! each page in memory, and verifies it at each read. This also catches writes that the disk has
//! lost, and damage that would make a stored key appear to be absent. The file format is redb's
//! own, unchanged.
//!
//! One fault is not detected: the whole file going back to an earlier commit while it is closed.

use std::ops::{Bound, Range};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::{fmt, io};

use redb::{BackendError, Builder, Database, DatabaseError, ReadOnlyDatabase, StorageBackend};

use crate::runtime::lock::Mutex;

/// The size of redb's smallest page. Larger pages are multiples, and are aligned to this size.
const PAGE_BYTES: usize = 4_096;
/// The size of redb's header, at the start of the first page.
const HEADER_BYTES: usize = 320;
/// The checksum of a page that was neither checked nor written.
const UNKNOWN: u32 = 0;

/// The checksums of one file, which take 4 bytes for each 4 KiB. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct CheckedFile(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    /// The checksum of each page. For the first page, it is that of redb's header alone.
    sums: Mutex<Vec<u32>>,
    /// Whether redb has checked the file. Until then, a read records checksums.
    is_checked: AtomicBool,
    /// See [`CheckedFile::without_repeated_writes`].
    skips_repeated_writes: bool,
    /// The storage while it is open. A write keeps this locked, because its checksums and its bytes
    /// do not change at the same instant.
    storage: Mutex<Option<Weak<dyn StorageBackend>>>,
}

/// The cause of an [`io::Error`] of the kind `InvalidData`: a page could not be read, or has a
/// wrong checksum.
#[derive(Debug, thiserror::Error)]
pub struct DamagedPage {
    offset: u64,
    /// The error of the read; `None` if the read succeeded but returned the wrong bytes.
    source: Option<io::Error>,
}

impl CheckedFile {
    /// Creates a `CheckedFile` that skips a write if the file already contains the same bytes.
    ///
    /// A transaction that outgrows the cache of redb writes its pages early. Its commit reads them
    /// back for their checksums, and then writes most of them again without any change.
    ///
    /// After a failed sync, the kernel may return bytes that the disk lacks. A write of those bytes
    /// would then be skipped wrongly. So the caller must not write after such a failure, and must
    /// drop the file from the kernel's cache before opening it.
    pub fn without_repeated_writes() -> Self {
        Self(Arc::new(Shared {
            skips_repeated_writes: true,
            ..Shared::default()
        }))
    }

    /// Opens the database in `storage`, or creates one if the storage is empty. The first call
    /// reads all used pages. A later call, after the database was closed, relies on the checksums.
    ///
    /// # Errors
    ///
    /// Those of redb. A damaged file gives `Corrupted`, or an I/O error with a [`DamagedPage`].
    pub fn open(
        &self,
        mut builder: Builder,
        storage: Arc<dyn StorageBackend>,
    ) -> Result<Database, DatabaseError> {
        *self.0.storage.lock() = Some(Arc::downgrade(&storage));
        if !self.is_checked() {
            self.0.sums.lock().clear();
        }
        let file = self.clone();
        builder.set_check_integrity_on_open(!self.is_checked());
        let database = builder.create_with_backend(Backend { file, storage })?;
        self.0.is_checked.store(true, Ordering::Relaxed);
        Ok(database)
    }

    /// Opens a database that [`open`](Self::open) has checked and that was closed cleanly, without
    /// any write.
    pub(crate) fn open_read_only(
        &self,
        builder: &Builder,
        storage: Arc<dyn StorageBackend>,
    ) -> Result<ReadOnlyDatabase, DatabaseError> {
        debug_assert!(self.is_checked());
        let file = self.clone();
        builder.open_read_only_with_backend(Backend { file, storage })
    }

    /// Returns an offset at or after the end of the last page that has a checksum.
    pub fn end(&self) -> u64 {
        (self.0.sums.lock().len() * PAGE_BYTES) as u64
    }

    /// Reads the pages in this range, bypassing redb's cache, and verifies their checksums. The
    /// range must begin and end at multiples of 4 KiB. Pages that redb has freed since it wrote
    /// them are checked too.
    ///
    /// # Errors
    ///
    /// A [`DamagedPage`], or `BrokenPipe` if the database is closed.
    pub fn scrub(&self, bytes: Range<u64>) -> io::Result<()> {
        let open = |storage: &Option<Weak<_>>| storage.as_ref().and_then(Weak::upgrade);
        let storage = open(&self.0.storage.lock()).ok_or(io::ErrorKind::BrokenPipe)?;
        for offset in bytes.step_by(PAGE_BYTES) {
            // A concurrent write may cause a mismatch. So the page counts as damaged only if a
            // second read fails too, under the lock that excludes writes.
            if self.scrub_page(&*storage, offset).is_err() {
                let current = self.0.storage.lock();
                let storage = open(&current).ok_or(io::ErrorKind::BrokenPipe)?;
                self.scrub_page(&*storage, offset)?;
            }
        }
        Ok(())
    }

    fn scrub_page(&self, storage: &dyn StorageBackend, offset: u64) -> io::Result<()> {
        if self.sum(offset) == UNKNOWN {
            return Ok(());
        }
        let mut page = [0; PAGE_BYTES];
        let length = if offset == 0 {
            HEADER_BYTES
        } else {
            PAGE_BYTES
        };
        self.read(storage, offset, &mut page[..length])
    }

    fn read(&self, storage: &dyn StorageBackend, offset: u64, out: &mut [u8]) -> io::Result<()> {
        let read = storage.read(offset, out);
        read.map_err(|source| damaged(offset, Some(source.into())))?;
        // redb reads its magic number alone, and then the whole header.
        if out.len() < HEADER_BYTES {
            return Ok(());
        }
        for (offset, page) in pages(offset, out) {
            match self.sum(offset) {
                UNKNOWN if !self.is_checked() => _ = self.set_sum(offset, checksum(page)),
                sum if sum == checksum(page) => {}
                _ => return Err(damaged(offset, None)),
            }
        }
        Ok(())
    }

    fn is_checked(&self) -> bool {
        self.0.is_checked.load(Ordering::Relaxed)
    }

    fn sum(&self, offset: u64) -> u32 {
        let sums = self.0.sums.lock();
        sums.get(page_number(offset)).copied().unwrap_or(UNKNOWN)
    }

    /// Returns the checksum that the page had before.
    fn set_sum(&self, offset: u64, sum: u32) -> u32 {
        let (mut sums, number) = (self.0.sums.lock(), page_number(offset));
        if sums.len() <= number {
            sums.resize(number + 1, UNKNOWN);
        }
        std::mem::replace(&mut sums[number], sum)
    }
}

impl DamagedPage {
    /// Returns whether a `DamagedPage` is the cause of `error`.
    pub fn has_caused(error: &io::Error) -> bool {
        matches!(error.get_ref(), Some(cause) if cause.is::<Self>())
    }
}

impl fmt::Display for DamagedPage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the page at byte {} ", self.offset)?;
        match &self.source {
            Some(error) => write!(f, "cannot be read: {error}"),
            None => f.write_str("has a wrong checksum"),
        }
    }
}

/// The storage as redb sees it.
#[derive(Debug)]
struct Backend {
    file: CheckedFile,
    storage: Arc<dyn StorageBackend>,
}

impl Backend {
    /// Returns whether the file has exactly this page. Equal checksums alone do not prove that.
    fn has(&self, offset: u64, page: &[u8]) -> bool {
        let stored = &mut [0; PAGE_BYTES][..page.len()];
        self.storage.read(offset, stored).is_ok() && stored == page
    }
}

impl StorageBackend for Backend {
    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        Ok(self.file.read(&*self.storage, offset, out)?)
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), BackendError> {
        let _writing = self.file.0.storage.lock();
        let mut may_repeat = self.file.0.skips_repeated_writes;
        for (offset, page) in pages(offset, bytes) {
            let sum = checksum(page);
            may_repeat &= self.file.set_sum(offset, sum) == sum;
        }
        if may_repeat && pages(offset, bytes).all(|(offset, page)| self.has(offset, page)) {
            return Ok(());
        }
        // After a failed write the pages may contain any bytes, which must not count as damage.
        self.storage.write(offset, bytes).inspect_err(|_| {
            for (offset, _) in pages(offset, bytes) {
                self.file.set_sum(offset, UNKNOWN);
            }
        })
    }

    fn set_len(&self, length: u64) -> Result<(), BackendError> {
        let _writing = self.file.0.storage.lock();
        self.file.0.sums.lock().truncate(page_number(length));
        self.storage.set_len(length)
    }

    fn close(&self) -> Result<(), BackendError> {
        *self.file.0.storage.lock() = None;
        self.storage.close()
    }

    fn len(&self) -> Result<u64, BackendError> {
        self.storage.len()
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        self.storage.sync_data()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.storage.try_lock_range(start, end)
    }

    fn try_lock_shared_range(
        &self,
        start: Bound<u64>,
        end: Bound<u64>,
    ) -> Result<bool, BackendError> {
        self.storage.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.storage.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.storage.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.storage.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.storage.query_lock_range(start, end)
    }
}

/// Splits the bytes at `offset` into pages, each with its own offset.
fn pages(offset: u64, bytes: &[u8]) -> impl Iterator<Item = (u64, &[u8])> {
    (offset..).step_by(PAGE_BYTES).zip(bytes.chunks(PAGE_BYTES))
}

fn page_number(offset: u64) -> usize {
    (offset / PAGE_BYTES as u64) as usize
}

fn checksum(page: &[u8]) -> u32 {
    crc32fast::hash(page).max(UNKNOWN + 1)
}

fn damaged(offset: u64, source: Option<io::Error>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, DamagedPage { offset, source })
}
