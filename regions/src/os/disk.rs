//! The calls that make files durable. A simulation replaces them, to lose what was not synced.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use redb::{Builder, Database, DatabaseError};

use super::platform::MEMORY_DIRECTORY;
#[cfg(feature = "test-util")]
use super::simulated_disk::SimulatedDisk;

/// Opens a database, or creates it.
pub(crate) fn create_database(builder: &Builder, path: &Path) -> Result<Database, DatabaseError> {
    #[cfg(feature = "test-util")]
    if let Some(disk) = SimulatedDisk::current() {
        return builder.create_with_backend(disk.open(path)?);
    }
    builder.create(path)
}

/// Opens a database that exists.
pub(crate) fn open_database(builder: &Builder, path: &Path) -> Result<Database, DatabaseError> {
    if quorate::__private::is_simulated() {
        return create_database(builder, path);
    }
    builder.open(path)
}

/// Makes the names in a directory durable. Some network file systems have no such call.
pub(crate) fn sync_dir(dir: &Path) -> io::Result<()> {
    #[cfg(feature = "test-util")]
    if let Some(disk) = SimulatedDisk::current() {
        return disk.sync_names();
    }
    File::open(dir)?
        .sync_all()
        .or_else(|error| match error.kind() {
            io::ErrorKind::Unsupported | io::ErrorKind::InvalidInput => Ok(()),
            _ => Err(error),
        })
}

/// Returns a directory whose files are gone after a restart of the machine, if there is one.
pub(crate) fn memory_directory() -> Option<PathBuf> {
    let real = MEMORY_DIRECTORY?;
    #[cfg(feature = "test-util")]
    if let Some(disk) = SimulatedDisk::current() {
        return Some(disk.memory_directory());
    }
    Some(real.into())
}
