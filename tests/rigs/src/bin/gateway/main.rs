//! A bank behind a gateway, with real clients. `.ci/gateway` installs and generates those.
//!
//! ```text
//! gateway document          prints the OpenAPI document
//! gateway clients FOLDER    runs the clients in that folder and a browser, behind nginx
//! gateway bounds            sends many large requests, and stops reading streams
//! gateway cost              compares the processor time with that of routes written by hand
//! gateway flood             sends three and ten times the requests that a node can answer
//! gateway node HTTP REGION  runs one node, with the `regions.toml` of the working directory
//! ```

mod bank;
mod bounds;
mod clients;
mod cost;
mod flood;
mod nginx;
mod node;
mod versions;

use std::path::Path;
use std::time::{Duration, Instant};

use rigs::Outcome;

use crate::versions::Version;

/// The time limit of each wait, which only a failure should reach.
const PATIENCE: Duration = Duration::from_mins(2);

fn main() -> Outcome {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    match arguments.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["document"] => println!(
            "{:#}",
            bank::gateway(Version::Present).openapi("bank", "1")?
        ),
        ["clients", folder] => with_logs(|dir| clients::run(dir, Path::new(folder)))?,
        ["bounds"] => with_logs(bounds::run)?,
        ["cost"] => with_logs(cost::run)?,
        ["flood"] => with_logs(flood::run)?,
        ["node", address, region] => {
            let node = bank::serve(address, Version::of_region(region));
            tokio::runtime::Runtime::new()?.block_on(node)?;
        }
        _ => {
            return Err(
                "usage: gateway document | clients FOLDER | bounds | cost | flood | node HTTP REGION"
                    .into(),
            );
        }
    }
    Ok(())
}

/// Runs nodes in a folder that stays after a failure.
fn with_logs(run: impl FnOnce(&Path) -> Outcome) -> Outcome {
    let dir = tempfile::tempdir()?;
    run(dir.path()).inspect_err(|_| eprintln!("The logs are in {}.", dir.keep().display()))
}

fn until(what: &str, mut holds: impl FnMut() -> bool) -> Outcome {
    let started = Instant::now();
    while !holds() {
        if started.elapsed() > PATIENCE {
            return Err(format!("waited in vain for {what}").into());
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}
