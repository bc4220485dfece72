//! Finds the problems in a `Status`, and words each as a sentence that tells an operator what to
//! do. Pure code.

use std::collections::{BTreeMap, BTreeSet};

use crate::config::SurvivalGoal;
use crate::id::{RegionName, SHARDS, name_of};
use crate::lease::majority;

use super::regions::WARN_PERCENT;
use super::status::{MemberStatus, RegionStatus, SingletonStatus, Status};

/// The advice for a region that is silent for an unknown reason.
pub(crate) const CHECK_NETWORK: &str = "check its nodes, and the network to it";
/// The most nodes that a sentence names.
const NAMED_MAX: usize = 3;
/// `catching_up` reports a region only if at least this many of its records are left to compare. A
/// smaller backlog is gone within moments.
const BACKLOG_MIN: u64 = 1_000;

impl Status {
    /// Returns a sentence for each thing that needs an operator: regions that do not answer, wrong
    /// DNS names, full disks, a node with different settings, singletons without a holder, keys
    /// that hang or fail, and a cluster that would not
    /// [survive](crate::config::ClusterConfig::survive) the loss that its configuration names.
    /// Empty for a healthy cluster.
    pub fn problems(&self) -> Vec<String> {
        let regions = self.regions.iter().flat_map(region_problems);
        // Several nodes often have the same problem, such as a wrong DNS name, so group the nodes
        // by problem.
        let mut of_nodes: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for member in &self.members {
            for problem in &member.problems {
                let name = format!("{}/{}", member.region, member.node);
                of_nodes.entry(problem).or_default().push(name);
            }
        }
        let members = of_nodes.into_iter().map(|(problem, nodes)| {
            let more = nodes.len().saturating_sub(NAMED_MAX);
            let named = nodes[..nodes.len() - more].join(", ");
            let more = match more {
                0 => String::new(),
                more => format!(" and {more} more"),
            };
            format!("{named}{more}: {problem}")
        });
        // Shards are many, so those of one name share a sentence.
        let mut idle_shards: BTreeMap<String, usize> = BTreeMap::new();
        let (mut idle, sets) = (Vec::new(), self.shard_sets());
        for singleton in self.singletons.iter().filter(|it| it.overdue) {
            match sets.label(&singleton.resource.to_string()) {
                Some(name) => *idle_shards.entry(name).or_default() += 1,
                None => idle.push(singleton.to_string()),
            }
        }
        idle.extend(idle_shards.into_iter().map(|(name, count)| {
            format!("{name}: {count} of {SHARDS} shards have no known holder")
        }));
        let mut problems: Vec<_> = regions.chain(members).collect();
        problems.extend(self.other_settings.iter().cloned());
        problems.extend(idle);
        problems.extend(self.unmet_goal());
        problems
    }

    /// Returns the greatest loss that the cluster survives now; `None` when it may not survive any.
    /// A loss counts as survived only if another node can run each name that this node has, and
    /// none has its records in one of the [`databases`](Self::databases).
    pub fn survives(&self) -> Option<SurvivalGoal> {
        if !self.databases.is_empty() {
            return None;
        }
        let goals = [SurvivalGoal::Region, SurvivalGoal::Node];
        goals
            .into_iter()
            .find(|goal| self.obstacle_to(*goal).is_none())
    }

    /// Returns why the cluster would not survive the loss that `cluster.survive` names, if it would
    /// not.
    fn unmet_goal(&self) -> Option<String> {
        let goal = self.survive?;
        let why = self.obstacle_to(goal)?;
        let goal = goal.as_str();
        Some(format!(
            "the cluster would not survive the loss of another {goal} now, as cluster.survive demands: {why}"
        ))
    }

    fn obstacle_to(&self, goal: SurvivalGoal) -> Option<String> {
        let obstacle = self.obstacle_to_the_loss_of_a_region();
        if goal == SurvivalGoal::Region {
            return obstacle;
        }
        // If a region has no spare voter, the loss of one more voter is the loss of the whole
        // region.
        let ends_singletons = |region: &RegionName| {
            let mut singletons = self.singletons.iter();
            singletons.any(|it| it.resource.scope.region() == Some(region))
        };
        let answering = self.regions.iter().filter(|region| region.answers);
        let mut exposed = answering.filter(|region| region.losses_survived() == 0);
        let exposed = exposed.find(|region| obstacle.is_some() || ends_singletons(&region.region));
        let exposed = exposed.map(|it| format!("the region {} has no spare voter", it.region));
        exposed.or_else(|| self.name_without_a_spare_node())
    }

    fn obstacle_to_the_loss_of_a_region(&self) -> Option<String> {
        let answering = self.regions.iter().filter(|region| region.answers).count();
        if answering <= majority(self.regions.len()) {
            let total = self.regions.len();
            return Some(format!("{answering} of {total} regions answer"));
        }
        let mut names = self
            .takers()
            .filter(|(_, it, _)| it.resource.scope.region().is_none());
        let (name, ..) =
            names.find(|(.., nodes)| nodes.iter().all(|it| it.region == nodes[0].region))?;
        Some(format!(
            "{name} can run in fewer than two of its home regions"
        ))
    }

    /// Returns a sentence about the first name that has fewer than two nodes which could run it.
    fn name_without_a_spare_node(&self) -> Option<String> {
        let mut meant_to_run = self.takers().filter(|(_, it, _)| !it.home.is_empty());
        meant_to_run.find_map(|(name, _, nodes)| match nodes[..] {
            [] => Some(format!("no live node can run {name}")),
            [only] => Some(format!("only {}/{} can run {name}", only.region, only.node)),
            _ => None,
        })
    }

    /// Returns each name, its singleton or its first shard, and the members that could take it.
    fn takers(&self) -> impl Iterator<Item = (String, &SingletonStatus, Vec<&MemberStatus>)> {
        let mut seen = BTreeSet::new();
        self.singletons.iter().filter_map(move |singleton| {
            let name = Some(name_of(&singleton.resource)).filter(|it| seen.insert(it.clone()))?;
            let at_home = self
                .members
                .iter()
                .filter(|it| singleton.home.contains(&it.region));
            let nodes = at_home.filter(|it| it.can_take(&name)).collect();
            Some((name, singleton, nodes))
        })
    }
}

/// Returns a sentence for each region that may lack many saves. `backlog` is the number of records
/// that this node must still compare with that region's copies.
pub(crate) fn catching_up(backlog: BTreeMap<RegionName, u64>) -> impl Iterator<Item = String> {
    let long = backlog.into_iter().filter(|(_, left)| *left >= BACKLOG_MIN);
    long.map(|(region, left)| {
        // Round down to two significant digits, so that the sentence rarely changes. It is
        // published in the node's note, and each change of the note costs the region a write.
        let left = left - left % 10_u64.pow(left.ilog10() - 1);
        format!(
            "the region {region} is catching up: about {left} records of this node's shards are left to compare; this ends by itself, so keep the other regions running"
        )
    })
}

fn region_problems(region: &RegionStatus) -> Vec<String> {
    let name = &region.region;
    let mut problems = Vec::new();
    if !region.answers {
        let since = match region.silent_for {
            Some(silent) => format!("for {} s", silent.as_secs()),
            None => "since this node has started".to_owned(),
        };
        problems.push(format!(
            "the region {name} has not answered {since}; {CHECK_NETWORK}"
        ));
    }
    let silent = region.voters.iter().filter(|voter| !voter.answers);
    let silent: Vec<_> = silent.map(|voter| voter.node.as_str()).collect();
    if region.answers && !silent.is_empty() {
        problems.push(format!(
            "the region {name} survives the loss of {} more voters, because these do not answer: {}",
            region.losses_survived(),
            silent.join(", ")
        ));
    }
    if region.saved_percent() >= WARN_PERCENT {
        problems.push(format!(
            "saved states take {} % of the room that the region {name} has for them",
            region.saved_percent()
        ));
    }
    problems
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::id::{ConfigVersion, NodeName, ResourceId, ResourceName};
    use crate::lease::VoterRow;

    /// A cluster of three regions with three voters each, of which these regions do not answer.
    fn status(survive: SurvivalGoal, silent: &[&str]) -> Status {
        let regions = ["east", "south", "west"].map(|name| RegionName::new(name).unwrap());
        let nodes = ["a", "b", "c"].map(|name| NodeName::new(name).unwrap());
        let answers = |region: &RegionName| !silent.contains(&region.as_str());
        let live = regions.iter().filter(|region| answers(region));
        let members = live.map(|region| MemberStatus {
            region: region.clone(),
            node: nodes[0].clone(),
            draining: false,
            address: None,
            problems: Vec::new(),
            weight: Some(100),
            note: crate::report::MemberNote::default(),
        });
        Status {
            node: nodes[0].clone(),
            region: regions[0].clone(),
            config: ConfigVersion::FIRST,
            role: None,
            format: None,
            unapplied: 0,
            survive: Some(survive),
            databases: Vec::new(),
            regions: regions
                .iter()
                .map(|region| RegionStatus {
                    region: region.clone(),
                    voters: nodes
                        .iter()
                        .map(|node| VoterRow {
                            node: node.clone(),
                            leads: false,
                            answers: true,
                        })
                        .collect(),
                    saved_bytes: 0,
                    answers: answers(region),
                    silent_for: Some(Duration::from_secs(3)),
                })
                .collect(),
            members: members.collect(),
            other_settings: Vec::new(),
            singletons: vec![SingletonStatus {
                resource: ResourceId::global(ResourceName::new("billing").unwrap()),
                home: regions[..2].to_vec(),
                holder: None,
                overdue: true,
                scope_conflicts: BTreeSet::new(),
            }],
        }
    }

    #[test]
    fn a_healthy_cluster_has_no_problem_but_a_singleton_that_nobody_runs() {
        let problems = status(SurvivalGoal::Region, &[]).problems();
        assert_eq!(problems, ["global/billing: no holder known"]);
    }

    #[test]
    fn a_lost_region_is_a_problem_and_another_loss_would_be_too_much() {
        let problems = status(SurvivalGoal::Region, &["west"]).problems();
        assert!(
            problems[0].starts_with("the region west has not answered for 3 s;"),
            "{problems:?}"
        );
        assert!(
            problems[2].ends_with("as cluster.survive demands: 2 of 3 regions answer"),
            "{problems:?}"
        );
        // Each region still has spare voters.
        let problems = status(SurvivalGoal::Node, &["west"]).problems();
        assert_eq!(problems.len(), 2, "{problems:?}");
    }

    #[test]
    fn a_region_without_a_spare_voter_matters_when_no_other_region_may_be_lost() {
        for (silent, expected) in [(&["west"][..], 4), (&[], 2)] {
            let mut status = status(SurvivalGoal::Node, silent);
            status.regions[0].voters[1].answers = false;
            let problems = status.problems();
            assert_eq!(problems.len(), expected, "{problems:?}");
        }
    }
}
