//! The driver of the example `three_regions`, which has the actors and the `regions.toml`. Nine
//! nodes in three regions run one `billing`, while the driver kills, pauses and restarts some.
//!
//! ```text
//!  driver ── starts, kills, pauses ──► nine nodes ── form three regions, run `billing`
//!    │                                  │
//!    │ writes with                      │ `billing` writes every charge with its epoch
//!    │ expired epochs                   ▼
//!    └──────────────────────────────► ledger ── keeps the highest epoch, refuses lower ones
//! ```
//!
//! One node, in a region that hosts no singleton, calls `billing` every 20 ms. Its calls show how
//! long `billing` was unavailable. Each instance of `billing` records when it acts. These records
//! show whether two instances ever acted at once.
//!
//! ```text
//! ledger, stale_writer                  the store with a fence, and a writer that it must refuse
//! args, subcommands, node, caller       what each process does
//! protocol                              how the driver controls the processes
//! driver/, layout, timeline             the driver, which starts, disturbs and watches them
//! record, work, calls, overlap          what instances and the caller recorded: pure
//! report, promises, times               the report of a run, its verdict and its times: pure
//! ```

pub mod args;
pub mod caller;
pub mod calls;
pub(crate) mod driver;
pub mod layout;
pub mod ledger;
pub mod node;
pub mod overlap;
pub mod promises;
pub mod protocol;
pub mod record;
pub mod report;
pub mod stale_writer;
pub mod subcommands;
pub mod timeline;
pub mod times;
pub mod work;

use std::process::ExitCode;

use self::args::{NodeArgs, Role, USAGE};
use self::node::{DriverLink, Ended};
use crate::testbed::process::{die_with_the_parent, on_this_thread};

/// Runs the driver, or one of the processes that the driver starts. Each node runs `program`.
pub fn main(program: impl AsyncFnOnce(NodeArgs, DriverLink) -> Ended) -> ExitCode {
    let role = match Role::read(std::env::args().skip(1)) {
        Ok(role) => role,
        Err(error) => {
            eprintln!("{error}\n{USAGE}");
            return ExitCode::from(2);
        }
    };
    if matches!(role, Role::Node(_)) {
        if let Err(error) = die_with_the_parent() {
            eprintln!("{error}");
            return ExitCode::FAILURE;
        }
        quorate_regions::guard();
    }
    on_this_thread(async {
        match role {
            Role::Driver { report, keep, live } => {
                let driven = driver::drive(report.as_deref(), keep, live).await;
                driven.unwrap_or_else(|error| {
                    eprintln!("broken promise: complete: the run ended early: {error}");
                    ExitCode::FAILURE
                })
            }
            Role::Node(arguments) => subcommands::node(arguments, program).await,
            Role::Ledger(listen) => subcommands::ledger(listen).await,
        }
    })
}
