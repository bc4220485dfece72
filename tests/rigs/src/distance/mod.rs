//! The program `distance`: measures and checks a cluster whose regions are far apart.
//!
//! Each node is a process with a guard, behind the delaying proxy of `TestCluster`. The proxies
//! charge TCP's handshake. They have no slow start, no lost packets and no TLS, so a real network
//! is somewhat slower. The data is below `TMPDIR`.
//!
//! ```text
//! options, geography            the command line; the regions and their round trips
//! node, load, protocol          a node with its actor, its callers, and its lines to the driver
//! testbed                       the cluster's files and proxies, its loads, and its faults
//! calls, rates, moves, faults   the modes; `steady` is in `moves`
//! tables                        the mode for tables, many idempotency keys and durable sends
//! streams, readers              the mode for streams and subscriptions, and its part in a node
//! etcd                          three members of etcd behind the same proxies
//! figures, history              the rows of the output; the simulation's check of all replies
//! ```

mod calls;
mod etcd;
mod faults;
mod figures;
mod geography;
#[allow(dead_code, reason = "this rig counts each failed call as in doubt")]
#[path = "../../../simulation/history.rs"]
mod history;
mod load;
mod moves;
mod node;
mod options;
mod protocol;
mod rates;
mod readers;
mod streams;
mod tables;
mod testbed;

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::Duration;

use self::options::{Mode, Options, USAGE};
use crate::Outcome;
use crate::testbed::process::{die_with_the_parent, on_this_thread};

/// The time limit of each wait. It is far longer than a busy machine needs.
const PATIENCE: Duration = Duration::from_mins(3);
/// The time between two looks at a condition.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Runs the driver, or one of the processes that the driver starts.
pub fn main() -> ExitCode {
    let arguments: Vec<_> = std::env::args().skip(1).collect();
    let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
    if matches!(arguments[..], ["node" | "exec", ..])
        && let Err(error) = die_with_the_parent()
    {
        return exit_code(Err(error.into()));
    }
    match &arguments[..] {
        ["node", file, place @ ..] => {
            quorate_regions::guard();
            on_this_thread(async { exit_code(node::run(file, place.first().copied()).await) })
        }
        // Becomes another program, which then dies with the driver as a node does.
        ["exec", program, rest @ ..] => {
            exit_code(Err(Command::new(program).args(rest).exec().into()))
        }
        _ => match Options::parse(&arguments) {
            Ok(options) => {
                println!("# distance {}", arguments.join(" "));
                on_this_thread(async { exit_code(drive(&options).await) })
            }
            Err(error) => {
                eprintln!("{error}\n\n{USAGE}");
                ExitCode::from(2)
            }
        },
    }
}

async fn drive(options: &Options) -> Outcome {
    let dir = tempfile::tempdir()?;
    let outcome = run_mode(options, dir.path()).await;
    if outcome.is_err() {
        eprintln!("the files of this run stay in {}", dir.keep().display());
    }
    outcome
}

async fn run_mode(options: &Options, dir: &Path) -> Outcome {
    options.logs.iter().try_for_each(std::fs::create_dir_all)?;
    match options.mode {
        Mode::Calls => calls::run(options, dir).await,
        Mode::Rates => rates::run(options, dir).await,
        Mode::Moves => moves::run(options, dir).await,
        Mode::Steady => moves::steady(options, dir).await,
        Mode::Tables => tables::run(options, dir).await,
        Mode::Streams => streams::run(options, dir).await,
        Mode::Faults => faults::run(options, dir).await,
    }
}

fn exit_code(outcome: Outcome) -> ExitCode {
    if let Err(error) = outcome {
        eprintln!("error: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}
