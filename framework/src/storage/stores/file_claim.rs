//! [`FileClaim`]: keeps a second actor from using the file of a `FileStore`.
//!
//! A list of paths excludes the other actors of this process. A lock on `PATH.lock` excludes other
//! processes, and ends with its process. That file is never deleted, because two processes could
//! then lock two files of the same name.

use std::collections::BTreeSet;
use std::fs::{File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};

use tokio::sync::{Semaphore, SemaphorePermit};

use super::file::{directory_of, with_suffix};
use crate::runtime::lock::Mutex;
use crate::runtime::private_files::private_file;

/// The most locks that this process holds, because each takes a file descriptor. A second process
/// of the same program is already refused at its first actors.
const LOCKS_MAX: usize = 64;

static LOCKS: Semaphore = Semaphore::const_new(LOCKS_MAX);
static CLAIMED: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

pub(super) struct FileClaim {
    path: PathBuf,
    lock: Option<(File, SemaphorePermit<'static>)>,
}

impl FileClaim {
    /// Returns `None` if another actor uses the file. This call blocks.
    pub(super) fn take(path: &Path) -> io::Result<Option<Self>> {
        let name = path.file_name().unwrap_or_default();
        let directory = directory_of(path);
        let named = |it: io::Error| io::Error::other(format!("{}: {it}", directory.display()));
        let path = directory.canonicalize().map_err(named)?.join(name);
        if !CLAIMED.lock().insert(path.clone()) {
            return Ok(None);
        }
        let mut claim = Self { path, lock: None };
        let Ok(permit) = LOCKS.try_acquire() else {
            return Ok(Some(claim));
        };
        let file = match private_file().open(with_suffix(&claim.path, ".lock")) {
            // The actor cannot save either, so it can overwrite nothing.
            Err(error) if error.kind() == io::ErrorKind::ReadOnlyFilesystem => {
                return Ok(Some(claim));
            }
            file => file?,
        };
        match file.try_lock() {
            Ok(()) => claim.lock = Some((file, permit)),
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error),
        }
        Ok(Some(claim))
    }
}

impl Drop for FileClaim {
    fn drop(&mut self) {
        // Closing the file is not enough while a child process that is starting has a copy of it.
        if let Some((file, _)) = &self.lock {
            drop(file.unlock());
        }
        CLAIMED.lock().remove(&self.path);
    }
}
