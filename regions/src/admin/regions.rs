//! Adds or removes regions for an operator by driving a [`RegionChange`], and reports the progress.
//! After a change, each region *settles*: it waits for the old leases to end, and copies the data
//! that it lacks.
//!
//! Each request takes the steps that are possible now. The command repeats its request until the
//! change is complete, and may send it to a different node each time.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};

use crate::formation::{
    ChangeObstacle, ChangeSend, ChangeStep, RegionChange, RegionGoal, RegionReports, newest,
};
use crate::id::{ProcessId, RegionName, Scope, short};
use crate::lease::{ChangeRequest, RegionReport, RegionSet, Request, Seq};
use crate::report::Status;
use crate::rpc::RemoteRegions;

use super::json::JsonSettling;
use super::node::{ASK_TIMEOUT, AdminNode, AdminReply, CONFLICT, json, not_ready};

/// Time limit for one request to a region.
pub(super) const REGION_TIMEOUT: Duration = Duration::from_secs(1);
/// The most steps for one request. A change takes about five.
const STEPS_MAX: usize = 12;

/// The request of an operator.
#[derive(Serialize, Deserialize)]
pub(crate) struct ChangeOrder {
    pub(crate) goal: RegionGoal,
    /// Whether the operator accepts that singletons end together with a removed region.
    pub(crate) ends_regional: bool,
    /// The regions of the goal that the operator's file lacks. They may be misspelt.
    pub(crate) unlisted: Vec<RegionName>,
}

/// The answer to a [`ChangeOrder`].
#[derive(Serialize, Deserialize)]
pub(crate) struct ChangeProgress {
    pub(crate) version: u32,
    pub(crate) voting: BTreeSet<RegionName>,
    pub(crate) stage: ChangeStage,
}

#[cfg(feature = "cli")]
impl ChangeProgress {
    /// Returns the progress of an order that the node has refused without looking at it.
    pub(crate) fn refused(why: String) -> Self {
        Self {
            version: 0,
            voting: BTreeSet::new(),
            stage: ChangeStage::Refused(why),
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) enum ChangeStage {
    /// Further steps can be taken at once.
    Voting,
    /// The change goes on by itself, as this text says.
    Waiting(String),
    /// The change has met an obstacle that may go away by itself.
    Blocked(String),
    /// The change has met an obstacle that an operator must remove.
    Refused(String),
    /// The goal is reached. The sentences say what is left to do.
    Done(Vec<String>),
}

/// The result of asking the known regions for their reports.
#[derive(Default)]
pub(super) struct Survey {
    pub(super) reports: RegionReports,
    pub(super) silent: BTreeSet<RegionName>,
}

impl Survey {
    /// Asks the known regions for new reports, except those that were silent before.
    pub(super) async fn ask(&mut self, remotes: &RemoteRegions) {
        let mut asked = Vec::new();
        for (name, _) in remotes.regions().borrow().all() {
            if !self.silent.contains(name) {
                let name = name.clone();
                asked.push(async move { (report(remotes, &name).await, name) });
            }
        }
        self.reports.clear();
        for (report, name) in join_all(asked).await {
            match report {
                Some(report) => drop(self.reports.insert(name, report)),
                None => drop(self.silent.insert(name)),
            }
        }
    }
}

impl AdminNode {
    /// Takes the next steps of a change. Stops at each new version of the set of regions.
    pub(super) async fn change_regions(&self, order: &str) -> AdminReply {
        let order: ChangeOrder = serde_json::from_str(order).map_err(|error| {
            (
                CONFLICT,
                format!("the node cannot read the request: {error}"),
            )
        })?;
        let (remotes, known) = self.regions()?;
        let process = self.parts()?.process;
        let mut proposer = self.proposer.lock().await;
        let proposer = proposer.get_or_insert_with(|| RegionChange::new(process));
        let (mut survey, mut cleared, mut first) = (Survey::default(), None, None);
        let (mut set, mut stage) = (known.clone(), ChangeStage::Voting);
        for _ in 0..STEPS_MAX {
            survey.ask(&remotes).await;
            set = newest(&set, &survey.reports).clone();
            let is_known = |region: &&RegionName| {
                let mut reports = survey.reports.values();
                set.regions.contains_key(*region)
                    || remotes.get(region).is_some()
                    || reports.any(|it| it.introduced.contains_key(*region))
            };
            let unknown = order.unlisted.iter().find(|it| !is_known(it));
            if let Some(region) = unknown.filter(|_| first.is_none()) {
                let regions = list(set.regions.keys());
                stage = ChangeStage::Refused(format!(
                    "{region} is not in the file, and not in the cluster, which has {regions}"
                ));
                break;
            }
            let is_next = *first.get_or_insert(set.version) != set.version;
            stage = match proposer.advance(&order.goal, (&set, &survey.reports), cleared.as_ref()) {
                ChangeStep::Send(sends) => {
                    join_all(sends.into_iter().map(|it| send(&remotes, process, it))).await;
                    continue;
                }
                // This request has already seen a new version of the set of regions. Leave the next
                // version to the next request, so that the operator is told of each one.
                ChangeStep::Ready(_) if is_next => ChangeStage::Voting,
                ChangeStep::Ready(next) => {
                    let Some(obstacle) = self.check(&order, &set, &survey).await? else {
                        cleared = Some(next);
                        continue;
                    };
                    obstacle
                }
                ChangeStep::Settling => settling(&order.goal, &set, &survey.reports),
                ChangeStep::Ending(region) => {
                    ChangeStage::Waiting(format!("the nodes of {region} are stopping"))
                }
                ChangeStep::Blocked(obstacle) => stage_of(&obstacle),
                ChangeStep::Done => ChangeStage::Done(self.advice(&order.goal).await?),
            };
            break;
        }
        json(&ChangeProgress {
            version: set.version.0,
            voting: set.regions.into_keys().collect(),
            stage,
        })
    }

    /// Returns the given regions whose leaders this node cannot reach.
    pub(super) async fn unreached(&self, regions: Vec<String>) -> Vec<String> {
        let mut unreached = Vec::new();
        for region in regions {
            let reached = async {
                let (remotes, _) = self.regions().ok()?;
                report(&remotes, &region.parse().ok()?).await
            };
            if reached.await.is_none() {
                unreached.push(region);
            }
        }
        unreached
    }

    /// Returns the report of a region that answers.
    pub(super) async fn report_of(&self, region: &RegionName) -> Option<RegionReport> {
        let (remotes, _) = self.regions().ok()?;
        report(&remotes, region).await
    }

    /// Returns this node's handles to the regions, and the set of regions that its replica uses.
    pub(super) fn regions(&self) -> Result<(Arc<RemoteRegions>, RegionSet), (u16, String)> {
        let remotes = self.parts()?.regions.upgrade().ok_or_else(not_ready)?;
        let set = remotes.regions().borrow().set.clone();
        Ok((remotes, set.ok_or_else(not_ready)?))
    }

    /// Looks for an obstacle that the regions' reports do not show, such as an unreachable region.
    /// Checks all regions of the goal at once, so that the change does not stop halfway and leave a
    /// cluster of two regions.
    async fn check(
        &self,
        order: &ChangeOrder,
        set: &RegionSet,
        survey: &Survey,
    ) -> Result<Option<ChangeStage>, (u16, String)> {
        let status = self.shared_status().await?;
        let (voting, others): (Vec<_>, Vec<_>) =
            (order.goal.regions().cloned()).partition(|it| set.regions.contains_key(it));
        if matches!(order.goal, RegionGoal::Add { .. }) {
            let new = others.iter().map(ToString::to_string).collect();
            return Ok(self.check_reach(&status, new).await);
        }
        let (remotes, _) = self.regions()?;
        for region in &voting {
            if order.goal.is_lost(region)
                && let Some(remote) = remotes.get(region)
                && remote.has_live_node(REGION_TIMEOUT).await
            {
                return Ok(Some(stage_of(&ChangeObstacle::NotLost(region.clone()))));
            }
        }
        let ending = self.ending_names(&status, &voting, survey);
        let ending = Vec::from_iter(ending).join(", ");
        Ok((!ending.is_empty() && !order.ends_regional).then(|| {
            ChangeStage::Refused(format!(
                "what runs only there would end, and regional states would be lost: {ending}. Give a global singleton another `home`, or accept this with --end-regional"
            ))
        }))
    }

    /// Checks that all nodes reach the new regions. A node that does not would lose its leases as
    /// soon as those regions vote.
    async fn check_reach(&self, status: &Status, new: Vec<String>) -> Option<ChangeStage> {
        let nodes: Vec<_> = status.members.iter().map(super::survey::name).collect();
        let new = &new;
        let asked = nodes.into_iter().map(|node| async move {
            // A program without the feature `admin` cannot be asked.
            let unreached = match self.inspector_of(&node).await.ok()? {
                None => self.unreached(new.clone()).await,
                Some(other) => {
                    let timeout = ASK_TIMEOUT + REGION_TIMEOUT * new.len() as u32;
                    other.unreached(new.clone()).timeout(timeout).await.ok()?
                }
            };
            (!unreached.is_empty())
                .then(|| format!("{node} does not reach {}", unreached.join(", ")))
        });
        let lines: Vec<_> = join_all(asked).await.into_iter().flatten().collect();
        (!lines.is_empty()).then(|| {
            let lines = lines.join("; ");
            ChangeStage::Blocked(format!(
                "{lines}. Check the network and the discovery there"
            ))
        })
    }

    /// Returns the names that would end with these regions.
    fn ending_names(
        &self,
        status: &Status,
        removed: &[RegionName],
        survey: &Survey,
    ) -> BTreeSet<String> {
        let bound = status.singletons.iter().filter(|it| {
            let is_bound = !it.home.is_empty() && it.home.iter().all(|it| removed.contains(it));
            is_bound && it.resource.scope == Scope::Global
        });
        let sets = status.shard_sets();
        let mut names: BTreeSet<_> = bound
            .map(|it| short(&sets.name_of(&it.resource)).into())
            .collect();
        for region in removed {
            // A silent region has not reported its regional names. Assume that it has saved data
            // for every regional name that this node's replica knows.
            let possible = || Some(self.replica()?.read(|it, _, _| it.regional_names()));
            let reported = survey.reports.get(region).map(|it| it.regional.clone());
            names.extend(reported.or_else(possible).unwrap_or_default());
        }
        names
    }

    /// Returns a line of advice for each global name whose `home` lacks an added region.
    async fn advice(&self, goal: &RegionGoal) -> Result<Vec<String>, (u16, String)> {
        let (status, (remotes, _)) = (self.shared_status().await?, self.regions()?);
        let hosts = remotes.regions().borrow().hosts();
        let added: Vec<_> = goal.regions().filter(|it| hosts.contains(it)).collect();
        let (mut lines, sets) = (BTreeSet::new(), status.shard_sets());
        for singleton in &status.singletons {
            let lacking = added
                .iter()
                .copied()
                .filter(|it| !singleton.home.contains(it));
            let lacking = list(lacking);
            let name = sets.name_of(&singleton.resource);
            // A name with a place, such as `carts@eu`, is meant to run in only some of the regions,
            // so it needs no advice.
            let has_place = name.contains('@');
            if singleton.resource.scope == Scope::Global && !has_place && !lacking.is_empty() {
                let (name, home) = (short(&name), &singleton.home);
                let home = list(home.iter());
                lines.insert(format!(
                    "{name} still runs in {home} only; add {lacking} to its `home`"
                ));
            }
        }
        Ok(lines.into_iter().collect())
    }
}

async fn report(remotes: &RemoteRegions, region: &RegionName) -> Option<RegionReport> {
    remotes.get(region)?.report(REGION_TIMEOUT).await
}

/// Sends a request, and ignores the reply. The next reports show whether it has succeeded.
async fn send(remotes: &RemoteRegions, process: ProcessId, send: ChangeSend) {
    let (ChangeSend::Lease(region, ..) | ChangeSend::Write(region, ..)) = &send;
    let Some(remote) = remotes.get(region) else {
        return;
    };
    match send {
        ChangeSend::Lease(_, binding, kind) => {
            let request = Request {
                binding,
                process,
                seq: Seq::default(),
                kind,
            };
            remote.call(request, REGION_TIMEOUT).await;
        }
        ChangeSend::Write(_, binding, op) => {
            let request = ChangeRequest::Write(binding, op);
            drop(remote.change(&request, REGION_TIMEOUT).await);
        }
    }
}

/// Returns the progress of the region that needs longest to settle. If its settling may never end,
/// the text also says what the operator can do.
fn settling(goal: &RegionGoal, set: &RegionSet, reports: &RegionReports) -> ChangeStage {
    let voting = reports.iter().filter(|(name, it)| it.uses(name, set));
    let all = voting.filter_map(|(name, it)| Some((name, JsonSettling::of(name, it)?)));
    let Some((region, slowest)) = all.max_by_key(|(_, it)| it.remaining_ms.unwrap_or(u64::MAX))
    else {
        return ChangeStage::Waiting(String::new());
    };
    let is_pair = set.regions.len() == 2;
    let lost = set.regions.keys().find(|it| is_pair && goal.is_lost(it));
    let is_removed = matches!(goal, RegionGoal::Remove { regions, .. } if regions.contains(region));
    match (lost, slowest.text) {
        (Some(lost), _) if slowest.remaining_ms.is_none() => ChangeStage::Blocked(format!(
            "{region} has not copied the states of {lost}, so it cannot go on alone. Start the nodes of {lost} with their data"
        )),
        (_, text) if is_pair && is_removed => ChangeStage::Waiting(format!(
            "{text}. If that does not end, stop its nodes and remove it with --lost"
        )),
        (_, text) => ChangeStage::Waiting(text),
    }
}

fn stage_of(obstacle: &ChangeObstacle) -> ChangeStage {
    if obstacle.may_pass() {
        ChangeStage::Blocked(obstacle.to_string())
    } else {
        ChangeStage::Refused(obstacle.to_string())
    }
}

pub(super) fn list<'a>(regions: impl Iterator<Item = &'a RegionName>) -> String {
    let names: Vec<_> = regions.map(RegionName::as_str).collect();
    names.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::RaftGroupId;
    use crate::lease::{ConfigVote, Drift, Introductions};

    /// Returns the stage of the removal of `removed`, while `new` settles in a set of two.
    fn stage_of_removal(removed: &str, are_lost: bool) -> ChangeStage {
        let name = |text| RegionName::new(text).unwrap();
        let first = RegionSet::local(name("old"), RaftGroupId(1), Drift::DEFAULT, REGION_TIMEOUT);
        let set = first.replacing(&name("new"), RaftGroupId(2));
        let report = RegionReport {
            group: RaftGroupId(2),
            current: set.clone(),
            has_joined: true,
            vote: ConfigVote::default(),
            is_settled: false,
            is_recovering: false,
            introduced: Introductions::new(),
            regional: BTreeSet::new(),
            progress: None,
        };
        let goal = RegionGoal::Remove {
            regions: vec![name(removed)],
            are_lost,
            allows_two: false,
        };
        settling(&goal, &set, &[(name("new"), report)].into())
    }

    #[test]
    fn a_settling_of_one_of_two_regions_that_may_never_end_names_its_remedy() {
        assert!(matches!(stage_of_removal("old", true),
            ChangeStage::Blocked(it) if it.ends_with("Start the nodes of old with their data")));
        assert!(matches!(stage_of_removal("new", false),
            ChangeStage::Waiting(it) if it.ends_with("remove it with --lost")));
        assert!(matches!(stage_of_removal("old", false),
            ChangeStage::Waiting(it) if it.ends_with("no estimate yet")));
    }
}
