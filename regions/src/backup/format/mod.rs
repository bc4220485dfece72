//! The file of a backup. Each later release must read it.
//!
//! - `lines`: its lines.
//! - `writer` writes it, and `reader` reads and checks it.
//! - `backup_file`: a backup that is read several times; `sealed_file` keeps a temporary one.

mod backup_file;
pub(crate) mod lines;
pub(crate) mod reader;
mod sealed_file;
pub(crate) mod writer;

use std::path::Path;

pub(crate) use self::backup_file::BackupFile;
pub(crate) use self::sealed_file::SealedFile;

/// Returns whether a path stands for the standard input or output.
pub(crate) fn is_standard(path: &Path) -> bool {
    ["-", "/dev/stdin", "/dev/stdout"]
        .iter()
        .any(|it| path == Path::new(it))
}
