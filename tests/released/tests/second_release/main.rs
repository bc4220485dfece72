//! The second release, the commit `7ab19d31`: its programs, its data and its nodes.
//!
//! These tests are one program, because each further one takes long to link.

#[allow(warnings, clippy::all, clippy::pedantic)]
mod api;
#[path = "../common/mod.rs"]
mod common;
mod data;
#[path = "../common/files.rs"]
mod files;
#[path = "../common/leader.rs"]
mod leader;
#[path = "../common/node.rs"]
mod node;
mod operating;
/// The program that stored the data of format 3. Its actors read them here.
#[allow(warnings, clippy::all, clippy::pedantic)]
#[path = "../../data/format_3.rs"]
mod stored;
mod upgrade;

use quorate_regions::cli::Exit;
use quorate_regions::config::ConfigBuilder;

use crate::files::lock;

/// Runs the command `quorate`, and returns its output too.
async fn quorate(config: &ConfigBuilder, command: &str) -> (Exit, String) {
    let mut output = Vec::new();
    let exit = stored::quorate(config, command, &mut output).await;
    (exit, String::from_utf8_lossy(&output).into_owned())
}
