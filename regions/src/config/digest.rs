//! Digests of the settings that must be the same on all nodes. Pure code.

use super::checked::Config;
use crate::id;

/// The sections of which each node publishes a digest.
pub(crate) const COMMON_SECTIONS: [&str; 4] = ["cluster", "timings", "regions", "singletons"];

impl Config {
    /// Returns a digest of each of the [`COMMON_SECTIONS`]. Two nodes of the same release and with
    /// the same settings have the same digests. Discovery may differ, and is left out.
    pub(crate) fn digests(&self) -> [u64; 4] {
        let regions = self.regions.iter();
        let regions = regions.map(|(name, region)| (name, region.voters, region.witness));
        let regions: Vec<_> = regions.collect();
        let databases = (&self.databases.lists, &self.databases.confined);
        let singletons = (&self.singletons, &self.stores.names, databases);
        [
            format!("{:?} {:?}", self.cluster.name, self.cluster.survive),
            format!("{:?}", self.timings),
            format!("{regions:?}"),
            format!("{singletons:?}"),
        ]
        .map(|text| id::hash(&[&text]))
    }
}
