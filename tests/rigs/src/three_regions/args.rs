//! The command line of the driver, and of the processes that it starts.

use std::net::SocketAddr;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use crate::testbed::protocol;

/// Printed when the command line is wrong.
pub const USAGE: &str = "usage: three_regions [--live] [--report FILE] [--keep]
  --live          open the live page, and let the cluster run until Ctrl-C
  --report FILE   write what was observed to FILE, as JSON
  --keep          keep configurations, data and logs, and say where";

/// The role of this process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Role {
    /// Starts the other processes and reports what happens.
    Driver {
        /// The file for the report.
        report: Option<PathBuf>,
        /// Whether to keep the files of the run.
        keep: bool,
        /// Whether to open the live page, and to run until a signal.
        live: bool,
    },
    /// Runs a node of the cluster.
    Node(NodeArgs),
    /// Runs the ledger, at this address.
    Ledger(SocketAddr),
}

/// The arguments of a node. Only the driver writes them, as one JSON value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeArgs {
    /// Its `regions.toml`.
    pub config: PathBuf,
    /// Its name.
    pub name: String,
    /// The file in which its instances record what they do.
    pub record: PathBuf,
    /// The address of the ledger.
    pub ledger: SocketAddr,
    /// Whether it calls the singleton.
    pub calls: bool,
    /// Whether it hosts and calls the till of its region.
    pub till: bool,
}

impl NodeArgs {
    /// The command line that [`Role::read`] reads as these arguments.
    pub fn to_arguments(&self) -> Vec<String> {
        let json = protocol::encode(self);
        vec!["node".to_owned(), json.trim_end().to_owned()]
    }
}

impl Role {
    /// Reads the arguments that follow the program's name.
    ///
    /// # Errors
    ///
    /// The text names the first argument that is wrong.
    pub fn read(arguments: impl IntoIterator<Item = String>) -> Result<Self, String> {
        let arguments: Vec<String> = arguments.into_iter().collect();
        match &arguments[..] {
            [role, json] if role == "node" => serde_json::from_str(json)
                .map(Self::Node)
                .map_err(|error| format!("a node cannot read its arguments: {error}")),
            [role, address] if role == "ledger" => address
                .parse()
                .map(Self::Ledger)
                .map_err(|_| format!("a ledger needs an address and a port, not {address}")),
            _ => driver(arguments.into_iter()),
        }
    }
}

fn driver(mut arguments: impl Iterator<Item = String>) -> Result<Role, String> {
    let (mut report, mut keep, mut live) = (None, false, false);
    while let Some(argument) = arguments.next() {
        match argument.as_str() {
            "--report" => report = Some(arguments.next().ok_or("--report needs a value")?.into()),
            "--keep" => keep = true,
            "--live" => live = true,
            other => return Err(format!("{other} is not an argument of this program")),
        }
    }
    Ok(Role::Driver { report, keep, live })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Role, String> {
        Role::read(line.split_whitespace().map(str::to_owned))
    }

    #[test]
    fn without_a_subcommand_it_is_the_driver() {
        let bare = Role::Driver {
            report: None,
            keep: false,
            live: false,
        };
        assert_eq!(read(""), Ok(bare));
        let full = Role::Driver {
            report: Some("a.json".into()),
            keep: true,
            live: true,
        };
        assert_eq!(read("--keep --live --report a.json"), Ok(full));
    }

    #[test]
    fn a_command_line_is_read_back() {
        for (calls, till) in [(true, false), (false, true)] {
            let node = NodeArgs {
                config: "a.toml".into(),
                name: "a".into(),
                record: "b.record".into(),
                ledger: ([127, 0, 0, 1], 7).into(),
                calls,
                till,
            };
            assert_eq!(Role::read(node.to_arguments()), Ok(Role::Node(node)));
        }
        assert_eq!(
            read("ledger 127.0.0.1:7"),
            Ok(Role::Ledger(([127, 0, 0, 1], 7).into()))
        );
    }

    #[test]
    fn a_wrong_argument_is_named() {
        for (line, words) in [
            ("--fast", "--fast is not an argument of this program"),
            ("--report", "--report needs a value"),
            ("ledger", "ledger is not an argument"),
            ("ledger here", "not here"),
            ("node {}", "missing field `config`"),
        ] {
            assert!(read(line).unwrap_err().contains(words), "{line}");
        }
    }
}
