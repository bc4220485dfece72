//! Copies of stored data, and locks for the addresses of their nodes.

use std::fs::{self, File};
use std::io;
use std::path::Path;

/// Waits until no other test has this lock. Nodes with the same addresses cannot run together.
pub(crate) fn lock(name: &str) -> File {
    let path = std::env::temp_dir().join(format!("quorate-released-{name}.lock"));
    let file = File::create(path).expect("a file can be created");
    file.lock().expect("the file can be locked");
    file
}

/// Copies a file, or a directory with all its contents.
pub(crate) fn copy_all(from: &Path, to: &Path) -> io::Result<()> {
    if from.is_file() {
        return fs::copy(from, to).map(drop);
    }
    fs::create_dir_all(to)?;
    fs::read_dir(from)?.try_for_each(|entry| {
        let name = entry?.file_name();
        copy_all(&from.join(&name), &to.join(name))
    })
}
