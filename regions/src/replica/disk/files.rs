//! [`DataFiles`]: `quorate.redb` and `raft.log`, as the writing thread uses them.
//!
//! Each transaction of the one and each batch of the other is a *commit*, and has the next number.
//! A start checks by these numbers that both files are of one time, and the commit mark checks that
//! they are not older copies.

use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use redb::WriteTransaction;

use super::super::raft::{LogEntry, encoded};
use super::commit_mark::CommitMark;
use super::database::FILE;
use super::log::{self, LogFile, Upkeep};
use super::rewrite::replace_by_copy;
use super::tables::{DiskKey, entries};
use super::upgrade;
use super::write::{LogWrite, Write, apply};
use super::writer::{Shared, invalid, io_error};
use crate::format;
use crate::os::disk::{CheckedDatabase, drop_all_cached, drop_cached};

/// The files as a start has found them.
pub(super) struct OpenedFiles {
    pub(super) database: CheckedDatabase,
    /// `None` while the log is a table of the database.
    pub(super) log: Option<LogFile>,
    pub(super) commits: u64,
    pub(super) mark: CommitMark,
}

/// The open files. After a failed write they refuse all further work: after a failed sync nothing
/// is certain about the disk, and a later sync that succeeds proves nothing, because the kernel may
/// have dropped the pages.
pub(super) struct DataFiles {
    database: CheckedDatabase,
    log: Option<LogFile>,
    commits: u64,
    mark: CommitMark,
    shared: Arc<Shared>,
    log_move: upgrade::LogMove,
    /// The kind and the text of the first failure.
    failure: Option<(io::ErrorKind, String)>,
}

impl DataFiles {
    pub(super) fn new(opened: OpenedFiles, shared: Arc<Shared>) -> Self {
        let OpenedFiles {
            database,
            log,
            commits,
            mark,
        } = opened;
        Self {
            database,
            log,
            commits,
            mark,
            shared,
            log_move: upgrade::LogMove::default(),
            failure: None,
        }
    }

    /// Returns the error of the write that has failed, if one has.
    pub(super) fn check(&self) -> io::Result<()> {
        match &self.failure {
            Some((kind, what)) => Err(io::Error::new(*kind, what.clone())),
            None => Ok(()),
        }
    }

    pub(super) fn has_log_file(&self) -> bool {
        self.log.is_some()
    }

    /// Adds a batch to the log.
    pub(super) fn append(&mut self, writes: &[LogWrite]) -> io::Result<()> {
        self.move_log_when_due()?;
        let Some(has_grown) = self.change_log(|log| log.reserve(writes))? else {
            return self.commit(|it| upgrade::append(it, writes));
        };
        if has_grown {
            self.commit(|_| Ok(()))?;
        }
        let commit = self.commits + 1;
        self.change_log(|log| log.append(commit, writes))?;
        self.note_commit();
        Ok(())
    }

    /// Changes single values in one transaction.
    pub(super) fn write(&mut self, writes: &[Write]) -> io::Result<()> {
        for write in writes {
            match (write, &mut self.log) {
                (Write::Purge(last, _), Some(log)) => {
                    log.forget_up_to(*last);
                    log.free_blocks();
                }
                (Write::Purge(..), None) => self.log_move.note_purge(),
                (Write::RemoveRaftState, _) => {
                    // The next start removes the file of the log.
                    self.log = None;
                    self.shared.is_proved.store(false, Ordering::Relaxed);
                }
                (Write::Put(..) | Write::Remove(_), _) => {}
            }
        }
        let has_table = self.log.is_none();
        self.commit(|it| {
            if has_table {
                upgrade::purge(it, writes)?;
            }
            apply(it, writes)
        })?;
        if writes.iter().any(|it| matches!(it, Write::RemoveRaftState)) {
            self.mark.remove();
        }
        self.change_log(|log| log.trim()).map(drop)
    }

    pub(super) fn read(&self, indexes: RangeInclusive<u64>) -> io::Result<Vec<LogEntry>> {
        let decode = |entry: io::Result<(u64, Vec<u8>)>| {
            let entry = format::decode::<encoded::Entry>(&entry?.1);
            Ok(entry.map_err(invalid)?.1.into())
        };
        let entries = entries(&self.database, self.log.as_ref(), indexes);
        let read = entries.and_then(|it| it.map(decode).collect());
        read.inspect_err(|error| self.review_log(error))
    }

    /// Checks one slot of the log on the disk.
    pub(super) fn scrub(&self, slot: u32) -> io::Result<Upkeep> {
        let Some(log) = &self.log else {
            return Ok(Upkeep::Ended);
        };
        let path = self.shared.records.dir().join(log::FILE);
        drop_cached(&path, LogFile::slot_bytes(slot));
        let upkeep = log
            .scrub(slot)
            .inspect_err(|error| self.review_log(error))?;
        if upkeep == Upkeep::Ended {
            drop_all_cached(&path);
        }
        Ok(upkeep)
    }

    /// Overwrites the free pages in one slot of the log.
    pub(super) fn erase(&mut self, slot: u32) -> io::Result<Upkeep> {
        Ok(self
            .change_log(|log| log.erase(slot))?
            .unwrap_or(Upkeep::Ended))
    }

    /// Writes the entries again, which frees all older blocks of the log, and replaces
    /// `quorate.redb` by a copy. Returns the old file.
    pub(super) fn rewrite(&mut self) -> io::Result<CheckedDatabase> {
        if let Some(log) = &self.log {
            let entries = log.entries(0..=u64::MAX);
            let writes = entries.map(|it| it.map(|(index, entry)| LogWrite::Entry(index, entry)));
            let writes: io::Result<Vec<_>> = writes.collect();
            self.append(&writes.inspect_err(|error| self.review_log(error))?)?;
            self.log.iter_mut().for_each(LogFile::free_blocks);
            self.write(&[])?;
        }
        let copy = replace_by_copy(self.shared.records.dir(), &self.database);
        let copy = copy.inspect_err(|error| self.shared.health.review(FILE, error))?;
        // Sync the rename. Otherwise a crash could bring back the old file, which would lack the
        // writes that follow.
        if let Err(error) = self.shared.records.sync_dir() {
            self.fail(FILE, &error);
        }
        *self.shared.checksums.lock() = copy.checksums();
        Ok(std::mem::replace(&mut self.database, copy))
    }

    pub(super) fn close(mut self) {
        if self.log.is_some() {
            // This stores the end of the log, so that the next start misses no batch in silence. A
            // failure has the effect of a crash.
            drop(self.write(&[]));
        }
        // The lock on `quorate.redb` guards the whole directory, so the other files must close
        // first.
        self.shared.records.close();
        self.log = None;
        if self.shared.is_proved.load(Ordering::Relaxed) {
            self.mark.close(self.commits);
        }
    }

    /// Moves the log from its table to its file, once the region writes the format that has it.
    fn move_log_when_due(&mut self) -> io::Result<()> {
        if self.log.is_some() {
            return Ok(());
        }
        self.check()?;
        self.log = self.log_move.copy_if_due(&self.database, &self.shared);
        if self.log.is_some() {
            self.commit(upgrade::clear)?;
        }
        Ok(())
    }

    /// Writes to the file of the log. Returns `None` if the log has no file yet.
    fn change_log<T>(
        &mut self,
        change: impl FnOnce(&mut LogFile) -> io::Result<T>,
    ) -> io::Result<Option<T>> {
        self.check()?;
        let changed = self.log.as_mut().map(change).transpose();
        changed.inspect_err(|error| self.fail(log::FILE, error))
    }

    /// Commits a change of `quorate.redb`, together with the commit's number and the log's layout.
    fn commit(
        &mut self,
        change: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>,
    ) -> io::Result<()> {
        self.check()?;
        let committed = self.try_commit(change);
        committed.inspect_err(|error| self.fail(FILE, error))?;
        self.note_commit();
        Ok(())
    }

    fn try_commit(
        &self,
        change: impl FnOnce(&WriteTransaction) -> Result<(), redb::Error>,
    ) -> io::Result<()> {
        let mut transaction = self.database.begin_write().map_err(io_error)?;
        let (version, mut values) = (upgrade::version_of_commits(self.log.as_ref()), Vec::new());
        if let Some(log) = &self.log {
            let layout = format::encode(version, log.layout()).map_err(io::Error::other)?;
            values.push(Write::Put(DiskKey::LogLayout, layout));
            // Otherwise redb would take a damaged commit for an unfinished one, and undo it.
            transaction.set_two_phase_commit(true);
        }
        let commits = format::encode(version, &(self.commits + 1)).map_err(io::Error::other)?;
        values.push(Write::Put(DiskKey::Commits, commits));
        change(&transaction)
            .and_then(|()| apply(&transaction, &values))
            .map_err(io_error)?;
        transaction.commit().map_err(io_error)
    }

    fn note_commit(&mut self) {
        self.commits += 1;
        if self.shared.is_proved.load(Ordering::Relaxed) {
            self.mark.set(self.commits);
        }
    }

    /// Records the error of a read of entries, if it shows damage.
    fn review_log(&self, error: &io::Error) {
        let file = if self.log.is_some() { log::FILE } else { FILE };
        self.shared.health.review(file, error);
    }

    /// Notes a failure after which nothing is written any more.
    fn fail(&mut self, file: &str, error: &io::Error) {
        self.shared.health.review(file, error);
        // Damage is logged elsewhere, once it is known whether the node can repair it.
        if self.shared.health.damage().is_none() {
            tracing::error!(
                error = error.to_string(),
                "a write to the data directory failed and this replica stops; repair the disk and start the node again"
            );
        }
        self.failure = Some((error.kind(), error.to_string()));
    }
}
