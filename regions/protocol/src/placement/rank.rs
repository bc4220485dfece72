//! Order in which nodes try to win a singleton: a pure function of the member tables and the
//! settings of the singleton.
//!
//! Regions are ranked in the order of the singleton's `home` list. Within a region, weight and
//! rendezvous hashing decide. So every node computes the same order, and the loss of a node moves
//! only the singletons that it held (Thaler and Ravishankar, "Using name-based mappings to increase
//! hit rates", 1998).
//!
//! The order only decides which node tries first. The lease decides which node holds the singleton.

use std::time::Duration;

use crate::id::{NodeName, ProcessId, RegionName, ResourceId, TextHash};
use crate::lease::Timing;

/// A node that may run singletons.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EligibleNode {
    /// Id of its process.
    pub process: ProcessId,
    /// Its region.
    pub region: RegionName,
    /// Its name. The name is hashed, so a restarted node keeps its rank.
    pub name: NodeName,
    /// Its share of the singletons, relative to other nodes. A node with weight 0 runs none.
    pub weight: u32,
}

/// Returns the nodes that may run `resource`, best first. Nodes outside of `homes` are left out.
pub fn rank(resource: &ResourceId, homes: &[RegionName], nodes: &[EligibleNode]) -> Vec<ProcessId> {
    let resource = TextHash::of(resource);
    let mut ranked: Vec<_> = nodes
        .iter()
        .filter(|node| node.weight > 0)
        .filter_map(|node| {
            let home = homes.iter().position(|home| *home == node.region)?;
            Some((home, score(resource, node), &node.name, node.process))
        })
        .collect();
    ranked.sort_by(|a, b| {
        a.0.cmp(&b.0)
            .then(b.1.total_cmp(&a.1))
            .then(a.2.cmp(b.2))
            .then(a.3.cmp(&b.3))
    });
    ranked.into_iter().map(|(.., process)| process).collect()
}

/// When a node tries to win a free resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AttemptSlot {
    /// How long the node waits before it tries.
    pub delay: Duration,
    /// The number of better-ranked nodes. In addition to `delay`, the node waits long enough for
    /// one attempt by each of them.
    pub better: u32,
}

/// Returns how long the process `own` waits before it tries, or `None` if it may not run
/// `resource`.
pub fn rank_delay(
    resource: &ResourceId,
    homes: &[RegionName],
    nodes: &[EligibleNode],
    own: ProcessId,
    last_holder: Option<ProcessId>,
    timing: &Timing,
    jitter: u64,
) -> Option<Duration> {
    slot(resource, homes, nodes, own, last_holder, timing, jitter).map(|slot| slot.delay)
}

/// Returns when the process `own` tries, or `None` if it may not run `resource`. `last_holder` is
/// left out of the ranking, unless it is `own`.
///
/// The first node does not wait. The node with rank `k` waits `min(k, 2)` units, plus a random
/// fraction of half a unit that is taken from `jitter`. A unit is 1/64 of the lease term, which is
/// enough for the attempt of a better-ranked node, and is the same on all nodes.
///
/// While a node of a preferred region is alive, nodes of later regions wait for one probe interval
/// more. In that time the preferred node notices that the singleton is free.
pub fn slot(
    resource: &ResourceId,
    homes: &[RegionName],
    nodes: &[EligibleNode],
    own: ProcessId,
    last_holder: Option<ProcessId>,
    timing: &Timing,
    jitter: u64,
) -> Option<AttemptSlot> {
    let position = rank(resource, homes, nodes)
        .into_iter()
        .filter(|process| *process == own || Some(*process) != last_holder)
        .position(|process| process == own)?;
    let better = u32::try_from(position).unwrap_or(u32::MAX);
    if better == 0 {
        let delay = Duration::ZERO;
        return Some(AttemptSlot { delay, better });
    }
    let region = &nodes.iter().find(|node| node.process == own)?.region;
    let preferred = homes.split(|home| home == region);
    let preferred = preferred.take(1).flatten().collect::<Vec<_>>();
    let is_better = |node: &EligibleNode| {
        Some(node.process) != last_holder && preferred.contains(&&node.region)
    };
    let probe = if nodes.iter().any(is_better) {
        timing.renew_interval() + timing.retry_interval()
    } else {
        Duration::ZERO
    };
    let unit = timing.retry_interval() / 4;
    let jitter = unit.mul_f64((jitter >> 11) as f64 / (1u64 << 54) as f64);
    let delay = unit * better.min(2) + jitter + probe;
    Some(AttemptSlot { delay, better })
}

/// Returns the rendezvous score of `node` for `resource`. A higher score is a better rank.
pub fn affinity(resource: &ResourceId, node: &EligibleNode) -> f64 {
    score(TextHash::of(resource), node)
}

/// Returns the weighted rendezvous score `-weight / ln(h)`, where `h` is a hash in (0, 1). The
/// fraction of the resources for which a node has the highest score is proportional to its weight.
fn score(resource: TextHash, node: &EligibleNode) -> f64 {
    let hash = resource.finish_with(&["\0", node.region.as_str(), "\0", node.name.as_str()]);
    let uniform = ((hash >> 11) as f64 + 0.5) / (1u64 << 53) as f64;
    -f64::from(node.weight) / uniform.ln()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::ResourceName;

    fn region(name: &str) -> RegionName {
        RegionName::new(name).unwrap()
    }

    fn resource(name: &str) -> ResourceId {
        ResourceId::global(ResourceName::new(name).unwrap())
    }

    fn node(process: u128, home: &str, weight: u32) -> EligibleNode {
        EligibleNode {
            process: ProcessId(process),
            region: region(home),
            name: NodeName::new(&format!("n{process}")).unwrap(),
            weight,
        }
    }

    #[test]
    fn the_first_home_comes_first_whatever_the_hash() {
        let homes = [region("east"), region("west")];
        let nodes: Vec<_> = (0..6)
            .map(|process| node(process, if process < 3 { "west" } else { "east" }, 100))
            .collect();
        for name in ["a", "b", "c", "d"] {
            let ranked = rank(&resource(name), &homes, &nodes);
            assert_eq!(ranked.len(), 6);
            assert!(
                ranked[..3].iter().all(|process| process.0 >= 3),
                "{ranked:?}"
            );
        }
    }

    #[test]
    fn a_region_that_is_no_home_and_a_node_without_weight_host_nothing() {
        let nodes = [
            node(1, "east", 0),
            node(2, "south", 100),
            node(3, "east", 1),
        ];
        assert_eq!(
            rank(&resource("a"), &[region("east")], &nodes),
            [ProcessId(3)]
        );
    }

    #[test]
    fn the_loss_of_a_node_moves_only_what_it_held() {
        let homes = [region("east")];
        let all: Vec<_> = (0..5).map(|process| node(process, "east", 100)).collect();
        let rest: Vec<_> = all
            .iter()
            .filter(|node| node.process != ProcessId(2))
            .cloned()
            .collect();
        for name in 0..200 {
            let resource = resource(&format!("s{name}"));
            let mut before = rank(&resource, &homes, &all);
            before.retain(|process| *process != ProcessId(2));
            assert_eq!(before, rank(&resource, &homes, &rest));
        }
    }

    #[test]
    fn each_waits_for_those_before_it_and_longer_while_a_better_home_lives() {
        let homes = [region("east"), region("west")];
        let nodes: Vec<_> = (0..6)
            .map(|process| node(process, if process < 3 { "east" } else { "west" }, 100))
            .collect();
        let timing = Timing::default();
        let resource = resource("a");
        let wait = |nodes: &[EligibleNode], own, last_holder, jitter| {
            rank_delay(&resource, &homes, nodes, own, last_holder, &timing, jitter)
        };
        let ranked = rank(&resource, &homes, &nodes);
        let (unit, probe) = (
            timing.retry_interval() / 4,
            timing.renew_interval() + timing.retry_interval(),
        );

        let waits: Vec<_> = ranked
            .iter()
            .map(|own| wait(&nodes, *own, None, 0))
            .collect();
        let (east, west) = ([0, 1, 2].map(|k| Some(unit * k)), Some(unit * 2 + probe));
        assert_eq!(waits, [east[0], east[1], east[2], west, west, west]);

        assert_eq!(
            wait(&nodes, ranked[1], Some(ranked[0]), 0),
            east[0],
            "who held it last does not count"
        );
        assert_eq!(
            wait(&nodes, ranked[0], Some(ranked[0]), 0),
            east[0],
            "but for itself"
        );

        let rest: Vec<_> = nodes
            .iter()
            .filter(|node| node.process.0 >= 3)
            .cloned()
            .collect();
        assert_eq!(
            wait(&rest, ranked[4], None, 0),
            east[1],
            "no better home lives"
        );
        assert_eq!(
            wait(&rest, ranked[0], None, 0),
            None,
            "a node that may not run the singleton does not try"
        );

        let late = wait(&nodes, ranked[1], None, u64::MAX).unwrap();
        assert!(late > unit && late <= unit + unit / 2, "{late:?}");
        assert_eq!(
            wait(&nodes, ranked[0], None, u64::MAX),
            east[0],
            "the first does not wait"
        );
    }

    #[test]
    fn weight_is_a_share() {
        let homes = [region("east")];
        let nodes = [node(1, "east", 100), node(2, "east", 300)];
        let first = (0..4_000)
            .filter(|name| rank(&resource(&format!("s{name}")), &homes, &nodes)[0] == ProcessId(2))
            .count();
        assert!(
            (2_800..3_200).contains(&first),
            "3 of 4 are expected to be 3000: {first}"
        );
    }
}
