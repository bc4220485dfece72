//! Decides when a removed region may stop. The region keeps answering until a majority of the
//! remaining regions has *settled*, that is, has caught up with the change. Until then, they may
//! have to copy the removed region's states and records (L39).

use crate::formation::{RegionReports, newest};
use crate::id::{ConfigVersion, RegionName};
use crate::lease::Acceptor;
use crate::mutations::Mutation;

/// Returns the configuration version that has removed a region, once the reports of the other
/// regions show that they no longer need its data. `removed` is the state of the removed region.
pub fn completed_removal(removed: &Acceptor, reports: &RegionReports) -> Option<ConfigVersion> {
    let own = removed.config()?;
    let set = newest(own, reports);
    let has_settled = |region: &RegionName| {
        let report = reports.get(region);
        report.is_some_and(|it| it.uses(region, set) && it.is_settled)
    };
    // If there is an even later version, the data is not needed either, because that version could
    // be decided only after a majority had settled.
    let is_needed = set.version == own.version && !set.has_majority(has_settled);
    (!is_needed || Mutation::EndsRemovedEarly.is_planted()).then_some(own.version)
}
