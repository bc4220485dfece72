//! The second release, the commit `7ab19d31`: its programs, its data and its nodes.
//!
//! These tests are one program, because each further one takes long to link.

#[allow(warnings, clippy::all, clippy::pedantic)]
mod api;
#[path = "../common/mod.rs"]
mod common;
mod data;
mod operating;
/// The program that stored the data of format 3. Its actors read them here.
#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../../data/format_3.rs"]
mod stored;
mod upgrade;

use std::fs::File;

use quorate_regions::cli::Exit;
use quorate_regions::config::ConfigBuilder;

/// Waits until no other test has this lock. Nodes with the same addresses cannot run together.
fn lock(name: &str) -> File {
    let path = std::env::temp_dir().join(format!("quorate-released-{name}.lock"));
    let file = File::create(path).expect("a file can be created");
    file.lock().expect("the file can be locked");
    file
}

/// Runs the command `quorate`, and returns its output too.
async fn quorate(config: &ConfigBuilder, command: &str) -> (Exit, String) {
    let mut output = Vec::new();
    let exit = stored::quorate(config, command, &mut output).await;
    (exit, String::from_utf8_lossy(&output).into_owned())
}
