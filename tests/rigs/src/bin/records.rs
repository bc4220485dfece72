//! Measures clusters with few and with many keys, and kills their nodes.
//!
//! `cargo run --release --bin records` runs clusters with 1,000, 100,000 and 1,000,000 keys.
//! `records SECONDS KEYS...` measures each rate for another time, with other numbers of keys.

use std::time::Duration;

use rigs::records::{Outcome, node, run};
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
    let numbers: Result<Vec<u64>, _> = arguments.iter().map(|it| it.parse()).collect();
    let (seconds, sizes) = match numbers.as_deref() {
        Ok([]) => (5, &[1_000, 100_000, 1_000_000][..]),
        Ok([seconds, sizes @ ..]) if sizes.iter().min() >= Some(&KEYS_MIN) => (*seconds, sizes),
        _ => {
            return Err(
                format!("usage: records [SECONDS KEYS...], with {KEYS_MIN} keys or more").into(),
            );
        }
    };
    let dir = tempfile::tempdir()?;
    let outcome = run(dir.path(), sizes, Duration::from_secs(seconds)).await;
    if outcome.is_err() {
        eprintln!("the logs and data stay in {}", dir.keep().display());
    }
    outcome
}
