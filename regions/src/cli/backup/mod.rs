//! The commands `backup`, `verify`, `export` and `restore`.
//!
//! - `arguments`: their command lines; `selection` applies those to names.
//! - `lines`: the file; `writer` writes it, and `reader` reads and checks it.
//! - `holders`: finds the node that holds each lease, and asks it.
//! - `take`: reads all parts into a file; `moment` pauses the cluster for `--exact`.
//! - `contents`: counts what a file has, for `verify` and `restore`; `export` prints it.
//! - `restore`: decides whether a file may be restored, and takes the steps of that.
//! - `index`: finds the chosen actors in a file; `transfer` sends them to their holders.

mod arguments;
mod contents;
mod export;
mod holders;
mod index;
mod lines;
mod moment;
mod reader;
mod restore;
mod selection;
mod take;
mod transfer;
mod writer;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

pub(super) use self::arguments::BackupCommand;
use self::holders::Holders;
use super::Exit;
use super::cluster::connect;
use super::print::Printer;
use crate::Config;

/// The time between two lines of progress.
const PROGRESS_EVERY: Duration = Duration::from_secs(2);

pub(super) async fn run(
    command: BackupCommand,
    config: PathBuf,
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

/// Runs a command. The outer error has been printed.
async fn outcome(
    command: BackupCommand,
    config: PathBuf,
    printer: &mut Printer<'_>,
) -> Result<Result<(), String>, Exit> {
    Ok(match command {
        BackupCommand::Verify { file } => contents::verify(&file, printer),
        BackupCommand::Export { file, selection } => {
            printer.reserve_for_data();
            export::export(&file, &selection, printer)
        }
        BackupCommand::Backup(arguments) => {
            if is_standard(&arguments.file) {
                printer.reserve_for_data();
            }
            let holders = holders(config, printer).await?;
            let taken = take::backup(&holders, &arguments, printer).await;
            holders.end(taken.clone().unwrap_or_default()).await;
            taken
                .map(drop)
                .map_err(|why| format!("the backup has failed: {why}"))
        }
        BackupCommand::Restore(arguments) => {
            let holders = holders(config, printer).await?;
            let restored = restore::restore(&holders, arguments, printer).await;
            holders.end(BTreeSet::new()).await;
            restored
        }
    })
}

async fn holders(config: PathBuf, printer: &mut Printer<'_>) -> Result<Arc<Holders>, Exit> {
    let config = Config::load(config).map_err(|error| printer.fail(error))?;
    Ok(Holders::new(connect(&config, printer).await?, config))
}

/// Returns whether a path stands for the standard input or output.
fn is_standard(path: &Path) -> bool {
    ["-", "/dev/stdin", "/dev/stdout"]
        .iter()
        .any(|it| path == Path::new(it))
}
