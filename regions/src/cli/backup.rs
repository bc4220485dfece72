//! The commands `backup`, `verify`, `export` and `restore`. Their steps are in `backup::client`.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use clap::Subcommand;

use super::Exit;
use super::archive::{self, ArchiveCommand};
use super::cluster::connect;
use crate::Config;
use crate::archive::{extract, run};
use crate::backup::client::arguments::{BackupArguments, RestoreArguments, Selection};
use crate::backup::client::confined::check_is_within;
use crate::backup::client::holders::Holders;
use crate::backup::client::plan::BackupPlan;
use crate::backup::client::{contents, export, restore};
use crate::backup::format::is_standard;
use crate::backup::format::writer::BackupWriter;
use crate::config::ConfigError;
use crate::terminal::Printer;

#[derive(Subcommand)]
pub(super) enum BackupCommand {
    /// Write the saved data of the running cluster to a file
    Backup(BackupArguments),
    /// Check a backup, and say what it has; needs no cluster
    Verify {
        /// The backup, or - for standard input
        file: PathBuf,
    },
    /// Print the states and tables of a backup as JSON Lines; needs no cluster
    Export {
        /// The backup, or - for standard input
        file: PathBuf,
        #[command(flatten)]
        selection: Selection,
        /// Also print the saved replies of actors that have a state
        #[arg(long)]
        replies: bool,
    },
    /// Save actors of a backup, or of a moment of the archive, in the running cluster
    Restore(RestoreArguments),
    /// Keep every save outside of the cluster, so that any moment can be restored
    #[command(subcommand)]
    Archive(ArchiveCommand),
}

/// Runs a command. Only those that ask the cluster need a `config`.
pub(super) async fn run(
    command: BackupCommand,
    config: Result<Config, ConfigError>,
    printer: &mut Printer<'_>,
) -> Exit {
    match outcome(command, config, printer).await {
        Ok(Ok(())) => Exit::Well,
        Ok(Err(why)) => {
            printer.fail(why.replace(|it: char| it.is_control() && it != '\n', "\u{fffd}"))
        }
        Err(exit) => exit,
    }
}

/// Runs a command. An outer `Err` has already been printed; the caller prints an inner `Err`.
async fn outcome(
    command: BackupCommand,
    config: Result<Config, ConfigError>,
    printer: &mut Printer<'_>,
) -> Result<Result<(), String>, Exit> {
    Ok(match command {
        BackupCommand::Verify { file } => contents::verify(&file, printer),
        BackupCommand::Export {
            file,
            selection,
            replies,
        } => {
            printer.reserve_for_data();
            export::export(&file, &selection, replies, printer)
        }
        BackupCommand::Backup(arguments) => {
            if is_standard(&arguments.file) {
                printer.reserve_for_data();
            }
            let holders = holders(
                loaded(config, printer)?,
                arguments.leave_confinement,
                printer,
            )
            .await?;
            let taken = backup(&holders, &arguments, printer).await;
            holders.end(taken.clone().unwrap_or_default()).await;
            taken
                .map(drop)
                .map_err(|why| format!("the backup has failed: {why}"))
        }
        BackupCommand::Archive(command) => {
            archive::outcome(command, loaded(config, printer)?, printer).await?
        }
        BackupCommand::Restore(arguments) => {
            let config = loaded(config, printer)?;
            let holders = holders(config, arguments.read_abroad, printer).await?;
            let restored = match arguments.moment.at {
                Some(_) => restore_moment(&holders, arguments, printer).await,
                None => restore::restore(&holders, arguments, printer).await,
            };
            holders.end(BTreeSet::new()).await;
            restored
        }
    })
}

/// Takes a backup. Returns the names that it has with all their keys.
async fn backup(
    holders: &Arc<Holders>,
    arguments: &BackupArguments,
    printer: &mut Printer<'_>,
) -> Result<BTreeSet<String>, String> {
    let mut writer = BackupWriter::open(&arguments.file, printer)?;
    let mut plan = BackupPlan::new(holders, arguments).await?;
    let taken = match plan.take_snapshots(&mut writer).await? {
        Some(taken) => taken,
        None => run::take_moment(&mut plan, &mut writer).await?,
    };
    let summary = BackupPlan::finish(taken, writer)?;
    let names = plan.report(printer);
    printer.good(format_args!("the backup is complete: {summary}"));
    Ok(names)
}

async fn restore_moment(
    holders: &Arc<Holders>,
    arguments: RestoreArguments,
    printer: &mut Printer<'_>,
) -> Result<(), String> {
    let (moment, selection) = (&arguments.moment, &arguments.selection);
    if !arguments.read_abroad {
        check_is_within(&holders.config, |it| selection.takes(it), "--read-abroad")
            .map_err(restore::unchanged)?;
    }
    let file = extract::backup_of(&holders.config, moment, selection, None, printer).await;
    let file = file.map_err(|why| restore::unchanged(why.into()))?;
    restore::restore_file(holders, arguments, file, printer).await
}

fn loaded(config: Result<Config, ConfigError>, printer: &mut Printer<'_>) -> Result<Config, Exit> {
    config.map_err(|error| printer.fail(error))
}

pub(super) async fn holders(
    config: Config,
    reads_abroad: bool,
    printer: &mut Printer<'_>,
) -> Result<Arc<Holders>, Exit> {
    Ok(Holders::new(
        connect(&config, printer).await?,
        config,
        reads_abroad,
    ))
}
