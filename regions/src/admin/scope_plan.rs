//! Decides which regions take which steps when a name changes its *scope*, from global to regional
//! or back (L42). All regions first *close* the name, so that they grant no lease for it, and then
//! *open* it under the new scope. This file is pure, and `scopes` sends the requests.

use std::collections::BTreeSet;

use crate::formation::newest;
use crate::id::{RegionName, ResourceName, SingletonScope};
use crate::lease::{Binding, ChangeOp, ChangeReply, RegionSet};

use super::node::{CONFLICT, NO_ANSWER, NOT_FOUND};
use super::regions::{Survey, list};

pub(super) type Addressee = (RegionName, Binding);

/// Returns the two operations of a change. All regions must have applied the first before any gets
/// the second, or the name could have a holder under each of its two scopes.
pub(super) fn rounds(name: &ResourceName, scope: SingletonScope) -> [ChangeOp; 2] {
    let close = ChangeOp::CloseName {
        name: name.clone(),
        scope,
        expired: [].into(),
    };
    [close, ChangeOp::OpenName(name.clone(), scope)]
}

/// Returns all regions, or an error unless each has answered and settled. A region that is still
/// settling (copying data after regions were added or removed) could copy the old scope from
/// another region.
pub(super) fn settled_regions(
    known: &RegionSet,
    survey: &Survey,
) -> Result<Vec<Addressee>, (u16, String)> {
    let set = newest(known, &survey.reports);
    let ready = |region: &RegionName| {
        let report = survey.reports.get(region)?;
        let is_ready = report.uses(region, set) && report.is_settled && !report.is_recovering;
        is_ready.then(|| (region.clone(), report.binding()))
    };
    let regions = set.regions.keys().map(ready).collect::<Option<_>>();
    regions.ok_or_else(|| {
        let others = list(set.regions.keys().filter(|it| ready(it).is_none()));
        let why = format!("all regions must answer and have settled; wait for {others}");
        (NO_ANSWER, why)
    })
}

/// Returns the regions that still have to close and open the name, judging by their replies.
pub(super) fn regions_to_change(
    name: &ResourceName,
    scope: SingletonScope,
    replies: impl Iterator<Item = (Addressee, ChangeReply)>,
) -> Result<Vec<Addressee>, (u16, String)> {
    let reports = replies.filter_map(|(region, reply)| match reply {
        ChangeReply::Name(report) => Some((region, report)),
        _ => None,
    });
    let mut reports: Vec<_> = reports.collect();
    let closed = reports.iter().find_map(|(_, it)| it.closed_for);
    let scopes: BTreeSet<_> = reports.iter().flat_map(|it| it.1.scopes.clone()).collect();
    match closed {
        None if scopes.is_empty() => return Err(unknown(name.as_str())),
        None if scopes == [scope].into() => return Ok(Vec::new()),
        None => {}
        // An earlier change to this scope was interrupted. Skip the regions that have already
        // opened the name, because they may have a holder under the new scope.
        Some(next) if next == scope => {
            reports.retain(|(_, it)| it.closed_for.is_some() || it.scopes != [scope].into());
        }
        Some(other) => {
            let why = format!("{name} is about to become {other}; run that command again first");
            return Err((CONFLICT, why));
        }
    }
    if reports.iter().any(|(_, it)| it.is_held) {
        let why = format!(
            "{name} has a holder; start its nodes with the new scope in their files, and run the command again"
        );
        return Err((CONFLICT, why));
    }
    Ok(reports.into_iter().map(|(region, _)| region).collect())
}

pub(super) fn unknown(name: &str) -> (u16, String) {
    (NOT_FOUND, format!("no region knows the name {name:?}"))
}
