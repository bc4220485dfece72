//! Whole clusters in the simulated world. `docs/internals/testing.md` says what is checked.
//!
//! - `sweeps`: the scenarios, each of which draws a cluster and its faults from the seed.
//! - `workload`: calls the `journal` actors in all the ways that users have.
//! - `history`, `observer`: check the replies, and the instances that have acted.
//! - `planted`: deliberate faults, which the sweeps must find.
//! - `bank`: the same for tables and durable sends.
//! - `backups`: the same for backups, archives and restores.
//! - `handlers`: the same for methods that fail in each possible way.
//! - `creation`: the same for keys that exist only after a `#[create]` method.
//! - `effects`: the same for work outside of the cluster, and its answers.
//! - `workflows`: the same for workflows and durable calls.
//! - `indexes`: the same for the rows that follow the states of keyed actors.
//! - `dependents`: the attachments, tasks and children of an actor end with its incarnation.
//! - `disks`: damaged and failing disks, and the repair of a node.
//! - `live`: streams, pipes and subscriptions, under faults and in planned moves.
//! - `overload`: more calls than a node can answer.
//! - `moves`, `settling`, `couriers`: directed scenarios for moves, new regions and old messages.
//! - `replies`: the saved replies of calls with a key.
//! - `first_use`: a name that begins while a region is down.
//! - `one_node`: the helpers of directed scenarios; `counters` records their metrics.
//! - `thin_replicas`: nodes without records.
//! - `clocks`: directed scenarios for wall clocks that are wrong or jump.
//! - `table_model`: the entries of one actor in an unreliable store, without a cluster.
//! - `recent_entries`: the cache of the entries that were read lately.
//! - `waits`: a save waits neither for a stalled follower, nor for a pause after a restart.
//! - `world`: the promises of `Simulation` itself.

#![cfg(target_os = "linux")]
#![allow(clippy::large_futures, reason = "the world boxes its test")]
#![cfg_attr(
    not(feature = "slow"),
    allow(unused, reason = "the slow tests use the rest of the helpers")
)]

#[cfg(feature = "slow")]
mod backups;
mod bank;
mod clocks;
mod counters;
#[cfg(feature = "slow")]
mod couriers;
mod creation;
mod dependents;
mod disks;
mod effects;
mod first_use;
mod handlers;
mod history;
mod indexes;
mod journal;
mod live;
mod moves;
mod observer;
mod one_node;
mod overload;
mod planted;
mod recent_entries;
mod replies;
mod settling;
mod sweeps;
mod table_model;
mod thin_replicas;
mod waits;
mod workflows;
mod workload;
mod world;

quorate::testing::simulation_hooks!();

type Outcome = Result<(), quorate::testing::SimulationError>;

/// Sets a key in the file of one node, or removes the key. The value is written as in TOML.
fn set_key(node: &quorate_regions::testing::TestNode, key: &str, value: Option<&str>) -> Outcome {
    let file = std::fs::read_to_string(node.config_file())?;
    let kept: Vec<_> = file.lines().filter(|it| !it.starts_with(key)).collect();
    let line = value.map_or_else(String::new, |value| format!("{key} = {value}"));
    Ok(std::fs::write(
        node.config_file(),
        format!("{}\n{line}\n", kept.join("\n")),
    )?)
}

/// Returns how many of its seeds a scenario plays: all with the feature `slow`, and else a tenth.
fn seed_count(all: u64) -> u64 {
    if cfg!(feature = "slow") {
        all
    } else {
        all.div_ceil(10)
    }
}

fn one_of<T: Clone>(items: &[T]) -> T {
    items[quorate::testing::random_below(items.len() as u64) as usize].clone()
}
