//! A node's view of itself, its region and the cluster. Its `Display` text is for operators.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::time::Duration;

use super::note::MemberNote;
use crate::config::SurvivalGoal;
use crate::format::FormatVersion;
use crate::id::{ConfigVersion, Epoch, HostPort, NodeName, RegionName, ResourceId, ShardSets};
use crate::lease::{STATES_BYTES_MAX, VoterRow, majority};
use quorate_protocol::controller::Role;

/// A node's view of the cluster at one moment. The view may be out of date.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Status {
    /// The name of this node.
    pub node: NodeName,
    /// The region of this node.
    pub region: RegionName,
    /// The version of the set of regions; 0 before the regions have formed a cluster.
    pub config: ConfigVersion,
    /// The role of this node's replica in its region; `None` before the node has a replica.
    pub role: Option<Role>,
    /// Log entries that this node's replica has and has not applied yet.
    pub unapplied: u64,
    /// The format version that this node's region writes; `None` before the node has a replica. The
    /// region changes to the next version when all its voters run a release that knows that
    /// version.
    pub format: Option<FormatVersion>,
    /// The loss that the cluster must survive, according to this node's configuration file.
    pub survive: Option<SurvivalGoal>,
    /// The databases that have records of this node's names. Quorate does not know which losses
    /// they survive.
    pub databases: Vec<String>,
    /// All regions of the cluster.
    pub regions: Vec<RegionStatus>,
    /// The live members of all regions from which this node has a recent answer.
    pub members: Vec<MemberStatus>,
    /// Sentences about settings that need attention. They name the nodes whose settings differ from
    /// those of most nodes, the nodes whose access files differ, the revocations that only absent
    /// nodes know, and the archives that lag behind.
    pub other_settings: Vec<String>,
    /// The singletons that are registered on this node.
    pub singletons: Vec<SingletonStatus>,
}

impl Status {
    pub(crate) fn shard_sets(&self) -> ShardSets {
        ShardSets::among(self.singletons.iter().map(|it| it.resource.to_string()))
    }
}

/// A region and its voters.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct RegionStatus {
    /// The region.
    pub region: RegionName,
    /// Its voters, as their leader saw them last.
    pub voters: Vec<VoterRow>,
    /// The size of all saved states in the region, in bytes. Saves fail when it reaches 64 MiB. At
    /// 80 % of that limit, the region's leader warns in its log.
    pub saved_bytes: u64,
    /// Whether the region has answered this node within the last lease term. The node asks four
    /// times in each term.
    pub answers: bool,
    /// Time since its last answer; `None` when it has not answered yet.
    pub silent_for: Option<Duration>,
}

impl RegionStatus {
    /// Returns how many of the answering voters the region can still lose.
    pub fn losses_survived(&self) -> usize {
        let answering = self.voters.iter().filter(|voter| voter.answers).count();
        answering.saturating_sub(majority(self.voters.len()))
    }

    /// Returns how full the region's room for saved states is, in percent.
    pub fn saved_percent(&self) -> u64 {
        self.saved_bytes * 100 / STATES_BYTES_MAX as u64
    }
}

/// A live member of the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct MemberStatus {
    /// The member's region.
    pub region: RegionName,
    /// The member's node name.
    pub node: NodeName,
    /// Whether the node takes no new singletons, because it was drained or is leaving.
    pub draining: bool,
    /// The address that the node advertises; `None` shortly after its start.
    pub address: Option<HostPort>,
    /// The problems that the node reports about itself, each as a sentence for an operator.
    pub problems: Vec<String>,
    /// The node's share of the shards and singletons. It is `None` shortly after the node's start,
    /// and in the view of a [`Client`](crate::Client).
    pub weight: Option<u32>,
    /// The other facts that the node publishes about itself, as far as they are known.
    pub(crate) note: MemberNote,
}

impl MemberStatus {
    /// Returns whether the member could take over `name`, which includes its scope. The member must
    /// not be draining, must have a weight above 0, and its program must be able to run the name.
    pub(super) fn can_take(&self, name: &str) -> bool {
        !self.draining && self.weight > Some(0) && self.note.may_host(name)
    }
}

/// A singleton and its holder.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SingletonStatus {
    /// The scope and name of the singleton.
    pub resource: ResourceId,
    /// The regions where it may run, in order of preference.
    pub home: Vec<RegionName>,
    /// The holder that a majority of regions named lately, or a newer one that has announced
    /// itself. `None` when there is no such holder.
    pub holder: Option<HolderStatus>,
    /// Whether the singleton has been down for longer than a fail-over and a start should take.
    pub overdue: bool,
    /// The regions that have recorded a different scope for the name than this node's file sets.
    /// That keeps this node from starting the singleton. Empty while the singleton has a holder.
    pub scope_conflicts: BTreeSet<RegionName>,
}

/// The holder of a singleton.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct HolderStatus {
    /// The epoch of its lease.
    pub epoch: Epoch,
    /// The holder's region, if the holder is a known member.
    pub region: Option<RegionName>,
    /// The holder's node name, if the holder is a known member.
    pub node: Option<NodeName>,
    /// Whether this node knows that the actor has started and can be reached.
    pub is_running: bool,
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role = match &self.role {
            Some(Role::Leader) => "leads its region",
            Some(Role::Follower { .. }) => "votes in its region",
            Some(Role::Learner { .. }) => "follows its region",
            Some(Role::Stopped(_)) => "has stopped voting",
            None => "has no replica of its region yet",
        };
        write!(
            f,
            "{} in {} {role}; the set of regions is {}",
            self.node, self.region, self.config
        )?;
        match self.format {
            Some(format) => writeln!(f, ", the format version {format}")?,
            None => writeln!(f)?,
        }
        for region in &self.regions {
            if !region.answers {
                writeln!(f, "  region {}: does not answer", region.region)?;
                continue;
            }
            let voters: Vec<_> = region.voters.iter().map(voter_text).collect();
            writeln!(
                f,
                "  region {}: voters {}; it survives the loss of {} more; saved states take {} KiB of {} ({} %)",
                region.region,
                voters.join(", "),
                region.losses_survived(),
                region.saved_bytes.div_ceil(1_024),
                STATES_BYTES_MAX / 1_024,
                region.saved_percent()
            )?;
        }
        for MemberStatus {
            region,
            node,
            draining,
            ..
        } in &self.members
        {
            writeln!(
                f,
                "  member {region}/{node}{}",
                if *draining { " (draining)" } else { "" }
            )?;
        }
        // Shards are many, so those of one name share a line.
        let mut shards: BTreeMap<String, BTreeMap<String, usize>> = BTreeMap::new();
        let sets = self.shard_sets();
        for singleton in &self.singletons {
            match sets.label(&singleton.resource.to_string()) {
                Some(name) if singleton.scope_conflicts.is_empty() => {
                    let holders = shards.entry(name).or_default();
                    let holder = singleton.holder.as_ref().map(HolderStatus::place);
                    let holder = holder.unwrap_or_else(|| "no known node".to_owned());
                    *holders.entry(holder).or_default() += 1;
                }
                _ => writeln!(f, "  singleton {singleton}")?,
            }
        }
        for (name, holders) in shards {
            let holders = holders.into_iter();
            let holders: Vec<_> = holders
                .map(|(at, count)| format!("{count} at {at}"))
                .collect();
            writeln!(f, "  shards of {name}: {}", holders.join(", "))?;
        }
        Ok(())
    }
}

impl fmt::Display for SingletonStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            resource,
            holder,
            scope_conflicts,
            ..
        } = self;
        match holder {
            None if !scope_conflicts.is_empty() => {
                let regions: Vec<_> = scope_conflicts.iter().map(RegionName::as_str).collect();
                let regions = regions.join(", ");
                write!(
                    f,
                    "{resource}: its name has another scope in {regions}; use that scope in all files, or another name"
                )
            }
            None => write!(f, "{resource}: no holder known"),
            Some(holder) => {
                let state = if holder.is_running {
                    ""
                } else {
                    ", starting or not reached"
                };
                let (at, epoch) = (holder.place(), holder.epoch);
                write!(f, "{resource}: {at}, epoch {epoch}{state}")
            }
        }
    }
}

impl HolderStatus {
    /// Returns the region and the name of the holder's node.
    pub(crate) fn place(&self) -> String {
        let region = self.region.as_ref().map_or("?", RegionName::as_str);
        let node = self.node.as_ref().map_or("?", NodeName::as_str);
        format!("{region}/{node}")
    }
}

fn voter_text(voter: &VoterRow) -> String {
    let state = match voter {
        VoterRow { leads: true, .. } => " (leads)",
        VoterRow { answers: false, .. } => " (silent)",
        _ => "",
    };
    format!("{}{state}", voter.node)
}
