//! A file of the data directory that is written under another name, and then renamed.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use super::database::FILE;

/// Removes its file when it is dropped.
pub(in super::super) struct TemporaryPath(pub(in super::super) PathBuf);

impl TemporaryPath {
    /// Creates an empty file with the permissions of `quorate.redb`.
    pub(in super::super) fn create(dir: &Path, name: &str) -> io::Result<(Self, File)> {
        let path = Self(dir.join(name));
        let file = File::create_new(&path.0)?;
        // An operator may have restricted the other file. Some file systems have no modes.
        if let Ok(other) = dir.join(FILE).metadata() {
            drop(file.set_permissions(other.permissions()));
        }
        Ok((path, file))
    }
}

impl Drop for TemporaryPath {
    fn drop(&mut self) {
        // The file may have been renamed. If it stays, the next start tries again.
        drop(fs::remove_file(&self.0));
    }
}
