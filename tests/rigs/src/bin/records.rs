//! Measures clusters with few and with many keys, and kills their nodes.
//!
//! `cargo run --release --bin records` runs clusters with 1,000, 100,000 and 1,000,000 keys.
//! `records SECONDS KEYS...` measures each rate for another time, with other numbers of keys.
//! `records service ACTORS` measures planned stops, repeated requests and a group instead.

use std::time::Duration;

use rigs::records::{Outcome, node, run, service};
use rigs::three_regions::stdio::log_to_stderr;

/// Fewer keys than callers would leave callers without work.
const KEYS_MIN: u64 = 512;

#[tokio::main]
async fn main() -> Outcome {
    log_to_stderr();
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    if let [command, file] = &arguments[..]
        && command == "node"
    {
        return node(file.as_ref()).await;
    }
    let is_service = arguments.first().is_some_and(|it| it == "service");
    let numbers = arguments.iter().skip(is_service.into());
    let numbers: Result<Vec<u64>, _> = numbers.map(|it| it.parse()).collect();
    let dir = tempfile::tempdir()?;
    let measure = |seconds, sizes| run(dir.path(), sizes, Duration::from_secs(seconds));
    let outcome = match (is_service, numbers.as_deref()) {
        (true, Ok(&[actors])) if actors >= KEYS_MIN => service(dir.path(), actors).await,
        (false, Ok([])) => measure(8, &[1_000, 100_000, 1_000_000]).await,
        (false, Ok([seconds, sizes @ ..])) if sizes.iter().min() >= Some(&KEYS_MIN) => {
            measure(*seconds, sizes).await
        }
        _ => {
            let usage = "usage: records [SECONDS KEYS...], or records service ACTORS";
            return Err(format!("{usage}; with {KEYS_MIN} keys or actors, or more").into());
        }
    };
    if outcome.is_err() {
        eprintln!("the logs and data stay in {}", dir.keep().display());
    }
    outcome
}
