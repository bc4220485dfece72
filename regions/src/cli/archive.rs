//! The subcommands of `quorate archive`. The module `crate::archive` implements them.

use std::collections::BTreeSet;

use clap::Subcommand;

use super::Exit;
use super::backup::holders;
use crate::Config;
use crate::archive::arguments::{EraseArguments, ExtractArguments, RunArguments, StatesArguments};
use crate::archive::{ArchiveStore, erase, extract, run, states, verify};
use crate::backup::client::confined::confined_place;
use crate::id::PlaceName;
use crate::terminal::Printer;

#[derive(Subcommand)]
pub(super) enum ArchiveCommand {
    /// Follow all saves of the cluster, and write them to the archive; runs until it is stopped
    Run(RunArguments),
    /// Print the history of one actor as JSON Lines; needs no cluster
    States(StatesArguments),
    /// Read all objects, and name the moments and the gaps; needs no cluster
    Verify {
        /// Read the archive of this confined place
        #[arg(long)]
        place: Option<PlaceName>,
    },
    /// Write a backup of one moment to a file; needs no cluster
    Extract(ExtractArguments),
    /// Remove a key that was deleted from all of the history
    Erase(EraseArguments),
}

/// Runs a command. An outer `Err` has already been printed; the caller prints an inner `Err`.
pub(super) async fn outcome(
    command: ArchiveCommand,
    config: Config,
    printer: &mut Printer<'_>,
) -> Result<Result<(), String>, Exit> {
    let open = |place: Option<&PlaceName>, printer: &mut Printer<'_>| {
        ArchiveStore::open(&config, place).map_err(|why| printer.fail(why))
    };
    let outcome = match command {
        ArchiveCommand::Run(arguments) => {
            let place = arguments.place(&config).map_err(|why| printer.fail(why))?;
            let store = open(place, printer)?;
            let holders = holders(config, false, printer).await?;
            run::run(&holders, store, arguments, printer).await
        }
        ArchiveCommand::States(arguments) => {
            let store = open(confined_place(&config, &arguments.name), printer)?;
            printer.reserve_for_data();
            states::states(&store, &arguments, printer).await
        }
        ArchiveCommand::Verify { place } => {
            verify::verify(&open(place.as_ref(), printer)?, printer).await
        }
        ArchiveCommand::Extract(arguments) => extract::extract(&config, &arguments, printer).await,
        ArchiveCommand::Erase(arguments) => {
            let stores = erase::open_archives(&config, &arguments.name);
            let stores = stores.map_err(|why| printer.fail(why))?;
            match holders(config.clone(), false, printer).await {
                Ok(holders) => {
                    let erased =
                        erase::erase(&config, &stores, Some(&holders), &arguments, printer).await;
                    holders.end(BTreeSet::new()).await;
                    erased
                }
                Err(Exit::NoCluster) if arguments.without_cluster => {
                    erase::erase(&config, &stores, None, &arguments, printer).await
                }
                Err(exit) => {
                    printer
                        .line("Nothing was erased. If the cluster is gone, add --without-cluster.");
                    return Err(exit);
                }
            }
        }
    };
    Ok(outcome.map_err(String::from))
}
