//! Opens and checks the data file, or creates it.
//!
//! redb creates a file in three steps: it sets the length, writes the header, and writes the magic
//! number at the start of the header. It refuses a file whose creator died before the last step.
//! Such a file has no data, so it is created again. But if the directory has belonged to a Raft
//! group, a blank or missing file means that data was lost, and is reported as damage.

use std::fs::{File, TryLockError};
use std::io::{self, Read};
use std::path::Path;

use quorate::host::create_private_dirs;
use redb::{Database, DatabaseError, StorageError};

use crate::os::disk::{CheckedDatabase, sync_dir};

use super::super::error::OpenError;
use super::{group_note, io_error};

/// The name of the file in the data directory.
pub(crate) const FILE: &str = "quorate.redb";
/// The size of redb's page cache. It can be small, because the newest entries are in memory anyway.
const CACHE_BYTES: usize = 512 * 1024;
/// The size of redb's magic number.
const MAGIC_BYTES: usize = 9;
/// The size of redb's header.
const HEADER_BYTES: usize = 320;
/// A file of at least this size has had data. A new file has 72 KiB, or about 1 MiB before redb
/// 4.6.
const USED_BYTES_MIN: usize = 2 * 1024 * 1024;

/// Opens the data file in the directory `path`. Creates both if they do not exist.
pub(super) fn open(path: &Path) -> Result<CheckedDatabase, OpenError> {
    let dir = create_private_dirs(path).and_then(|()| File::open(path));
    let dir = dir.map_err(|source| OpenError::NotUsable {
        path: path.into(),
        source,
    })?;
    // The lock keeps a second process from emptying a file that this one is creating. Some network
    // file systems can neither lock nor sync a directory, so other errors are ignored.
    if let Err(TryLockError::WouldBlock) = dir.try_lock() {
        return Err(OpenError::InUse { path: path.into() });
    }
    let opened = open_file(path);
    // Without this sync, a power failure could lose the directory entry of a new file.
    drop(sync_dir(path));
    // Unlock explicitly. Closing the file is not enough if another thread is starting a child
    // process, because that child shares the lock.
    drop(dir.unlock());
    opened
}

fn open_file(path: &Path) -> Result<CheckedDatabase, OpenError> {
    let file = path.join(FILE);
    if group_note::exists(path) && (!file.exists() || is_unfinished(&file)) {
        return Err(OpenError::Damaged {
            path: path.into(),
            what: format!("{FILE} is missing or blank"),
        });
    }
    let open = || {
        let opened = CheckedDatabase::open(builder(), &file);
        opened.map_err(|error| open_error(path, error))
    };
    match open() {
        Err(OpenError::Damaged { .. }) if is_unfinished(&file) => {
            tracing::warn!(file = %file.display(), "the data file is blank, as after a kill during the first start; it is created again");
            File::create(&file).map_err(|error| open_error(path, error.into()))?;
            open()
        }
        opened => opened,
    }
}

pub(super) fn builder() -> redb::Builder {
    let mut builder = Database::builder();
    builder.set_cache_size(CACHE_BYTES);
    builder
}

/// Whether the file has only zeros, except for a header without the magic number.
fn is_unfinished(file: &Path) -> bool {
    let mut bytes = Vec::new();
    let read =
        File::open(file).and_then(|it| it.take(USED_BYTES_MIN as u64).read_to_end(&mut bytes));
    let (magic, data) = (
        bytes.iter().take(MAGIC_BYTES),
        bytes.iter().skip(HEADER_BYTES),
    );
    read.is_ok_and(|length| length < USED_BYTES_MIN) && magic.chain(data).all(|byte| *byte == 0)
}

fn open_error(path: &Path, error: DatabaseError) -> OpenError {
    let path = path.into();
    match error {
        DatabaseError::DatabaseAlreadyOpen | DatabaseError::LockProtocolMismatch => {
            OpenError::InUse { path }
        }
        DatabaseError::Storage(StorageError::Io(source))
            if source.kind() != io::ErrorKind::InvalidData =>
        {
            OpenError::NotUsable { path, source }
        }
        other => OpenError::Damaged {
            path,
            what: format!("{FILE}: {}", io_error(other)),
        },
    }
}
