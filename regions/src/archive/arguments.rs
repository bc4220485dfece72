//! The command lines of `quorate archive`.

use std::path::PathBuf;

use clap::Args;

use crate::backup::client::arguments::{RegionalNames, Selection};
use crate::backup::client::confined::confined_place;
use crate::backup::client::past_time::{MomentArguments, PastTime};
use crate::config::Config;
use crate::id::PlaceName;

#[derive(Args)]
pub(crate) struct RunArguments {
    /// Archive only this name, such as carts or carts@eu; may be repeated
    #[arg(long = "name", value_name = "NAME")]
    pub(super) names: Vec<String>,
    /// Leave this name out; may be repeated
    #[arg(long, value_name = "NAME")]
    pub(super) skip: Vec<String>,
    #[command(flatten)]
    pub(super) scope: RegionalNames,
}

impl RunArguments {
    /// Returns the confined place whose archive the command keeps; `None` for the common archive.
    pub(crate) fn place<'a>(&self, config: &'a Config) -> Result<Option<&'a PlaceName>, String> {
        let mut places = self.scope.archives(config);
        if places.is_empty() {
            places.extend(self.names.iter().map(|it| confined_place(config, it)));
        }
        let Some(place) = places.pop_last().flatten() else {
            return Ok(None);
        };
        let (region, mut confined) = (config.node.region.as_str(), config.confined().values());
        match confined.find(|it| it.place == *place && !it.confinement.allows(region)) {
            Some(it) => Err(format!(
                "the place {place} is confined to {}; run this command there, with the file of a node",
                it.confinement
            )),
            None if places.is_empty() => Ok(Some(place)),
            None => Err(format!(
                "the place {place} has an archive of its own; run one command with --place {place}, and another for the rest"
            )),
        }
    }
}

#[derive(Args)]
#[command(mut_arg("at", |it| it.required(true)))]
pub(crate) struct ExtractArguments {
    /// The new file
    pub(super) file: PathBuf,
    #[command(flatten)]
    pub(super) moment: MomentArguments,
    #[command(flatten)]
    pub(super) selection: Selection,
    /// Let the data of confined places leave their regions
    #[arg(long)]
    pub(crate) leave_confinement: bool,
}

#[derive(Args)]
pub(crate) struct StatesArguments {
    /// The name, such as carts or carts@eu
    pub(crate) name: String,
    /// The key, or the id of a child; a singleton has none
    #[arg(
        allow_hyphen_values = true,
        default_value = "",
        hide_default_value = true
    )]
    pub(super) key: String,
    /// Begin at this time, such as 2027-01-05T09:30:00Z or 2h
    #[arg(long, value_name = "TIME", value_parser = PastTime::parse_bound)]
    pub(super) since: Option<PastTime>,
    /// End at this time
    #[arg(long, value_name = "TIME", value_parser = PastTime::parse_bound)]
    pub(super) until: Option<PastTime>,
}

#[derive(Args)]
pub(crate) struct EraseArguments {
    /// The name, such as carts or carts@eu
    pub(crate) name: String,
    /// The key, or the id of a child
    #[arg(allow_hyphen_values = true)]
    pub(super) key: String,
    /// Go on if no node answers, because the cluster is gone
    #[arg(long)]
    pub(crate) without_cluster: bool,
}
