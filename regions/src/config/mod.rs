//! The configuration of a node: `regions.toml` and environment variables.
//!
//! ```toml
//! [cluster]
//! name = "shop"
//!
//! [node]
//! region = "us-east"
//! listen = "0.0.0.0:7400"
//! data_dir = "/var/lib/shop"
//!
//! [tls]
//! secret_file = "/etc/shop/secret"
//!
//! [regions.us-east]
//! voters = 3
//! discovery = { method = "dns-srv", name = "_shop._tcp.us-east.internal" }
//!
//! [regions.us-west]
//! voters = 3
//! discovery = { method = "dns-srv", name = "_shop._tcp.us-west.internal" }
//!
//! [regions.eu-central]
//! voters = 3
//! witness = true                            # votes, hosts nothing
//! discovery = { method = "fixed", nodes = ["10.2.0.1:7400", "10.2.0.2:7400", "10.2.0.3:7400"] }
//!
//! [singletons.billing]
//! home = ["us-east", "us-west"]             # in order of preference
//! ```
//!
//! [The manual][keys] lists every key, its default and its bounds. [`Config::builder`] sets the
//! same keys in Rust.
//!
//! [keys]: https://docs.rs/crate/quorate/latest/source/docs/reference/configuration.md
//!
//! An environment variable can override each key. Its name is the key's path in capitals with
//! underscores: `QUORATE_NODE_REGION=us-west`,
//! `QUORATE_REGIONS_US_WEST_DISCOVERY_RESOLVERS=10.0.0.53:53,10.0.1.53:53`. A variable cannot add a
//! region or a singleton that is not in the file.
//!
//! An invalid configuration starts nothing. All its problems are reported together, each with its
//! position and a correction. Among them are unknown keys, variables and regions, impossible
//! timings, a new cluster of two regions, and a listener that other machines can reach without
//! `[tls]`.
//!
//! The files of this module do the following:
//!
//! - `schema` is the table of all keys. `macros` turns it into types, readers and documentation.
//! - `raw` parses the text into a tree whose values have positions, and `env` applies the
//!   environment variables to that tree.
//! - `key` and `read` find each key in the tree, and `values` converts its value.
//! - `check` has the rules that involve several keys. It returns the `Config` of `checked`, whose
//!   settings of stores are in `databases`.
//! - `section` encodes the settings of a region for other nodes, and `digest` hashes the settings
//!   that must be the same on all nodes.
//! - `builder` sets the keys from Rust, and `survival` checks the key `cluster.survive`.
//! - `duration` and `words` have the types and the formats of single values.
//! - `problem` and `problem_kind` describe mistakes, and `nearest` suggests the word that was
//!   meant.
//!
//! Only this file reads the disk, the environment and the host name.

mod builder;
mod check;
pub(crate) mod checked;
mod databases;
mod digest;
mod duration;
mod env;
mod key;
mod macros;
mod nearest;
mod problem;
mod problem_kind;
mod raw;
mod read;
mod schema;
mod section;
mod survival;
mod values;
mod words;

use std::io::Read;
use std::path::Path;

pub use self::builder::{ConfigBuilder, Setting};
pub(crate) use self::check::is_public;
pub(crate) use self::checked::Config;
#[cfg(feature = "admin")]
pub(crate) use self::databases::ConfinedNames;
pub(crate) use self::databases::{Confinement, StoreName};
pub(crate) use self::digest::COMMON_SECTIONS;
#[cfg(any(feature = "admin", feature = "gateway"))]
pub(crate) use self::nearest::nearest;
pub use self::problem::ConfigError;
use self::problem::{Origin, Problems};
use self::problem_kind::ProblemKind;
#[cfg(feature = "admin")]
pub(crate) use self::schema::AdminConfig;
#[cfg(feature = "cli")]
pub(crate) use self::schema::ArchiveConfig;
pub use self::schema::{ClusterConfig, NodeConfig};
pub(crate) use self::schema::{
    DiscoveryConfig, PostgresConfig, RegionConfig, SingletonConfig, TlsConfig,
};
pub(crate) use self::section::RegionSection;
#[cfg(test)]
pub(crate) use self::section::StoredMethod;
pub use self::words::SurvivalGoal;
pub(crate) use self::words::{Overrun, StoreKind};
#[doc(inline)]
pub use crate::id::{NAME_BYTES_MAX, NodeName, RegionName};

/// The types of the other sections, which only the tests of the repository name.
#[cfg(feature = "mutations")]
#[doc(hidden)]
pub mod sections {
    pub use super::schema::{DiscoveryConfig, Timings, TlsConfig};
    pub use super::words::{Failback, Overrun, StoreKind};
}

/// Maximum size of the configuration file.
pub const FILE_BYTES_MAX: usize = 1 << 20;

impl Config {
    /// Reads the file and the environment of this process. Relative paths start at the folder of
    /// the file.
    ///
    /// # Errors
    ///
    /// [`ConfigError::Read`] if the file cannot be read as UTF-8. [`ConfigError::Invalid`] with all
    /// problems in the file and the environment.
    pub fn load(path: impl AsRef<Path>) -> Result<Self, ConfigError> {
        let problems = Problems::default();
        let vars = env::of_process(std::env::vars_os(), &problems);
        Self::read(path.as_ref(), vars.into_iter(), &problems)
    }

    /// Reads the file, with `vars` as the environment. Variables that do not begin with `QUORATE_`
    /// are ignored.
    ///
    /// # Errors
    ///
    /// The same as those of [`Config::load`].
    pub fn load_with_env(
        path: impl AsRef<Path>,
        vars: impl Iterator<Item = (String, String)>,
    ) -> Result<Self, ConfigError> {
        Self::read(path.as_ref(), vars, &Problems::default())
    }

    /// Parses `text` without an environment. Problems name `file_name` as their file, and relative
    /// paths start at the working directory.
    ///
    /// # Errors
    ///
    /// [`ConfigError::Invalid`] with all problems.
    pub fn parse(text: &str, file_name: &str) -> Result<Self, ConfigError> {
        let (folder, vars) = (Path::new(""), std::iter::empty());
        Self::build(text, file_name, folder, vars, &Problems::default())
    }

    fn read(
        path: &Path,
        vars: impl Iterator<Item = (String, String)>,
        problems: &Problems,
    ) -> Result<Self, ConfigError> {
        let mut text = String::new();
        // Read one byte more than the maximum, to detect a file that is too long.
        std::fs::File::open(path)
            .and_then(|file| {
                file.take(FILE_BYTES_MAX as u64 + 1)
                    .read_to_string(&mut text)
            })
            .map_err(|source| ConfigError::Read {
                path: path.to_owned(),
                source,
            })?;
        let folder = path.parent().unwrap_or(path);
        Self::build(&text, &path.display().to_string(), folder, vars, problems)
    }

    fn build(
        text: &str,
        file_name: &str,
        folder: &Path,
        vars: impl Iterator<Item = (String, String)>,
        problems: &Problems,
    ) -> Result<Self, ConfigError> {
        if text.len() > FILE_BYTES_MAX {
            let origin = Origin::File {
                file: file_name.into(),
                line: 1,
                column: 1,
            };
            problems.report(
                &origin,
                "",
                ProblemKind::TooLong {
                    bytes_max: FILE_BYTES_MAX,
                },
            );
            return Err(problems.to_error());
        }
        let Some(mut root) = raw::parse(text, file_name, problems) else {
            return Err(problems.to_error());
        };
        if let raw::Value::Table(table) = &mut root.value {
            env::apply(table, vars, problems);
        }
        check::check(root, folder, &host_name(), problems).ok_or_else(|| problems.to_error())
    }
}

fn host_name() -> String {
    rustix::system::uname()
        .nodename()
        .to_string_lossy()
        .into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_of_this_module_is_a_configuration() {
        let lines: Vec<&str> = include_str!("mod.rs")
            .lines()
            .skip_while(|line| *line != "//! ```toml")
            .skip(1)
            .take_while(|line| *line != "//! ```")
            .map(|line| line.trim_start_matches("//!").trim_start())
            .collect();
        let config = Config::parse(&lines.join("\n"), "example.toml")
            .unwrap_or_else(|error| panic!("{error}"));
        assert_eq!((config.regions.len(), config.singletons.len()), (3, 1));
    }
}
