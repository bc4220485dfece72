//! [`SpaceFile`]: the rows of one space, in one file of redb. All calls block.
//!
//! The file has one table, `rows`, from bytes to bytes. This form is stored for ever.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use redb::backends::FileBackend;
use redb::{Database, Error, ReadOnlyTable, ReadableDatabase, ReadableTable, TableDefinition};

use super::{RowPage, RowRange};
use crate::checked_file::CheckedFile;
use crate::runtime::private_files::private_file;

const ROWS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("rows");
/// The cache of one open file. The operating system has a larger one.
const CACHE_BYTES: usize = 512 << 10;
/// No further row is added to a page once it has reached this size.
const PAGE_BYTES: usize = 1 << 20;

/// An open file. Only one `SpaceFile` can be open for a path at a time.
#[derive(Debug)]
pub(super) struct SpaceFile(Database);

/// The rows of a file, for reading.
pub(super) struct SpaceRows(ReadOnlyTable<&'static [u8], &'static [u8]>);

impl SpaceFile {
    /// Writes a file without rows, in place of any other at `path`.
    pub(super) fn create(path: &Path) -> Result<(), Error> {
        private_file().truncate(true).open(path)?;
        Self(builder().create(path)?).write(&[])
    }

    /// Opens a file. Unless `checks` already has its checksums, reads the whole file to check it.
    /// redb itself trusts a damaged file, and may then hide rows or abort the process by a double
    /// panic.
    pub(super) fn open(path: &Path, checks: &CheckedFile) -> Result<Self, Error> {
        let file = File::options().read(true).write(true).open(path)?;
        // redb would treat an empty file as a new database, so all rows would seem to be absent.
        if file.metadata()?.len() == 0 {
            return Err(io::Error::other("the file is empty").into());
        }
        let storage = Arc::new(FileBackend::new(file));
        Ok(Self(checks.open(builder(), storage)?))
    }

    /// Saves or deletes rows. They are on disk afterwards.
    pub(super) fn write(&self, rows: &[(Bytes, Option<Bytes>)]) -> Result<(), Error> {
        let mut transaction = self.0.begin_write()?;
        // Otherwise redb mistakes a damaged commit for an unfinished one, and silently undoes it.
        transaction.set_two_phase_commit(true);
        let mut table = transaction.open_table(ROWS)?;
        for (key, value) in rows {
            match value {
                Some(value) => table.insert(&**key, &**value)?,
                None => table.remove(&**key)?,
            };
        }
        drop(table);
        Ok(transaction.commit()?)
    }

    pub(super) fn rows(&self) -> Result<SpaceRows, Error> {
        SpaceRows::of(&self.0)
    }

    /// Reads a file that was closed cleanly, without the writes of [`open`](Self::open).
    pub(super) fn read_closed<T>(
        path: &Path,
        checks: &CheckedFile,
        work: impl FnOnce(&SpaceRows) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let storage = Arc::new(FileBackend::new(File::open(path)?));
        let file = checks.open_read_only(&builder(), storage)?;
        work(&SpaceRows::of(&file)?)
    }
}

impl SpaceRows {
    fn of(file: &impl ReadableDatabase) -> Result<Self, Error> {
        Ok(Self(file.begin_read()?.open_table(ROWS)?))
    }

    pub(super) fn is_empty(&self) -> Result<bool, Error> {
        Ok(self.0.first()?.is_none())
    }

    pub(super) fn get(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        Ok(self
            .0
            .get(key)?
            .map(|it| Bytes::copy_from_slice(it.value())))
    }

    pub(super) fn range(&self, range: &RowRange) -> Result<RowPage, Error> {
        let mut rows = self.0.range(&*range.from..&*range.to)?;
        let mut next = || {
            if range.is_reversed {
                rows.next_back()
            } else {
                rows.next()
            }
        };
        let (mut page, mut bytes) = (RowPage::default(), 0);
        while page.last.is_none()
            && let Some((key, value)) = next().transpose()?
        {
            let [key, value] = [key.value(), value.value()].map(Bytes::copy_from_slice);
            bytes += key.len() + value.len();
            page.rows.push((key.clone(), value));
            page.last =
                (bytes >= PAGE_BYTES || page.rows.len() >= range.limit.into()).then_some(key);
        }
        Ok(page)
    }
}

fn builder() -> redb::Builder {
    let mut builder = Database::builder();
    builder.set_cache_size(CACHE_BYTES);
    builder
}
