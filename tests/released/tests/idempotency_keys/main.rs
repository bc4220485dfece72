//! Idempotency keys leave the record for rows: during an upgrade from each release, and in the data
//! that the second release has stored.

#[path = "../common/mod.rs"]
mod common;
mod counter;
mod data;
/// The actors of the first release.
#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../../data/program.rs"]
mod program;
/// The actors of the second release, and the program that stored their data.
#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../../data/format_3.rs"]
mod stored;
mod upgrade;

use std::fs::File;

/// Waits until no other test has this lock. Nodes with the same addresses cannot run together.
fn lock(name: &str) -> File {
    let path = std::env::temp_dir().join(format!("quorate-released-{name}.lock"));
    let file = File::create(path).expect("a file can be created");
    file.lock().expect("the file can be locked");
    file
}
