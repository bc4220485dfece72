//! A node's data directory. The file `quorate.redb` has the node's identity, the state of its
//! region's formation, and the vote of the Raft group, whose log is in [`raft.log`](log). It also
//! has the Raft snapshot until the region has records. From then on, the snapshot is in
//! [`records.redb`](rows).
//!
//! One process at a time can open the directory. All writes to `quorate.redb` and to the log
//! (`files`) go through one thread (`writer`), in order, and a write is on disk before it is
//! confirmed (L25). `deletions` notes that the files have the bytes of deleted keys, and `rewrite`
//! replaces `quorate.redb` by a copy without them. `upgrade` has the log of earlier formats.
//!
//! Each page is checked when it is read. `health` collects the problems found, `damaged` handles a
//! directory that has failed its check, and `group_note` remembers the Raft group of such a
//! directory. `commit_mark` detects a disk that was rolled back. A disk is *doubted* while such a
//! rollback cannot be ruled out, and *proved* otherwise.

mod commit_mark;
#[cfg(test)]
mod damage_tests;
mod damaged;
mod database;
mod deletions;
#[cfg(all(test, feature = "test-util", target_os = "linux"))]
mod fault_tests;
mod files;
mod group_note;
mod health;
mod log;
mod new_file;
pub(crate) mod private_file;
mod rewrite;
mod rows;
mod tables;
mod upgrade;
mod write;
mod writer;

#[cfg(test)]
pub(super) use self::rows::CheckpointHeader;
pub use self::rows::DiskRoom;
pub(super) use self::rows::{
    Checkpoint, Fullness, NewRecordsFile, RECORDS_FILE, RecordsFile, ReplacedFile, Row, RowChanges,
    RowView, StoredRows,
};
pub(crate) use damaged::{CheckedDir, DamagedDir, DirPlace};
pub(super) use damaged::{delete_set_aside, has_set_aside};
pub(crate) use database::FILE;
pub(super) use deletions::Deletions;
pub(crate) use health::Damage;
#[cfg(test)]
pub(super) use log::LogLayout;
pub(super) use log::{FILE as LOG_FILE, Upkeep};
pub(super) use new_file::TemporaryPath;
pub(super) use tables::{DiskKey, StoredRaftState};
pub(super) use write::{LogWrite, Write};
pub(super) use writer::{Writer, closed, io_error};

use std::io;
use std::path::{Path, PathBuf};

use quorate::host::spawn_disk_work;
use serde::{Deserialize, Serialize};

use crate::format::{self, FormatVersion};
use crate::formation::{DiskId, FormationState, FormedGroup};
use crate::id::{NodeName, ProcessId, RaftGroupId, RegionName, StartId};
use crate::os::disk::CheckedDatabase;

use super::error::OpenError;
use commit_mark::CommitMark;
use files::OpenedFiles;
use writer::invalid;

/// The node to which a data directory belongs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataDirOwner {
    /// The name of the cluster.
    pub cluster: String,
    /// The region of the node.
    pub region: RegionName,
    /// The name of the node.
    pub node: NodeName,
}

/// An open data directory whose replica has not been started.
///
/// Dropping it closes the directory a little later; [`Self::close`] waits until it is closed.
pub struct DataDir {
    path: PathBuf,
    owner: DataDirOwner,
    disk: DiskId,
    formation: FormationState,
    stored: StoredRaftState,
    writer: Writer,
    start: Option<StartId>,
    dead_process: Option<ProcessId>,
    process: ProcessId,
}

impl DataDir {
    /// Opens the directory at `path` for `owner`, and creates it if it does not exist. This call
    /// blocks on the disk, and reads all used pages of the files.
    ///
    /// # Errors
    ///
    /// [`OpenError`] says what is wrong with the directory and what to do. A file that has data is
    /// not changed.
    #[cfg(feature = "mutations")]
    pub fn open(path: impl AsRef<Path>, owner: DataDirOwner) -> Result<Self, OpenError> {
        Self::open_as(ProcessId(0), path, owner)
    }

    /// Opens the directory as [`open`](Self::open) does, for the process with this id. The next
    /// process that opens it learns the id from [`dead_process`](Self::dead_process).
    ///
    /// # Errors
    ///
    /// As for [`open`](Self::open).
    pub fn open_as(
        process: ProcessId,
        path: impl AsRef<Path>,
        owner: DataDirOwner,
    ) -> Result<Self, OpenError> {
        let path = path.as_ref();
        let database = database::open(path)?;
        drop(TemporaryPath(path.join(rewrite::NEW_FILE)));
        Self::open_database(path, owner, database, process)
    }

    pub(super) fn open_database(
        path: &Path,
        owner: DataDirOwner,
        database: CheckedDatabase,
        process: ProcessId,
    ) -> Result<Self, OpenError> {
        let (disk, formation, mut stored, log) = tables::load(path, &owner, &database)?;
        let (records, checkpoint) = RecordsFile::open(path, disk, stored.discarded)?;
        let joined = stored.continue_from(checkpoint, formation.formed.is_some());
        joined.map_err(|what| OpenError::Damaged {
            path: path.into(),
            what: what.into(),
        })?;
        group_note::update(path, &formation);
        let unwritable = |source| OpenError::NotUsable {
            path: path.into(),
            source,
        };
        let mut mark = CommitMark::new(disk, process);
        let marked = mark.read();
        if !stored.torn.is_empty() && marked.is_some_and(|it| it.0 == stored.commits + 1) {
            return Err(OpenError::Damaged {
                path: path.into(),
                what: format!("{LOG_FILE}: a part of its last batch is lost"),
            });
        }
        match &log {
            Some(log) => log.clear_torn(&stored.torn).map_err(unwritable)?,
            None => drop(TemporaryPath(path.join(LOG_FILE))),
        }
        // The files may be one commit ahead of the mark, if a process died between the two writes.
        let fitting =
            marked.filter(|(commits, _)| (*commits..=commits + 1).contains(&stored.commits));
        let is_proved = formation.formed.is_none() || fitting.is_some();
        let dead_process = fitting.map(|(_, process)| process).filter(|it| it.0 != 0);
        let mut start = [0; 8];
        if is_proved {
            mark.set(stored.commits);
        } else {
            mark.remove();
            getrandom::fill(&mut start).map_err(|error| unwritable(error.into()))?;
        }
        let opened = OpenedFiles {
            database,
            log,
            commits: stored.commits,
            mark,
        };
        let writer = Writer::start(opened, records, stored.version).map_err(unwritable)?;
        if is_proved {
            writer.prove();
        }
        Ok(Self {
            path: path.into(),
            owner,
            disk,
            formation,
            stored,
            writer,
            start: (!is_proved).then(|| StartId(u64::from_le_bytes(start))),
            dead_process,
            process,
        })
    }

    pub(super) fn writer(&self) -> &Writer {
        &self.writer
    }

    /// Returns the process that has opened this directory.
    pub(super) fn process(&self) -> ProcessId {
        self.process
    }

    /// Returns the process that had this directory open before, if it ran on this machine. That
    /// process is dead, because it kept the directory locked for as long as it ran (L27).
    pub fn dead_process(&self) -> Option<ProcessId> {
        self.dead_process
    }

    /// Returns a random id for this start if the disk may have been rolled back, and so may lack
    /// log entries that this node had confirmed to its group (L26). A rollback is possible after a
    /// restart of the machine, and after the file was replaced by an older copy.
    pub fn doubted_start(&self) -> Option<StartId> {
        self.start
    }

    /// Records that the group needs nothing that this disk may lack. Call this when the group's
    /// leader has committed a new entry while this replica was not running.
    pub fn prove(&mut self) {
        self.start = None;
        self.writer.prove();
    }

    /// Removes the replica's state if it belongs to the group `lost`, and then returns a directory
    /// like that of a node that has never belonged to a group. Otherwise returns `self` unchanged.
    ///
    /// # Errors
    ///
    /// [`OpenError`], also if the disk fails.
    pub async fn without_group(self, lost: Option<RaftGroupId>) -> Result<Self, OpenError> {
        let Some(formed) = self.formation.formed.as_ref() else {
            return Ok(self);
        };
        if Some(formed.group) != lost {
            return Ok(self);
        }
        tracing::warn!(group = %formed.group, "this node discards its replica of the group that lost_group names");
        Self::begin_anew(self.writer, self.path, self.owner, self.process).await
    }

    /// Removes the replica's state and opens the directory again, so that the node joins its region
    /// as a new one.
    pub(super) async fn begin_anew(
        writer: Writer,
        path: PathBuf,
        owner: DataDirOwner,
        process: ProcessId,
    ) -> Result<Self, OpenError> {
        let discarded = Self::discard(&writer).await;
        writer.close().await;
        discarded.map_err(|source| OpenError::NotUsable {
            path: path.clone(),
            source,
        })?;
        let same = path.clone();
        let opened = spawn_disk_work(move || Self::open_as(process, same, owner)).await;
        // A runtime that shuts down cancels the task.
        opened.map_err(|error| OpenError::NotUsable {
            path,
            source: error.into(),
        })?
    }

    async fn discard(writer: &Writer) -> io::Result<()> {
        let mut disk = [0; 16];
        getrandom::fill(&mut disk)?;
        let disk = DiskId(u128::from_le_bytes(disk));
        // The group that this node joins next may not write a newer format yet.
        let baseline = FormatVersion::BASELINE;
        let values = [
            (
                DiskKey::FormationState,
                format::encode(baseline, &FormationState::default()),
            ),
            (DiskKey::Disk, format::encode(baseline, &disk)),
            (
                DiskKey::Discarded,
                format::encode(baseline, &writer.records().disk()),
            ),
        ];
        let mut writes = vec![Write::RemoveRaftState, Deletions::mark()];
        for (key, value) in values {
            writes.push(Write::Put(key, value.map_err(io::Error::other)?));
        }
        writer.write(writes).await
    }

    /// Returns the path of the directory.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the node to which the directory belongs.
    pub fn owner(&self) -> &DataDirOwner {
        &self.owner
    }

    /// Returns the random id that the directory got when it was created. A node whose directory was
    /// emptied has a new id, and so counts as a new voter.
    pub fn disk(&self) -> DiskId {
        self.disk
    }

    /// Returns the state of the region's formation, as this node last saved it.
    pub fn formation_state(&self) -> &FormationState {
        &self.formation
    }

    /// Replaces the state of the formation. It is on disk when this returns.
    ///
    /// # Errors
    ///
    /// The disk failed. It is not certain which state the disk has, and this directory refuses
    /// further writes until it is opened again.
    ///
    /// # Cancel safety
    ///
    /// If this future is dropped, the disk has the old or the new state.
    pub async fn save_formation(&mut self, formation: FormationState) -> io::Result<()> {
        self.writer
            .write(vec![self.writer.put(DiskKey::FormationState, &formation)?])
            .await?;
        group_note::update(&self.path, &formation);
        self.formation = formation;
        Ok(())
    }

    /// Returns the parts that a replica starts from.
    pub(super) fn into_parts(self) -> (Option<FormedGroup>, StoredRaftState, Writer) {
        (self.formation.formed, self.stored, self.writer)
    }

    /// Closes the directory. When this returns, another process may open it.
    pub async fn close(self) {
        self.writer.close().await;
    }
}
