//! The command lines of `backup`, `verify`, `export` and `restore`.

use std::path::PathBuf;

use clap::{ArgGroup, Args, ValueEnum};

use super::past_time::MomentArguments;
use super::upgrade::PauseArguments;

#[derive(Args)]
pub(crate) struct Selection {
    /// Take only this name, such as carts or carts@eu; may be repeated
    #[arg(long = "name", value_name = "NAME")]
    pub(crate) names: Vec<String>,
    /// Take only this key, or the child with this id; may be repeated
    #[arg(
        long = "key",
        value_name = "KEY",
        requires = "names",
        allow_hyphen_values = true
    )]
    pub(super) keys: Vec<String>,
    /// Leave this name out; may be repeated
    #[arg(long, value_name = "NAME")]
    pub(super) skip: Vec<String>,
}

#[derive(Args)]
pub(crate) struct RegionalNames {
    /// Take the names that are neither regional nor confined
    #[arg(long)]
    pub(super) global: bool,
    /// Take the actors of this place; may be repeated
    #[arg(long = "place", value_name = "PLACE")]
    pub(super) places: Vec<String>,
    /// Take the regional names of this region; may be repeated
    #[arg(long = "region", value_name = "REGION")]
    pub(super) regions: Vec<String>,
    /// Take everything, and so let regional names leave their regions
    #[arg(long, conflicts_with_all = ["global", "places", "regions"])]
    pub(super) all_regions: bool,
}

#[derive(Args)]
pub(crate) struct BackupArguments {
    /// The file, or - for standard output
    pub(crate) file: PathBuf,
    #[command(flatten)]
    pub(super) selection: Selection,
    #[command(flatten)]
    pub(super) scope: RegionalNames,
    /// Take all actors at one moment, which is the default
    #[arg(long)]
    exact: bool,
    /// Take each actor at a moment of its own, which also works while nodes fail
    #[arg(long, conflicts_with = "exact")]
    pub(super) any_moment: bool,
    #[command(flatten)]
    pub(super) pause: PauseArguments,
    /// The most MiB a second, which spares the calls; 0 for no limit
    #[arg(long, value_name = "MIB", default_value_t = 12)]
    pub(crate) max_rate: u32,
    /// Let the data of confined places leave their regions
    #[arg(long)]
    pub(crate) leave_confinement: bool,
}

#[derive(Args)]
#[allow(clippy::struct_excessive_bools, reason = "each is a flag")]
#[command(group(ArgGroup::new("chosen").args(["names", "all", "abandon"]).required(true).multiple(true)))]
pub(crate) struct RestoreArguments {
    /// The backup, or - for standard input
    #[arg(required_unless_present_any = ["abandon", "at"], conflicts_with = "at")]
    pub(super) file: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) moment: MomentArguments,
    #[command(flatten)]
    pub(crate) selection: Selection,
    /// Restore all names; without --replace --prune, the nodes must be paused
    #[arg(long, conflicts_with_all = ["names", "keys"])]
    pub(super) all: bool,
    /// Also overwrite the actors that have saved data
    #[arg(long, requires = "undo")]
    pub(super) replace: bool,
    /// Also delete the keys that the backup lacks
    #[arg(long, requires = "replace")]
    pub(super) prune: bool,
    /// First write a backup of the same names and keys to this new file
    #[arg(long, value_name = "FILE")]
    pub(super) undo: Option<PathBuf>,
    /// Restore the regional names of one region in another; may be repeated
    #[arg(long = "region", value_name = "OLD=NEW", value_parser = pair)]
    pub(super) regions: Vec<(String, String)>,
    /// Restore a name under another name, place or scope; may be repeated
    #[arg(long, value_name = "OLD=NEW", value_parser = pair)]
    pub(super) rename: Vec<(String, String)>,
    /// Say what becomes of the reminders whose time has passed
    #[arg(long)]
    pub(super) overdue: Option<PendingWork>,
    /// Leave out the reminders of this name whose time has passed; may be repeated
    #[arg(long, value_name = "NAME")]
    pub(super) drop_reminder: Vec<String>,
    /// Say what becomes of the durable messages that were unsent at the time of the backup
    #[arg(long)]
    pub(super) unsent: Option<PendingWork>,
    /// Accept a file that has each actor at a moment of its own
    #[arg(long)]
    pub(super) any_moment: bool,
    /// Also restore values that the program of the nodes cannot read
    #[arg(long)]
    pub(super) force: bool,
    /// Let this command read confined places outside of their regions, as --at and --undo do
    #[arg(long)]
    pub(crate) read_abroad: bool,
    /// Restore a confined place into one that may rest in further regions
    #[arg(long)]
    pub(super) leave_confinement: bool,
    /// Check everything, count what would be replaced and deleted, and write nothing
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Give an interrupted restore up, and let its names send and accept messages again
    #[arg(long, conflicts_with_all = [
        "file", "at", "keys", "replace", "undo", "regions", "rename", "overdue", "drop_reminder",
        "unsent", "any_moment", "force", "dry_run",
    ])]
    pub(super) abandon: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum PendingWork {
    Run,
    Drop,
}

fn pair(text: &str) -> Result<(String, String), &'static str> {
    let (old, new) = text.split_once('=').ok_or("write OLD=NEW")?;
    Ok((old.to_owned(), new.to_owned()))
}
