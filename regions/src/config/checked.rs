//! The checked configuration: plain data that has passed every check.
//!
//! [`Config::load`](super::Config::load) creates it. A program that changes a field afterwards
//! skips the checks between keys, but the types still check names and addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::databases::{DatabaseSettings, StoresConfig};
use super::read::Section;
use super::schema::{
    AdminConfig, ArchiveConfig, ClusterConfig, FormationConfig, FormationKeys, NodeConfig,
    PlaceRegions, RegionConfig, SingletonConfig, SingletonKeys, TimingKeys, Timings, TlsConfig,
};
use super::words::Failback;
use crate::id::{ConfigVersion, RegionName, ResourceName};

const DEFAULTS: &str = "the schema has a valid default for each key of this section";

/// The checked content of `regions.toml` and the environment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Config {
    /// `[cluster]`: the identity of the cluster.
    pub cluster: ClusterConfig,
    /// `[node]`: this node.
    pub node: NodeConfig,
    /// `[tls]`: how nodes prove their identity. Required if other machines can reach
    /// [`NodeConfig::listen`]. Without it, connections are neither encrypted nor checked.
    #[doc(hidden)]
    pub tls: Option<TlsConfig>,
    /// `[admin]`: the address at which the node answers operators over HTTP. `None` for no address.
    #[doc(hidden)]
    pub admin: Option<AdminConfig>,
    /// `[timings]`: timings of leases and elections.
    #[doc(hidden)]
    pub timings: Timings,
    /// `[formation]`: how a region's Raft group forms.
    #[doc(hidden)]
    pub formation: FormationConfig,
    /// `[regions.NAME]`: all regions of the cluster. A new cluster has one, or at least three.
    #[doc(hidden)]
    pub regions: BTreeMap<RegionName, RegionConfig>,
    /// `[singletons.NAME]`: settings of singletons. A singleton without a section has the defaults.
    #[doc(hidden)]
    pub singletons: BTreeMap<ResourceName, SingletonConfig>,
    /// The names whose sections have no `home`.
    pub(super) default_homes: BTreeSet<ResourceName>,
    pub(super) stores: StoresConfig,
    pub(super) databases: DatabaseSettings,
    pub(super) archive: Option<ArchiveConfig>,
    /// The folder at which relative paths start. It is empty for the working directory.
    pub(crate) folder: std::path::PathBuf,
    /// The value of `node.data_dir` before it was joined to that folder.
    pub(crate) written_data_dir: std::path::PathBuf,
}

impl Config {
    /// Returns the region of this node.
    ///
    /// Returns `None` only if a program has set `node.region` to a region that is missing from
    /// `regions`.
    #[doc(hidden)]
    pub fn own_region(&self) -> Option<&RegionConfig> {
        self.regions.get(&self.node.region)
    }

    /// Returns the regions that may run singletons, ordered by name: all except witnesses.
    pub fn hosting_regions(&self) -> impl Iterator<Item = &RegionName> {
        self.regions
            .iter()
            .filter(|(_, region)| !region.witness)
            .map(|(name, _)| name)
    }

    /// Returns the settings of a singleton, or the defaults if the file does not have it.
    #[doc(hidden)]
    pub fn singleton(&self, name: &str) -> SingletonConfig {
        self.singletons
            .get(name)
            .cloned()
            .unwrap_or_else(|| SingletonConfig::new(self.hosting_regions().cloned().collect()))
    }

    /// Returns how long a preferred region must have been healthy before a singleton returns to it,
    /// or `None` unless the singleton has `failback = "auto"`.
    pub fn failback_after(&self, name: &str) -> Option<Duration> {
        let section = self.singletons.get(name)?;
        (section.failback == Failback::Auto).then_some(section.failback_after)
    }

    /// Returns whether a name has the default `home`, which changes when regions are added or
    /// removed.
    pub(crate) fn has_default_home(&self, name: &str) -> bool {
        self.singletons.get(name).is_none_or(|it| {
            // Even if the file has no `home`, a program may have changed the public field since.
            self.default_homes.contains(name) && it.home.iter().eq(self.hosting_regions())
        })
    }

    /// Returns the key `places` of a name, if it is set.
    pub(crate) fn places(&self, name: &str) -> Option<&PlaceRegions> {
        Some(&self.singletons.get(name)?.places).filter(|it| !it.is_empty())
    }

    /// Returns whether a name has keys outside of any place.
    pub(crate) fn has_unplaced_keys(&self, name: &str) -> bool {
        let section = self.singletons.get(name);
        section.is_none_or(|it| it.places.is_empty() || it.unplaced)
    }

    /// Returns whether requests to `[admin]` cross the network without TLS.
    pub(crate) fn has_unencrypted_http(&self) -> bool {
        self.admin.as_ref().is_some_and(AdminConfig::is_unencrypted)
    }

    /// Returns whether this node holds the leases of a name without running its actors (B11).
    pub(crate) fn is_paused(&self, name: &str) -> bool {
        self.node.paused.iter().any(|it| it == "*" || it == name)
    }
}

impl AdminConfig {
    pub(super) fn is_unencrypted(&self) -> bool {
        super::is_public(self.listen) && self.cert.is_none() && !self.behind_tls_proxy
    }

    /// Returns the files with the certificate and its key, if the node answers over TLS.
    #[cfg(feature = "admin")]
    pub(crate) fn tls_files(&self) -> Option<(&std::path::PathBuf, &std::path::PathBuf)> {
        self.cert.as_ref().zip(self.key.as_ref())
    }
}

#[cfg(feature = "cli")]
impl ArchiveConfig {
    /// Returns the default settings for a folder, without a key file.
    pub(crate) fn of_folder(path: &std::path::Path) -> Self {
        let mut keys = super::schema::ArchiveKeys::of(&Section::empty());
        keys.url.default = Some(path.display().to_string());
        keys.key_file.default = Some(std::path::PathBuf::new());
        keys.read().expect(DEFAULTS)
    }
}

impl ClusterConfig {
    /// Returns the version of the cluster's first configuration.
    pub fn first_version(&self) -> ConfigVersion {
        let after = self.epochs_after.map(|epoch| epoch.ballot().version());
        after.map_or(ConfigVersion::FIRST, |lost| ConfigVersion(lost.0 + 1))
    }
}

impl Timings {
    /// Returns the shortest valid `lease`: `16/7 * (election_max + heartbeat + stop_budget)`,
    /// rounded up to whole milliseconds. Such a lease survives most elections of a region's Raft
    /// leader.
    ///
    /// In the worst case, the leader is lost after a quarter of the lease, when a renewal is due.
    /// The election takes twice `election_max`, the holder asks again within a sixteenth of the
    /// lease, and the commit takes a `heartbeat`. The answer must arrive `stop_budget` before the
    /// lease ends. A lease of the minimum length may not survive this worst case, but a valid lease
    /// does if it is also at least `4 * election_max`.
    pub fn lease_min(&self) -> Duration {
        let busy = self
            .election_max
            .saturating_add(self.heartbeat)
            .saturating_add(self.stop_budget);
        let ms = busy
            .as_nanos()
            .saturating_mul(16)
            .div_ceil(7)
            .div_ceil(1_000_000);
        Duration::from_millis(u64::try_from(ms).unwrap_or(u64::MAX))
    }
}

impl Default for Timings {
    fn default() -> Self {
        TimingKeys::of(&Section::empty()).timings().expect(DEFAULTS)
    }
}

impl Default for FormationConfig {
    fn default() -> Self {
        FormationKeys::of(&Section::empty()).read().expect(DEFAULTS)
    }
}

impl SingletonConfig {
    /// Returns the default settings with these home regions.
    pub fn new(home: Vec<RegionName>) -> Self {
        let mut keys = SingletonKeys::of(&Section::empty());
        keys.home.default = Some(home);
        keys.read().expect(DEFAULTS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_timings_obey_their_own_inequality() {
        let timings = Timings::default();
        assert_eq!(timings.lease_min(), Duration::from_secs(4));
        assert!(timings.lease >= timings.lease_min());
    }

    #[test]
    fn the_longest_lock_delay_is_that_of_the_lease_protocol() {
        let longest = crate::lease::LOCK_DELAY_MAX;
        let is_valid = |delay: Duration| {
            let config = Config::builder("shop")
                .region("east", 1, ["127.0.0.1:7400"])
                .node("east", "a")
                .set("node.listen", "127.0.0.1:7400")
                .set("node.data_dir", "data");
            config.set("singletons.a.lock_delay", delay).build().is_ok()
        };
        assert!(is_valid(longest) && !is_valid(longest + Duration::from_millis(1)));
    }
}
