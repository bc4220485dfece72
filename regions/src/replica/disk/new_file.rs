//! A file of the data directory that is written under another name, and then renamed.

use std::fs::{self, File, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate::host::private_file;

use super::database::FILE;

/// The path of a temporary file. Dropping this value removes the file.
pub(in super::super) struct TemporaryPath(pub(in super::super) PathBuf);

impl TemporaryPath {
    /// Creates an empty file with the same permissions for user and group as `quorate.redb`.
    pub(in super::super) fn create(dir: &Path, name: &str) -> io::Result<(Self, File)> {
        let path = Self(dir.join(name));
        let file = private_file().read(true).create_new(true).open(&path.0)?;
        // An operator may have let a group read `quorate.redb`. Errors are ignored, because some
        // file systems have no permission bits.
        if let Ok(other) = dir.join(FILE).metadata() {
            drop(file.set_permissions(Permissions::from_mode(other.permissions().mode() & 0o770)));
        }
        Ok((path, file))
    }

    /// Keeps the file under its present name.
    pub(super) fn keep(mut self) {
        self.0.clear();
    }
}

impl Drop for TemporaryPath {
    fn drop(&mut self) {
        // The removal fails if the file has been renamed. If it fails for another reason, the next
        // start tries again.
        drop(fs::remove_file(&self.0));
    }
}
