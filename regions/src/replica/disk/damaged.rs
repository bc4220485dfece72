//! [`DamagedDir`]: a data directory from which no replica may start. A repair *sets aside* the
//! damaged files by renaming them to `*.damaged`, and the node then joins its region again.
//!
//! A crash at any step of [`DamagedDir::begin_anew`] leaves a directory that counts either as still
//! damaged or as new. All functions that are not `async` block on the disk.

use std::fs::{self, File, TryLockError};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate::host::{private_file, spawn_disk_work};

use crate::formation::FormationState;
use crate::id::{ProcessId, RaftGroupId};
use crate::os::disk::sync_dir;

use super::super::error::OpenError;
use super::{Damage, DataDir, DataDirOwner, DiskRoom, FILE, LOG_FILE, RECORDS_FILE, group_note};

/// The extension of a file that is set aside.
const SET_ASIDE: &str = "damaged";
/// The file with the time of the last repair, in seconds since 1970.
const REPAIRED_FILE: &str = "repaired";

/// The path of a data directory, with the node and the process that open it.
#[derive(Clone)]
pub(crate) struct DirPlace {
    pub(crate) path: PathBuf,
    pub(crate) owner: DataDirOwner,
    pub(crate) process: ProcessId,
}

/// A data directory after the check of its files.
pub(crate) enum CheckedDir {
    Whole(Box<DataDir>),
    Damaged(DamagedDir),
}

/// A damaged data directory. It is locked, so no other process can open it while this value exists.
pub(crate) struct DamagedDir {
    place: DirPlace,
    lock: File,
    /// The part that is damaged.
    pub(crate) what: String,
    /// The group of the damaged replica, if that is known.
    pub(crate) group: Option<RaftGroupId>,
    /// The time of the last repair of this directory, as a duration since 1970.
    pub(crate) repaired_at: Option<Duration>,
}

impl DirPlace {
    /// Opens the directory, and checks all used pages of its files.
    pub(crate) fn open(self) -> Result<CheckedDir, OpenError> {
        match DataDir::open_as(self.process, &self.path, self.owner.clone()) {
            Ok(dir) => Ok(CheckedDir::Whole(Box::new(dir))),
            Err(OpenError::Damaged { what, .. }) => self.damaged(what).map(CheckedDir::Damaged),
            Err(error) => Err(error),
        }
    }

    /// Checks the directory after a replica has found `damage`. The directory counts as intact if
    /// the damaged page is no longer in use. The replica must have closed its files.
    pub(crate) async fn check_again(&self, damage: &Damage) -> Result<CheckedDir, OpenError> {
        if damage.is_in_page {
            let place = self.clone();
            let opened = spawn_disk_work(move || place.open()).await;
            match opened.map_err(|error| self.not_usable(error.into()))?? {
                // redb mistakes damage in the last commit for a crash, and undoes that commit. The
                // file then opens but may have lost data, so it counts as damaged.
                CheckedDir::Whole(dir) if dir.doubted_start().is_some() => dir.close().await,
                checked => return Ok(checked),
            }
        }
        let (place, what) = (self.clone(), damage.what.to_string());
        let damaged = spawn_disk_work(move || place.damaged(what).map(CheckedDir::Damaged));
        damaged
            .await
            .map_err(|error| self.not_usable(error.into()))?
    }

    /// Locks the directory and returns it as damaged. Its files must be closed.
    fn damaged(self, what: String) -> Result<DamagedDir, OpenError> {
        let lock = File::open(&self.path).map_err(|error| self.not_usable(error))?;
        // Some network file systems cannot lock a directory, so other errors are ignored.
        if let Err(TryLockError::WouldBlock) = lock.try_lock() {
            return Err(OpenError::InUse { path: self.path });
        }
        let repaired = fs::read_to_string(self.path.join(REPAIRED_FILE)).ok();
        let seconds = repaired.and_then(|it| it.trim().parse().ok());
        Ok(DamagedDir {
            group: group_note::read(&self.path),
            repaired_at: seconds.map(Duration::from_secs),
            place: self,
            lock,
            what,
        })
    }

    fn not_usable(&self, source: io::Error) -> OpenError {
        let path = self.path.clone();
        OpenError::NotUsable { path, source }
    }
}

impl DamagedDir {
    /// Returns whether the disk has room for a second copy of the files without using the space
    /// that is reserved for the log, checkpoints and deletes.
    pub(crate) fn has_room(&self) -> bool {
        DiskRoom::fits_second_copy(&self.place.path)
    }

    /// Sets the files aside, and opens the directory as that of a node without a group. For a
    /// repair, pass the present time since 1970: it is stored, and appears in
    /// `DamagedDir::repaired_at` if the directory is damaged again.
    pub(crate) fn begin_anew(&self, repaired_at: Option<Duration>) -> Result<DataDir, OpenError> {
        let DirPlace {
            path,
            owner,
            process,
        } = &self.place;
        set_aside(path).map_err(|error| self.place.not_usable(error))?;
        drop(self.lock.unlock());
        let dir = DataDir::open_as(*process, path, owner.clone())?;
        if let Some(at) = repaired_at {
            // The error is ignored: without the time of this repair, the only harm is that later
            // damage is treated as the first, and is repaired again.
            drop(note_repair(path, at));
        }
        Ok(dir)
    }
}

impl Drop for DamagedDir {
    fn drop(&mut self) {
        // Unlock explicitly. Closing the file is not enough if another thread is starting a child
        // process, because that child shares the lock.
        drop(self.lock.unlock());
    }
}

fn note_repair(dir: &Path, at: Duration) -> io::Result<()> {
    let mut file = private_file()
        .truncate(true)
        .open(dir.join(REPAIRED_FILE))?;
    write!(file, "{}", at.as_secs())?;
    file.sync_all()?;
    sync_dir(dir)
}

fn set_aside(dir: &Path) -> io::Result<()> {
    for (file, aside) in files(dir) {
        fs::rename(file, aside).or_else(unless_missing)?;
    }
    // Sync the renames before removing the file `group`, which names the Raft group. While that
    // file exists, a directory without data files counts as damaged and not as new.
    sync_dir(dir)?;
    group_note::update(dir, &FormationState::default());
    sync_dir(dir)
}

/// Returns whether the directory has files that were set aside.
pub(in super::super) fn has_set_aside(dir: &Path) -> bool {
    files(dir).iter().any(|(_, aside)| aside.exists())
}

/// Deletes the files that were set aside.
pub(in super::super) fn delete_set_aside(dir: &Path) -> io::Result<()> {
    for (_, aside) in files(dir) {
        fs::remove_file(aside).or_else(unless_missing)?;
    }
    sync_dir(dir)
}

/// Returns the path of each file of a replica, and its path once it is set aside.
fn files(dir: &Path) -> [(PathBuf, PathBuf); 3] {
    [RECORDS_FILE, LOG_FILE, FILE].map(|name| {
        (
            dir.join(name),
            dir.join(name).with_added_extension(SET_ASIDE),
        )
    })
}

fn unless_missing(error: io::Error) -> io::Result<()> {
    match error.kind() {
        io::ErrorKind::NotFound => Ok(()),
        _ => Err(error),
    }
}
