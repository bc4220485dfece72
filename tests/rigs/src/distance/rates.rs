//! The mode `rates`: the saves a second of one actor whose callers run on its node.

use std::path::Path;

use super::figures::{QUORATE, print_rate, print_times};
use super::geography::EAST;
use super::load::Load;
use super::options::Options;
use super::protocol::{Method, Target};
use super::testbed::{Testbed, new_leases};
use super::{Outcome, etcd};

pub(super) const CALLERS: usize = 64;
pub(super) const SAVES_OF_A_KEY: &str = "Saves a second of one key";

pub(super) async fn run(options: &Options, dir: &Path) -> Outcome {
    // One cluster runs at a time, so that neither takes processor time from the other.
    if !options.wants_only("etcd") {
        quorate(&mut Testbed::form(options, dir).await?).await?;
    }
    match &options.etcd {
        Some(program) if options.wants("etcd") => etcd::run(program, options, dir).await,
        _ => Ok(()),
    }
}

async fn quorate(testbed: &mut Testbed<'_>) -> Outcome {
    let (options, before) = (testbed.options, testbed.holders().await?);
    let (singleton, key) = (&Target::Singleton, &Target::keys("busy", 1));
    let parts = [
        ("singleton", singleton, CALLERS),
        ("key", key, CALLERS),
        ("singleton-1000", singleton, 1_000),
        ("key-1000", key, 1_000),
    ];
    for (_, target, callers) in parts.into_iter().filter(|it| options.wants(it.0)) {
        let node = testbed.node_of(target).await?;
        testbed
            .run(node, target, Method::Save, Load::counted(1, 2))
            .await?;
        let reads = Load {
            duration: options.duration,
            ..Load::paced(CALLERS, 50)
        };
        let reads = testbed.begin(node, target, Method::Read, reads).await?;
        let saves = testbed
            .run(
                node,
                target,
                Method::Save,
                Load::timed(callers, options.duration),
            )
            .await?;
        testbed.stop_loads().await?;
        let limit = options.geography.majority_ms(testbed.region_of(node));
        let calls = match target {
            Target::Singleton => "Saves a second of one singleton",
            Target::Keys(..) => SAVES_OF_A_KEY,
        };
        let row = print_rate(QUORATE, calls, &saves, callers, limit);
        let row = format!("{row} … a read meanwhile");
        print_times(&row, testbed.samples(reads), limit);
    }
    if options.wants("large") {
        small_beside_large(testbed).await?;
    }
    println!(
        "{} leases are new",
        new_leases(&before, &testbed.holders().await?)
    );
    Ok(())
}

async fn small_beside_large(testbed: &mut Testbed<'_>) -> Outcome {
    let (options, node) = (testbed.options, testbed.node_in(EAST));
    let (small, large) = (&Target::keys("small", 30), &Target::keys("large", 1_000));
    for target in [small, large] {
        testbed
            .run(
                node,
                target,
                Method::Save,
                Load::counted(250, target.actors()),
            )
            .await?;
    }
    let small = testbed
        .begin(node, small, Method::Save, Load::paced(30, 50))
        .await?;
    let load = Load::timed(CALLERS, options.duration);
    let large = testbed.run(node, large, Method::SaveLarge, load).await?;
    testbed.stop_loads().await?;
    let limit = options.geography.majority_ms(EAST);
    let row = print_rate(QUORATE, "Saves of 100 kB a second", &large, CALLERS, limit);
    print_times(
        &format!("{row} … a small save meanwhile"),
        testbed.samples(small),
        limit,
    );
    Ok(())
}
