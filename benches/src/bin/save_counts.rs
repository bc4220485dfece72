//! Counts the instructions, the allocations and the written bytes of one save on three voters, and
//! compares them with `benches/save_counts.txt`, as [`counts`] describes.
//!
//! The nodes run in the simulated world with a fixed seed, so their batches do not depend on the
//! speed of the machine. The counts include the callers and the world's own work, but no work of
//! the kernel. The program runs twice, with and without the counted saves, and takes the
//! difference.

use std::alloc::System;
use std::error::Error;
use std::process::ExitCode;
use std::{env, fs};

use benches::counts::{self, Counts, instructions_of};
use futures_util::future::try_join_all;
use quorate::testing::{Simulation, SimulationError};
use quorate_regions::prelude::*;
use quorate_regions::testing::TestCluster;
use stats_alloc::{INSTRUMENTED_SYSTEM, StatsAlloc};

quorate::testing::simulation_hooks!();

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

static CARTS: Name<Cart> = Name::new("carts");

/// The load of `benches/measure saves`. A round through the keys changes a little more than the
/// replica's `CHECKPOINT_WEIGHT`, and so has one checkpoint. If that bound rises, add keys.
const KEYS: usize = 20_000;
const VALUE_BYTES: usize = 500;
const CALLERS: usize = 64;
/// The first argument of the process that callgrind watches. The second is the number of rounds.
const WATCHED: &str = "--watched";

#[actor]
struct Cart(#[autosaved] Vec<u8>);

#[actor]
impl Cart {
    pub fn put(&mut self, contents: Vec<u8>) {
        self.0 = contents;
    }
}

fn main() -> ExitCode {
    let arguments: Vec<_> = env::args().skip(1).collect();
    match &arguments[..] {
        [first, rounds] if first == WATCHED => {
            let simulation = Simulation::new().replays(0);
            simulation.run(async || save_all(rounds.parse()?).await);
            ExitCode::SUCCESS
        }
        _ => counts::main("save_counts", count),
    }
}

/// Counts the second round, because the first one also starts the actors.
fn count() -> Counts {
    let (before, after) = (totals("1")?, totals("2")?);
    let each = (0..3).map(|it| (after[it] - before[it]) / KEYS as f64);
    let names = ["instructions", "allocations", "written_bytes"];
    Ok(names.into_iter().zip(each).collect())
}

fn totals(rounds: &str) -> Result<[f64; 3], Box<dyn Error>> {
    let (instructions, output) = instructions_of(|it| {
        let others = env::vars().filter(|(name, _)| !name.starts_with("QUORATE_"));
        let command = it.env_clear().envs(others);
        // With a chosen seed, the simulation passes the output of its process on.
        command.env("QUORATE_SEED", "0").args([WATCHED, rounds])
    })?;
    let number = |label| {
        let mut numbers = output.lines().filter_map(|it| it.strip_prefix(label));
        numbers.find_map(|it: &str| it.parse().ok()).ok_or(&*output)
    };
    Ok([instructions, number("allocations: ")?, number("wchar: ")?])
}

/// Saves each key so many times, and prints the totals of this process.
async fn save_all(rounds: u8) -> Result<(), SimulationError> {
    let program = |node: ClusterBuilder| node.keyed(CARTS, |_| Cart::spec());
    let cluster = TestCluster::start(&[("east", 3)], program).await?;
    cluster.settle().await?;
    let carts = cluster.node("east", 0).keyed(CARTS);
    for round in 0..rounds {
        let caller = async |first| {
            for key in (first..KEYS).step_by(CALLERS) {
                let cart = carts.get(&format!("cart-{key}"));
                cart.put(vec![round; VALUE_BYTES]).await?;
            }
            Ok::<_, SimulationError>(())
        };
        try_join_all((0..CALLERS).map(caller)).await?;
    }
    let stats = ALLOCATOR.stats();
    println!("allocations: {}", stats.allocations + stats.reallocations);
    print!("{}", fs::read_to_string("/proc/self/io")?);
    Ok(())
}
