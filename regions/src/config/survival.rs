//! Checks whether a configuration lets the cluster survive the loss of a node or of a region, as
//! `cluster.survive` may demand. Pure code.

use std::time::Duration;

use super::checked::Config;
#[cfg(doc)]
use super::schema::SingletonConfig;
use super::words::SurvivalGoal;
use crate::id::{RegionName, SingletonScope};

impl Config {
    /// Returns the longest time for which a singleton is unavailable after its node or its region
    /// is lost. In that time the lease expires, the `lock_delay`
    /// passes, and another node wins the lease. The bound assumes that a majority of the regions
    /// answers within an eighth of the lease term.
    pub fn fail_over_max(&self) -> Duration {
        let delays = self.singletons.values().map(|it| it.lock_delay);
        let lease = self.timings.lease;
        lease + lease / 4 + delays.max().unwrap_or_default()
    }

    /// Returns why the cluster would not survive the loss that `goal` names, and which setting
    /// would correct that. Returns `None` if the cluster would survive the loss.
    pub fn obstacle_to(&self, goal: SurvivalGoal) -> Option<(String, &'static str)> {
        match goal {
            SurvivalGoal::Region => loss_of_a_region(self),
            SurvivalGoal::Node => loss_of_a_node(self),
        }
    }
}

fn loss_of_a_region(config: &Config) -> Option<(String, &'static str)> {
    let (regions, singletons) = (&config.regions, &config.singletons);
    if regions.len() < 3 {
        let why = match regions.len() {
            1 => "the cluster has one region".to_owned(),
            count => format!("the cluster has {count} regions"),
        };
        return Some((why, "three regions, one of which may be a witness"));
    }
    if regions.values().filter(|region| !region.witness).count() < 2 {
        let why = "one region can run singletons, and the others are witnesses".to_owned();
        return Some((why, "a second region without `witness`"));
    }
    for (name, section) in singletons {
        if let Some((place, _)) = section.places.iter().find(|(_, regions)| regions.len() < 2) {
            let why = format!("the place {name}@{place} has one region");
            return Some((why, "a second region in that place"));
        }
    }
    let mut global = singletons.iter();
    let (name, _) =
        global.find(|(_, it)| it.scope == SingletonScope::Global && it.home.len() < 2)?;
    let why = format!("the singleton {name} has one home region");
    Some((why, "a second region in its `home`"))
}

fn loss_of_a_node(config: &Config) -> Option<(String, &'static str)> {
    let (regions, singletons) = (&config.regions, &config.singletons);
    // A region that loses its only voter is lost as a whole. That is acceptable if the cluster
    // survives the loss of a region, and no regional singleton runs in that region.
    let spares_a_region = loss_of_a_region(config).is_none();
    let ends_singletons = |name: &RegionName| {
        let mut regional = singletons.values();
        regional.any(|it| it.scope == SingletonScope::Regional && it.home.contains(name))
    };
    let mut exposed = regions.iter().filter(|(_, region)| region.voters < 3);
    let (name, _) = exposed.find(|(name, _)| !spares_a_region || ends_singletons(name))?;
    let why = format!("the region {name} has one voter");
    Some((why, "`voters = 3` in each region"))
}
