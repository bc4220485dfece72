//! The commit mark: a small file in a memory-backed directory, such as `/dev/shm`, that says how
//! many commits `quorate.redb` and the log have together, and which process made those commits.
//!
//! These data files store the number too. If the disk is restored from a copy while the machine
//! runs, the files have fewer commits than the mark, which reveals the rollback (L26).
//! If the files have as many commits as the mark, or one more, the process in the mark was the last
//! to have them open. That process must be dead, because only one process at a time can lock the
//! files (L27). A restart of the machine removes the mark, and then neither conclusion is possible.
//!
//! A mark that belongs to another user is ignored, because this process could not keep it up to
//! date. If that mark cannot be removed, this process uses a second file name, which includes the
//! id of its own user.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::path::PathBuf;

use crate::formation::DiskId;
use crate::id::ProcessId;
use crate::os::disk::memory_directory;

use super::private_file;

/// The mark of one data file, and the process that sets it.
pub(super) struct CommitMark {
    /// The usual path of the mark, and the path with the user's id. `None` on a system that has no
    /// directory in memory.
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

    /// Sets the mark. If that fails, removes the mark, so that a later start draws no conclusion
    /// from an outdated one.
    pub(super) fn set(&mut self, commits: u64) {
        if let Err(error) = self.try_set(commits) {
            tracing::debug!("no mark of the data file in memory: {error}");
            self.remove();
        }
    }

    /// Sets the mark without a process id. This process is closing the data file but may keep
    /// running, so the next process must not take it for dead.
    pub(super) fn close(&mut self, commits: u64) {
        self.process = ProcessId(0);
        self.set(commits);
    }

    pub(super) fn remove(&mut self) {
        self.file = None;
        for path in self.paths.iter().flatten() {
            // The error is ignored, because most likely the file does not exist.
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
        if let Some(file) = &self.file {
            file.write_all_at(&mark, 0)?;
        }
        Ok(())
    }
}
