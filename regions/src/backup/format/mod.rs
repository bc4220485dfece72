//! The file of a backup. Each later release must read it.
//!
//! - `lines`: its lines.
//! - `writer` writes it, and `reader` reads and checks it.

pub(crate) mod lines;
pub(crate) mod reader;
pub(crate) mod writer;

use std::path::Path;

/// Returns whether a path stands for the standard input or output.
pub(crate) fn is_standard(path: &Path) -> bool {
    ["-", "/dev/stdin", "/dev/stdout"]
        .iter()
        .any(|it| path == Path::new(it))
}
