//! The command `quorate` (feature `cli`). `docs/reference/command.md` describes it.
//!
//! It connects to the cluster as a [`Client`] with the configuration file of a node, and asks the
//! inspector (module `admin`) of a node. So it needs no open port for operators, and the cluster's
//! certificates protect it.
//!
//! - `arguments`: the command line.
//! - `check` validates a configuration file. `discover` looks up the file's nodes, and connects to
//!   each. Neither needs a running cluster.
//! - `check_database`: tests the databases that the file names.
//! - `rights`: the part of `check` about who may do what; `issue` writes a credential.
//! - `form`: lets nodes without data form a cluster.
//! - `cluster`: asks the nodes; `answers` prints what they say.
//! - `disks`: asks the nodes that are not members about problems with their disks.
//! - `nodes`: asks each member about itself.
//! - `records`: prints amounts, keys and states; `move_records` follows a move to another store.
//! - `keys`: the commands that act on one key; `messages` acts on many unsent messages.
//! - `calls`: lists the methods of a name, and calls one.
//! - `workflows`: lists workflows, and shows or cancels one.
//! - `regions`: follows the addition and the removal of regions.
//! - `backup`: takes, checks, exports and restores backups; `archive` keeps every save.

mod answers;
mod archive;
mod arguments;
mod backup;
mod calls;
mod check;
mod check_database;
mod cluster;
mod discover;
mod disks;
mod form;
mod issue;
mod keys;
mod messages;
mod move_records;
mod nodes;
mod records;
mod regions;
mod rights;
mod workflows;

use std::ffi::OsString;
use std::io::{self, IsTerminal as _};
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser as _};
use futures_util::future::BoxFuture;

use self::arguments::{Arguments, CliCommand};
#[cfg(doc)]
use crate::Client;
use crate::config::{Config, ConfigError, TlsConfig};
use crate::terminal::Printer;

/// How the command ended, as its exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exit {
    /// It did what was asked, and all is well.
    Well = 0,
    /// There is a problem, or a request was refused. The output says more.
    Problem = 1,
    /// The command line is wrong.
    Usage = 2,
    /// No node of the cluster answers.
    NoCluster = 3,
}

impl Exit {
    fn of(problems: &[String]) -> Self {
        if problems.is_empty() {
            Self::Well
        } else {
            Self::Problem
        }
    }
}

/// Runs the command with the arguments and the output of this process.
pub fn main() -> ExitCode {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .enable_all()
        .build();
    let runtime = match runtime {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("the runtime cannot start: {error}");
            return ExitCode::FAILURE;
        }
    };
    let is_terminal = io::stdout().is_terminal();
    let exit = runtime.block_on(run(std::env::args_os(), &mut io::stdout(), is_terminal));
    runtime.shutdown_background();
    ExitCode::from(exit as u8)
}

/// Runs the command. Prints tables and colours if the output `is_terminal`.
pub async fn run(
    arguments: impl IntoIterator<Item = OsString>,
    output: &mut (dyn io::Write + Send),
    is_terminal: bool,
) -> Exit {
    let arguments = arguments.into_iter().collect();
    boxed_run(arguments, Printer::new(output, is_terminal)).await
}

/// Without the box, each caller of [`run`] would compile all commands again.
#[inline(never)]
fn boxed_run(arguments: Vec<OsString>, printer: Printer<'_>) -> BoxFuture<'_, Exit> {
    Box::pin(parse_and_run(arguments, printer))
}

async fn parse_and_run(arguments: Vec<OsString>, mut printer: Printer<'_>) -> Exit {
    let arguments = match Arguments::try_parse_from(arguments) {
        Ok(arguments) => arguments,
        Err(error) => {
            let exit = if error.use_stderr() {
                Exit::Usage
            } else {
                Exit::Well
            };
            printer.line(error.render());
            return exit;
        }
    };
    let load = |file| {
        let mut config = Config::load(file)?;
        if let Some(secret_file) = arguments.credential.clone() {
            config.tls = Some(TlsConfig::Secret { secret_file });
        }
        Ok::<_, ConfigError>(config)
    };
    match arguments.command {
        CliCommand::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Arguments::command(), "quorate", &mut script);
            printer.text(&String::from_utf8_lossy(&script));
            Exit::Well
        }
        CliCommand::Check { file } => match Config::load(file) {
            Ok(config) => check::check(&config, &mut printer),
            Err(error) => printer.fail(error),
        },
        CliCommand::CheckDatabase { name } => match load(arguments.config) {
            Ok(config) => check_database::check(&config, name, &mut printer).await,
            Err(error) => printer.fail(error),
        },
        CliCommand::Discover { file } => match load(file) {
            Ok(config) => discover::discover(&config, &mut printer).await,
            Err(error) => printer.fail(error),
        },
        CliCommand::Form => match load(arguments.config) {
            Ok(config) => form::form(&config, &mut printer).await,
            Err(error) => printer.fail(error),
        },
        CliCommand::Issue(credential) => match load(arguments.config) {
            Ok(config) => match issue::issue(&config, credential).await {
                Ok(written) => {
                    printer.line(written);
                    Exit::Well
                }
                Err(why) => printer.fail(why),
            },
            Err(error) => printer.fail(error),
        },
        CliCommand::Backup(command) => {
            backup::run(command, load(arguments.config), &mut printer).await
        }
        CliCommand::Cluster(question) => match load(arguments.config) {
            Ok(config) => cluster::ask(config, question, &mut printer).await,
            Err(error) => printer.fail(error),
        },
    }
}

impl Printer<'_> {
    /// Prints why the command has failed.
    fn fail(&mut self, reason: impl std::fmt::Display) -> Exit {
        self.bad(reason);
        Exit::Problem
    }
}
