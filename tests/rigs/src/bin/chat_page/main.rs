//! Chats in Chromium between two nodes of the example `chat`, while the room's node is killed.
//!
//! ```text
//! cargo build -p chat
//! cargo run -F rigs --bin chat_page -- target/pictures
//! ```
//!
//! The README shows `chat.png`: copy a new one to `docs/diagrams`. The rig needs Debian's packages
//! `chromium`, `chromium-driver` and `util-linux`.

mod checks;
mod node;
mod page;

use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

type Outcome<T = ()> = Result<T, Box<dyn std::error::Error>>;

/// The time limit of each wait, which only a failure should reach.
const PATIENCE: Duration = Duration::from_secs(90);

fn main() -> Outcome<ExitCode> {
    let pictures = std::env::args().nth(1).map(PathBuf::from);
    let pictures = pictures.ok_or("usage: chat_page DIRECTORY_FOR_PICTURES")?;
    std::fs::create_dir_all(&pictures)?;
    let dir = tempfile::tempdir()?;
    if let Err(error) = checks::run(dir.path(), &pictures) {
        eprintln!("{error}\nThe logs are in {}.", dir.keep().display());
        return Ok(ExitCode::FAILURE);
    }
    Ok(ExitCode::SUCCESS)
}

fn until(what: &str, mut holds: impl FnMut() -> Outcome<bool>) -> Outcome {
    let started = Instant::now();
    while !holds()? {
        if started.elapsed() > PATIENCE {
            return Err(format!("waited in vain for {what}").into());
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}
