//! Replaces `quorate.redb` by a copy of its live contents, which has no bytes of removed values.
//!
//! The copy is complete and on disk before it is renamed to `quorate.redb`. So a crash leaves
//! either the old file or the copy, and both have the same contents.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;

use redb::{Database, ReadableDatabase as _, ReadableTable as _};

use crate::os::disk::CheckedDatabase;

use super::database::{FILE, builder};
use super::new_file::TemporaryPath;
use super::tables::{DiskKey, VALUES};
use super::upgrade;
use super::write::put_snapshot;
use super::writer::io_error;

/// The name of a copy that is not complete.
pub(super) const NEW_FILE: &str = "quorate.redb.new";

/// Copies `database`, and renames the copy to `quorate.redb`. After an error nothing has changed.
/// After a success the caller must sync the directory, and write only to the copy.
pub(super) fn replace_by_copy(dir: &Path, database: &Database) -> io::Result<CheckedDatabase> {
    let (path, _file) = TemporaryPath::create(dir, NEW_FILE)?;
    let copy = CheckedDatabase::open(builder(), &path.0).map_err(io_error)?;
    fill(&copy, database).map_err(io_error)?;
    // Take the lock that every process takes while it opens the directory. Otherwise another
    // process could open the old file now, lock that file once this process has closed it, and
    // believe that it owns the directory.
    let lock = File::open(dir)?;
    if let Err(TryLockError::WouldBlock) = lock.try_lock() {
        return Err(io::Error::other("another process is opening the directory"));
    }
    let renamed = fs::rename(&path.0, dir.join(FILE));
    drop(lock.unlock());
    renamed.map(|()| copy)
}

fn fill(copy: &Database, database: &Database) -> Result<(), redb::Error> {
    let (from, mut to) = (database.begin_read()?, copy.begin_write()?);
    // Otherwise redb would take damage for an unfinished commit, and go back to the empty file.
    to.set_two_phase_commit(true);
    {
        let (old_values, mut values) = (from.open_table(VALUES)?, to.open_table(VALUES)?);
        for row in old_values.iter()? {
            let (key, value) = row?;
            if key.value() == DiskKey::Snapshot.name() {
                put_snapshot(&mut values, value.value())?;
            } else {
                values.insert(key.value(), value.value())?;
            }
        }
    }
    upgrade::copy(&from, &to)?;
    Ok(to.commit()?)
}
