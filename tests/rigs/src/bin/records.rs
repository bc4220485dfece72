//! Measures clusters with few and with many keys, and kills their nodes.
//!
//! `cargo run --release -F rigs --bin records` runs clusters of 1,000, 100,000 and 1,000,000 keys.
//! `records SECONDS KEYS...` measures each rate for another time, with other numbers of keys.
//! `records service ACTORS` measures planned stops, repeated requests and a group instead.
//! `records grow CYCLES [SEED]` goes from one region to three and back, and kills nodes meanwhile.
//! `records restore DATABASE_URL` restores a lost cluster in one region, and in an empty database.
//! This mode needs `-F databases` in place of `-F rigs`.
//! `records backup KEYS...` measures backups and restores.

use std::process::ExitCode;
use std::time::Duration;

use rigs::Outcome;
use rigs::records::{backup, grow, node, run, service};
use rigs::testbed::stdio::log_to_stderr;

/// Fewer keys than callers would leave callers without work.
const KEYS_MIN: u64 = 512;

fn main() -> Outcome<ExitCode> {
    if backup::is_command() {
        return backup::run_command();
    }
    rig().map(|()| ExitCode::SUCCESS)
}

#[tokio::main]
async fn rig() -> Outcome {
    log_to_stderr();
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    if let [command, file, rest @ ..] = &arguments[..]
        && command == "node"
    {
        return node(file.as_ref(), !rest.is_empty()).await;
    }
    let command = arguments.first().map(String::as_str);
    let command = command.filter(|it| ["service", "grow", "restore", "backup"].contains(it));
    let numbers = arguments.iter().skip(command.is_some().into());
    let numbers: Result<Vec<u64>, _> = numbers.map(|it| it.parse()).collect();
    let dir = tempfile::tempdir()?;
    let measure = |seconds, sizes| run(dir.path(), sizes, Duration::from_secs(seconds));
    let outcome = match (command, numbers.as_deref()) {
        (Some("grow"), Ok(&[cycles])) => grow(dir.path(), cycles, std::process::id().into()).await,
        (Some("grow"), Ok(&[cycles, seed])) => grow(dir.path(), cycles, seed).await,
        (Some("service"), Ok(&[actors])) if actors >= KEYS_MIN => service(dir.path(), actors).await,
        (Some("restore"), _) if arguments.len() == 2 => {
            backup::drill(dir.path(), &arguments[1]).await
        }
        (Some("backup"), Ok(sizes)) if sizes.iter().min() >= Some(&KEYS_MIN) => {
            backup::measure(dir.path(), sizes).await
        }
        (None, Ok([])) => measure(8, &[1_000, 100_000, 1_000_000]).await,
        (None, Ok([seconds, sizes @ ..])) if sizes.iter().min() >= Some(&KEYS_MIN) => {
            measure(*seconds, sizes).await
        }
        _ => {
            let usage = "usage: records [SECONDS KEYS...], records service ACTORS, records grow CYCLES [SEED], records restore DATABASE_URL, or records backup KEYS...";
            return Err(format!("{usage}; with {KEYS_MIN} keys or actors, or more").into());
        }
    };
    if outcome.is_err() {
        eprintln!("the logs and data stay in {}", dir.keep().display());
    }
    outcome
}
