//! The program `cut_regions`: cuts the network between nodes and replaces machines. It checks each
//! case of the page "What happens in a partition" (`docs/concepts/partitions.md`) that needs
//! this.
//!
//! ```text
//!  us-east-1 ─ us-east-2 ─ us-east-3   us-west-1 ─ ..   eu-central-1 ─ ..   network namespaces
//!      │           │           │           │                │
//!      └───────────┴───────────┴────── the hub ─────────────┴─────── ..     drops what is cut
//!                                         │
//!                            driver, DNS servers, ledger                    always reachable
//! ```
//!
//! The nodes, the callers and the ledger are those of `three_regions`. Here every node calls the
//! singleton, and each region that hosts singletons has a till of its own. A till must never answer
//! callers of another region. A cut region still reaches the ledger. So only the lease and the
//! fence keep an old instance from writing.
//!
//! ```text
//! namespaces, network       network namespaces; the hub, its links, and the cuts
//! dns_servers               the DNS servers of the hub
//! run, scenarios            what is cut, and what callers must see then
//! machines                  machines that are replaced or get another address
//! experiment                state and steps that the scenarios share
//! observed_calls, checks    what callers saw, and whether it is as promised: pure
//! ```

mod checks;
mod dns_servers;
mod experiment;
mod machines;
mod namespaces;
mod network;
mod observed_calls;
mod run;
mod scenarios;

use std::process::ExitCode;

use crate::testbed::process::on_this_thread;

/// Printed when the command line is wrong.
const USAGE: &str = "usage: cut_regions [--keep]
  --keep          keep configurations, data and logs, and say where";

/// Runs the driver, which first starts itself again in its namespaces, or one of the processes that
/// the driver starts. Those run `example`, the `main` of `three_regions`.
pub fn main(example: fn() -> ExitCode) -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = arguments.iter().map(String::as_str).collect();
    match words.as_slice() {
        ["node" | "ledger", ..] => example(),
        [] | ["--keep"] => namespaces::start_inside(&words),
        [namespaces::INSIDE, options @ ..] => {
            on_this_thread(run::drive(options.contains(&"--keep")))
        }
        _ => {
            eprintln!("{USAGE}");
            ExitCode::from(2)
        }
    }
}
