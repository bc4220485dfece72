//! The command lines of `quorate archive`.

use std::path::PathBuf;

use clap::Args;

use crate::backup::client::arguments::{RegionalNames, Selection};
use crate::backup::client::past_time::{MomentArguments, PastTime};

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

#[derive(Args)]
#[command(mut_arg("at", |it| it.required(true)))]
pub(crate) struct ExtractArguments {
    /// The new file
    pub(super) file: PathBuf,
    #[command(flatten)]
    pub(super) moment: MomentArguments,
    #[command(flatten)]
    pub(super) selection: Selection,
}

#[derive(Args)]
pub(crate) struct StatesArguments {
    /// The name, such as carts or carts@eu
    pub(super) name: String,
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
    pub(super) name: String,
    /// The key, or the id of a child
    #[arg(allow_hyphen_values = true)]
    pub(super) key: String,
    /// Go on if no node answers, because the cluster is gone
    #[arg(long)]
    pub(crate) without_cluster: bool,
}
