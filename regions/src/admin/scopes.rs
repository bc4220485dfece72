//! Changes the scope of a name: all regions close it, and only then any opens it (L42).

use std::collections::BTreeSet;
use std::sync::Arc;

use futures_util::future::join_all;

use crate::formation::newest;
use crate::id::{RegionName, ResourceName, SingletonScope};
use crate::lease::{Binding, ChangeOp, ChangeReply, ChangeRequest};
use crate::rpc::RemoteRegions;

use super::node::{AdminNode, AdminReply, CONFLICT, NO_ANSWER, NOT_FOUND};
use super::regions::{REGION_TIMEOUT, Survey, list, old_release};

const AGAIN: &str = "Until the command is run again and succeeds, the name may not run anywhere";

type Addressee = (RegionName, Binding);

impl AdminNode {
    /// Gives a name that has no holder another scope. The request may be repeated.
    pub(super) async fn set_scope(&self, name: &str, scope: SingletonScope) -> AdminReply {
        let name = ResourceName::new(name).map_err(|_| unknown(name))?;
        let (remotes, regions) = self.settled_regions().await?;
        let replies = ask_all(&remotes, &regions, |_| ChangeRequest::Name(name.clone())).await?;
        let rest = regions_to_change(&name, scope, regions.into_iter().zip(replies))?;
        if rest.is_empty() {
            return Ok(format!("{name} is {scope} already"));
        }
        let close = ChangeOp::CloseName {
            name: name.clone(),
            scope,
            expired: [].into(),
        };
        for op in [close, ChangeOp::OpenName(name.clone(), scope)] {
            let written = ask_all(&remotes, &rest, |it| ChangeRequest::Write(it, op.clone())).await;
            written.map_err(|(code, why)| (code, format!("{why}. {AGAIN}")))?;
        }
        Ok(format!(
            "{name} is {scope}. It has the state that it had last under this scope, if any; the other one stays saved"
        ))
    }

    /// Returns all regions, if each has settled. One that settles could copy an old scope.
    async fn settled_regions(&self) -> Result<(Arc<RemoteRegions>, Vec<Addressee>), (u16, String)> {
        let (remotes, known) = self.regions()?;
        let mut survey = Survey::default();
        survey.ask(&remotes).await;
        let set = newest(&known, &survey.reports);
        if let Some(region) = set.regions.keys().find(|it| survey.old.contains(*it)) {
            return Err((CONFLICT, old_release(region)));
        }
        let ready = |region: &RegionName| {
            let report = survey.reports.get(region)?;
            let is_ready = report.uses(region, set) && report.is_settled && !report.is_recovering;
            is_ready.then(|| (region.clone(), report.binding()))
        };
        let regions = set.regions.keys().map(ready).collect::<Option<_>>();
        let regions = regions.ok_or_else(|| {
            let others = list(set.regions.keys().filter(|it| ready(it).is_none()));
            let why = format!("all regions must answer and have settled; wait for {others}");
            (NO_ANSWER, why)
        })?;
        Ok((remotes, regions))
    }
}

/// Returns the regions that must close the name and open it, by their replies about it.
fn regions_to_change(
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
        // A region that has opened the name already may have a holder under the new scope.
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

fn unknown(name: &str) -> (u16, String) {
    (NOT_FOUND, format!("no region knows the name {name:?}"))
}

/// Returns the replies of all these regions, in their order.
async fn ask_all(
    remotes: &RemoteRegions,
    regions: &[Addressee],
    request: impl Fn(Binding) -> ChangeRequest,
) -> Result<Vec<ChangeReply>, (u16, String)> {
    let asked = regions.iter().map(async |(region, binding)| {
        let reply = match remotes.get(region) {
            Some(remote) => remote.change(&request(*binding), REGION_TIMEOUT).await.ok(),
            None => None,
        };
        match reply {
            None => Err((NO_ANSWER, format!("{region} has not answered"))),
            Some(ChangeReply::Refused(_)) => Err((
                CONFLICT,
                format!("{region} has refused: the name has got a holder, or the regions change"),
            )),
            Some(reply) => Ok(reply),
        }
    });
    join_all(asked).await.into_iter().collect()
}
