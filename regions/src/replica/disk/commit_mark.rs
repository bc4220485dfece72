//! A note in the machine's memory: how many commits a data file has, and which process made them.
//!
//! The number of commits is in the data file too. If a disk is restored from a copy while the
//! machine runs, the file has fewer commits than the mark (L26). If it has as many, the process in
//! the mark was the last one that had the file open. As the file is locked for one process, that
//! one is dead (L27). After a restart of the machine there is no mark, and nothing is known.
//!
//! A mark of another user does not count, because this process could not keep it up to date. If
//! that mark cannot be removed, this process uses a second name, with the id of its user.

use std::fs::File;
use std::io::{Seek, Write};
use std::path::PathBuf;

use crate::formation::DiskId;
use crate::id::ProcessId;
use crate::os::disk::memory_directory;

use super::private_file;

/// The mark of one data file, and the process that sets it.
pub(super) struct CommitMark {
    /// The usual name, and the second one. `None` on a system that can keep no marks.
    paths: Option<[PathBuf; 2]>,
    file: Option<File>,
    process: ProcessId,
}

impl CommitMark {
    pub(super) fn new(disk: DiskId, process: ProcessId) -> Self {
        let user = private_file::user();
        let names = [format!("quorate-{disk}"), format!("quorate-{disk}-{user}")];
        Self {
            paths: memory_directory().map(|it| names.map(|name| it.join(name))),
            file: None,
            process,
        }
    }

    /// Returns the number of commits and the process in the mark.
    pub(super) fn read(&self) -> Option<(u64, ProcessId)> {
        let mark = self
            .paths
            .iter()
            .flatten()
            .find_map(|it| private_file::read(it))?;
        let (commits, process) = mark.split_first_chunk()?;
        let process = ProcessId(u128::from_le_bytes(*process.first_chunk()?));
        Some((u64::from_le_bytes(*commits), process))
    }

    /// Sets the mark. If that fails there is none, so that a later start proves nothing.
    pub(super) fn set(&mut self, commits: u64) {
        if let Err(error) = self.try_set(commits) {
            tracing::debug!("no mark of the data file in memory: {error}");
            self.remove();
        }
    }

    /// Sets the mark without a process: this one closes the file, but may still run.
    pub(super) fn close(&mut self, commits: u64) {
        self.process = ProcessId(0);
        self.set(commits);
    }

    pub(super) fn remove(&mut self) {
        self.file = None;
        for path in self.paths.iter().flatten() {
            // Most likely there is none.
            drop(std::fs::remove_file(path));
        }
    }

    fn try_set(&mut self, commits: u64) -> std::io::Result<()> {
        if self.file.is_none() {
            self.remove();
            let Some([usual, second]) = &self.paths else {
                return Ok(());
            };
            let file = private_file::create(usual).or_else(|_| private_file::create(second));
            self.file = Some(file?);
        }
        let mut mark = [0; 24];
        mark[..8].copy_from_slice(&commits.to_le_bytes());
        mark[8..].copy_from_slice(&self.process.0.to_le_bytes());
        if let Some(file) = &mut self.file {
            file.rewind()?;
            file.write_all(&mark)?;
        }
        Ok(())
    }
}
