//! The log of formats 1 to 6, which is a table of `quorate.redb`, and its move to `raft.log`.
//!
//! A replica keeps that table until its region writes format 7, so that the previous release can
//! open the directory until then. The next release deletes [`append`] and [`purge`], and moves the
//! log at the start. The rest stays, because a data directory may be of any age.
//!
//! The move fills and syncs the new file. One commit then stores its layout and empties the table.
//! A crash before that commit leaves a file that no layout names, which the next start removes.

use std::io;
use std::ops::RangeInclusive;

use redb::{
    Database, ReadTransaction, ReadableDatabase as _, ReadableTable as _, TableDefinition,
    WriteTransaction,
};

use super::database::FILE;
use super::log::{self, LogFile};
use super::new_file::TemporaryPath;
use super::rows::RecordsFile;
use super::tables::{DiskKey, VALUES};
use super::write::{LogWrite, Write};
use super::writer::{Shared, io_error};
use crate::format::FormatVersion;
use crate::os::disk::storage;

/// The table of log entries by index.
pub(super) const LOG: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("log");
/// The largest log that is moved. No entry can be written meanwhile, and lease renewals must not
/// wait long. A purge leaves less than this, unless a replica is catching up.
const MOVED_BYTES_MAX: usize = 48 << 20;

/// The move of the log from its table to its file.
#[derive(Default)]
pub(super) struct LogMove {
    /// Whether the log could not leave its table. The next purge ends the wait.
    is_postponed: bool,
}

impl LogMove {
    pub(super) fn note_purge(&mut self) {
        self.is_postponed = false;
    }

    /// Returns a durable file with the entries of the table, once the region writes the format that
    /// has this file.
    pub(super) fn copy_if_due(&mut self, database: &Database, shared: &Shared) -> Option<LogFile> {
        if self.is_postponed || shared.formats.written() < FormatVersion::LOG_FILE {
            return None;
        }
        let copied = copy_to_file(database, &shared.records).unwrap_or_else(|error| {
            shared.health.review(FILE, &error);
            tracing::warn!(
                error = error.to_string(),
                "the log stays in {FILE} for now, which makes saves slower; the node tries again, so check its disk if this repeats"
            );
            None
        });
        self.is_postponed = copied.is_none();
        copied
    }
}

/// Returns the version with which the number of commits is stored. Earlier releases would ignore
/// the layout of the log's file, but they refuse a newer version of that number.
pub(super) fn version_of_commits(log: Option<&LogFile>) -> FormatVersion {
    log.map_or(FormatVersion::OLDEST, |_| FormatVersion::LOG_FILE)
}

/// Returns the index and the bytes of each entry within `indexes`.
pub(super) fn entries(
    database: &Database,
    indexes: RangeInclusive<u64>,
) -> io::Result<impl Iterator<Item = io::Result<(u64, Vec<u8>)>> + use<>> {
    let log = database.begin_read().map_err(io_error)?.open_table(LOG);
    let rows = log
        .map_err(io_error)?
        .range_owned(indexes)
        .map_err(io_error)?;
    Ok(rows.map(|row| {
        let (index, entry) = row.map_err(io_error)?;
        Ok((index.value(), entry.value().to_vec()))
    }))
}

pub(super) fn append(
    transaction: &WriteTransaction,
    writes: &[LogWrite],
) -> Result<(), redb::Error> {
    let (mut values, mut log) = (
        transaction.open_table(VALUES)?,
        transaction.open_table(LOG)?,
    );
    for write in writes {
        match write {
            LogWrite::Entry(index, entry) => drop(log.insert(index, entry.as_slice())?),
            LogWrite::TruncateFrom(first) => log.retain_in(first.., |_, _| false)?,
            LogWrite::Committed(id) => {
                values.insert(DiskKey::Committed.name(), id.as_slice())?;
            }
        }
    }
    Ok(())
}

/// Removes the entries that these writes purge or discard.
pub(super) fn purge(transaction: &WriteTransaction, writes: &[Write]) -> Result<(), redb::Error> {
    for write in writes {
        match write {
            Write::Purge(last, _) => transaction
                .open_table(LOG)?
                .retain_in(..=last, |_, _| false)?,
            Write::RemoveRaftState => clear(transaction)?,
            Write::Put(..) | Write::Remove(_) => {}
        }
    }
    Ok(())
}

/// Empties the table.
pub(super) fn clear(transaction: &WriteTransaction) -> Result<(), redb::Error> {
    transaction.delete_table(LOG)?;
    transaction.open_table(LOG)?;
    Ok(())
}

/// Copies the table into a new database.
pub(super) fn copy(from: &ReadTransaction, to: &WriteTransaction) -> Result<(), redb::Error> {
    let (old_log, mut log) = (from.open_table(LOG)?, to.open_table(LOG)?);
    for row in old_log.iter()? {
        let (index, entry) = row?;
        log.insert(index.value(), entry.value())?;
    }
    Ok(())
}

/// Returns a durable `raft.log` with the entries of the table, or `None` if they are too many.
/// After an error nothing has changed.
fn copy_to_file(database: &Database, records: &RecordsFile) -> io::Result<Option<LogFile>> {
    let (mut writes, mut bytes) = (Vec::new(), 0);
    for entry in entries(database, 0..=u64::MAX)? {
        let (index, entry) = entry?;
        bytes += entry.len();
        if bytes > MOVED_BYTES_MAX {
            return Ok(None);
        }
        writes.push(LogWrite::Entry(index, entry));
    }
    let (path, file) = TemporaryPath::create(records.dir(), log::FILE)?;
    let mut log = LogFile::new(storage(file)?, records.disk());
    log.reserve(&writes)?;
    // The number of the commit is not checked for a batch that the stored layout counts.
    log.append(0, &writes)?;
    records.sync_dir()?;
    path.keep();
    Ok(Some(log))
}
