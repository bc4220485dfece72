//! The settings of a node's parts, as they follow from its configuration.

use crate::config::{Config, DiscoveryConfig, RegionConfig};
use crate::formation::{ClusterSettings, FormationSettings};
use crate::id::{ProcessId, RaftNode};
use crate::lease::{Drift, Timing};
use crate::replica::RaftTiming;
use crate::rpc::OwnNode;
use quorate_protocol::controller::ControllerSettings;

use super::options::JoinOptions;

pub(in crate::node) fn timing(config: &Config) -> Timing {
    Timing {
        term: config.timings.lease,
        stop_budget: config.timings.stop_budget,
    }
}

pub(in crate::node) fn controller_settings(
    config: &Config,
    own: &RegionConfig,
    node: &OwnNode,
    process: ProcessId,
    drift: Drift,
    join: &JoinOptions,
) -> ControllerSettings {
    let poll_interval = join.poll_interval;
    let automatic = FormationSettings::automatic(usize::from(own.voters));
    let formation = match &own.initial_voters {
        Some(names) => FormationSettings::literal(names.iter().cloned()),
        None => FormationSettings {
            stable_margin: config.formation.stable_margin,
            ..automatic
        },
    };
    let formation = FormationSettings {
        may_form: config.cluster.form && config.node.records,
        poll_interval,
        ..formation
    };
    let is_dns_a = |method| matches!(method, &DiscoveryConfig::DnsA { .. });
    let timings = &config.timings;
    ControllerSettings {
        node: RaftNode {
            name: config.node.name.clone(),
            address: node.address.to_string(),
        },
        formation,
        keeps_records: config.node.records,
        is_dual_stack: own.discovery.iter().all(is_dns_a),
        election_max: config.timings.election_max,
        cluster: ClusterSettings {
            process,
            region: config.node.region.clone(),
            regions: config.regions.keys().cloned().collect(),
            lost_group: own.lost_group,
            first_version: config.cluster.first_version(),
            drift,
            term_max: timings.lease_max,
            poll_interval,
        },
    }
}

pub(in crate::node) fn raft_timing(config: &Config) -> RaftTiming {
    let timings = &config.timings;
    RaftTiming {
        heartbeat: timings.heartbeat,
        election_min: timings.election_min,
        election_max: timings.election_max,
        replace_after: config.formation.replace_after,
        ..RaftTiming::default()
    }
}
