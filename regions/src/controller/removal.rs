//! The end of a removed region. The region keeps answering until a majority of the others has
//! settled without it, because they may need its states and records for that (L39).

use crate::formation::{RegionReports, newest};
use crate::id::{ConfigVersion, RegionName};
use crate::lease::Acceptor;
use crate::mutations::Mutation;

/// Returns the version that has removed a region, once the reports of the other regions show that
/// they need its data no more. `removed` is the state of the removed region.
pub fn completed_removal(removed: &Acceptor, reports: &RegionReports) -> Option<ConfigVersion> {
    let own = removed.config()?;
    let set = newest(own, reports);
    let has_settled = |region: &RegionName| {
        let report = reports.get(region);
        report.is_some_and(|it| it.uses(region, set) && it.is_settled)
    };
    // A later version was decided only after a majority had settled.
    let is_needed = set.version == own.version && !set.has_majority(has_settled);
    (!is_needed || Mutation::EndsRemovedEarly.is_planted()).then_some(own.version)
}
