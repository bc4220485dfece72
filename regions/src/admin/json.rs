//! The JSON types of the answers to operators. Their field names are part of the public API:
//! `docs/reference/http.md` lists them, and a test compares that list with these types. The command
//! `quorate` reads these types too.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::config::SurvivalGoal;
use crate::format::FormatVersion;
use crate::id::RegionName;
use crate::lease::{RegionReport, SettleProgress};
use crate::report::{Move, Status};
use quorate_protocol::controller::Role;

/// See [`Status`].
#[derive(Serialize, Deserialize)]
pub(crate) struct JsonStatus {
    pub(crate) node: String,
    pub(crate) region: String,
    pub(crate) configuration: u32,
    pub(crate) role: Option<String>,
    pub(crate) format: Option<u16>,
    pub(crate) records: Option<bool>,
    pub(crate) survive: Option<String>,
    pub(crate) survives: Option<String>,
    #[serde(default)]
    pub(crate) databases: Vec<String>,
    pub(crate) problems: Vec<String>,
    pub(crate) regions: Vec<JsonRegion>,
    pub(crate) members: Vec<JsonMember>,
    pub(crate) singletons: Vec<JsonSingleton>,
    #[serde(default)]
    pub(crate) settling: Vec<JsonSettling>,
    /// The age of the newest moment that the archive can restore.
    pub(crate) archive_age_ms: Option<u64>,
    /// The age of the newest restorable moment in the archive of each confined place.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) place_archive_ages_ms: BTreeMap<String, Option<u64>>,
}

/// The progress of a region that *settles*: after regions were added or removed, it waits for the
/// old leases to end, and copies the data that it lacks.
#[derive(Serialize, Deserialize)]
pub(crate) struct JsonSettling {
    pub(crate) region: String,
    pub(crate) states: u64,
    pub(crate) shards_copied: u64,
    pub(crate) shards: u64,
    pub(crate) remaining_ms: Option<u64>,
    pub(crate) text: String,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct JsonRegion {
    pub(crate) region: String,
    pub(crate) answers: bool,
    pub(crate) silent_ms: Option<u64>,
    pub(crate) voters: Vec<JsonVoter>,
    pub(crate) losses_survived: usize,
    pub(crate) saved_bytes: u64,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct JsonVoter {
    pub(crate) node: String,
    pub(crate) leads: bool,
    pub(crate) answers: bool,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct JsonMember {
    pub(crate) region: String,
    pub(crate) node: String,
    pub(crate) draining: bool,
    pub(crate) address: Option<String>,
    pub(crate) release: Option<String>,
    pub(crate) weight: Option<u32>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct JsonSingleton {
    pub(crate) name: String,
    pub(crate) home: Vec<String>,
    pub(crate) holder: Option<JsonHolder>,
    pub(crate) scope_conflicts: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct JsonHolder {
    pub(crate) epoch: u64,
    pub(crate) region: Option<String>,
    pub(crate) node: Option<String>,
    pub(crate) running: bool,
}

/// See [`Move`].
#[derive(Serialize, Deserialize)]
pub(crate) struct JsonMove {
    pub(crate) name: String,
    pub(crate) epoch: u64,
    pub(crate) from: Option<String>,
    pub(crate) to: String,
    pub(crate) cause: String,
    pub(crate) text: String,
    pub(crate) ago_ms: u64,
}

/// The actors of one node.
#[derive(Serialize, Deserialize)]
pub(crate) struct JsonTree {
    pub(crate) children: Vec<JsonActor>,
    pub(crate) more: usize,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct JsonActor {
    pub(crate) id: String,
    pub(crate) actor: String,
    /// The key of a keyed actor, or the id of a cluster supervisor's child.
    pub(crate) key: Option<String>,
    pub(crate) supervises: bool,
    pub(crate) status: String,
    pub(crate) restarts: u64,
    pub(crate) last_exit: Option<String>,
    pub(crate) mailbox: Option<JsonMailbox>,
    pub(crate) children: Vec<JsonActor>,
    pub(crate) more: usize,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct JsonMailbox {
    pub(crate) waiting: usize,
    pub(crate) bound: usize,
}

/// The changes that the loss of a region or a node would bring.
#[derive(Serialize, Deserialize)]
pub(crate) struct JsonPlan {
    pub(crate) without: String,
    pub(crate) moves: Vec<JsonPlannedMove>,
    pub(crate) seconds_max: f64,
    pub(crate) problems: Vec<String>,
}

#[derive(Serialize, Deserialize)]
pub(crate) struct JsonPlannedMove {
    pub(crate) name: String,
    pub(crate) from: String,
    pub(crate) to: Option<String>,
}

/// Returns a time in milliseconds.
pub(super) fn ms(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}

impl From<&Status> for JsonStatus {
    fn from(status: &Status) -> Self {
        let role = status.role.as_ref().map(|role| match role {
            Role::Leader => "leader",
            Role::Follower { .. } => "follower",
            Role::Learner { .. } => "learner",
            Role::Stopped(_) => "stopped",
        });
        let regions = status.regions.iter().map(|region| {
            let voters = region.voters.iter().map(|voter| JsonVoter {
                node: voter.node.to_string(),
                leads: voter.leads,
                answers: voter.answers,
            });
            JsonRegion {
                region: region.region.to_string(),
                answers: region.answers,
                silent_ms: region.silent_for.map(ms),
                voters: voters.collect(),
                losses_survived: region.losses_survived(),
                saved_bytes: region.saved_bytes,
            }
        });
        let members = status.members.iter().map(|member| JsonMember {
            region: member.region.to_string(),
            node: member.node.to_string(),
            draining: member.draining,
            address: member.address.as_ref().map(ToString::to_string),
            release: member.note.release(),
            weight: member.weight,
        });
        let singletons = status.singletons.iter().map(|singleton| JsonSingleton {
            name: singleton.resource.to_string(),
            home: singleton.home.iter().map(ToString::to_string).collect(),
            holder: singleton.holder.as_ref().map(|holder| JsonHolder {
                epoch: holder.epoch.0,
                region: holder.region.as_ref().map(ToString::to_string),
                node: holder.node.as_ref().map(ToString::to_string),
                running: holder.is_running,
            }),
            scope_conflicts: singleton
                .scope_conflicts
                .iter()
                .map(ToString::to_string)
                .collect(),
        });
        Self {
            node: status.node.to_string(),
            region: status.region.to_string(),
            configuration: status.config.0,
            role: role.map(str::to_owned),
            format: status.format.map(FormatVersion::number),
            records: None,
            survive: status.survive.map(SurvivalGoal::as_str).map(str::to_owned),
            databases: status.databases.clone(),
            survives: status
                .survives()
                .map(SurvivalGoal::as_str)
                .map(str::to_owned),
            problems: status.problems(),
            regions: regions.collect(),
            members: members.collect(),
            singletons: singletons.collect(),
            settling: Vec::new(),
            archive_age_ms: None,
            place_archive_ages_ms: BTreeMap::new(),
        }
    }
}

impl JsonSettling {
    /// Returns `None` if the region has settled.
    pub(super) fn of(region: &RegionName, report: &RegionReport) -> Option<Self> {
        let SettleProgress {
            states,
            shards_copied,
            shards,
            remaining,
        } = report.progress.unwrap_or_default();
        let estimate = estimate(remaining);
        (!report.is_settled).then(|| Self {
            region: region.to_string(),
            states,
            shards_copied,
            shards,
            remaining_ms: remaining.map(ms),
            text: format!(
                "{region} settles: {states} saved states read, records of {shards_copied} of {shards} shards copied; {estimate}"
            ),
        })
    }
}

/// Returns a sentence about the progress of a region that recovers from a possible loss of data.
/// Returns `None` unless the region recovers and still has records to copy.
pub(super) fn recovery_of(region: &RegionName, report: &RegionReport) -> Option<String> {
    let progress = report.progress.filter(|_| report.is_recovering)?;
    let (copied, shards, estimate) = (
        progress.shards_copied,
        progress.shards,
        estimate(progress.remaining),
    );
    (copied < shards).then(|| format!("the region {region} recovers: records of {copied} of {shards} shards copied; {estimate}"))
}

fn estimate(remaining: Option<Duration>) -> String {
    remaining.map_or("no estimate yet".to_owned(), |it| {
        format!("about {} s left", ms(it).div_ceil(1_000))
    })
}

impl From<Move> for JsonMove {
    fn from(moved: Move) -> Self {
        Self {
            name: moved.resource.to_string(),
            epoch: moved.epoch.0,
            from: moved.from.map(|node| node.to_string()),
            to: moved.to.to_string(),
            cause: moved.cause.label().to_owned(),
            text: moved.cause.to_string(),
            ago_ms: ms(moved.ago),
        }
    }
}
